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


@pytest.mark.ci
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


@pytest.mark.parametrize("count", [1, pytest.param(4, marks=pytest.mark.full)])
def test_a_transaction_cannot_grow_far_beyond_maxmemory(start_ring, count):
    ring = start_ring(count, *LIMITS, "--maxmemory", "40mb",
                      "--write-quorum", 1)
    client = ring[0].client()
    client.rpush("{a}list", "kept")
    pipeline = client.pipeline()
    pipeline.lpop("{a}list").set("{a}source", "x" * 1000000)
    for i in range(600):
        pipeline.copy("{a}source", f"{{a}}{i}")
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        pipeline.execute(raise_on_error=False)
    assert ring[-1].call("KEYS", "*") == ["{a}list"]
    assert ring[-1].call("LRANGE", "{a}list", 0, -1) == ["kept"]


@pytest.mark.ci
@pytest.mark.parametrize("extra", ["PING", "INFO", "DBSIZE"])
def test_a_refused_transaction_leaves_nothing_in_the_log(nodes, extra):
    client = nodes[0].client()
    client.set("{a}old", "kept")
    pipeline = client.pipeline()
    pipeline.setrange("{a}old", 0, "lost").execute_command(extra)
    for i in range(600):
        pipeline.setrange(f"{{a}}{i}", 1000000, "x")
    with pytest.raises(redis.ResponseError, match="memory"):
        pipeline.execute(raise_on_error=False)
    client.set("{a}new", 1)
    if nodes[0].info("persistence")["aof_enabled"]:
        nodes[0].kill()
        client = nodes[0].start().client()
    assert sorted(wait_for(client.keys)) == ["{a}new", "{a}old"]
    assert client.get("{a}old") == "kept"


@pytest.mark.parametrize("how", ["SYNC", "ASYNC"])
def test_a_refused_transaction_is_undone_to_its_last_flush(start_node, how):
    node = start_node(*LIMITS, "--maxmemory", "40mb", "--appendonly", "yes")
    client = node.client()

    def refusal(*lines):
        pipeline = client.pipeline()
        for line in lines:
            if line == "grow":
                for _ in range(15):
                    pipeline.setrange(len(pipeline), 1000000, "x")
            else:
                pipeline.execute_command(*line.split())
        with pytest.raises(redis.ResponseError, match="maxmemory") as error:
            pipeline.execute(raise_on_error=False)
        return str(error.value)

    flush, too_much = f"FLUSHDB {how}", ["grow"] * 4
    client.set("old", 1)
    assert "flush" not in refusal(*too_much, flush)
    assert "flush" not in refusal("DEL old", "FLUSHDB bad", *too_much)
    assert client.keys() == ["old"]
    assert "flush" in refusal("INCR old", flush, "SET new 1", *too_much)
    assert client.keys() == []

    # A flush of another database frees nothing, so the limit goes on.
    assert "flush" in refusal(*["grow", "SELECT 1", flush, "SELECT 0"] * 4)
    keys = sorted(client.keys())
    assert len(keys) in (15, 30)
    node.kill()
    assert sorted(wait_for(node.start().client().keys)) == keys


@pytest.mark.ci
@pytest.mark.parametrize("count", [1, 3])
def test_a_transaction_that_ends_compression_is_whole(start_ring, count):
    ring = start_ring(count, "--maxmemory", "40mb")
    client, keys = ring[0].client(), [f"key:{i}" for i in range(300)]
    for key in keys:
        client.set(key, "x" * 200000)
    pipeline = client.pipeline()
    for key in keys:
        pipeline.append(key, "y")
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        pipeline.execute(raise_on_error=False)
    assert {ring[-1].call("STRLEN", key) for key in keys[:3]} == {200000}


def test_dropping_overwritten_writes_changes_no_result(common_ring):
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
    client = common_ring[0].client()
    client.eval(script, 0)
    assert client.mget("a", "b", "c") == ["40", "140", "40"]
    assert client.mget(f"copy{i}" for i in range(1, 41)) == \
        [str(i) for i in range(1, 41)]
    assert client.lrange("to", 0, -1) == [str(i) for i in range(31, 41)]
    assert not client.exists("from")


