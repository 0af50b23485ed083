"""Starts, finds and ends the cluster's processes.

Each has a variable in its environment. A recorded process id is valid only
while its process has the variable, so a reused id never ends another process.
The variable also finds processes that a killed run did not record, and the
shims of containerd, which inherit it.
"""

import json
import os
import signal
import subprocess
import time
from pathlib import Path

from . import settings
from .shell import Failed, wait, write

MARK = "BAOCTL_CLUSTER_PART"


def mark_of(pid: int) -> str | None:
    """Returns the name of one of the cluster's processes; None for others."""
    try:
        environment = Path(f"/proc/{pid}/environ").read_bytes()
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return None
    if state == "Z":
        return None
    for entry in environment.split(b"\0"):
        if entry.startswith(MARK.encode() + b"="):
            return entry.partition(b"=")[2].decode()
    return None


def record() -> dict:
    """Returns the owner of the machine's cluster: state directory, process ids, whether it came up."""
    try:
        return json.loads(settings.HOLDER.read_text())
    except FileNotFoundError:
        return {}


def save(**changes):
    write(settings.HOLDER, json.dumps(record() | changes, indent=2) + "\n")


def pid(name: str) -> int | None:
    """Returns the id of a process of the cluster; None if it does not run."""
    number = record().get("pids", {}).get(name)
    # A process shows no environment for a moment whenever it starts another program, as `env` does.
    for _ in range(20):
        if not number or not Path(f"/proc/{number}").exists():
            break
        if mark := mark_of(number):
            return number if mark == name else None
        time.sleep(0.01)
    return None


def start(name: str, *command):
    """Starts a process that outlives this program; its output goes to its log."""
    settings.LOGS.mkdir(parents=True, exist_ok=True)
    with open(settings.LOGS / f"{name}.log", "ab") as log:
        process = subprocess.Popen(
            [str(c) for c in command],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
            # Some twenty programs in Go share few cores and much memory.
            env={"GOGC": "300", "GOMAXPROCS": "1"} | os.environ | {MARK: name},
            cwd="/",
        )
    save(pids=record().get("pids", {}) | {name: process.pid})
    # The kernel shows the environment only a moment after the program has been started.
    wait(f"the start of {name}", lambda: mark_of(process.pid) or process.poll() is not None, pause=0.005)


def stop(name: str, seconds=2.0):
    """Ends a process and waits for its end. It is soon killed, since nothing of it is kept."""
    if number := pid(name):
        end([number], seconds)
    pids = record().get("pids", {})
    pids.pop(name, None)
    if settings.HOLDER.exists():
        save(pids=pids)


def end(pids: list[int], seconds: float):
    """Sends TERM, then KILL to those that still run; returns when all have ended."""
    for number in pids:
        send(number, signal.SIGTERM)
    deadline = time.monotonic() + seconds
    while any(map(mark_of, pids)) and time.monotonic() < deadline:
        reap()
        time.sleep(0.02)
    for number in pids:
        if mark_of(number):
            send(number, signal.SIGKILL)
    wait(f"the end of {pids}", lambda: reap() or not any(map(mark_of, pids)), pause=0.02)


def send(number: int, what: signal.Signals):
    try:
        os.kill(number, what)
    except ProcessLookupError:
        pass


def reap():
    """Collects ended children, which would otherwise stay as zombies."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        pass


def all_marked() -> list[int]:
    """Returns all processes of a cluster on this machine, recorded or not."""
    return [int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit() and mark_of(int(entry.name))]


def require(name: str):
    """Fails with the end of its log if a process that was just started has ended."""
    if not pid(name):
        log = settings.LOGS / f"{name}.log"
        tail = "\n".join(log.read_text(errors="replace").splitlines()[-15:])
        raise Failed(f"cluster: {name} ended; the end of {log}:\n{tail}")
