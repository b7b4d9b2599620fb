"""Restarts that wait only for /readyz or kula-ctl ready lose nothing."""

import os
import shutil

import pytest

from admin_port import start_with_admin
from harness import TIMEOUT, wait_for
from ports import free_port
from releases import LATEST, old_server

KEYS = {f"key{i}": os.urandom(1000).hex() for i in range(2000)}


def has_all_keys(node):
    return node.call("MGET", *KEYS) == list(KEYS.values())


def wait_ready(node):
    result = node.ctl("ready", f"--wait={TIMEOUT}")
    assert result.returncode == 0, result.stderr


@pytest.mark.ci
def test_an_empty_node_serves_but_is_not_ready(make_ring):
    ring = make_ring(3, "--save", "")
    admin, node = start_with_admin(ring)[0], ring[0]
    node.client().mset(KEYS)
    for other in ring[1:]:
        other.call("CONFIG", "SET", "transfer-rate", "1kb")
    node.restart()
    wait_for(lambda: admin.request("/readyz").body == "catching up\n")
    assert has_all_keys(node)
    assert (admin.status("/readyz"), admin.status("/healthz")) == (503, 200)
    result, info = node.ctl("ready"), node.info()
    assert result.returncode == 1 and "catching up" in result.stderr
    assert info["role"] == "master"
    assert info["loading"] == info["ring_ready"] == 0

    for other in ring[1:]:
        other.call("CONFIG", "SET", "transfer-rate", 0)
    wait_ready(node)
    assert admin.status("/readyz") == 200
    assert node.info()["ring_unsettled"] == 0


@pytest.mark.full
@pytest.mark.parametrize("count, has_volumes, upgrades", [
    (3, False, False), (5, False, True), (3, True, True)],
    ids=["without_volumes", "upgrade_without_volumes", "upgrade"])
def test_nodes_restart_in_turn(make_ring, count, has_volumes, upgrades):
    """A low transfer-rate stands for a large data set."""
    ring = make_ring(count, "--io-threads", 1, "--transfer-rate", "2mb")
    new_server = ring[0].server
    for node in ring:
        node.options += ["--node-name", node.dir.name]
        if upgrades:
            node.server = old_server(LATEST)
    ring.start()
    wait_ready(ring[0])
    ring[0].client().mset(KEYS)
    for node in ring:
        node.kill()
        node.server = new_server
        if not has_volumes:
            shutil.rmtree(node.dir)
            node.dir.mkdir()
            if node not in ring[:2]:  # some seeds must keep their addresses
                node.port = free_port()
        node.start(wait=False)
        wait_ready(node)
    assert has_all_keys(ring[0])
    ring.wait_healthy()


@pytest.mark.full
def test_the_only_seed_restarts_without_its_directory(make_ring):
    ring = make_ring(3)
    for node in ring:
        del node.options[node.options.index("--ring-seeds") + 2:]
    seed = ring.start()[0]
    seed.client().mset(KEYS)
    seed.kill()
    shutil.rmtree(seed.dir)
    seed.dir.mkdir()
    wait_for(lambda: "DOWN" in ring[1].ctl("status").stdout)
    seed.start()
    wait_for(lambda: seed.info("ring")["ring_ready"])
    ring[1].kill()
    assert has_all_keys(seed)


def test_a_restarted_node_drops_the_command_of_a_departed_client(start_ring):
    # The long timeout keeps the node from serving alone.
    node, *others = ring = start_ring(3, "--node-timeout-ms", 30000)
    node.stop()
    for other in others:
        other.pause()
    node.start(wait=False)
    leaving = wait_for(node.client).connection
    leaving.send_packed_command(leaving.pack_commands(
        [("SELECT", 0), ("SET", "abandoned", 1)]))
    leaving.read_response()
    leaving.disconnect()
    wait_for(lambda: node.info("clients")["blocked_clients"] == 0)
    for other in others:
        other.resume()
    ring.wait_healthy()
    assert not node.call("EXISTS", "abandoned")
