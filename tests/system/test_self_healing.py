"""Real processes lose their data directories, and the ring recovers."""

import shutil

import pytest

from harness import pairs, wait_for

DATA = {f"key:{i}": str(i) for i in range(1000)}
QUICK = ("--node-timeout-ms", 1000)


def restart_empty(node):
    node.kill()
    shutil.rmtree(node.dir)
    node.dir.mkdir()
    node.start(wait=False)


def await_members(ring):
    """Wait until the running nodes, and no others, are the ring's members."""
    def is_done(node):
        status = pairs(node.call("KULA.TOPOLOGY", "STATUS"))
        return not status["busy"] and len(status["nodes"]) == len(ring)

    wait_for(lambda: all(node.call("DBSIZE") and is_done(node)
                         for node in ring), "the change to finish")
    ring.wait_healthy()


def assert_has_data(node):
    assert node.client().mget(list(DATA)) == list(DATA.values())


def test_every_node_restarts_empty_in_turn(start_ring):
    ring = start_ring(3, *QUICK)
    ring[0].client().mset(DATA)
    for node in ring:
        restart_empty(node)
        await_members(ring)
    assert_has_data(ring[0])


@pytest.mark.full
def test_forced_recovery_after_losing_the_majority(start_ring):
    ring = start_ring(3, *QUICK, "--write-quorum", 3)
    ring[0].client().mset(DATA)
    lost = [node.id() for node in ring[1:]]
    for node in ring[1:]:
        node.kill()
    wait_for(lambda: ring[0].call("KULA.TOPOLOGY", "APPLY", "FORCE", "REMOVE",
                                  *lost))
    wait_for(lambda: ring[0].call("SET", "lock", "x", "NX"))
    for node in ring[1:]:
        restart_empty(node)
    await_members(ring)
    assert_has_data(ring[2])


@pytest.mark.full
def test_agreed_replicas_override_the_directive(start_ring):
    ring = start_ring(3)
    ring[0].client().mset(DATA)
    wait_for(lambda: ring[0].call("KULA.TOPOLOGY", "APPLY", "REPLICAS", 2))
    await_members(ring)
    ring[1].options += ["--replicas", 2]
    ring[1].restart()
    ring.add()[0].start()
    await_members(ring)
    assert pairs(ring[3].call("KULA.TOPOLOGY", "STATUS"))["replicas"] == 2
    assert_has_data(ring[3])
