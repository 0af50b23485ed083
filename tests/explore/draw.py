"""Draws the source and each step from the seed, among those that apply."""

from random import Random

from accidents import ACCIDENTS, STALE
from obstacles import OBSTACLES
from script import Step
from servers import OLD_VERSION
from world import World

SHAPES = [(1, 1), (3, 2), (3, 2), (5, 3), (2, 2)]
# The actions at or after which a fault may strike. One that a run lacks means no fault.
MOMENTS = {
    "migrate-raft": (
        "back-up stash-unseal-key seal-source write-migration-lock copy-sealed-data switch-to-raft"
        " replace-source unseal return-unseal-key await-voters compare-entries"
    ),
    "restore": "prepare-snapshot switch-to-raft unseal return-unseal-key await-voters",
    "overwrite": "plan-overwrite give-up-data save-last-writes replace-stores rejoin-members",
    "scale": "back-up add-members join await-voters compare-entries",
    "upgrade": "try-change set-version roll-members save-return-point save-return-point",
    "restart": "back-up try-change roll-members roll-members",
    "migrate-seal": "try-change add-seal roll-members roll-members settle-seal",
    "rotate-keys": "back-up try-change make-keys make-keys activate-keys update-unseal-secret",
    "repair": "examine-members save-stores recover-quorum rejoin-members rejoin-members",
    "cleanup": "keep-snapshot remove-source-data remove-aside remove-copies",
}
UNDO_MOMENTS = {
    "migrate-raft": "keep-writes keep-writes switch-to-raft write-migration-lock seal-source",
    "restore": "replace-stores save-last-writes",
    "scale": "add-members",
    "upgrade": "set-version",
    "migrate-seal": "update-unseal-secret add-seal",
}
# The accidents inside a run, and those that only a whole cluster can have.
IN_A_RUN = ["lost-disk", "damaged-store"] * 2 + ["down", "paused", "cut-off"] + [STALE] * 2
NEEDS_ALL = ["old-disk", "no-peer"]


def draw_shape(random: Random) -> dict[str, str]:
    shares, threshold = random.choice(SHAPES)
    return {"shares": str(shares), "threshold": str(threshold)}


def draw_source(seed: int, has_accidents: bool) -> Step:
    random = Random(f"{seed}/source")
    seal = random.choice(["shamir", "shamir", "shamir", "static", "transit"])
    options = {"seal": seal, "keys": random.choice(["file", "secret", "secret-only"])}
    # `rollback --keep-writes` would bring namespaces to the source, which most runbooks refuse.
    options |= {"namespaces": "yes"} if has_accidents else {}
    return Step("source", options | (draw_shape(random) if seal == "shamir" else {}))


def weigh_steps(world: World, last_change: str) -> dict[str, float]:
    """Returns the steps that apply, so that changes of the seal and of the keys alternate."""
    cluster, run = world.cluster, world.run
    weights = {"restart-all": 2, "rotate-root-key": 2, "rotate-keyring": 1, "wait": 0.5}
    weights["move-keys-file"] = 1 if world.holdings.file else 0
    # A source with auto-unseal starts without recovery keys.
    weights["replace-shares"] = 1 if cluster.shares.values else 20
    weights["cleanup"] = 0 if all(it.is_cleaned_up for it in world.runs) else 2
    if run:
        # One rollback makes the next more likely, so that whole chains are undone.
        again = 12 if world.runs[-1].is_rolled_back else 4
        weights["rollback"] = again if run.command in UNDO_MOMENTS else 0.5
    if world.migration:
        weights["rollback"] = weights.get("rollback", 0) + 4
    if cluster.storage == "file":
        return weights | {"migrate-raft": 30}
    keys, seal = (14, 5) if last_change == "migrate-seal" else (4, 12)
    return weights | {
        # Without recovery keys both are refused.
        "rotate-keys": keys if cluster.shares.values else 1,
        "migrate-seal": seal if cluster.shares.values else 1,
        "upgrade": 3 if cluster.version == OLD_VERSION else 0,
        "restart": 2,
        "scale": 2 if cluster.voters == 1 else 0,
        "step-down": 2 if cluster.voters > 1 else 0,
        "repair": 5 if cluster.voters > 1 else 0,
        "restore": 5 if world.backups else 0,
        "backup": 3,
    }


def draw_options(random: Random, world: World, name: str, number: int) -> dict[str, str]:
    seal, voters = world.cluster.seal.kind, random.choice(["1", "3"])
    reads = random.choice([{}, {"reads": "standby"}])
    match name:
        case "migrate-raft":
            others = ["migrate-by-restore", "operator-migrate"]
            runbooks = ["migrate-raft"] * 4 + (others if seal == "shamir" else [])
            return {"runbook": random.choice(runbooks), "voters": voters} | reads
        case "migrate-seal":
            seals = ["shamir"] * 4 + ["static", "static", "transit"]
            return {"to": random.choice([it for it in seals if it != seal])}
        case "rotate-keys" | "replace-shares":
            return draw_shape(random)
        case "restore":
            step, member = random.randrange(1, number), random.randrange(3)
            route = random.choice([{}, {"runbook": "restore-snapshot"}, *[{"over": "yes"}] * 2])
            route = route | random.choice([{}, {"backup": str(random.randrange(9))}])
            return {"after-step": str(step), "member": str(member), "voters": voters} | route
        case "repair":
            how, lost = random.choice(["damage", "remove"]), random.choice(["1", "2"])
            return {"how": how, "lost": lost, "member": str(random.randrange(3))}
        case "rollback":
            can_keep = world.migration is not None
            writes = random.choice(["ask", "ask", "export", "lose"] + ["keep"] * 4 * can_keep)
            return {"writes": writes, "keys": random.choice(["given", "remembered"])}
        case "cleanup":
            return {"which": random.choice(["newest", "oldest", "all"])}
        case "restart-all":
            return {"how": random.choice(["stop", "kill"])}
    return {}


