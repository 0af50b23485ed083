"""Drives `--config`: the commands beside a volume, and the promise of their exit code 0."""

import os
import re
import shlex
import shutil
import signal
import subprocess
from random import Random

from script import Step
from terminal import READS, Output, Watcher
from verdicts import PATIENCE, Ended, Inconclusive, Violation
from volume import BAO, Unserved, Volume
from volume_accidents import ACCIDENTS, locate_old_copy
from world import World

MIGRATE = ["migrate-raft"]
# Printed commands after which the server must be on its way.
TRIES = 6
# The exit code that asks for the other storage in the configuration.
NEEDS_EDIT = 11
# The steps after which a run may stop, and the actions after which it may be killed.
UNTIL = ["record-keys", "apply", "apply", "init"]
MOMENTS = ["trial-restore", "write-migration-lock", "copy-sealed-data", "switch-to-raft"]
MOMENTS += ["write-store", "compare-entries"]


def kill_after(action: str) -> Watcher:
    def watch(process: subprocess.Popen[bytes], output: str) -> None:
        if f"/{action} done" in output:
            process.send_signal(signal.SIGKILL)

    return watch


def list_offers(output: Output) -> list[list[str]]:
    """Returns the commands that an output names and that change something, `next:` first."""
    lines = re.findall(r"^(?:next|or): +baoctl (.*)", output.text, re.MULTILINE)
    reasons = re.findall(r"^(?:error: |.*: hint: ).*", output.text, re.MULTILINE)
    lines += re.findall(r"`baoctl (.*?)`", "\n".join(reasons))
    flags = re.findall(r"--lose-writes-of (?:raft|file-aside|file)", "\n".join(reasons))
    lines += [f"migrate-raft {it}" for it in flags]
    commands = [shlex.split(it, comments=True) for it in lines]
    # The operator has no snapshot, and asks for no export.
    return [it for it in commands if it[0] not in READS and not {"FILE", "--dry-run"} & {*it}]


class Beside:
    """An operator whose container runs `migrate-raft --config` before each start of the server."""

    def __init__(self, world: World, source: Step) -> None:
        self.world = world
        self.volume = Volume(world.directory, world.transcript)
        self.volume.create()
        shutil.copytree(self.volume.data, locate_old_copy(self.volume))
        terminal = world.terminal
        terminal.environment["PATH"] = f"{BAO.parent}:{os.environ['PATH']}"
        terminal.flags = {"--config": [self.volume.config.name], "--yes": []}
        if source.get("keys", "file") == "file":
            terminal.flags["--keys-file"] = [self.volume.keys.name]
        if source.get("runs") == "apart":
            terminal.flags["--work-dir"] = ["runs"]

    def take(self, step: Step) -> None:
        STEPS[step.name](self, step)
        if not self.volume.owed:
            # No write is left to ask for.
            raise Ended

    def change(self, step: Step) -> None:
        """Lets an accident happen. What it destroys is owed no longer."""
        volume, accident = self.volume, ACCIDENTS.get(step.get("what"))
        if not accident or not accident.is_possible(volume):
            raise Inconclusive(f"`{step}` cannot happen to this volume")
        accident.happen(volume)
        self.world.accidents += 1
        volume.owed &= volume.list_stored() | volume.list_filed()

    def start(self, step: Step) -> None:
        """Types the command, and then what it prints, until it ends with 0."""
        if until := step.get("until"):
            self.world.terminal.type([*MIGRATE, "--until", until])
            return
        if action := step.get("kill-after"):
            self.world.terminal.type(MIGRATE, kill_after(action))
            return
        output, tried, edits = self.type(MIGRATE), [], 0
        while output.code != 0 or output.words[0] not in ("migrate-raft", "resume"):
            if output.code in (0, NEEDS_EDIT) and edits < TRIES:
                edits += 1
                output = self.type(MIGRATE)
                continue
            offers = [it for it in list_offers(output) if it not in tried]
            if not offers or len(tried) == TRIES:
                error = output.text.rpartition("error: ")[2].partition("\n")[0]
                raise Violation("way-on", f"no printed command leads on: {error}")
            tried.append(offers[0])
            before, output = output, self.type(offers[0])
            is_refused = output.code not in (0, NEEDS_EDIT)
            if is_refused and not [it for it in list_offers(output) if it not in tried]:
                # The operator returns to the `or:` of the command before.
                output = before

    def roll_back(self, _: Step) -> None:
        self.type(["rollback", "--lose-writes"])

    def clean_up(self, _: Step) -> None:
        self.type(["cleanup", "--grace", "0s"])

    def type(self, words: list[str]) -> Output:
        """Types a command. After exit code 0, or the edit that it asks for, the next start has to serve each write."""
        volume = self.volume
        stored, filed = volume.list_stored(), volume.list_filed()
        output = self.world.terminal.type(words)
        if output.code != 0:
            self.world.refusals += output.code == 5
        line = " ".join(words).replace("=", " ")
        if "--lose-writes-of file-aside" in line:
            volume.owed &= stored | volume.list_filed()
        elif "--lose-writes-of file" in line and output.code != 5:
            volume.owed &= stored
        elif "--lose-writes" in line and output.code != 5:
            volume.owed &= filed
        lost = volume.owed - volume.list_stored() - volume.list_filed()
        if lost and words[0] == "cleanup":
            raise Violation("last-write", f"no store of the volume has {', '.join(sorted(lost))}")
        if output.code == NEEDS_EDIT:
            volume.configure("file" if words[0] == "rollback" else "raft")
        if output.code in (0, NEEDS_EDIT) and words[0] != "cleanup":
            self.check_next_start(words[0], output.code)
        return output

    def check_next_start(self, command: str, code: int) -> None:
        volume, after = self.volume, f"after exit {code} of `{command}`, the server is started"
        if not volume.owed:
            return
        try:
            with volume.run():
                volume.unseal(PATIENCE)
                if missing := volume.list_missing():
                    raise Violation("next-start", f"{after}, and lacks {', '.join(missing)}")
                volume.write()
        except Unserved as why:
            raise Violation("next-start", f"{after}, and {why}") from None

    def draw(self, seed: int, earlier: list[Step]) -> Step:
        """Draws the next step. One or two accidents lie between two commands."""
        random = Random(f"{seed}/{len(earlier)}")
        changes = next(i for i, it in enumerate(reversed(earlier)) if it.name != "change")
        if random.random() < (0.5 if len(earlier) == 1 else [0.9, 0.6, 0.2, 0][changes]):
            possible = {name: it for name, it in ACCIDENTS.items() if it.is_possible(self.volume)}
            [name] = random.choices(list(possible), [it.weight for it in possible.values()])
            return Step("change", {"what": name})
        has_moved = (self.volume.data / "file-aside").exists()
        if has_moved and random.random() < 0.2:
            return Step(random.choice(["rollback", "cleanup"]))
        stops = [{"until": random.choice(UNTIL)}, {"kill-after": random.choice(MOMENTS)}]
        return Step(
            "start", random.choice(stops) if not has_moved and random.random() < 0.5 else {}
        )


def draw_volume(seed: int) -> Step:
    random = Random(f"{seed}/source")
    keys, runs = random.choice(["file", "none"]), random.choice(["on-volume", "on-volume", "apart"])
    return Step("volume", {"keys": keys, "runs": runs})


STEPS = {
    "start": Beside.start,
    "change": Beside.change,
    "rollback": Beside.roll_back,
    "cleanup": Beside.clean_up,
}
