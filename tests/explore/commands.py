"""The steps that are commands of baoctl, and what the operator believes after each."""

import json
import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from by_hand import break_members, choose_backup, lose_cluster
from follow import REFUSED, Attempt
from offline import Closed, read_snapshot
from script import Step
from seals import Shares
from servers import NEW_VERSION
from traffic import read_contents
from verdicts import Violation
from world import Backup, Cluster, Loss, Run, World


def operate(
    world: World,
    step: Step,
    flags: list[str],
    result: Callable[[], Cluster],
    out: Path | None = None,
) -> bool:
    """Starts a run and follows it to its end. Returns true if it has finished, with `result`."""
    run = Run(step.name, world.cluster, world.traffic.ledger.time)
    last = world.terminal.read_status()["run"] or {}
    attempt = Attempt(world, step, run, out)
    attempt.carry_out([step.name, *flags, *world.holdings.make_flags(world.cluster.shares)])
    now = world.terminal.read_status()["run"] or {}
    # A repair takes the place of a run that has changed nothing, so that is typed again.
    if now.get("command") == "repair" != step.name and now.get("run") != last.get("run"):
        return operate(world, Step(step.name), flags, result, out)
    is_new = now.get("run") != last.get("run")
    has_ended = is_new and now.get("finished", False)
    if has_ended:
        run.id = now["run"]
        world.runs.append(run)
    if has_ended and now["rolling_back"]:
        accept_rollback(world, attempt)
    elif has_ended:
        world.cluster = result()
    conclude(world, attempt, has_ended)
    return has_ended and not now["rolling_back"]


def conclude(world: World, attempt: Attempt, has_ended: bool) -> None:
    """Compares the last words of a step with the journal and with what was asked for."""
    output, cluster = attempt.outputs[-1], world.cluster
    world.install(cluster.version)
    if attempt.step.name != "repair" or has_ended and not attempt.run.is_rolled_back:
        attempt.open_victim()
    if output.code != 0:
        world.refusals += not has_ended and output.code == REFUSED
        return
    found = re.search(r"^[\d:]{8} (done|rolled back): (.*)", output.text, re.MULTILINE)
    if not has_ended or not found or (found[1] == "rolled back") != attempt.run.is_rolled_back:
        raise Violation("summary", "exit code 0, but its last words and `baoctl status` disagree")
    claims = {
        r"on (\d+) voter": str(cluster.voters),
        r"OpenBao ([\d.]+) on": cluster.version,
        r"`(\w+)` seal on": cluster.seal.kind,
        r"(\d+ of \d+) new": f"{cluster.shares.threshold} of {len(cluster.shares.values)}",
        r"(\d+) missing": "0",
        r"(\d+) unexplained": "0",
    }
    for pattern, wanted in claims.items():
        if (claim := re.search(pattern, found[2])) and claim[1] != wanted:
            raise Violation("summary", f"it says `{claim[0]}`, where {wanted} is right")


def accept_rollback(world: World, attempt: Attempt) -> None:
    """Expects the cluster from before the run, without what the operator has agreed to lose."""
    run, now, typed = attempt.run, world.cluster, [it.words for it in attempt.outputs]
    run.is_rolled_back = True
    exports = [Path(it[it.index("--export") + 1]) for it in typed if "--export" in it]
    loses_writes = any("--lose-writes" in it for it in typed)
    if "--keep-writes" in [word for it in typed for word in it] and not (exports or loses_writes):
        for later in world.runs[world.runs.index(run) :]:
            later.is_rolled_back = True
        world.cluster = replace(now, storage="file", voters=1)
        return
    is_lossy = run.command in ("migrate-raft", "upgrade", "restore") and (exports or loses_writes)
    if not is_lossy or "with all data" in attempt.outputs[-1].text:
        world.cluster = replace(run.before, shares=now.shares)
        return
    world.cluster = run.before
    if run.before.shares != now.shares:
        world.holdings.replace_shares(now.shares, run.before.shares, run.before.seal)
    said, is_cut_off = "".join(it.text for it in attempt.outputs), attempt.outputs[-1].code != 0
    lasts = [Path(f"{it}.last") for it in exports if f"{it}.last" in said or is_cut_off]
    contents = []
    for file in (it for it in exports + lasts if it.exists()):
        try:
            contents.append(read_contents(read_snapshot(file.read_bytes()).open(now.unwrap)))
        except Closed as error:
            raise Violation("export", f"{file} does not open: {error}") from None
    world.loss = Loss(run.kept_until, None if loses_writes else contents)


