"""A node that is short of disk space evicts, warns or refuses. It never waits
for space that cannot come."""

import os
import random
import re
import time
from pathlib import Path

import pytest
import redis

from admin_port import AdminPort
from harness import wait_for
from production_ring import production_ring
from small_disk import MIB, leave_free, small_disks, status_text, take_space
from test_sick import leads, primary_first
from values import size_of, value_of, write_commands

CACHE = ("--maxmemory-policy", "allkeys-lru")
POLICIES = ["allkeys-lru", "volatile-lru", "noeviction"]


def start_tier(start_node, mib, policy):
    return start_node("--disk-max-bytes", mib * MIB, "--maxmemory", "1gb",
                      "--maxmemory-policy", policy).client()


def is_stored(client, *command):
    try:
        client.execute_command(*command)
    except redis.ResponseError as error:
        assert "OOM" in str(error)
        return False
    return True


def check_recovers(client):
    assert client.flushall()
    wait_for(lambda: is_stored(client, "SET", "small", 1))


@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_a_value_beyond_the_tier_gets_oom(start_node, policy):
    client = start_tier(start_node, 16, policy)
    client.set("kept", 1)
    for size in 15 * MIB, client.info("ring")["log_capacity_bytes"] + 1:
        with pytest.raises(redis.ResponseError, match="into disk-max-bytes"):
            client.set("large", bytes(size))
    assert client.incr("kept") == 2


@pytest.mark.ci
def test_a_full_tier_evicts_for_large_values(start_node):
    client = start_tier(start_node, 16, "allkeys-lru")
    for number in range(300):
        client.set(number, bytes(7 * MIB if number % 100 == 99 else 100_000))


@pytest.mark.full
@pytest.mark.parametrize("policy", POLICIES)
def test_every_large_write_to_a_tier_is_answered(start_node, policy):
    client = start_tier(start_node, 16, policy)
    for size in 7 * MIB, 20 * MIB:
        for command in (
                ("SETRANGE", "key", size, "x"),
                ("APPEND", "key", bytes(size)),
                ("HSET", "key", "field", bytes(size)),
                ("DEL", bytes(size)),
                ("EVAL", "redis.call('SET', KEYS[1], ('x'):rep(ARGV[1]))", 1,
                 "key", size)):
            is_stored(client, *command)
            is_stored(client, "COPY", "key", "copy")
            is_stored(client, "SET", "other", bytes(2 * MIB))
            check_recovers(client)


@pytest.mark.full
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("mib", [1, 3, 4])
def test_a_tiny_tier_answers(start_node, mib, policy):
    client = start_tier(start_node, mib, policy)
    assert client.set("small", 1)
    for number in range(1000):
        is_stored(client, "SET", number % (40 * mib), bytes(9000))
    for number in range(1000):
        is_stored(client, "SET", number, bytes(9000))
    check_recovers(client)


@pytest.mark.full
@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_a_ring_of_tiers_answers_large_writes(start_ring, policy):
    ring = start_ring(3, "--disk-max-bytes", "32mb", "--maxmemory", "1gb",
                      "--maxmemory-policy", policy)
    for node in ring:
        assert not is_stored(node.client(), "SET", "huge", bytes(30 * MIB))
        is_stored(node.client(), "SET", node.port, bytes(12 * MIB))
    for node in ring:
        check_recovers(node.client())


@pytest.mark.full
def test_exec_is_refused_whole_for_a_full_owner(start_ring):
    """A primary would judge the expansion by its own free memory."""
    ring = start_ring(3)
    primary, follower, _ = primary_first(ring)
    follower.stop()
    follower.options += ["--disk-max-bytes", "16mb"]
    ring.start()
    client = primary.client()
    client.hset("hash", mapping={"a": 1, "b": 2})
    while is_stored(client, "SET", os.urandom(8), os.urandom(30000)):
        pass
    wait_for(lambda: all("refuses writes" in node.log() for node in ring))
    multi = client.pipeline().hdel("hash", "a")
    multi.execute_command("HEXPIRE", "hash", 99, "FIELDS", 1, "b")
    with pytest.raises(redis.ResponseError, match="OOM"):
        multi.execute()
    assert multi.hdel("hash", "a").delete("hash").execute() == [1, 1]


