"""What a disk tier costs when most of the data is cold."""

import os
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis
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


@pytest.mark.full
@pytest.mark.parametrize("disks", [
    (64, 128, 48),
    (48, 128, 128),
    (48, 48, 48),
    (48,) * 5], ids=str)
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


@pytest.mark.ci
def test_a_slow_primary_costs_a_full_follower_no_extra_keys(make_ring):
    ring = make_ring(2, *tier(), "--maxmemory-policy", "allkeys-lru",
                     "--ring-weight", 1)
    primary, follower = by_role(ring.start())
    follower.stop()
    follower.options += tier(60)
    follower.start()
    client, written = connect(primary), 0

    def settle():
        wait_for(lambda: follower.info(
            "persistence")["aof_current_size"] <= 55 << 20)

    while primary.info()["evicted_keys"] == 0:
        fill(client, range(written, written + 100))
        written += 100
        settle()
    peak = client.dbsize()
    for first in (written, written + 300):
        fill(client, range(first, first + 300))
        primary.pause()
        time.sleep(1.5)
        primary.resume()
        settle()
        assert client.dbsize() > 0.9 * peak


@pytest.mark.full
def test_a_returning_follower_costs_no_extra_keys(start_ring):
    # A slow repair leaves compaction time to meet the keys evicted meanwhile.
    ring = start_ring(3, *tier(64), "--maxmemory-policy", "allkeys-lru",
                      "--ring-weight", 1, "--transfer-rate", "8mb")
    primary, follower, _ = by_role(ring)
    client = connect(primary)

    def settle():
        for node in filter(lambda node: node.is_running(), ring):
            wait_for(lambda node=node: log_bytes(node) <= 55 << 20)

    for first in range(0, 10_000, 100):
        if first == 8000:
            follower.kill()
            client.delete(*range(1000, 3000, 5))
        fill(client, range(first, first + 100))
        settle()
    before = client.dbsize()
    ring.start()
    settle()
    assert client.dbsize() > 0.9 * before


@pytest.mark.full
def test_a_full_follower_without_a_primary_copies_nothing(start_ring):
    ring = start_ring(3, *tier(72), "--maxmemory-policy", "allkeys-lru",
                      "--ring-weight", 1)
    primary, follower, other = by_role(ring)
    client, written = connect(primary), 0
    while log_bytes(primary) < (54 << 20) + 200_000:
        fill(client, range(written, written + 50))
        written += 50
    wait_for(lambda: log_bytes(follower) > 54 << 20)
    follower.stop()
    before = sum(path.stat().st_size for path in segments(follower))
    follower.options += tier(64)  # so compaction is due from 54 MB on
    oldest = segments(follower)[0]
    for node in (primary, other):
        node.pause()
    follower.start(wait=False)
    wait_for(lambda: "aof_current_size" in follower.info("persistence"))
    time.sleep(1.5)
    after = log_bytes(follower)
    is_kept = oldest.exists()
    for node in (primary, other):
        node.resume()
    assert after < before + (1 << 20) and is_kept
    wait_for(lambda: not oldest.exists())


def with_small_follower(make_ring, policy):
    """Return a client of the primary, and a follower with 48 MB of disk."""
    ring = make_ring(3, *tier(), "--maxmemory-policy", policy,
                     "--ring-weight", 1)
    primary, follower, _ = by_role(ring.start())
    follower.stop()
    follower.options += tier(48)
    ring.start()
    return connect(primary), follower


@pytest.mark.full
def test_writes_wait_for_a_followers_compaction(make_ring):
    client, follower = with_small_follower(make_ring, "allkeys-lru")
    watcher, sizes = connect(follower), []
    # The client is too slow to send the values itself.
    script = "for _, k in ipairs(KEYS) do redis.call('SET', k, ARGV[1]) end"
    for first in range(0, 15_000, 100):
        client.eval(script, 100, *range(first, first + 100), value(0))
        if first % 500 == 0:
            sizes.append(log_bytes(watcher) >> 20)
    assert max(sizes) < 52


