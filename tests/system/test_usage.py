"""HOTKEYS and the load metrics of CLUSTER SLOT-STATS."""

import pytest
import redis

from harness import pairs, wait_for
from ports import free_port
from redis_peer import connect

SLOT_OF_A = 15495
GET_BYTES = len(b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n")
SET_BYTES = len(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n")


def report(run):
    return pairs(run("HOTKEYS", "GET")[0])


def cluster_client(node, port):
    client = redis.Redis("127.0.0.1", port, single_connection_client=True)
    client.response_callbacks.clear()
    node.clients.append(client)
    return client.execute_command


@pytest.mark.parametrize("size", [1, pytest.param(4, marks=pytest.mark.full)])
def test_hotkeys_ranks_by_time_and_traffic(start_node, start_ring, size):
    client = connect(start_ring(size)[0] if size > 1 else start_node())
    run = client.execute_command
    keys = "abcdefgh"
    for index, key in enumerate(keys):
        run("SET", key, "x" * (100 + index))
    assert run("HOTKEYS", "GET") is run("HOTKEYS", "STOP") is None
    run("HOTKEYS", "START", "METRICS", 2, "CPU", "NET", "COUNT", 8)
    for refused in ["RESET"], ["START", "METRICS", 1, "CPU"]:
        with pytest.raises(redis.ResponseError, match="in progress"):
            run("HOTKEYS", *refused)
    for key in keys * 3:
        run("GET", key)
    assert report(run)[b"by-net-bytes"] == [
        word for index in range(7, -1, -1)
        for word in (keys[index].encode(), 3 * (GET_BYTES + 108 + index))]
    for malformed in ["GET"], ["NOSUCH", "a"], ["MSETEX", 9, "a", 1]:
        with pytest.raises(redis.ResponseError):
            run(*malformed)
    run("EVAL", "for i = 1, 1e6 do end", 1, "slow")
    assert run("HOTKEYS", "STOP") == b"OK"
    stopped = report(run)
    times = pairs(stopped[b"by-cpu-time-us"])
    assert 0 < times[b"slow"] <= stopped[b"all-commands-all-slots-us"]
    run("GET", "a")
    assert report(run) == stopped and not stopped[b"tracking-active"]
    assert run("COMMANDLOG", "LEN", "large-reply") == 0
    assert run("HOTKEYS", "RESET") and run("HOTKEYS", "GET") is None


def test_hotkeys_samples_selected_slots_for_a_time(start_node):
    port = free_port()
    run = cluster_client(start_node("--cluster-client-port", port), port)
    run("HOTKEYS", "START", "METRICS", 1, "NET", "SAMPLE", 4,
        "SLOTS", 3, 1, SLOT_OF_A, 2)
    for key in "ab" * 200:
        run("GET", key)
    run("HOTKEYS", "STOP")
    found, each = report(run), GET_BYTES + len(b"$-1\r\n")
    assert found[b"selected-slots"] == [[1, 2], [SLOT_OF_A]]
    assert found[b"net-bytes-all-commands-all-slots"] == 400 * each
    assert found[b"net-bytes-all-commands-selected-slots"] == 200 * each
    assert found[b"by-net-bytes"] == [b"a", found[b"total-net-bytes"]]
    assert 10 * each < found[b"total-net-bytes"] < 100 * each
    assert b"by-cpu-time-us" not in found
    run("HOTKEYS", "START", "METRICS", 1, "CPU", "DURATION", 1)
    wait_for(lambda: not report(run)[b"tracking-active"])


def test_slot_stats_count_time_and_traffic(start_node):
    port = free_port()
    run = cluster_client(start_node("--cluster-client-port", port), port)

    def top(metric):
        (slot, metrics), = run("CLUSTER", "SLOT-STATS", "ORDERBY", metric,
                               "LIMIT", 1)
        return slot, list(pairs(metrics).values())

    run("SET", "a", 1)
    assert top("key-count") == (SLOT_OF_A, [1])
    with pytest.raises(redis.ResponseError, match="Unrecognized"):
        top("cpu-usec")
    run("CONFIG", "SET", "cluster-slot-stats-enabled", "yes")
    for _ in range(100):
        run("SET", "a", 1)
    for metric in "cpu-usec", "network-bytes-in", "network-bytes-out":
        slot, (keys, cpu, *traffic) = top(metric)
        assert (slot, keys, traffic) == (SLOT_OF_A, 1, [100 * SET_BYTES, 500])
        assert cpu > 0
    run("CONFIG", "RESETSTAT")
    assert top("key-count") == (SLOT_OF_A, [1, 0, 0, 0])
