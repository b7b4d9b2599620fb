"""Writes without a quorum of owners, on real processes.

KULA_FORK_SECONDS sets the length of the outage under load.
"""

import os
import time

import pytest

from harness import wait_for
from test_eviction import noise

KEYS = 100
SECONDS = int(os.environ.get("KULA_FORK_SECONDS", 15))
MAXMEMORY = 64 << 20
BATCH = 200


def for_keys(node, command, prefix, *rest):
    pipeline = node.client().pipeline(transaction=False)
    for i in range(KEYS):
        pipeline.execute_command(command, f"{prefix}:{i}", *rest)
    return pipeline.execute(raise_on_error=False)


def write_all(node, *command):
    wait_for(lambda: not any(isinstance(reply, Exception)
                             for reply in for_keys(node, *command)))


def test_later_writes_win_and_locks_stay_exclusive(start_ring):
    ring = start_ring(5, "--quorum-timeout-ms", "1000", "--sloppy-quorum", 2,
                      relay=True)
    ring.partition([ring[3], ring[4]])
    for prefix in ("set", "del"):
        write_all(ring[0], "SET", prefix, "old")
    written = ring[0].client().time()[0]
    wait_for(lambda: ring[4].client().time()[0] > written + 1)
    write_all(ring[4], "SET", "set", "new")
    write_all(ring[4], "DEL", "del")
    grants = [sum(reply is True for reply in replies) for replies in zip(
        for_keys(ring[0], "SET", "lock", "a", "NX"),
        for_keys(ring[4], "SET", "lock", "b", "NX"))]
    assert max(grants) == 1

    ring.heal()
    wait_for(lambda: for_keys(ring[1], "GET", "set") == ["new"] * KEYS)
    wait_for(lambda: for_keys(ring[1], "GET", "del") == [None] * KEYS)


@pytest.mark.full
def test_a_fork_carries_load_at_maxmemory_and_converges(start_ring):
    ring = start_ring(5, "--maxmemory", MAXMEMORY,
                      "--maxmemory-policy", "allkeys-lru")
    for node in ring[3:]:
        node.kill()
    client = ring[0].client()

    def write(batch):
        pipeline = client.pipeline(transaction=False)
        for i in range(BATCH):
            pipeline.set(f"key:{batch}:{i}", f"{batch} {noise(2000)}", ex=3600)
        return all(pipeline.execute())

    wait_for(lambda: write(0))
    batch = peak = 0
    end = time.monotonic() + SECONDS
    while time.monotonic() < end or not ring[0].info("stats")["evicted_keys"]:
        batch += 1
        assert write(batch)
        if batch % 50 == 0:
            peak = max(peak, *(node.info("memory")["used_memory_rss"]
                               for node in ring[:3]))
    print(f"{batch * BATCH} writes; peak memory {peak / MAXMEMORY:.0%}")
    assert peak < 1.5 * MAXMEMORY

    ring.start()
    ring.wait_healthy()
    wait_for(lambda: not any(node.info("ring")["hints_pending_count"]
                             for node in ring))
    keys = [f"key:{batch}:{i}" for i in range(BATCH)]
    values = ring[4].client().mget(keys)
    assert {value.split()[0] for value in values if value} == {str(batch)}
    assert all(node.client().mget(keys) == values for node in ring)
