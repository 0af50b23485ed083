"""Reads the entries of a `vault.db`, which is a file of bbolt, without a server and without baoctl."""

import struct
from collections.abc import Iterator
from pathlib import Path

from offline import Closed, Store

MAGIC, BRANCH, LEAF = 0xED0CDAED, 1, 2
# The length of a page's header, of each of its elements, and of a bucket's header.
HEADER = 16


def walk(file: bytes, size: int, page: memoryview, depth: int = 0) -> Iterator[tuple[bytes, bytes]]:
    """Yields the keys and values below a page."""
    kind, count = struct.unpack_from("<HH", page, 8)
    if kind not in (BRANCH, LEAF) or depth > 32:
        raise Closed("a page is damaged")
    for at in range(HEADER, HEADER * (count + 1), HEADER):
        if kind == BRANCH:
            (child,) = struct.unpack_from("<Q", page, at + 8)
            yield from walk(file, size, memoryview(file)[child * size :], depth + 1)
        else:
            offset, key, value = struct.unpack_from("<III", page, at + 4)
            element = page[at + offset :]
            yield bytes(element[:key]), bytes(element[key : key + value])


def parse(file: bytes) -> Store:
    magic, _, size = struct.unpack_from("<III", file, HEADER)
    if magic != MAGIC:
        raise Closed("it is no store")
    # Transactions write to the first two pages in turn.
    metas = [struct.unpack_from("<Q24xQ", file, page * size + 2 * HEADER) for page in (0, 1)]
    root, _ = max(metas, key=lambda it: it[1])
    bucket = dict(walk(file, size, memoryview(file)[root * size :]))[b"data"]
    (first,) = struct.unpack_from("<Q", bucket)
    # A small bucket has its page within itself.
    page = memoryview(file)[first * size :] if first else memoryview(bucket)[HEADER:]
    return Store({key.decode(): value for key, value in walk(file, size, page)})


def read_store(path: Path) -> Store:
    """Reads a store, or raises `Closed`. Its server may run: two reads must give the same bytes."""
    try:
        for _ in range(20):
            if (file := path.read_bytes()) == path.read_bytes():
                return parse(file)
    except (OSError, KeyError, ValueError, struct.error) as error:
        raise Closed(f"it is no complete store: {error}") from None
    raise Closed("its server keeps writing")
