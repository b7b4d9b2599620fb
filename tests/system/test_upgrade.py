"""The upgrade from release 0.1 to ordered replication.

tests/golden/ring-COMMIT.tar.xz holds the data directories of a ring of three
that this commit's server wrote. That of the first release was killed, and the
other was stopped by `kula-ctl upgrade prepare`. Neither has an agreed layout.
"""

import json

import pytest
import redis

from harness import SERVER, TIMEOUT, lasting_ring, pairs, wait_for
from releases import (FIRST, PREVIOUS, STRINGS, check_all, finalize,
                      old_server, restore, write_all)
from sample_data import change, dump, fill
from test_log_loss import EXPECTED, contents, corrupt, write_history
from test_requirepass import call, expect, set_password

LOGGED = ["--appendonly", "yes"]
WARNING = "a deleted key may return"


@pytest.fixture(scope="module")
def collections(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("collections"), 1) as ring:
        client = ring.start()[0].client()
        fill(client)
        change(client)
        return dump(client)


@pytest.fixture
def old_ring(make_ring):
    def start(commit, count, *options):
        ring = make_ring(count, *options)
        for node in ring:
            node.server = old_server(commit)
        return ring.start()

    return start


def switch(nodes):
    for node in nodes:
        node.server = SERVER


def finish(ring):
    ring.start()
    for node in ring:
        wait_for(lambda: not (node.dir / "kula.upgrade").exists(), "the join")
        assert "upgrade: converting" in node.log()
    return ring


def prepare(ring, *options, code=0):
    if code == 0:
        # An old node that stalls misses writes, and needs a repair first.
        wait_for(lambda: ring[0].ctl("upgrade", "prepare", "--dry-run")
                 .returncode == 0, "a healthy ring")
    result = ring[0].ctl("upgrade", "prepare", "--yes", "--json", *options)
    assert result.returncode == code, result.stderr
    if code == 0 and "--dry-run" not in options:
        assert [node.process.wait(TIMEOUT) for node in ring] == [0] * len(ring)
    return json.loads(result.stdout)


def kill(nodes):
    for node in nodes:
        node.pause()
    for node in nodes:
        node.kill()


def files(node):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size)
            for path in [node.dir, *node.dir.rglob("*")]}


def test_new_ring_is_at_the_highest_level(start_node):
    node = start_node()
    feature = pairs(node.call("KULA.FEATURE"))
    assert feature["level"] == feature["supported"]
    with pytest.raises(redis.ResponseError, match="usage"):
        node.call("KULA.FEATURE", "LOWER")
    for words in ["status"], ["finalize", "--dry-run"], ["finalize", "--yes"]:
        result = node.ctl("upgrade", *words)
        assert result.returncode == 0 and "up to date" in result.stdout


@pytest.mark.sanitize
@pytest.mark.parametrize("commit, options", [
    pytest.param(FIRST, LOGGED, marks=pytest.mark.full), (PREVIOUS, [])])
def test_ring_fixture(make_ring, collections, commit, options):
    ring = make_ring(3, *options)
    for index, node in enumerate(ring):
        restore(node, f"ring-{commit}", f"node{index}")
    identities = [(node.dir / "kula.node").read_text() for node in ring]
    check_all(finish(ring), commit, collections)
    for node, identity in zip(ring, identities):
        assert node.id() in identity
        assert (WARNING in node.log()) == (commit == FIRST)
    assert ring[0].call("HINCRBY", "new hash", "field", 1) == 1
    finalize(ring)
    assert "needs no preparation" in prepare(ring, code=8)["error"]


@pytest.mark.parametrize("fixtures", [
    ["format1"], ["format1", "level2"], ["level3"]], ids="+".join)
def test_single_node_fixture(make_node, collections, fixtures):
    node = make_node(*LOGGED)
    for fixture in fixtures:
        restore(node, fixture)
    for _ in range(2):
        assert pairs(node.restart().call("KULA.FEATURE"))["level"] == 4
        if "level3" in fixtures:
            assert dump(node.client()) == collections
            assert node.call("FCALL", "answer", 0) == 42
            assert node.client(db=1).get("pinned") == "value"
            assert node.call("AUTH", "reader", "secret")
        else:
            assert node.call("GET", "text") == "changed"
        wait_for(lambda: not (node.dir / "kula.upgrade").exists())
    assert "\nversion 4\n" in (node.dir / "kula.node").read_text()
    assert WARNING not in node.log()


@pytest.mark.full
@pytest.mark.parametrize("commit, count, stop", [
    (FIRST, 1, "kill"), (FIRST, 3, "prepare"), (PREVIOUS, 1, "kill"),
    (PREVIOUS, 1, "prepare"), (PREVIOUS, 5, "prepare")])
def test_restart(old_ring, collections, commit, count, stop):
    # On a busy machine, old nodes stall for longer than the default timeout.
    ring = old_ring(commit, count, "--node-timeout-ms", 30000,
                    *(LOGGED if stop == "kill" else []))
    write_all(ring, commit)
    if stop == "kill":
        kill(ring)
    else:
        assert prepare(ring, "--dry-run")["dry_run"]
        assert ring[0].info()["aof_enabled"] == 0
        assert prepare(ring, "--wait")["stopped"] == count
    old = ring[0].server
    switch(ring)
    check_all(finish(ring), commit, collections)
    assert commit == FIRST or not any(WARNING in node.log() for node in ring)

    ring[0].stop()
    ring[0].server = old
    assert ring[0].start(wait=False).process.wait(TIMEOUT) == 1


