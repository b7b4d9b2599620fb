"""kula-ctl primaries."""

import pytest

from harness import TIMEOUT, pairs, wait_for


def primaries(node):
    return {run[2] for run in pairs(node.call("KULA.RING"))["primaries"]}


@pytest.mark.full
@pytest.mark.parametrize("size", [3, 5])
def test_primaries_stay_off_a_node_until_allowed(start_ring, size):
    ring = start_ring(size)
    ring[0].call("SET", "key", 1)
    number = max(primaries(ring[0]))
    slow, other, *rest = sorted(ring, key=lambda node: pairs(
        node.call("KULA.STATUS"))["number"] != number)
    result = other.ctl("primaries", "off", number, f"--wait={TIMEOUT}")
    assert result.returncode == 0, result.stderr
    wait_for(lambda: not any(primaries(node) & {0, number} for node in ring))
    assert slow.call("INCR", "key") == 2

    slow.stop()
    result = other.ctl("primaries", "off", number, "--wait=1")
    assert result.returncode == 5 and "is stored" in result.stderr
    slow.start()
    wait_for(lambda: "PROBATION" in slow.ctl("status").stdout)
    assert other.ctl("primaries", "on", number).returncode == 0
    for node in other, *rest:
        assert other.ctl("primaries", "off", node.id()).returncode == 0
    wait_for(lambda: number in primaries(other))
    assert "no other node" in other.ctl("primaries", "off", number).stderr
    assert slow.client().mset(dict.fromkeys(range(50), 1))
    assert other.ctl("primaries", "away", number).returncode == 2


def test_status_does_not_repeat_advice_that_was_taken(make_ring):
    ring = make_ring(3, relay=True)
    ring.start()
    assert ring[0].ctl("primaries", "off", ring[2].id()).returncode == 0
    ring.delay([ring[2]], ring[:2], 0.06)
    wait_for(lambda: "Slow node" in (text := ring[0].ctl("status").stdout)
             and "Meanwhile" not in text)
