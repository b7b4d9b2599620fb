"""Memory that collections no longer need is available for other data."""

import os

import pytest

from harness import wait_for

MB = 1024 * 1024


@pytest.mark.full
def test_a_full_cache_shifts_from_hashes_to_lists(start_node):
    def lists_held(hashes):
        node = start_node("--maxmemory", "64mb",
                          "--maxmemory-policy", "allkeys-lru")
        client, held = node.client(), []
        fields = {number: os.urandom(100) for number in range(200)}
        for number in range(hashes):
            client.hset(f"cart:{number}", mapping=fields)
        feeds = [f"feed:{number}" for number in range(300)]
        for feed in feeds:
            for _ in range(20):
                client.rpush(feed, *[os.urandom(1000)] * 20)
            held.append(client.exists(*feeds))
        node.stop()
        return sum(held[150:])

    assert lists_held(4000) >= 0.8 * lists_held(0)


@pytest.mark.full
def test_every_owner_frees_expired_fields(start_ring):
    ring = start_ring(3, "--appendonly", "yes")
    client = ring[0].client()
    fields = {number: os.urandom(2000) for number in range(4000)}
    client.hset("h", mapping={"tenant": "name", **fields})
    ring.wait_healthy()

    def dataset(node):
        return node.info("memory")["used_memory_dataset"]

    wait_for(lambda: all(dataset(node) > 7 * MB for node in ring))
    client.execute_command("HPEXPIRE", "h", 1000, "FIELDS", 4000, *fields)
    ring[2].kill()
    wait_for(lambda: dataset(ring[0]) < 2 * MB, "the first owner to free them")
    ring[2].start()
    ring.wait_healthy()
    for node in ring:
        wait_for(lambda: dataset(node) < 2 * MB, "each owner to free them")
        reader = node.client()
        reader.execute_command("KULA.QUORUM", "R", 1)
        wait_for(lambda: reader.hlen("h") == 1)


@pytest.mark.full
def test_a_large_write_across_sets_leaves_no_buffer(start_ring):
    ring = start_ring(4, "--save", "")

    def allocated():
        return [node.here("INFO", "memory")["allocator_allocated"]
                for node in ring]

    before, client = allocated(), ring[0].client()
    large = {f"{{tag}}{i}": os.urandom(64 * 1024) for i in range(60)}
    client.mset(large | dict.fromkeys(range(20), 1))
    client.flushall()
    wait_for(lambda: all(now - then < 3.75 * MB
                         for now, then in zip(allocated(), before)))
