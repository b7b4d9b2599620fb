"""Commands about the server describe the whole ring."""

import json
import os
import re
import shutil
import signal
import socket
import time

import pytest
import redis

from harness import TOP, pairs, run, wait_for

FULL = "--maxmemory", "40mb", "--maxmemory-policy", "volatile-lru"


def scan_pages(client, **options):
    cursor = 0
    while True:
        cursor, page = client.scan(cursor, **options)
        yield page
        if cursor == 0:
            return


def count_copies(ring):
    return sum(node.here("INFO", "keyspace")["db0"]["keys"] for node in ring)


@pytest.mark.parametrize("keys, count", [(300, 10), (8000, 100), (8000, 2000)])
def test_scan_examines_about_count_keys(common_ring, keys, count):
    client = common_ring[1].client()
    names = [f"{'page' if i % 100 else 'cart'}:{i}" for i in range(keys)]
    client.mset(dict.fromkeys(names, 1))
    wait_for(lambda: count_copies(common_ring) == 3 * keys)
    pages = list(scan_pages(client, count=count))
    assert sorted(sum(pages, [])) == sorted(names)
    assert keys / count / 2 <= len(pages) <= keys / count * 1.25 + 1
    matches = list(scan_pages(client, count=count, match="cart:*"))
    assert sorted(sum(matches, [])) == sorted(names[::100])
    assert len(matches) <= len(pages)


def test_scan_pages_through_one_large_slot(common_ring):
    names = [f"{{tag}}{i}" for i in range(3000)] + list("abcdefgh")
    common_ring[0].client().mset(dict.fromkeys(names, 1))
    wait_for(lambda: count_copies(common_ring) == 3 * len(names))
    for node in common_ring:
        pages = list(scan_pages(node.client(), count=500))
        assert sorted(sum(pages, [])) == sorted(names)
        assert len(pages) <= 10 and max(map(len, pages)) < 700


def test_info_lists_the_databases_of_all_nodes(common_ring):
    common_ring[0].client(db=3).rpush("jobs", 1)
    for node in common_ring:
        for section in "keyspace", "default", "everything":
            for ask in node.call, node.here:
                assert [name for name in ask("INFO", section)
                        if re.fullmatch(r"db\d+", name)] == ["db3"]
    common_ring[0].call("FLUSHALL")
    wait_for(lambda: not any(node.info("keyspace") for node in common_ring))


def test_info_keeps_its_place_in_a_pipeline(common_ring):
    node = common_ring[0]
    with socket.create_connection((node.host, node.port)) as connection:
        connection.sendall(b"SET a 1\r\nINFO keyspace\r\nGET a\r\nINFO\r\n")
        connection.shutdown(socket.SHUT_WR)
        replies = connection.makefile("rb").read()
    assert re.fullmatch(rb"\+OK\r\n\$\d+\r\n# Keyspace\r\ndb0:\S+\r\n\r\n"
                        rb"\$1\r\n1\r\n\$\d+\r\n# Server.*db0:.*", replies,
                        re.S)


def test_the_dashboards_sums_count_each_event_once(common_ring):
    client = common_ring[0].client()
    for node in common_ring:
        node.call("CONFIG", "RESETSTAT")
    for i in range(100):
        client.set(f"key{i}", "text")
        client.get(f"key{i}")
        client.get(f"absent{i}")
        with pytest.raises(redis.ResponseError):
            client.incr(f"key{i}")
        client.pexpire(f"key{i}", 20)

    def total(field):
        return sum(node.info("stats")[field] for node in common_ring)

    wait_for(lambda: total("expired_keys") == 300)
    for field in ("primary_expired_keys", "keyspace_hits", "keyspace_misses",
                  "total_error_replies"):
        assert total(field) == 100, field
    assert sum(node.info("commandstats").get("cmdstat_set", {}).get("calls", 0)
               for node in common_ring) == 100
    assert not re.search("redis_(expired|evicted)_keys",
                         (TOP / "utils/monitoring/dashboard.json").read_text())


def fill(client):
    """Write until the ring refuses, and return the error."""
    for i in range(100000):
        try:
            client.set(f"key{i}", os.urandom(60000))
        except redis.ResponseError as error:
            return str(error)


@pytest.mark.full
def test_config_set_of_the_policy_cures_a_full_ring(start_ring):
    ring = start_ring(5, *FULL)
    client = ring[0].client()
    assert re.search(r"> 'maxmemory'\. Full: node \d", fill(client))
    client.config_set("maxmemory-policy", "allkeys-lru")
    for node in ring:
        assert node.info()["maxmemory_policy"] == "allkeys-lru"
    for i in range(1000):
        wait_for(lambda: client.set(f"new{i}", os.urandom(20000)))

    def total(field):
        return sum(node.info("stats")[field] for node in ring)

    wait_for(lambda: total("evicted_keys") ==
             3 * total("primary_evicted_keys") > 0)


@pytest.mark.full
@pytest.mark.parametrize("at, limit", [(0, "1gb"), (1, "1gb"), (2, "0")])
def test_a_raised_maxmemory_admits_the_next_write(start_ring, at, limit):
    ring = start_ring(3)
    client = ring[at].client()

    def is_refused():
        try:
            return not client.set("key", 1)
        except redis.ResponseError as error:
            return "maxmemory" in str(error)

    client.config_set("maxmemory", "1mb")
    time.sleep(3)  # gossip reports that all owners are full
    for node in ring:  # a raise of one node leaves the others protected
        node.here("CONFIG", "SET", "maxmemory", "1gb")
        assert is_refused()
        node.here("CONFIG", "SET", "maxmemory", "1mb")
    time.sleep(2)  # a node may have withdrawn its report meanwhile
    client.config_set("maxmemory", limit)
    for node in ring:
        assert node.client().set("key", 1)


