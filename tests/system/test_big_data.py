"""What a disk tier costs when most of the data is cold."""

import os
import random

import pytest
from harness import TOP, run, wait_for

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


def test_no_worker_waits_for_the_disk(make_ring, start_node, tmp_path):
    connect(start_node())
    shim = tmp_path / "slow_reads.so"
    built = run("cc", "-shared", "-fPIC", "-o", shim,
                TOP / "utils/bench/slow_reads.c")
    assert built.returncode == 0, built.stderr
    ring = make_ring(2, *tier(), "--io-threads", 2)
    for node in ring:
        node.start(wait=False, env=dict(os.environ, LD_PRELOAD=str(shim)))
    client = connect(ring.start()[0])
    sizes = dict(enumerate([300, 3000, 9000] * 200 + [50_000] * 20))
    for key, size in sizes.items():
        send(client, [("HSET", f"h{key}", "body", value(key, size)),
                      ("SET", f"s{key}", value(key, size))])
    fill(client, range(4000))
    notes = [node.dir / "slow" for node in ring]
    for path in notes:
        path.touch()

    def count_waits():
        return sum(path.stat().st_size for path in notes)

    assert all(client.get(key) == value(key) for key in range(200))
    assert count_waits() < 10
    send(client, (("HSET", f"h{key}", "seen", 1) for key in range(300)))
    assert count_waits() < 40
    ring.add()[0].start()
    ring.wait_healthy()
    assert count_waits() < 150
    copy = connect(ring[2])
    copy.execute_command("KULA.QUORUM", "R", 1)
    for key, size in sizes.items():
        assert copy.get(f"s{key}") == value(key, size)
        assert copy.hmget(f"h{key}", "body", "seen") == [
            value(key, size), b"1" if key < 300 else None]


def test_hot_values_are_in_memory_after_a_failover(start_ring):
    primary, *others = by_role(start_ring(3, *tier()))
    client, reads = connect(primary), [("GET", key) for key in range(100)]
    fill(client, range(5000))

    def count_reads():
        return [node.info()["disk_reads"] for node in others]

    wait_for(lambda: send(client, reads) and min(count_reads()) > 70)
    primary.stop()
    before = sum(count_reads())
    assert send(connect(others[0]), reads) == list(map(value, range(100)))
    assert sum(count_reads()) - before < 50
