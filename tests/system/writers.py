"""Clients that write during a test, and the check that no write was lost."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import redis

from harness import wait_for


class Writers:
    """Each client writes new keys, and reconnects after an error, or after
    `batch` writes. `clients` has a function that connects for each name."""

    def __init__(self, clients, batch=None):
        self.clients, self.batch = clients, batch
        self.errors = []
        self.acknowledged = {kind: [] for kind in clients}
        self.done = threading.Event()

    def _write(self, kind):
        keys = (f"{kind}:{i}".encode() for i in itertools.count())
        while not self.done.wait(0.1):
            try:
                client = self.clients[kind]()
                for key in itertools.islice(keys, self.batch):
                    if self.done.wait(0.02):
                        break
                    assert client.set(key, key)
                    self.acknowledged[kind].append(key)
            except (redis.RedisError,
                    redis.exceptions.RedisClusterException) as error:
                self.errors.append(f"{kind}: {error!r}")

    @contextlib.contextmanager
    def running(self):
        with ThreadPoolExecutor(len(self.clients)) as pool:
            results = pool.map(self._write, self.clients)
            try:
                self.wait_for_progress()
                yield self
                self.wait_for_progress()
            finally:
                self.done.set()
                list(results)

    def wait_for_progress(self):
        for kind, keys in self.acknowledged.items():
            goal = len(keys) + 20
            wait_for(lambda: len(keys) > goal, f"writes of the {kind} client")

    def check(self, client):
        for keys in self.acknowledged.values():
            assert client.mget(keys) == keys
