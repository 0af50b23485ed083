"""Runs baoctl as a user does, and reads what it prints."""

import json
import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from script import Transcript
from verdicts import Violation, pause

# Seconds after which a command counts as hanging. baoctl's own waits are shorter.
LIMIT = 900
READS = ("check", "status", "report", "history", "attach", "runbook", "docs", "rehearse")
# The checks whose failure another command cures.
CURED = ("keys-snapshot", "data-namespaces")
LAST_WORDS = re.compile(
    r"^(?:[\d:]{8} )?((?:error|changed|next|done|rolled back): .*)", re.MULTILINE
)

# Gets the process and its output so far, as long as it runs.
Watcher = Callable[[subprocess.Popen[bytes], str], None]


@dataclass(frozen=True)
class Output:
    """The end of a command. `code` is negative after a signal."""

    words: list[str]
    code: int
    text: str

    def list_next(self) -> list[list[str]]:
        """Returns the commands that it offers and that change something, `next:` first."""
        lines = re.findall(r"^(?:next|or): +baoctl (.*)", self.text, re.MULTILINE)
        lines += re.findall(r"; next: `baoctl (.*?)`", self.text)
        commands = [shlex.split(line, comments=True) for line in lines]
        if " checks failed: " in self.text and not any(f"{it}: fail" in self.text for it in CURED):
            # It offers the same command again, for when a person has made a change. Or it asks for a consent.
            return [it for it in commands if "--gone" in it and "--gone" not in self.words]
        return [it for it in commands if it[0] not in READS and "--dry-run" not in it]


class Terminal:
    """A shell in the operator's directory, with the token in `BAO_TOKEN` and no other setting."""

    def __init__(self, binary: Path, directory: Path, transcript: Transcript) -> None:
        self.binary = binary
        self.directory = directory
        self.transcript = transcript
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory)}
        if "TMPDIR" in os.environ:
            self.environment["TMPDIR"] = os.environ["TMPDIR"]
        # The flags that each typed command gets, unless it has them.
        self.flags = {"--work-dir": ["prod"], "--yes": [], "--confirm-outage": ["local"]}
        self.commands = 0
        self.last = ""

    def run(self, words: list[str], watcher: Watcher | None = None) -> Output:
        log = self.directory / "explorer" / "output"
        with log.open("wb") as file:
            process = subprocess.Popen(
                [self.binary, *words],
                cwd=self.directory,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                start_new_session=True,
            )
        deadline = time.monotonic() + LIMIT
        try:
            while process.poll() is None:
                if time.monotonic() > deadline:
                    self.last = log.read_text(errors="replace")
                    raise Violation("hangs", f"`baoctl {words[0]}` runs for {LIMIT} s")
                if watcher:
                    watcher(process, log.read_text(errors="replace"))
                pause(0.01 if watcher else 0.05)
        finally:
            process.kill()
            process.wait()
        text = log.read_text(errors="replace")
        if any(secret in text for secret in self.transcript.secrets):
            raise Violation("prints-secret", f"`baoctl {words[0]}` prints a key or a token")
        return Output(words, process.returncode, text)

    def type(self, words: list[str], watcher: Watcher | None = None) -> Output:
        """Runs a command that changes something, consents to it, and adds it to the transcript."""
        flags = self.flags.items()
        more = [it for name, value in flags if name not in words for it in (name, *value)]
        self.transcript.add_note(f"$ baoctl {shlex.join(words)}")
        began = time.monotonic()
        output = self.run(words + more, watcher)
        self.commands += 1
        self.last = output.text
        for line in LAST_WORDS.findall(output.text):
            self.transcript.add_note(f"  {line}")
        self.transcript.add_note(f"  exit {output.code} after {time.monotonic() - began:.0f} s")
        if output.code == 101 or output.code < 0 and not watcher:
            raise Violation("crashes", f"`baoctl {words[0]}` ends with {output.code}")
        return output

    def read_status(self) -> dict[str, Any]:
        output = self.run(["status", "--work-dir", "prod", "--json"])
        lines = [line for line in output.text.splitlines() if line.startswith("{")]
        if output.code != 0 or not lines:
            raise Violation("status", f"`baoctl status` ends with {output.code}: {output.text}")
        return json.loads(lines[-1])

    def read_history(self) -> list[dict[str, Any]]:
        output = self.run(["history", "--work-dir", "prod", "--json"])
        if output.code != 0:
            raise Violation("chain", f"`baoctl history` ends with {output.code}: {output.text}")
        return json.loads(output.text)["runs"]

    def show_status(self) -> Output:
        return self.run(["status", "--work-dir", "prod"])
