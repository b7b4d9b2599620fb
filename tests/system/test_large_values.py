"""Large values and backups beside the small keys of a full cache."""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import wait_for

CACHE = "--maxmemory", "48mb", "--maxmemory-policy", "allkeys-lru"
VALUE = os.urandom(1_000_000)


def ten_pages(first):
    return {f"page:{first + i}": os.urandom(8000) for i in range(10)}


def fill(node):
    """Write pages until some are evicted, and return how many there are."""
    if node.info("memory")["mem_allocator"] == "libc":
        pytest.skip("resident memory needs jemalloc")
    client, first = node.client(), 0
    client.set("large", VALUE)
    while not client.info("stats")["evicted_keys"]:
        for first in range(first + 10, first + 110, 10):
            client.mset(ten_pages(first))
        client.touch("large")
    client.set("large", VALUE)
    return settled_count(node)


def settled_count(node):
    """Followers ask for a write's evictions after its reply."""
    def count_if_settled():
        count = node.call("DBSIZE")
        time.sleep(0.5)
        return count == node.call("DBSIZE") and count

    return wait_for(count_if_settled)


def all_at_once(nodes, work, count=100):
    clients = [nodes[i % len(nodes)].client(decode_responses=False)
               for i in range(count)]
    with ThreadPoolExecutor(count) as pool:
        return all(pool.map(work, clients))


@pytest.mark.ci
@pytest.mark.parametrize("count", [1, pytest.param(5, marks=pytest.mark.full)])
def test_readers_and_writers_leave_the_cache(start_node, start_ring, count):
    nodes = start_ring(count, *CACHE) if count > 1 else [start_node(*CACHE)]
    before = fill(nodes[0])
    assert all_at_once(nodes, lambda client: client.get("large") == VALUE and
                       client.set("visit", 1))
    assert nodes[0].call("DBSIZE") >= 0.95 * before
    assert all_at_once(nodes, lambda client: client.set("large", VALUE))
    # A write also makes space for its own value, on top of the buffers.
    assert nodes[0].call("DBSIZE") >= 0.95 * before - len(VALUE) // 8000


@pytest.mark.ci
@pytest.mark.parametrize("count", [1, pytest.param(5, marks=pytest.mark.full)])
def test_a_large_write_evicts_only_what_it_adds(start_ring, count):
    # A thread's first large request would add lasting memory of its own.
    node = start_ring(count, *CACHE, "--io-threads", 1)[0]
    before = fill(node)
    node.call("MSET", *(word for key in node.call("KEYS", "page:*")[:100]
                        for word in (key, os.urandom(8000))))
    assert settled_count(node) >= 0.98 * before
    node.call("HSET", "hash", "field", 4 * VALUE)
    # Each owner needs the space, and has only three fifths of a ring's keys.
    pages = node.call("MEMORY USAGE", "hash") / 8000 * max(1, count / 3)
    assert settled_count(node) >= 0.95 * before - pages


TEMPORARY = {
    "strings": ("EVAL", "local t = {} for i = 1, 60 do "
                "t[i] = string.rep('x', 1e6) .. i end return #t", 0),
    "tables": ("EVAL", "local t = {} for i = 1, 4e5 do "
               "t[i] = {i} end return #t", 0),
    "command": ("LCS", "{a}1", "{a}2", "IDX"),
    "reply": ("EVAL", "return string.rep('x', 3e7)", 0),
}


@pytest.mark.ci
@pytest.mark.parametrize("count, options", [
    (1, ("--io-threads", 1)),
    pytest.param(1, ("--io-threads", 4), marks=pytest.mark.full),
    pytest.param(5, (), marks=pytest.mark.full)])
def test_temporary_memory_leaves_the_cache(start_ring, count, options):
    node = start_ring(count, *CACHE, *options)[0]
    before = fill(node)
    for kind, command in TEMPORARY.items():
        node.client().mset(dict.fromkeys(["{a}1", "{a}2"], "x" * 3000))
        node.call(*command)
        assert settled_count(node) >= 0.95 * before, kind


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 3])
def test_recurring_temporary_memory_leaves_the_cache(start_ring, count):
    node = start_ring(count, *CACHE)[0]
    before = fill(node)
    outlast_a_burst(lambda: node.call(*TEMPORARY["strings"]))
    assert settled_count(node) >= 0.95 * before


@pytest.mark.parametrize("count", [1, pytest.param(5, marks=pytest.mark.full)])
def test_an_unread_pipeline_leaves_the_cache(start_ring, count):
    """redis-py writes all of it before it reads, and it exceeds maxmemory."""
    node = start_ring(count, *CACHE)[0]
    before, page = fill(node), VALUE[:50_000]
    batch = node.client(decode_responses=False).pipeline(transaction=False)
    for _ in range(1500):
        batch.set("page", page).get("page")
    assert batch.execute() == [True, page] * 1500
    assert settled_count(node) >= 0.9 * before


