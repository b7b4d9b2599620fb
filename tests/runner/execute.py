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

from . import results, schedule

SOURCE = Path(os.environ.get("KULA_TOP_SRCDIR", ".")).resolve()
BUILD = Path(os.environ.get("KULA_TOP_BUILDDIR", ".")).resolve()
LOGS = BUILD / "tests/logs"
JOBS = int(os.environ.get("KULA_TEST_JOBS", len(os.sched_getaffinity(0))))
KINDS = ("servers", "compute")
PYTEST_SELECTED_NOTHING = 5
COMPAT_PORTS = 6
ENVIRONMENT = {
    "KULA_SERVER": str(BUILD / "src/kula-server"),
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
    def __init__(self, marker, short):
        self.marker, self.short = marker, short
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
        jobs = schedule.jobs_of(list(filter(self.may_match, tests)), SOURCE)
        futures = [pools[kind_of(job.tests[0])].submit(self.run_one, job)
                   for job in jobs]
        cases = [case for future in futures for case in future.result()]
        if self.is_interrupted:
            cases.append(results.Case("failed", "interrupted"))
        return cases

    def interrupt(self, *_):
        self.is_interrupted = True
        for leader in list(self.running):
            signal_group(leader, signal.SIGTERM)

    def may_match(self, test):
        """Spare pytest the files that do not have the marker."""
        return (not schedule.is_pytest(test)
                or not (self.marker or "").isidentifier()
                or f"mark.{self.marker}" in (SOURCE / test).read_text())

    def pytest_command(self, tests, junit):
        return [ENVIRONMENT["KULA_PYTHON"], "-m", "pytest",
                *(SOURCE / test for test in tests), f"--junitxml={junit}",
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

    def run_one(self, job):
        if self.is_interrupted:
            return []
        test = job.tests[0]
        name = test.removeprefix("tests/")
        log = LOGS / f"{name.replace('/', '.')}{job.suffix}.log"
        junit = log.with_suffix(".xml")
        junit.unlink(missing_ok=True)
        path = BUILD / test if (BUILD / test).exists() else SOURCE / test
        is_pytest = schedule.is_pytest(test)
        command = self.pytest_command(job.tests, junit) if is_pytest else [path]
        command += job.options
        if "KULA_EMULATOR" in ENVIRONMENT and not is_pytest:
            command.insert(0, ENVIRONMENT["KULA_EMULATOR"])
        environment = {**ENVIRONMENT, "CRITERION_OUTPUTS": f"xml:{junit}"}
        if test in self.short:
            environment["KULA_FULL"] = "0"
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
        cases = list(filter(job.owns, cases))
        if not cases:
            return []
        text = (f"  {BUILD.name:8}{name + job.suffix:36}"
                f"{results.totals(cases):>21}"
                f"{seconds:5.0f} s, CPU {cpu:.0f} s\n")
        text += "".join(f"    {line}\n" for line in output.splitlines()
                        if line.startswith("note: "))
        if any(case.outcome == "failed" for case in cases):
            text += excerpt(output, log)
        with self.lock:
            sys.stdout.write(text)
            sys.stdout.flush()
        return [case._replace(build=BUILD.name) for case in cases]
