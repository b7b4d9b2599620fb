"""Schedule tests, run each in its own process group, and print progress."""

import contextlib
import functools
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from pathlib import Path

from ports import free_port

from . import results, resume, schedule

SOURCE = Path(os.environ.get("KULA_TOP_SRCDIR", ".")).resolve()
BUILD = Path(os.environ.get("KULA_TOP_BUILDDIR", ".")).resolve()
LOGS = BUILD / "tests/logs"
JOBS = int(os.environ.get("KULA_TEST_JOBS") or subprocess.check_output(
    Path(__file__).resolve().parents[2] / "utils/cores"))
# Under a CPU quota, the host's idle cores are of no use.
MOST_SERVER_JOBS = (4 * JOBS if JOBS >= len(os.sched_getaffinity(0))
                    else JOBS + 2)
KINDS = ("servers", "compute")
PYTEST_SELECTED_NOTHING = 5
COMPAT_PORTS = 6
# Beside busy servers, the kernel gives nice 5 a third of the usual share.
NICE_SLOWDOWN = 3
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
    "KULA_TEST_PRINT_CPU": "1",
    "KULA_TEST_JOBS": str(JOBS),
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


def name_of(test):
    return test.removeprefix("tests/")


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
             if line.startswith("case failed") or not line.startswith("case ")]
    if len(lines) > 100:
        lines[40:-60] = ["..."]
    return "".join(f"    | {line}\n" for line in lines) + f"    log: {log}\n"


@functools.cache
def has_pytest():
    with contextlib.suppress(OSError):
        return 0 == subprocess.call(
            [ENVIRONMENT["KULA_PYTHON"], "-c", "import pytest, redis"],
            stderr=subprocess.DEVNULL)
    return False


def idle_seconds():
    """Return the idle time of the cores that this process may use."""
    cores = {f"cpu{core}" for core in os.sched_getaffinity(0)}
    rows = map(str.split, Path("/proc/stat").read_text().splitlines())
    return (sum(int(row[4]) for row in rows if row[0] in cores)
            / os.sysconf("SC_CLK_TCK"))


