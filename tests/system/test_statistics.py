"""What INFO, SLOWLOG and SCAN report, alone and in a ring."""

import threading

import pytest
import redis

from harness import pairs, wait_for
from redis_py import error_counts


def calls(node):
    """Return calls and failures, except those of CLIENT, CONFIG and INFO."""
    stats = node.info("commandstats")
    return {name[len("cmdstat_"):]: (row["calls"], row["failed_calls"])
            for name, row in stats.items()
            if not name.startswith(("cmdstat_c", "cmdstat_info"))}


def check_commands_count_where_asked(ring):
    for node in ring:
        node.call("CONFIG SET", "slowlog-log-slower-than", 0)
        node.call("SLOWLOG RESET")
        node.call("CONFIG RESETSTAT")
    client = ring[0].client(client_name="asker")
    client.config_resetstat()  # this thread now has the new threshold
    keys = [f"key{number}" for number in range(20)]
    for key in keys:
        client.set(key, "text")
        client.get(key)
        with pytest.raises(redis.ResponseError):
            client.incr(key)
        client.pipeline().append(key, "s").strlen(key).execute()
    client.mget(keys)
    client.pipeline().touch(*keys).exists(*keys).execute()
    client.rename(keys[0], "other")
    client.eval("return 1", 2, *keys[:2])
    client.dbsize()
    client.delete("other", *keys)

    assert calls(ring[0]) == {
        **dict.fromkeys(["set", "get", "append", "strlen"], (20, 0)),
        **dict.fromkeys(["multi", "exec"], (21, 0)),
        **dict.fromkeys(["mget", "touch", "exists", "rename", "eval", "dbsize",
                         "del"], (1, 0)),
        "incrby": (20, 20)}
    assert error_counts(ring[0]) == {"errorstat_ERR": 20}
    log = ring[0].call("SLOWLOG", "GET", -1)
    assert {(entry[3][1], entry[5]) for entry in log if entry[3][0] == "GET"} \
        >= {(key, "asker") for key in keys[10:]}
    for node in ring[1:]:
        assert calls(node) == {}
        assert {entry[3][0] for entry in node.here("SLOWLOG", "GET", -1)} \
            <= {"CONFIG", "INFO", "KULA.VIEW", "SLOWLOG"}


def check_scan(ring):
    keys = {f"few{number}" for number in range(10)}
    ring[0].client().mset(dict.fromkeys(keys, 1))
    for node in ring:
        cursor, found = node.client().scan()
        assert (cursor, sorted(found)) == (0, sorted(keys))
        assert node.client().scan(match="*7") == (0, ["few7"])
    keys |= {f"more{number}" for number in range(8)}
    ring[0].client().mset(dict.fromkeys(keys, 1))
    for node in ring:  # only some nodes have more than a step's worth
        assert sorted(node.client().scan_iter()) == sorted(keys)


def test_a_ring_reports_as_one_server_would(common_ring):
    check_commands_count_where_asked(common_ring)
    check_scan(common_ring)


def test_a_single_node_reports_the_same(start_node):
    nodes = [start_node()]
    check_commands_count_where_asked(nodes)
    check_scan(nodes)


def test_a_restarted_script_counts_its_commands_once(start_node):
    node = start_node("--appendonly", "yes")
    node.call("RPUSH", "a", *["x" * 2000] * 750)
    node.call("EVAL", "redis.call('rename', 'a', 'b')", 2, "a", "b")
    assert node.info()["transaction_restarts"] > 0
    assert calls(node)["eval"] == calls(node)["rename"] == (1, 0)


def test_a_pause_blocks_clients_and_stops_expiry(start_node):
    node = start_node()
    client, writer = node.client(), node.client()
    pipeline = client.pipeline().set("brief", 1, px=20)
    pipeline.client_pause(10**6, all=False).execute()
    thread = threading.Thread(target=writer.set, args=["later", 1])
    thread.start()
    wait_for(lambda: node.info()["blocked_clients"] == 1)
    wait_for(lambda: client.get("brief") is None)
    node.call("DEBUG", "SLEEP", 0.3)  # several rounds of active expiry
    assert (client.dbsize(), node.info()["expired_keys"]) == (1, 0)
    client.client_unpause()
    thread.join()
    wait_for(lambda: node.info()["expired_keys"] == 1)
    assert node.info()["blocked_clients"] == 0


def test_changes_count_from_the_last_save(start_node):
    node = start_node("--appendonly", "yes")

    def changes():
        return node.info("persistence")["rdb_changes_since_last_save"]

    client = node.client()
    client.mset({"a": 1, "b": 2})
    client.get("a")
    client.delete("a", "absent")
    client.expire("b", 1000)
    assert changes() == 4
    client.save()
    assert changes() == 0
    client.rpush("list", 1)
    assert changes() == 1
    node.restart()
    assert changes() == 0


@pytest.mark.full
def test_an_unread_key_has_no_frequency_as_it_ages(start_node):
    client = start_node("--maxmemory-policy", "allkeys-lfu").client()
    client.set("key", "x" * 5000)
    wait_for(lambda: 0 < pairs(client.execute_command(
        "KULA.PREFIXMEMORY"))["bytes"] < 5000, "its compression")
    assert client.object("FREQ", "key") == 0


def test_a_keyless_script_is_timed(common_ring):
    client, script = common_ring[0].client(), "for i = 1, 100000 do end"
    client.config_set("slowlog-log-slower-than", 1)
    client.eval(script, 0)
    log = common_ring[0].call("SLOWLOG", "GET", -1)
    client.config_set("slowlog-log-slower-than", 10000)
    assert ["EVAL", script, "0"] in [entry[3] for entry in log]
