"""What the servers have acknowledged to the client, and what a store may therefore hold."""

from collections.abc import Iterable
from dataclasses import dataclass, field

# The value of each thing that exists, by name.
Contents = dict[str, str]


@dataclass
class Register:
    """A secret, a mount or another thing of the client. A value of `None` means that it is absent."""

    history: list[tuple[int, str | None]] = field(default_factory=lambda: [(0, None)])
    # A change without an answer may take effect at any time, so no other one follows it.
    unanswered: list[str | None] = field(default_factory=list)

    def list_allowed(self, since: int) -> list[str | None]:
        """Returns its value at that time, and each later one."""
        first = max(index for index, (time, _) in enumerate(self.history) if time <= since)
        return [value for _, value in self.history[first:]] + self.unanswered


class Ledger:
    """Registers by name. Time is the number of acknowledged changes."""

    def __init__(self) -> None:
        self.registers: dict[str, Register] = {}
        self.time = 0

    def acknowledge(self, name: str, value: str | None) -> None:
        self.time += 1
        self.registers.setdefault(name, Register()).history.append((self.time, value))

    def leave_unanswered(self, name: str, value: str | None) -> None:
        self.registers.setdefault(name, Register()).unanswered.append(value)

    def find_lost(self, stores: Iterable[Contents], since: int | None = None) -> list[str]:
        """Describes what none of the stores has. Changes after `since` may be missing."""
        lost, stores = [], list(stores)
        for name, register in self.registers.items():
            allowed = register.list_allowed(self.time if since is None else since)
            found = [store.get(name) for store in stores]
            if not any(it in allowed for it in found):
                lost.append(f"{name} is {found[0] or 'absent'}, not {allowed[0] or 'absent'}")
        return lost

    def rewind(self, contents: Contents) -> None:
        """Continues from what a rollback or a restore has left. The next may go further back."""
        self.time += 1
        for name, register in self.registers.items():
            register.history.append((self.time, contents.get(name)))
