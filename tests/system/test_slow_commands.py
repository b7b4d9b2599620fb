"""A node whose worker runs a slow command is not taken for a failed one."""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import pairs, wait_for

pytestmark = pytest.mark.full

# Silence breaks a link after 2 s, and makes a member SUSPECT after 3 s.
SLOW_SECONDS = 4
OPTIONS = "--quorum-timeout-ms", 60000


def slow_command(size):
    """The match takes quadratic time, and the worker cannot interrupt it."""
    return "SSCAN", "slow", 0, "MATCH", "*" + "a?" * size + "b*"


def store(node, size):
    node.call("DEL", "slow")
    node.call("SADD", "slow", "a" * 4 * size)


def run_timed(node, size):
    start = time.monotonic()
    assert node.call(*slow_command(size)) == (0, [])
    return time.monotonic() - start


def scaled(size, seconds, wanted_seconds):
    return int(size * (wanted_seconds / seconds) ** 0.5)


def size_for(node, seconds, size=3000):
    """Return the size that takes about that long in this build."""
    store(node, size)
    return scaled(size, run_timed(node, size), seconds)


def view(observer, node_id):
    members = map(pairs, observer.call("KULA.NODES"))
    return next(member for member in members if member["id"] == node_id)


def links_lost(ring):
    return [node.info("ring")["bus_links_lost"] for node in ring]


@pytest.mark.parametrize("workers, loop, tls",
                         [(2, "io_uring", False), (1, "epoll", True)])
@pytest.mark.alone
def test_slow_command_costs_no_link(make_ring, authority, workers, loop, tls):
    ring = make_ring(3, *OPTIONS, "--io-threads", workers,
                     *(["--tls-replication", "yes"] if tls else []))
    for node in ring:
        if tls:
            authority.secure(node)
        node.start(wait=False, env={**os.environ, "KULA_LOOP": loop})
    ring.wait_healthy()
    slow, slow_id = ring[0], ring[0].id()
    before, states = links_lost(ring), set()
    size, seconds = size_for(slow, SLOW_SECONDS + 1), 0
    with ThreadPoolExecutor() as pool:
        while seconds < SLOW_SECONDS:
            store(slow, size)
            command = pool.submit(run_timed, slow, size)
            while not command.done():
                states |= {view(node, slow_id)["health"] for node in ring[1:]}
                time.sleep(0.1)
            seconds = command.result()
            size = scaled(size, seconds, SLOW_SECONDS + 1)
    assert states == {"up"}
    ring.wait_healthy()
    assert links_lost(ring) == before


def test_busy_node_that_freezes_is_detected(start_ring):
    ring = start_ring(3, *OPTIONS, "--io-threads", 1)
    slow, slow_id = ring[0], ring[0].id()
    size = size_for(slow, 20)
    store(slow, size)
    connection = slow.client().connection
    connection.send_command(*slow_command(size))
    assert not connection.can_read(timeout=0.5)
    slow.pause()
    wait_for(lambda: not view(ring[1], slow_id)["reachable"])
