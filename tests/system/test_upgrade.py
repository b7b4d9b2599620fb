"""The upgrade from release 0.1 to ordered replication.

tests/golden/ring-COMMIT.tar.xz holds the data directories of a ring of three
that this commit's server wrote. That of the first release was killed, and the
other was stopped with its logs written. Neither has an agreed layout.
level3_data.py describes the other states.
"""

import pytest
import redis

from harness import lasting_ring, pairs, wait_for
from level3_data import (FIRST, LOGGED, LONG_STRINGS, SECOND, STOPS, check_all,
                         kill)
from releases import FLOOR_LEVEL, finalize, level, restore, restore_ring
from sample_data import change, dump, fill
from test_level_floor import force_the_raise
from test_log_loss import EXPECTED, contents, corrupt
from test_requirepass import call, expect, set_password

WARNING = "a deleted key may return"


@pytest.fixture(scope="module")
def collections(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("collections"), 1) as ring:
        client = ring.start()[0].client()
        fill(client)
        change(client)
        return dump(client)


@pytest.fixture
def stopped(make_ring):
    """stopped(state, count, *options) returns an unstarted ring of 0.1."""
    return lambda state, *arguments: restore_ring(make_ring(*arguments),
                                                  "stopped-0.1", state)


def finish(ring):
    ring.start()
    for node in ring:
        wait_for(lambda: not (node.dir / "kula.upgrade").exists(), "the join")
        assert "upgrade: converting" in node.log()
    return ring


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
    pytest.param(FIRST, LOGGED, marks=pytest.mark.full), (SECOND, [])])
def test_ring_fixture(make_ring, collections, commit, options):
    ring = restore_ring(make_ring(3, *options), f"ring-{commit}")
    identities = [(node.dir / "kula.node").read_text() for node in ring]
    check_all(finish(ring), commit, collections)
    for node, identity in zip(ring, identities):
        assert node.id() in identity
        assert (WARNING in node.log()) == (commit == FIRST)
    assert ring[0].call("HINCRBY", "new hash", "field", 1) == 1
    finalize(ring)


@pytest.mark.parametrize("fixtures", [
    ["format1"], ["format1", "level2"], ["level3"]], ids="+".join)
def test_single_node_fixture(make_node, collections, fixtures):
    node = make_node(*LOGGED)
    for fixture in fixtures:
        restore(node, fixture)
    for _ in range(2):
        assert level(node.restart()) == FLOOR_LEVEL
        if "level3" in fixtures:
            assert dump(node.client()) == collections
            assert node.call("FCALL", "answer", 0) == 42
            assert node.client(db=1).get("pinned") == "value"
            assert node.call("AUTH", "reader", "secret")
        else:
            assert node.call("GET", "text") == "changed"
        wait_for(lambda: not (node.dir / "kula.upgrade").exists())
    assert f"\nversion {FLOOR_LEVEL}\n" in (node.dir / "kula.node").read_text()
    assert WARNING not in node.log()


@pytest.mark.full
@pytest.mark.parametrize("commit, count, stop", STOPS)
def test_restart(stopped, collections, commit, count, stop):
    ring = stopped(f"{commit}-{count}-{stop}", count,
                   *LOGGED * (stop == "kill"))
    check_all(finish(ring), commit, collections)
    assert commit == FIRST or not any(WARNING in node.log() for node in ring)


@pytest.mark.full
def test_upgrade_with_a_password(stopped):
    ring = stopped("password", 3, "--requirepass", "a")
    for node in ring:
        node.ctl_options = ["--pass", "a"]
    expect(finish(ring), "a")
    set_password(ring[0], "a", "b")
    expect(ring, "b")
    assert call(ring[1], "b", "GET", "key") == "value"


@pytest.mark.full
def test_log_of_an_earlier_run_is_not_loaded(stopped):
    node, = ring = stopped("stale_log", 1)
    assert any(b"stale" in path.read_bytes()
               for path in node.dir.glob("appendonlydir/*.log"))
    assert finish(ring)[0].call("DBSIZE") == 0


@pytest.mark.full
def test_interrupted_upgrade(make_ring, collections):
    ring = restore_ring(make_ring(3), f"ring-{SECOND}")
    # Alone, a node converts its directory but cannot finish.
    ring[0].start(wait=False)
    wait_for(lambda: "Commit log loaded" in ring[0].log())
    kill(ring[:1])
    assert (ring[0].dir / "kula.upgrade").exists()
    for node in ring[:2]:
        node.start(wait=False)
    force_the_raise(ring[0])
    wait_for(lambda: ring[0].info()["replica_sets"] > 0, "the first sets")
    kill(ring[:2])
    check_all(finish(ring), SECOND, collections)


@pytest.mark.full
def test_ring_that_is_killed_during_a_join(stopped):
    ring = stopped("joining", 4, *LOGGED)
    for node in ring:
        node.start(wait=False)
    wait_for(lambda: ring[0].ctl("jobs", "throttle", "off").returncode == 0)
    for node in finish(ring):
        assert node.call("MGET", *LONG_STRINGS) == list(LONG_STRINGS.values())
        assert WARNING in node.log()


@pytest.mark.full
def test_a_healthy_stop_in_one_rack_gives_no_warning(stopped):
    ring = stopped("one_rack", 4, "--rack", "shared")
    assert not any(WARNING in node.log() for node in finish(ring))


@pytest.mark.full
def test_copies_that_differ_are_merged(stopped):
    for node in finish(stopped("differing", 3, *LOGGED)):
        assert node.client().mget("only0", "only1", "only2", "shared") == \
            ["0", "1", "2", "2"]
        assert WARNING in node.log()


@pytest.mark.full
@pytest.mark.parametrize("in_header", [False, True])
def test_corrupt_deletion_is_not_undone(stopped, in_header):
    ring = stopped("history", 3, *LOGGED, "--appendfsync", "always",
                   "--write-quorum", 3)
    segment = sorted(ring[0].dir.glob("appendonlydir/*.log"))[1]
    corrupt(segment, b"deleted", in_header)
    for node in finish(ring):
        assert contents(node) == EXPECTED
