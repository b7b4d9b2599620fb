"""The order of a connection that the tasks of a real client share."""

import time

import pytest

from harness import wait_for
from test_applications import application, require

TRIALS = 400  # before each pause, and at the end


@pytest.mark.parametrize("size", [pytest.param(3, marks=pytest.mark.full), 5])
def test_ioredis_tasks_share_a_connection(start_ring, size):
    require("npm")
    ring = start_ring(size)
    with application("pipeline-order.js", ring, 0) as program:
        def trials():
            return int(ring[0].call("GET", "trials") or 0)

        def work():
            goal = trials() + TRIALS
            wait_for(lambda: program.poll() is not None or trials() >= goal)

        for node in ring:
            work()
            node.pause()
            time.sleep(0.2)
            node.resume()
        work()
        ring[0].call("SET", "stop", 1)
