"""Rings of real processes keep accepting writes at maxmemory."""

import secrets
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import wait_for
from resident import await_maxmemory

LIMIT = 64 * 1024 * 1024
# The long timeout keeps links open if a busy host stalls a worker for seconds.
OPTIONS = ("--maxmemory", LIMIT, "--node-timeout-ms", 30000)


def noise(size):
    """Return text that compression cannot shorten."""
    return secrets.token_urlsafe(size)[:size]


def write(node, size, total_bytes):
    """Write random values through ten connections. An error reply raises."""
    def send(client):
        pipeline, depth = client.pipeline(transaction=False), 1 + 16000 // size
        for _ in range(total_bytes // size // depth // 10):
            for _ in range(depth):
                pipeline.setex(f"key:{secrets.randbelow(5 * LIMIT // size)}",
                               9999, secrets.token_bytes(size))
            pipeline.execute()

    with ThreadPoolExecutor(10) as pool:
        list(pool.map(send, [node.client() for _ in range(10)]))


def assert_evicts(ring, size):
    write(ring[0], size, 2 * LIMIT)
    for node in ring:
        assert node.info()["evicted_keys"] > 0
        await_maxmemory(node)


@pytest.mark.ci
@pytest.mark.parametrize("policy", [
    "allkeys-lru", pytest.param("volatile-lru", marks=pytest.mark.full)])
@pytest.mark.parametrize("count", [3, pytest.param(5, marks=pytest.mark.full)])
def test_large_values_are_evicted(start_ring, count, policy):
    ring = start_ring(count, *OPTIONS, "--maxmemory-policy", policy)
    assert_evicts(ring, 50000)


@pytest.mark.full
def test_a_full_ring_can_start_evicting(start_ring):
    ring = start_ring(3, *OPTIONS, "--maxmemory-policy", "noeviction")
    with pytest.raises(redis.ResponseError, match="> 'maxmemory'"):
        write(ring[0], 4000, 4 * LIMIT)
    for node in ring:
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    assert_evicts(ring, 4000)


@pytest.mark.full
@pytest.mark.parametrize("policy", [
    "allkeys-lru", "noeviction"])
def test_a_lower_limit_evicts_only_the_excess(start_ring, policy):
    ring = start_ring(5, "--node-timeout-ms", 30000,
                      "--maxmemory-policy", policy)
    client, keys = ring[0].client(), 30000
    for first in range(0, keys, 100):
        client.mset({f"{{{first}}}{i}": noise(2000) for i in range(100)})
    limits = [node.resident() - node.info()["used_memory_dataset"] // 4
              for node in ring]
    for node, limit in zip(ring, limits):
        node.here("CONFIG", "SET", "maxmemory", limit)
    for node in ring:
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    for node, limit in zip(ring, limits):
        assert node.call("SET", "new", "value")
        wait_for(lambda: node.resident() <= limit * 1.01, "eviction")
    # About two thirds stay, because a node keeps some room below its limit.
    assert 0.55 * keys < client.dbsize() < keys


def test_used_memory_counts_the_program_as_maxmemory_does(start_node):
    node = start_node()
    if node.info()["mem_allocator"] == "libc":
        pytest.skip("a sanitizer's memory is not what the server asks for")
    wait_for(lambda: node.info()["used_memory_program"] > 0)
    info = node.info("memory")
    assert (info["used_memory_rss"] - info["used_memory"]
            < info["used_memory_program"])


def test_a_full_owner_stops_writes_at_the_other_nodes(start_ring):
    """The small node is the primary of only some of the keys."""
    ring = start_ring(3)
    small, client = ring[2], ring[0].client()
    small.here("CONFIG", "SET", "maxmemory", 1)
    keys = [f"queue:{i}" for i in range(20)]

    def is_refused(*command):
        try:
            client.execute_command(*command)
        except redis.ResponseError as error:
            return "maxmemory" in str(error)
        return False

    script = "redis.call('RPUSH', KEYS[1], 'job')"
    for key in keys:
        wait_for(lambda: is_refused("RPUSH", key, "job"))
        wait_for(lambda: is_refused("EVAL", script, 1, key))
        assert not is_refused("LPOP", key)
    small.here("CONFIG", "SET", "maxmemory", 0)
    wait_for(lambda: all(client.rpush(key, "job") for key in keys))


@pytest.mark.full
def test_writes_are_accepted_as_soon_as_a_full_owner_may_evict(start_ring):
    ring = start_ring(3)
    small, client = ring[2], ring[0].client()
    for first in range(0, 6000, 100):
        client.mset({f"{{{first}}}{i}": noise(8000) for i in range(100)})
    small.here("CONFIG", "SET", "maxmemory", "48mb")

    def is_refused(node):
        try:
            return not node.call("SET", "new", "value")
        except redis.ResponseError as error:
            return "maxmemory" in str(error)

    # The others learn of it by gossip, even if the small node is the primary.
    since = small.info()["uptime_in_seconds"]
    wait_for(lambda: small.info()["uptime_in_seconds"] >= since + 4)
    wait_for(lambda: all(map(is_refused, ring)))
    for node in ring:
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    assert not any(map(is_refused, ring))


def test_a_lone_node_accepts_writes_as_soon_as_its_limit_is_raised(start_node):
    node = start_node()
    node.call("CONFIG", "SET", "maxmemory", 1)
    # A node publishes its state once a second, and reads it a second later.
    since = node.info()["uptime_in_seconds"]
    wait_for(lambda: node.info()["uptime_in_seconds"] >= since + 3)
    node.call("CONFIG", "SET", "maxmemory", 0)
    assert node.call("SET", "key", "value")
