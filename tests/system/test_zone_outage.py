"""A full cache and a job queue outlast a lost zone and a rolling restart.

The outage lasts half a minute, or ten with tests/process/zone_outage_long.
"""

import itertools
import os
import time

import pytest

from admin_port import start_with_admin
from harness import pairs, wait_for

ROUND_S = 0.1
OUTAGE_ROUNDS = 6000 if os.environ.get("KULA_LONG") else 300
PAGE_BYTES = 8000
HASHES, FIELDS, WAITING_JOBS = 50, 20, 2000


class Application:
    """Any error reply or lost connection raises, and nothing is retried."""

    def __init__(self, nodes):
        self.use(nodes)
        self.serials = itertools.count()
        self.rounds = self.added_jobs = self.done_jobs = 0

    def use(self, nodes):
        self.clients = itertools.cycle([node.client() for node in nodes])

    def pipeline(self, transaction=False):
        return next(self.clients).pipeline(transaction=transaction)

    def cache_pages(self, count):
        pipeline = self.pipeline()
        for _ in range(count):
            pipeline.set(f"page:{next(self.serials)}", os.urandom(PAGE_BYTES))
        assert all(pipeline.execute())

    def count_pages(self):
        return len(next(self.clients).keys("page:*"))

    def churn(self):
        """Leave tombstones and element stamps. Long names make them large."""
        pipeline = self.pipeline()
        for _ in range(50):
            name = f"{next(self.serials):01500}"
            pipeline.set(f"token:{name}", 1, px=100)
            pipeline.set(f"lock:{name}", 1).delete(f"lock:{name}")
        for i in range(HASHES):
            pipeline.hset(f"session:{i}", f"{self.rounds:0100}", i)
            pipeline.hdel(f"session:{i}", f"{self.rounds - FIELDS:0100}")
        pipeline.execute()

    def add_jobs(self, count):
        pipeline = self.pipeline(transaction=True)
        for job in range(self.added_jobs, self.added_jobs + count):
            pipeline.hset(f"queue:job:{job}", "data", job)
            pipeline.rpush("queue:waiting", job)
        pipeline.execute()
        self.added_jobs += count

    def do_jobs(self, count):
        jobs = [str(self.done_jobs + i) for i in range(count)]
        assert next(self.clients).lpop("queue:waiting", count) == jobs
        pipeline = self.pipeline()
        for job in jobs:
            pipeline.hget(f"queue:job:{job}", "data").delete(f"queue:job:{job}")
        assert pipeline.execute()[::2] == jobs
        self.done_jobs += count

    def run_round(self):
        end = time.monotonic() + ROUND_S
        self.cache_pages(10)
        self.churn()
        self.add_jobs(2)
        self.do_jobs(2)
        self.rounds += 1
        time.sleep(max(0, end - time.monotonic()))

    def run_until(self, condition, what):
        def poll():
            try:
                self.run_round()
            except Exception as error:  # wait_for would try again
                raise AssertionError(f"while waiting for {what}") from error
            return condition()

        wait_for(poll, what)


@pytest.mark.full
def test_a_zone_fails_and_returns_and_all_nodes_restart(make_ring):
    # A low transfer-rate stands for a large data set.
    ring = make_ring(6, "--io-threads", 1, "--transfer-rate", "30mb",
                     "--maxmemory", "128mb",
                     "--maxmemory-policy", "allkeys-lru",
                     "--eviction-policy-prefix", "queue:", "noeviction")
    for index, node in enumerate(ring):
        node.options += ["--rack", f"zone{index // 2}"]
    admins = start_with_admin(ring)
    app = Application(ring[:4])
    while app.added_jobs < WAITING_JOBS:
        app.add_jobs(100)
    for _ in range(400):  # more than fits
        app.cache_pages(100)
    for _ in range(50):
        app.run_round()
    full = least = app.count_pages()
    assert 10000 < full < 35000

    def check_cache():
        nonlocal least
        least = min(least, app.count_pages())
        assert least >= 0.85 * full, f"after {app.rounds} rounds"

    def await_ready(admin):
        app.run_until(lambda: admin.status("/readyz") == 200, "readiness")
        members = map(pairs, admin.node.call("KULA.NODES"))
        held = next(member["keys"] for member in members if member["self"])
        assert held >= 0.75 * full / 2, "ready without its half of the cache"

    for node in ring[4:]:
        node.kill()
    for _ in range(OUTAGE_ROUNDS // 50):
        for _ in range(50):
            app.run_round()
        check_cache()
    print(f"the outage left at least {least} of {full} pages")

    for node in ring[4:]:
        node.start(wait=False)
    for admin in admins[4:]:
        await_ready(admin)
    for admin in admins[::2] + admins[1::2]:  # the zones take turns
        app.use(node for node in ring if node is not admin.node)
        admin.node.process.terminate()
        app.run_until(lambda: not admin.node.is_running(), "the exit")
        assert admin.node.process.returncode == 0
        admin.node.start(wait=False)
        await_ready(admin)
    check_cache()
    app.do_jobs(WAITING_JOBS)
    assert ring[0].call("KEYS", "queue:*") == []
    print(f"{app.done_jobs} jobs done; at least {least} of {full} pages kept")
