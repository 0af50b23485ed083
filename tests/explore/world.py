"""Everything that belongs to one seed, and what its cluster is expected to be."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from holdings import Holdings
from ledger import Contents
from offline import Unwrap
from script import Step, Transcript
from seals import Seal, Shares
from servers import OLD_VERSION, Servers, install
from terminal import Terminal
from traffic import Client
from verdicts import Inconclusive


@dataclass(frozen=True)
class Cluster:
    """What the operator believes, from the commands that have succeeded."""

    seal: Seal
    shares: Shares
    storage: str = "file"
    voters: int = 1
    version: str = OLD_VERSION

    @property
    def unwrap(self) -> Unwrap:
        return self.shares.unwrap if self.seal.kind == "shamir" else self.seal.unwrap


@dataclass
class Run:
    """A run of baoctl. No rollback may lose what was acknowledged until `kept_until`."""

    command: str
    before: Cluster
    kept_until: int
    id: str = ""
    is_rolled_back: bool = False
    is_cleaned_up: bool = False


@dataclass(frozen=True)
class Loss:
    """What a rollback was allowed to lose. With `exports`, it must be in one of them."""

    kept_until: int
    exports: list[Contents] | None


@dataclass(frozen=True)
class Backup:
    """A snapshot of one member, which the model has accepted."""

    file: Path
    cluster: Cluster
    contents: Contents = field(repr=False)


@dataclass(frozen=True)
class Obstacle:
    """A fault that lasts until a person removes it, when an output has these words."""

    words: str
    member: str
    remove: Callable[[], None]


class World:
    """A source with its client and its operator, in a temporary directory."""

    def __init__(self, binary: Path, directory: Path, transcript: Transcript) -> None:
        self.directory = directory
        self.transcript = transcript
        self.terminal = Terminal(binary, directory, transcript)
        self.unsealer: Servers | None = None
        self.client: Client | None = None
        # The runs that have ended, the oldest first.
        self.runs: list[Run] = []
        self.loss: Loss | None = None
        self.refusals = 0
        self.accidents = 0
        self.obstacles: list[Obstacle] = []
        # By the number of the step after which they were saved.
        self.backups: dict[int, list[Backup]] = {}
        self.saved: list[Backup] = []
        (directory / "explorer").mkdir()

    def start(self, source: Step, seed: int) -> None:
        self.holdings = Holdings(self.directory, source.get("keys", "file"), self.transcript)
        seal = self.make_seal(source.get("seal", "shamir"))
        flags = ["--shares", source.get("shares", "3"), "--threshold", source.get("threshold", "2")]
        if seal.stanza:
            flags = ["--seal", str(self.holdings.write("seal", "hcl", seal.stanza.encode()))]
        self.servers = self.start_source("prod", flags)
        self.terminal.environment["BAO_TOKEN"] = self.servers.token
        values = tuple(self.holdings.read_secret())
        shares = Shares(values, int(source.get("threshold", "2"))) if values else Shares()
        self.cluster = Cluster(seal, self.holdings.remember(shares))
        if values and self.holdings.habit != "secret-only":
            self.holdings.file = self.holdings.copy_shares(shares)
        self.client = Client(self.servers, seed, source.get("namespaces") == "yes")

    def start_source(self, name: str, flags: list[str]) -> Servers:
        program = self.directory / "explorer" / f"bao-{name}"
        install(program, OLD_VERSION)
        words = ["rehearse", "--source-only", "--entries", "20", "--bao", str(program)]
        output = self.terminal.run([*words, "--work-dir", name, *flags])
        if output.code != 0:
            raise Inconclusive(f"the source does not start: {output.text[-500:]}")
        servers = Servers(self.directory / name)
        self.transcript.secrets.add(servers.token)
        return servers

    def make_seal(self, kind: str) -> Seal:
        """Returns a seal of this kind with a new key."""
        if kind == "transit":
            self.unsealer = self.unsealer or self.start_source("unsealer", [])
            return self.holdings.make_transit_seal(self.unsealer)
        return self.holdings.make_static_seal() if kind == "static" else Seal()

    def install(self, version: str) -> None:
        install(Path(self.servers.program), version)

    @property
    def run(self) -> Run | None:
        """The next run to roll back."""
        runs = [it for it in self.runs if not it.is_rolled_back]
        return runs[-1] if runs and not runs[-1].is_cleaned_up else None

    @property
    def migration(self) -> Run | None:
        """The run that `rollback --keep-writes` must be able to undo, with all later ones."""
        runs = [it for it in self.runs if not it.is_rolled_back]
        moves = [it for it in runs if it.command in ("migrate-raft", "restore", "upgrade")]
        if not moves or self.cluster.seal.kind == "transit":
            return None
        run = moves[-1]
        return run if run.command == "migrate-raft" and not run.is_cleaned_up else None

    @property
    def members(self) -> list[str]:
        return self.servers.list_members(self.cluster.voters)

    @property
    def traffic(self) -> Client:
        assert self.client
        return self.client
