"""A member restarts with another rack or data centre."""

import json

import pytest

from admin_port import AdminPort
from harness import TIMEOUT, pairs, wait_for
from small_disk import status_text
from test_placement import change, faultless_load, plan, set_sizes


def restart_with(node, *options):
    assert node.ctl("safe-to-stop", f"--wait={TIMEOUT}").returncode == 0
    node.stop()
    node.options += options
    node.start()


def count_doubled(ring):
    """Count the replica sets with two copies in one configured rack."""
    rows = [pairs(row) for row in ring[0].call("KULA.NODES")]
    racks = {row["number"]: row["rack"] for row in rows}
    return sum(len({racks[owner] for owner in owners}) < 3
               for owners in set_sizes(ring[0]))


def is_mentioned(node, field):
    status = json.loads(node.ctl("--json", "status").stdout)
    return "rack has changed" in str(status[field])


@pytest.mark.ci
def test_a_new_name_is_a_note_and_moves_nothing(start_ring):
    ring = start_ring(3)
    restart_with(ring[1], "--rack", "elsewhere")
    ring.wait_healthy()
    wait_for(lambda: is_mentioned(ring[0], "notes"))
    assert not is_mentioned(ring[0], "findings")
    done = change(ring[0], "rebalance")
    assert "new rack of node" in done["description"]
    assert done["slots_to_move"] == 0
    wait_for(lambda: not is_mentioned(ring[0], "notes"))


@pytest.mark.full
def test_a_shared_rack_is_never_called_harmless(make_ring):
    ring = make_ring(3)
    for node, rack in zip(ring, "abc"):
        node.options += ["--rack", rack]
    admin = AdminPort(ring[1])
    ring.start()
    restart_with(ring[1], "--rack", "a")
    wait_for(lambda: "hold copies of the same keys" in ring[1].log())
    assert "no second copy" not in ring[1].log()
    assert "delete one of those pods" in ring[1].log()
    metrics = admin.metrics()
    assert metrics['kula_finding{code="rack-shares-copies"}'] == 1
    assert metrics['kula_finding{code="rack-vital"}'] == 1


@pytest.mark.full
def test_rebalance_separates_copies_that_share_a_rack(start_ring):
    ring = start_ring(6, "--io-threads", 1)
    numbers = {pairs(row)["id"]: pairs(row)["number"]
               for row in ring[0].call("KULA.NODES")}
    together = next(iter(set_sizes(ring[0])))
    ordered = sorted(ring, key=lambda node: numbers[node.id()] not in together)
    for node, zone in zip(ordered, "aabbcc"):
        restart_with(node, "--rack", f"zone-{zone}")
    ring.wait_healthy()
    assert count_doubled(ring) > 0
    first, second = sorted(numbers[node.id()] for node in ordered[:2])
    warning = (f"Nodes {first}, {second} hold copies of the same keys, "
               'and are in rack "zone-a"')
    wait_for(lambda: warning in status_text(ring[0]))
    assert plan(ring[0], "rebalance")["slots_to_move"] > 0

    ring[0].client().mset({key: "v" * 20_000 for key in range(300)})
    assert ring[0].ctl("jobs", "throttle", "1kb").returncode == 0
    with faultless_load(ring[:2]):
        change(ring[0], "rebalance", how=["--yes"])
        wait_for(lambda: "to receive its slots" in ring[0].ctl("jobs").stdout)
        assert "present racks" in ring[0].ctl("jobs", "cancel", "--yes").stderr
        assert ring[0].ctl("jobs", "throttle", "off").returncode == 0
        assert ring[0].ctl("jobs", f"--wait={TIMEOUT}").returncode == 0
    assert count_doubled(ring) == 0
    wait_for(lambda: "rack has changed" not in status_text(ring[0]))


@pytest.mark.full
def test_a_new_data_centre_needs_a_replacement(start_ring):
    ring = start_ring(3)
    restart_with(ring[1], "--datacenter", "west", "--rack", "elsewhere")
    ring.wait_healthy()
    assert "new rack" not in change(ring[0], "rebalance")["description"]
    wait_for(lambda: "datacenter has changed" in status_text(ring[0]))
    assert "kula-ctl replace" in status_text(ring[0])
