"""The copies of acknowledged writes on all disks. No command may remove the last one unasked."""

import contextlib
import re
import tarfile
from collections.abc import Iterator
from pathlib import Path

from bolt import read_store
from offline import Closed, read_snapshot
from terminal import Output, Watcher
from verdicts import Violation
from world import World

# A marker is written once, and its name is not encrypted.
MARKER = re.compile(r"/_?(explore-marker-\d+)$")
CLEANUP = ["cleanup", "--all", "--grace", "0s"]


def list_names(file: Path) -> list[str]:
    """Returns the names of the entries in a store, a snapshot, an archive or a file of an entry."""
    with contextlib.suppress(Closed, OSError, tarfile.TarError):
        if file.suffix == ".db":
            return list(read_store(file).entries)
        if ".snap" in file.name:
            return list(read_snapshot(file.read_bytes()).entries)
        if file.suffix == ".tar":
            with tarfile.open(file) as archive:
                return archive.getnames()
    return [str(file)]


def list_files(world: World) -> Iterator[Path]:
    """Yields the files that the operator has. The explorer's own snapshots are none of them."""
    for file in world.directory.rglob("*"):
        if file.is_file() and file.relative_to(world.directory).parts[0] != "explorer":
            yield file


def find_copies(world: World) -> dict[str, str]:
    """Returns a file that has it for each marker which was acknowledged and not given up."""
    registers, found = world.traffic.ledger.registers, {}
    for file in list_files(world):
        for match in filter(None, map(MARKER.search, list_names(file))):
            if match[1] in registers and registers[match[1]].history[-1][1] is not None:
                found[match[1]] = str(file)
    return found


def type_guarded(world: World, words: list[str], watcher: Watcher | None = None) -> Output:
    """Types a command. Without a `--lose-…` flag, each marker that had a copy must keep one."""
    with world.traffic.lock:
        before = find_copies(world)
    output = world.terminal.type(words, watcher)
    if not any(it.startswith("--lose-") for it in words):
        with world.traffic.lock:
            gone = sorted(before.keys() - find_copies(world).keys())
        if gone:
            what = f"the last copy of {len(gone)} writes, such as {gone[0]} in {before[gone[0]]}"
            raise Violation("last-write", f"`baoctl {words[0]}` has removed {what}")
    return output