def migrate_raft(world: World, step: Step) -> None:
    voters = step.get("voters", "3")
    flags = ["--runbook", step.get("runbook", "migrate-raft"), "--voters", voters]
    flags += ["--standby-reads"] * (step.get("reads") == "standby")
    operate(world, step, flags, lambda: replace(world.cluster, storage="raft", voters=int(voters)))


def scale(world: World, step: Step) -> None:
    operate(world, step, ["--voters", "3"], lambda: replace(world.cluster, voters=3))


def restart(world: World, step: Step) -> None:
    operate(world, step, [], lambda: world.cluster)


def upgrade(world: World, step: Step) -> None:
    operate(world, step, ["--to", NEW_VERSION], lambda: replace(world.cluster, version=NEW_VERSION))


def migrate_seal(world: World, step: Step) -> None:
    seal = world.make_seal(step.get("to", "static"))
    name = world.holdings.write("seal", "hcl", seal.stanza.encode()) if seal.stanza else "shamir"
    operate(world, step, ["--seal", str(name)], lambda: replace(world.cluster, seal=seal))


def rotate_keys(world: World, step: Step) -> None:
    out, threshold = world.holdings.make_path("new", "json"), step.get("threshold", "2")

    def read_result() -> Cluster:
        try:
            file = json.loads(out.read_text())
            values = file.get("unseal_keys_b64") or file["recovery_keys_b64"]
        except (OSError, ValueError, KeyError):
            raise Violation("last-copy", f"the run has finished, and {out} has no shares") from None
        world.holdings.file = out
        shares = world.holdings.remember(Shares(tuple(values), int(threshold)))
        return replace(world.cluster, shares=shares)

    flags = ["--shares", step.get("shares", "3"), "--threshold", threshold, "--out", str(out)]
    operate(world, step, flags, read_result, out)


def back_up(world: World, _: Step) -> None:
    """Types `backup`. What it calls verified must open, and have each acknowledged change."""
    keys = world.holdings.make_flags(world.cluster.shares)
    with world.traffic.lock:
        output = world.terminal.run(["backup", "saved", "--work-dir", "prod", "--json", *keys])
        world.terminal.last, world.terminal.commands = output.text, world.terminal.commands + 1
        world.transcript.add_note(f"$ baoctl backup saved\n  exit {output.code}")
        saved = json.loads(output.text.splitlines()[-1])["backup"] if output.code == 0 else {}
        if not saved.get("verified"):
            raise Violation("backup", f"a sound cluster gets no verified one: {output.text[-500:]}")
        file = world.directory / saved["file"]
        try:
            contents = read_contents(read_snapshot(file.read_bytes()).open(world.cluster.unwrap))
        except Closed as error:
            raise Violation("backup", f"{file} is verified, and does not open: {error}") from None
        if lost := world.traffic.ledger.find_lost([contents]):
            raise Violation("backup", f"{file} is verified, but {lost[0]}")
    world.saved.append(Backup(file, world.cluster, contents))


def overwrite(world: World, step: Step) -> None:
    """Restores over the cluster that serves, with today's keys. They must stay the valid ones."""
    backup = choose_backup(world, step)
    with world.traffic.lock:
        if operate(world, step, [str(backup.file), "--overwrite"], lambda: world.cluster):
            world.traffic.ledger.rewind(backup.contents)
        # No client has written, so a rollback may lose nothing.
        world.loss = None


