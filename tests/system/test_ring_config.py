"""Ring-wide settings: KULA.CONFIG and kula-ctl config."""

import json
import random

import pytest
import redis

from harness import pairs, wait_for

POLICY = "maxmemory-policy"


def config(node, *words, code=0):
    result = node.ctl("--json", "--timeout", 60, "config", *words)
    assert result.returncode == code, result.stdout + result.stderr
    return json.loads(result.stdout)


def value(node, name):
    return node.client().config_get(name)[name]


@pytest.mark.ci
def test_absent_nodes_catch_up_and_one_node_can_differ(start_ring):
    ring = start_ring(3)
    first, second, absent = ring
    config(first, "diff")
    absent.kill()
    changed = config(first, "set", POLICY, "allkeys-lru", "read-quorum", 1,
                     "slowlog-log-slower-than", -1)
    assert sum(node["applied"] for node in changed["nodes"]) == 2
    assert value(second, POLICY) == "allkeys-lru"
    for node in (absent, *ring.add()):
        node.start()
        wait_for(lambda: value(node, POLICY) == "allkeys-lru")
        assert value(node, "read-quorum") == "1"

    slow = "slowlog-log-slower-than"
    second.here("CONFIG", "SET", slow, 5)
    config(first, "set", "slowlog-max-len", 7)
    row, = config(first, "diff", slow, code=1)["settings"]
    assert row["ring_value"] == value(first, slow) == "-1"
    assert value(second, slow) == "5"
    config(first, "set", slow, -1)
    assert value(second, slow) == "-1"


@pytest.mark.ci
def test_unsetting_the_read_quorum_brings_leases_back(start_ring):
    ring = start_ring(3, "--read-quorum", 3)
    config(ring[0], "set", "read-quorum", 1)
    config(ring[0], "unset", "read-quorum")
    ring[2].restart()

    def reads_locally(node):
        before = node.info()["local_reads"]
        for _ in range(20):
            node.call("GET", "key")
        return node.info()["local_reads"] > before

    for node in ring:
        wait_for(lambda: value(node, "read-quorum") == "2")
        wait_for(lambda: reads_locally(node))
    ring[1].call("CONFIG", "SET", "read-quorum", 3)
    wait_for(lambda: value(ring[0], "read-quorum") == "3")


@pytest.mark.ci
def test_values_take_effect_and_apply_before_the_log_loads(start_ring):
    node, = start_ring(1, "--appendonly", "yes", "--maxmemory", "32mb",
                       "--maxmemory-policy", "allkeys-lru")
    config(node, "set", "maxmemory", "200mb", "appendfsync", "no",
           "timeout", 500, "rdbcompression", "no")
    config(node, "unset", "timeout")
    for key in range(50):
        node.call("SET", key, random.randbytes(1000000))
    node.restart()
    assert node.call("DBSIZE") == 50
    assert "maxmemory 200 MiB, port" in node.log()
    assert value(node, "timeout") == "0"


def test_refusals_change_nothing_and_secrets_stay_hidden(start_ring):
    secret = "correct-horse-battery-staple"
    node, = start_ring(1, "--ring-secret", secret, "--masterauth", secret,
                       "--enable-protected-configs", "yes")
    for name, text in [("requirepass", secret), ("dir", node.dir),
                       ("protected-mode", "no"), ("port", 1),
                       ("maxmemory", 512),
                       ("scale-out-command", "true"), ("appendonly", "yes"),
                       ("no-such", 1), (POLICY, "noeviction\nx 1 y")]:
        refusal = config(node, "set", "timeout", 9, name, text, code=8)
        assert name in refusal["error"]
    config(node, "set", "timeout", code=2)
    config(node, "set", "timeout", 9, "--dry-run", code=2)
    with pytest.raises(redis.ResponseError, match="accepts LIST"):
        node.call("KULA.CONFIG", "SET", "timeout")
    listed = pairs(node.call("KULA.CONFIG", "LIST"))
    assert pairs(listed["timeout"]) == {"value": "0", "version": 0}
    shown = node.ctl("config", "get", "*").stdout
    assert "(hidden)" in shown
    assert secret not in f"{shown}{listed}{config(node, 'get', '*')}"
    assert secret.encode() not in (node.dir / "kula.members").read_bytes()
