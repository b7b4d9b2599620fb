"""Select the test cases of a script, and report them to tests/run."""

import contextlib
import os
import time
from pathlib import Path

FULL = "1" in (os.environ.get("KULA_FULL"), os.environ.get("KULA_LONG"))
# Whether this run includes the cases of each gate of utils/test.
GATES = {"release": "1" in map(os.environ.get, ("KULA_RELEASE", "KULA_LONG")),
         "full": FULL, "ci": os.environ.get("KULA_QUICK") != "1"}


class Skipped(BaseException):
    """Not an Exception, so that it passes the scripts' error handlers."""


def skip(reason):
    """End the current case and report it as skipped."""
    raise Skipped(reason)


def full_only():
    """Skip the current case in the default run."""
    if not FULL:
        skip("needs --full")


def cpu_seconds(pid="self"):
    """Return the CPU time of a process and its descendants, dead or alive."""
    total = 0
    with contextlib.suppress(OSError):
        process = Path("/proc", pid)
        fields = (process / "stat").read_bytes().rpartition(b")")[2].split()
        total = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for children in process.glob("task/*/children"):
            total += sum(map(cpu_seconds, children.read_text().split()))
    return total


@contextlib.contextmanager
def reported(name, count_failures):
    """Run one case. It fails if it raises or count_failures() grows."""
    before, start, cpu = count_failures(), time.monotonic(), cpu_seconds()
    outcome, note = "failed", ""
    try:
        yield
        outcome = "passed"
    except Skipped as reason:
        outcome, note = "skipped", f" # {reason}"
    finally:
        if count_failures() > before:
            outcome = "failed"
        print(f"case {outcome}: {name} ({time.monotonic() - start:.2f} s)"
              f" (CPU {max(0, cpu_seconds() - cpu):.2f} s){note}", flush=True)
