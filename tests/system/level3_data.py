"""The states in which release 0.1 leaves its data directories.

tests/golden/ring-*.tar.xz hold what write_all() writes. Do not alter that.
tests/golden/stopped-0.1.tar.xz was made by `python3 level3_data.py FOLDER FIRST
SECOND`, with the servers of those commits, a kula-ctl of release 0.8 beside
KULA_SERVER, and tests/process in PYTHONPATH. It has a folder of nodes for each
row of STOPS, and one for each function in STATES.
"""

import contextlib
import sys
from pathlib import Path

from harness import TIMEOUT, lasting_ring, pairs, wait_for
from releases import FLOOR_LEVEL, LIBRARY, STRINGS, level
from sample_data import FAR_MS, change, dump, fill
from test_log_loss import write_history

FIRST, SECOND = "1b8e980", "cb986b6"  # both are release 0.1
LOGGED = ["--appendonly", "yes"]
# The commit, the number of nodes, and what stopped them.
STOPS = [(FIRST, 1, "kill"), (FIRST, 3, "prepare"), (SECOND, 1, "kill"),
         (SECOND, 1, "prepare"), (SECOND, 5, "prepare")]
LONG_STRINGS = {key: value * 50 for key, value in STRINGS.items()}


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
        assert level(node) == FLOOR_LEVEL
        if commit != FIRST:
            assert dump(client) == collections
            reader = node.client(username="reader", password="secret")
            assert reader.get("key1") == STRINGS["key1"]


def kill(nodes):
    for node in nodes:
        node.pause()
    for node in nodes:
        node.kill()


def prepare(ring):
    result = ring[0].ctl("upgrade", "prepare", "--yes", "--wait")
    assert result.returncode == 0, result.stderr
    assert [node.process.wait(TIMEOUT) for node in ring] == [0] * len(ring)


def password(make):
    ring = make(FIRST, 3, "--requirepass", "a")
    for node in ring:
        node.ctl_options = ["--pass", "a"]
    ring.start()[0].client(password="a").set("key", "value")
    prepare(ring)


def stale_log(make):
    """The last run had no log, and left that of the run before."""
    node, = make(SECOND, 1, *LOGGED).start()
    node.call("SET", "stale", 1)
    del node.options[-len(LOGGED):]
    node.restart().stop()


def joining(make):
    ring = make(SECOND, 3, *LOGGED).start()
    ring[0].client().mset(LONG_STRINGS)
    assert ring[0].ctl("--timeout", TIMEOUT, "weight", 1, 2, "--yes",
                       "--wait").returncode == 0
    assert ring[0].ctl("jobs", "throttle", "1kb").returncode == 0
    joiner, = ring.add()
    joiner.server = ring[0].server
    joiner.start(wait=False)
    wait_for(lambda: pairs(joiner.call("KULA.STATUS"))["pending"] > 0)
    kill(ring)


def one_rack(make):
    prepare(make(SECOND, 4, "--rack", "shared").start())


def differing(make):
    """Each node took writes while the others were down."""
    ring = make(SECOND, 3, *LOGGED, "--node-timeout-ms", 1000).start()
    kill(ring)
    for index, node in enumerate(ring):
        client = node.start().client()
        client.execute_command("KULA.QUORUM", "R", 1, "W", 1)
        wait_for(lambda: client.set(f"only{index}", index))
        client.set("shared", index)
        node.kill()


def history(make):
    """The first node took write_history() before the others joined."""
    ring = make(SECOND, 1, *LOGGED, "--appendfsync", "always",
                "--write-quorum", 3)
    assert write_history(ring.start()[0])[1].exists()
    for node in ring.add(2):
        node.server = ring[0].server
    kill(ring.start())


STATES = password, stale_log, joining, one_rack, differing, history


@contextlib.contextmanager
def maker(folder, servers):
    """Yield make(commit, count, *options), which returns an unstarted ring."""
    def make(commit, count, *options):
        # Old nodes can stall for longer than the default timeout.
        ring = stack.enter_context(lasting_ring(
            folder, count, "--node-timeout-ms", 30000, *options))
        for node in ring:
            node.server = servers[commit]
        return ring

    folder.mkdir(parents=True)
    with contextlib.ExitStack() as stack:
        yield make
    for log in folder.glob("node*.log"):
        log.unlink()


def make_fixtures(top, servers):
    for commit, count, stop in STOPS:
        with maker(top / f"{commit}-{count}-{stop}", servers) as make:
            ring = make(commit, count, *LOGGED * (stop == "kill")).start()
            write_all(ring, commit)
            (kill if stop == "kill" else prepare)(ring)
    for state in STATES:
        with maker(top / state.__name__, servers) as make:
            state(make)


if __name__ == "__main__":
    top, *programs = (Path(word).resolve() for word in sys.argv[1:])
    make_fixtures(top, dict(zip((FIRST, SECOND), programs)))
