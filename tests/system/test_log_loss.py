"""Lost commit-log segments are reported, and repaired from other owners."""

import json
import os
import shutil

import pytest

from harness import CTL, run, wait_for


LOGGED = "--appendonly", "yes", "--appendfsync", "always"
DAMAGE = {
    "removed": ("missing", os.unlink),
    "emptied": ("empty", lambda path: os.truncate(path, 0)),
    "zeroed": ("empty", lambda path: path.write_bytes(bytes(4096))),
    "header_only": ("truncated", lambda path: os.truncate(path, 64)),
}
EXPECTED = {"early": "1", "deleted": None, "changed": "2", "middle": "2",
            "late": "3"}


def check(node, name="appendonlydir"):
    """Run `log check` and return the state of each lost file."""
    result = run(CTL, "log", "check", node.dir / name, "--json")
    lost = json.loads(result.stdout).get("lost", [])
    assert bool(result.returncode) == bool(lost), result.stdout
    return {os.path.basename(file["file"]): file["state"] for file in lost}


def write_history(node):
    """Write EXPECTED across three segments and return their paths."""
    client = node.client()
    for key in "early", "deleted", "changed":
        client.set(key, 1)
    client.save()
    client.delete("deleted")
    client.set("changed", 2)
    client.set("middle", 2)
    client.save()
    client.set("late", 3)
    return sorted(node.dir.glob("appendonlydir/*.log"))[:3]


def contents(node):
    return {key: node.call("GET", key) for key in EXPECTED}


def compact(node):
    before = node.info()["aof_rewrites"]
    node.call("BGREWRITEAOF")
    wait_for(lambda: node.info()["aof_rewrites"] > before)


def test_an_unfinished_append_is_no_damage(start_node):
    node = start_node(*LOGGED, "--disk-max-bytes", "64mb")  # small segments
    node.call("SET", "key", "value")
    node.kill()
    segment = min(node.dir.glob("appendonlydir/*.log"))

    def check_with(at, data):
        with segment.open("r+b") as file:
            file.seek(at)
            before = file.read(len(data))
            file.seek(at)
            file.write(data)
            file.flush()
            code = run(CTL, "log", "check", segment.parent).returncode
            file.seek(at)
            file.write(before)
        return code

    with segment.open("rb") as file:
        data = file.read(1 << 16)
    end = 64  # the header, then frames with a head of 16 bytes
    while any(data[end:end + 16]):
        end += 16 + int.from_bytes(data[end + 8:end + 12], "little")
    for size in 1, 100, 4096:
        assert check_with(end, bytes(16) + b"x" * size) == 0
    assert check_with(end, bytes(16) + b"x" * 4097) == 7
    assert check_with(end, bytes(15) + b"x" * 100) == 7
    assert check_with(data.index(b"value"), b"?") == 7
    assert check_with(64, bytes(16)) == 7


@pytest.mark.ci
@pytest.mark.sanitize
@pytest.mark.parametrize("damage, index", [
    *((damage, 1) for damage in DAMAGE), ("removed", 0), ("removed", 2)])
def test_loss_is_reported_until_compaction(start_node, damage, index):
    node = start_node(*LOGGED)
    segment = write_history(node)[index]
    node.kill()
    state, apply = DAMAGE[damage]
    apply(segment)
    assert check(node) == {segment.name: state}
    node.start()
    assert f"{segment.name} is {state}" in node.log()
    assert node.restart().info()["log_lost_segments"] == 1
    compact(node)
    assert node.restart().info()["log_lost_segments"] == 0


@pytest.mark.sanitize
def test_segment_can_be_put_back(start_node):
    node = start_node(*LOGGED)
    segment = write_history(node)[1]
    node.stop()
    moved = segment.rename(node.dir / "moved")
    node.start().stop()
    moved.rename(segment)
    assert contents(node.start()) == EXPECTED
    assert node.info()["log_lost_segments"] == 0


@pytest.mark.sanitize
def test_incomplete_backup(start_node):
    node = start_node(*LOGGED)
    name = write_history(node)[1].name
    assert check(node, "snapshot") == {}
    (node.dir / "snapshot" / name).unlink()
    assert check(node, "snapshot") == {name: "missing"}


@pytest.mark.sanitize
def test_damaged_manifest_is_rebuilt(start_node):
    node = start_node(*LOGGED)
    write_history(node)
    node.stop()
    os.truncate(node.dir / "appendonlydir/kula.manifest", 30)
    assert check(node) == {"kula.manifest": "unreadable"}
    assert contents(node.start()) == EXPECTED
    node.stop()
    assert check(node) == {}


