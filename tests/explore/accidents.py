"""Faults that last, and the way out of them: `baoctl check`, and then only what it prints."""

import contextlib
import json
import re
import shlex
import shutil
import signal
from collections.abc import Callable

from by_hand import damage_store, lose_disk, open_members
from copies import CLEANUP, type_guarded
from obstacles import OBSTACLES, is_isolated, remove_named
from script import Step
from terminal import Output
from verdicts import Inconclusive, NotYet, Violation, pause, retry
from world import Run, World

# The commands that may change something until all voters are back.
COMMANDS = 4
# A stale deployment. It also happens in an outage, when no member takes a write.
STALE = "old-configuration"


def return_old_disk(world: World, member: str) -> None:
    """Gives a member the disk that it had some writes ago, as a restored volume does."""
    data, old = world.servers.node(member) / "data", world.directory / "explorer" / "old-disk"
    world.servers.stop(member, signal.SIGKILL)
    shutil.copytree(data, old, symlinks=True)
    open_members(world, [member])
    retry(lambda: write(world, set()))
    pause(1)
    lose_disk(world, member)
    shutil.copytree(old, data, symlinks=True, dirs_exist_ok=True)
    shutil.rmtree(old)


def seal(world: World, member: str) -> None:
    world.servers.stop(member, signal.SIGKILL)
    world.servers.start(member)
    retry(lambda: world.servers.call(member, "GET", "sys/seal-status"))


def remove_peer(world: World, member: str) -> None:
    path, body = "sys/storage/raft/remove-peer", {"server_id": member}
    retry(lambda: world.servers.call_leader("PUT", path, body))


def initialise(world: World, member: str) -> None:
    """Lets a member lose its disk and become a cluster of its own, as a Job does."""
    servers, file = world.servers, world.servers.node(member) / "config.hcl"
    lose_disk(world, member)
    config = file.read_text()
    file.write_text(re.sub(r"retry_join \{.*?\}", "", config, flags=re.DOTALL))
    servers.start(member)
    retry(lambda: servers.call(member, "GET", "sys/seal-status"))
    file.write_text(config)
    kind = "secret" if world.cluster.seal.kind == "shamir" else "recovery"
    made = servers.call(member, "PUT", "sys/init", {f"{kind}_shares": 1, f"{kind}_threshold": 1})
    for share in made["keys"]:
        servers.call(member, "PUT", "sys/unseal", {"key": share})
    retry(lambda: servers.call(member, "GET", "sys/health"))


def apply_old_configuration(world: World, _: str) -> None:
    """Applies the first revision again. The other members go, as their pods would."""
    file = world.servers.directory / "local.json"
    release = json.loads(file.read_text())
    release["history"].append(release["history"][0])
    file.write_text(json.dumps(release))
    for member in list(world.servers.ports)[1:]:
        world.servers.stop(member, signal.SIGKILL)


ACCIDENTS: dict[str, Callable[[World, str], object]] = {
    "lost-disk": lose_disk,
    "damaged-store": damage_store,
    "old-disk": return_old_disk,
    "down": lambda world, member: world.servers.stop(member, signal.SIGKILL),
    "sealed": seal,
    "paused": lambda world, member: world.servers.send_signal(member, signal.SIGSTOP),
    "no-peer": remove_peer,
    "own-cluster": initialise,
    STALE: apply_old_configuration,
    "revoked-token": lambda world, _: None,
} | (OBSTACLES if is_isolated() else {})


def write(world: World, paused: set[str]) -> None:
    """Lets any member acknowledge a write. Raises `NotYet`."""
    for member in [it for it in world.members if it not in paused]:
        with world.traffic.lock, contextlib.suppress(NotYet):
            # During a seal migration even the leader may answer 500.
            if world.servers.send(member, "GET", "sys/health")[0] in (200, 500):
                name = world.traffic.make_name("marker")
                world.traffic.record(name, "0", member, "PUT", f"legacy/{name}", {"value": "0"})
                return
    raise NotYet("no member takes a write")


def is_served(world: World, paused: set[str]) -> bool:
    try:
        write(world, paused)
    except NotYet:
        return False
    return True


