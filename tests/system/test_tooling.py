"""The test runner and the script linter must never hide a failure."""

import os
import re
import shutil
import sys

import pytest

from conda_forge import find_programs
from harness import SERVER, TOP, free_port, run


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text + "\n")
    path.chmod(0o755)


@pytest.fixture
def runner(tmp_path):
    """Run tests/run in an empty tree; return exit status and totals."""
    def call(*arguments, **environment):
        done = run(TOP / "tests/run", *arguments, cwd=tmp_path,
                   env={"PATH": os.environ["PATH"], **environment})
        return done.returncode, ", ".join(done.stdout.splitlines()[:-3:-1])
    return call


@pytest.mark.parametrize("script, passed, failed, skipped", [
    ("echo '500 passed, 0 failed'", 1, 0, 0),
    ("echo '500 passed, 3 failed'", 0, 1, 0),
    ("echo 'case passed: a'; echo 'case skipped: b (1.5 s) # why'", 1, 0, 1),
    ("echo 'case failed: a'; exit 1", 0, 1, 0),
    ("echo 'case passed: a'; kill -9 $$", 1, 1, 0),
    ("echo 'ERROR: LeakSanitizer'", 0, 1, 0),
    ("exit 77", 0, 0, 1),
    ("echo 'needs --full'; exit 77", 0, 0, 0),
], ids=["checks", "bad-checks", "cases", "bad-case", "crash", "leak", "skip",
        "later-gate"])
def test_counting(runner, tmp_path, script, passed, failed, skipped):
    write_script(tmp_path / "test", f"#!/bin/sh\n{script}")
    assert runner("test") == (
        failed, f"{passed} passed, {failed} failed, {skipped} skipped")


def test_hanging_and_missing_tests_fail(runner, tmp_path):
    write_script(tmp_path / "test", "#!/bin/sh\nsleep 600")
    assert runner("test", "missing", KULA_TEST_TIMEOUT="0.2") == (
        1, "0 passed, 2 failed, 0 skipped")


def test_pytest_cases_are_counted(runner, tmp_path):
    write_script(tmp_path / "tests/system/test_a.py",
                 "import pytest\ndef test_a(): pass\ndef test_b(): assert 0\n"
                 "def test_c(): pytest.skip()")
    assert runner("tests/system/test_a.py") == (
        1, "1 passed, 1 failed, 1 skipped")


@pytest.mark.ci
def test_shards_and_groups_run_each_case_once(runner, tmp_path):
    files = [f"tests/system/test_{name}.py" for name in ("follow", "a", "b")]
    for file in files:
        write_script(tmp_path / file, "".join(
            f"def test_{i}(): assert {i}\n" for i in range(3)))
    shutil.copy(TOP / "tests/system/conftest.py", tmp_path / "tests/system")
    path = f"{TOP}/tests/system:{TOP}/tests/process"
    runner("--record", "all", files[0], PYTHONPATH=path, KULA_FULL="1")
    runner("--record", "all", *files[1:], PYTHONPATH=path)
    assert len(list(tmp_path.glob("tests/logs/*.xml"))) == 3
    assert len((tmp_path / "all").read_text().splitlines()) == 9
    assert runner("--summary", "all") == (1, "6 passed, 3 failed, 0 skipped")


def test_a_skip_can_be_a_failure(runner, tmp_path):
    write_script(tmp_path / "test", "#!/bin/sh\nexit 77")
    assert runner("--no-skips", "test") == (1, "0 passed, 1 failed, 0 skipped")


def take_trace(folder):
    """Return the words that tests have written since the last call."""
    trace = folder / "tests/logs/trace"
    words = trace.read_text().split()
    trace.write_text("")
    return words


