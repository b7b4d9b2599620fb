"""deps/install on a simulated system, and deps/toolchain in a test's folder."""

import os
import re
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
    "by-hand": "",
    "gcc": '[ "$1" = -dumpversion ] && cat installed/gcc',
    "node": '[ "$1" = --version ] && cat installed/node'}
LIBRARY = "zstd build 1.5.0 pc:zstd - zstd-dev BSD compression"
COMMAND = "shell build 2.71 cmd:sh shell-service shell GPL scripts"
PACKAGE = "libc build 2.31 - - libc-dev LGPL headers"
BY_HAND = "tool build 9 cmd:by-hand - tool MIT builds"
TOOLCHAIN = [row for row in (TOP / "deps/table").read_text().splitlines()
             if row.startswith(("gcc\t", "node\t"))]


@pytest.fixture
def install(tmp_path):
    if not shutil.which("dpkg"):
        pytest.skip("needs dpkg")
    shutil.copy(TOP / "deps/install", tmp_path)
    for name, text in PROGRAMS.items():
        write_script(tmp_path / "bin" / name, f"#!/bin/sh\n{text}")
    (tmp_path / "changes").touch()

    def call(rows, installed, offered):
        (tmp_path / "table").write_text("".join(
            (row if "\t" in row else row.replace(" ", "\t")) + "\n"
            for row in rows))
        for folder, packages in ("installed", installed), ("offered", offered):
            (tmp_path / folder).mkdir()
            for name, version in packages.items():
                write_script(tmp_path / folder / name, version)
        done = run("./install", "--yes", "--group=build,peer", cwd=tmp_path,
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


@pytest.mark.parametrize("installed, gcc, node", [
    ({"gcc": "15.2.0", "node": "v9.11.2"}, "15.2.0", "9.11.2"),
    ({"gcc": "12", "libc-dev": "2.36"}, "12", "none")])
def test_an_old_toolchain_is_named_and_not_installed(install, installed, gcc,
                                                     node):
    done = install([*TOOLCHAIN, PACKAGE], installed, {"libc-dev": "2.36"})
    assert done.returncode == 1
    assert done.stderr.splitlines()[1:3] == [
        f"    gcc: needs 16, found {gcc}", f"    node: needs 26, found {node}"]
    assert re.findall("--no-install-recommends (.*)", done.changes) == (
        [] if "libc-dev" in installed else ["libc-dev"])


def test_a_current_toolchain_is_accepted(install):
    done = install(TOOLCHAIN, {"gcc": "16", "node": "v26.0.0"}, {})
    assert done.returncode == 0 and not done.changes


def test_toolchain_replaces_no_other_program(tmp_path):
    write_script(tmp_path / "bin/npm", "mine")
    done = run(TOP / "deps/toolchain", tmp_path, "gcc", "node")
    assert done.returncode == 1 and "bin/npm exists" in done.stderr
    assert [path.name for path in tmp_path.rglob("*")] == ["bin", "npm"]


@pytest.mark.release
@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba")
def test_toolchain_builds_programs_that_can_be_packaged(tmp_path):
    (tmp_path / "main.c").write_text("int main() { return false; }")
    done = run("sh", "-ec", """
        "$0/deps/toolchain" . gcc node
        "$0/deps/install" --dry-run --group build,peer
        gcc -flto -c main.c
        ar cr main.a main.o
        cc -flto -o main main.a
        "$0/utils/no-run-path" main
        gcc -fsanitize=undefined -Wl,--no-as-needed -o checked main.c
        ./main
        ldd checked""", TOP, cwd=tmp_path, timeout=900,
               env={**os.environ,
                    "PATH": f"{tmp_path}/bin:{os.environ['PATH']}"})
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"{tmp_path}/lib/kula-toolchain/gcc/lib/libubsan" in done.stdout
    shutil.rmtree(tmp_path / "lib")


@pytest.mark.parametrize("tags", ["--enable-new-dtags", "--disable-new-dtags"])
def test_a_run_path_is_refused(tmp_path, tags):
    run("cc", "-xc", "-", f"-Wl,{tags},-rpath,/opt/compiler", cwd=tmp_path,
        input="int main() {}", check=True)
    done = run(TOP / "utils/no-run-path", "/bin/sh", tmp_path / "a.out")
    assert done.returncode == 1
    assert "a.out has the run path /opt/compiler," in done.stderr