@pytest.mark.full
def test_a_follower_that_cannot_evict_refuses_growth(make_ring):
    client, _ = with_small_follower(make_ring, "noeviction")
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for first in range(0, 20_000, 100):
            fill(client, range(first, first + 100))
            time.sleep(0.05 if first > 4000 else 0)
    assert client.get(0) == value(0)
    client.flushall()
    wait_for(lambda: client.pipeline(transaction=False).set("k", 1).execute(
        raise_on_error=False) == [True])


@pytest.mark.release
@pytest.mark.parametrize("count", [1, 3])
def test_a_disk_smaller_than_memory_stays_full(start_ring, count):
    ring = start_ring(count, *tier(48), "--maxmemory", "256mb",
                      "--maxmemory-policy", "allkeys-lru")
    client, peak = connect(ring[0]), 0
    fill(client, range(4000))
    for first in range(4000, 7000, 50):
        fill(client, range(first, first + 50))
        time.sleep(0.1)
        peak = max(peak, client.dbsize())
        assert client.dbsize() > 0.9 * peak
    assert peak < 6500


@pytest.fixture
def slow_reads(start_node, tmp_path):
    """The environment for servers whose disk can be made slow."""
    connect(start_node())
    shim = tmp_path / "slow_reads.so"
    built = run("cc", "-shared", "-fPIC", "-o", shim,
                TOP / "utils/bench/slow_reads.c")
    assert built.returncode == 0, built.stderr
    return dict(os.environ, LD_PRELOAD=str(shim))


@pytest.mark.full
def test_no_worker_waits_for_the_disk(make_ring, slow_reads):
    ring = make_ring(2, *tier(), "--io-threads", 2)
    for node in ring:
        node.start(wait=False, env=slow_reads)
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
    assert count_waits() < 60
    copy = connect(ring[2])
    copy.execute_command("KULA.QUORUM", "R", 1)
    for key, size in sizes.items():
        assert copy.get(f"s{key}") == value(key, size)
        assert copy.hmget(f"h{key}", "body", "seen") == [
            value(key, size), b"1" if key < 300 else None]


@pytest.mark.full
def test_a_batch_reads_all_its_values_in_the_background(make_ring, slow_reads):
    """Its first command has two keys, which must not limit the others."""
    ring = make_ring(2, *tier(), "--maxmemory", "48mb")
    for node in ring:
        node.start(wait=False, env=slow_reads)
    primary = by_role(ring.start())[0]
    client = connect(primary)
    fill(client, range(8000))
    (primary.dir / "slow").touch()
    for key in range(0, 200, 40):
        keys = range(key, key + 40)
        assert send(client, (("MGET", k, k + 200) for k in keys)) == [
            [value(k), value(k + 200)] for k in keys]
    assert (primary.dir / "slow").stat().st_size < 40


@pytest.mark.full
@pytest.mark.parametrize("role", [0, 1], ids=["primary", "follower"])
def test_a_command_runs_although_its_values_displace_each_other(start_ring,
                                                                role):
    client = connect(by_role(start_ring(3, *tier()))[role])
    keys = [f"h{key}" for key in range(500)]
    send(client, (("HSET", key, "body", value(key, 30_000)) for key in keys))
    fill(client, range(4000))
    with client.pipeline(transaction=True) as transaction:
        for key in keys:
            transaction.hincrby(key, "seen", 1)
        assert transaction.execute() == [1] * len(keys)
    script = """local sum = 0
                for _, key in ipairs(KEYS) do
                    sum = sum + redis.call('hget', key, 'seen')
                end
                return sum"""
    assert client.eval_ro(script, len(keys), *keys) == len(keys)
    assert client.mget(range(1500)) == [value(key) for key in range(1500)]


@pytest.mark.full
def test_delayed_entries_apply_once_across_a_failover(make_ring, slow_reads):
    ring = make_ring(3, *tier(), "--io-threads", 3, "--maxmemory", "48mb")
    for node in ring:
        node.start(wait=False, env=slow_reads)
    primary, *others = by_role(ring.start())
    client, keys = connect(others[0]), range(2000)
    send(client, (("HSET", key, "body", value(key, 30_000)) for key in keys))
    for node in ring:
        (node.dir / "slow").touch()

    def count_up(node):
        for turn in range(1, 5):
            assert send(connect(node), (("HINCRBY", key, node.port, 1)
                                        for key in keys)) == [turn] * len(keys)

    with ThreadPoolExecutor() as pool:
        runs = pool.map(count_up, others)
        wait_for(lambda: client.hlen(1000) > 1)
        primary.kill()
        list(runs)
    for node in ring.start():
        copy = connect(node)
        copy.execute_command("KULA.QUORUM", "R", 1)
        assert set(send(copy, (("HGET", key, other.port) for key in keys
                               for other in others))) == {b"4"}


