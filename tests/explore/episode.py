"""One seed: starts its servers, takes and checks each step, and removes the servers."""

import shutil
import tempfile
import traceback
from dataclasses import dataclass, field
from pathlib import Path

import accidents
import beside
import by_hand
import commands
import model
import obstacles
import second_accidents
from draw import draw_accident, draw_source, draw_step
from script import Step, Transcript
from servers import end_processes
from verdicts import Ended, Inconclusive, NotYet, Stopped, Violation
from world import World

STEPS = commands.STEPS | by_hand.STEPS | accidents.STEPS | second_accidents.STEPS
# The steps that may follow each first line of a script.
STEPS_AFTER = {"source": list(STEPS), "volume": list(beside.STEPS)}


@dataclass(frozen=True)
class Settings:
    """The flags that each seed gets. With `replay`, nothing is drawn."""

    binary: Path
    steps: int
    known: frozenset[str]
    is_verbose: bool
    draws_accidents: bool
    draws_volumes: bool
    logs: Path | None
    replay: list[Step]


@dataclass
class Outcome:
    """The counts of a seed. `failure` is the script of a violation that is not known."""

    seed: int
    steps: int = 0
    commands: int = 0
    refusals: int = 0
    accidents: int = 0
    changes: int = 0
    known: list[str] = field(default_factory=list)
    failure: str = ""
    ending: str = "no violation"


class Episode:
    def __init__(self, seed: int, settings: Settings) -> None:
        self.settings = settings
        self.outcome = Outcome(seed)
        self.directory = Path(tempfile.mkdtemp(prefix="baoctl-explore-")).resolve()
        self.transcript = Transcript(self.directory)
        self.world = World(settings.binary, self.directory, self.transcript)
        self.shown = 0

    def run(self) -> Outcome:
        try:
            replay = self.settings.replay
            is_beside = replay[0].name == "volume" if replay else self.settings.draws_volumes
            if is_beside:
                self.take_steps_beside()
            else:
                self.take_steps()
        except Ended:
            self.outcome.steps += 1
        except Stopped:
            self.outcome.ending = "no violation until the end of the time"
        except (Inconclusive, NotYet) as error:
            self.outcome.ending = self.transcript.redact(f"inconclusive: {error}")
        except Violation as violation:
            if violation.kind in self.settings.known:
                self.outcome.known.append(violation.kind)
                self.outcome.ending = f"ended by the known violation {violation.kind}"
            else:
                self.fail(f"violation {violation}")
        except Exception:  # noqa: BLE001 - the other seeds continue, and this one gets its script
            self.fail(f"the explorer has failed\n{traceback.format_exc()}")
        finally:
            self.remove()
        self.show_progress()
        return self.outcome

    def take_steps(self) -> None:
        seed, replay = self.outcome.seed, self.settings.replay
        steps = [replay[0] if replay else draw_source(seed, self.settings.draws_accidents)]
        self.transcript.add_step(steps[0])
        self.world.start(steps[0], seed)
        draw = draw_accident if self.settings.draws_accidents else draw_step
        for number in range(1, len(replay) or self.settings.steps + 1):
            step = replay[number] if replay else draw(seed, self.world, steps)
            steps.append(step)
            self.transcript.add_step(step)
            STEPS[step.name](self.world, step)
            found = model.check(self.world, number)
            self.outcome.steps += 1
            for violation in found:
                self.transcript.add_note(f"=> {violation}")
            self.outcome.known += {it.kind for it in found} & self.settings.known
            for violation in (it for it in found if it.kind not in self.settings.known):
                raise violation
            self.show_progress()

    def take_steps_beside(self) -> None:
        """Takes the steps of `--config`. The last drawn one is a start, which checks the others."""
        seed, replay = self.outcome.seed, self.settings.replay
        steps = [replay[0] if replay else beside.draw_volume(seed)]
        self.transcript.add_step(steps[0])
        operator = beside.Beside(self.world, steps[0])
        try:
            for number in range(1, len(replay) or self.settings.steps + 1):
                if replay:
                    steps.append(replay[number])
                else:
                    is_last = number == self.settings.steps
                    steps.append(Step("start") if is_last else operator.draw(seed, steps))
                self.transcript.add_step(steps[-1])
                operator.take(steps[-1])
                self.outcome.steps += 1
                self.show_progress()
        finally:
            self.outcome.changes = operator.volume.writes

    def show_progress(self) -> None:
        lines, self.shown = self.transcript.lines[self.shown :], len(self.transcript.lines)
        if self.settings.is_verbose:
            text = "".join(f"seed {self.outcome.seed}: {line}\n" for line in lines)
            print(self.transcript.redact(text), end="", flush=True)

    def fail(self, why: str) -> None:
        title = f"seed {self.outcome.seed}: {why}"
        self.outcome.ending = self.transcript.redact(why.splitlines()[0])
        self.outcome.failure = self.transcript.format_script(title, self.settings.binary)
        if not self.settings.logs:
            return
        logs = self.settings.logs / str(self.outcome.seed)
        logs.mkdir(parents=True, exist_ok=True)
        texts = {"script.sh": self.outcome.failure, "last-command.log": self.world.terminal.last}
        files = {f"{it.parent.name}.log": it for it in self.directory.glob("prod/nodes/*/*.log")}
        files |= {it.name: it for it in self.directory.glob("prod/run/*.jsonl")}
        files |= {it.name: it for it in self.directory.glob("data*/.baoctl/run/*.jsonl")}
        texts |= {name: file.read_text(errors="replace") for name, file in files.items()}
        for name, text in texts.items():
            (logs / name).write_text(self.transcript.redact(text) + "\n")

    def remove(self) -> None:
        """Ends each process whose arguments name the directory, and removes that."""
        if client := self.world.client:
            client.has_ended.set()
        while end_processes(f"={self.directory}/"):
            pass
        obstacles.remove_all(self.world)
        if client:
            client.end()
            self.outcome.changes = client.ledger.time
        self.outcome.commands = self.world.terminal.commands
        self.outcome.refusals = self.world.refusals
        self.outcome.accidents = self.world.accidents
        # baoctl reserves the ports of a work directory by a link to it.
        for link in self.directory.parent.glob("baoctl-ports-*"):
            if self.directory in link.resolve().parents:
                link.unlink(missing_ok=True)
        shutil.rmtree(self.directory, ignore_errors=True)
