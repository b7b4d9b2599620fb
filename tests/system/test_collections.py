"""Collections with the log, repair, membership changes and full memory."""

import shutil

import pytest
import redis

from harness import pairs, run, wait_for
from resident import await_maxmemory
from sample_data import KEYS, KINDS, add, change, dump, fill


def log_bytes(node):
    return node.info("persistence")["aof_current_size"]


def check_copies(ring, expected):
    """With R = 1, an owner answers from its own copy."""
    for node in ring:
        client = node.client()
        client.execute_command("KULA.QUORUM", "R", 1)
        wait_for(lambda: dump(client) == expected, f"{node.dir.name}'s data")


@pytest.mark.ci
def test_log_and_snapshot_keep_every_type(start_node, make_node):
    node = start_node("--appendonly", "yes", "--appendfsync", "always")
    fill(node.client())
    node.call("BGREWRITEAOF")
    for step in range(20):
        change(node.client(), step)
    wait_for(lambda: not node.info("persistence")["aof_rewrite_in_progress"])
    node.call("SAVE")
    expected = dump(node.client())
    node.kill()
    assert dump(node.start().client()) == expected
    restored = make_node("--appendonly", "yes")
    shutil.copytree(node.dir / "snapshot", restored.dir / "appendonlydir")
    assert dump(restored.start().client()) == expected


def test_a_small_write_logs_little(start_node):
    node = start_node("--appendonly", "yes")
    client = node.client()
    fill(client)
    change(client, 0)
    before = log_bytes(node)
    for step in range(1, 21):
        change(client, step)
    assert 0 < log_bytes(node) - before < 20 * len(KEYS) * 1000


@pytest.mark.full
def test_owners_catch_up_and_move(start_ring):
    ring = start_ring(4, "--appendonly", "yes")
    client = ring[0].client()
    fill(client)
    ring[1].stop()
    for step in range(3):
        change(client, step)
    ring.add()
    ring.start()
    change(client, 3)
    expected = dump(client)
    leave = ring[2].ctl("leave", ring[2].id(), "--yes")
    assert leave.returncode == 0, leave.stdout + leave.stderr
    del ring.nodes[2]
    ring.wait_healthy()
    check_copies(ring, expected)


@pytest.mark.ci
def test_an_empty_owner_is_filled_while_keys_change(start_ring):
    ring = start_ring(3, "--save", "")
    client = ring[0].client()
    fill(client)
    ring[1].restart()
    for step in range(50):
        change(client, step)
    ring.wait_healthy()
    check_copies(ring, dump(client))


@pytest.mark.ci
def test_both_sides_of_a_partition_keep_their_elements(start_ring):
    ring = start_ring(3, relay=True)
    alone, other = ring[0].tool(), ring[1].client()
    alone.execute_command("KULA.QUORUM", "R", 1, "W", 1)
    other.hset("hash", mapping={"old": 1, "gone": 1})
    other.rpush("list", "job")
    assert other.execute_command("WAIT", 2, 0) == 2
    ring.partition([ring[0]])
    wait_for(lambda: other.hset("hash", "left", 1) is not None)
    wait_for(lambda: alone.hset("hash", "right", 1) is not None)
    wait_for(lambda: alone.hdel("hash", "gone") is not None)
    with pytest.raises(redis.ResponseError, match="NOQUORUM"):
        alone.lpop("list")
    assert wait_for(lambda: other.lpop("list")) == "job"
    ring.heal()
    ring.wait_healthy()
    for client in alone, other:
        wait_for(lambda: set(client.hkeys("hash")) == {"old", "left", "right"})
        wait_for(lambda: client.exists("list") == 0)


@pytest.mark.ci
def test_collections_are_evicted_within_maxmemory(start_node):
    node = start_node("--maxmemory", "32mb", "--maxmemory-policy",
                      "allkeys-lru")
    client = node.client()
    add(client, "zset:first", range(5000))
    for i in range(300):
        assert client.zunionstore(f"zset:{i}", ["zset:first"]) == 5000
    assert node.info("stats")["evicted_keys"] > 100
    await_maxmemory(node)


def test_a_full_node_refuses_elements_but_lets_them_go(start_node):
    client = start_node("--maxmemory", "40mb").client()
    count = 0
    with pytest.raises(redis.ResponseError, match="OOM|maxmemory"):
        while count < 1000:
            count = client.rpush("list", "x" * 100000)
    assert client.llen("list") == count > 100
    assert len(client.lpop("list", 50)) == 50
    wait_for(lambda: client.rpush("list", "more"))


def test_expired_fields_are_freed_as_fast_as_they_are_added(start_node):
    client = start_node().client()

    def add_batch(key, batch, lifetime_ms):
        names = [f"{batch}:{i}" for i in range(1000)]
        client.hset(key, mapping=dict.fromkeys(names, "value"))
        client.execute_command("HPEXPIRE", key, lifetime_ms,
                               "FIELDS", 1000, *names)

    add_batch("one batch", 0, 3600_000)
    client.hset("hash", "lasting", 1)
    for batch in range(10):
        add_batch("hash", batch, 5)
        wait_for(lambda: client.hlen("hash") == 1)
    assert client.memory_usage("hash") < 2 * client.memory_usage("one batch")


@pytest.mark.ci
def test_sampling_beside_an_expired_field_does_not_hang(start_node):
    client = start_node().client()
    client.hset("hash", mapping=dict.fromkeys(range(150000), "value"))
    client.execute_command("HPEXPIRE", "hash", 5, "FIELDS", 1, "0")
    wait_for(lambda: client.hlen("hash") == 149999)
    assert len(set(client.hrandfield("hash", 49000)) - {"0"}) == 49000
    repeating = client.eval(
        "return #redis.call('HRANDFIELD', KEYS[1], -500000)", 1, "hash")
    assert repeating == 500000


def test_small_collections_spill_to_disk(start_node):
    node = start_node("--maxmemory", "32mb", "--disk-max-bytes", "1gb")
    client = node.client()
    pipe = client.pipeline(transaction=False)
    for i in range(15000):
        pipe.hset(f"hash:{i}", mapping={"number": i, "text": "x" * 3000})
    pipe.execute()
    assert node.info()["disk_only_keys"] > 5000
    for i in range(0, 15000, 100):
        assert client.hincrby(f"hash:{i}", "number", 1) == i + 1
    assert client.dbsize() == 15000


@pytest.mark.skipif(not shutil.which("redis-cli"), reason="needs redis-cli")
def test_bigkeys_and_memory_usage(start_node):
    node = start_node()
    client = node.client()
    fill(client)
    result = run("redis-cli", "-p", node.port, "--bigkeys")
    assert result.returncode == 0, result.stderr
    summary = result.stdout.split("summary")[1]
    for kind in KINDS:
        assert f"{kind}:large" in summary
        assert (client.memory_usage(f"{kind}:small") < 1000
                < client.memory_usage(f"{kind}:large"))


def test_version_and_siblings_hide_internals(start_ring):
    client = start_ring(3)[0].client()
    client.sadd("set", "member")
    with pytest.raises(redis.ResponseError, match="WRONGTYPE"):
        client.execute_command("KULA.SIBLINGS", "set")
    client.msetnx({"{t}a": 1, "{t}b": 2})
    vector = wait_for(lambda: pairs(
        client.execute_command("KULA.VERSION", "{t}a"))["vector"])
    assert all(node > 0 for node, _ in vector)
