"""Graceful stops are invisible to the clients of other nodes."""

import pytest

from harness import TIMEOUT, pairs, wait_for
from steady_load import SteadyLoad


def is_safe(node):
    return pairs(node.call("KULA.SAFETOSTOP"))["safe"]


@pytest.mark.ci
@pytest.mark.parametrize("nodes, restarts, appendonly", [
    (3, 3, "no"),
    pytest.param(3, 20, "no", marks=pytest.mark.full),
    pytest.param(5, 20, "yes", marks=pytest.mark.full)])
def test_restarts_under_load(start_ring, nodes, restarts, appendonly):
    ring = start_ring(nodes, "--appendonly", appendonly,
                      "--shutdown-timeout", 60, "--node-timeout-ms", 60000)
    with SteadyLoad(ring) as load:
        for turn in range(restarts):
            node = ring[turn % nodes]
            wait_for(lambda: is_safe(node), "a safe moment to stop")
            load.restart(node)
    assert load.wrong == []
    assert load.errors == []
    load.check_data(ring[0])
    assert not any("no longer waiting" in node.log() for node in ring)


@pytest.mark.full
def test_nodes_join_and_leave_under_load(start_ring):
    ring = start_ring(3)
    with SteadyLoad(ring) as load:
        ring.add(3)
        ring.start()
        leavers = ring[2:5]
        load.stopping.update(leavers)
        ring[0].call("KULA.TOPOLOGY", "APPLY", "LEAVE",
                     *(node.id() for node in leavers))
        assert [node.process.wait(TIMEOUT) for node in leavers] == [0, 0, 0]
    assert load.wrong == []
    assert load.errors == []
    load.check_data(ring[5])


def test_clean_restart_keeps_conditional_writes(start_ring):
    first, second, dead = start_ring(3, "--appendonly", "yes",
                                     "--node-timeout-ms", 1000)
    assert first.call("SET", "lock", "first", "NX")
    dead.kill()
    second.restart()
    wait_for(lambda: first.call("SET", "other", "x", "NX"))
    assert not second.call("SET", "lock", "second", "NX")


@pytest.mark.ci
def test_stopping_every_node_needs_no_timeout(start_ring):
    first, *others = ring = start_ring(3, "--shutdown-timeout", 100 * TIMEOUT)
    first.client().shutdown()
    assert not is_safe(others[0])
    for node in others:
        node.process.terminate()
    assert [node.process.wait(TIMEOUT) for node in ring] == [0, 0, 0]
