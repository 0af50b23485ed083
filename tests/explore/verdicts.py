"""The ways in which a seed ends early, and waits that end with the exploration."""

import threading
import time
from collections.abc import Callable

# Seconds for what takes a few on an idle machine. Only a violation waits that long.
PATIENCE = 120.0
# Set at the time limit, or by a signal.
STOP = threading.Event()


class Violation(Exception):
    """A promise of baoctl does not hold. README.md lists the kinds."""

    def __init__(self, kind: str, detail: str) -> None:
        super().__init__(f"{kind}: {detail}")
        self.kind = kind


class Inconclusive(Exception):
    """The explorer's own work has failed, which says nothing about baoctl."""


class Stopped(Exception):
    """The exploration is over."""


class Ended(Exception):
    """A step was checked, and no other can follow it."""


class NotYet(Exception):
    """A server has not given the wanted answer, but may do so later."""


def pause(seconds: float) -> None:
    """Sleeps, unless the exploration is over."""
    if STOP.wait(seconds):
        raise Stopped


def retry[T](attempt: Callable[[], T], seconds: float = PATIENCE) -> T:
    """Repeats an attempt while it raises `NotYet`, and raises the last one after that time."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return attempt()
        except NotYet:
            if time.monotonic() > deadline:
                raise
        pause(0.25)


def require[T](kind: str, attempt: Callable[[], T]) -> T:
    """Repeats an attempt that has to succeed in the end."""
    try:
        return retry(attempt)
    except NotYet as error:
        raise Violation(kind, f"after {PATIENCE:.0f} s: {error}") from None
