"""Writes reach a replica that missed them."""

from harness import wait_for


def local_value(node, key):
    copy = node.call("KULA.LOCAL", key)
    return copy and copy[0]


def test_partitioned_replica_catches_up(start_ring):
    ring = start_ring(3, relay=True)
    ring.partition([ring[2]])
    wait_for(lambda: ring[0].call("SET", "key", "value"), "a write quorum")
    assert local_value(ring[2], "key") is None
    ring.heal()
    wait_for(lambda: local_value(ring[2], "key") == "value", "the repair")


def test_killed_replica_catches_up(start_ring):
    ring = start_ring(3)
    ring[2].kill()
    wait_for(lambda: ring[0].call("SET", "key", "value"), "a write quorum")
    ring[2].start()
    wait_for(lambda: local_value(ring[2], "key") == "value", "the repair")
