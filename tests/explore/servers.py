"""The local servers of a work directory: their processes and their API."""

import contextlib
import http.client
import json
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import psutil

from verdicts import Inconclusive, NotYet

OLD_VERSION, NEW_VERSION = "2.6.2", "2.7.2"
PROGRAMS = Path(__file__).resolve().parents[2] / ".cache" / "bao"


def find_processes(text: str) -> list[psutil.Process]:
    """Returns the processes with this text, a path of the seed, in their arguments."""
    found = []
    for pid in psutil.pids():
        with contextlib.suppress(psutil.Error):
            process = psutil.Process(pid)
            if any(text in word for word in process.cmdline()):
                found.append(process)
    return found


def signal_all(processes: list[psutil.Process], sent: signal.Signals) -> None:
    for process in processes:
        with contextlib.suppress(psutil.NoSuchProcess):
            process.send_signal(sent)


def has_ended(process: psutil.Process) -> bool:
    try:
        # The first thread may be a zombie while others still hold the ports.
        is_zombie = process.status() == psutil.STATUS_ZOMBIE and process.num_threads() == 1
    except psutil.NoSuchProcess:
        return True
    return is_zombie or not process.is_running()


def end_processes(text: str, first: signal.Signals = signal.SIGKILL) -> int:
    """Ends those processes, waits until they are gone, and returns their number."""
    processes = find_processes(text)
    for sent in (first, signal.SIGKILL):
        signal_all(processes, sent)
        end = time.monotonic() + 20
        while not all(map(has_ended, processes)) and time.monotonic() < end:
            time.sleep(0.01)
    return len(processes)


def find_group(member: str) -> str:
    """Returns the group that root runs a member in, so that a rule can tell its packets."""
    return f"6100{member[-1]}"


def install(program: Path, version: str) -> None:
    """Replaces the program as a package does: running servers keep theirs."""
    new = program.with_suffix(".new")
    lines = ["#!/bin/sh", f'set -- "{PROGRAMS / version / "bao"}" "$@"']
    for member in ("openbao-0", "openbao-1", "openbao-2") if os.geteuid() == 0 else ():
        start = f'exec setpriv --regid {find_group(member)} --clear-groups "$@"'
        lines.append(f'case "$*" in */nodes/{member}/config.hcl) {start};; esac')
    new.write_text("\n".join([*lines, 'exec "$@"', ""]))
    new.chmod(0o755)
    new.replace(program)


class Servers:
    """The members that `baoctl rehearse --source-only` has prepared in a directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.secret = directory / "secrets" / "openbao-unseal.json"
        self.token: str = json.loads(self.secret.read_text())["root-token"]
        topology = json.loads((directory / "local.json").read_text())
        self.program: str = topology["bao"]
        self.ports: dict[str, int] = {it["name"]: it["api_port"] for it in topology["members"]}
        self.cluster_ports = {it["name"]: it["cluster_port"] for it in topology["members"]}
        self.children: list[subprocess.Popen[bytes]] = []

    def list_members(self, count: int) -> list[str]:
        return list(self.ports)[:count]

    def send(self, member: str, method: str, path: str, body: Any = None) -> tuple[int, bytes]:
        """Sends one request and follows no redirect. The status is 0 if no answer came."""
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[member], timeout=15)
        try:
            data = None if body is None else json.dumps(body)
            connection.request(method, f"/v1/{path}", data, {"X-Vault-Token": self.token})
            answer = connection.getresponse()
            return answer.status, answer.read()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error).encode()
        finally:
            connection.close()

    def fetch(self, member: str, method: str, path: str, body: Any = None) -> bytes:
        """Returns the answer to a request, or raises `NotYet`."""
        status, data = self.send(member, method, path, body)
        if status not in (200, 204):
            text = data[:300].decode(errors="replace").strip()
            raise NotYet(f"{member}: {method} {path}: {status or 'no answer'} {text}")
        return data

    def call(self, member: str, method: str, path: str, body: Any = None) -> Any:
        return json.loads(self.fetch(member, method, path, body) or "{}")

    def find_leader(self) -> str:
        """Returns the member that is active, on any storage, or raises `NotYet`."""
        for member in self.ports:
            if self.send(member, "GET", "sys/health")[0] == 200:
                return member
        raise NotYet("no member is active")

    def call_leader(self, method: str, path: str, body: Any = None) -> Any:
        return self.call(self.find_leader(), method, path, body)

    def node(self, member: str) -> Path:
        return self.directory / "nodes" / member

    def argument(self, member: str) -> str:
        return f"-config={self.node(member)}/config.hcl"

    def is_running(self, member: str) -> bool:
        return bool(find_processes(self.argument(member)))

    def stop(self, member: str, first: signal.Signals = signal.SIGTERM) -> bool:
        """Ends a member, and returns true if it ran."""
        return end_processes(self.argument(member), first) > 0

    def send_signal(self, member: str, sent: signal.Signals) -> None:
        signal_all(find_processes(self.argument(member)), sent)

    def start(self, member: str) -> None:
        """Starts a member on the configuration that is on its disk, as a supervisor does."""
        node = self.node(member)
        if not (node / "config.hcl").exists():
            raise Inconclusive(f"{member} has never run")
        # With this record baoctl finds the process by its arguments.
        (node / "process.json").write_text('{"state": "starting"}')
        with (node / "server.log").open("ab") as log:
            child = subprocess.Popen(
                [self.program, "server", self.argument(member)],
                cwd=node,
                env={"PATH": os.environ["PATH"], "HOME": str(node)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self.children = [it for it in self.children if it.poll() is None] + [child]

    def read_log(self, member: str, lines: int) -> list[str]:
        log = self.node(member) / "server.log"
        return log.read_text(errors="replace").splitlines()[-lines:] if log.exists() else []
