"""The files of release 0.2 open whole. level4_data.py describes them."""

import json
import shutil
import tarfile

import pytest
import redis

from harness import TOP, wait_for
from level4_data import (HINTED, check_keys, check_rules,
                         check_users_and_functions)
from releases import finalize, level


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("level4")
    with tarfile.open(TOP / "tests/golden/level4.tar.xz") as archive:
        archive.extractall(folder)
    yield folder
    shutil.rmtree(folder)


def check(node, files):
    check_keys(node, json.loads((files / "replies/keys.json").read_text()))
    check_users_and_functions(node)


def test_ring_with_undelivered_hints(make_ring, files):
    ring = make_ring(5, "--appendonly", "yes")
    for node in ring:
        shutil.copytree(files / node.dir.name, node.dir, dirs_exist_ok=True)
    client = ring.start()[4].client()
    wait_for(lambda: client.mget(list(HINTED)) == list(HINTED.values()))
    for node in ring:
        check_rules(node)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
    check(ring[2], files)
    finalize(ring)


def test_single_node_keeps_its_level_until_it_is_raised(make_node, files):
    node = make_node()
    shutil.copytree(files / "saved", node.dir, dirs_exist_ok=True)
    check_rules(node.start())
    assert "\nversion 4\n" in (node.dir / "kula.node").read_text()
    finalize([node.restart()])
    node.kill()
    assert "\nversion 5\n" in (node.dir / "kula.node").read_text()
    assert level(node.start()) == 5
    check(node, files)


@pytest.mark.sanitize
def test_snapshot_of_a_log(make_node, files):
    node = make_node("--appendonly", "yes")
    shutil.copytree(files / "snapshot", node.dir, dirs_exist_ok=True)
    check(node.start(), files)


def test_backup(start_node, files):
    node = start_node()
    result = node.ctl("restore", files / "backup")
    assert result.returncode == 0, result.stderr
    check(node, files)


def test_snapshots_and_cbor_wait_for_the_raise(make_node, files):
    node = make_node()
    shutil.copytree(files / "saved", node.dir, dirs_exist_ok=True)
    payload = bytes.fromhex("078145e25238df912c040501f5000e00524a0dcb474141e0")
    with pytest.raises(redis.ResponseError, match="feature level"):
        node.start().call("SYNC")
    with pytest.raises(redis.ResponseError, match="Bad data"):
        node.call("RESTORE", "cbor", 0, payload)
    finalize([node])
    node.call("RESTORE", "cbor", 0, payload)
    assert node.call("JSON.GET", "cbor") == "true"
