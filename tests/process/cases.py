"""Select the test cases of a script, and report them to tests/run."""

import contextlib
import os
import time

FULL = "1" in (os.environ.get("KULA_FULL"), os.environ.get("KULA_LONG"))


class Skipped(BaseException):
    """Not an Exception, so that it passes the scripts' error handlers."""


def skip(reason):
    """End the current case and report it as skipped."""
    raise Skipped(reason)


def full_only():
    """Skip the current case in the default run."""
    if not FULL:
        skip("needs --full")


@contextlib.contextmanager
def reported(name, count_failures):
    """Run one case. It fails if it raises or count_failures() grows."""
    before, start = count_failures(), time.monotonic()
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
              f"{note}", flush=True)
