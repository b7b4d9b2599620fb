"""The ring's other users: a session cache, a job queue, visitors and counters.

They connect without the sidecar, so their connections break with their node."""

import itertools
import random
import threading
import time

import redis

from harness import wait_for
from trial.deployment import CACHE_DB, JOBS_DB, MB
from values import read_command, size_of, value_of, write_commands

NOISE = random.Random(0).randbytes(MB)
COMPRESSION = 2.5  # LZ4 shrinks the sessions by a little more than this
BEST_COMPRESSION = 3.5  # with a dictionary


class Loop(threading.Thread):
    """Repeat a step. It may lose its connection, but gets no error reply."""

    def __init__(self, step, pause, fault, name=None):
        super().__init__(daemon=True, name=name or step.__qualname__)
        self.step, self.pause, self.fault = step, pause, fault
        self.stopping = threading.Event()
        self.steps = self.longest = 0
        self.start()

    def run(self):
        began = None
        while not self.stopping.wait(self.pause):
            began = began or time.monotonic()
            try:
                self.step()
            except Exception as error:
                # Its subclasses stand for replies, such as LOADING.
                if type(error) is redis.ConnectionError:
                    continue
                self.fault(self.name, error)
            self.longest = max(self.longest, time.monotonic() - began)
            self.steps, began = self.steps + 1, None

    def advance(self):
        before = self.steps
        wait_for(lambda: self.steps > before, self.name)

    def close(self):
        self.stopping.set()


def key_of(number):
    return f"session:{number}"


def read_sessions(client, numbers):
    """Return those of the sessions that are missing. None may be wrong."""
    numbers, missing = list(numbers), set()
    for first in range(0, len(numbers), 50):
        values = {n: value_of(n) for n in numbers[first:first + 50]}
        pipeline = client.pipeline(transaction=False)
        for number, value in values.items():
            pipeline.execute_command(*read_command(key_of(number), value))
        for number, found in zip(values, pipeline.execute()):
            if found in (None, {}):
                missing.add(number)
            else:
                assert found == values[number], f"{key_of(number)} is wrong"
    return missing


class Sessions:
    """Sessions `first` to `end` - 1 are written and not deleted."""

    def __init__(self, site):
        self.site, self.client = site, site.client(CACHE_DB)
        self.may_evict = site.evicts and not site.has_tier
        self.compression = 1 if site.has_tier else COMPRESSION
        self.first = self.end = self.bytes = 0
        self.lock = threading.Lock()

    def _write(self, client, count):
        pipeline, size = client.pipeline(transaction=False), 0
        for number in range(self.end, self.end + count):
            value = value_of(number)
            size += size_of(value)
            for words in write_commands(key_of(number), value, 86400 + number):
                pipeline.execute_command(*words)
        pipeline.execute()
        self.end, self.bytes = self.end + count, self.bytes + size

    def fill(self):
        """A real cache fills slowly, so its older values are compressed."""
        site = self.site
        if site.choice["memory"] == "roomy":
            total = 15 * MB * site.size
        elif site.has_tier:
            total = site.maxmemory * len(site.ring)
        elif site.evicts:
            total = site.maxmemory * len(site.ring) * BEST_COMPRESSION
        else:  # as full as it can be if no write is to be refused
            total = 22 * MB * site.size * self.compression
        clients = itertools.cycle([node.app(db=CACHE_DB) for node in site.ring])
        may_shrink = self.compression > 1
        while 3 * self.bytes < total:
            client = next(clients)
            self._write(client, 50)
            # Users come back once, a little after their login.
            earlier = self.end - 300 * site.size
            client.touch(*(key_of(earlier - n) for n in range(50)))
            time.sleep(0.03)
            if self.end % 250:
                continue
            if may_shrink and site.used_memory() > 0.85 * site.maxmemory:
                may_shrink = site.age(enough=0.7 * site.maxmemory)
            # More would only replace the aged values with fresh ones.
            if self.may_evict and 3 * self._evicted() > self.end:
                break

    def _evicted(self):
        return sum(node.pooled.info()["primary_evicted_keys"]
                   for node in self.site.ring)

    def read(self, client, numbers):
        missing = read_sessions(client, numbers)
        lost = [number for number in missing if number >= self.first]
        assert self.may_evict or not lost, f"{key_of(lost[0])} is lost"

    def step(self):
        with self.lock:
            self._write(self.client, 2)
            self.read(self.client, [random.randrange(self.first, self.end)])
            if not self.may_evict:
                self.first += 2
                self.client.delete(*(key_of(self.first - n) for n in (1, 2)))

    def census(self):
        """Return the numbers of the sessions that exist, and of all written."""
        client = self.site.running()[0].client(db=CACHE_DB)
        with self.lock:
            return ({int(key[8:]) for key in client.keys("session:*")},
                    range(self.first, self.end))


class Jobs:
    """A producer pipelines a job and then its id. A worker must find both."""

    numbers = itertools.count()

    def __init__(self, site):
        self.producers = site.client(JOBS_DB).connection_pool
        self.worker = site.client(JOBS_DB)

    def step(self):
        number = next(self.numbers)
        job, queue = f"job{number}", f"queue{number}"
        link = self.producers.get_connection("SET")
        try:
            link.send_packed_command(link.pack_commands(
                [("SET", job, "data"), ("LPUSH", queue, job)]))
            popped = self.worker.brpop(queue, 2)
            data = self.worker.get(job)
            link.read_response()
            link.read_response()
        except redis.RedisError:
            link.disconnect()
            raise
        finally:
            self.producers.release(link)
        if not popped:
            popped, data = self.worker.rpop(queue), self.worker.get(job)
        assert popped, f"{job} was lost"
        assert data, f"{job} was popped before its data existed"
        self.worker.delete(job, queue)


class Visitors:
    """A client at each node in service reads what it has just written."""

    def __init__(self, site, drained):
        self.ring, self.drained = site.ring, drained
        self.numbers = itertools.count()
        self.clients = {
            node: node.app(db=JOBS_DB, single_connection_client=False)
            for node in site.nodes}

    def step(self):
        for node in list(self.ring):
            if node.port not in self.drained:
                number = str(next(self.numbers))
                self.clients[node].set(f"visit{number}", number, ex=600)
                assert self.clients[node].get(f"visit{number}") == number, \
                    f"{node.dir.name} hides a client's own write"


class Counters:
    """Clients of given nodes share counters. None may lose its connection."""

    def __init__(self, nodes):
        self.clients = [node.app(db=JOBS_DB) for node in nodes]
        self.keys = [f"{number}counter" for number in range(24)]
        self.clients[0].delete(*self.keys)
        self.results = {key: [0] for key in self.keys}

    def step(self, client):
        key = random.choice(self.keys)
        least = max(self.results[key])
        try:
            value = int(client.get(key) or 0)
            assert value >= least, f"{key} was read as {value} after {least}"
            self.results[key].append(client.incr(key))
        except redis.ConnectionError as error:
            raise AssertionError(f"a connection broke: {error}") from error

    def check(self):
        """Call this after the last step."""
        for key, results in self.results.items():
            assert sorted(results) == list(range(len(results))), \
                f"INCR {key} repeated or skipped a number"
            assert int(self.clients[0].get(key) or 0) == max(results), \
                f"{key} is not the number of its increments"
