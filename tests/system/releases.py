"""The server of the previous release, and the stored data of all releases.

KULA_PREVIOUS_SERVER names that kula-server, with its kula-ctl beside it.
Without it, both are built from git, once, into $KULA_TEST_CACHE/releases.
Running this file does that.

One older server is built too, under --release, to test that a node refuses its
ring. What the earlier releases stored is in tests/golden.
"""

import contextlib
import fcntl
import functools
import hashlib
import os
import shutil
import tarfile
from pathlib import Path

import pytest

from harness import TIMEOUT, TOP, pairs, run
from servers import BUILD

LATEST = "d61fc7c2"  # release 1.0
TOO_OLD = "fcb27f35"  # release 0.9
HIGHEST_LEVEL = 13
FLOOR_LEVEL = HIGHEST_LEVEL - 1
STRINGS = {f"key{i}": str(i) * (i % 20) for i in range(2000)}
LIBRARY = """#!lua name=upgraded
redis.register_function('answer', function() return 42 end)"""
ZEROS = bytes(1 << 16)
# The flag that configure.ac explains; releases lack it.
CLEAR_UNIONS = "-fzero-init-padding-bits=unions"


@contextlib.contextmanager
def locked(folder):
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def build(commit, target):
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith(("MAKE", "MFLAGS"))}
    jobs = int(run(TOP / "utils/cores").stdout)
    top = target.with_name("build")
    shutil.rmtree(top, ignore_errors=True)
    top.mkdir()
    if not shutil.which("git") or run(
            "git", "archive", "-o", top / "source.tar", commit,
            cwd=TOP).returncode != 0:
        pytest.skip(f"needs commit {commit}"
                    + " or KULA_PREVIOUS_SERVER" * (commit == LATEST))
    for command in (["tar", "xf", "source.tar"], ["autoreconf", "-i"],
                    ["./configure", "--disable-lto",
                     "--disable-dependency-tracking",
                     f"CFLAGS=-O0 -pipe {CLEAR_UNIONS}"],
                    ["make", f"-j{jobs}", "src/kula-server",
                     "src/kula-ctl"]):
        result = run(*command, cwd=top, env=environment,
                     timeout=20 * TIMEOUT)
        assert result.returncode == 0, result.stdout + result.stderr
    (top / "src/kula-ctl").rename(target.with_name("kula-ctl"))
    (top / "src/kula-server").rename(target)
    shutil.rmtree(top)


def old_server(commit):
    assert commit in (LATEST, TOO_OLD), "tests build only these releases"
    if commit == LATEST and os.environ.get("KULA_PREVIOUS_SERVER"):
        return Path(os.environ["KULA_PREVIOUS_SERVER"]).resolve()
    cache = os.environ.get("KULA_TEST_CACHE") or Path(
        os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "kula")
    server = Path(cache, "releases", commit, "kula-server").resolve()
    with locked(server.parent):
        if not (server.exists() and server.with_name("kula-ctl").exists()):
            build(commit, server)
    return server


def old_chart(folder):
    """Unpack the previous release's Helm chart, and return its path."""
    archive = folder / "chart.tar"
    if not shutil.which("git") or run(
            "git", "archive", "-o", archive, LATEST, "utils/helm",
            cwd=TOP).returncode != 0:
        pytest.skip(f"needs commit {LATEST}")
    run("tar", "xf", archive, cwd=folder, check=True)
    return folder / "utils/helm/kula"


def level(node):
    return pairs(node.call("KULA.FEATURE"))["level"]


def finalize(nodes):
    """Raise the feature level, which must still be the floor."""
    assert {level(node) for node in nodes} == {FLOOR_LEVEL}
    result = nodes[0].ctl("upgrade", "finalize", "--yes")
    assert result.returncode == 0, result.stdout + result.stderr
    assert {level(node) for node in nodes} == {HIGHEST_LEVEL}


class SparseTar(tarfile.TarFile):
    """Most of a fixture is the zeros of preallocated log segments."""

    def makefile(self, tarinfo, targetpath):
        with self.extractfile(tarinfo) as source, \
                open(targetpath, "wb") as target:
            while block := source.read(len(ZEROS)):
                if block == ZEROS:
                    target.seek(len(block), os.SEEK_CUR)
                else:
                    target.write(block)
            target.truncate()


@functools.cache
def unpacked(fixture):
    """Return the folder of tests/golden/FIXTURE.tar.xz. Only read it."""
    archive = TOP / f"tests/golden/{fixture}.tar.xz"
    cache = os.environ.get("KULA_TEST_CACHE") or BUILD / "tests/logs"
    place = Path(cache, "golden",
                 hashlib.sha256(archive.read_bytes()).hexdigest()).resolve()
    with locked(place):
        if not (place / fixture).exists():
            shutil.rmtree(place / "partial", ignore_errors=True)
            with SparseTar.open(archive) as tar:
                tar.extractall(place / "partial")
            (place / "partial").rename(place / fixture)
    return place / fixture


def restore(node, fixture, name="single"):
    """Copy one data directory of a fixture over the node's."""
    # An upgrade from release 0.1 depends on the times of the log's files.
    run("cp", "-RT", "--sparse=always", "--preserve=timestamps",
        unpacked(fixture) / name, node.dir, check=True)


def restore_ring(ring, fixture, name="."):
    for node in ring:
        restore(node, fixture, f"{name}/{node.dir.name}")
    return ring


if __name__ == "__main__":
    print(old_server(LATEST))
