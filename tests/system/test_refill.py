"""A node that has lost its disk tier gets the values in the order of the log,
so that the other owners read their disks sequentially."""

import re
import shutil

import pytest
from harness import SERVER, pairs
from releases import LATEST, old_server
from test_big_data import by_role, connect, send, tier, value


def name(number):
    return f"key:{number:07d}"


def size(number):
    return 100_000 if number % 200 == 1 else 4000


def is_list(number):
    return number % 200 == 2


def write(number):
    if is_list(number):
        return ("RPUSH", name(number), *[value(number, 4000)] * 20)
    return ("SET", name(number), value(number, size(number)), "EX", 10_000)


def check_values(node, keys):
    numbers = [*range(1, keys, 200), *range(0, keys, 50)]
    client = connect(node)
    assert send(client, (("GET", name(n)) for n in numbers)) == [
        value(n, size(n)) for n in numbers]
    assert client.lrange(name(2), 0, -1) == [value(2, 4000)] * 20
    assert client.dbsize() == keys


def refill(ring, node):
    node.kill()
    shutil.rmtree(node.dir / "appendonlydir")
    ring.start()


def logged_numbers(node):
    paths = sorted((node.dir / "appendonlydir").glob("*.log"))
    return list(dict.fromkeys(
        int(number) for path in paths
        for number in re.findall(rb"key:(\d{7})", path.read_bytes())))


def are_in_order(numbers, distance):
    """The first few keys of a repair are not held back."""
    return sum(abs(a - b) > distance for a, b in zip(
        numbers, sorted(numbers))) < 0.03 * len(numbers)


@pytest.mark.ci
def test_values_of_every_size_arrive_in_order(start_ring):
    keys = 8000
    ring = start_ring(2, *tier(), "--maxmemory-policy", "allkeys-lru")
    primary, follower = by_role(ring)
    send(connect(primary), map(write, range(keys)))
    refill(ring, follower)
    assert are_in_order(logged_numbers(follower), keys // 20)
    assert follower.info()["log_missed_changes"] == 0
    check_values(follower, keys)


@pytest.mark.full
def test_the_sets_of_one_primary_share_one_walk(start_ring):
    keys = 40_000
    ring = start_ring(5, *tier(), "--maxmemory-policy", "allkeys-lru",
                      "--vnodes", 8)
    client, lost = connect(ring[0]), ring[4]
    send(client, map(write, range(keys)))
    lost.stop()
    primaries = [pairs(reply)[b"primary"] for reply in send(
        client, (("KULA.RING", "KEY", name(n)) for n in range(keys)))]
    refill(ring, lost)
    numbers = logged_numbers(lost)
    for primary in {primaries[n] for n in numbers}:
        assert are_in_order([n for n in numbers if primaries[n] == primary],
                            keys // 6)


@pytest.mark.full
def test_each_release_refills_the_other(make_ring):
    keys, old = 12_000, old_server(LATEST)
    ring = make_ring(2, *tier())
    for node in ring:
        node.server = old
    primary, follower = by_role(ring.start())
    primary.server = SERVER
    primary.restart()
    ring.wait_healthy()
    send(connect(primary), map(write, range(keys)))
    refill(ring, follower)
    assert follower.info()["repair_keys"] < 1.01 * keys
    refill(ring, primary)
    check_values(primary, keys)