@pytest.mark.full
def test_a_dump_beyond_the_tier_loads(start_redis, make_node):
    source = start_redis()
    for number in range(400):
        source.call("SET", number, os.urandom(100_000))
    source.save()
    node = make_node("--disk-max-bytes", "16mb", "--appendonly", "yes")
    node.dir.mkdir(exist_ok=True)
    source.file.rename(node.dir / "dump.rdb")
    assert node.start().call("DBSIZE") == 400
    check_recovers(node.client())


@pytest.mark.full
def test_no_write_waits_for_a_collection_that_the_disk_cannot_take(make_node):
    node = make_node("--disk-max-bytes", "256mb", "--maxmemory", "250mb")
    with small_disks([node], 68):
        client = node.start().client()
        client.hset("hash", "large", bytes(30 * MIB))
        client.hset("hash", "small", 1)
        client.config_set("maxmemory", "35mb")
        for number in range(300):
            is_stored(client, "SET", number, 1)
            time.sleep(0.01)  # a hash that was just written stays in memory
        check_recovers(client)


@pytest.mark.parametrize("count", [pytest.param(1, marks=pytest.mark.full),
                                   pytest.param(3, marks=pytest.mark.release)])
def test_a_cache_evicts_before_its_disk_is_full(make_ring, count):
    ring = make_ring(count, "--appendonly", "yes", "--maxmemory", "128mb",
                     *CACHE)
    admin = AdminPort(ring[-1])
    # Longer ones would be compressed in the log too.
    pages = [value[:2000] for value in map(value_of, range(1, 5000, 10))]
    with small_disks([ring[-1]], 2 * 128 + 256):
        client = ring.start()[0].client()
        for batch in range(600):
            client.mset({f"{batch}:{n}": page for n, page in enumerate(pages)})
        wait_for(lambda: admin.metrics()["kula_dir_free_bytes"] < 256 * MIB,
                 "the next measurement of the disk")
        samples = admin.metrics()
        assert samples["kula_accepts_writes"] == 1
        assert samples["kula_log_live_bytes"] == \
            pytest.approx(samples["kula_log_capacity_bytes"], rel=0.2)
        assert "The disk limits this cache" in status_text(ring[0])


@pytest.mark.full
def test_a_bulk_load_waits_for_eviction(make_node):
    """The values shrink only in memory, and arrive faster than ticks evict."""
    node = make_node("--appendonly", "yes", "--maxmemory", "40mb", *CACHE)
    text = os.urandom(1600)
    with small_disks([node], 100):
        client = node.start().client()
        for batch in range(180):
            client.mset({f"{batch}:{n}": text for n in range(500)})


@pytest.mark.ci
@pytest.mark.parametrize("options, mib, warning", [
    (("--appendonly", "yes"), 110, "too small for the commit log"),
    (("--save", "3600 1"), 80, "too full for the next snapshot"),
    (("--disk-max-bytes", "124mb"), 200, "near what disk-max-bytes can hold"),
])
def test_status_warns_before_a_disk_refuses(make_node, options, mib, warning):
    node = make_node(*options)
    with small_disks([node], mib):
        client = node.start().client()
        assert warning not in status_text(node)
        for number in range(66):
            client.set(number, os.urandom(MIB))
        wait_for(lambda: warning in status_text(node))
        assert client.set("small", 1)
        client.flushall()
        wait_for(lambda: warning not in status_text(node))


@pytest.mark.ci
@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_a_small_disk_holds_its_capacity(make_node, policy):
    node = make_node("--appendonly", "yes", "--maxmemory-policy", policy)
    with small_disks([node], 100):
        client = node.start().client()
        for number in range(4000):
            client.set(number % 1100, os.urandom(50_000))
        assert "cannot be written" not in node.log()
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            for number in range(4000):
                client.set(f"more:{number}", os.urandom(50_000))
        client.flushall()
        wait_for(lambda: client.pipeline(False).set("a", 1).execute(False)
                 == [True])


def test_status_warns_of_a_tier_beyond_its_disk(make_node):
    node = make_node("--disk-max-bytes", "256mb")
    with small_disks([node], 100):
        node.start()
        wait_for(lambda: "smaller than disk-max-bytes" in status_text(node))


@pytest.mark.parametrize("limit, other_mib", [
    pytest.param("100mb", 20, marks=pytest.mark.ci),
    pytest.param("100gb", 0, marks=pytest.mark.full)])
