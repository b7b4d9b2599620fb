"""--version names the commit, whichever way the source has travelled."""

import shutil
from pathlib import Path

import pytest

from harness import CTL, SERVER, TOP, run


def test_programs_name_the_commit():
    stamp, = Path(SERVER).parent.glob("*.commit")
    for program in SERVER, CTL:
        named = run(program, "--version").stdout.partition(" commit=")[2]
        assert (named.strip() or "unknown") == stamp.stem


def test_commit_of_a_clone_and_of_its_exports(tmp_path):
    if not shutil.which("git"):
        pytest.skip("needs git")
    clone, export = tmp_path / "clone", tmp_path / "export"

    def git(*words):
        return run("git", "-c", "user.name=test", "-c", "user.email=",
                   *words, cwd=clone, check=True).stdout.strip()

    def revision(top, *words):
        return run(top / "utils/revision", *words, check=True).stdout.strip()

    (clone / "utils").mkdir(parents=True)
    for name in "utils/revision", ".gitattributes":
        shutil.copy(TOP / name, clone / name)
    (clone / ".revision").write_text("$Format:%H %ct$\n")
    assert revision(clone, "commit") == ""

    git("init")
    git("add", ".")
    git("commit", "-m", "first")
    commit = git("rev-parse", "HEAD")[:8]
    git("archive", "-o", tmp_path / "export.tar", "HEAD")
    shutil.unpack_archive(tmp_path / "export.tar", export)
    for top in clone, export:
        assert revision(top, "commit") == commit
        assert revision(top, "time") == git("log", "--format=%ct")

    (clone / ".gitattributes").write_text("")
    # As `make dist` does.
    (export / ".revision").write_text(revision(clone) + "\n")
    for top in clone, export:
        assert revision(top, "commit") == f"{commit}-modified"
