"""Schedule tests, run each in its own process group, and print progress."""

import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ports import free_port

from . import results

SOURCE = Path(os.environ.get("KULA_TOP_SRCDIR", ".")).resolve()
BUILD = Path(os.environ.get("KULA_TOP_BUILDDIR", ".")).resolve()
LOGS = BUILD / "tests/logs"
JOBS = int(os.environ.get("KULA_TEST_JOBS", len(os.sched_getaffinity(0))))
KINDS = ("servers", "compute")
PYTEST_SELECTED_NOTHING = 5
COMPAT_PORTS = 6
ENVIRONMENT = {
    "KULA_SERVER": str(BUILD / "src/kula-server"),
    # The long stories take a quarter of an hour under AddressSanitizer.
    "KULA_TEST_TIMEOUT":
        "2700" if os.environ.get("KULA_FULL") == "1" else "900",
    # deps/install provides pytest and redis-py for the system's interpreter.
    "KULA_PYTHON": "/usr/bin/python3",
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    "PYTHONDONTWRITEBYTECODE": "1",
    "ASAN_OPTIONS": "allocator_may_return_null=1:use_sigaltstack=0:"
                    "detect_stack_use_after_return=1",
    "LSAN_OPTIONS": "print_suppressions=0:suppressions="
                    f'"{Path(__file__).resolve().with_name("leaks.supp")}"',
    "UBSAN_OPTIONS": "print_stacktrace=1",
    "TSAN_OPTIONS": "allocator_may_return_null=1:second_deadlock_stack=1",
    # With more jobs, Criterion can fork while an older AddressSanitizer holds
    # its allocator lock, and the child hangs.
    "CRITERION_JOBS": "1",
    **os.environ,
    "LC_ALL": "C",
    "KULA_TOP_SRCDIR": str(SOURCE),
    "KULA_TOP_BUILDDIR": str(BUILD),
}

# Page faults take a quarter of a simulation's time without huge pages. Servers
# keep their own settings, because tests measure their resident memory.
SIMULATOR_MALLOC = "thp:always,dirty_decay_ms:-1,oversize_threshold:0"


def kind_of(test):
    """Tests of real servers mostly wait. The others keep a core busy."""
    compute = ("tests/unit/", "tests/sim/", "tests/fuzz/", "tests/model/",
               "utils/lint/")
    return "compute" if test.startswith(compute) else "servers"


def address_layout_prefix():
    """Older sanitizers crash with over 28 bits of address randomisation."""
    with contextlib.suppress(OSError, subprocess.CalledProcessError):
        if int(Path("/proc/sys/vm/mmap_rnd_bits").read_text()) > 28:
            subprocess.run(["setarch", "-R", "true"], check=True,
                           capture_output=True)
            return ["setarch", "-R"]
    return []


def signal_group(leader, number):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(leader, number)


def excerpt(output, log):
    lines = [line for line in output.splitlines()
             if not line.startswith("case passed: ")]
    if len(lines) > 100:
        lines[40:-60] = ["..."]
    return "".join(f"    | {line}\n" for line in lines) + f"    log: {log}\n"


class Runner:
    def __init__(self, marker):
        self.marker = marker
        # timeout also makes itself the leader of a new process group.
        self.prefix = ["timeout", "--kill-after=20",
                       ENVIRONMENT["KULA_TEST_TIMEOUT"],
                       *address_layout_prefix()]
        self.lock = threading.Lock()
        self.running = set()
        self.is_interrupted = False

    def run_all(self, tests, serial):
        LOGS.mkdir(parents=True, exist_ok=True)
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if number != signal.SIGHUP or not signal.getsignal(number):
                signal.signal(number, self.interrupt)  # nohup stays in effect
        pools = dict.fromkeys(KINDS, ThreadPoolExecutor(1)) if serial else {
            "servers": ThreadPoolExecutor(JOBS + 2),
            "compute": ThreadPoolExecutor(JOBS)}
        # Ring tests take longest, so they start first.
        futures = [pools[kind_of(test)].submit(self.run_one, test)
                   for test in sorted(tests, key=lambda t: "ring" not in t)]
        cases = [case for future in futures for case in future.result()]
        if self.is_interrupted:
            cases.append(results.Case("failed", "interrupted"))
        return cases

    def interrupt(self, *_):
        self.is_interrupted = True
        for leader in list(self.running):
            signal_group(leader, signal.SIGTERM)

    def pytest_command(self, path, junit):
        return [ENVIRONMENT["KULA_PYTHON"], "-m", "pytest", path,
                f"--junitxml={junit}",
                *(["-m", self.marker] if self.marker else [])]

    def execute(self, command, environment, log):
        """Return exit status and CPU seconds. Leaves no process behind."""
        with log.open("wb") as output:
            process = subprocess.Popen(
                self.prefix + command, env=environment, stdout=output,
                stderr=output, stdin=subprocess.DEVNULL)
        self.running.add(process.pid)
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        signal_group(process.pid, signal.SIGKILL)
        self.running.remove(process.pid)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        return process.returncode, usage.ru_utime + usage.ru_stime

    def run_one(self, test):
        if self.is_interrupted:
            return []
        name = test.removeprefix("tests/")
        log = LOGS / f"{name.replace('/', '.')}.log"
        junit = log.with_suffix(".xml")
        junit.unlink(missing_ok=True)
        path = BUILD / test if (BUILD / test).exists() else SOURCE / test
        is_pytest = test.startswith("tests/system/")
        command = self.pytest_command(path, junit) if is_pytest else [path]
        if is_pytest and (self.marker or "").isidentifier() and (
                f"mark.{self.marker}" not in path.read_text()):
            return []
        environment = {**ENVIRONMENT, "CRITERION_OUTPUTS": f"xml:{junit}"}
        if kind_of(test) == "compute":
            command = ["nice", "-n", "5", *command]
        if test.startswith(("tests/sim/", "tests/unit/store/test_")):
            environment.setdefault("MALLOC_CONF", SIMULATOR_MALLOC)
        if test.startswith("redis-compat/"):
            environment["KULA_PORTS"] = str(free_port(COMPAT_PORTS))

        start = time.monotonic()
        status, cpu = self.execute(command, environment, log)
        seconds = time.monotonic() - start
        if is_pytest and status == PYTEST_SELECTED_NOTHING:
            status = 0
        output = log.read_text(errors="replace")
        cases = results.cases_of(name, status, output, junit, seconds)
        if not cases:
            return []
        text = (f"  {BUILD.name:8}{name:36}{results.totals(cases):>21}"
                f"{seconds:5.0f} s, CPU {cpu:.0f} s\n")
        if any(case.outcome == "failed" for case in cases):
            text += excerpt(output, log)
        with self.lock:
            sys.stdout.write(text)
            sys.stdout.flush()
        return [case._replace(build=BUILD.name) for case in cases]
