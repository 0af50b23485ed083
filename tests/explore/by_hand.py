"""What people do to a cluster without baoctl."""

import json
import shutil
import signal
from collections.abc import Callable
from dataclasses import replace

from script import Step
from seals import Shares
from traffic import fetch_store
from verdicts import Inconclusive, NotYet, pause, require, retry
from world import Backup, World


def unseal(world: World, member: str) -> None:
    """Gives a member today's shares, or sees that it has unsealed itself. Raises `NotYet`."""
    servers, shares = world.servers, world.cluster.shares
    status = servers.call(member, "GET", "sys/seal-status")
    if status["sealed"] and status["type"] == "shamir" and not status["migration"]:
        servers.call(member, "PUT", "sys/unseal", {"reset": True})
        for share in shares.values[: shares.threshold]:
            status = servers.call(member, "PUT", "sys/unseal", {"key": share})
    if status["sealed"]:
        raise NotYet(f"{member} stays sealed")


def open_members(world: World, members: list[str]) -> None:
    """Starts those that are down. What the operator holds must unseal each."""
    for member in members:
        if not world.servers.is_running(member):
            world.servers.start(member)
    for member in members:
        require("opens-at-start", lambda member=member: unseal(world, member))


def restart_all(world: World, step: Step) -> None:
    for member in world.members:
        world.servers.stop(member, signal.SIGKILL if step.get("how") == "kill" else signal.SIGTERM)
    open_members(world, world.members)


def step_down(world: World, _: Step) -> None:
    retry(lambda: world.servers.call_leader("PUT", "sys/step-down"))
    # The call returns before the leader has stepped down.
    pause(1)


def rotate(world: World, path: str) -> None:
    # No retry: what a rotation leaves when it fails halfway is not baoctl's fault.
    world.servers.call(retry(world.servers.find_leader), "PUT", path)


def replace_shares(world: World, step: Step) -> None:
    """Makes new shares with the server's API, and then restarts the standbys."""
    servers, old, threshold = world.servers, world.cluster, int(step.get("threshold", "2"))
    path = "sys/rotate/root" if old.seal.kind == "shamir" else "sys/rotate/recovery"
    numbers = {"secret_shares": int(step.get("shares", "3")), "secret_threshold": threshold}
    leader = retry(servers.find_leader)
    # No retry: after an error it is unknown which shares are valid.
    answer = servers.call(leader, "PUT", f"{path}/init", numbers)["data"]
    nonce = answer.get("nonce")
    for share in old.shares.values[: old.shares.threshold]:
        body = {"nonce": nonce, "key": share}
        answer = servers.call(leader, "PUT", f"{path}/update", body)["data"]
    new = Shares(tuple(answer["keys_base64"]), threshold)
    world.holdings.replace_shares(old.shares, new, old.seal)
    world.cluster = replace(old, shares=new)
    if old.seal.kind == "shamir" and old.voters > 1:
        restart_standbys(world, leader)


def restart_standbys(world: World, leader: str) -> None:
    """Restarts each when it has the rotation. Until then it seals snapshots with the old key."""
    with world.traffic.lock:
        marker = world.traffic.write_marker()
    for member in (it for it in world.members if it != leader):
        fetch_store(world.servers, member, marker)
        world.servers.stop(member)
        open_members(world, [member])


def choose_backup(world: World, step: Step) -> Backup:
    """Returns a file of `baoctl backup`, or a member's snapshot from after an earlier step."""
    if step.get("backup") and world.saved:
        return world.saved[int(step.get("backup")) % len(world.saved)]
    earlier = [it for it in world.backups if it <= int(step.get("after-step", "999"))]
    if not world.backups:
        raise Inconclusive("there is no snapshot to restore")
    backups = world.backups[max(earlier, default=min(world.backups))]
    return backups[int(step.get("member", "0")) % len(backups)]


def lose_cluster(world: World, step: Step) -> Backup:
    """Destroys all members, and prepares the release for the snapshot that the step names."""
    backup = choose_backup(world, step)
    with world.traffic.lock:
        for member in world.servers.ports:
            world.servers.stop(member, signal.SIGKILL)
            shutil.rmtree(world.servers.node(member) / "data", ignore_errors=True)
        world.traffic.ledger.rewind(backup.contents)
    then, file = backup.cluster, world.servers.directory / "local.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"seal": then.seal.stanza}))
    world.install(then.version)
    if (then.shares, then.seal) != (world.cluster.shares, world.cluster.seal):
        world.holdings.replace_shares(world.cluster.shares, then.shares, then.seal)
    world.cluster = then
    return backup


def lose_disk(world: World, member: str) -> None:
    world.servers.stop(member, signal.SIGKILL)
    data = world.servers.node(member) / "data"
    shutil.rmtree(data / "raft", ignore_errors=True)
    (data / "vault.db").unlink(missing_ok=True)


def damage_store(world: World, member: str) -> None:
    world.servers.stop(member, signal.SIGKILL)
    (world.servers.node(member) / "data" / "vault.db").write_bytes(b"damaged " * 2048)


def break_members(world: World, step: Step) -> None:
    """Destroys the stores of some members, when each has applied the client's last change."""
    first, count = int(step.get("member", "0")), int(step.get("lost", "1"))
    with world.traffic.lock:
        marker = world.traffic.write_marker()
        for member in world.members:
            fetch_store(world.servers, member, marker)
        for member in (world.members * 2)[first : first + count]:
            (lose_disk if step.get("how") == "remove" else damage_store)(world, member)


STEPS: dict[str, Callable[[World, Step], None]] = {
    "restart-all": restart_all,
    "step-down": step_down,
    "rotate-root-key": lambda world, _: rotate(world, "sys/rotate/root"),
    "rotate-keyring": lambda world, _: rotate(world, "sys/rotate/keyring"),
    "replace-shares": replace_shares,
    "move-keys-file": lambda world, _: world.holdings.move_file(),
    "wait": lambda _, step: pause(float(step.get("seconds", "3"))),
}
