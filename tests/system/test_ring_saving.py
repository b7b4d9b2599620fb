"""Save rules, SHUTDOWN SAVE and WAITAOF in a ring."""

import contextlib
import shutil

import pytest
import redis

from harness import TIMEOUT, wait_for

RULE = ("--save", "3600 1000000")
KEYS = [f"key:{number}" for number in range(200)]


def fill(node, value):
    node.call("MSET", *(word for key in KEYS for word in (key, value)))


def values(node):
    return set(node.call("MGET", *KEYS))


def has_log(node):
    info = node.info("persistence")
    return info["aof_enabled"] and not info["aof_rewrite_in_progress"]


def shut_down_with_save(node):
    with contextlib.suppress(redis.ConnectionError):
        node.call("SHUTDOWN", "SAVE")
    assert node.process.wait(TIMEOUT) == 0


def unsynced(node):
    return node.info("persistence")["log_unsynced_bytes"]


def test_the_default_rules_and_waitaof_keep_the_data(start_ring):
    ring = start_ring(3, "--appendfsync", "no")
    fill(ring[0], "saved")
    ring[0].call("DEL", KEYS[0])
    assert ring[1].call("WAITAOF", 1, 2, 0) == [1, 2]
    for node in ring:
        node.kill()
    ring.start()
    assert ring[2].call("MGET", *KEYS) == [None] + ["saved"] * (len(KEYS) - 1)


@pytest.mark.full
@pytest.mark.parametrize("tier", [(), ("--disk-max-bytes", "1gb")])
def test_a_rule_from_one_node_to_a_ring(make_ring, tier):
    ring = make_ring(1, *RULE, *tier).start()
    fill(ring[0], "alone")
    ring[0].call("SET", "deleted", 1)
    ring[0].call("SAVE")
    assert not has_log(ring[0])
    ring.add(2)
    ring.start()
    ring[0].call("DEL", "deleted")
    for node in ring:
        node.stop()
    ring.start()
    assert values(ring[1]) == {"alone"}
    assert ring[0].call("GET", "deleted") is None

    for node in ring:
        node.here("CONFIG", "SET", "appendonly", "no")
        assert has_log(node)
        node.here("CONFIG", "SET", "save", "")
        wait_for(lambda: not has_log(node))
    fill(ring[0], "later")
    for node in ring:
        node.here("CONFIG", "SET", "save", RULE[1])
        node.call("SAVE")
    for node in ring:
        node.kill()
    ring.start()
    assert values(ring[2]) == {"later"}
    ring[0].here("CONFIG", "SET", "save", "", "appendonly", "yes")
    assert ring[0].call("WAITAOF", 1, 2, 0) == [1, 2]


@pytest.mark.full
@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_an_old_copy_brings_no_key_back(start_ring, source):
    ring = start_ring(3, *RULE)
    old = ring[0]
    fill(old, "old")
    old.call("SET", "deleted", 1)
    old.call("SAVE")
    if source == "log":
        old.kill()
    ring[1].call("DEL", "deleted")
    fill(ring[1], "new")
    if source == "snapshot":
        old.kill()
        shutil.rmtree(old.dir / "appendonlydir")
        shutil.copytree(old.dir / "snapshot", old.dir / "appendonlydir")
    old.start()
    assert values(old) == {"new"}
    ring.wait_healthy()
    ring[1].kill()
    assert values(old) == {"new"}
    assert old.call("GET", "deleted") is None


@pytest.mark.full
def test_shutdown_save_without_a_rule(start_ring):
    ring = start_ring(5, "--save", "")
    fill(ring[0], "first")
    shut_down_with_save(ring[0])
    fill(ring[1], "second")
    ring.start()
    assert values(ring[0]) == {"second"}
    wait_for(lambda: not any(map(has_log, ring)))
    for node in ring:
        shut_down_with_save(node)
    ring.start()
    assert values(ring[3]) == {"second"}
    wait_for(lambda: not any(node.info()["aof_enabled"] for node in ring))
    for node in ring:
        node.kill()
    ring.start()
    assert values(ring[3]) == {None}


@pytest.mark.full
def test_shutdown_save_fails_without_a_place_for_the_log(start_ring):
    ring = start_ring(2, "--save", "")
    (ring[0].dir / "appendonlydir").touch()
    with pytest.raises(redis.ResponseError, match="Errors trying to SHUTDOWN"):
        ring[0].call("SHUTDOWN", "SAVE")
    assert ring[0].call("SET", "key", 1)


@pytest.mark.full
def test_waitaof_counts_the_owners_that_have_synced(start_ring):
    ring = start_ring(5, "--appendonly", "yes", "--appendfsync", "no")
    client = ring[0].client()

    def waitaof(*arguments):
        return client.execute_command("WAITAOF", *arguments)

    for key in KEYS:
        client.set(key, "x" * 20000)
    wait_for(lambda: min(map(unsynced, ring)) > 500000)
    assert waitaof(1, 2, 0) == [1, 2]
    assert max(map(unsynced, ring)) < 20000
    assert waitaof(1, 9, 0) == [1, 2]
    assert client.pipeline().set("key", 1).execute_command(
        "WAITAOF", 1, 2, 0).execute() == [True, [0, 0]]
    with pytest.raises(redis.ResponseError, match="timeout is negative"):
        waitaof(1, 0, -1)

    ring[4].here("CONFIG", "SET", "appendonly", "no")
    with pytest.raises(redis.ResponseError, match="appendonly is disabled"):
        ring[4].call("WAITAOF", 1, 0, 0)
    assert ring[4].call("WAITAOF", 0, 1, 0) == [1, 1]
    assert waitaof(1, 2, 300)[1] < 2
    ring[4].kill()
    client.set("key", 2)
    assert waitaof(1, 1, 0) == [1, 1]
    ring.start()
    assert waitaof(1, 2, 0) == [1, 2]
