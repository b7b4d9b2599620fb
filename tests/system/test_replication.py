"""A node fails: other nodes' clients go on, and it catches up afterwards."""

import itertools
import random
import threading
import time

import pytest
import redis

from harness import TIMEOUT, wait_for

TAGS = [f"{{{i}}}" for i in range(8)]
MOVE = """
redis.call('RPUSH', KEYS[1], ARGV[1])
return redis.call('INCR', KEYS[2])"""


class ExactLoad:
    """Counters, scripts and a queue for each tag, with every reply known."""

    def __init__(self, node):
        self.node = node
        self.rounds, self.longest, self.failure = 0, 0, None
        self.done = threading.Event()
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self):
        client = self.node.client(single_connection_client=False)
        try:
            while not self.done.is_set():
                number = self.rounds + 1
                pipeline = client.pipeline(transaction=False)
                for tag in TAGS:
                    pipeline.eval(MOVE, 2, f"{tag}jobs", f"{tag}n", number)
                    pipeline.incr(f"{tag}n").lpop(f"{tag}jobs").get(f"{tag}n")
                began = time.monotonic()
                replies = pipeline.execute()
                self.longest = max(self.longest, time.monotonic() - began)
                assert replies == len(TAGS) * [2 * number - 1, 2 * number,
                                               str(number), str(2 * number)]
                self.rounds = number
        except (AssertionError, redis.RedisError) as failure:
            self.failure = failure

    def advance(self):
        """Wait for whole rounds that begin after this call."""
        goal = self.rounds + 3
        wait_for(lambda: self.failure or self.rounds >= goal, "progress")
        assert self.failure is None

    def close(self):
        self.done.set()
        self.thread.join()


def kill(ring, victim, load):
    victim.kill()
    load.advance()
    victim.start()


def freeze(ring, victim, load):
    victim.pause()
    load.advance()
    victim.resume()


def reset_links(ring, victim, load):
    ring.reset(victim)
    load.advance()


def restart(ring, victim, load):
    victim.stop()
    load.advance()
    victim.start()


def join_and_leave(ring, victim, load):
    newcomer, = ring.add()
    newcomer.start()
    ring.wait_healthy()
    load.node.call("KULA.TOPOLOGY", "APPLY", "LEAVE", victim.id())
    assert victim.process.wait(TIMEOUT) == 0
    ring.nodes.remove(victim)


def run_faults(ring, home, faults):
    """Return the longest wait of a pipeline for each kind of fault."""
    pauses = {}
    load = ExactLoad(home)
    try:
        for fault in faults:
            others = [node for node in ring if node is not home]
            primaries = [n for n in others if n.info()["replica_sets_led"]]
            load.advance()
            load.longest = 0
            fault(ring, random.choice(primaries or others), load)
            ring.wait_healthy()
            load.advance()
            name = fault.__name__
            pauses[name] = max(pauses.get(name, 0), round(load.longest, 3))
    finally:
        load.close()
    for node, tag in itertools.product(ring, TAGS):
        assert node.call("GET", f"{tag}n") == str(2 * load.rounds)
        assert node.call("LLEN", f"{tag}jobs") == 0
    return pauses


def start_with_home(start_ring, count, **how):
    """Return the ring, and the node that leads the fewest sets."""
    ring = start_ring(count, "--quorum-timeout-ms", 1000, **how)
    return ring, min(ring, key=lambda node: node.info()["replica_sets_led"])


def test_a_primary_is_killed_and_frozen(start_ring):
    run_faults(*start_with_home(start_ring, 3), [kill, freeze])


@pytest.mark.release
@pytest.mark.parametrize("count", [3, 5])
@pytest.mark.parametrize("faults", [
    10 * [kill, freeze, restart] + 5 * [join_and_leave], 10 * [reset_links]])
def test_many_faults(start_ring, count, faults):
    ring, home = start_with_home(start_ring, count, relay=reset_links in faults)
    print("longest pauses in seconds:", run_faults(ring, home, faults))


@pytest.mark.ci
def test_pipelined_writes_with_large_replies(start_ring):
    ring, _ = start_with_home(start_ring, 3)
    element = "x" * (1 << 20)
    for node in list(ring)[:2]:
        client = node.client()
        client.rpush("jobs", *[element] * 24)
        pipeline = client.pipeline(transaction=False)
        for _ in range(24):
            pipeline.lpop("jobs")
        assert pipeline.execute() == [element] * 24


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


@pytest.mark.ci
def test_killed_replica_catches_up(start_ring):
    ring = start_ring(3)
    ring[2].kill()
    wait_for(lambda: ring[0].call("SET", "key", "value"), "a write quorum")
    ring[2].start()
    wait_for(lambda: local_value(ring[2], "key") == "value", "the repair")
