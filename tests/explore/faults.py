"""Kills baoctl or a member at a moment of a command."""

import signal
import subprocess
import time

from script import Step, Transcript
from servers import Servers
from verdicts import NotYet

SIGNALS = {"baoctl": signal.SIGKILL, "baoctl-gently": signal.SIGTERM}


class Fault:
    """The fault of a step: `kill=WHOM`, `delay` seconds after a line about an action."""

    def __init__(self, step: Step, servers: Servers, transcript: Transcript) -> None:
        self.step = step
        self.servers = servers
        self.transcript = transcript
        self.trigger = f"/{step.get('after')} done" if step.get("after") else f"/{step.get('at')}"
        self.due: float | None = None
        self.has_struck = False
        self.victim: str | None = None

    def watch(self, process: subprocess.Popen[bytes], output: str) -> None:
        if self.due is None and self.trigger in output:
            self.due = time.monotonic() + float(self.step.get("delay", "0"))
        if self.has_struck or self.due is None or time.monotonic() < self.due:
            return
        self.has_struck = True
        whom = self.step.get("kill")
        if whom in SIGNALS:
            process.send_signal(SIGNALS[whom])
        else:
            whom = self.choose_member(whom)
            if not self.servers.stop(whom, signal.SIGKILL):
                return
            self.victim = whom
        self.transcript.add_note(f"  kill {whom} after: {output.splitlines()[-1][9:100]}")

    def choose_member(self, role: str) -> str:
        """Returns the `leader` or a `follower`; the first member where there is none."""
        try:
            leader = self.servers.find_leader()
        except NotYet:
            leader = "openbao-0"
        others = (it for it in self.servers.ports if it != leader and self.servers.is_running(it))
        return leader if role == "leader" else next(others, leader)
