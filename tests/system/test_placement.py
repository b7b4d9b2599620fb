"""Few replica sets: new rings, kula-ctl rebalance, and a ring of thirty."""

import contextlib
import json
import os
import re
from collections import Counter

import pytest

from harness import TIMEOUT, TOP, pairs, wait_for
from steady_load import SteadyLoad

SLOTS = 16384
REFUSED = 8


class LightLoad(SteadyLoad):
    def _round(self, client, keys):
        self.done.wait(0.1)
        return super()._round(client, keys)


@contextlib.contextmanager
def faultless_load(nodes):
    with LightLoad(nodes) as load:
        load.wait_for_progress()
        yield
        load.wait_for_progress()
    assert (load.errors, load.wrong) == ([], [])
    load.check_data(nodes[0])


def change(node, *words, how=("--yes", f"--wait={TIMEOUT}")):
    result = node.ctl("--json", *words, *how)
    assert result.returncode == 0, result.stdout + result.stderr
    return json.loads(result.stdout)


def plan(node, *words):
    return change(node, *words, how=["--dry-run"])


def set_sizes(node):
    sizes = Counter()
    for first, last, owners, _ in pairs(node.call("KULA.RING"))["ranges"]:
        sizes[frozenset(owners)] += last - first + 1
    return sizes


def await_one_set_each(ring):
    def has_arrived(node):
        info = node.info("ring")
        return (info["replica_sets"], info["replica_sets_led"]) == (3, 1)

    wait_for(lambda: all(map(has_arrived, ring)), "one set for each node")
    ring.wait_healthy()
    for size in set_sizes(ring[0]).values():
        assert abs(size - SLOTS / len(ring)) < 1


def test_a_new_ring_has_one_set_for_each_node(common_ring):
    await_one_set_each(common_ring)
    assert plan(common_ring[0], "rebalance")["slots_to_move"] == 0
    assert common_ring[0].ctl("rebalance", 1).returncode == 2
    assert not re.search("^vnodes", (TOP / "utils/kula.conf").read_text(), re.M)


@pytest.mark.full
def test_a_ring_with_vnodes_converts_on_command(start_ring):
    ring = start_ring(5, "--vnodes", 64, "--ring-weight", 1)
    assert {pairs(row)["tokens"] for row in ring[0].call("KULA.NODES")} == {64}
    text = ring[0].ctl("rebalance", "--dry-run").stdout
    assert "Replica sets: 10 now, 5 after" in text and "vnodes is set" in text
    assert len(set_sizes(ring[0])) == 10
    with faultless_load(ring[:2]):
        assert change(ring[1], "rebalance")["state"] == "finished"
    await_one_set_each(ring)


@pytest.mark.full
def test_a_conversion_can_be_cancelled(start_ring):
    ring = start_ring(5, "--vnodes", 64)
    before = set_sizes(ring[0])
    ring[0].client().mset({i: os.urandom(20_000) for i in range(500)})
    assert ring[0].ctl("jobs", "throttle", "1kb").returncode == 0
    change(ring[0], "rebalance", how=["--yes"])
    change(ring[0], "jobs", "cancel")
    assert set_sizes(ring[0]) == before
    assert plan(ring[0], "weight", 1, 1.1)["sets_after"] == 10


@pytest.mark.full
def test_a_removal_cannot_be_cancelled(start_ring):
    ring = start_ring(5, "--io-threads", 1)
    ring[0].client().mset({i: os.urandom(20_000) for i in range(500)})
    assert ring[0].ctl("jobs", "throttle", "1kb").returncode == 0
    lost_id = ring[4].id()
    ring[4].kill()
    wait_for(lambda: ring[0].ctl("remove", lost_id, "--yes").returncode == 0)
    refusal = ring[0].ctl("jobs", "cancel", "--yes")
    assert refusal.returncode == REFUSED and "restoring" in refusal.stderr


@pytest.mark.full
def test_a_join_takes_no_memory_from_the_old_nodes(start_ring):
    def data_bytes():
        return [node.info("memory")["used_memory_dataset"] for node in ring[:6]]

    def has_joined():
        growth = [now / old for now, old in zip(data_bytes(), before)]
        assert max(growth) < 1.05
        return max(growth) < 0.95 and ring[6].info("ring")["replica_sets"] == 3

    ring = start_ring(6, "--io-threads", 1)
    client = ring[0].client()
    client.mset({i: os.urandom(2000) for i in range(8000)})
    assert client.wait(2, 0) == 2
    before = data_bytes()
    ring.add()[0].start()
    wait_for(has_joined, "the join")


@pytest.mark.release
def test_a_nearly_full_ring_moves_copies_directly(start_ring):
    ring = start_ring(8, "--io-threads", 1, "--replicas", 2)
    ring[0].client().mset({i: os.urandom(4000) for i in range(12_000)})
    least = 2 * SLOTS // 8
    assert plan(ring[0], "leave", 8)["slots_to_move"] > 1.2 * least
    for node in ring:
        node.call("CONFIG", "SET", "maxmemory", "12mb")
    wait_for(lambda: plan(ring[0], "leave", 8, "--force")["slots_to_move"]
             < 1.2 * least, "a plan with direct moves")


@pytest.mark.full
def test_a_ring_grows_loses_a_node_and_shrinks(start_ring):
    """tests/process/placement_long runs this with thirty nodes."""
    size = int(os.environ.get("KULA_RING_SIZE", 7))
    ring = start_ring(3, "--io-threads", 1)
    assert len(set_sizes(ring[0])) == 1
    with faultless_load(ring[:3]):
        for count in size - 4, 1:
            ring.add(count)
            await_one_set_each(ring.start())
        lost = ring.nodes.pop(3)
        lost_id = lost.id()
        lost.kill()
        wait_for(lambda: ring[0].ctl("remove", lost_id,
                                     "--dry-run").returncode == 0)
        change(ring[0], "remove", lost_id)
        await_one_set_each(ring)
        change(ring[0], "leave", *(node.id() for node in ring[4:]))
        del ring.nodes[4:]
        await_one_set_each(ring)