class Runner:
    def __init__(self, options):
        self.options, self.marker = options, options.marker
        self.passes = resume.Passes(SOURCE, BUILD)
        self.keys, self.cases = {}, []
        self.prefix = address_layout_prefix()
        self.lock = threading.Lock()
        self.running = set()
        self.is_interrupted = False

    def run_all(self, tests):
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if number != signal.SIGHUP or not signal.getsignal(number):
                signal.signal(number, self.interrupt)  # nohup stays in effect
        for test in filter(self.may_match, tests):
            if missing := self.missing_for(test):
                self.record([results.Case(
                    "skipped", name_of(test), note=f"needs {missing}")])
            else:
                self.keys[test] = self.passes.key_of(
                    test, self.environment_of(test))
        with ThreadPoolExecutor() as pool:
            work = pool.submit(self.run_tests, list(self.keys))
            # The kernel may give a signal to any thread. Python handles it
            # only in this one, and only once this one wakes.
            while wait([work], 0.2).not_done:
                pass
            work.result()
        if self.is_interrupted:
            self.record([results.Case("failed", "interrupted")])
        return self.cases

    def run_tests(self, tests):
        shared, alone = schedule.jobs_of(tests, SOURCE)
        if self.options.serial:
            self.run_jobs(shared, 1, 1)
        else:
            self.run_in_parallel(shared)
        self.run_jobs(alone, 1, 1)

    def run_in_parallel(self, jobs):
        servers, compute = ([job for job in jobs
                             if kind_of(job.tests[0]) == kind]
                            for kind in KINDS)
        with ThreadPoolExecutor() as pool:
            other = pool.submit(self.run_jobs, compute, JOBS, JOBS)
            self.run_jobs(servers, JOBS + 2, MOST_SERVER_JOBS)
            other.result()

    def run_jobs(self, jobs, usual, most):
        """Run `usual` jobs at once, or up to `most` while a core is idle."""
        futures = []
        with ThreadPoolExecutor(most) as pool:
            for job in jobs:
                while len(busy := wait(futures, 0).not_done) >= usual:
                    before = idle_seconds()
                    wait(busy, 1, FIRST_COMPLETED)
                    if len(busy) < most and idle_seconds() - before > 0.5:
                        break
                futures.append(pool.submit(self.run_one, job))
        for future in futures:
            future.result()

    def missing_for(self, test):
        if schedule.is_pytest(test) and not has_pytest():
            return "pytest and redis-py"
        return "Criterion" if test in self.options.unbuilt else None

    def record(self, cases, text=""):
        cases = [case._replace(build=BUILD.name) for case in cases]
        with self.lock:
            self.cases += cases
            if self.options.record:
                results.append(self.options.record, cases)
            sys.stdout.write(text)
            sys.stdout.flush()

    def interrupt(self, *_):
        self.is_interrupted = True
        for leader in list(self.running):
            signal_group(leader, signal.SIGTERM)

    def may_match(self, test):
        """Spare pytest the files that do not have the marker."""
        return (not schedule.is_pytest(test)
                or not (self.marker or "").isidentifier()
                or f"mark.{self.marker}" in (SOURCE / test).read_text())

    def marker_of(self, job):
        return " and ".join(f"({marker})" for marker
                            in (self.marker, job.marker) if marker)

    def pytest_command(self, job, junit):
        return [ENVIRONMENT["KULA_PYTHON"], "-m", "pytest", "-rfE",
                *(SOURCE / test for test in job.tests),
                f"--junitxml={junit}", "-m", self.marker_of(job)]

    def execute(self, command, environment, log, limit):
        """Return exit status and CPU seconds. Leaves no process behind."""
        with log.open("wb") as output:
            process = subprocess.Popen(
                # timeout also makes itself the leader of a new process group.
                ["timeout", "--kill-after=20", str(limit), *self.prefix,
                 *command], env=environment, stdout=output, stderr=output,
                stdin=subprocess.DEVNULL)
        self.running.add(process.pid)
        if self.is_interrupted:  # interrupt() may have come too early to see it
            signal_group(process.pid, signal.SIGTERM)
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        signal_group(process.pid, signal.SIGKILL)
        self.running.remove(process.pid)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        return process.returncode, usage.ru_utime + usage.ru_stime

    def environment_of(self, test):
        environment = dict(ENVIRONMENT)
        if test in self.options.short:
            environment["KULA_FULL"] = "0"
        if test.startswith(("tests/sim/", "tests/unit/store/test_")):
            environment.setdefault("MALLOC_CONF", SIMULATOR_MALLOC)
        return environment

    def run_one(self, job):
        """A job is resumed as a whole, and a pytest file also case by case."""
        if self.is_interrupted:
            return
        files = list(filter(schedule.is_pytest, job.tests))
        selection = files and [self.marker_of(job),
                               *map(ENVIRONMENT.get, resume.GATE)]
        key = resume.digest([self.keys[test] for test in job.tests],
                            job.options, selection)
        cases, earlier, text = [], [], "  resumed\n"
        if self.options.resume:
            cases = self.passes.load(key)
            earlier = [case for file in files
                       for case in self.passes.load(self.keys[file])]
        if not cases:
            cases, text = self.run_job(job, earlier)
            if self.is_interrupted:
                return
            self.remember(key, files, cases)
        if cases:
            self.record(cases, f"  {BUILD.name:7} "
                        f"{name_of(job.tests[0]) + job.suffix:36}"
                        f"{results.totals(cases):>21}{text}")

    def remember(self, key, files, cases):
        is_done = all(case.outcome in ("passed", "deferred") for case in cases)
        self.passes.save(key, cases if is_done else [])
        failed = {case.name for case in cases if case.outcome == "failed"}
        # Any case may have caused a sanitizer report or a fixture's failure.
        is_suspect = failed & set(map(name_of, files)) or any(
            case.note.startswith("failed on teardown") for case in cases)
        with self.lock:
            for file in files:
                passed = {case.name: case
                          for case in self.passes.load(self.keys[file]) + cases
                          if case.outcome == "passed" and not is_suspect
                          and case.name not in failed
                          and case.name.startswith(f"{name_of(file)} ")}
                self.passes.save(self.keys[file], list(passed.values()))

    def run_job(self, job, earlier):
        """Return the cases and the report. Does not repeat `earlier` cases."""
        test = job.tests[0]
        log = LOGS / f"{name_of(test).replace('/', '.')}{job.suffix}.log"
        junit = log.with_suffix(".xml")
        junit.unlink(missing_ok=True)
        path = BUILD / test if (BUILD / test).exists() else SOURCE / test
        is_pytest = schedule.is_pytest(test)
        command = self.pytest_command(job, junit) if is_pytest else [path]
        command += job.options
        passed = {case.name: case for case in earlier}
        if passed:
            log.with_suffix(".passed").write_text("\n".join(passed))
            command.append(f"--passed={log.with_suffix('.passed')}")
        if "KULA_EMULATOR" in ENVIRONMENT and not is_pytest:
            command.insert(0, ENVIRONMENT["KULA_EMULATOR"])
        environment = self.environment_of(test)
        environment["CRITERION_OUTPUTS"] = f"xml:{junit}"
        limit = float(ENVIRONMENT["KULA_TEST_TIMEOUT"])
        if kind_of(test) == "compute":
            command = ["nice", "-n", "5", *command]
            limit *= NICE_SLOWDOWN
        if test.startswith("redis-compat/"):
            environment["KULA_PORTS"] = str(free_port(COMPAT_PORTS))

        start = time.monotonic()
        status, cpu = self.execute(command, environment, log, limit)
        seconds = time.monotonic() - start
        if is_pytest and status == PYTEST_SELECTED_NOTHING:
            status = 0
        output = log.read_text(errors="replace")
        cases = [passed[case.name] if case.note == "passed earlier" else case
                 for case in results.cases_of(name_of(test), status, output,
                                              junit, seconds, cpu)
                 if job.owns(case)]
        text = f"{seconds:5.0f} s, CPU {cpu:.0f} s\n"
        text += "".join(f"    {line}\n" for line in output.splitlines()
                        if line.startswith("note: "))
        if failed := [case for case in cases if case.outcome == "failed"]:
            text += "".join(f"    FAILED {case.name}\n" for case in failed)
            text += excerpt(output, log)
        return cases, text
