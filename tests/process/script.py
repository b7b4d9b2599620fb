"""What conftest.py is for pytest: run the cases of a stand-alone script, and
remove their servers and files. A failed check() does not end its case."""

import contextlib
import faulthandler
import os
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
from pathlib import Path

import servers
from cases import reported
from servers import SERVER

# The light load of a test would leave all workers on one thread.
os.environ.setdefault("KULA_THREADS", "all")

if not SERVER.exists():
    sys.exit(f"{SERVER} is not there: build it, or set KULA_TOP_BUILDDIR")
SANITIZED = {name for name, mark in (("address", b"__asan_init"),
                                     ("thread", b"__tsan_init"))
             if mark in SERVER.read_bytes()}
HANG = 240 if SANITIZED else servers.TIMEOUT
LONG = os.environ.get("KULA_LONG") == "1"
MIB = 1 << 20
FAULT = re.compile("Sanitizer|runtime error|crash report|[Aa]ssertion")

passed = failed = 0
after_case = contextlib.ExitStack()


def check(ok, what, detail=""):
    global passed, failed
    if ok:
        passed += 1
    else:
        failed += 1
        print(f"FAILED: {what}: {detail}", flush=True)


def wait_until(condition, seconds=HANG):
    """Poll, and return whether `condition` became true in time."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.02)
    return True


def scaled(short, long):
    return long if LONG else short


def pairs(flat):
    return {name.decode(): value for name, value in zip(flat[::2], flat[1::2])}


def new_folder(prefix="kula-process-"):
    """Return the path of an empty folder that lasts until the case ends."""
    folder = os.path.realpath(tempfile.mkdtemp(prefix=prefix))
    after_case.callback(shutil.rmtree, folder, ignore_errors=True)
    return folder


class Node(servers.Server):
    """A server that ends with its case. Its log must show no fault."""

    timeout = HANG
    may_crash = False

    def __init__(self, *options, dir=None, port=None, program=SERVER):
        own = Path(new_folder())
        super().__init__(Path(dir or own / "data"), options, program, port,
                         own / "log")
        after_case.callback(self.close)

    def close(self):
        super().close()
        log = self.log()
        fault = FAULT.search(log)
        check(self.may_crash or not fault, "no server reports a fault",
              fault and log[max(0, fault.start() - 1000):][:7000])


class Server(Node):
    """Starts at once, with the program's own defaults. The start may fail."""

    def __init__(self, *options, wait=True, prefix=(), **more):
        super().__init__(*options, **more)
        self.prefix = prefix
        self.start(wait)

    def command_line(self):
        return [*self.prefix, self.server, "--port", self.port,
                "--dir", self.dir, *self.options]

    def _answers(self):
        if not self.is_running():
            return True
        if "Ready to accept" not in self.log():
            return False
        try:
            return super()._answers()
        except ConnectionRefusedError:
            return True  # it listens elsewhere, so the case waits itself


def require(condition, reason):
    """Skip the whole script unless `condition` holds."""
    if not condition:
        print(reason)
        sys.exit(77)


def run_cases(named_cases):
    """Run the (name, function) pairs that the arguments name, or all. Exit."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended from outside"))
    # Show where each thread waits if the runner's time limit ends the script.
    faulthandler.register(signal.SIGTERM, chain=True)
    for name, case in named_cases:
        if sys.argv[1:] and name not in sys.argv[1:]:
            continue
        with reported(name, lambda: failed), after_case:
            try:
                case()
            except Exception:
                check(False, name, traceback.format_exc())
    print(f"{passed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


def run_tests(names):
    """Run the test_ functions among a script's globals."""
    run_cases([each for each in names.items() if each[0].startswith("test_")])


def run_in_folders(tests):
    """Run functions that each take an empty folder."""
    run_cases((test.__name__, lambda test=test: test(new_folder()))
              for test in tests)
