"""Search where most values are on disk, and the rows fill memory."""

import random
import struct

import pytest

from harness import wait_for

DIMENSIONS, WRITES = 1536, 16_000


@pytest.mark.full
def test_rows_that_fill_memory_evict_keys_on_disk(start_node):
    node = start_node("--maxmemory", "40mb", "--disk-max-bytes", "1gb",
                      "--appendonly", "yes",
                      "--maxmemory-policy", "allkeys-lru")
    node.call("FT.CREATE", "i", "SCHEMA", "v", "VECTOR", "FLAT", 6, "TYPE",
              "FLOAT32", "DIM", DIMENSIONS, "DISTANCE_METRIC", "L2")
    chance = random.Random(1)
    rest = struct.pack(f"<{DIMENSIONS - 4}f", *[0.01] * (DIMENSIONS - 4))
    heads = [struct.pack("<4f", *(chance.gauss(0, 1) for _ in range(4)))
             for _ in range(WRITES)]
    client = node.client()
    for first in range(0, WRITES, 100):
        pipeline = client.pipeline(transaction=False)
        for number in range(first, first + 100):
            pipeline.hset(str(number), "v", heads[number] + rest)
        pipeline.execute()
    info = node.info()
    assert info["evicted_keys"] > 0
    assert info["disk_only_keys"] > WRITES / 3

    def check():
        kept = [int(key) for key in node.call("KEYS", "*")]
        for number in chance.sample(kept, 3):
            reply = node.call("FT.SEARCH", "i", "*=>[KNN 1 @v $q]",
                              "NOCONTENT",
                              "PARAMS", 2, "q", heads[number] + rest)
            assert reply == [1, str(number)] or not node.call("EXISTS", number)

    check()
    node.restart()
    check()
    wait_for(lambda: node.info()["search_rows"] == node.call("DBSIZE"))
    check()