@pytest.mark.full
def test_upgrade_with_a_password(make_ring):
    ring = make_ring(3, "--requirepass", "a")
    for node in ring:
        node.server = old_server(FIRST)
        node.ctl_options = ["--pass", "a"]
    call(ring.start()[0], "a", "SET", "key", "value")
    prepare(ring, "--wait")
    switch(ring)
    expect(finish(ring), "a")
    set_password(ring[0], "a", "b")
    expect(ring, "b")
    assert call(ring[1], "b", "GET", "key") == "value"


@pytest.mark.full
def test_log_of_an_earlier_run_is_not_loaded(old_ring):
    node, = ring = old_ring(PREVIOUS, 1, *LOGGED)
    node.call("SET", "stale", 1)
    del node.options[-len(LOGGED):]
    node.restart().stop()
    switch(ring)
    assert finish(ring)[0].call("DBSIZE") == 0


@pytest.mark.full
def test_interrupted_upgrade(old_ring, collections):
    ring = old_ring(PREVIOUS, 3)
    write_all(ring, PREVIOUS)
    prepare(ring, "--wait")
    switch(ring)
    # Alone, a node converts its directory but cannot finish.
    ring[0].start(wait=False)
    wait_for(lambda: "Commit log loaded" in ring[0].log())
    kill(ring[:1])
    assert (ring[0].dir / "kula.upgrade").exists()
    for node in ring[:2]:
        node.start(wait=False)
    wait_for(lambda: ring[0].info()["replica_sets"] > 0, "the first sets")
    kill(ring[:2])
    check_all(finish(ring), PREVIOUS, collections)


@pytest.mark.full
def test_ring_that_is_killed_during_a_join(old_ring):
    ring = old_ring(PREVIOUS, 3, *LOGGED)
    data = {key: value * 50 for key, value in STRINGS.items()}
    ring[0].client().mset(data)
    assert ring[0].ctl("--timeout", TIMEOUT, "weight", 1, 2, "--yes",
                       "--wait").returncode == 0
    assert ring[0].ctl("jobs", "throttle", "1kb").returncode == 0
    joiner, = ring.add()
    joiner.server = ring[0].server
    joiner.start(wait=False)
    wait_for(lambda: pairs(joiner.call("KULA.STATUS"))["pending"] > 0)
    kill(ring)
    switch(ring)
    for node in ring:
        node.start(wait=False)
    wait_for(lambda: ring[0].ctl("jobs", "throttle", "off").returncode == 0)
    for node in finish(ring):
        assert node.client().mget(list(data)) == list(data.values())
        assert WARNING in node.log()


@pytest.mark.full
@pytest.mark.parametrize("commit, uses_tls", [(FIRST, False),
                                              (PREVIOUS, True)])
def test_new_binary_beside_an_old_ring(old_ring, make_node, authority, commit,
                                       uses_tls):
    tls = [*authority.server_options(), "--tls-cluster", "yes"] * uses_tls
    ring = old_ring(commit, 3, *LOGGED, *tls)
    ring[0].client().mset(STRINGS)
    member, old = ring[2], ring[2].server
    member.stop()
    for node in member, make_node("--ring-seeds", ring.seeds[0], *tls):
        node.server = SERVER
        before = files(node)
        assert node.start(wait=False).process.wait(TIMEOUT) == 1
        assert "kula-ctl upgrade prepare" in node.log()
        assert files(node) == before
    assert "not healthy" in prepare(ring, code=8)["error"]
    assert len(ring[0].call("KULA.NODES")) == 3
    member.server = old
    ring.start()
    assert member.client().mget(list(STRINGS)) == list(STRINGS.values())


@pytest.mark.full
def test_a_healthy_stop_in_one_rack_gives_no_warning(old_ring):
    ring = old_ring(PREVIOUS, 4, "--rack", "shared")
    prepare(ring, "--wait")
    switch(ring)
    assert not any(WARNING in node.log() for node in finish(ring))


@pytest.mark.full
def test_copies_that_differ_are_merged(old_ring):
    ring = old_ring(PREVIOUS, 3, *LOGGED, "--node-timeout-ms", 1000)
    kill(ring)
    for index, node in enumerate(ring):
        client = node.start().client()
        client.execute_command("KULA.QUORUM", "R", 1, "W", 1)
        wait_for(lambda: client.set(f"only{index}", index))
        client.set("shared", index)
        node.kill()
    switch(ring)
    for node in finish(ring):
        assert node.client().mget("only0", "only1", "only2", "shared") == \
            ["0", "1", "2", "2"]
        assert WARNING in node.log()


@pytest.mark.full
@pytest.mark.parametrize("in_header", [False, True])
def test_corrupt_deletion_is_not_undone(make_ring, in_header):
    ring = make_ring(1, *LOGGED, "--appendfsync", "always",
                     "--write-quorum", 3)
    ring[0].server = old_server(PREVIOUS)
    segment = write_history(ring.start()[0])[1]
    ring.add(2)
    for node in ring:
        node.server = ring[0].server
    ring.start()
    kill(ring)
    corrupt(segment, b"deleted", in_header)
    switch(ring)
    for node in finish(ring):
        assert contents(node) == EXPECTED
