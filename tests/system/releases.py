"""The servers of earlier releases, and a data set to upgrade.

The environment variables below name the kula-server of each commit. Without
them, it is built from git, once, into $KULA_TEST_CACHE/releases. Tests that
need an older one than LATEST run only under --release.

tests/golden/ring-*.tar.xz hold what write_all() writes. Do not alter that.
"""

import fcntl
import os
import shutil
import tarfile
from pathlib import Path

import pytest

from cases import GATES
from harness import TIMEOUT, TOP, pairs, run, wait_for
from sample_data import FAR_MS, change, dump, fill

FIRST, PREVIOUS = "1b8e980", "cb986b6"  # both are release 0.1
LEVEL4 = "65fb382"  # release 0.2
LEVEL5 = "cf24b13"  # release 0.3
LEVEL6 = "061cc2e"  # release 0.4
LEVEL7 = "5f9a9e3"  # release 0.5
LEVEL8 = "7279775e"  # release 0.6
LEVEL9 = "517ea12d"  # release 0.7
LATEST = LEVEL9
HIGHEST_LEVEL = 10
VARIABLES = {FIRST: "KULA_RELEASED_SERVER", PREVIOUS: "KULA_PREVIOUS_SERVER",
             LEVEL4: "KULA_LEVEL4_SERVER", LEVEL5: "KULA_LEVEL5_SERVER",
             LEVEL6: "KULA_LEVEL6_SERVER", LEVEL7: "KULA_LEVEL7_SERVER",
             LEVEL8: "KULA_LEVEL8_SERVER", LEVEL9: "KULA_LEVEL9_SERVER"}
STRINGS = {f"key{i}": str(i) * (i % 20) for i in range(2000)}
LIBRARY = """#!lua name=upgraded
redis.register_function('answer', function() return 42 end)"""


def build(commit, target):
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith(("MAKE", "MFLAGS"))}
    top = target.with_name("build")
    shutil.rmtree(top, ignore_errors=True)
    top.mkdir()
    if not shutil.which("git") or run(
            "git", "archive", "-o", top / "source.tar", commit,
            cwd=TOP).returncode != 0:
        pytest.skip(f"needs commit {commit} or {VARIABLES[commit]}")
    for command in (["tar", "xf", "source.tar"], ["autoreconf", "-i"],
                    ["./configure", "--disable-lto",
                     "--disable-dependency-tracking", "CFLAGS=-O0 -pipe"],
                    ["make", f"-j{len(os.sched_getaffinity(0))}",
                     "src/kula-server"]):
        result = run(*command, cwd=top, env=environment,
                     timeout=20 * TIMEOUT)
        assert result.returncode == 0, result.stdout + result.stderr
    (top / "src/kula-server").rename(target)
    shutil.rmtree(top)


def old_server(commit):
    if os.environ.get(VARIABLES[commit]):
        return Path(os.environ[VARIABLES[commit]]).resolve()
    if (commit != LATEST and not GATES["release"]
            and "PYTEST_CURRENT_TEST" in os.environ):
        pytest.skip("needs --release")
    cache = os.environ.get("KULA_TEST_CACHE") or Path(
        os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "kula")
    server = Path(cache, "releases", commit, "kula-server").resolve()
    server.parent.mkdir(parents=True, exist_ok=True)
    with server.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not server.exists():
            build(commit, server)
    return server


def level(node):
    return pairs(node.call("KULA.FEATURE"))["level"]


def finalize(nodes, before=4):
    """Raise the feature level, which must still be `before`."""
    assert {level(node) for node in nodes} == {before}
    result = nodes[0].ctl("upgrade", "finalize", "--yes")
    assert result.returncode == 0, result.stdout + result.stderr
    assert {level(node) for node in nodes} == {HIGHEST_LEVEL}


def restore(node, fixture, name="single"):
    """Copy one data directory of a fixture over the node's."""
    folder = node.dir.parent / fixture
    if not folder.exists():
        with tarfile.open(TOP / f"tests/golden/{fixture}.tar.xz") as archive:
            archive.extractall(folder)
    shutil.copytree(folder / name, node.dir, dirs_exist_ok=True)


def write_all(nodes, commit):
    """Write everything that the release can store."""
    client = nodes[0].client()
    client.mset({**STRINGS, "deleted": 1})
    client.delete("deleted")
    client.pexpireat("key1", FAR_MS)
    for node in nodes:
        node.call("INCRBY", "counter", 10)
    nodes[0].client(db=3).set("other", "database")
    client.execute_command("KULA.PREFIX", "SET", "rule:", "R", 1)
    client.config_set("read-quorum", 3)
    if commit != FIRST:
        fill(client)
        change(client)
        client.execute_command("FUNCTION", "LOAD", LIBRARY)
        client.execute_command("ACL", "SETUSER", "reader", "on", ">secret",
                               "~*", "+get")
    for node in nodes:
        wait_for(lambda: has_ring_state(node, commit), "the ring's state")
        wait_for(lambda: all(
            word in (node.dir / "kula.members").read_bytes()
            for word in (b"read-quorum", b"prefix:")), "the saved settings")


def has_ring_state(node, commit):
    return (node.call("CONFIG", "GET", "read-quorum")[1] == "3"
            and "rule:" in str(node.call("KULA.PREFIX", "LIST"))
            and (commit == FIRST or node.call("FCALL", "answer", 0) == 42
                 and "reader" in node.call("ACL", "USERS")))


def check_all(nodes, commit, collections):
    """`collections` is the dump() of a server after fill() and change()."""
    for node in nodes:
        client = node.client()
        assert has_ring_state(node, commit)
        assert client.mget(list(STRINGS)) == list(STRINGS.values())
        assert not client.exists("deleted")
        assert node.call("PEXPIRETIME", "key1") == FAR_MS
        assert node.client(db=3).get("other") == "database"
        assert client.get("counter") == str(10 * len(nodes))
        assert level(node) == 4
        if commit != FIRST:
            assert dump(client) == collections
            reader = node.client(username="reader", password="secret")
            assert reader.get("key1") == STRINGS["key1"]
