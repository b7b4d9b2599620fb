"""The ring's other users: a session cache, a job queue and counters.

They connect without the sidecar, so their connections break with their node."""

import itertools
import random
import threading
import time

import redis

from harness import wait_for
from trial.deployment import CACHE_DB, JOBS_DB, MB

NOISE = random.Random(0).randbytes(MB)
SESSION_BYTES = 8000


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


def session(number):
    """Return a session's key and its incompressible value."""
    start = number * 61 % (len(NOISE) - SESSION_BYTES)
    return f"session:{number}", NOISE[start:start + SESSION_BYTES]


class Sessions:
    """Sessions `first` to `end` - 1 are written and not deleted."""

    def __init__(self, site):
        self.site, self.client = site, site.client(CACHE_DB)
        self.may_evict = site.evicts and not site.has_tier
        self.first = self.end = 0
        self.lock = threading.Lock()

    def _write(self, client, count):
        pipeline = client.pipeline(transaction=False)
        for number in range(self.end, self.end + count):
            pipeline.set(*session(number), ex=86400 + number)
        pipeline.execute()
        self.end += count

    def fill(self):
        site = self.site
        if site.choice["memory"] == "roomy":
            total = 15 * MB * site.size
        elif site.evicts or site.has_tier:
            total = site.maxmemory * len(site.ring)
        else:  # as full as it can be if no write is to be refused
            total = 22 * MB * site.size
        client = site.ring[0].client(db=CACHE_DB)
        while 3 * self.end * SESSION_BYTES < total:
            self._write(client, 25)
            # Users come back once, a little after their login.
            earlier = self.end - 300 * site.size
            client.touch(*(f"session:{earlier - n}" for n in range(25)))
            time.sleep(0.05)

    def step(self):
        with self.lock:
            self._write(self.client, 2)
            key, value = session(random.randrange(self.first, self.end))
            found = self.client.get(key)
            assert found == value or found is None and self.may_evict, \
                f"{key} is {'wrong' if found else 'lost'}"
            if not self.may_evict:
                self.first += 2
                self.client.delete(*(f"session:{self.first - n}"
                                     for n in (1, 2)))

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


class Counters:
    """Clients of given nodes share counters. None may lose its connection."""

    def __init__(self, nodes):
        self.clients = [node.client(db=JOBS_DB) for node in nodes]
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
