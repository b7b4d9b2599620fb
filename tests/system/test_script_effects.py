"""What scripts and transactions buffer, and what other clients see of them."""

import re
from pathlib import Path

import pytest
import redis

from harness import wait_for

LIMITS = ("--maxmemory", "100mb", "--script-max-memory", "16mb",
          "--client-query-buffer-limit", "8mb")
TOO_LARGE = "effects exceed script-max-memory"


def loop(body, times=4000):
    return ("local v = string.rep('x', 100000) "
            f"for i = 1, {times} do {body} end return 1")


def peak_megabytes(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024


@pytest.fixture(params=["memory", "log", "ring"])
def nodes(request, start_node, start_ring):
    if request.param == "ring":
        started = start_ring(4, *LIMITS)
    else:
        started = [start_node(*LIMITS, "--appendonly",
                              "yes" if request.param == "log" else "no")]
    yield started
    assert max(map(peak_megabytes, started)) <= 100 + 16 + 8


def test_effects_stay_within_the_limits(nodes):
    client = nodes[0].client()
    assert client.eval(loop("redis.call('SET', KEYS[1], v .. i)"), 1, "k") == 1
    assert client.getrange("k", 100000, -1) == "4000"
    assert client.eval(loop("redis.call('PUBLISH', 'nobody', v)"), 0) == 1

    client.set("k", "kept")
    subscriber = nodes[-1].client().pubsub()
    subscriber.subscribe("somebody")
    assert subscriber.get_message(timeout=90)["type"] == "subscribe"
    for body in ("redis.call('SET', 'new' .. i, v)",
                 "redis.call('RPUSH', 'list', v)",
                 "redis.call('SETRANGE', 'new' .. i, 1000000, 'x')",
                 "redis.call('PUBLISH', 'somebody', v)"):
        with pytest.raises(redis.ResponseError, match=TOO_LARGE):
            client.eval("redis.call('DEL', KEYS[1]) " + loop(body), 1, "k")
        assert client.keys() == ["k"] and client.get("k") == "kept"
    client.publish("somebody", "first")
    assert subscriber.get_message(timeout=90)["data"] == "first"


@pytest.mark.parametrize("count", [1, 4])
def test_a_transaction_cannot_grow_far_beyond_maxmemory(start_ring, count):
    ring = start_ring(count, *LIMITS, "--maxmemory", "40mb")
    pipeline = ring[0].client().pipeline()
    pipeline.set("{a}source", "x" * 1000000)
    for i in range(600):
        pipeline.copy("{a}source", f"{{a}}{i}")
    replies = pipeline.execute(raise_on_error=False)
    assert 20 < replies.count(True) < 100
    assert "maxmemory" in str(replies[-1])


def test_dropping_overwritten_writes_changes_no_result(start_ring):
    """The padding makes the coordinator compact its steps several times."""
    script = """
    local padding = string.rep('x', 200000)
    for i = 1, 40 do
      redis.call('SET', 'padding', padding)
      redis.call('SET', 'a', i)
      redis.call('COPY', 'a', 'copy' .. i)
      redis.call('MSET', 'b', i, 'c', i)
      redis.call('INCRBY', 'b', 100)
      redis.pcall('SET', 'c', 'refused', 'EX', -1)
      redis.call('RPUSH', 'from', i)
      redis.call('LMOVE', 'from', 'to', 'LEFT', 'RIGHT')
      if i == 30 then redis.call('DEL', 'to') end
    end
    for i = 1, 20 do redis.call('SET', 'padding', padding) end"""
    ring = start_ring(5)
    client = ring[0].client()
    client.eval(script, 0)
    assert client.mget("a", "b", "c") == ["40", "140", "40"]
    assert client.mget(f"copy{i}" for i in range(1, 41)) == \
        [str(i) for i in range(1, 41)]
    assert client.lrange("to", 0, -1) == [str(i) for i in range(31, 41)]
    assert not client.exists("from")


def test_a_value_above_the_limit_can_still_be_moved(start_ring):
    ring = start_ring(4, "--script-max-memory", "1mb", "--appendonly", "yes")
    client = ring[0].client()
    client.set("old", "x" * 3000000)
    client.eval("redis.call('RENAME', KEYS[1], KEYS[2]) "
                "redis.call('EXPIRE', KEYS[2], 1000)", 2, "old", "new")
    assert client.strlen("new") == 3000000 and client.ttl("new") > 0


def test_a_loop_of_scan_and_del_lets_go_of_the_keys_behind_it(start_node):
    """Locking them again after each SCAN would take quadratic time."""
    node = start_node("--busy-reply-threshold", 100)
    client = node.client()
    client.mset({f"page:{i}": i for i in range(3000)})
    script = """
    local cursor = '0'
    repeat
      local page = redis.call('SCAN', cursor, 'MATCH', 'page:*')
      cursor = page[1]
      for _, key in ipairs(page[2]) do redis.call('DEL', key) end
    until cursor == '0'
    redis.call('SET', KEYS[1], 1)
    redis.call('DBSIZE')
    while true do end"""
    runner = node.client().connection
    runner.send_command("EVAL", script, 1, "declared")
    wait_for(lambda: client.keys() == ["declared"], "the deletions")
    assert client.mget(f"page:{i}" for i in range(3000)) == [None] * 3000
    with pytest.raises(redis.ResponseError, match="BUSY"):
        client.get("declared")


def test_monitor_shows_the_commands_of_scripts_on_any_node(start_ring):
    ring = start_ring(4)
    client = ring[0].client()
    script = "redis.call('SET', KEYS[1], ARGV[1])"
    with ring[0].client(single_connection_client=False).monitor() as monitor:
        for i in range(16):
            if i % 2:
                client.eval(script, 1, f"key{i}", i)
            else:
                client.pipeline().eval(script, 1, f"key{i}", i).execute()
            seen = wait_for(lambda: (line := monitor.next_command())[
                "client_type"] == "lua" and line["command"].endswith(f" {i}")
                and line)
            assert seen["command"] == f"SET key{i} {i}"