@pytest.mark.ci
def test_long_gates_run_what_measures_alone(runner, tmp_path):
    file, script = "tests/system/test_a.py", "tests/process/ring_repair.py"
    write_script(tmp_path / file, """import pytest
def trace(word): print(word, file=open("tests/logs/trace", "a"), flush=True)
@pytest.mark.alone
def test_measures(): trace("measures")
def test_other(): trace("other")""")
    for name, seconds in (script, 0), ("tests/sim/slow", 3):
        write_script(tmp_path / name, f"""#!/bin/sh
            sleep {seconds}; basename $0 >>tests/logs/trace""")
    assert runner(script, file, "tests/sim/slow", KULA_FULL="1") == (
        0, "4 passed, 0 failed, 0 skipped")
    assert take_trace(tmp_path)[2:] == ["measures", "ring_repair.py"]


@pytest.mark.ci
@pytest.mark.parametrize("gate, checks", [
    ("--full", "unsanitized sanitize sanitize threads"),
    ("--release", "unsanitized sanitize threads debian container emulated")])
def test_long_gates_compile_first(tmp_path, gate, checks):
    """Every program that utils/test starts only notes what it was asked."""
    for name in "utils/test", "utils/common":
        write_script(tmp_path / name, (TOP / name).read_text())
    for name in ("configure", "Makefile.in", "deps/sysroot", "deps/aarch64-cc",
                 "tests/run", "bin/make", "bin/clang-22", "bin/python"):
        write_script(tmp_path / name, f"""#!/bin/sh
            echo "$0 $*" >>'{tmp_path}/trace'
            case $* in *check-debian* | *=servers*)
                sleep 0.3; echo ended >>'{tmp_path}/trace'
            esac""")
    done = run(tmp_path / "utils/test", gate, "--no-install", env={
        "PATH": f"{tmp_path}/bin:{os.defpath}",
        "KULA_PYTHON": tmp_path / "bin/python",
        "KULA_TEST_CACHE": tmp_path / "cache"})
    assert done.returncode == 0, done.stdout + done.stderr
    trace = (tmp_path / "trace").read_text()
    before, _, after = trace.partition(" check-unsanitized ")
    assert all(word in before for word in (
        "releases.py", "thread-programs", " lint ", "check-bugs"))
    assert "KULA_COMMIT=test" in before, "a commit would defeat --resume"
    assert " -j " not in after and "configure" not in after
    assert " ".join(re.findall(r" check-(?!bugs|programs)(\w+)", trace)) \
        == checks
    following = "check-threads" if gate == "--full" else "check-container"
    assert after.index("\nended\n") < after.index(following)


def test_resume_after_an_interruption_and_a_change(runner, tmp_path):
    write_script(tmp_path / "a", "#!/bin/sh\necho a >>tests/logs/trace")
    write_script(tmp_path / "b", """#!/bin/sh
        echo b >>tests/logs/trace
        [ -z "$STOP" ] || { kill $(cut -d' ' -f4 /proc/$PPID/stat); sleep 600; }
        """)
    arguments = "--resume", "--serial", "a", "b"
    assert runner(*arguments, STOP="1") == (1, "1 passed, 1 failed, 0 skipped")
    assert runner(*arguments) == (0, "2 passed, 0 failed, 0 skipped")
    assert take_trace(tmp_path) == ["a", "b", "b"]
    for changed, repeated in (("utils/docs/page", []), ("tests/data", ["a"]),
                              ("src/kula-server", ["a"])):
        write_script(tmp_path / changed, "new")
        runner("--resume", "a")
        assert take_trace(tmp_path) == repeated


def test_a_signal_to_any_thread_interrupts(runner, tmp_path):
    """kill with a thread's id signals the process, through that thread."""
    write_script(tmp_path / "test", """#!/bin/sh
        runner=$(cut -d' ' -f4 /proc/$PPID/stat)
        sleep 0.5
        kill $(ls /proc/$runner/task | grep -vx $runner | head -n 1)
        sleep 600""")
    assert runner("--serial", "test") == (1, "0 passed, 1 failed, 0 skipped")


def test_tests_inherit_no_ignored_signal(tmp_path):
    """nohup and a script's background jobs ignore these."""
    write_script(tmp_path / "test", """#!/bin/sh
        grep 'SigIgn:.*0$' /proc/$$/status""")
    done = run("sh", "-c", 'trap "" HUP INT QUIT; exec "$0" test',
               TOP / "tests/run", cwd=tmp_path, env={"PATH": os.defpath})
    assert done.returncode == 0, done.stdout