@pytest.mark.ci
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


def log_bytes(node):
    return node.info("persistence")["aof_current_size"]


def segments(node):
    return sorted(node.dir.glob("appendonlydir/*.log"))


@pytest.mark.ci
@pytest.mark.parametrize("count, kills", [
    (1, 1), pytest.param(1, 8, marks=pytest.mark.full),
    pytest.param(3, 4, marks=pytest.mark.full)])
def test_cold_data_stays_in_place(start_ring, tmp_path, count, kills):
    ring = start_ring(count, *tier(96))
    client = connect(ring[0])
    fill(client, range(7000))
    cold, expected = segments(ring[0])[8], {key: key for key in range(7000)}
    for turn in range(kills * 60):
        busy = {f"busy{key}": turn for key in range(100)}
        body = value(turn)
        send(client, [("DEL", turn), ("SET", turn + 1000, "x", "PX", 1),
                      *(("SET", key, body) for key in busy)])
        expected |= busy | {turn: None, turn + 1000: None}
        if turn % 60 == 59:
            for node in ring:
                node.kill()
            client = connect(ring.start()[0])
            assert turn > 60 or cold.exists()
    for node in ring:
        assert not re.search("truncated|are damaged|is missing", node.log())

    def check():
        got = send(client, (("GET", key) for key in expected))
        assert [key for (key, seed), reply in zip(expected.items(), got)
                if reply != (None if seed is None else value(seed))] == []

    check()
    if kills > 1:
        assert ring[0].ctl("backup", tmp_path / "backup").returncode == 0
        client.flushall()
        wait_for(lambda: all(log_bytes(node) < 70e6 for node in ring))
        assert ring[0].ctl("restore", tmp_path / "backup").returncode == 0
        check()


def test_a_flushed_log_is_removed_unread(start_node):
    node = start_node(*tier(96), "--auto-aof-rewrite-min-size", "8mb")
    client = connect(node)
    fill(client, range(7000))
    client.execute_command("WAITAOF", 1, 0, 0)
    for path in segments(node):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def read_bytes():
        counts = Path(f"/proc/{node.process.pid}/io").read_text("ascii")
        return int(re.findall(r"read_bytes: (\d+)", counts)[0])

    before = read_bytes()
    client.flushall()
    wait_for(lambda: log_bytes(node) < 9e6)
    assert read_bytes() - before < 20e6


@pytest.mark.full
def test_a_small_change_does_not_rewrite_a_cold_hash(start_ring):
    ring = start_ring(3, *tier(1000))
    client = connect(ring[0])
    fields = {b"%d" % field: value(field, 500) for field in range(200)}
    for key in range(500):
        client.hset(key, mapping=fields)
    before = [log_bytes(node) for node in ring]
    send(client, (("HSET", n % 500, n // 500, "new") for n in range(1500)))
    for node, size in zip(ring, before):
        assert (log_bytes(node) - size) / 1500 < 15_000
    for node in ring:
        node.kill()
    client = connect(ring.start()[0])
    fields |= dict.fromkeys((b"0", b"1", b"2"), b"new")
    assert all(client.hgetall(key) == fields for key in range(0, 500, 5))


@pytest.mark.full
def test_hashes_move_to_disk_while_a_zone_is_down(make_ring):
    ring = make_ring(6, *tier())
    for index, node in enumerate(ring):
        node.options += ["--rack", f"zone{index // 2}"]
    client, keys = connect(ring.start()[0]), range(3000)
    for node in ring[4:]:
        node.kill()
    send(client, (("HSET", key, "body", value(key, 30_000)) for key in keys))
    ring[0].stop()
    ring.start()
    assert send(connect(ring[0]), (("HGET", key, "body") for key in keys)) == [
        value(key, 30_000) for key in keys]
