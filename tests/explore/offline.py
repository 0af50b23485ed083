"""Reads snapshots and data directories without a server and without baoctl."""

import base64
import contextlib
import hashlib
import io
import json
import os
import tarfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

STORED_KEYS, KEYRING = "core/hsm/barrier-unseal-keys", "core/keyring"
RECOVERY_KEY, SEAL_KEY = "core/recovery-key", "core/shamir-kek"
# No data key encrypts these.
OUTSIDE_BARRIER = {STORED_KEYS, KEYRING, RECOVERY_KEY} | {
    f"core/{name}"
    for name in ("seal-config", "recovery-config", "lock", "initialize-lock", "migration")
}

# Decrypts what a seal has encrypted, or raises `Closed`.
Unwrap = Callable[[bytes], bytes]


class Closed(Exception):
    """The key does not open the data."""


def decrypt(key: bytes, nonce: bytes, data: bytes, name: str = "") -> bytes:
    try:
        return AESGCM(key).decrypt(nonce, data, name.encode())
    except (InvalidTag, ValueError):
        raise Closed(name) from None


def read_number(stream: io.BytesIO) -> int | None:
    """Reads a varint; `None` at the end."""
    number = shift = 0
    while byte := stream.read(1):
        number |= (byte[0] & 127) << shift
        if byte[0] < 128:
            return number
        shift += 7
    return None


def read_fields(message: bytes) -> dict[int, bytes]:
    """Returns the fields of a protobuf message, with numbers as decimal text."""
    stream, fields = io.BytesIO(message), {}
    while (tag := read_number(stream)) is not None:
        number = read_number(stream) or 0
        fields[tag >> 3] = stream.read(number) if tag & 7 == 2 else b"%d" % number
    return fields


@dataclass(frozen=True)
class Store:
    """Encrypted entries, and the checksums if they are those of a snapshot."""

    entries: dict[str, bytes]
    sums: bytes = b""
    sealed_sums: bytes = b""

    def has_sealed_sums(self, unwrap: Unwrap) -> bool:
        """True if this seal has sealed the checksums, which every restore without force tests."""
        try:
            return sorted(unwrap(self.sealed_sums).splitlines()) == sorted(self.sums.splitlines())
        except Closed:
            return False

    def open(self, unwrap: Unwrap) -> dict[str, bytes]:
        """Decrypts every entry, from the root key on."""
        root = base64.b64decode(json.loads(unwrap(self.entries.get(STORED_KEYS, b"")))[0])
        keyring = json.loads(self.decrypt_entry(KEYRING, root))
        keys = {it["Term"]: base64.b64decode(it["Value"]) for it in keyring["Keys"]}
        return {
            name: self.decrypt_entry(name, keys.get(int.from_bytes(value[:4]), b""))
            for name, value in self.entries.items()
            if name not in OUTSIDE_BARRIER
        }

    def decrypt_entry(self, name: str, key: bytes) -> bytes:
        value = self.entries.get(name, b"")
        return decrypt(key, value[5:17], value[17:], name)


def split_entries(state: bytes) -> Iterator[tuple[str, bytes]]:
    stream = io.BytesIO(state)
    while (size := read_number(stream)) is not None:
        fields = read_fields(stream.read(size))
        yield fields[1].decode(), fields.get(2, b"")


def read_snapshot(data: bytes) -> Store:
    """Reads a Raft snapshot, or raises `Closed` if it is damaged."""
    try:
        with tarfile.open(fileobj=io.BytesIO(data)) as archive:
            files = {it.name: file.read() for it in archive if (file := archive.extractfile(it))}
        state, sums = files["state.bin"], files["SHA256SUMS"]
    except (tarfile.TarError, EOFError, OSError, KeyError) as error:
        raise Closed(f"it is no complete snapshot: {error}") from None
    if hashlib.sha256(state).hexdigest().encode() not in sums:
        raise Closed("state.bin does not match its checksum")
    return Store(dict(split_entries(state)), sums, files.get("SHA256SUMS.sealed", b""))


def read_directory(directory: Path) -> Store:
    """Reads the data directory of a server on file storage, which may run."""
    entries = {}
    for parent, directories, files in os.walk(directory):
        directories[:] = [it for it in directories if not it.startswith("raft-aside-")]
        for file in (it for it in files if it.startswith("_") and not it.endswith(".temp")):
            with contextlib.suppress(FileNotFoundError):
                value = json.loads(Path(parent, file).read_text())["Value"] or ""
                name = Path(parent, file[1:]).relative_to(directory)
                entries[str(name)] = base64.b64decode(value)
    return Store(entries)
