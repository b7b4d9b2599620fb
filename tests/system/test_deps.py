"""deps/install on a simulated system. Nothing real is installed."""

import os
import shutil

import pytest

from harness import TOP, run
from test_tooling import write_script

# A file in installed/ or offered/ is a package, and holds its version. The
# script is not root, so sudo gets every change, and makes only apt-get's.
PROGRAMS = {
    "id": "echo 1000",
    "sudo": """echo "$*" >>changes
        case $* in
        tee*) cat >/dev/null ;;
        *apt-get*install*) cp offered/* installed ;;
        esac""",
    "apt-cache": "",
    "systemctl": "",
    "dpkg-query": 'v=$(cat "installed/$4") && echo "installed $v"',
    "pkg-config": 'cat "installed/$2-dev"',
    "by-hand": ""}
LIBRARY = "zstd build 1.5.0 pc:zstd - zstd-dev BSD compression"
COMMAND = "shell build 2.71 cmd:sh shell-service shell GPL scripts"
PACKAGE = "libc build 2.31 - - libc-dev LGPL headers"
BY_HAND = "tool build 9 cmd:by-hand - tool MIT builds"


@pytest.fixture
def install(tmp_path):
    if not shutil.which("dpkg"):
        pytest.skip("needs dpkg")
    shutil.copy(TOP / "deps/install", tmp_path)
    for name, text in PROGRAMS.items():
        write_script(tmp_path / "bin" / name, f"#!/bin/sh\n{text}")
    (tmp_path / "changes").touch()

    def call(rows, installed, offered):
        (tmp_path / "table").write_text(
            "".join(row.replace(" ", "\t") + "\n" for row in rows))
        for folder, packages in ("installed", installed), ("offered", offered):
            (tmp_path / folder).mkdir()
            for name, version in packages.items():
                write_script(tmp_path / folder / name, version)
        done = run("./install", "--yes", cwd=tmp_path,
                   env={"PATH": f"{tmp_path}/bin:{os.defpath}"})
        done.changes = (tmp_path / "changes").read_text()
        return done

    return call


def test_what_is_too_old_is_named_with_the_ways_out(install):
    done = install([LIBRARY, COMMAND, PACKAGE], {"shell": "3:2.69-11"},
                   {"zstd-dev": "1.4.8", "libc-dev": "2.4+deb1-9"})
    assert done.returncode == 1 and "done" not in done.stdout
    assert done.stderr.splitlines()[1:4] == [
        "    zstd: needs 1.5.0, found 1.4.8 (zstd-dev)",
        "    shell: needs 2.71, found 2.69 (shell)",
        "    libc: needs 2.31, found 2.4 (libc-dev)"]
    assert "Debian 12" in done.stderr and "make archive" in done.stderr


def test_what_a_package_did_not_provide_is_named(install):
    done = install([LIBRARY, PACKAGE], {}, {"libc-dev": "2.36-9"})
    assert done.returncode == 1 and "libc:" not in done.stderr
    assert "zstd: needs 1.5.0, found none" in done.stderr


def test_old_packages_are_upgraded_and_keep_their_services(install):
    done = install([LIBRARY, COMMAND], {"shell": "2.69-1"},
                   {"zstd-dev": "1.5.0", "shell": "2.71~dfsg-3"})
    assert done.returncode == 0 and done.stdout.endswith("deps: done\n")
    assert " zstd-dev shell\n" in done.changes
    assert "shell-service" not in done.changes


def test_a_command_from_elsewhere_hides_an_old_package(install):
    done = install([BY_HAND, PACKAGE], {"tool": "1", "libc-dev": "2.31-1"}, {})
    assert done.returncode == 0 and "everything is there" in done.stdout
    assert not done.changes
