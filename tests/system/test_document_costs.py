"""The memory, work and traffic of JSON, Bloom filters and sparse bitmaps."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import lasting_ring

MB = 1 << 20


@pytest.fixture(scope="module")
def five(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("costs"), 5,
                      "--appendonly", "yes") as ring:
        yield ring.start()


def logged(ring):
    return sum(node.info("persistence")["aof_current_size"] for node in ring)


def mset(keys, path, value):
    return "JSON.MSET", *(word for key in keys for word in (key, path, value))


def test_built_in_modules_need_no_file(start_node):
    node = start_node("--loadmodule", "/opt/lib/rejson.so",
                      "--loadmodule", "libvalkey_bloom.so", "--loadmodule",
                      "redisbloom.Linux-x86_64.so", "INITIAL_SIZE", "400")
    assert node.call("BF.ADD", "filter", "a") == 1
    assert "arguments are ignored" in node.log()


def test_mset_stays_within_the_budget(start_node):
    node, keys = start_node("--maxmemory", "48mb"), range(10)
    node.call(*mset(keys, "$", json.dumps([0] * 400)))
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        node.call(*mset(keys, "$[*]", json.dumps("a" * 40000)))
    assert node.call("JSON.MGET", *keys, "$[399]") == ["[0]"] * 10


def test_parsing_uses_free_memory_and_gives_it_back(start_node):
    node = start_node("--maxmemory", "96mb", "--script-max-memory", "1mb")
    unclosed = "[x" + "{}," * 150000  # estimated at 40 MB
    for _ in range(4):
        with pytest.raises(redis.ResponseError, match="invalid JSON"):
            node.call("JSON.SET", "doc", "$", unclosed)
    node.call("SETRANGE", "filler", 60 * MB, "x")
    with pytest.raises(redis.ResponseError, match="JSON value.*maxmemory"):
        node.call("JSON.SET", "doc", "$", unclosed)


def test_parsers_wait_for_each_other(start_node):
    node = start_node("--maxmemory", "96mb", "--script-max-memory", "1mb",
                      "--io-threads", 4)
    node.call("SETRANGE", "filler", 20 * MB, "x")
    text = "{" + '"a":{},' * 110000 + '"b":1}'  # estimated at 40 MB
    clients = [node.client() for _ in range(8)]
    with ThreadPoolExecutor(len(clients)) as pool:
        assert all(pool.map(
            lambda i: clients[i].execute_command("JSON.SET", i, "$", text),
            range(len(clients))))


def test_a_full_cache_takes_a_large_document(start_node):
    node = start_node("--maxmemory", "64mb",
                      "--maxmemory-policy", "allkeys-lru")
    for key in range(80):
        node.call("SET", key, os.urandom(MB))
    assert node.info()["evicted_keys"] > 0
    text = json.dumps([{"id": i, "name": "a"} for i in range(42000)])
    assert node.call("JSON.SET", "doc", "$", text)


def test_a_small_change_needs_no_budget(start_node):
    node = start_node("--maxmemory", "48mb")
    node.call("JSON.SET", "doc", "$", "[1,2]")
    batch = node.client().pipeline()
    for key in range(4):
        batch.setrange(key, 20 * MB, "x")
    batch.execute_command("JSON.SET", "doc", "$[*]", 3)
    assert batch.execute()[-1]


def test_merge_counts_matches_times_members(start_node):
    node = start_node()
    node.call("JSON.SET", "doc", "$", json.dumps([{}] * 2000))
    patch = {"kept": 1, **{f"m{i}": None for i in range(2000)}}
    with pytest.raises(redis.ResponseError, match="too much work"):
        node.call("JSON.MERGE", "doc", "$[*]", json.dumps(patch))
    assert node.call("JSON.GET", "doc", "$..kept") == "[]"
    assert node.call("JSON.MERGE", "doc", "$[:9]", json.dumps(patch))
    assert node.call("JSON.MERGE", "doc", "$[*]", '{"a":1,"b":null}')


def test_patterns_pay_for_failed_items(start_node):
    node = start_node()
    node.call("JSON.SET", "doc", "$", json.dumps([("a" * 5999 + " ") * 3]))
    for pattern in "[a-z]{6000}", "(?<=b.{9000})a", r"(?i)^(a++ a).*?\1b?$":
        with pytest.raises(redis.ResponseError, match="too much work"):
            node.call("JSON.GET", "doc", f"$[?(@ =~ {json.dumps(pattern)})]")


def test_ordinary_patterns_are_not_refused(start_node):
    node, texts = start_node(), ["a plain cotton shirt" * 25] * 1000
    texts[7] += " in blue"
    node.call("JSON.SET", "doc", "$", json.dumps(texts))
    for pattern in ".*(red|blue).*", "(?i).*(red|pink|cyan|[b-e]{3}|blue).*":
        assert node.call("JSON.STRLEN", "doc",
                         f'$[?(@ =~ "{pattern}")]') == [508]


@pytest.mark.ci
def test_mset_across_primaries_is_small_and_atomic(five):
    node, keys = five[0], [f"product:{i}" for i in range(12)]
    client = node.client()
    for key in keys:
        client.json().set(key, "$", {"n": 1, "text": "x" * 100000})
    client.execute_command("WAIT", 2, 0)
    before = logged(five)
    node.call(*mset(keys, "$.n", 2))
    assert logged(five) - before < 100000
    failing = mset([*keys, "absent"], "$.n", 3)
    with pytest.raises(redis.ResponseError, match="at the root"):
        node.call(*failing)
    pipe = client.pipeline().incr("runs").execute_command(*failing)
    runs, error = pipe.execute(raise_on_error=False)
    assert runs == 1 and "at the root" in str(error)
    assert client.eval("redis.pcall(unpack(ARGV)) "
                       "return redis.call('INCR', 'runs')", 0, *failing) == 2
    assert node.call("JSON.MGET", *keys, "runs", "absent", "$.n") \
        == ["[2]"] * 12 + [None] * 2


def test_a_transaction_reserves_large_filters(five):
    pipe = five[0].client().pipeline()
    for i in range(6):
        pipe.execute_command("BF.RESERVE", f"seen:{i}", 0.01, 370_000_000)
        pipe.execute_command("BF.ADD", f"seen:{i}", "a")
    pipe.execute()
    for i in range(6):
        assert five[1].call("BF.MEXISTS", f"seen:{i}", "a", "b") == [1, 0]


def test_the_zeros_of_a_bitmap_are_not_sent_or_logged(five):
    client, before = five[0].client(), logged(five)
    client.set("short", 17, ex=1000)
    for key in "bits", "short":
        for offset in 16 * MB, 4 * MB, 32 * MB:
            assert client.setbit(key, offset, 1) == 0
    client.setrange("range", 2 * MB, "x")
    client.execute_command("BITFIELD", "field", "SET", "u8", 16 * MB, 0)
    client.execute_command("WAIT", 2, 0)
    assert logged(five) - before < MB
    for node in five:
        other = node.client()
        assert other.bitcount("bits") == 3
        assert other.getrange("short", 0, 2) == "17\0"
        assert other.ttl("short") > 0
        assert other.strlen("field") == other.strlen("range") == 2 * MB + 1


def test_a_sparse_string_survives_a_restart(start_node):
    node, model = start_node("--appendonly", "yes"), bytearray(3 * MB)
    client = node.client(decode_responses=False)
    client.set("freed", b"\xff" * 3 * MB)
    client.delete("freed")
    for offset in 70000, 4095, MB - 1, 2 * MB + 8192, 0:
        client.setrange("sparse", offset, b"ab")
        model[offset:offset + 2] = b"ab"
    client.setbit("sparse", 24 * MB - 1, 0)
    client.copy("sparse", "copy")
    node.restart()
    client = node.client(decode_responses=False)
    assert all(value == model for value in client.mget("sparse", "copy"))
