"""Accidents of a run itself: its journal is older or lost, or a disk fails within a repair.

They may take data with them, so they end the seed. Whatever the operator then types without a
`--lose-…` flag must leave a copy of each write that still had one.
"""

import contextlib
import re
import shlex
import signal
from collections.abc import Callable

from accidents import COMMANDS, write
from by_hand import lose_disk, open_members
from copies import CLEANUP, type_guarded
from script import Step
from traffic import fetch_store
from verdicts import Ended, Inconclusive, NotYet, retry
from world import World


def follow_advice(world: World, step: Step) -> None:
    """Types the command of `then`, and what is printed next. `cleanup` comes in between, and last."""
    keys = world.holdings.make_flags(world.cluster.shares)
    words: list[str] | None = [step.get("then", "resume"), *keys]
    for number in range(COMMANDS):
        if step.get("cleanup") == str(number):
            type_guarded(world, CLEANUP + keys)
        if not words:
            break
        output = type_guarded(world, words)
        offers = output.list_next() if output.code != 0 else []
        if not offers:
            advice = world.terminal.run(["check", "--work-dir", "prod", *keys]).text
            printed = re.findall(r"next[^`\n]*`baoctl ((?:repair|restore|resume|rollback)[^`]*)`", advice)
            offers = [shlex.split(it) for it in printed]
        is_plain = [not any(it == "FILE" or it.startswith("--lose-") for it in o) for o in offers]
        words = next((it for it, fits in zip(offers, is_plain) if fits and it != words), None)
    type_guarded(world, CLEANUP + keys)
    raise Ended


def lose_journal(world: World, step: Step) -> None:
    """Ends the newest journal `after` an action, as an older copy does, or else removes it."""
    retry(lambda: write(world, set()))
    journal = world.servers.directory / "run" / "journal.jsonl"
    lines = journal.read_bytes().splitlines(keepends=True)
    marks = (b'"record":"result"', f'"kind":"{step.get("after")}"'.encode())
    if ends := [at for at, line in enumerate(lines, 1) if all(it in line for it in marks)]:
        journal.write_bytes(b"".join(lines[: ends[0]]))
    else:
        journal.unlink()
    for member in world.members if step.get("members") != "serving" else []:
        world.servers.stop(member, signal.SIGKILL)
        if step.get("members") == "sealed":
            world.servers.start(member)
            retry(lambda member=member: world.servers.call(member, "GET", "sys/seal-status"))
    world.accidents += 1
    follow_advice(world, step)


def lose_disk_in_repair(world: World, step: Step) -> None:
    """Two members lose their disks. After the step `until` of the repair, so does `member`."""
    keys = world.holdings.make_flags(world.cluster.shares)
    if step.get("cleaned"):
        type_guarded(world, CLEANUP + keys)
    if step.get("backup"):
        world.terminal.run(["backup", "saved", "--work-dir", "prod", *keys])
    survivor = world.members[int(step.get("survivor", "2"))]
    open_members(world, world.members)
    with world.traffic.lock:
        fetch_store(world.servers, survivor, world.traffic.write_marker())
        for member in (it for it in world.members if it != survivor):
            lose_disk(world, member)
    output = type_guarded(world, ["repair", "--until", step.get("until", "recover"), *keys])
    if output.code not in (0, 9):
        raise Inconclusive(f"the repair has not reached its step: {output.text[-300:]}")
    with contextlib.suppress(NotYet):
        write(world, set())
    lose_disk(world, world.members[int(step.get("member", "0"))])
    world.accidents += 2
    follow_advice(world, step)


STEPS: dict[str, Callable[[World, Step], None]] = {
    "lose-journal": lose_journal,
    "lose-disk-in-repair": lose_disk_in_repair,
}
