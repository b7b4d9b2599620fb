"""Ordered replication with the commit log."""

import os
import re
import shutil
import threading

import pytest
import redis

from harness import wait_for

LOGGED = ("--appendonly", "yes")
DAMAGED = "the commit log is damaged or out of date"
MOVE = """
redis.call('RPUSH', KEYS[1], ARGV[1])
return redis.call('INCR', KEYS[2])"""


def kill_under_load(ring):
    """Kill all nodes at once, and return the last acknowledged count."""
    counts = []

    def write():
        client = ring[0].client(retry=None)
        try:
            while True:
                pipeline = client.pipeline(transaction=False)
                for _ in range(20):
                    pipeline.eval(MOVE, 2, "{a}jobs", "{a}n", "x")
                counts.append(pipeline.execute()[-1])
        except redis.RedisError:
            pass

    thread = threading.Thread(target=write)
    thread.start()
    try:
        wait_for(lambda: len(counts) >= 10, "writes")
    finally:
        for node in ring:
            node.process.kill()
        for node in ring:
            node.kill()
        thread.join()
    return counts[-1]


def check_kill(ring):
    acknowledged = kill_under_load(ring)
    ring.start()
    count = int(ring[1].call("GET", "{a}n"))
    assert acknowledged <= count <= acknowledged + 20
    assert ring[2].call("LLEN", "{a}jobs") == count
    assert not any(DAMAGED in node.log() for node in ring)


@pytest.mark.full
def test_the_whole_ring_is_killed(start_ring):
    check_kill(start_ring(3, *LOGGED))


@pytest.mark.ci
def test_the_log_of_a_disk_tier_is_kept_from_now_on(start_ring):
    ring = start_ring(3, "--disk-max-bytes", "1gb")
    for value in "first", "second":
        for node in ring:
            node.call("CONFIG", "SET", "appendonly", "no")
        ring[0].call("SET", value, value)
        for node in ring:
            node.call("CONFIG", "SET", "appendonly", "yes")
    for node in ring:
        node.options += LOGGED
    check_kill(ring)
    assert ring[1].call("EXISTS", "first", "second") == 2


def turn_log_on(node):
    rewrites = node.info()["aof_rewrites"]
    node.here("CONFIG", "SET", "appendonly", "yes")
    wait_for(lambda: node.info()["aof_rewrites"] > rewrites, "a full log")
    node.options += ["--appendonly", "yes"]


@pytest.mark.full
def test_the_log_is_turned_on_while_the_ring_runs(start_ring):
    ring = start_ring(3, *LOGGED, "--appendonly", "no", "--appendfsync",
                      "always")
    for value in "first", "second":
        for node in ring:
            node.call("CONFIG", "SET", "appendonly", "no")
        ring[0].call("SET", "early", value)
        for node in ring:
            turn_log_on(node)
    check_kill(ring)
    assert ring[0].call("GET", "early") == "second"
    assert not any("no member has a whole" in node.log() for node in ring)


@pytest.mark.full
def test_a_kill_after_a_rewrite_with_appendfsync_always(start_ring):
    ring = start_ring(3, *LOGGED, "--appendfsync", "always")
    ring[0].call("SET", "early", "v")
    for node in ring:
        node.call("BGREWRITEAOF")
    for node in ring:
        wait_for(lambda node=node: node.info()["aof_rewrites"], "a rewrite")
    check_kill(ring)
    assert ring[0].call("GET", "early") == "v"


def run_without_the_log(ring, node):
    node.options += ["--appendonly", "no"]
    node.restart()
    ring.wait_healthy()
    ring[0].call("SET", "k", "new")
    node.stop()
    node.options += ["--appendonly", "yes"]


def turn_the_log_off(ring, node):
    node.here("CONFIG", "SET", "appendonly", "no")
    ring[0].call("SET", "k", "new")
    node.kill()


def restore_a_snapshot(ring, node):
    node.call("SAVE")
    ring[0].call("SET", "k", "new")
    node.stop()
    shutil.rmtree(node.dir / "appendonlydir")
    (node.dir / "snapshot").rename(node.dir / "appendonlydir")


@pytest.mark.full
@pytest.mark.parametrize("outdate", [
    run_without_the_log, turn_the_log_off, restore_a_snapshot])
def test_a_log_that_is_out_of_date_is_not_trusted(start_ring, outdate):
    ring = start_ring(3, *LOGGED, "--save", "")
    ring[0].call("SET", "k", "old")
    outdate(ring, ring[2])
    ring.start()
    assert DAMAGED in ring[2].log()
    assert ring[2].call("GET", "k") == "new"


@pytest.mark.full
def test_values_on_disk_are_changed_and_recovered(start_ring):
    ring = start_ring(3, *LOGGED, "--maxmemory", "48mb",
                      "--disk-max-bytes", "1gb", "--rdbcompression", "no")
    client = ring[0].client()
    fields = {f"f{i}": 1000 * "v" for i in range(500)}
    keys = [f"hash{i}" for i in range(140)]
    for key in keys:
        client.hset(key, mapping=fields)
    for node in ring:
        wait_for(lambda node=node: node.info()["disk_only_keys"], "the tier")
    for key in keys:
        assert client.hset(key, "last", key) == 1
    for node in ring:
        node.kill()
    ring.start()
    for node in ring:
        assert "did not apply" not in node.log() and DAMAGED not in node.log()
        client = node.client()
        assert [client.hget(key, "last") for key in keys] == keys


@pytest.mark.full
def test_a_start_from_footers_keeps_the_positions(start_ring):
    ring = start_ring(3, *LOGGED, "--maxmemory", "48mb",
                      "--disk-max-bytes", "1gb")
    client, value = ring[0].client(decode_responses=False), os.urandom(3000)
    for batch in range(200):
        pipeline = client.pipeline(transaction=False)
        for i in range(250):
            pipeline.set(f"{batch}:{i}", value)
        pipeline.execute()
    for node in ring:
        node.kill()
    ring.start()
    for node in ring:
        assert int(re.findall(r"(\d+) of them left on disk", node.log())[-1])
        assert node.call("DBSIZE") == 50000
        assert node.client(decode_responses=False).get("0:0") == value
    for node in ring:
        assert DAMAGED not in node.log() and "repaired" not in node.log()


@pytest.mark.full
def test_buffers_evict_no_key_while_the_disk_has_space(start_ring):
    ring = start_ring(3, *LOGGED, "--maxmemory", "32mb", "--disk-max-bytes",
                      "1gb", "--maxmemory-policy", "allkeys-lru")
    client, value = ring[0].client(decode_responses=False), os.urandom(20_000)
    for batch in range(12):
        pipeline = client.pipeline(transaction=False)
        for i in range(400):
            pipeline.set(f"{batch}:{i}", value)
        pipeline.execute()
    assert [node.info()["evicted_keys"] for node in ring] == [0, 0, 0]
    for node in ring:
        node.kill()
    client = ring.start()[1].client(decode_responses=False)
    assert client.dbsize() == 4800 and client.get("11:399") == value


def test_a_single_node_without_a_log_loads_its_snapshot(start_node):
    node = start_node()
    node.call("SET", "k", "v")
    node.call("SAVE")
    node.kill()
    assert node.start().call("GET", "k") == "v"
