"""The planner refuses changes whose data would not fit."""

import os

import pytest
import redis

from harness import pairs, wait_for


def refusal(node, *change):
    try:
        node.call("KULA.TOPOLOGY", "PLAN", *change)
    except redis.ResponseError as error:
        return str(error)
    return ""


@pytest.mark.ci
@pytest.mark.parametrize("remedy", [("maxmemory", "256mb"),
                                    ("maxmemory-policy", "allkeys-lru")])
def test_change_needs_room(start_ring, remedy):
    ring = start_ring(2, "--replicas", 1, "--ring-weight", 1,
                      "--maxmemory", "64mb",
                      "--maxmemory-policy", "noeviction")
    node = ring[0]
    assert refusal(node, "LEAVE", 2) == ""
    client = node.client()
    for index in range(420):
        client.set(f"key{index}", os.urandom(100_000))
    changes = [("LEAVE", 2), ("RETIRE", 2), ("WEIGHT", 2, 0.01),
               ("REPLICAS", 2)]
    for change in changes:
        wait_for(lambda: "has room for" in refusal(node, *change), change)
        assert refusal(node, "FORCE", *change) == ""
    wait_for(lambda: 40e6 < pairs(node.call(
        "KULA.TOPOLOGY", "PLAN", "FORCE", "REPLICAS", 2
    ))["bytes_to_move"] < 52e6, "an estimate near the 42 MB written")
    assert refusal(node, "WEIGHT", 2, 1.1) == ""
    for member in ring:
        member.call("CONFIG", "SET", *remedy)
    for change in changes:
        wait_for(lambda: refusal(node, *change) == "", change)


def test_cancel_keeps_the_node_that_a_removal_relied_on(start_ring):
    ring = start_ring(3, "--node-timeout-ms", 1000)
    node, dead = ring[0], ring[2].id()
    spare, = ring.add()
    spare.options += ["--ring-role", "spare"]
    ring.start()
    client = node.client()
    for index in range(500):
        client.set(f"key{index}", os.urandom(10_000))
    spare.here("CONFIG", "SET", "transfer-rate", 1000)

    def apply(*change):
        wait_for(lambda: node.call("KULA.TOPOLOGY", "APPLY", *change), change)
        wait_for(lambda: "agreed" in node.call("KULA.TOPOLOGY", "STATUS"))

    apply("PROMOTE", spare.id())
    assert refusal(node, "CANCEL") == ""
    ring[2].kill()
    apply("REMOVE", dead)
    assert "2 of 3 copies" in refusal(node, "CANCEL")
    assert refusal(node, "FORCE", "CANCEL") == ""