def strike(world: World, step: Step) -> set[str]:
    """Lets the accidents happen, each to the next member. Returns the paused members.

    A write comes right before each. So a member that is left has every write on its disk.
    """
    members, paused = (world.members * 2)[int(step.get("member", "0")) :], set[str]()
    for kind, member in zip(step.get("what").split(","), members, strict=False):
        if kind not in ACCIDENTS:
            raise Inconclusive(f"{kind} is no accident, or needs root")
        try:
            if kind == STALE:
                is_served(world, paused)
            else:
                retry(lambda: write(world, paused))
            ACCIDENTS[kind](world, member)
        except NotYet as error:
            raise Inconclusive(f"{kind} cannot happen to {member}: {error}") from None
        if kind == "paused":
            paused.add(member)
        world.accidents += 1
    return paused


def check(world: World, flags: list[str], paused: set[str]) -> Output:
    """Types `check`, and compares its verdict with what a client gets before and after it."""
    before = is_served(world, paused)
    output = world.terminal.run(["check", "--work-dir", "prod", *flags])
    world.terminal.last, first = output.text, output.text.partition("\n")[0]
    world.transcript.add_note(f"$ baoctl check\n  {first}\n  exit {output.code}")
    if before != is_served(world, paused):
        return output
    if not before and (output.code == 0 or "clients are served" in first):
        raise Violation("verdict", "no member takes a write, and `check` says otherwise")
    if before and "clients are not served" in first:
        raise Violation("verdict", "a member takes writes, and `check` says otherwise")
    return output


def check_with_revoked_token(world: World, paused: set[str], is_whole: bool) -> None:
    file = world.directory / "explorer" / "revoked.json"
    keys = json.loads(world.cluster.shares.format_file()) | {"root_token": "s." + "0" * 24}
    file.write_text(json.dumps(keys))
    token = world.terminal.environment.pop("BAO_TOKEN")
    try:
        output = check(world, ["--keys-file", str(file)], paused)
    finally:
        world.terminal.environment["BAO_TOKEN"] = token
    if is_whole and "not healthy" in output.text:
        raise Violation("verdict", "the token is revoked, and `check` blames the cluster")


def list_repairs(output: Output) -> list[list[str]]:
    if end := re.search(r"next, to end the unfinished repair.*`baoctl ([^`]*)`", output.text):
        return [shlex.split(end[1])]
    return [shlex.split(it) for it in re.findall(r"`baoctl (repair [^`]*)`", output.text)[-1:]]


def repair_too_early(world: World, words: list[str]) -> None:
    """Types a repair before the tasks of a person are done. No store may go for their sake."""
    stores = [world.servers.node(it.member) / "data" / "vault.db" for it in world.obstacles]
    before = [it.stat().st_ino for it in stores]
    type_guarded(world, words)
    if before != [it.exists() and it.stat().st_ino for it in stores]:
        raise Violation("keeps-store", "a store was replaced for a closed port or a full disk")


def lead_out(world: World, step: Step) -> None:
    """Lets the accidents of a step happen, and does what baoctl prints until it offers no more."""
    paused, typed = strike(world, step), 0
    keys = world.holdings.make_flags(world.cluster.shares)
    # A leader notices within this time that it has lost its majority.
    pause(6)
    if "revoked-token" in step.get("what"):
        check_with_revoked_token(world, paused, step.get("what") == "revoked-token")
    if step.get("cleanup"):
        type_guarded(world, CLEANUP + keys)
    while (output := check(world, keys, paused)).code != 0:
        offers = list_repairs(output)
        if world.obstacles and offers and step.get("operator") == "impatient":
            repair_too_early(world, offers[0])
        if remove_named(world, output.text):
            continue
        if not offers and world.terminal.read_status()["run"]["blocks_new_run"]:
            break
        while output.code != 0:
            if not offers or typed == COMMANDS:
                raise Violation("way-out", f"after {typed} printed commands: {output.text[-300:]}")
            output, typed = type_guarded(world, offers[0]), typed + 1
            offers = output.list_next()
            if remove_named(world, output.text):
                break
        paused.clear()
    remove_named(world, output.text if world.obstacles else "")
    if world.obstacles:
        raise Violation("verdict", f"`check` does not say what hinders {world.obstacles[0].member}")
    add_repairs(world)


def add_repairs(world: World) -> None:
    """Adds the repairs that printed commands have made to the runs that the operator knows."""
    known = {it.id for it in world.runs}
    for it in world.terminal.read_history():
        if it["command"] == "repair" and it["status"] == "finished" and it["run"] not in known:
            world.runs.append(Run("repair", world.cluster, world.traffic.ledger.time, it["run"]))


STEPS: dict[str, Callable[[World, Step], None]] = {"accident": lead_out}
