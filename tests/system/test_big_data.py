"""What a disk tier costs when most of the data is cold."""

import random

import pytest
from harness import wait_for

SIZE = 8000


def tier(disk_mb=400):
    return ("--maxmemory", "32mb", "--disk-max-bytes", f"{disk_mb}mb",
            "--appendonly", "yes", "--io-threads", 1)


def value(number, size=SIZE):
    return random.Random(number).randbytes(size)


def connect(node):
    if node.info()["mem_allocator"] == "libc":
        pytest.skip("a sanitizer's memory is not what the server asks for")
    return node.client(decode_responses=False)


def send(client, commands):
    """Run the commands in pipelines. An error reply raises."""
    pipe, replies = client.pipeline(transaction=False), []
    for command in commands:
        if len(pipe.execute_command(*command)) == 50:
            replies += pipe.execute()
    return replies + pipe.execute()


def fill(client, keys):
    send(client, (("SET", key, value(key)) for key in keys))


def by_role(ring):
    """Return the nodes of a ring with one replica set, its primary first."""
    return sorted(ring, key=lambda node: -node.info()["replica_sets_led"])


@pytest.mark.parametrize("disks", [
    (64, 128, 48),
    pytest.param((48, 128, 128), marks=pytest.mark.full),
    pytest.param((48, 48, 48), marks=pytest.mark.full),
    pytest.param((48,) * 5, marks=pytest.mark.full)], ids=str)
def test_a_full_disk_evicts_as_much_as_it_takes_in(make_ring, disks):
    ring = make_ring(len(disks), "--maxmemory-policy", "allkeys-lru",
                     "--ring-weight", 1)
    for node, disk in zip(ring, disks):
        node.options += tier(disk)
    clients, peak = [connect(node) for node in ring.start()], 0
    for turn in range(30 * len(ring)):
        client = clients[turn % len(ring)]
        fill(client, range(turn * 100, turn * 100 + 100))
        for node, disk in zip(ring, disks):
            wait_for(lambda node=node, disk=disk: node.info("persistence")[
                "aof_current_size"] < (disk - 4) << 20)
        peak = max(peak, client.dbsize())
        assert client.dbsize() > 0.9 * peak
    assert all(node.info()["evicted_keys"] > 0 for node in ring)