def draw_fault(random: Random, world: World, name: str, keeps_writes: bool) -> dict[str, str]:
    run = world.migration if keeps_writes else world.run
    moments = UNDO_MOMENTS.get(run.command) if name == "rollback" and run else MOMENTS.get(name)
    if not moments or random.random() > 0.4:
        return {}
    whom = random.choice(["baoctl"] * 5 + ["baoctl-gently", "leader", "follower"])
    fault = {"kill": whom, random.choice(["at", "after"]): random.choice(moments.split())}
    fault["delay"] = random.choice(["0", "0", "0.03", "0.1", "0.3", "1", "2"])
    if whom in ("leader", "follower"):
        fault["supervisor"] = random.choice(["quick", "quick", "slow"])
    meanwhile = ["", "", "wait", "wait", "move-keys-file"]
    fault["meanwhile"] = random.choice(meanwhile + ["other-keys"] * 2 * (name == "rotate-keys"))
    if name not in ("rollback", "cleanup", "restore") and random.random() < 0.25:
        fault["then"] = "rollback"
    return {name: value for name, value in fault.items() if value}


def draw_step(seed: int, world: World, earlier: list[Step]) -> Step:
    """Draws the next step. Timing changes it only where it has changed how a run ended."""
    number = len(earlier)
    random = Random(f"{seed}/{number}")
    changes = [it.name for it in earlier if it.name in ("migrate-seal", "rotate-keys")]
    weights = weigh_steps(world, changes[-1] if changes else "")
    [name] = random.choices(list(weights), list(weights.values()))
    options = draw_options(random, world, name, number)
    kind = "overwrite" if "over" in options else name
    return Step(name, options | draw_fault(random, world, kind, options.get("writes") == "keep"))


def draw_second_accident(random: Random, world: World) -> Step:
    """Draws an accident of a run itself, and the moment of a cleanup."""
    then = {"then": random.choice(["resume", "rollback"]), "cleanup": str(random.randrange(4))}
    if world.cluster.voters == 1 or random.random() < 0.5:
        moments = MOMENTS[world.runs[-1].command].split()
        older = {"after": random.choice(moments)} if random.random() < 0.8 else {}
        members = random.choice(["serving", "sealed", "down"])
        return Step("lose-journal", older | {"members": members} | then)
    disks = {"survivor": str(random.randrange(3)), "member": random.choice("0012")}
    repair = {"until": random.choice(["save", "recover", "recover"])}
    before = {it: "yes" for it in ("cleaned", "backup") if random.random() < 0.7}
    return Step("lose-disk-in-repair", disks | repair | before | then)


def draw_in_a_run(random: Random, name: str, kinds: list[str]) -> dict[str, str]:
    """Draws the moment at which a run is killed, and the accident that follows."""
    fault = {"kill": "baoctl", "after": random.choice(MOMENTS[name].split())}
    return fault | {"meanwhile": "accident", "what": random.choice(kinds)}


def draw_accident(seed: int, world: World, earlier: list[Step]) -> Step:
    """Draws one or two accidents of three voters, or one inside a run that is killed."""
    random, cluster = Random(f"{seed}/{len(earlier)}"), world.cluster
    if cluster.storage == "file":
        others = ["migrate-by-restore"] * (cluster.seal.kind == "shamir")
        runbook = random.choice(["migrate-raft"] * 2 + others)
        options = {"runbook": runbook, "voters": random.choice("133333")}
        stale = draw_in_a_run(random, "migrate-raft", [STALE]) if random.random() < 0.3 else {}
        return Step("migrate-raft", options | stale)
    if cluster.voters == 1 or random.random() < 0.3:
        return draw_second_accident(random, world)
    where = {"member": str(random.randrange(3))} | random.choice([{}, {}, {"cleanup": "yes"}])
    runs = ["restart"] + ["upgrade"] * (cluster.version == OLD_VERSION)
    runs += ["rotate-keys", "migrate-seal"] * bool(cluster.shares.values)
    if runs and random.random() < 0.2:
        name = random.choice(runs)
        accident = draw_in_a_run(random, name, [it for it in IN_A_RUN if it in ACCIDENTS])
        return Step(name, draw_options(random, world, name, 0) | accident | where)
    # Nothing serves after the old configuration, so nothing can follow it.
    first = random.choice([it for it in ACCIDENTS if it != STALE])
    second = random.choice([it for it in ACCIDENTS if it not in NEEDS_ALL])
    kinds = random.choice([[first, second], [first, second], [first], [second]])
    is_impatient = bool(OBSTACLES.keys() & kinds) and random.random() < 0.5
    operator = {"operator": "impatient"} if is_impatient else {}
    return Step("accident", {"what": ",".join(kinds)} | where | operator)
