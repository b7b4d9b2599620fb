"""Feature levels 1 to 3, and a rolling upgrade between them."""

import pytest
import redis

from cases import ORDERED
from harness import SERVER, TIMEOUT, pairs, wait_for
from releases import FIRST, old_server, restore
from sample_data import change, dump, fill
from steady_load import SteadyLoad
from test_cluster_clients import DATA, check_shards, cluster_client, enable
from test_requirepass import SECRET, call, expect, set_password

pytestmark = pytest.mark.skipif(ORDERED, reason="its lowest level is 4")

LEVEL = 3


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    return old_server(FIRST, tmp_path_factory)


def feature(node):
    return pairs(node.call("KULA.FEATURE"))


def finalize(nodes):
    wait_for(lambda: nodes[0].call("KULA.FEATURE", "RAISE"), "the raise")
    for node in nodes:
        wait_for(lambda: feature(node)["level"] == LEVEL, "the new level")
        assert f"\nversion {LEVEL}\n" in (node.dir / "kula.node").read_text()


def test_new_ring_starts_at_the_highest_level(start_node):
    node = start_node()
    wait_for(lambda: feature(node)["level"] == feature(node)["supported"])
    with pytest.raises(redis.ResponseError, match="usage"):
        node.call("KULA.FEATURE", "LOWER")


def test_old_ring_keeps_its_level_until_raised(make_node):
    node = make_node("--appendonly", "yes")
    restore(node, "format1")
    identity = (node.dir / "kula.node").read_text()
    assert feature(node.start().restart())["level"] == 1
    assert (node.dir / "kula.node").read_text() == identity
    with pytest.raises(redis.ResponseError, match="upgrade finalize"):
        node.call("HSET", "new hash", "field", "value")
    with pytest.raises(redis.ResponseError, match="upgrade finalize"):
        node.call("ACL", "SETUSER", "app")
    node.options += ["--user", "local", "on", ">secret"]
    assert node.restart().call("AUTH", "local", "secret")
    assert not (node.dir / "kula.catalog").exists()
    finalize([node])
    assert node.call("HSET", "new hash", "field", "value") == 1
    assert feature(node.restart())["level"] == LEVEL
    assert node.call("GET", "text") == "changed"


def test_level_2_directory_opens(make_node):
    """level2.tar.xz holds the node files of format1 after the raise."""
    node = make_node("--appendonly", "yes")
    restore(node, "format1")
    restore(node, "level2")
    identity = (node.dir / "kula.node").read_text()
    assert feature(node.start())["level"] == 2
    assert node.id() in identity
    assert node.call("GET", "text") == "changed"


def test_level_3_directory_opens(make_node, start_node):
    expected = start_node().client()
    fill(expected)
    change(expected)
    node = make_node("--appendonly", "yes")
    restore(node, "level3")
    assert feature(node.start())["level"] == 3
    assert dump(node.client()) == dump(expected)
    assert node.call("FCALL", "answer", 0) == 42
    assert node.call("CONFIG", "GET", "pinned-databases")[1] == "1"
    assert node.client(db=1).get("pinned") == "value"
    reader = node.client(username="reader", password="secret")
    assert reader.get("bytes:small") == expected.get("bytes:small")


@pytest.mark.full
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_rolling_upgrade(make_ring, released, appendonly):
    ring = make_ring(3, "--appendonly", appendonly)
    for node in ring:
        node.server = released
    ring.start()
    data = {f"key{i}": str(i) * (i % 50) for i in range(5000)}
    ring[0].client().mset(data)

    def switch(node, server):
        node.server = server
        load.restart(node)
        for other in ring:
            wait_for(lambda: all(
                member["phase"].lower() in ("normal", "probation")
                for member in map(pairs, other.call("KULA.NODES"))))

    with SteadyLoad(ring) as load:
        switch(ring[0], SERVER)
        with pytest.raises(redis.ResponseError, match="cannot raise"):
            ring[0].call("KULA.FEATURE", "RAISE", "FORCE")
        assert len(feature(ring[0])["blockers"]) == 2
        switch(ring[0], released)
        for node in ring:
            switch(node, SERVER)
        assert feature(ring[0])["level"] == 1
        finalize(ring)
    # The first release has no graceful stop.
    print(len(load.errors), "errors in", sum(load.rounds.values()), "rounds")
    assert all(error.startswith("UNCERTAIN") for error in load.errors)
    assert load.wrong == []
    for node in ring:
        load.check_data(node)
        assert node.client().mget(list(data)) == list(data.values())

    ring[0].stop()
    ring[0].server = released
    assert ring[0].start(wait=False).process.wait(TIMEOUT) == 1
    joiner, = ring.add()
    joiner.server = released
    joiner.start(wait=False)
    wait_for(lambda: "needs a newer kula-server" in joiner.log(), "a refusal")


@pytest.mark.full
def test_cluster_port_beside_released_nodes(make_ring, released):
    ring = make_ring(3)
    for node in ring:
        node.server = released
    ring.start()[0].client().mset(DATA)
    for node in ring[:2]:
        node.server = SERVER
        enable(node).restart()
        ring.wait_healthy()
    assert not check_shards(ring[:2])
    assert cluster_client(ring[0]).mget_nonatomic(DATA) == list(DATA.values())
    assert "malformed" not in ring[2].log()


@pytest.mark.full
@pytest.mark.parametrize("has_secret", [False, True])
def test_upgrade_with_a_password(make_ring, released, has_secret):
    """With a secret, the last node has no password once it is upgraded."""
    ring = make_ring(3, "--appendonly", "yes", *(SECRET if has_secret else []))
    for node in ring:
        node.server, node.ctl_options = released, ["--pass", "a"]
        node.options += ["--requirepass", "a"]
    call(ring.start()[0], "a", "SET", "key", "value")
    if has_secret:
        del ring[2].options[-2:]
    for node in ring:
        node.server = SERVER
        expect([node.restart(), *ring], "a")
        ring.wait_healthy()
    wait_for(lambda: call(ring[0], "a", "KULA.FEATURE", "RAISE"))
    wait_for(lambda: call(ring[0], "a", "HSET", "hash", "field", 1))
    set_password(ring[0], "a", "b")
    expect(ring, "b")
