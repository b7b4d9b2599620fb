"""Mergeable and conditional writes during a partition of real processes."""

from harness import wait_for

KEYS = 100


def for_keys(node, command, prefix, *rest):
    pipeline = node.client().pipeline(transaction=False)
    for i in range(KEYS):
        pipeline.execute_command(command, f"{prefix}:{i}", *rest)
    return pipeline.execute(raise_on_error=False)


def write_all(node, *command):
    wait_for(lambda: not any(isinstance(reply, Exception)
                             for reply in for_keys(node, *command)))


def test_later_writes_win_and_locks_stay_exclusive(start_ring):
    ring = start_ring(5, "--quorum-timeout-ms", "1000", relay=True)
    ring.partition([ring[3], ring[4]])
    for prefix in ("set", "del"):
        write_all(ring[0], "SET", prefix, "old")
    written = ring[0].client().time()[0]
    wait_for(lambda: ring[4].client().time()[0] > written + 1)
    write_all(ring[4], "SET", "set", "new")
    write_all(ring[4], "DEL", "del")
    grants = [sum(reply is True for reply in replies) for replies in zip(
        for_keys(ring[0], "SET", "lock", "a", "NX"),
        for_keys(ring[4], "SET", "lock", "b", "NX"))]
    assert max(grants) == 1

    ring.heal()
    wait_for(lambda: for_keys(ring[1], "GET", "set") == ["new"] * KEYS)
    wait_for(lambda: for_keys(ring[1], "GET", "del") == [None] * KEYS)
