"""A prefix rule's n, with real memory, snapshots and commit logs."""

import base64
import hashlib
import shutil

import pytest

from harness import wait_for
from resident import await_maxmemory

pytestmark = pytest.mark.full

KEYS = [f"page:{i}" for i in range(3000)]


def value_of(key):
    """4,000 bytes that compression cannot shorten."""
    data = hashlib.shake_128(key.encode()).digest(3000)
    return base64.b64encode(data).decode()


def fill(node, keys):
    pipeline = node.client().pipeline(transaction=False)
    for key in keys:
        pipeline.set(key, value_of(key))
        if len(pipeline) == 100:
            pipeline.execute()
    pipeline.execute()


def forms(node, keys=KEYS):
    pipeline = node.client().pipeline(transaction=False)
    for key in keys:
        pipeline.execute_command("KULA.LOCAL", key)
    return [reply and reply[2] for reply in pipeline.execute()]


def stubs(ring):
    return sum(forms(node).count("stub") for node in ring)


def data_bytes(ring):
    return sum(node.info("memory")["used_memory_dataset"] for node in ring)


def thin(ring):
    ring[0].call("KULA.PREFIX", "SET", "page:", "n", 1)
    wait_for(lambda: stubs(ring) == 2 * len(KEYS), "stubs")


def test_memory_is_saved_and_a_holder_loses_only_its_values(start_ring):
    ring = start_ring(5)
    others = [f"other:{i}" for i in range(100)]
    fill(ring[0], KEYS + others)
    before = data_bytes(ring)
    thin(ring)
    wait_for(lambda: data_bytes(ring) < before / 2, "less memory")
    expected = [None if form == "string" else value_of(key)
                for key, form in zip(KEYS, forms(ring[4]))]
    assert 0 < expected.count(None) < len(KEYS) / 3
    ring[4].kill()
    ring.start()
    assert ring[1].call("MGET", *KEYS) == expected
    assert ring[2].call("MGET", *others) == list(map(value_of, others))
    assert ring[3].call("DBSIZE") == len(KEYS + others) - expected.count(None)


def test_snapshots_with_stubs_restore_every_value(start_ring):
    ring = start_ring(3, "--save", "")
    fill(ring[0], KEYS)
    thin(ring)
    for node in ring:
        node.call("SAVE")
    assert stubs(ring) == 2 * len(KEYS)
    for node in ring:
        node.kill()
        shutil.copytree(node.dir / "snapshot", node.dir / "appendonlydir")
        node.options += ["--appendonly", "yes"]
    ring.start()
    wait_for(lambda: stubs(ring) == 0, "a node with a log to keep all values")
    assert ring[1].call("MGET", *KEYS) == list(map(value_of, KEYS))


def test_the_primary_evicts_for_the_holders(start_ring):
    limit = 80 << 20
    ring = start_ring(3, "--maxmemory", limit,
                      "--maxmemory-policy", "allkeys-lru")
    ring[0].call("KULA.PREFIX", "SET", "page:", "n", 1)
    for first in range(0, 52000, 4000):
        keys = [f"page:{i}" for i in range(first, first + 4000)]
        fill(ring[0], keys)
        wait_for(lambda: sum(forms(node, keys).count("string")
                             for node in ring) <= len(keys), "stubs")
    assert ring[0].info("stats")["evicted_keys"] > 0
    assert ring[0].call("DBSIZE") > limit / 4000
    for node in ring:
        await_maxmemory(node)
