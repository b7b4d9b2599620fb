"""A ring below the previous release's feature level raises itself to that."""

import pytest
import redis

import stopped_rings_data
from harness import SERVER, TIMEOUT, wait_for
from releases import (FLOOR_LEVEL, HIGHEST_LEVEL, TOO_OLD, finalize, level,
                      old_server, restore_ring, unpacked)

ADVICE = "kula-ctl upgrade unblock"


def check_data(nodes):
    for node in nodes:
        node.wait_ready()
        assert level(node) == FLOOR_LEVEL
        stopped_rings_data.check(node, unpacked("stopped-rings") / TOO_OLD)


def await_stalled_raise(node):
    wait_for(lambda: ADVICE in node.log(), "the advice")
    wait_for(lambda: "DOWN" in str(node.call("KULA.NODES")).upper(),
             "a member to be DOWN")


def force_the_raise(node, is_late=False):
    if not is_late:
        await_stalled_raise(node)
    forced = node.ctl("upgrade", "unblock", "--yes")
    assert forced.returncode == 0, forced.stdout + forced.stderr
    assert is_late or "Raised the ring" in forced.stdout


@pytest.fixture
def waiting_ring(make_ring):
    """Two of the three members run, and have said what they wait for."""
    ring = make_ring(3, *stopped_rings_data.OPTIONS)
    for node in restore_ring(ring, "stopped-rings", TOO_OLD)[:2]:
        node.start(wait=False)
    for node in ring[:2]:
        await_stalled_raise(node)
    for node in ring[:2]:
        assert level(node) < FLOOR_LEVEL
        assert ADVICE in node.ctl("upgrade", "status").stdout
        assert "waits to raise" in " ".join(node.ctl("status").stdout.split())
        for command in ("GET", "counter"), ("INCR", "counter"):
            with pytest.raises(redis.BusyLoadingError):
                node.call(*command)
    return ring


@pytest.mark.ci
def test_the_raise_waits_for_a_member_that_is_down(waiting_ring):
    check_data(waiting_ring.start())
    force_the_raise(waiting_ring[0], is_late=True)
    check_data(waiting_ring)
    finalize(waiting_ring)


@pytest.mark.full
def test_a_forced_raise_stops_at_the_floor(waiting_ring):
    ring = waiting_ring
    assert ring[0].ctl("upgrade", "finalize", "--yes").returncode == 8
    force_the_raise(ring[0])
    check_data(ring[:2])
    check_data(ring.start())
    finalize(ring)
    ring[2].kill()
    assert level(ring[2].start()) == HIGHEST_LEVEL


@pytest.mark.release
@pytest.mark.parametrize("is_member", [True, False])
def test_a_node_that_meets_an_older_release_exits(make_ring, is_member):
    old, ring = old_server(TOO_OLD), make_ring(3, "--appendonly", "yes")
    for node in ring:
        node.server = old
    ring.start()[0].call("SET", "key", "value")
    if is_member:
        (node := ring[2]).stop()
    else:
        node, = ring.add()
    node.server = SERVER
    assert node.start(wait=False).process.wait(TIMEOUT) == 1
    assert "upgrade the ring to 1.0 first" in node.log()

    # The ring, and a member's directory, still suit the older release.
    node.server = old
    del ring.nodes[3:]
    for member in ring.start():
        assert level(member) < FLOOR_LEVEL
        assert member.call("GET", "key") == "value"