def test_a_tier_fits_its_disk(make_node, limit, other_mib):
    node = make_node("--disk-max-bytes", limit, "--maxmemory", "32mb", *CACHE)
    with small_disks([node], 100):
        leave_free(node, (100 - other_mib) * MIB)
        client, value = node.start().client(), os.urandom(20_000)
        for batch in range(200):
            client.mset({f"{batch}:{n}": value for n in range(50)})
        assert 1500 < client.dbsize() < 5000


@pytest.mark.full
@pytest.mark.parametrize("kind", ["SET", "HSET"])
def test_a_crowded_tier_hands_over_and_evicts_nothing(make_ring, kind):
    ring = make_ring(3, "--disk-max-bytes", "200mb", "--maxmemory", "40mb",
                     "--appendonly", "yes", *CACHE)
    with small_disks(ring, 200):
        crowded, other, _ = primary_first(ring.start())
        client, count = other.client(), 0

        def write(keys):
            nonlocal count
            pipeline = client.pipeline(transaction=False)
            for count in range(count + 1, count + 1 + keys):
                field = ["field"] if kind == "HSET" else []
                pipeline.execute_command(kind, count, *field, os.urandom(9000))
            pipeline.execute()

        def capacity():
            return crowded.info("ring")["log_capacity_bytes"]

        def crowd():
            """Take some space, and wait until the node has measured it."""
            before = capacity()
            take_space(crowded, 3 * MIB)
            write(5)
            wait_for(lambda: capacity() < before - MIB)
            return "is short of disk space" in crowded.log()

        for _ in range(60):
            write(100)
        leave_free(crowded, 40 * MIB)
        wait_for(crowd)
        assert "is short of disk space" in status_text(crowded)
        wait_for(lambda: not leads(crowded))
        leave_free(crowded, 0)
        for _ in range(50):
            write(100)
        wait_for(lambda: "refuses writes" in crowded.log())
        assert client.dbsize() == count
        (crowded.dir / "other").unlink()
        wait_for(lambda: other.ctl("status").returncode == 0)
        assert client.dbsize() == count


@pytest.mark.ci
def test_a_missing_spare_segment_is_only_a_warning(make_node):
    node = make_node("--appendonly", "yes", "--disk-max-bytes", "2gb")
    with small_disks([node], 256):
        leave_free(node, 17 * MIB)
        node.start()
        wait_for(lambda: "log's next segment" in status_text(node))
        assert node.call("SET", "key", 1)
        assert "cannot be written" not in node.log()


def edit_of(number):
    """Return a write that ends the compression of this record."""
    if isinstance(value_of(number), dict):
        return "HEXPIRE", number, 3600, "FIELDS", 1, "csrf_token"
    return ("APPEND", number, " ") if number % 2 else ("SETBIT", number, 9, 1)


def resident_bytes(node):
    """Leave out the log's pages, which are shared memory on tmpfs."""
    text = Path(f"/proc/{node.process.pid}/status").read_text()
    return 1024 * sum(map(int, re.findall(r"Rss(?:Anon|File):\s*(\d+)", text)))


@pytest.mark.release
def test_the_production_ring_runs_as_a_full_cache(tmp_path):
    """The disk and RAM are the least that sizing.md allows."""
    seconds, mib = int(os.getenv("KULA_CACHE_SECONDS", "600")), 128
    directives = {"maxmemory": mib * MIB, "maxmemory-policy": "allkeys-lru"}
    dice, count, written, peak = random.Random(1), 0, 0, 0
    with production_ring(tmp_path, 3, directives) as ring, \
            small_disks(ring, 2 * mib + 256):
        apps, end = [node.app() for node in ring.start()], None
        while end is None or time.monotonic() < end:
            pipeline = dice.choice(apps).pipeline(transaction=False)
            while len(pipeline) < 90:
                value = value_of(count)
                for command in write_commands(count, value, 3600):
                    pipeline.execute_command(*command)
                count, written = count + 1, written + size_of(value)
            for number in dice.sample(range(count)[-10000:], 10):
                pipeline.execute_command(*edit_of(number))
            pipeline.execute()  # raises any refusal
            peak = max(peak, *map(resident_bytes, ring))
            assert peak <= mib * MIB / 0.8
            if end is None and apps[0].dbsize() < 0.95 * count:
                end = time.monotonic() + seconds
        live = [node.info()["log_live_bytes"] // MIB for node in ring]
        print(f"{written // MIB} MiB written, {live} MiB live, "
              f"peak of {peak // MIB} MiB resident")
        assert min(live) > mib / 2
        ring.wait_healthy()
