"""Compaction cannot free the segments that a snapshot or backup links to."""

import itertools
import shutil

import pytest
import redis

from harness import run, wait_for
from small_disk import MIB, small_disks
from values import value_of

pytestmark = pytest.mark.full

# Longer ones would be compressed in the log too.
PAGES = [value[:2000] for value in map(value_of, range(1, 5000, 10))]
BATCHES = itertools.count()


@pytest.fixture
def cache(make_node):
    node = make_node("--appendonly", "yes", "--maxmemory", "128mb",
                     "--maxmemory-policy", "allkeys-lru")
    with small_disks([node], 200):
        node.start()
        # Like a large disk, the guide's then has many segments.
        assert not run("mount", "-o", "remount,size=512m", node.dir).returncode
        wait_for(lambda: capacity(node) > 200 * MIB)
        yield node


def write(node, megabytes):
    """Return False at the first refusal."""
    client = node.client()
    try:
        for batch in itertools.islice(BATCHES, megabytes):
            client.mset({f"{batch}:{n}": page for n, page in enumerate(PAGES)})
    except redis.ResponseError as error:
        assert "MISCONF" in str(error)
        return False
    return True


def capacity(node):
    return node.info()["log_capacity_bytes"]


def test_a_snapshot_stops_no_write(cache):
    snapshot = cache.dir / "snapshot"
    assert write(cache, 100)
    whole = capacity(cache)
    assert cache.call("SAVE")
    files = set(snapshot.iterdir())
    wait_for(lambda: capacity(cache) < whole - 32 * MIB)
    assert write(cache, 400)
    for command in "SAVE", "BGSAVE":
        with pytest.raises(redis.ResponseError, match="too little disk space"):
            cache.call(command)
    assert write(cache, 100)
    assert set(snapshot.iterdir()) == files
    assert cache.ctl("log", "check", snapshot).returncode == 0
    shutil.rmtree(snapshot)
    wait_for(lambda: capacity(cache) > whole - MIB)


def test_a_backup_leaves_the_free_space_to_writes(cache, tmp_path):
    assert write(cache, 500)
    with pytest.raises(redis.ResponseError, match="too little disk space"):
        cache.call("BGSAVE")
    wait_for(lambda: cache.info()["aof_current_size"] < 1.26 * capacity(cache))
    keys, stalled = cache.call("DBSIZE"), cache.client(decode_responses=False)
    stalled.execute_command("KULA.BACKUP", "BEGIN")
    wait_for(lambda: try_cut(stalled))
    written = 0
    while written < 512 and write(cache, 1):
        written += 1
    print(f"{written} MB written during the backup")
    assert written >= 64
    assert cache.call("DBSIZE") > 0.8 * keys
    stalled.execute_command("KULA.BACKUP", "END")
    wait_for(lambda: write(cache, 100))
    wait_for(lambda: not cache.info()["log_error"])
    result = cache.ctl("backup", tmp_path / "backup")
    assert result.returncode == 0, result.stderr


def try_cut(client):
    try:
        return client.execute_command("KULA.BACKUP", "CUT")
    except redis.ResponseError as error:
        assert "TRYAGAIN" in str(error)
        return False
