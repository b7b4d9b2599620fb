"""A node that starts from an older copy of its directory hides no write, and
directories can still be moved."""

import filecmp
import os
import shutil

import pytest
import redis

from harness import run, wait_for

KEYS = [f"key:{number}" for number in range(100)]
CACHE = "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"
SUSPECTED = "the commit log was moved or restored"


def fill(node, value):
    node.call("MSET", *(word for key in KEYS for word in (key, value)))


def values(node):
    return set(node.call("MGET", *KEYS))


def copy_of(node, *options):
    copy = node.dir.with_suffix(".copy")
    run("cp", "-a", *options, node.dir, copy, check=True)
    return copy


def replace(copy, node):
    shutil.rmtree(node.dir)
    copy.rename(node.dir)


def overwrite(copy, node):
    run("cp", "-aT", copy, node.dir, check=True)


def overwrite_without_times(copy, node):
    run("cp", "-rT", copy, node.dir, check=True)


def synchronize(copy, node):
    """As `rsync -a --delete`, which leaves equal files alone."""
    for path in list(node.dir.rglob("*")):
        source = copy / path.relative_to(node.dir)
        if not path.is_file():
            continue
        if not source.exists():
            path.unlink()
        elif not filecmp.cmp(source, path, shallow=False):
            source.rename(path)


def move(node):
    replace(copy_of(node), node)


def lose_later_writes(ring, put_back):
    """Only `holder` keeps the last writes, and it is the last to return."""
    restored, holder, lagging = ring
    lagging.stop()
    fill(holder, "new")
    holder.kill()
    restored.kill()
    put_back()
    restored.start(wait=False)
    lagging.start(wait=False)

    def has_written():
        try:
            return lagging.here("SET", "later", 1)
        except (redis.ResponseError, redis.ConnectionError):
            return False

    # With a primary, this would commit a tenure that outranks the holder's.
    wait_for(has_written)
    ring.start()
    assert [values(node) for node in ring] == [{"new"}] * 3
    assert holder.call("GET", "later") == "1"


@pytest.mark.ci
@pytest.mark.parametrize("put_back, options", [
    (replace, ()),
    pytest.param(synchronize, (), marks=pytest.mark.full),
    pytest.param(replace, ("--link",), marks=pytest.mark.full)])
def test_a_copy_of_a_stopped_node(start_ring, put_back, options):
    ring = start_ring(3)
    fill(ring[0], "old")
    # The lagging node must not see the run that the copy lacks.
    ring[2].stop()
    ring[0].stop()
    copy = copy_of(ring[0], *options)
    ring[0].start()
    assert SUSPECTED not in ring[0].log()
    lose_later_writes(ring, lambda: put_back(copy, ring[0]))
    assert SUSPECTED in ring[0].log()


@pytest.mark.full
@pytest.mark.parametrize("appendfsync", ["everysec", "always"])
@pytest.mark.parametrize("put_back", [
    replace, overwrite, overwrite_without_times, synchronize])
def test_a_copy_of_a_running_node(start_ring, put_back, appendfsync):
    ring = start_ring(3, "--appendfsync", appendfsync)
    fill(ring[0], "old")
    ring[0].pause()
    copy = copy_of(ring[0])
    ring[0].resume()
    lose_later_writes(ring, lambda: put_back(copy, ring[0]))


@pytest.mark.full
def test_an_older_copy_without_its_log(start_ring):
    """The manual's advice for a copy that a node cannot notice."""
    ring = start_ring(3)
    fill(ring[0], "old")
    ring[0].stop()
    copy = copy_of(ring[0])
    shutil.rmtree(copy / "appendonlydir")
    (copy / "kula.stopped").unlink()
    ring.start()
    lose_later_writes(ring, lambda: replace(copy, ring[0]))


@pytest.mark.ci
def test_own_files_are_not_suspected(start_ring, tmp_path):
    ring = start_ring(3)
    node = ring[0]
    fill(node, "kept")
    node.call("SAVE")
    node.kill()
    ring.start()
    assert node.ctl("backup", tmp_path / "backup").returncode == 0
    node.kill()
    ring.start()
    node.stop()

    # As if the last run's kernel had reported no birth time.
    origin = node.dir / "appendonlydir" / "kula.origin"
    status, saved = origin.stat(), origin.read_bytes()
    origin.write_bytes(saved[:8] + bytes(8) + saved[16:])
    os.utime(origin, ns=(status.st_atime_ns, status.st_mtime_ns))
    ring.start()
    assert SUSPECTED not in node.log()


@pytest.mark.ci
def test_a_return_to_the_original_files(start_ring):
    """As with a snapshot of a volume, only the other nodes can tell."""
    ring = start_ring(3)
    fill(ring[0], "old")
    ring[0].stop()
    copy = copy_of(ring[0])
    original = ring[0].dir.rename(ring[0].dir.with_suffix(".original"))
    copy.rename(ring[0].dir)
    ring.start()
    lose_later_writes(ring, lambda: replace(original, ring[0]))
    assert ring[0].log().count(SUSPECTED) == 1


@pytest.mark.ci
@pytest.mark.parametrize("count, moved", [
    (3, 2),
    *(pytest.param(*case, marks=pytest.mark.full)
      for case in [(3, 1), (3, 3), (6, 4), (6, 6)])])
def test_moved_directories_keep_a_cache(start_ring, count, moved):
    ring = start_ring(count, *CACHE)
    fill(ring[0], "kept")
    for node in ring:
        node.stop()
    for node in ring[:moved]:
        move(node)
    # It must not matter that a moved node restarts before it has caught up.
    ring[0].start(wait=False)
    wait_for(lambda: SUSPECTED in ring[0].log())
    ring[0].stop()
    ring.start()
    assert values(ring[0]) == {"kept"}

    # Afterwards they are ordinary nodes, which need no third to restart.
    seen = [node.log().count(SUSPECTED) for node in ring]
    for node in ring:
        node.kill()
    for node in ring[:-1]:
        node.start(wait=False)
    for node in ring[:-1]:
        node.wait_ready()
    assert ring[0].call("SET", "claimed", 1, "NX")
    assert [node.log().count(SUSPECTED) for node in ring] == seen


@pytest.mark.full
def test_two_nodes_move_while_the_third_runs(start_ring):
    ring = start_ring(3, *CACHE)
    fill(ring[0], "kept")
    for node in ring[:2]:
        node.stop()
        move(node)
    ring.start()
    assert values(ring[0]) == {"kept"}
