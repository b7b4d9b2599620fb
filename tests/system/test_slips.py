"""One node's file takes neither the keys nor the users of the others."""

import os
import shutil

import pytest

from harness import TIMEOUT, pairs, wait_for
from test_reload import reload, setting, use_file

KEYS = [f"key{n}" for n in range(2400)]
LARGE, ABSURD = 4 << 30, 4 << 20
USERS = "user app on >secret ~* +@all\nuser old on >secret ~* +@all\n"


def start_with_files(make_ring, tmp_path, text, *options):
    ring = make_ring(3, "--maxmemory-policy", "allkeys-lru", *options)
    paths = [use_file(node, tmp_path / f"etc{n}", text)
             for n, node in enumerate(ring)]
    return ring.start(), paths


def members(node):
    return [pairs(row) for row in node.call("KULA.NODES")]


def fill(ring):
    """Write 24 MB, and wait until each node can judge a limit by it."""
    pipeline = ring[0].client().pipeline(transaction=False)
    for key in KEYS:
        pipeline.set(key, os.urandom(10_000))
    pipeline.execute()
    for node in ring:
        wait_for(lambda: (node.dir / "kula.limit").exists())
        wait_for(lambda: sum(row["keys"] for row in members(node))
                 == len(ring) * len(KEYS))


def kept(node):
    return node.call("EXISTS", *KEYS)


def status(node):
    return " ".join(node.ctl("status").stdout.split())


def limit(node, name="maxmemory"):
    return int(setting(node, name))


def test_an_absurd_limit_is_held_until_most_files_agree(make_ring, tmp_path):
    ring, paths = start_with_files(make_ring, tmp_path, "maxmemory 4gb\n")
    fill(ring)
    paths[2].write_text("maxmemory 4mb\n")
    for apply in reload, lambda node: node.restart():
        apply(ring[2])
        wait_for(lambda: "maxmemory of 4 MiB is held back: it is far below"
                 in status(ring[0]))
        assert "config set maxmemory" not in status(ring[0])
        assert limit(ring[2]) == LARGE
        ring.wait_healthy()
        assert kept(ring[0]) == len(KEYS)

    # A command ends the hold, and the next reload does not undo that.
    ring[2].here("CONFIG", "SET", "maxmemory", "3gb")
    wait_for(lambda: "held back" not in status(ring[0]))
    reload(ring[2])
    assert limit(ring[2]) == 3 << 30

    paths[1].write_text("maxmemory 4mb\n")
    reload(ring[1])
    wait_for(lambda: limit(ring[1]) == limit(ring[2]) == ABSURD)
    wait_for(lambda: "held back" not in status(ring[0]))


@pytest.mark.ci
@pytest.mark.parametrize("how", ["reload", "restart"])
def test_a_limit_that_holds_the_data_applies(make_ring, tmp_path, how):
    ring, paths = start_with_files(make_ring, tmp_path, "maxmemory 4gb\n")
    fill(ring)
    for mebibytes in 1024, 100:
        for node, path in zip(ring, paths):
            path.write_text(f"maxmemory {mebibytes}mb\n")
            reload(node) if how == "reload" else node.restart()
            wait_for(lambda: limit(node) == mebibytes << 20)
            ring.wait_healthy()
    assert kept(ring[0]) == len(KEYS)
    assert "held back" not in status(ring[0])


@pytest.mark.ci
def test_an_absurd_disk_limit_is_held(make_ring, tmp_path):
    ring, paths = start_with_files(
        make_ring, tmp_path, "disk-max-bytes 4gb\nmaxmemory 1gb\n",
        "--appendonly", "yes")
    fill(ring)
    paths[2].write_text("disk-max-bytes 4mb\nmaxmemory 1gb\n")
    ring[2].restart()
    wait_for(lambda: "disk-max-bytes of 4 MiB is held back: it is far below"
             in status(ring[0]))
    assert limit(ring[2], "disk-max-bytes") == LARGE

    # A tier may have little memory, and a steep drop needs only one restart.
    paths[2].write_text("disk-max-bytes 256mb\nmaxmemory 24mb\n")
    ring[2].restart()
    wait_for(lambda: limit(ring[2], "disk-max-bytes") == 256 << 20)
    assert limit(ring[2]) == 24 << 20
    assert kept(ring[0]) == len(KEYS)


@pytest.mark.ci
@pytest.mark.parametrize("kind", ["new", "wiped", "upgraded"])
def test_a_node_without_a_last_limit_stays_out(make_ring, tmp_path, kind):
    ring, _ = start_with_files(make_ring, tmp_path, "", "--appendonly", "yes")
    fill(ring)
    node = ring.add()[0] if kind == "new" else ring[2]
    if kind != "new":
        node.stop()
        (node.dir / "kula.limit").unlink()
    if kind == "wiped":
        shutil.rmtree(node.dir)
        node.dir.mkdir()
    path = use_file(node, tmp_path / "small", "maxmemory 4mb\n")
    assert node.start(wait=False).process.wait(TIMEOUT) == 1
    assert "staying out of the ring: maxmemory is 4 MiB" in node.log()
    assert sum(row["number"] > 0 for row in members(ring[0])) == 3
    assert kept(ring[0]) == len(KEYS)

    path.write_text("")
    ring.start()
    assert kept(node) == len(KEYS)


@pytest.mark.ci
@pytest.mark.parametrize("has_last_limit", [True, False])
def test_a_restart_of_all_nodes_judges_by_present_figures(
        make_ring, tmp_path, has_last_limit):
    """The figures that the nodes have saved are those of an empty ring."""
    ring, paths = start_with_files(
        make_ring, tmp_path, "disk-max-bytes 4gb\nmaxmemory 1gb\n",
        "--appendonly", "yes")
    fill(ring)
    for node in ring:
        node.stop()
    if not has_last_limit:
        (ring[2].dir / "kula.limit").unlink()
    paths[2].write_text("disk-max-bytes 4mb\nmaxmemory 1gb\n")
    for node in reversed(ring):
        node.start(wait=False)
    if has_last_limit:
        warning = "of 4 MiB is held back: it is far below"
        wait_for(lambda: warning in ring[2].log())
        assert limit(ring[2], "disk-max-bytes") == LARGE
        ring.wait_healthy()
    else:
        assert ring[2].process.wait(TIMEOUT) == 1
        assert "staying out of the ring" in ring[2].log()
        paths[2].write_text(paths[0].read_text())
        ring.start()
    assert kept(ring[0]) == len(KEYS)


def events(node):
    return node.ctl("events").stdout


@pytest.mark.parametrize("how", [
    "reload", pytest.param("restart", marks=pytest.mark.ci)])
def test_files_that_lose_all_users_remove_none(make_ring, tmp_path, how):
    ring, paths = start_with_files(make_ring, tmp_path, USERS)

    def edit(text):
        paths[2].write_text(text)
        reload(ring[2]) if how == "reload" else ring[2].restart()

    edit("")
    wait_for(lambda: "had users and now have none" in status(ring[0]))
    for node in ring:
        assert node.call("ACL", "USERS") == ["app", "default", "old"]

    edit(USERS.splitlines()[0])
    wait_for(lambda: ring[0].call("ACL", "USERS") == ["app", "default"])
    wait_for(lambda: "removed old" in events(ring[0]))
    wait_for(lambda: "now have none" not in status(ring[0]))

    edit("")
    wait_for(lambda: "now have none" in status(ring[0]))
    assert ring[1].call("ACL", "DELUSER", "app") == 1
    wait_for(lambda: "removed app" in events(ring[0]))
    wait_for(lambda: "now have none" not in status(ring[0]))
