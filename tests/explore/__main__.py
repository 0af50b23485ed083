"""Searches for a sequence of commands that breaks a promise of baoctl. See README.md."""

import argparse
import itertools
import signal
import sys
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from episode import STEPS_AFTER, Episode, Outcome, Settings
from obstacles import isolate
from script import Step, parse_steps
from verdicts import STOP


def read_replay(name: str) -> list[Step]:
    try:
        steps = parse_steps(sys.stdin.read() if name == "-" else Path(name).read_text())
    except (OSError, ValueError) as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    known = STEPS_AFTER.get(steps[0].name) if steps else None
    if not known or any(it.name not in known for it in steps[1:]):
        forms = [f"`{first}`, and then: {', '.join(it)}" for first, it in STEPS_AFTER.items()]
        raise argparse.ArgumentTypeError(f"a script has {'; or '.join(forms)}")
    return steps


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="explore", description=__doc__)
    add = parser.add_argument
    add("--binary", type=Path, required=True, help="the baoctl to explore")
    add("--seed", type=int, default=1, help="the first seed; the next ones follow")
    add("--minutes", type=float, default=3, help="the time limit, except for --replay")
    add("--seeds", type=int, help="end after this number of seeds")
    add("--steps", type=int, default=15, help="steps of each seed")
    add("--jobs", type=int, default=1, help="seeds that run side by side")
    add("--known", default="", metavar="KIND,...", help="count these violations, and continue")
    add(
        "--replay", type=read_replay, default=[], metavar="FILE", help="repeat a script; - is stdin"
    )
    add("--logs", type=Path, metavar="DIR", help="keep the script and the logs of each failure")
    kinds = parser.add_mutually_exclusive_group().add_argument
    kinds("--accidents", action="store_true", help="draw faults that last, and follow `check`")
    kinds("--config", action="store_true", help="drive `--config`, and change its volume")
    add("--count", type=int, metavar="N", help="start no seed after this number of accidents")
    add("--verbose", action="store_true", help="print each step and command")
    arguments = parser.parse_args()
    if not arguments.binary.is_file():
        parser.error(f"{arguments.binary} does not exist: build it, or name another with BINARY=")
    return arguments


def explore(
    seeds: Iterator[int], settings: Settings, outcomes: list[Outcome], count: int | None
) -> None:
    """Takes seeds until the time is over, or the outcomes of all jobs have `count` accidents."""
    while not STOP.is_set() and (seed := next(seeds, None)) is not None:
        if count and sum(it.accidents for it in outcomes) >= count:
            return
        it = Episode(seed, settings).run()
        outcomes.append(it)
        script = f"\n{it.failure}\n\n" if it.failure else ""
        line = f"seed {seed}: {it.steps} steps, {it.commands} commands: {it.ending}\n"
        print(line + script, end="", flush=True)


def summarize(outcomes: list[Outcome]) -> str:
    failed = [str(it.seed) for it in outcomes if it.failure]
    known = Counter(kind for it in outcomes for kind in it.known)
    counts = [
        f"{sum(1 for it in outcomes if it.steps or it.failure)} seeds",
        f"{sum(it.steps for it in outcomes)} checked steps",
        f"{sum(it.refusals for it in outcomes)} of them refused",
        f"{sum(it.accidents for it in outcomes)} accidents",
        f"{sum(it.commands for it in outcomes)} commands of baoctl",
        f"{sum(it.changes for it in outcomes)} acknowledged changes",
        f"{len(failed)} violations" + (f" (seeds {', '.join(failed)})" if failed else ""),
        *(f"{count} known as {kind}" for kind, count in sorted(known.items())),
    ]
    return ", ".join(counts)


def main() -> int:
    # Before a script is read from stdin.
    if any(it.startswith(("--accidents", "--replay")) for it in sys.argv):
        isolate()
    arguments = parse_arguments()
    settings = Settings(
        binary=arguments.binary.resolve(),
        steps=arguments.steps,
        known=frozenset(arguments.known.split(",")),
        is_verbose=arguments.verbose or bool(arguments.replay),
        draws_accidents=arguments.accidents,
        draws_volumes=arguments.config,
        logs=arguments.logs,
        replay=arguments.replay,
    )
    count = arguments.seeds or (1 if arguments.replay else None)
    seeds = itertools.islice(itertools.count(arguments.seed), count)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: STOP.set())
    if not arguments.replay:
        print(f"exploring from seed {arguments.seed} for {arguments.minutes:g} minutes", flush=True)
        timer = threading.Timer(arguments.minutes * 60, STOP.set)
        timer.daemon = True
        timer.start()
    outcomes: list[Outcome] = []
    with ThreadPoolExecutor(arguments.jobs) as pool:
        work = (explore, seeds, settings, outcomes, arguments.count)
        for job in [pool.submit(*work) for _ in range(arguments.jobs)]:
            job.result()
    print(summarize(outcomes))
    if any(it.failure for it in outcomes):
        return 1
    if not any(it.steps or it.known for it in outcomes):
        print("error: no step was checked", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
