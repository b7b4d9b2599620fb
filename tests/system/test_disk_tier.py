"""Large collections in the disk tier, on one node and in a ring."""

import random
import re
from contextlib import suppress
from pathlib import Path

import pytest
import redis
from harness import wait_for
from redis.crc import key_slot
from resident import await_maxmemory

MIB = 1024 * 1024
KINDS = ("hash", "set", "zset", "list", "stream")
TIER = ("--maxmemory", "64mb", "--disk-max-bytes", "1gb",
        "--appendonly", "yes")


def values(key, first, last):
    return [f"{i:08d}{key}".ljust(1000, ".") for i in range(first, last)]


def add(client, key, first, last):
    kind, pipe = key.split(":")[0], client.pipeline(transaction=False)
    for at in range(first, last, 500):
        some = values(key, at, min(at + 500, last))
        if kind == "hash":
            pipe.hset(key, mapping={value[:8]: value for value in some})
        elif kind == "set":
            pipe.sadd(key, *some)
        elif kind == "zset":
            pipe.zadd(key, {value: int(value[:8]) for value in some})
        elif kind == "list":
            pipe.rpush(key, *some)
        else:
            for value in some:
                pipe.xadd(key, {"field": value})
        pipe.execute()


def read(client, key):
    return {
        "hash": lambda: sorted(client.hvals(key)),
        "set": lambda: sorted(client.smembers(key)),
        "zset": lambda: client.zrange(key, 0, -1),
        "list": lambda: client.lrange(key, 0, -1),
        "stream": lambda: [entry["field"] for _, entry in client.xrange(key)],
    }[key.split(":")[0]]()


def check(client, sizes):
    for key, size in sizes.items():
        is_right = read(client, key) == values(key, 0, size)
        assert is_right, key


def fill(client, sizes):
    for key, size in sizes.items():
        add(client, key, 0, size)


def push_out(nodes):
    """Lower maxmemory until every key is on disk."""
    for node in nodes:
        node.here("CONFIG", "SET", "maxmemory", "2mb")
    for node in nodes:
        wait_for(lambda node=node: node.info()["disk_only_keys"]
                 == node.here("INFO", "keyspace")["db0"]["keys"])
    for node in nodes:
        node.here("CONFIG", "SET", "maxmemory", "64mb")


