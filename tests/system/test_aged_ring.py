"""A ring that aged under the previous release is as new after the upgrade."""

import pytest

from fake_clock import FakeClock
from harness import SERVER, TIMEOUT, wait_for
from releases import LATEST, finalize, old_server
from ring_costs import KEYS, absent_key, costs_of, excess, names, write_keys

pytestmark = pytest.mark.release

OPTIONS = ("--replicas", 3, "--appendonly", "yes")
SCALINGS, EXTRA_NODES, ROLLING_RESTARTS = 5, 2, 20
DAY_SECONDS = 24 * 3600
MEASUREMENTS = 10


class AgedRing:
    """Its past is yesterday, since a provisional share stays for an hour."""

    def __init__(self, ring, folder):
        self.ring, self.turns = ring, 0
        self.clock = FakeClock(folder)
        self.clock.set(-DAY_SECONDS)

    def start(self):
        for node in self.ring:
            if not node.is_running():
                node.start(wait=False, env=self.clock.env)
        self.ring.start()

    def pass_night(self):
        for node in self.ring:
            node.stop()
        self.clock.set(0)
        self.start()

    def write(self, node, **options):
        self.turns += 1
        write_keys(node, self.turns, **options)

    def check(self):
        for node in self.ring:
            assert node.call("MGET", *names("counter")) == \
                [str(self.turns)] * KEYS
            assert node.call("HGET", "hash:0", "field1") == \
                f"value{self.turns:04}"

    def restart_all(self, server):
        for node in self.ring:
            node.stop()
            node.server = server
            self.start()
            self.write(node)

    def partition(self):
        """Each side of a divided ring takes writes. Only the larger one is sure
        to have an owner of every map. Streams would need a quorum."""
        few, node = self.ring[::3], self.ring[1]
        assert node.ctl("config", "set", "sloppy-quorum", 2).returncode == 0
        self.ring.partition(few)
        wait_for(lambda: all("DOWN" in node.ctl("status").stdout
                             for node in self.ring[1:3]), "the partition")
        self.write(few[0], kinds=["counter"])
        self.write(node, kinds=["string", "counter", "hash", "set", "zset"])
        self.ring.heal()
        self.ring.wait_healthy()
        assert node.ctl("config", "set", "sloppy-quorum", 0).returncode == 0

    def scale_up_and_down(self, meanwhile):
        ring, seeds = self.ring, list(self.ring.seeds)
        added = ring.add(EXTRA_NODES)
        for node in added:
            node.server = ring[0].server
        self.start()
        meanwhile()
        for node in added:
            done = ring[0].ctl("leave", node.id(), "--yes", f"--wait={TIMEOUT}")
            assert done.returncode == 0, done.stdout + done.stderr
            node.wait()
            ring.nodes.remove(node)
        ring.seeds = seeds
        ring.wait_healthy()


def is_at_rest(ring):
    """Return true once probation has ended, and deleting an absent key leaves
    no tombstone. The ring then expects no late writes."""
    ring[0].call("DEL", absent_key())
    infos = [node.client().info("ring") for node in ring]
    return not any(info[name] for info in infos
                   for name in ("tombstone_bytes", "ring_nodes_on_probation"))


def test_an_aged_ring_rolls_back_and_then_costs_no_more(make_ring, tmp_path):
    old = old_server(LATEST)
    ring = make_ring(3, *OPTIONS, relay=True)
    for node in ring:
        node.server = old
    aged = AgedRing(ring, tmp_path)
    aged.start()
    aged.write(ring[0])
    for _ in range(SCALINGS - 1):
        aged.scale_up_and_down(lambda: aged.write(ring[-1]))
    aged.scale_up_and_down(aged.partition)
    for _ in range(ROLLING_RESTARTS):
        aged.restart_all(old)
    aged.pass_night()
    old_costs = costs_of(ring)

    for server in SERVER, old, SERVER:
        aged.restart_all(server)
        aged.check()
    finalize(ring)

    fresh = make_ring(3, *OPTIONS, relay=True).start()
    for turn in range(aged.turns):  # a stream's size depends on its writes
        write_keys(fresh[0], turn)
    wait_for(lambda: is_at_rest(ring), "the end of the upgrade", 5 * TIMEOUT)
    aged.write(ring[0])
    write_keys(fresh[0], aged.turns)
    aged.check()

    # Traffic is noisy, so a figure counts only if it is always too high.
    worse = set(old_costs)
    for _ in range(MEASUREMENTS):
        costs, fresh_costs = costs_of(ring), costs_of(fresh)
        worse &= set(excess(costs, fresh_costs))
        if not worse:
            break
    for name, cost in costs.items():
        print(f"{name}: {old_costs[name]:.0f} aged, {cost:.0f} upgraded, "
              f"{fresh_costs[name]:.0f} fresh")
    assert not worse
