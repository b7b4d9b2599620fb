"""The commit log on real file systems: bytes per sync, and a full btrfs."""

import contextlib
import os
import random
import re
import resource
import shutil
from pathlib import Path

import pytest
import redis

from harness import run, wait_for

VALUE = "v" * 1000


def bytes_written(node):
    counters = Path(f"/proc/{node.process.pid}/io").read_text()
    return int(re.search(r"^write_bytes: (\d+)", counters, re.M)[1])


def test_small_sync_writes_few_pages(start_node):
    node = start_node("--appendonly", "yes", "--appendfsync", "always")
    client = node.client()
    for i in range(30):
        client.set(i, os.urandom(500_000))
    before = bytes_written(node)
    if before == 0:
        pytest.skip("this file system does not count written bytes")
    for i in range(200):
        client.set(i, "small")
    per_sync = (bytes_written(node) - before) / 200
    assert per_sync < 16 * os.sysconf("SC_PAGESIZE")


def test_bus_error_falls_back_to_plain_writes(start_node):
    node = start_node("--appendonly", "yes")
    # A store beyond the end of the file raises SIGBUS on any file system.
    os.truncate(min(node.dir.glob("appendonlydir/*.log")), 4096)
    # Only one write: the mark behind it lies in the file's last page,
    # where a store is lost without a signal.
    value = os.urandom(70_000).hex()
    node.call("SET", "key", value)
    node.kill()
    assert node.start().call("GET", "key") == value


@pytest.mark.ci
@pytest.mark.parametrize("asked", [0, 1])
def test_ring_member_answers_after_a_write_error(start_ring, asked):
    ring = start_ring(3, "--appendonly", "yes", "--appendfsync", "always")
    failing = ring[0]
    failing.call("SET", "first", VALUE)
    # Stores to the mapping raise SIGBUS, and pwrite() then fails with EFBIG.
    segment = min(failing.dir.glob("appendonlydir/*.log"))
    size = len(segment.read_bytes().rstrip(b"\0")) + 4096
    pid, unlimited = failing.process.pid, resource.RLIM_INFINITY
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, unlimited))
    os.truncate(segment, size)
    keys = []
    for key in range(30):
        try:
            ring[asked].call("SET", key, os.urandom(5000).hex())
            keys.append(key)
        except redis.ResponseError as error:
            assert str(error).startswith("MISCONF")
    assert failing.info()["aof_last_write_status"] == "err"
    assert failing.call("GET", "first") == VALUE
    for node in ring[1:]:
        assert all(node.call("KULA.LOCAL", key) for key in keys)
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (unlimited, unlimited))
    wait_for(lambda: failing.call("SET", "last", VALUE))


@pytest.mark.parametrize("nodes, policy", [
    pytest.param(3, "everysec", marks=pytest.mark.ci),
    pytest.param(5, "always", marks=pytest.mark.full)])
def test_ring_member_forwards_writes_after_a_write_error(start_ring, nodes,
                                                         policy):
    ring = start_ring(nodes, "--appendonly", "yes", "--appendfsync", policy)
    failing, keys = ring[0], range(20)
    resource.prlimit(failing.process.pid, resource.RLIMIT_FSIZE,
                     (1 << 16, 1 << 16))
    os.truncate(min(failing.dir.glob("appendonlydir/*.log")), 1 << 16)
    for key in range(100):
        wait_for(lambda: ring[1].call("SET", key, os.urandom(5000).hex()))
    assert failing.info()["aof_last_write_status"] == "err"
    client = failing.client()
    for key in keys:  # it may still be handing over its primaries
        wait_for(lambda: client.set(key, 0))
    for isolation in "yes", "no":
        ring[1].call("CONFIG", "SET", "multi-key-isolation", isolation)
        assert client.mset({key: 1 for key in keys})
        assert client.pipeline().incr(0).incr(1).execute() == [2, 2]
        assert client.eval("return redis.call('INCR', KEYS[1])", 1, 0) == 3
        assert ring[1].call("GET", 0) == client.get(0) == "3"
        assert client.delete(*keys) == len(keys)
        assert client.rpush("queue", "job") == 1
        assert client.blpop("queue") == ("queue", "job")
    assert failing.info()["aof_last_write_status"] == "err"


@pytest.fixture
def btrfs_node(make_node, tmp_path, request):
    """An unstarted node whose directory is a small btrfs."""
    if not shutil.which("mkfs.btrfs"):
        pytest.skip("needs mkfs.btrfs")
    node, image = make_node("--appendonly", "yes"), tmp_path / "image"
    with contextlib.ExitStack() as cleanup:
        image.touch()
        cleanup.callback(image.unlink)
        os.truncate(image, getattr(request, "param", 500 << 20))
        run("mkfs.btrfs", image, check=True)
        if run("mount", "-o", "loop", image, node.dir).returncode:
            pytest.skip("cannot mount btrfs")
        cleanup.callback(run, "umount", "-l", node.dir)
        cleanup.callback(node.close)
        yield node