def outlast_a_burst(step):
    """Other buffers count in full after 30 s."""
    end = time.monotonic() + 40
    while time.monotonic() < end:
        step()
        time.sleep(1)


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 5])
def test_slow_readers_leave_the_cache(start_node, start_ring, count):
    nodes = start_ring(count, *CACHE) if count > 1 else [start_node(*CACHE)]
    fill(nodes[0])
    nodes[0].call("HSET", "hash", "field", VALUE)
    before = nodes[0].call("DBSIZE")
    ways = ([("GETEX", "large")], [("HGET", "hash", "field")],
            [("MULTI",), ("GET", "large"), ("EXEC",)],
            [("EVAL", "return redis.call('GET', KEYS[1])", 1, "large")])
    readers = [(nodes[i % count].client(decode_responses=False).connection,
                ways[i % len(ways)]) for i in range(100)]

    def ask(reader, commands):
        reader.send_packed_command(reader.pack_commands(commands))

    def read_and_ask_again():
        for reader, way in readers:
            replies = [reader.read_response() for _ in way]
            assert replies[-1] in (VALUE, [VALUE])
            ask(reader, way)
        nodes[0].call("SET", "visit", 1)

    # A pipeline has more replies than its socket takes.
    for reader, way in readers:
        ask(reader, way * 6)
    outlast_a_burst(read_and_ask_again)
    assert nodes[0].call("DBSIZE") >= 0.95 * before


@pytest.mark.full
def test_a_slow_backup_leaves_the_cache(start_ring):
    node = start_ring(3, *CACHE)[0]
    before, client = fill(node), node.client(decode_responses=False)

    def renew_and_write():
        """Larger requests than fill()'s would add lasting buffers."""
        client.execute_command("KULA.BACKUP", "BEGIN")
        for first in range(0, 100, 10):
            client.mset(ten_pages(first))

    outlast_a_burst(renew_and_write)
    assert node.call("DBSIZE") >= 0.95 * before


@pytest.mark.ci
def test_backup_and_restore_leave_the_cache(start_ring, tmp_path):
    node = start_ring(3, *CACHE)[0]
    before = fill(node)
    assert node.ctl("backup", tmp_path / "backup").returncode == 0
    assert node.call("DBSIZE") >= 0.95 * before
    before = node.call("DBSIZE")
    node.call("FLUSHALL")
    node.ctl("restore", tmp_path / "backup")
    assert node.call("DBSIZE") >= 0.95 * before - len(VALUE) // 8000


@pytest.mark.full
def test_writers_outlast_the_quorum_timeout(make_ring):
    """Distance fills the backlog, as a busy machine does."""
    ring = make_ring(3, "--maxmemory", "64mb", "--quorum-timeout-ms", 1000,
                     relay=True)
    ring.start()
    ring.delay([ring[0]], [ring[1], ring[2]], 0.03)
    ring.delay([ring[1]], [ring[2]], 0.03)
    assert all_at_once(ring, lambda client: client.set("large", VALUE))


@pytest.mark.ci
@pytest.mark.sanitize
@pytest.mark.parametrize("tls", [False, True])
def test_slow_readers_share_a_value_that_is_replaced(make_node, authority,
                                                     monkeypatch, tls):
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)
    node = (authority.secure(make_node()) if tls else make_node()).start()
    value = 8 * VALUE
    node.call("SET", "large", value)
    before = node.info("memory")["used_memory"]
    readers = [node.client(decode_responses=False).connection
               for _ in range(10)]
    for reader in readers:
        reader.send_command("GET", "large")
    wait_for(lambda: node.info("stats")["keyspace_hits"] == len(readers))
    wait_for(lambda: node.info("memory")["used_memory"] < before + len(value))
    node.call("MSET", "large", bytes(len(value)))
    node.call("FLUSHALL")
    readers.pop().disconnect()
    assert all(reader.read_response() == value for reader in readers)
    wait_for(lambda: node.info("memory")["used_memory"] < before - len(VALUE))


@pytest.mark.sanitize
def test_limits_and_logs_see_values_that_are_not_copied(start_node):
    node = start_node("--client-output-buffer-limit", "normal 4mb 0 0",
                      "--appendonly", "yes", "--appendfsync", "always")
    client = node.client(decode_responses=False)
    client.set("large", 2 * VALUE, ex=1000)
    assert client.get("large") == 2 * VALUE
    for log in "large-request", "large-reply":
        assert client.execute_command("COMMANDLOG", "LEN", log) == 1
    with pytest.raises(redis.ResponseError, match="limit"):
        client.mget(["large"] * 20)
    assert client.get("large") == 2 * VALUE
    node.restart()
    client = node.client(decode_responses=False)
    assert wait_for(lambda: client.get("large")) == 2 * VALUE