RANDOM_WRITES = """
local state, replies = tonumber(ARGV[1]), {}
local function below(limit)
  state = state * 16807 % 2147483647
  return state % limit
end
for i = 1, 6000 do
  local n, v = below(5), ('v'):rep(below(1800)) .. i
  local forms = {
    {'HSET', 'h', n, v}, {'HDEL', 'h', n}, {'ZADD', 'z', i / 8, n},
    {'ZINCRBY', 'z', 0.5, n}, {'RPUSH', 'l', v}, {'LTRIM', 'l', -3, -1},
    {'SADD', 's', n}, {'SREM', 's', n}, {'INCRBY', 'c', n}, {'PFADD', 'p', n},
    {'SETRANGE', 't', n, v}, {'PEXPIREAT', 't', 4000000000000 + i},
    {'XADD', 'x', 'MAXLEN', 3, i .. '-1', 'f', v}, {'PERSIST', 't'},
    {'XGROUP', 'CREATE', 'x', 'g', 0}, {'XACK', 'x', 'g', i - n .. '-1'},
    {'XREADGROUP', 'GROUP', 'g', n, 'STREAMS', 'x', '>'},
  }
  local form = forms[below(#forms) + 1]
  if below(1500) == 0 then form = {'LMOVE', 'l', 'm', 'LEFT', 'LEFT'} end
  local reply = redis.pcall(unpack(form))
  replies[i] = type(reply) == 'table' and #reply or tostring(reply)
end
return redis.sha1hex(table.concat(replies, ' '))"""
READ_ALL = ["HGETALL h", "ZRANGE z 0 -1", "ZSCORE z 1", "LRANGE l 0 -1",
            "LRANGE m 0 -1", "SMEMBERS s", "GET c", "PFCOUNT p", "GET t",
            "PEXPIRETIME t", "XRANGE x - +", "XPENDING x g"]


@pytest.mark.full
def test_compacted_scripts_end_as_in_redis(start_ring, start_redis):
    """Without compaction, the script's commands exceed this limit."""
    ring = start_ring(4, "--script-max-memory", "1mb")
    results = []
    for server in (start_redis(), ring[0]):
        client = redis.Redis(port=server.port)
        results.append([client.eval(RANDOM_WRITES, 0, 7)])
        results[-1] += [client.execute_command(*line.split())
                        for line in READ_ALL]
    assert results[0] == results[1]


@pytest.mark.parametrize("count", [1, pytest.param(4, marks=pytest.mark.full)])
def test_many_changes_to_few_keys_evict_nothing(start_ring, count):
    ring = start_ring(count, "--maxmemory", "64mb", "--appendonly", "yes",
                      "--maxmemory-policy", "allkeys-lru")
    client = ring[0].client()
    client.mset({f"cached{i}": i for i in range(1000)})
    client.hset("hash", "old", "kept")
    client.pexpireat("hash", 4000000000000)
    client.eval(loop("""
        redis.call('HSET', 'hash', 'f', v .. i)
        redis.call('INCR', 'counter')
        redis.call('SELECT', 1)
        redis.call('RPUSH', 'queue', v)
        redis.call('LPOP', 'queue')
        redis.call('XADD', 'stream', 'MAXLEN', 2, i .. '-1', 'f', v)
        redis.call('SELECT', 0)""", 700), 0)
    for node in ring:
        node.kill()
    ring.start()
    client, other = ring[0].client(), ring[0].client(db=1)
    assert client.dbsize() == 1002 and client.get("counter") == "700"
    assert client.hgetall("hash") == {"old": "kept", "f": "x" * 100000 + "700"}
    assert client.execute_command("PEXPIRETIME", "hash") == 4000000000000
    assert other.keys() == ["stream"]
    assert [entry[0] for entry in other.xrange("stream")] == ["699-1", "700-1"]


