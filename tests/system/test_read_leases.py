"""Leased reads are linearizable on real processes with four threads each."""

import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import wait_for

KEYS = [f"counter{number}" for number in range(8)]


class History:
    """Each reply must show at least what the replies before its request did.

    Only the clients of a node that has been disturbed may get errors.
    """

    def __init__(self):
        self.lock, self.over = threading.Lock(), threading.Event()
        self.shown = dict.fromkeys(KEYS, 0)
        self.replies = 0
        self.disturbed = set()

    def request(self, client):
        keys, kind = random.sample(KEYS, 2), random.randrange(100)
        least = [self.shown[key] + (kind < 8) for key in keys]
        if kind < 1:
            values = client.pipeline().incr(keys[0]).incr(keys[1]).execute()
        elif kind < 8:
            values = [client.incr(keys[0])]
        else:
            values = client.mget(keys) if kind < 30 else [client.get(keys[0])]
        with self.lock:
            for key, value, before in zip(keys, values, least):
                assert int(value or 0) >= before, (key, kind)
                self.shown[key] = max(self.shown[key], int(value or 0))
            self.replies += 1

    def run(self, node):
        client = node.client()
        while not self.over.wait(0.001):
            try:
                self.request(client)
            except redis.RedisError:
                if node not in self.disturbed:
                    raise
                self.over.wait(0.05)


@pytest.mark.full
def test_reads_never_go_back(start_ring):
    # Longer timeouts keep a busy machine from adding a second failure.
    ring = start_ring(3, "--io-threads", 4, "--node-timeout-ms", 10000,
                      relay=True)
    history, victim = History(), ring[2]

    def go_on():
        goal = history.replies + 3000
        wait_for(lambda: history.replies >= goal or
                 any(client.done() for client in clients), "more replies")

    with ThreadPoolExecutor(12) as pool:
        clients = [pool.submit(history.run, node) for node in list(ring) * 4]
        try:
            ring.delay([victim], ring[:2], 0.003)
            go_on()
            wait_for(lambda: victim.info()["coordinator_local"] > 500,
                     "reads that are answered at once")
            history.disturbed.add(victim)
            for begin, end in (
                    (victim.pause, victim.resume),
                    (lambda: ring.cut(ring[0], victim, True), ring.heal),
                    (victim.kill, victim.start)):
                begin()
                go_on()
                end()
                go_on()
        finally:
            history.over.set()
    for client in clients:
        client.result()
