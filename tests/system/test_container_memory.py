"""Nodes in containers that have little memory beyond their data.

The servers read their limit from an imitated control group, so none is killed.
"""

import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import SERVER, pairs, run, wait_for
from resident import peak
from resp import Client, command

MIB = 1 << 20
LIMIT = 192 * MIB
CACHE = "--maxmemory-policy", "allkeys-lru"
WRITE_MANY = "for i = 1, ARGV[2] do redis.call('SET', 'k' .. i, ARGV[1]) end"
# A script that calls INFO is run by its client's node, as a transaction.
PREFIXES = "", "redis.call('INFO', 'none') "


def resize(node, limit):
    groups = node.dir.with_suffix(".groups")
    (groups / "memory").mkdir(parents=True, exist_ok=True)
    for name in "memory.max", "memory/memory.limit_in_bytes":
        (groups / name).write_text(f"{limit}\n")
    return groups


def confine(node, limit=LIMIT, server=SERVER):
    if re.search(b"__[at]san_init", SERVER.read_bytes()):
        pytest.skip("a sanitizer needs more memory")
    if run("unshare", "-m", "true").returncode:
        pytest.skip("needs a mount namespace")
    groups = resize(node, limit)
    node.server = groups / "server"
    node.server.write_text(f"""#!/bin/sh
exec unshare -m sh -ec 'mount --bind {groups} /sys/fs/cgroup
exec "$@"' - {server} "$@"
""")
    node.server.chmod(0o755)
    return node


