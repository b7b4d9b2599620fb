"""Data directories in format version 1 open whole.

tests/golden/format1.tar.xz was written by Kula 0.1.0 and must not be rewritten
by a later version. `single` has node files, log and snapshot, with footers and
a gap in the segment numbers. `member` has the log and snapshot of one node of
a ring of three. The history of both:

    MSET of SAVED, but with counter 40 and the key `deleted`
    INCRBY counter 2; PEXPIREAT large; DEL deleted; SET other in database 3
    SAVE; SET text changed
"""

import shutil
import tarfile

import pytest

from harness import CTL, TIMEOUT, TOP, run

pytestmark = pytest.mark.sanitize

EXPIRY_MS = 4_102_444_800_000
SAVED = {b"text": b"hello", b"\0\xff": b"\r\n\0", b"empty": b"",
         b"counter": b"42", b"large": bytes(range(256)) * 400}
LATEST = {**SAVED, b"text": b"changed"}


@pytest.fixture
def restore(tmp_path):
    with tarfile.open(TOP / "tests/golden/format1.tar.xz") as archive:
        archive.extractall(tmp_path / "format1")
    return lambda name, node: shutil.copytree(
        tmp_path / "format1" / name, node.dir, dirs_exist_ok=True)


def assert_whole(node, expected):
    client = node.client(decode_responses=False)
    assert {key: client.get(key) for key in client.keys()} == expected
    assert node.call("PEXPIRETIME", "large") == EXPIRY_MS
    assert node.client(db=3).get("other") == "database"
    info = node.info()
    assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0


@pytest.mark.ci
@pytest.mark.parametrize("name, expected", [
    ("appendonlydir", LATEST), ("snapshot", SAVED)])
@pytest.mark.parametrize("source", ["single", "member"])
def test_opens_whole(make_node, restore, source, name, expected):
    node = make_node("--appendonly", "yes", "--appenddirname", name)
    restore(source, node)
    assert run(CTL, "log", "check", node.dir / name).returncode == 0
    assert_whole(node.start(), expected)
    assert_whole(node.restart(), expected)


def test_node_files(make_node, restore):
    node = make_node("--appendonly", "yes")
    restore("single", node)
    identity = (node.dir / "kula.node").read_text()
    node.start()
    assert node.ctl("status", f"--wait={TIMEOUT}").returncode == 0
    assert node.id() in identity
    assert "founded ring" not in node.log()


def test_emptied_segment_is_found_without_a_manifest(make_node, restore):
    node = make_node("--appendonly", "yes")
    restore("single", node)
    min(node.dir.glob("appendonlydir/*.log")).write_bytes(b"")
    assert node.start().info()["log_lost_segments"] == 1


def test_manifest_is_ignored_after_a_downgrade(start_node, restore):
    node = start_node("--appendonly", "yes")
    for _ in range(6):
        node.call("SAVE")
    node.stop()
    for segment in node.dir.glob("appendonlydir/*.log"):
        segment.unlink()
    restore("single", node)
    assert_whole(node.start(), LATEST)


def test_conditional_writes_become_safe(make_node, restore):
    node = make_node("--appendonly", "yes")
    restore("single", node)
    for _ in range(2):
        assert node.restart().info("ring")["conditional_writes_safe"] == 1
