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

from episode import STEPS, Episode, Outcome, Settings
from obstacles import isolate
from script import Step, parse_steps
from verdicts import STOP


def read_replay(name: str) -> list[Step]:
    try:
        steps = parse_steps(sys.stdin.read() if name == "-" else Path(name).read_text())
    except (OSError, ValueError) as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    if not steps or steps[0].name != "source" or any(it.name not in STEPS for it in steps[1:]):
        raise argparse.ArgumentTypeError(f"a script has `source`, and then: {', '.join(STEPS)}")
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
    add("--accidents", action="store_true", help="draw faults that last, and follow `check`")
    add("--verbose", action="store_true", help="print each step and command")
    arguments = parser.parse_args()
    if not arguments.binary.is_file():
        parser.error(f"{arguments.binary} does not exist: build it, or name another with BINARY=")
    return arguments


def explore(seeds: Iterator[int], settings: Settings) -> list[Outcome]:
    outcomes = []
    while not STOP.is_set() and (seed := next(seeds, None)) is not None:
        it = Episode(seed, settings).run()
        outcomes.append(it)
        script = f"\n{it.failure}\n\n" if it.failure else ""
        line = f"seed {seed}: {it.steps} steps, {it.commands} commands: {it.ending}\n"
        print(line + script, end="", flush=True)
    return outcomes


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
    with ThreadPoolExecutor(arguments.jobs) as pool:
        jobs = [pool.submit(explore, seeds, settings) for _ in range(arguments.jobs)]
        outcomes = [it for job in jobs for it in job.result()]
    print(summarize(outcomes))
    if any(it.failure for it in outcomes):
        return 1
    if not any(it.steps or it.known for it in outcomes):
        print("error: no step was checked", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
