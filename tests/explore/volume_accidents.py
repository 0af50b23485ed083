"""What happens to a volume between two starts."""

import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from verdicts import Inconclusive
from volume import BAO, Empty, Unserved, Volume, remove

# Seconds for which a person waits for a server that stays a standby.
WAIT_BY_HAND = 15


def locate_old_copy(volume: Volume) -> Path:
    """Returns the copy of the data directory from before the first command."""
    return volume.directory / "explorer" / "old-copy"


def list_journals(volume: Volume) -> list[Path]:
    return [it for it in (volume.data / ".baoctl", volume.directory / "runs") if it.exists()]


def has_store(volume: Volume) -> bool:
    return (volume.data / "vault.db").is_file()


def has_files(volume: Volume) -> bool:
    return (volume.data / "core" / "_keyring").exists()


def is_fenced(volume: Volume) -> bool:
    return (volume.data / "file-aside" / "core" / "_keyring").exists() and not has_files(volume)


def lose_journal(volume: Volume) -> None:
    for directory in list_journals(volume):
        remove(directory)


def lose_store(volume: Volume) -> None:
    for name in ("vault.db", "raft"):
        remove(volume.data / name)


def start(volume: Volume, initialises: bool = False) -> None:
    """Starts the server as it is configured. If it serves, a client writes."""
    try:
        with volume.run():
            try:
                volume.unseal(WAIT_BY_HAND)
            except Empty:
                if initialises:
                    volume.initialise()
                    volume.transcript.add_note("a script initialises the empty server")
                raise
            volume.write()
    except Unserved as why:
        volume.transcript.add_note(f"the server is started by hand, and {why}")


def return_old_copy(volume: Volume, keeps_store: bool = False) -> None:
    """Unpacks the copy from before, with its configuration. `rm -r data/*` leaves `.baoctl`."""
    copy = locate_old_copy(volume)
    names = copy.iterdir() if keeps_store else volume.data.iterdir()
    for name in [it.name for it in names if not it.name.startswith(".")]:
        remove(volume.data / name)
    shutil.copytree(copy, volume.data, dirs_exist_ok=True)
    volume.configure("file")


def move_back(volume: Volume) -> None:
    """Returns to file storage by hand, and serves from it. The Raft files stay."""
    for directory in list((volume.data / "file-aside").iterdir()):
        remove(volume.data / directory.name)
        directory.rename(volume.data / directory.name)
    remove(volume.data / "core" / "_migration")
    volume.configure("file")
    start(volume)


def migrate_by_hand(volume: Volume) -> None:
    """Tries `bao operator migrate` in the data directory, and returns to file storage."""
    # After a rollback, an empty directory has the name of the store.
    remove(volume.data / "vault.db")
    file = volume.directory / "explorer" / "migrate.hcl"
    source = volume.format_storage("storage_source", "file")
    destination = volume.format_storage("storage_destination", "raft")
    file.write_text(source + destination + volume.format_cluster_address())
    words = [BAO, "operator", "migrate", f"-config={file}"]
    address = {"BAO_ADDR": f"http://127.0.0.1:{volume.port}"}
    done = subprocess.run(words, env=address, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Inconclusive(f"`bao operator migrate` fails: {done.stderr[-300:]}")
    for storage in ("raft", "file"):
        volume.configure(storage)
        start(volume)


def mount_elsewhere(volume: Volume) -> None:
    old, volume.data = volume.data, volume.data.with_name(f"{volume.data.name}2")
    old.rename(volume.data)
    volume.config.write_text(volume.config.read_text().replace(f'"{old}"', f'"{volume.data}"'))


@dataclass(frozen=True)
class Accident:
    happen: Callable[[Volume], None]
    is_possible: Callable[[Volume], bool] = lambda _: True
    weight: float = 1


ACCIDENTS = {
    "lost-journal": Accident(lose_journal, lambda it: bool(list_journals(it)), 4),
    "lost-store": Accident(lose_store, has_store, 3),
    "old-copy": Accident(return_old_copy, lambda it: not has_files(it), 2),
    "old-copy-beside-store": Accident(lambda it: return_old_copy(it, True), has_store),
    "started": Accident(start, weight=3),
    "initialised": Accident(lambda it: start(it, True), lambda it: not has_store(it), 0.5),
    "moved-back": Accident(move_back, is_fenced, 2),
    "migrated-by-hand": Accident(
        migrate_by_hand,
        lambda it: (
            has_files(it) and not has_store(it) and not (it.data / "core" / "_migration").exists()
        ),
        3,
    ),
    "old-configuration": Accident(lambda it: it.configure("file"), lambda it: it.storage == "raft"),
    "new-configuration": Accident(
        lambda it: it.configure("raft"), lambda it: it.storage == "file", 3
    ),
    "other-path": Accident(mount_elsewhere),
}
