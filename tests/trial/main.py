"""Run real programs on a ring while it restarts, fails and changes size.

KULA_SERVER names the server; the default is the build of utils/start.
tests/trial/README describes the values and the checks."""

import argparse
import itertools
import multiprocessing
import multiprocessing.connection
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

from harness import CTL, SERVER, TOP
from trial.deployment import HAPROXY
from trial.events import EVENTS
from trial.plan import choices
from trial.programs import PROGRAMS, install
from trial.run import Trial

DIMENSIONS = {
    "program": list(PROGRAMS),
    "nodes": ["3", "5", "6"],
    "replicas": ["3", "auto"],
    "storage": ["memory", "log", "tier"],
    "memory": ["roomy", "noeviction", "allkeys-lru", "allkeys-lfu",
               "volatile-lru", "volatile-ttl"],
    "tls": ["no", "yes"],
    "entry": ["sentinel", "address"],
    "event": list(EVENTS),
    "then": [event for event in EVENTS if event != "upgrade"]}


def restriction(text):
    name, _, values = text.partition("=")
    if not set(values.split(",")) <= set(DIMENSIONS.get(name, [])):
        raise argparse.ArgumentTypeError(f"unknown: {text} (try --help)")
    return name, values.split(",")


def positive(text):
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def parse_arguments():
    parser = argparse.ArgumentParser(
        "utils/trial", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="dimensions:\n" + "\n".join(
            f"  {name}={','.join(all)}" for name, all in DIMENSIONS.items()))
    add = parser.add_argument
    add("only", nargs="*", type=restriction, metavar="DIMENSION=VALUE,...",
        help="use only these values")
    add("--seed", type=int, default=random.randrange(1000000),
        help="picks the combinations (default: random)")
    add("--count", type=positive, help="trials to run (default: 1)")
    add("--minutes", type=positive, help="start trials for this long")
    add("--jobs", type=positive, default=1, help="trials at once (default: 1)")
    add("--list", action="store_true", help="only print --count combinations")
    add("--dir", type=Path, default=TOP / "build/trial",
        help="for programs and failed trials (default: build/trial)")
    options = parser.parse_intermixed_args()
    if len(dict(options.only)) < len(options.only):
        parser.error("name each dimension once, as in nodes=3,5")
    return options


def words_of(choice):
    return " ".join(map("=".join, choice.items()))


def run_trial(choice, top):
    """The body of a trial's process. Only its parent interrupts it."""
    os.setpgrp()
    # redis-py would parse all the system's CAs for each TLS connection.
    os.environ["SSL_CERT_FILE"] = os.devnull
    folder = Path(tempfile.mkdtemp(prefix=choice["program"] + "-", dir=top))
    trial = Trial(choice, folder, top)
    faults = trial.run()
    report = "\n    ".join([
        f"case {'failed' if faults else 'passed'}: {words_of(choice)}",
        *faults, *trial.figures])
    if faults:
        (folder / "report").write_text(report + "\n")
        report += f"\n    logs and state: {folder}"
    else:
        shutil.rmtree(folder)
    print(report, flush=True)
    os._exit(bool(faults))  # without waiting for clients of the stopped ring


def run_all(plan, jobs, top):
    """Return the trials' exit codes."""
    running, codes = {}, []
    try:
        while True:
            for choice in itertools.islice(plan, jobs - len(running)):
                process = multiprocessing.get_context("fork").Process(
                    target=run_trial, args=(choice, top))
                process.start()
                running[process.sentinel] = process
            if not running:
                return codes
            for ended in multiprocessing.connection.wait(running):
                running[ended].join()
                codes.append(running.pop(ended).exitcode)
    finally:
        for process in running.values():
            process.terminate()


def main():
    options = parse_arguments()
    dimensions = {**DIMENSIONS, **dict(options.only)}
    plan, programs = choices(dimensions, options.seed), dimensions["program"]
    if options.count or options.list or not options.minutes:
        plan = list(itertools.islice(plan, options.count or 1))
        programs = sorted({choice["program"] for choice in plan})
    if options.list:
        return print(*map(words_of, plan), sep="\n")
    for tool in SERVER, CTL, HAPROXY, "redis-server", "redis-cli":
        if not shutil.which(tool):
            return f"trial: {tool} is missing; see tests/trial/README"
    top = options.dir.resolve()
    top.mkdir(parents=True, exist_ok=True)
    for name in programs:
        if problem := install(name, top):
            return f"trial: {name} {problem}"
    if options.minutes:
        end = time.monotonic() + 60 * options.minutes
        plan = itertools.takewhile(lambda _: time.monotonic() < end, plan)
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    print(f"seed {options.seed}, {SERVER}", flush=True)
    codes = run_all(iter(plan), options.jobs, top)
    print(f"{codes.count(0)} passed, {len(codes) - codes.count(0)} failed")
    return any(codes)


if __name__ == "__main__":
    sys.exit(main())