def fill_disk(directory):
    with open(directory / "ballast", "ab") as ballast:
        for size in 1 << 24, 1 << 20, 1 << 12:
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(ballast.fileno(),
                                       ballast.seek(0, os.SEEK_END), size)


def take_snapshot(directory):
    """Share all blocks, so that no preallocated one can be written."""
    run("btrfs", "subvolume", "snapshot", directory, directory / "shared",
        check=True)


def write_until_refused(client, value):
    """Return the keys that were acknowledged."""
    keys = []
    with pytest.raises(redis.ResponseError, match="^MISCONF.*No space left"):
        for key in range(20_000):
            client.set(key, value)
            keys.append(key)
    return keys


@pytest.mark.parametrize("policy, shared, recover", [
    pytest.param("always", True, True, marks=pytest.mark.full),
    ("everysec", True, False),
    pytest.param("always", False, True, marks=pytest.mark.full)])
def test_full_copy_on_write_disk(btrfs_node, policy, shared, recover):
    node = btrfs_node
    node.options += ["--appendfsync", policy]
    client = node.start().client()
    client.set("first", VALUE)
    if shared:
        take_snapshot(node.dir)
    fill_disk(node.dir)
    value = VALUE if shared else os.urandom(200_000)
    keys = write_until_refused(client, value)
    assert client.get("first") == VALUE
    assert node.info()["aof_last_write_status"] == "err"
    if not recover:
        node.kill()
    (node.dir / "ballast").unlink()
    run("btrfs", "filesystem", "sync", node.dir)
    if recover:
        wait_for(lambda: client.set("last", VALUE))
        keys.append("last")
        node.kill()
    assert node.start().call("EXISTS", "first", *keys) == 1 + len(keys)
    assert node.info()["log_lost_segments"] == 0


@pytest.mark.full
@pytest.mark.parametrize("quota", [None, "250M"])
def test_overwrites_do_not_fill_a_btrfs(btrfs_node, quota):
    """Its free space is seconds old, and omits a quota."""
    node = btrfs_node
    if quota:
        run("btrfs", "quota", "enable", node.dir, check=True)
        run("btrfs", "qgroup", "limit", quota, node.dir, check=True)
    node.options += ["--auto-aof-rewrite-percentage", "0"]
    client, value = node.start().client(), os.urandom(100_000)
    for key in range(6000):
        if quota:  # nothing warns of it, so writes may fail for a moment
            wait_for(lambda: client.set(key % 1000, value))
        else:
            client.set(key % 1000, value)
    node.kill()
    assert node.start().call("DBSIZE") == 1000


@pytest.mark.full
@pytest.mark.parametrize("btrfs_node", [20 << 30], indirect=True)
def test_cache_recovers_from_a_quota_on_a_large_btrfs(btrfs_node):
    """statvfs(3) shows plenty of space there."""
    node = btrfs_node
    run("btrfs", "quota", "enable", node.dir, check=True)
    run("btrfs", "qgroup", "limit", "500M", node.dir, check=True)
    node.options += ["--maxmemory", "300mb",
                     "--maxmemory-policy", "allkeys-lru"]
    client, value = node.start().client(), os.urandom(100_000)
    keys = [*range(2400), *random.Random(1).choices(range(2400), k=12_000)]
    for first in range(0, len(keys), 20):
        pipeline = client.pipeline(transaction=False)
        for key in keys[first:first + 20]:
            pipeline.set(key, value)
        pipeline.execute(raise_on_error=False)
    assert "quota exceeded" in node.log()
    wait_for(lambda: client.set(0, value) and client.delete(0), timeout=20)


@pytest.mark.release
def test_paged_keys_on_a_full_copy_on_write_disk(btrfs_node):
    node = btrfs_node
    node.options += ["--maxmemory", "34mb", "--disk-max-bytes", "1gb",
                     "--stop-writes-on-bgsave-error", "no"]
    client = node.start().client()
    batches = [range(i, i + 1000) for i in range(0, 300_000, 1000)]
    for batch in batches:
        client.mset({key: VALUE[:100] for key in batch})
    assert node.info()["disk_only_paged_keys"] > 0
    take_snapshot(node.dir)
    fill_disk(node.dir)
    for batch in batches:
        assert client.delete(*batch[1:]) == len(batch) - 1
        assert client.get(batch[0]) == VALUE[:100]