def test_a_transaction_logs_a_rewritten_key_once(start_node):
    node = start_node(*LIMITS, "--appendonly", "yes")
    pipeline = node.client().pipeline()
    pipeline.set("source", "x" * 500000).set("early", 1)
    for i in range(1000):
        pipeline.copy("source", "copy", replace=True).incr("counter")
        if i % 100 == 0:
            pipeline.pexpireat("copy", 4000000000000).rpush("list", i)
    pipeline.pexpireat("copy", 4000000000001).delete("early").execute()
    assert peak_megabytes(node) <= 100 + 16 + 8
    client = node.restart().client()
    assert sorted(client.keys()) == ["copy", "counter", "list", "source"]
    assert client.get("counter") == "1000" and client.llen("list") == 10
    assert client.get("copy") == "x" * 500000
    assert client.execute_command("PEXPIRETIME", "copy") == 4000000000001


@pytest.mark.ci
def test_the_limit_never_refuses_only_a_part_of_a_commit(start_ring):
    ring = start_ring(4, "--appendonly", "yes", "--script-max-memory", "1mb",
                      "--client-query-buffer-limit", "1mb")
    client = ring[0].client()
    client.set("{a}source", "x" * 10000)
    pipeline = client.pipeline()
    for i in range(400):
        pipeline.set(f"other{i % 20}", i).copy("{a}source", f"{{a}}{i}")
    assert all(pipeline.execute())
    assert client.dbsize() == 421


def test_a_message_reaches_who_subscribes_before_the_commit(start_node):
    node = start_node()
    runner = node.client().connection
    runner.send_command(
        "EVAL", "redis.call('PUBLISH', 'done', 'yes') "
        "while redis.call('PUBSUB', 'NUMSUB', 'done')[2] == 0 do end", 0)
    wait_for(lambda: node.info("stats")["busy_scripts"], "the script")
    subscriber = node.client().pubsub()
    subscriber.subscribe("done")
    assert subscriber.get_message(timeout=90)["type"] == "subscribe"
    assert subscriber.get_message(timeout=90)["data"] == "yes"


@pytest.mark.ci
def test_a_value_above_the_limit_can_still_be_moved(start_ring):
    ring = start_ring(4, "--script-max-memory", "1mb", "--appendonly", "yes")
    client = ring[0].client()
    client.set("old", "x" * 3000000)
    client.eval("redis.call('RENAME', KEYS[1], KEYS[2]) "
                "redis.call('EXPIRE', KEYS[2], 1000)", 2, "old", "new")
    assert client.strlen("new") == 3000000 and client.ttl("new") > 0


def test_a_long_loop_of_scan_and_del_keeps_other_clients_out(start_node):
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
    while redis.call('DBSIZE') == 0 do end"""
    runner = node.client().connection
    runner.send_command("EVAL", script, 0)

    def is_busy():
        try:
            assert client.exists("page:1", "page:2999") == 2
        except redis.ResponseError as error:
            return "BUSY" in str(error)

    wait_for(is_busy, "the hold")
    # On a slow machine, BUSY comes before the script has committed anything.
    wait_for(lambda: client.info("keyspace").get("db0", {}).get("keys", 0)
             < 3000, "a step")
    assert is_busy()
    with pytest.raises(redis.ResponseError, match="UNKILLABLE"):
        client.script_kill()
    assert client.config_set("script-time-limit", 1)
    with pytest.raises(redis.ResponseError, match="writes remain"):
        runner.read_response()
    assert client.set("other", 1)


def test_a_script_across_sets_can_use_the_clock_and_wait(common_ring):
    script = """
    local start = os.clock()
    for i = 1, 20 do redis.call('SET', 'key' .. i, i) end
    while os.clock() < start + 0.01 do end
    return {redis.call('WAIT', 2, 0), redis.call('WAITAOF', 0, 2, 0)}"""
    assert common_ring[0].client().eval(script, 0) == [0, [0, 0]]


def test_monitor_shows_the_commands_of_scripts_on_any_node(common_ring):
    client = common_ring[0].client()
    script = "redis.call('SET', KEYS[1], ARGV[1])"
    watcher = common_ring[0].client(single_connection_client=False)
    with watcher.monitor() as monitor:
        for i in range(16):
            if i % 2:
                client.eval(script, 1, f"key{i}", i)
            else:
                client.pipeline().eval(script, 1, f"key{i}", i).execute()
            seen = wait_for(lambda: (line := monitor.next_command())[
                "client_type"] == "lua" and line["command"].endswith(f" {i}")
                and line)
            assert seen["command"] == f"SET key{i} {i}"