@pytest.mark.full
def test_config_set_of_the_same_policy_changes_nothing(start_ring):
    ring = start_ring(3, "--maxmemory-policy", "volatile-lru")
    client = ring[0].client()

    def is_refused():
        batch = client.pipeline(transaction=False)
        for i in range(50):
            batch.set(f"key{i}", 1)
        return True not in batch.execute(raise_on_error=False)

    def saved(name):
        return re.findall(rb"config:%s [ -~]+" % name, b"".join(
            path.read_bytes() for path in ring[0].dir.glob("*members")))

    ring[2].here("CONFIG", "SET", "maxmemory", "1mb")
    wait_for(is_refused)
    client.config_set("maxmemory-policy", "volatile-lru")
    assert is_refused()
    wait_for(lambda: saved(b"maxmemory-policy"))
    first = saved(b"maxmemory-policy")
    client.config_set("maxmemory-policy", "volatile-lru")
    client.config_set("import-mode", "no")
    wait_for(lambda: saved(b"import-mode"))
    assert saved(b"maxmemory-policy") == first


@pytest.mark.full
def test_the_rings_policy_overrides_the_command_line(start_ring):
    ring = start_ring(2, "--maxmemory-policy", "volatile-ttl")
    ring[0].call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    ring[0].restart()
    assert ring[0].info()["maxmemory_policy"] == "allkeys-lru"
    assert ("maxmemory-policy 'allkeys-lru' overrides this node's "
            "'volatile-ttl'") in ring[0].log()
    ring.wait_healthy()
    assert ring[0].ctl("config", "unset", "maxmemory-policy").returncode == 0
    ring[0].restart()
    assert ring[0].info()["maxmemory_policy"] == "volatile-ttl"


def test_a_single_server_forgets_config_set_of_the_policy(start_node):
    node = start_node()
    node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    node.restart()
    assert node.info()["maxmemory_policy"] == "noeviction"


@pytest.mark.full
def test_the_policy_is_ring_wide_and_maxmemory_is_not(make_ring, tmp_path):
    ring, file = make_ring(3), tmp_path / "kula.conf"
    file.write_text("")
    ring[2].options += ["--include", file]
    ring.start()
    file.write_text("maxmemory-policy allkeys-lru\n")
    ring[2].process.send_signal(signal.SIGHUP)
    wait_for(lambda: "another maxmemory-policy" in
             ring[0].ctl("status").stdout)
    ring[1].call("CONFIG", "SET", "maxmemory-policy", "volatile-ttl")
    for node in ring:
        assert node.info()["maxmemory_policy"] == "volatile-ttl"
    file.write_text("maxmemory-policy allkeys-lfu\n")
    ring[2].process.send_signal(signal.SIGHUP)
    wait_for(lambda: "overrides the configured 'allkeys-lfu'" in ring[2].log())
    assert ring[2].info()["maxmemory_policy"] == "volatile-ttl"
    ring[1].here("CONFIG", "SET", "maxmemory", "1mb")
    number = next(member["number"] for member in
                  map(pairs, ring[1].call("KULA.NODES")) if member["self"])

    def error():
        with pytest.raises(redis.ResponseError) as refusal:
            ring[1].call("SET", "key", "value")
        return str(refusal.value)

    wait_for(lambda: f"'maxmemory'. Full: node {number}" in error())


@pytest.mark.ci
def test_status_warns_of_settings_that_differ(start_ring):
    ring = start_ring(2, "--maxmemory", "1gb")

    def warnings():
        findings = json.loads(ring[0].ctl("status", "--json").stdout)
        return [finding["text"] for finding in findings["findings"]
                if "differ" in finding["text"]]

    ring[1].here("CONFIG", "SET", "maxmemory", "1000mb")
    assert warnings() == []
    ring[1].here("CONFIG", "SET", "maxmemory", "2gb", "timeout", 300)
    assert re.search(r"differ in (maxmemory, timeout|timeout, maxmemory)\.",
                     warnings()[0])
    ring.wait_healthy()


@pytest.mark.skipif(not shutil.which("redis-cli"), reason="needs redis-cli")
@pytest.mark.parametrize("size", [1, pytest.param(5, marks=pytest.mark.full)])
def test_redis_cli_ranks_hot_keys(start_node, start_ring, size):
    options = "--maxmemory-policy", "allkeys-lfu"
    nodes = start_ring(size, *options) if size > 1 else [start_node(*options)]
    client = nodes[0].client()
    reads = {"first": 3000, "second": 600, "third": 100,
             **{f"warm{i}": 8 for i in range(40)}}
    for key, count in reads.items():
        client.set(key, 1)
        for _ in range(count):
            client.get(key)
    for node in nodes:
        output = run("redis-cli", "-p", node.port, "--hotkeys").stdout
        assert re.findall(r'counter: \d+\s+keyname: "?(\w+)', output)[:3] == [
            "first", "second", "third"], output