@pytest.mark.ci
def test_resume_in_a_longer_gate(runner, tmp_path):
    file = "tests/system/test_a.py"
    write_script(tmp_path / file, """import os, pytest, subprocess
def trace(word): print(word, file=open("tests/logs/trace", "a"), flush=True)
def test_quick(): trace("quick")
def test_flaky(): trace("flaky"); assert "FAIL" not in os.environ
def test_program(): subprocess.run("kula-no-such-program")
@pytest.mark.ci
def test_slow(): trace("slow"); sum(range(10 ** 7))""")
    shutil.copy(TOP / "tests/system/conftest.py", tmp_path / "tests/system")
    path = f"{TOP}/tests/system:{TOP}/tests/process"
    assert runner(file, PYTHONPATH=path, KULA_QUICK="1", FAIL="1") == (
        1, "1 passed, 1 failed, 1 skipped")
    runner(file, "--resume", "--record", "all", PYTHONPATH=path)
    assert runner("--summary", "all") == (0, "3 passed, 0 failed, 1 skipped")
    assert take_trace(tmp_path) == ["quick", "flaky", "flaky", "slow"]
    cpu_of_slow = (tmp_path / "all").read_text().split()[-1]
    assert float(cpu_of_slow) > 0


@pytest.mark.parametrize("membership, files, cores", [
    ("0::/", {"cpu.max": "max 100000"}, 64),
    ("0::/", {"cpu.max": "150000 100000"}, 2),
    ("0::/", {"cpu.max": "9900000 100000"}, 64),
    ("0::/a/b", {"a/cpu.max": "1000 100000", "a/b/cpu.max": "8000 1000"}, 1),
    ("0::/a", {"b/cpu.max": "1000 100000", "cpu.max": "1 0"}, 64),
    ("3:cpuset:/\n2:cpu,cpuacct:/docker/unseen",
     {"cpu,cpuacct/cpu.cfs_quota_us": "300000",
      "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 3),
    ("1:cpu:/", {"cpu/cpu.cfs_quota_us": "-1",
                 "cpu/cpu.cfs_period_us": "100000"}, 64)])
def test_a_cpu_quota_limits_the_cores(tmp_path, membership, files, cores):
    for name, text in {**files, "self": membership,
                       "nproc": "#!/bin/sh\necho 64"}.items():
        write_script(tmp_path / name, text)
    done = run(TOP / "utils/cores", tmp_path / "self", tmp_path,
               env={"PATH": f"{tmp_path}:{os.defpath}"})
    assert (done.stdout, done.stderr) == (f"{cores}\n", "")


@pytest.mark.ci
def test_one_usable_core_runs_three_server_jobs(runner, tmp_path):
    write_script(tmp_path / "bin/nproc", "#!/bin/sh\necho 1")
    for name in "abcd":
        write_script(tmp_path / name, """#!/bin/sh
            echo +$KULA_TEST_JOBS >>tests/logs/trace
            until [ $(grep -c + tests/logs/trace) -ge 3 ]; do sleep 0.1; done
            sleep 0.2
            echo - >>tests/logs/trace""")
    runner(*"abcd", PATH=f"{tmp_path}/bin:{os.environ['PATH']}")
    trace = take_trace(tmp_path)
    assert trace[:3] == ["+1"] * 3 and trace.count("+1") == 4
    # With one real core, a fourth may start while it is idle.
    assert trace[3] == "-" or len(os.sched_getaffinity(0)) == 1


@pytest.mark.skipif(not shutil.which("redis-cli"), reason="needs redis-cli")
def test_an_interrupted_npm_ci_is_repeated(tmp_path):
    modules = tmp_path / "redis-compat/node/node_modules"
    (modules / "redis-5").mkdir(parents=True)
    write_script(tmp_path / "bin/npm",
                 "#!/bin/sh\necho ci >>node_modules/whole")
    write_script(tmp_path / "bin/node", f"""#!/bin/sh
        [ -e '{modules}/whole' ] && echo '1 passed, 0 failed'""")
    for _ in range(2):
        done = run(TOP / "redis-compat/run-clients", "redis-5", env={
            "PATH": f"{tmp_path}/bin:{os.environ['PATH']}",
            "KULA_TOP_BUILDDIR": tmp_path, "KULA_SERVER": SERVER,
            "KULA_PORTS": str(free_port(6))})
        assert done.returncode == 0, done.stdout + done.stderr
        assert (modules / "whole").read_text() == "ci\n"


@pytest.mark.full
def test_hosted_workflows():
    path = find_programs("actionlint", ["actionlint"], ["actionlint"])
    done = run("actionlint", *TOP.glob(".github/workflows/*.yml"),
               env={"PATH": path})
    assert done.returncode == 0, done.stdout + done.stderr


def test_lint_is_repeated_when_an_input_changes(tmp_path):
    def checked(status=0):
        (tmp_path / "seen").write_text("")
        assert status == run(
            sys.executable, TOP / "utils/lint/each", "--includes", "config",
            "./linter", "{}", input="a.c\nb.c\n", cwd=tmp_path,
            env={"KULA_TEST_CACHE": "cache", "STATUS": str(status)}).returncode
        return set((tmp_path / "seen").read_text().split())

    for name, text in {
            "linter": '#!/bin/sh\n[ $1 != --version ] || exit 0\n'
                      'echo $* >>seen; exit $STATUS',
            "a.c": '#include "a.h"', "src/a.h": '#include "b.h"',
            "src/b.h": "", "b.c": "", "config": ""}.items():
        write_script(tmp_path / name, text)
    assert checked(status=1) == checked() == {"a.c", "b.c"}
    assert checked() == set()
    write_script(tmp_path / "src/b.h", "changed")
    assert checked() == {"a.c"}
    write_script(tmp_path / "config", "changed")
    assert checked() == {"a.c", "b.c"}


def test_assertion_macros_report_failures(runner, tmp_path):
    false = ["0", "not(1)", "eq(u64, -1, -2)", "ne(int, 1, 1)", "lt(sz, 1, 1)",
             "le(u32, -1, 1)", "gt(u8, 1, 1)", "ge(i64, -1, 1)",
             'eq(str, "a", "b")', "epsilon_eq(dbl, 1, 2, 0.5)"]
    bodies = [*(f"cr_expect({text})" for text in false), 'cr_fatal("no")',
              'cr_assert(0, "%d", 1)', "cr_assert(le(int, 1, 1))"]
    # The runner shards a program of this name.
    program = tmp_path / "tests/sim/ring_stories"
    program.parent.mkdir(parents=True)
    built = run("gcc", f"-I{TOP}/tests", "-xc", "-", "-lcriterion", "-o",
                program, input='#include "support/assertions.h"\n' + "".join(
                    f"Test(a, b{i}) {{ {body}; }}\n"
                    for i, body in enumerate(bodies)))
    assert built.returncode == 0, built.stderr
    assert runner("tests/sim/ring_stories", KULA_FULL="1") == (
        1, "1 passed, 12 failed, 0 skipped")


def test_case_counts_once_and_fails_if_any_build_fails(runner, tmp_path):
    write_script(tmp_path / "test", "#!/bin/sh\nexit $STATUS")
    for status in "010":
        runner("--record", "results", "test", STATUS=status)
    assert runner("--summary", "results") == (
        1, "0 passed, 1 failed, 0 skipped")


@pytest.mark.full
def test_only_new_scripts_are_linted(tmp_path):
    write_script(tmp_path / "utils/a", "#!/usr/bin/python3\ndef f(x): x=1")
    write_script(tmp_path / "utils/b", "#!/bin/sh\nls $1")
    write_script(tmp_path / "deps/install", "#!/bin/sh\nls $1")
    done = run(TOP / "utils/lint/scripts", tmp_path)
    if "case skipped" in done.stdout:
        pytest.skip("a linter is not installed")
    assert done.returncode == 1
    assert done.stdout.count("case failed") == 3
    assert "deps/install" not in done.stdout