def fill(node, size=LIMIT):
    client, value = node.client(), os.urandom(16000)
    for first in range(0, size // len(value), 100):
        pipeline = client.pipeline(transaction=False)
        for key in range(first, first + 100):
            pipeline.set(key, value)
        pipeline.execute()


def slot(node, key):
    return pairs(node.call("KULA.RING", "KEY", key))["slot"]


def allocated(node):
    info = node.info("memory")
    return info["used_memory"] - info["used_memory_program"]


def attempt(node, *command):
    """Return None, or the error. A refused upload may lose its connection."""
    try:
        node.call(*command)
    except redis.ResponseError as error:
        assert "memory" in str(error)
        return str(error)
    except redis.ConnectionError:
        return "closed"
    return None


def with_spare(measured_ring, limit=LIMIT):
    """Three owners and a spare, unstarted."""
    ring = measured_ring(4, *CACHE)
    ring[3].options += ["--ring-role", "spare"]
    for node in ring:
        confine(node, limit)
    return ring


@pytest.fixture
def full_ring(measured_ring):
    ring = with_spare(measured_ring).start()
    fill(ring[0])
    return ring


@pytest.mark.ci
def test_owners_skip_a_spares_large_request(full_ring):
    spare, value = full_ring[3], os.urandom(30 * MIB)
    keys = spare.call("DBSIZE")
    assert "free memory" in attempt(spare, "SET", "large", value)
    pipeline = spare.client().pipeline(transaction=False)
    pipeline.set("before", 1).set("large", value).incr("before")
    replies = pipeline.execute(raise_on_error=False)
    assert (replies[0], replies[2]) == (True, 2)
    assert "free memory" in str(replies[1])
    assert spare.call("EXISTS", "large") == 0
    assert spare.call("DBSIZE") > keys * 0.95
    assert attempt(spare, "SET", "large", value[:4 * MIB]) is None
    assert max(map(peak, full_ring)) < LIMIT
    # The owners' reports of their memory are outdated now.
    spare.call("FLUSHALL", "SYNC")
    wait_for(lambda: all(allocated(node) < LIMIT / 4
                         for node in full_ring))
    assert attempt(spare, "SET", "large", value) is None


@pytest.mark.full
def test_a_full_ring_takes_a_large_delete(full_ring):
    spare, keys = full_ring[3], [f"{key:01000}" for key in range(20_000)]
    for verb in "DEL", "UNLINK":
        spare.call("MSET", keys[0], 1, keys[-1], 1)
        assert spare.call(verb, *keys) == 2
    assert max(map(peak, full_ring)) < LIMIT


@pytest.mark.full
def test_a_large_key_moves_between_nearly_full_nodes(measured_ring):
    ring = measured_ring(3, "--maxmemory", "400mb")
    value = os.urandom(12 * MIB)
    for node in ring:
        confine(node, 112 * MIB)
    node = ring.start()[0]
    node.call("SET", "q:large", value)
    fill(node, 56 * MIB)
    assert attempt(node, "APPEND", "other", value)
    before = slot(node, "q:large")
    node.call("KULA.COLOCATE", "ADD", "q:")
    wait_for(lambda: slot(node, "q:large") != before)
    assert node.call("STRLEN", "q:large") == len(value)


@pytest.mark.full
@pytest.mark.parametrize("prefix", PREFIXES)
def test_a_script_with_many_values_is_undone(full_ring, prefix):
    value = os.urandom(1_000_000)
    for node in full_ring:
        assert attempt(node, "EVAL", prefix + WRITE_MANY, 0, value, 150)
        assert node.call("EXISTS", "k1") == 0
    assert max(map(peak, full_ring)) < LIMIT
    for node in full_ring:
        assert not attempt(node, "EVAL", prefix + WRITE_MANY, 0, value, 3)


@pytest.mark.full
def test_a_large_script_works_just_after_a_flush(full_ring):
    node, value = full_ring[0], os.urandom(1_000_000)
    script = "for i = 1, #KEYS do redis.call('SET', KEYS[i], ARGV[1]) end"
    # Each value is also in the entry, and in the frame for a commit log.
    copies = 2 + node.info()["aof_enabled"]
    keys = [f"{{k}}{key}" for key in range(144 // copies)]
    node.call("FLUSHALL", "SYNC")
    wait_for(lambda: all(allocated(each) < LIMIT / 8
                         for each in full_ring))
    assert attempt(node, "EVAL", script, len(keys), *keys, value) is None
    assert max(map(peak, full_ring)) < LIMIT


@pytest.mark.ci
def test_a_script_fails_only_for_memory_that_it_keeps(make_node):
    node = confine(make_node(), 96 * MIB).start()
    keep = """local t = {}
        for i = 1, ARGV[1] do t[i] = string.rep('a', 1e5 + i) end
        for i = 1, 1000 do t[0] = string.rep('b', 1e5 + i) end"""
    overwrite = "for i = 1, 200 do redis.call('SET', 'k', ARGV[1]) end"
    assert attempt(node, "EVAL", keep, 0, 400) is None
    assert attempt(node, "EVAL", overwrite, 0, os.urandom(MIB)) is None
    assert "free memory" in attempt(node, "EVAL", keep, 0, 1000)
    assert peak(node) < 96 * MIB
    node.call("CONFIG", "SET", "client-query-buffer-limit", "1gb")
    assert attempt(node, "EVAL", keep, 0, 1000) is None
    node.call("CONFIG", "SET", "script-max-memory", "16mb")
    assert "script-max-memory" in attempt(node, "EVAL", keep, 0, 400)


@pytest.mark.full
def test_what_containers_of_512_mib_take(measured_ring):
    limit, value = 512 * MIB, os.urandom(80 * MIB)
    ring = with_spare(measured_ring, limit).start()
    assert attempt(ring[0], "SET", "large", value) is None
    ring[0].call("DEL", "large")
    fill(ring[0], limit)
    with ThreadPoolExecutor(30) as pool:
        assert set(pool.map(
            lambda key: attempt(ring[key % 3], "SET", key, value[:4 * MIB]),
            range(30))) == {None}
    assert max(map(peak, ring)) < limit


@pytest.mark.full
def test_large_writes_that_arrive_together_take_turns(measured_ring):
    """So they do on a busy machine, where all senders count as slow."""
    limit, value = 512 * MIB, os.urandom(4 * MIB)
    ring = with_spare(measured_ring, limit).start()
    fill(ring[0], limit)
    clients = [Client(ring[key % 3].connect()) for key in range(30)]
    for key, client in enumerate(clients):
        client.sock.sendall(command("SET", key, value)[:-3])
    for client in clients:
        client.sock.sendall(value[-1:] + b"\r\n")
    assert {client.reply() for client in clients} == {"+OK"}
    assert max(map(peak, ring)) < limit


@pytest.mark.full
def test_a_follower_divides_its_memory_among_its_primaries(measured_ring):
    ring, value = measured_ring(5, *CACHE), os.urandom(7 * MIB)
    for node in ring:
        confine(node, 128 * MIB)
    fill(ring.start()[0], 256 * MIB)
    # Its copies would fit any one node, but not once for each primary.
    wait_for(lambda: all(attempt(node, "SET", "key", value, "XX")
                         for node in ring))
    wait_for(lambda: not attempt(ring[0], "SET", "key", value[:2 * MIB]))


@pytest.mark.full
def test_a_node_follows_a_resized_container(make_node):
    node, value = confine(make_node(), 64 * MIB).start(), os.urandom(40 * MIB)
    node.call("CONFIG", "SET", "maxmemory", "200mb")
    assert attempt(node, "SET", "large", value)
    resize(node, 512 * MIB)
    wait_for(lambda: attempt(node, "SET", "large", value) is None)
    resize(node, 100 * MIB)
    wait_for(lambda: "from 512 to 100 MiB" in node.log())
    assert attempt(node, "SET", "other", value)
    assert node.info()["maxmemory"] == 200 * MIB


@pytest.mark.full
def test_concurrent_large_writes_stay_within_the_containers(full_ring):
    value = os.urandom(10 * MIB)
    with ThreadPoolExecutor(8) as pool:
        errors = list(pool.map(
            lambda key: attempt(full_ring[key % 4], "SET", f"k{key}", value),
            range(24)))
    assert None in errors
    for key, error in enumerate(errors):
        assert error is None or not full_ring[0].call("EXISTS", f"k{key}")
    assert max(map(peak, full_ring)) < LIMIT


@pytest.mark.full
def test_a_primary_spares_a_follower_with_a_smaller_container(measured_ring):
    ring = measured_ring(3, "--maxmemory", "200mb")
    confine(ring[2], 100 * MIB)
    ring.start()
    fill(ring[0], 60 * MIB)
    value = os.urandom(20 * MIB)
    # An invalid SET passes the same check, and stores nothing.
    for node in ring[0], ring[1]:
        wait_for(lambda: "free memory" in str(node.client().pipeline(False)
                 .execute_command("SET", "large", value, "NONSENSE")
                 .execute(raise_on_error=False)[0]), errors=redis.RedisError)
    assert attempt(ring[0], "SET", "large", value[:2 * MIB]) is None
    assert peak(ring[2]) < 100 * MIB
    # Its report does not count while it is down. Its refill is not refused.
    ring[2].kill()
    wait_for(lambda: attempt(ring[0], "SET", "large", value) is None)
    ring.start()
    ring[0].kill()
    assert wait_for(lambda: ring[2].call("STRLEN", "large")) == len(value)


@pytest.mark.full
def test_a_logged_collection_needs_one_more_copy(make_ring):
    ring, value = make_ring(3, "--appendonly", "yes"), os.urandom(37 * MIB)
    for node in ring:
        confine(node)
    for node in ring.start():
        assert attempt(node, "RPUSH", "list", value)
    assert max(map(peak, ring)) < LIMIT
    assert attempt(ring[0], "RPUSH", "list", value[:25 * MIB]) is None


@pytest.mark.full
def test_a_large_write_does_not_wait_for_a_frozen_follower(full_ring):
    value = os.urandom(4 * MIB)
    full_ring[2].pause()
    for key in range(3):
        assert attempt(full_ring[3], "SET", key, value) is None
    full_ring[2].resume()


@pytest.mark.ci
def test_a_load_that_outgrows_the_container_names_the_cure(make_node):
    node = confine(make_node("--appendonly", "yes")).start()
    fill(node, 80 * MIB)
    keys = node.call("DBSIZE")
    node.restart()
    assert wait_for(lambda: node.call("DBSIZE"),
                    errors=redis.RedisError) == keys
    assert "BGREWRITEAOF" not in node.log()
    node.stop()
    confine(node, 64 * MIB).start()
    assert wait_for(lambda: node.call("DBSIZE"),
                    errors=redis.RedisError) == keys
    assert len(re.findall("limit of 64 MiB.*BGREWRITEAOF", node.log())) == 1
    assert node.log().count("log loaded") == 3  # programs wait for that line


@pytest.mark.full
def test_a_refill_that_outgrows_the_container_names_the_cure(make_ring):
    ring = make_ring(3, "--maxmemory", "200mb", "--save", "").start()
    fill(ring[0], 100 * MIB)
    ring[2].kill()
    confine(ring[2], 64 * MIB).start()
    wait_for(lambda: re.search("fetches its copies.*64 MiB", ring[2].log()))
