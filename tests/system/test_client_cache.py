"""redis-py's client-side cache, which it allows only from Redis 7.4 on."""

import pytest

from client_table import installed
from harness import run

PROGRAM = """
import sys, time, redis
from redis.cache import CacheConfig

writer = redis.Redis(port=sys.argv[1])
reader = redis.Redis(port=sys.argv[2], protocol=3, cache_config=CacheConfig())


def count_gets():
    return reader.info("commandstats")["cmdstat_get"]["calls"]


for number in range(20):
    key, value = f"key{number % 5}", b"%d" % number
    writer.set(key, value)
    while reader.get(key) != value:
        time.sleep(0.01)
before = count_gets()
assert {reader.get(key) for _ in range(100)} == {value}
assert count_gets() - before < 50
"""


@pytest.mark.release
@pytest.mark.full
def test_redis_py_caches_reads_until_another_node_writes(start_ring):
    ring = start_ring(5)
    done = run(installed("conda") / "bin/python", "-c", PROGRAM, ring[0].port,
               ring[1].port)
    assert done.returncode == 0, done.stderr
