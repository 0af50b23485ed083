"""Steps, and the script that repeats them."""

import shlex
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Step:
    """One line of a script, such as `rotate-keys shares=3 threshold=2`."""

    name: str
    options: dict[str, str] = field(default_factory=dict)

    def __str__(self) -> str:
        return " ".join([self.name, *(f"{name}={value}" for name, value in self.options.items())])

    def get(self, name: str, default: str = "") -> str:
        return self.options.get(name, default)


def parse_steps(text: str) -> list[Step]:
    """Reads the steps of a script, with or without the shell command around them."""
    body = text.partition("<<'END'\n")[2].partition("\nEND")[0] or text
    steps = []
    for line in body.splitlines():
        if words := line.partition("#")[0].split():
            if not all("=" in word for word in words[1:]):
                raise ValueError(f"`{line}` is not a step with options of the form NAME=VALUE")
            steps.append(Step(words[0], dict(word.split("=", 1) for word in words[1:])))
    return steps


class Transcript:
    """The steps of a seed, each with the commands that were typed for it."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.lines: list[str] = []
        self.secrets: set[str] = set()

    def add_step(self, step: Step) -> None:
        self.lines.append(str(step))

    def add_note(self, text: str) -> None:
        self.lines.extend(f"#   {line}" for line in text.splitlines())

    def redact(self, text: str) -> str:
        """Removes shares, tokens and the temporary directory from a text."""
        for secret in self.secrets:
            text = text.replace(secret, "(hidden)")
        return text.replace(f"{self.directory}/", "")

    def format_script(self, title: str, binary: Path) -> str:
        """Returns a shell script for the root of the checkout."""
        command = f"make -s explore BINARY={shlex.quote(str(binary))} ARGS='--replay -' <<'END'"
        head = [f"# {line}" for line in title.splitlines()]
        return self.redact("\n".join(["#!/bin/sh", *head, command, *self.lines, "END"]))