def peak_bytes(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text("ascii")
    return 1024 * int(re.findall(r"VmHWM:\s+(\d+)", status)[0])


def is_sanitized(node):
    return node.info()["mem_allocator"] == "libc"


@pytest.mark.ci
def test_collections_larger_than_memory_survive_a_kill(start_node):
    node = start_node(*TIER)
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client = node.client()
    sizes = {f"{kind}:{size}": size for kind in KINDS for size in (10, 300)}
    sizes |= {f"list:large{i}": 6000 for i in range(12)}
    fill(client, sizes)
    client.xgroup_create("stream:300", "group", 0)
    client.xreadgroup("group", "reader", {"stream:300": ">"}, count=7)
    client.expire("hash:300", 5000)
    assert peak_bytes(node) < 88 * MIB
    push_out([node])
    node.kill()
    client = node.start().client()
    wait_for(client.dbsize)
    assert peak_bytes(node) < 88 * MIB

    def inspect_without_loading():
        push_out([node])
        before = node.info()["disk_reads"]
        assert [client.type(f"{kind}:300") for kind in KINDS] == list(KINDS)
        assert 4000 < client.ttl("hash:300") <= 5000
        info = node.info()
        return (info["disk_reads"] == before and
                info["disk_only_keys"] == len(sizes) and info)

    # Compaction may load a changed collection once, at any moment.
    reads = wait_for(inspect_without_loading)["disk_reads"]
    check(client, {key: size for key, size in sizes.items() if size < 1000})
    assert node.info()["disk_reads"] >= reads + len(KINDS)
    assert client.xpending("stream:300", "group")["pending"] == 7
    check(client, {"list:large0": 6000})
    assert node.info()["disk_read_errors"] == 0


@pytest.mark.ci
def test_a_restart_does_not_hold_lists_of_different_times(start_node):
    """The thread with the last lists has nothing to do before them."""
    node = start_node(*TIER, "--auto-aof-rewrite-percentage", 0)
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client = node.client()
    # Neighbouring slots belong to different threads, however many there are.
    tags = {key_slot(b"%d" % tag): tag for tag in range(1000)}
    slot = next(slot for slot in tags if slot + 1 in tags)
    for tag in tags[slot], tags[slot], tags[slot + 1]:
        for key in client.keys():
            client.delete(key)
        sizes = {f"list:{{{tag}}}{i}": 6000 for i in range(7)}
        fill(client, sizes)
    node.kill()
    client = node.start().client()
    assert wait_for(client.dbsize) == len(sizes)
    assert peak_bytes(node) < (64 + 15) * MIB
    assert all(client.llen(key) == size for key, size in sizes.items())


@pytest.mark.ci
@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_a_restart_above_the_limit_costs_no_key_or_write(start_node, policy):
    """Recovery cannot write, so changed collections stay in memory."""
    node = start_node("--disk-max-bytes", "1gb", "--appendonly", "yes",
                      "--maxmemory", "64mb", "--maxmemory-policy", policy)
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    node.call("CONFIG", "SET", "maxmemory", "1gb")
    sizes = {f"list:{i}": 2000 for i in range(40)}
    fill(node.client(), sizes)
    node.kill()
    client = node.start().client()
    wait_for(client.dbsize)
    assert client.set("new", "value")
    await_maxmemory(node)
    assert client.dbsize() == len(sizes) + 1
    assert all(client.llen(key) == size for key, size in sizes.items())


@pytest.mark.full
def test_other_clients_are_served_while_a_collection_loads(start_node):
    node = start_node(*TIER, "--io-threads", 1)
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client, other = node.client(), node.client()
    add(client, "list:huge", 0, 15000)
    push_out([node])
    reads = node.info()["disk_reads"]
    # Both requests are waiting when the worker next looks at its sockets.
    node.pause()
    client.connection.send_command("LLEN", "list:huge")
    other.connection.send_command("INFO", "persistence")
    node.resume()
    assert f"disk_reads:{reads}\r\n" in other.connection.read_response()
    assert client.connection.read_response() == 15000
    assert node.info()["disk_reads"] == reads + 1


@pytest.mark.full
def test_concurrent_readers_of_a_cold_collection_evict_nothing(start_node):
    node = start_node(*TIER, "--io-threads", 4)
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client = node.client()
    client.config_set("maxmemory-policy", "noeviction")
    client.mset({f"string:{i}": "v" * 500 for i in range(500)})
    add(client, "list:huge", 0, 20000)
    push_out([node])
    client.config_set("maxmemory-policy", "allkeys-lru")
    readers = [node.client() for _ in range(12)]
    for reader in readers:
        reader.connection.send_command("LLEN", "list:huge")
    for reader in readers:
        wait_for(lambda reader=reader: client.set("other", "value")
                 and reader.connection.can_read())
        assert reader.connection.read_response() == 20000
    assert node.info()["evicted_keys"] == 0
    assert peak_bytes(node) < 96 * MIB


def damage(node, text):
    for path in node.dir.glob("appendonlydir/*.log"):
        with suppress(FileNotFoundError), path.open("r+b") as file:
            for match in re.finditer(re.escape(text.encode()), file.read()):
                file.seek(match.start())
                file.write(b"!")


@pytest.mark.full
def test_damaged_collection_is_an_error(start_node):
    node = start_node(*TIER)
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client = node.client()
    add(client, "list:damaged", 0, 1000)
    push_out([node])
    damage(node, "00000500list:damaged")
    with pytest.raises(redis.ResponseError, match="can't be read from disk"):
        client.llen("list:damaged")
    assert client.delete("list:damaged") == 1


@pytest.mark.full
def test_ring_changes_moves_and_repairs_cold_collections(start_ring):
    ring = start_ring(3, *TIER)
    if is_sanitized(ring[0]):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client = ring[0].client()
    sizes = {f"{kind}:{size}": size
             for kind in KINDS for size in (10, 100, 900)}
    sizes["list:huge"] = 12000
    fill(client, sizes)
    push_out(ring)
    for key, size in sizes.items():
        # Writes get OOM until gossip has spread the restored maxmemory.
        wait_for(lambda key=key, size=size:
                 add(client, key, size, size + 1) is None)
        sizes[key] += 1
    ring.wait_healthy()
    push_out(ring)
    damage(ring[0], "00000500list:900")
    for node in ring:
        assert peak_bytes(node) < 96 * MIB
        wait_for(lambda node=node: node.call("LLEN", "list:900") == 901)
    push_out(ring)
    ring.add()[0].start()
    ring.wait_healthy()
    ring[1].kill()
    check(ring[3].client(), sizes)


def test_small_new_keys_displace_values_that_were_read(start_node):
    """The search for values must get past keys that cannot leave memory."""
    node = start_node("--disk-max-bytes", "1gb", "--maxmemory", "32mb")
    if is_sanitized(node):
        pytest.skip("a sanitizer's memory is not what the server asks for")
    pipe = node.client().pipeline(transaction=False)
    for number in range(2500):
        pipe.set(number, random.randbytes(8000))
        for _ in range(5):
            pipe.touch(number)
        if number % 25 == 0:
            pipe.execute()
    for number in range(4000):
        pipe.set(f"{number:01400}", 1)
        if number % 100 == 0:
            pipe.execute()
    assert node.call("DBSIZE") > 6400