def restore(world: World, step: Step) -> None:
    backup, voters = lose_cluster(world, step), step.get("voters", "1")
    # The operator means this snapshot, also if a run has a newer copy.
    flags = [str(backup.file), "--voters", voters, "--lose-writes"]
    flags += ["--runbook", step.get("runbook")] if step.get("runbook") else []
    if not operate(world, step, flags, lambda: replace(backup.cluster, voters=int(voters))):
        raise Violation("restore", f"{backup.file} opens, but was not restored")


def repair(world: World, step: Step) -> None:
    break_members(world, step)
    # A rollback leaves the members as broken as they were.
    for attempt in (step, Step("repair", {})):
        if operate(world, attempt, [], lambda: world.cluster):
            return
    raise Violation("repair", "a member has all data, but the cluster was not repaired")


def rollback(world: World, step: Step) -> None:
    keeps = step.get("writes") == "keep"
    if not (run := world.migration if keeps else world.run):
        world.transcript.add_note("there is no run to roll back")
        return
    attempt = Attempt(world, step, run)
    flags = {"export": ["--export", "FILE"], "lose": ["--lose-writes"]}.get(step.get("writes"), [])
    if keeps:
        is_static = world.cluster.seal.kind == "static"
        flags = ["--keep-writes", *["--seal-key-file", "FILE"] * is_static]
    if step.get("keys") != "remembered":
        flags += world.holdings.make_flags(world.cluster.shares)
    newest = world.terminal.read_history()[-1]
    if newest["status"] == "unfinished":
        world.terminal.type(["rollback"])
    # After a refused command, only its name undoes a finished run.
    attempt.carry_out(attempt.fill_in(["rollback", run.id, *flags]))
    statuses = {it["run"]: it["status"] for it in world.terminal.read_history()}
    is_rolled_back = statuses[run.id] == "rolled-back"
    if is_rolled_back:
        accept_rollback(world, attempt)
    if keeps and (world.loss or not is_rolled_back and not attempt.fault.has_struck):
        raise Violation("lost-write", "the rollback has refused to keep the writes")
    conclude(world, attempt, is_rolled_back)


def cleanup(world: World, step: Step) -> None:
    if not (runs := [it for it in world.runs if not it.is_cleaned_up]):
        world.transcript.add_note("there is no run to clean up")
        return
    chosen = {"all": runs, "oldest": runs[:1], "newest": runs[-1:]}[step.get("which", "newest")]
    attempt = Attempt(world, step, chosen[-1])
    words = ["cleanup", "--all" if step.get("which") == "all" else chosen[0].id, "--grace", "0s"]
    attempt.carry_out(words)
    attempt.open_victim()
    if attempt.fault.has_struck:
        attempt.carry_out(words)
    left = {it["run"] for it in world.terminal.read_history() if it["needs_cleanup"]}
    for run in runs:
        run.is_cleaned_up = run.id not in left
        if attempt.outputs[-1].code == 0 and run.is_cleaned_up != (run in chosen):
            raise Violation("chain", f"after the cleanup, `history` is wrong about {run.id}")
    if kept := re.search(r"kept (\S+latest\.snap)", attempt.outputs[-1].text):
        try:
            read_snapshot(Path(kept[1]).read_bytes()).open(world.cluster.unwrap)
        except Closed:
            raise Violation("opens", f"today's keys do not open {kept[1]}") from None


STEPS: dict[str, Callable[[World, Step], None]] = {
    "migrate-raft": migrate_raft,
    "scale": scale,
    "restart": restart,
    "upgrade": upgrade,
    "migrate-seal": migrate_seal,
    "rotate-keys": rotate_keys,
    "restore": lambda world, step: (overwrite if step.get("over") else restore)(world, step),
    "backup": back_up,
    "repair": repair,
    "rollback": rollback,
    "cleanup": cleanup,
}
