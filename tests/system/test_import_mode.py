"""import-mode and CLIENT IMPORT-SOURCE."""

import os

import pytest
import redis

from harness import wait_for
from redis_peer import connect
from test_newer_commands import check

# What a tool sends if it lags behind its source by more than the keys live.
LATE = """
SET n 1 PXAT 5 => OK
INCR n => 2
PEXPIRETIME n => 5
GET n => 2
SET gone x PXAT 5 => OK
RPUSH l a => 1
PEXPIREAT l 5 => 1
RPUSH l b => 2
HSET h f 1 => 1
HPEXPIREAT h 5 FIELDS 1 f => [1]
HINCRBY h f 1 => 2
JSON.SET j $ [1] => OK
PEXPIREAT j 5 => 1
MSETEX 3 x 1 y 2 z 3 PXAT 5 => 1
MGET x y z => [1 2 3]
"""
HIDDEN = """
MGET n gone x y z => [None None None None None]
EXISTS n l j => 0
LLEN l => 0
KEYS n* => []
"""
EXTENDED = """
PERSIST n => 1
PERSIST l => 1
PERSIST j => 1
HPERSIST h FIELDS 1 f => [1]
RENAME x renamed => OK
PERSIST renamed => 1
"""
RESULT = """
MGET n renamed gone y => [2 1 None None]
LRANGE l 0 -1 => [a b]
HGET h f => 2
JSON.GET j => [1]
"""


def set_mode(nodes, value):
    """Set it on one node, and wait until it has its effect on all."""
    nodes[0].call("CONFIG", "SET", "import-mode", value)
    for node in nodes:
        wait_for(lambda: node.client().config_get("import-mode")
                 == {"import-mode": value})
    run = connect(nodes[0]).execute_command
    wait_for(lambda: run("SET", "probe", 1, "PXAT", 5)
             and run("DEL", "probe") == (value == "yes"))


def importer(node):
    client = connect(node)
    check([client], "CLIENT IMPORT-SOURCE ON => OK")
    return client


@pytest.mark.parametrize("size", [1, pytest.param(4, marks=pytest.mark.full)])
def test_late_commands_find_their_keys(start_node, start_ring, size):
    options = "--appendonly", "yes"
    nodes = (start_ring(size, *options) if size > 1
             else [start_node(*options, "--import-mode", "yes")])
    set_mode(nodes, "no")
    check([connect(nodes[0])], "CLIENT IMPORT-SOURCE ON => -not in import")
    set_mode(nodes, "yes")
    source = importer(nodes[0])
    assert b" flags=I " in source.execute_command("CLIENT", "INFO")
    check([source], LATE)
    for node in nodes:
        check([connect(node)], HIDDEN)
    nodes[0].restart()
    if size > 1:
        nodes.wait_healthy()
        nodes[1].kill()
    check([importer(nodes[0])], EXTENDED)
    live = [node for node in nodes if node.is_running()]
    set_mode(live, "no")
    for node in live:
        check([connect(node)], RESULT)
    wait_for(lambda: nodes[0].call("DBSIZE") == 5)


def test_nothing_is_evicted(start_node):
    node = start_node("--maxmemory", "32mb", "--maxmemory-policy",
                      "allkeys-lru", "--import-mode", "yes")
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for i in range(100):
            node.call("SET", i, os.urandom(1 << 20))
    assert node.info("stats")["evicted_keys"] == 0
    node.call("CONFIG", "SET", "import-mode", "no")
    for i in range(100, 110):
        node.call("SET", i, os.urandom(1 << 20))
    assert node.info("stats")["evicted_keys"] > 0
