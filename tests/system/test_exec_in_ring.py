"""An EXEC is judged and counted by its client's node, wherever it runs."""

import pytest
import redis

from redis_py import error_counts

KEYS = [f"exec{number}" for number in range(20)]


def execute(client, *commands):
    pipe = client.pipeline()
    for command in commands:
        pipe.execute_command(*command)
    return pipe.execute(raise_on_error=False)


def test_errors_are_counted_once(common_ring):
    client = common_ring[0].client()
    for node in common_ring:
        node.call("CONFIG RESETSTAT")
    for key in KEYS:
        for last in ["PING"], ["GET", "other"], ["CLIENT SETNAME", "a"]:
            execute(client, ["SET", key, "\r\n-NO error"], ["MGET", key, key],
                    ["LPUSH", key, 1], ["INCR", key], ["DEL", key], last)
    assert error_counts(client) == {"errorstat_WRONGTYPE": 60,
                                    "errorstat_ERR": 60}
    assert client.info("commandstats")["cmdstat_lpush"]["failed_calls"] == 60
    assert not any(node.info("errorstats") for node in common_ring[1:])


def test_replies_leave_together(common_ring):
    client = common_ring[0].client()
    before = client.info("stats")["total_writes_processed"]
    for key in KEYS:
        execute(client, ["SET", key, 1], ["DEL", key])
    writes = client.info("stats")["total_writes_processed"] - before
    assert writes < 1.5 * len(KEYS)


@pytest.mark.full
def test_unequal_numbers_of_databases(start_ring):
    ring = start_ring(3)
    few, = ring.add()
    few.options += ["--databases", 2]
    ring.start()
    for key in KEYS:
        execute(ring[0].client(), ["SELECT", 5], ["SET", key, "high"])
        refusal, _ = execute(few.client(), ["SELECT", 5], ["SET", key, "low"])
        assert isinstance(refusal, redis.ResponseError)
    assert set(ring[0].client(db=5).mget(KEYS)) == {"high"}
    assert set(few.client().mget(KEYS)) == {"low"}

    moves = [["MOVE", key, 6] for key in KEYS]
    assert all(isinstance(reply, redis.ResponseError)
               for reply in execute(few.client(), *moves))
    execute(ring[0].client(), *moves)
    assert set(ring[0].client(db=6).mget(KEYS)) == {"low"}
