"""Types a command and, if it stops, only what baoctl prints as next."""

import contextlib
from pathlib import Path

from accidents import add_repairs, lead_out
from by_hand import open_members, unseal
from faults import Fault
from script import Step
from servers import NEW_VERSION, OLD_VERSION
from terminal import Output
from verdicts import NotYet, Violation, pause, retry
from world import Run, World

# Commands after which the cluster must serve.
TRIES = 3
REFUSED = 5
OTHER_KEYS = '{"unseal_keys_b64": ["the only shares of another cluster"]}'


class Attempt:
    """One step at the terminal. `out` is the file for new shares, if the command makes some."""

    def __init__(self, world: World, step: Step, run: Run, out: Path | None = None) -> None:
        self.world = world
        self.step = step
        self.run = run
        self.out = out
        self.fault = Fault(step, world.servers, world.transcript)
        self.outputs: list[Output] = []
        self.keys_asked = 0
        self.other_keys: Path | None = None

    def carry_out(self, words: list[str]) -> None:
        """Returns when no run is left unfinished."""
        output = self.type(words)
        if words[0] != "cleanup" and any(it[0] == "cleanup" for it in output.list_next()):
            raise Violation("chain", "it asks for a cleanup first")
        if output.code == 2:
            raise Violation("usage", "baoctl does not accept a command line of its guides")
        if self.fault.has_struck and self.list_offers(output):
            self.spend_time()
            if self.step.get("then") == "rollback":
                # After a refusal, a rollback without a name would undo the run before.
                run = self.world.terminal.read_status()["run"]["run"]
                output = self.type(["rollback", run] if output.code == REFUSED else ["rollback"])
        failed: list[list[str]] = []
        while offers := self.list_offers(output):
            if len(failed) == TRIES:
                error = output.text.rpartition("\nerror: ")[2].partition("\n")[0]
                raise Violation("next", f"{TRIES} printed commands do not end the run: {error}")
            if failed or self.step.get("supervisor") == "quick":
                self.start_victim()
            if failed:
                self.move_other_keys()
            # What has just been refused is not typed again while there is an `or:`.
            is_futile = output.code == REFUSED and failed[-1:] == offers[:1]
            failed.append(offers[1] if is_futile and offers[1:] else offers[0])
            had_struck = self.fault.has_struck
            output = self.type(self.fill_in(failed[-1]))
            if self.fault.has_struck and not had_struck:
                # The refusals before it have changed nothing.
                failed.clear()
        self.move_other_keys()

    def type(self, words: list[str]) -> Output:
        if self.run.command == "upgrade" and words[0] != "cleanup":
            # The guide's manual step.
            self.world.install(OLD_VERSION if words[0] == "rollback" else NEW_VERSION)
        is_armed = self.step.get("kill") and not self.fault.has_struck
        self.outputs.append(self.world.terminal.type(words, self.fault.watch if is_armed else None))
        return self.outputs[-1]

    def list_offers(self, output: Output) -> list[list[str]]:
        """Returns the commands to choose from; none if the step is over."""
        if output.code == 0 and output.words[0] == "repair" != self.step.name:
            # The run that has waited for it is still to end.
            add_repairs(self.world)
        elif output.code == 0:
            return []
        if offers := output.list_next():
            return offers
        run = self.world.terminal.read_status()["run"]
        if not run or run["finished"] or output.code == REFUSED and not run["blocks_new_run"]:
            return []
        if offers := self.world.terminal.show_status().list_next():
            return offers
        raise Violation("next", "the run has not ended, and `baoctl status` names no command")

    def fill_in(self, words: list[str]) -> list[str]:
        """Replaces the words in capitals."""
        filled = list(words)
        for index in (index for index, word in enumerate(words) if word == "FILE"):
            if words[index - 1] == "--keys-file":
                filled[index] = str(self.choose_keys())
            elif words[index - 1] == "--seal-key-file":
                key = self.world.cluster.seal.key
                filled[index] = str(self.world.holdings.write("static", "key", key))
            else:
                filled[index] = str(self.world.holdings.make_path("export", "snap"))
        return filled

    def choose_keys(self) -> Path:
        """Returns today's keys file. If asked again: the new shares, or those before the run."""
        holdings, today = self.world.holdings, self.world.cluster.shares
        self.keys_asked += 1
        if self.keys_asked % 2 == 0 and self.out and self.out.exists():
            return self.out
        if self.keys_asked % 2 == 0 and self.run.before.shares != today:
            if self.outputs[-1].code != REFUSED:
                raise Violation("opens", "the rollback has started, and now needs retired shares")
            return holdings.copy_shares(self.run.before.shares)
        return holdings.file or holdings.copy_shares(today)

    def spend_time(self) -> None:
        """Lets happen what the step names as `meanwhile`, between the stop and the next command."""
        meanwhile = self.step.get("meanwhile")
        if meanwhile == "move-keys-file":
            self.world.holdings.move_file()
        elif meanwhile == "other-keys" and self.out and not self.out.exists():
            self.out.write_text(OTHER_KEYS)
            self.other_keys = self.out
        elif meanwhile == "wait":
            self.wait()
        elif meanwhile == "accident":
            lead_out(self.world, self.step)

    def wait(self) -> None:
        """Waits. What the old servers acknowledge meanwhile must survive any rollback."""
        servers, before = self.world.servers, self.run.before
        pause(2)
        time = self.world.traffic.ledger.time
        pause(3)
        with contextlib.suppress(NotYet):
            status = servers.call_leader("GET", "sys/seal-status")
            is_old = (status["version"], status["storage_type"]) == (before.version, before.storage)
            if is_old and self.step.name != "rollback":
                self.run.kept_until = time

    def move_other_keys(self) -> None:
        """Moves them away, as baoctl's refusal asks for."""
        if file := self.other_keys:
            if not file.exists() or file.read_text() != OTHER_KEYS:
                raise Violation("last-copy", f"the keys of another cluster in {file} are gone")
            file.rename(self.world.holdings.make_path("other", "json"))
            self.other_keys = None

    def start_victim(self) -> None:
        """Does for the killed member what a supervisor and an unseal hook would try."""
        world, victim = self.world, self.fault.victim
        if not victim or world.servers.is_running(victim):
            return
        run = world.terminal.read_status()["run"]
        # Then the run decides which servers may start, and has stashed the hook's key.
        if run and (run["in_outage"] or run["rolling_back"]) or self.run.command == "restore":
            return
        world.transcript.add_note(f"a supervisor starts {victim}")
        world.servers.start(victim)
        with contextlib.suppress(NotYet):
            retry(lambda: unseal(world, victim), 10)

    def open_victim(self) -> None:
        """Opens the killed member after the end of the run, which need not have noticed it."""
        if self.fault.victim in self.world.members:
            open_members(self.world, [self.fault.victim])
