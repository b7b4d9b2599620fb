"""maxmemory-policy for a prefix or a database."""

import base64
import hashlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import SERVER, TIMEOUT, pairs, run, wait_for
from test_applications import application, require

MB = 1024 * 1024
LIMIT = 64 * MB
VALUE_BYTES = 16000
FILLS = LIMIT // VALUE_BYTES
POLICY = "maxmemory-policy"
CACHE = ("--maxmemory", LIMIT, "--maxmemory-policy", "allkeys-lru")


def value_of(key):
    """Return text that compression cannot shorten."""
    data = hashlib.shake_128(str(key).encode()).digest(VALUE_BYTES * 3 // 4)
    return base64.b64encode(data).decode()


def write(client, prefix, count, **options):
    keys = [f"{prefix}{i}" for i in range(count)]
    for first in range(0, count, 20):
        pipeline = client.pipeline(transaction=False)
        for key in keys[first:first + 20]:
            pipeline.set(key, value_of(key), **options)
        pipeline.execute()
    return keys


def refused(text):
    return pytest.raises(redis.ResponseError, match=text)


@pytest.mark.ci
def test_rules_protect_existing_keys(start_node):
    node = start_node(*CACHE)
    cache, queue = node.client(), node.client(db=1)
    jobs, others = write(cache, "bull:q:", 200), write(queue, "job", 200)
    node.call("KULA.PREFIX", "SET", "bull:", POLICY, "noeviction")
    node.call("KULA.PREFIX", "SET", "bull:q:", "compression", "no")
    node.call("KULA.DATABASE", "SET", 1, POLICY, "noeviction")
    node.call("KULA.PREFIX", "SET", "page:", POLICY, "allkeys-lru")
    write(queue, "page:", 2 * FILLS)
    assert cache.exists(*jobs) == queue.exists(*others) == 200
    assert cache.info()["maxmemory_policy"] == "allkeys-lru"
    assert queue.info()["maxmemory_policy"] == "noeviction"
    wait_for(lambda: 400 <= node.info()["used_memory_protected"] / VALUE_BYTES
             < 500)
    queue.set("lock", 1, px=1)
    wait_for(lambda: node.info()["expired_keys"] == 1)

    with refused("maxmemory"):
        write(queue, "job", FILLS)
    assert queue.keys("page:*") == []
    node.call("KULA.DATABASE", "DEL", 1)
    write(cache, "any", 500)
    assert cache.exists(*jobs) == 200


def test_import_mode_suspends_rules(start_node):
    node = start_node("--maxmemory", LIMIT, "--import-mode", "yes",
                      "--eviction-policy-prefix", "page:", "allkeys-lru")
    with refused("maxmemory"):
        write(node.client(), "page:", FILLS)
    assert node.info()["evicted_keys"] == 0
    node.call("CONFIG", "SET", "import-mode", "no")
    write(node.client(), "page:", FILLS)


@pytest.mark.sanitize
def test_commands_override_the_file_and_survive_restarts(start_node):
    node = start_node("--eviction-policy-prefix", "a:", "volatile-ttl",
                      "--eviction-policy-prefix", "b:", "noeviction",
                      "--eviction-policy-database", 2, "allkeys-lfu")
    node.call("KULA.PREFIX", "SET", "a:", "w", 1)
    node.call("KULA.PREFIX", "SET", "b:", "r", 1, POLICY, "ALLKEYS-LRU")
    node.call("KULA.PREFIX", "SET", "c c", POLICY, "allkeys-lrm")
    node.call("KULA.DATABASE", "SET", 2, POLICY, "noeviction")
    node.restart()
    assert {name: pairs(rule)[POLICY] for name, rule
            in pairs(node.call("KULA.PREFIX", "LIST")).items()} == {
        "a:": "volatile-ttl", "b:": "allkeys-lru", "c c": "allkeys-lrm"}
    assert "allkeys-lrm" in node.ctl("prefixes").stdout
    assert node.call("KULA.DATABASE", "LIST") == [2, [POLICY, "noeviction"]]
    for command, name, policy in (("KULA.PREFIX", "b:", "noeviction"),
                                  ("KULA.DATABASE", 2, "allkeys-lfu")):
        node.call(command, "DEL", name)
        assert pairs(node.call(command, "GET", name))[POLICY] == policy
        with refused("configuration file"):
            node.call(command, "DEL", name)
    node.call("KULA.PREFIX", "DEL", "c c")
    assert node.call("KULA.DATABASE", "GET", 3) is None

    for command, error in (
            (f"KULA.DATABASE SET 99999 {POLICY} noeviction", "out of range"),
            ("KULA.DATABASE GET -1", "out of range"),
            ("KULA.DATABASE GET x", "not an integer"),
            ("KULA.DATABASE DEL 3", "no rule"),
            ("KULA.DATABASE SET 1 w 2", "syntax"),
            (f"KULA.DATABASE SET 1 {POLICY} lru", "an eviction policy"),
            ("KULA.PREFIX SET x" + f" {POLICY} noeviction" * 2, "only once"),
            (f"KULA.QUORUM {POLICY} noeviction", "accepts only")):
        with refused(error):
            node.call(*command.split())
    assert node.info()["maxmemory_policy_rules"] == 3


@pytest.mark.sanitize
@pytest.mark.parametrize("line, error", [
    ("prefix a:", "needs a policy"), ("prefix a: lru", "one of the following"),
    ('prefix "" noeviction', "1 to 64"), ('prefix "a b" noeviction', "spaces"),
    ("database 99999 noeviction", "a number from 0")])
def test_bad_directives(tmp_path, line, error):
    (tmp_path / "kula.conf").write_text(f"eviction-policy-{line}\n")
    result = run(SERVER, tmp_path / "kula.conf", "--check-config")
    assert result.returncode != 0 and error in result.stdout + result.stderr


@pytest.mark.sanitize
def test_a_pattern_draws_warnings(start_node):
    directive = "--eviction-policy-prefix", "bull:*", "noeviction"
    node = start_node(*directive, "--logfile", "server.log")
    for name in "a*\x1b", "plain:":
        assert node.call("KULA.PREFIX", "SET", name, POLICY,
                         "noeviction") == "OK"
    for text in ((node.dir / "server.log").read_text(),
                 node.ctl("status").stdout, node.ctl("prefixes").stdout,
                 node.ctl("prefixes", "--json").stdout,
                 str(node.call("KULA.PREFIX", "LIST"))):
        assert "rule 'bull:*' matches only" in text
        assert "rule 'a*x1b'" in text.replace("\\", "")
        assert "rule 'plain:'" not in text
    check = run(SERVER, *directive, "--check-config")
    assert check.returncode == 0 and "'bull:*'" in check.stdout + check.stderr


def await_policy(nodes, policy):
    wait_for(lambda: all(
        pairs(node.call("KULA.PREFIX", "GET", "bull:") or []).get(POLICY)
        == policy for node in nodes), f"the policy {policy}", 2 * TIMEOUT)


@pytest.mark.full
def test_one_file_protects_the_ring(make_ring):
    ring = make_ring(3, *CACHE)
    ring[2].options += ["--eviction-policy-prefix", "bull:", "noeviction"]
    ring[1].options += ["--eviction-policy-database", 1, "noeviction",
                        "--eviction-policy-prefix", "bull:", "allkeys-lfu"]
    await_policy(ring.start(), "noeviction")
    assert "different eviction rules" in ring[0].ctl("status").stdout
    cache, queue = ring[0].client(), ring[0].client(db=1)
    jobs, others = write(cache, "bull:", 100), write(queue, "job", 100)
    ring[2].stop()
    write(cache, "page:", 2 * FILLS)
    assert cache.exists(*jobs) == queue.exists(*others) == 100
    cache.flushall()
    for node, policy in (ring[2], "allkeys-lfu"), (ring[1], None):
        node.stop()
        del node.options[-3:]
        await_policy(ring.start(), policy)


@pytest.mark.full
def test_the_rules_of_a_removed_node_end(make_ring):
    ring = make_ring(4)
    ring[3].options += ["--eviction-policy-prefix", "bull:", "noeviction"]
    await_policy(ring.start(), "noeviction")
    assert ring[0].ctl("leave", ring[3].id(), "--yes",
                       "--wait").returncode == 0
    await_policy(ring[:3], None)


@pytest.mark.full
def test_a_full_disk_tier_keeps_protected_keys(start_node):
    node = start_node("--maxmemory", LIMIT, "--disk-max-bytes", 2 * LIMIT,
                      "--appendonly", "yes")
    node.call("KULA.PREFIX", "SET", "page:", POLICY, "allkeys-lru")
    jobs = write(node.client(), "job", 500)
    write(node.client(), "page:", 4 * FILLS)
    assert node.info()["evicted_keys"] > 0
    assert node.restart().call("MGET", *jobs) == [*map(value_of, jobs)]


@pytest.mark.full
def test_a_rule_makes_room_in_a_full_ring(start_ring):
    """At first, one primary has all evictable keys."""
    ring = start_ring(3, "--maxmemory", LIMIT, "--node-timeout-ms", 30000)
    cache, queue = ring[0].client(db=1), ring[1].client()
    jobs = write(queue, "job", FILLS // 4)
    with refused("maxmemory"):
        write(cache, "{page}", 2 * FILLS)
    ring[2].call("KULA.DATABASE", "SET", 1, POLICY, "allkeys-lru")
    for node in ring:
        wait_for(lambda: node.call("KULA.DATABASE", "GET", 1))
    write(cache, "page", FILLS)
    with refused("maxmemory"):
        write(queue, "more", 2 * FILLS)
    wait_for(lambda: cache.dbsize() == 0)
    assert queue.exists(*jobs) == len(jobs)


@pytest.mark.full
def test_queues_share_a_full_ring_with_a_cache(start_ring):
    """Each queue's program checks that every job ran exactly once."""
    require("npm")
    require("ruby-sidekiq")
    ring = start_ring(5, *CACHE)
    for prefix in "bull:", "runs:", "lock:", "stop":
        ring[0].call("KULA.PREFIX", "SET", prefix, POLICY, "noeviction")
    ring[0].call("KULA.DATABASE", "SET", 1, POLICY, "noeviction")
    wait_for(lambda: all(node.info()["maxmemory_policy_rules"] == 5
                         for node in ring))
    clients = {"bullmq": ring[0].client(), "sidekiq": ring[0].client(db=1)}
    # Nobody reads these, so they would be the first to go.
    idle = {"bullmq": write(clients["bullmq"], "lock:", 200, nx=True, ex=9999),
            "sidekiq": write(clients["sidekiq"], "job:", 200)}
    turnovers, done = 0, threading.Event()

    def write_cache():
        nonlocal turnovers
        for turn, client in enumerate(
                itertools.cycle(node.client() for node in ring[:2])):
            write(client, f"page:{turn}:", 200)
            if client.info("stats")["evicted_keys"] > 0:
                turnovers += 200 / client.dbsize()
            if done.wait(0.02):
                return

    def runs():
        return [client.hlen(f"runs:{name}") for name, client in clients.items()]

    def turn_over(total):
        """Wait until the cache has turned over so often, and more jobs ran."""
        before = runs()
        wait_for(lambda: writer.done() or turnovers >= total,
                 "the cache", 4 * TIMEOUT)
        assert not writer.done(), writer.result()
        wait_for(lambda: all(now > then for now, then in zip(runs(), before)))

    with (application("steady-bullmq.js 100", ring[:2], 0, 10),
          application("steady-sidekiq.rb 100", ring[:2], 1, 10),
          ThreadPoolExecutor(1) as pool):
        writer = pool.submit(write_cache)
        try:
            for total, victim in (1, ring[2]), (3, ring[3]):
                turn_over(total)
                victim.kill()
                turn_over(total + 1)
                ring.start()
            ring.add()
            ring.start()
            turn_over(max(10, turnovers + 1))
        finally:
            done.set()
        writer.result()
        for client in clients.values():
            client.set("stop", 1)
    for name, keys in idle.items():
        assert clients[name].exists(*keys) == len(keys)
    assert all(node.info()["evicted_keys"] > 0 for node in ring)
    print(f"{turnovers:.1f} turnovers")


def test_a_limit_without_space_for_keys_is_logged(start_node):
    node = start_node("--maxmemory", 100)
    wait_for(lambda: "maxmemory is 100 bytes" in node.log())
    node.call("CONFIG", "SET", "maxmemory", 200)
    wait_for(lambda: "maxmemory is 200 bytes" in node.log())
    assert node.log().count("raise maxmemory") == 2
