"""The test runner and the script linter must never hide a failure."""

import os

import pytest

from harness import TOP, run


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
], ids=["checks", "bad-checks", "cases", "bad-case", "crash", "leak", "skip"])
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