@pytest.mark.ci
def test_no_false_alarm(start_node):
    node = start_node(*LOGGED)
    write_history(node)
    for command in ["PING", "BGSAVE", "BGREWRITEAOF"]:
        for end in node.stop, node.kill:
            node.call(command)
            end()
            assert check(node) == {}
            node.start()
    compact(node)
    node.call("CONFIG", "SET", "appendonly", "no")
    node.call("CONFIG", "SET", "appendonly", "yes")
    wait_for(lambda: node.call("SAVE"))
    node.restart().stop()
    shutil.rmtree(node.dir / "appendonlydir")
    (node.dir / "snapshot").rename(node.dir / "appendonlydir")
    assert contents(node.start()) == EXPECTED
    assert "Commit log segment" not in node.log()


def delete_before_joining(ring):
    """A single node keeps no tombstones, so the others never see one."""
    segment = write_history(ring.start()[0])[1]
    ring.add(2)
    ring.start()
    return segment


def delete_and_purge(ring):
    ring.add(2)
    segment = write_history(ring.start()[0])[1]
    for node in ring[1:]:
        wait_for(lambda: node.call("KULA.LOCAL", "deleted") is None)
        compact(node)
    return segment


@pytest.mark.parametrize("history, stopped", [
    (delete_before_joining, 3),
    pytest.param(delete_and_purge, 3, marks=pytest.mark.full),
    pytest.param(delete_and_purge, 1, marks=pytest.mark.full)])
def test_ring_repairs_without_reviving(make_ring, history, stopped):
    ring = make_ring(1, *LOGGED, "--write-quorum", 3)
    segment = history(ring)
    for node in ring[:stopped]:
        node.kill()
    segment.unlink()
    ring.start()
    for node in ring:
        assert contents(node) == EXPECTED
    assert ring[0].call("KULA.LOCAL", "early") is not None
    assert ring[0].info()["log_lost_segments"] == 1
    assert len(list(ring[0].dir.glob("appendonlydir/*.stale"))) == 1
    ring[0].stop()
    assert check(ring[0]) == {}


def corrupt(segment, key, in_header):
    """Flip a bit in the first frame that names `key`."""
    data = bytearray(segment.read_bytes())
    target = data.index(key)
    start = end = 64
    while end <= target:
        start = end
        end += 16 + int.from_bytes(data[start + 8:start + 12], "little")
    data[start if in_header else target] ^= 2
    segment.write_bytes(data)


@pytest.mark.ci
@pytest.mark.parametrize("in_header", [False, True])
def test_corrupt_deletion_is_not_undone(make_ring, in_header):
    ring = make_ring(1, *LOGGED, "--write-quorum", 3)
    segment = delete_before_joining(ring)
    for node in ring:
        node.kill()
    corrupt(segment, b"deleted", in_header)
    for node in ring.start():
        assert contents(node) == EXPECTED
    assert ring[0].call("KULA.LOCAL", "early") is not None
    # One-way repair removes surplus keys, so no segment need be set aside.
    assert not list(segment.parent.glob("*.unread"))


@pytest.mark.ci
def test_torn_writes_on_all_owners_keep_earlier_keys(start_ring):
    ring = start_ring(2, *LOGGED)
    for key in "early", "torn", "late":
        ring[0].call("SET", key, 1)
    for node in ring:
        node.kill()
        corrupt(min(node.dir.glob("appendonlydir/*.log")), b"torn", True)
    for _ in range(2):
        assert ring.start()[0].call("EXISTS", "early", "late") == 2
        for node in ring:
            node.kill()


@pytest.mark.full
def test_ring_without_replicas_keeps_older_segments(start_ring):
    ring = start_ring(2, *LOGGED, "--replicas", 1,
                      "--read-quorum", 1, "--write-quorum", 1)
    keys = [f"key:{i}" for i in range(50)]
    for key in keys:
        ring[0].call("SET", key, 1)
    segment = write_history(ring[0])[1]
    ring[0].stop()
    segment.unlink()
    assert ring.start()[0].call("EXISTS", *keys) == len(keys)


@pytest.mark.sanitize
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_redis_files_are_mentioned(make_node, appendonly):
    node = make_node("--appendonly", appendonly)
    names = "other.rdb", "appendonlydir/appendonly.aof.1.incr.aof"
    (node.dir / "appendonlydir").mkdir()
    for name in names:
        (node.dir / name).write_text("REDIS")
    node.start().stop()
    assert "--appendonly yes" not in node.log()
    for name in names:
        assert name in node.log()
        assert (node.dir / name).read_text() == "REDIS"
