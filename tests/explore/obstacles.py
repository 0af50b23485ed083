"""Closed ports and full disks, which only a person can end. They need root and `iptables`."""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from by_hand import open_members
from servers import find_group
from verdicts import Violation
from world import Obstacle, World

# Set in the explorer's own namespaces, the only place where it changes rules and mounts.
MARK = "BAOCTL_EXPLORE_ISOLATED"
# The words that tell a person about each, with the member.
PORT = r"cannot connect to (openbao-\d) at"
# A cleanup frees a little of a full disk.
DISK = r"(openbao-\d) has (?:a full volume|0 B free|(?<=fail: openbao-\d has )[\d.]+ \w+ free)"


def run(*words: str | Path) -> None:
    subprocess.run(words, check=True)


def is_isolated() -> bool:
    return os.environ.get(MARK) == os.readlink("/proc/self/ns/net")


def isolate() -> None:
    """Starts the explorer again in namespaces of its own for network and mounts, if it may."""
    if is_isolated():
        return
    if os.geteuid() != 0 or not all(map(shutil.which, ["iptables", "ip", "setpriv", "unshare"])):
        print(f"left out, as they need root and iptables: {', '.join(OBSTACLES)}", flush=True)
        return
    script = f'ip link set lo up && {MARK}=$(readlink /proc/self/ns/net) exec "$@"'
    os.execvp("unshare", ["unshare", "--net", "--mount", "sh", "-c", script, "sh", *sys.orig_argv])


def drop(world: World, member: str, rules: list[list[str]]) -> None:
    def change(verb: str) -> None:
        for rule in rules:
            run("iptables", "--wait", verb, "OUTPUT", "-p", "tcp", *rule, "-j", "DROP")

    change("--append")
    world.obstacles.append(Obstacle(PORT, member, lambda: change("--delete")))


def close_port(world: World, member: str) -> None:
    """Drops the calls to a member's cluster port. It still reaches the others."""
    drop(world, member, [["--dport", str(world.servers.cluster_ports[member])]])


def cut_off(world: World, member: str) -> None:
    """Drops its calls to the others too. Each member runs in a group of its own."""
    ports, own = world.servers.cluster_ports, ["-m", "owner", "--gid-owner", find_group(member)]
    rules = [["--dport", str(port), *own * (it != member)] for it, port in ports.items()]
    drop(world, member, rules)


def fill_disk(world: World, member: str) -> None:
    """Gives a member a file system of its own, and takes all its free space."""
    data, copy = world.servers.node(member) / "data", world.directory / "explorer" / "own-disk"
    if not data.is_mount():
        world.servers.stop(member, signal.SIGKILL)
        data.rename(copy)
        data.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=1g,mode=700", "tmpfs", data)
        run("cp", "-a", f"{copy}/.", data)
        shutil.rmtree(copy)
        open_members(world, [member])
    # Its server may write between the two calls.
    while shutil.disk_usage(data).free:
        size = f"remount,size={shutil.disk_usage(data).used}"
        subprocess.run(["mount", "-o", size, data], check=False, stderr=subprocess.DEVNULL)
    obstacle = Obstacle(DISK, member, lambda: run("mount", "-o", "remount,size=1g", data))
    world.obstacles.append(obstacle)


OBSTACLES: dict[str, Callable[[World, str], None]] = {
    "closed-port": close_port,
    "cut-off": cut_off,
    "full-disk": fill_disk,
}


def remove_named(world: World, text: str) -> bool:
    """Does what an output asks of a person. Returns true if that was anything."""
    named = {(words, member) for words in (PORT, DISK) for member in re.findall(words, text)}
    for words, member in sorted(named):
        found = [it for it in world.obstacles if (it.words, it.member) == (words, member)]
        what = "opens the port" if words == PORT else "frees the disk"
        if not found:
            raise Violation("verdict", f"it asks that a person {what} of {member}, for no reason")
        world.transcript.add_note(f"the operator {what} of {member}")
        found[0].remove()
        world.obstacles.remove(found[0])
    return bool(named)


def remove_all(world: World) -> None:
    """Removes the rules and the mounts of a seed whose servers have ended."""
    for it in world.obstacles:
        it.remove()
    for data in world.directory.glob("prod/nodes/*/data"):
        if data.is_mount():
            run("umount", "--lazy", data)
