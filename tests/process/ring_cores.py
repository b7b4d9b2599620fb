#!/usr/bin/env python3
"""Rings whose nodes execute commands on four threads: their clients' histories
are linearizable, their logs recover to a prefix, and their copies stay equal.

KULA_SCALE=n: n times as many requests."""

import concurrent.futures
import contextlib
import itertools
import math
import os
import random
import re
import sys
import threading
import time
from unittest import mock

sys.dont_write_bytecode = True

import resp  # noqa: E402
import ring as rings  # noqa: E402
from cases import full_only, skip  # noqa: E402
from history import Op, Violation, verify  # noqa: E402
from script import LONG, SANITIZED, check, run_tests, wait_until  # noqa: E402

SCALE = int(os.environ.get("KULA_SCALE", 1))
IS_SANITIZED = "thread" in SANITIZED
CLIENTS = 8
STRINGS = [f"s{i}" for i in range(16)] + [f"s{i}{{tag}}" for i in range(4)]
KEYS = STRINGS + [f"h{i}" for i in range(6)]
DAMAGE = re.compile(r".*(?:differs from|did not apply|corrupt|damaged|"
                    r"unreadable|was not taken).*")

# ARGV: the new value or "", how long to spin, and the keys.
SWAP = """
local old = {}
for i = 3, #ARGV do
    if ARGV[i]:sub(1, 1) == 's' then
        old[i - 2] = redis.call('GET', ARGV[i])
        if ARGV[1] ~= '' then redis.call('SET', ARGV[i], ARGV[1]) end
    else
        old[i - 2] = redis.call('HGET', ARGV[i], 'f')
        if ARGV[1] ~= '' then redis.call('HSET', ARGV[i], 'f', ARGV[1]) end
    end
    for _ = 1, tonumber(ARGV[2]) do end
end
return old"""


def wait(condition, what):
    if not wait_until(condition, 300):
        raise TimeoutError(what)


def info(node, field):
    return int(re.search(rf"\n{field}:(\d+)",
                         node.call("INFO", "everything").decode())[1])


def total(ring, field):
    return sum(info(node, field) for node in ring.nodes)


def has_loaded(node):
    with contextlib.suppress(OSError):
        return info(node, "loading") == 0


def wait_settled(ring):
    """Health would take longer, as a restarted node can be on probation."""
    for node in ring.nodes:
        wait(lambda: has_loaded(node) and info(node, "ring_owned") > 0
             and info(node, "ring_unsettled") == 0, "settled copies")


def restart_all(ring):
    for node in ring.nodes:
        node.start()
    wait_settled(ring)


def long_only_if_sanitized():
    if IS_SANITIZED and not LONG:
        skip("needs KULA_LONG=1 under ThreadSanitizer")


@contextlib.contextmanager
def ring_of_three(*options):
    ring = rings.Ring(3, "--quorum-mode", "strict", "--quorum-timeout-ms",
                      "30000", "--io-threads", 4, *options)
    try:
        yield ring.start()
        ring.stop()
    finally:
        for node in ring.nodes:
            damage = DAMAGE.findall(node.log())
            check(not damage, "no copy has diverged or is damaged", damage[:3])


def kill_all(ring):
    for node in ring.nodes:
        node.process.kill()
    for node in ring.nodes:
        node.process.wait()


class Request:
    """Read the keys, and replace their values unless `value` is empty."""

    def __init__(self, kind, keys, value, spins=0):
        self.kind, self.keys, self.declared = kind, keys, keys
        self.writes = dict.fromkeys(keys, value) if value else {}
        if kind == "plain":
            self.commands = [("SET", *keys, value, "GET") if value
                             else ("GET", *keys)]
        elif kind == "script":
            self.declared = keys[:1]
            self.commands = [("EVAL" if value else "EVAL_RO", SWAP, 1, keys[0],
                              value, spins, *keys)]
        else:
            self.commands = [
                ("MULTI",),
                *(("GET", key) if key in STRINGS else ("HGET", key, "f")
                  for key in keys),
                *(("SET", key, value) if key in STRINGS
                  else ("HSET", key, "f", value) for key in self.writes),
                ("EXEC",)]

    def must_follow(self, other):
        return (self.writes or other.writes) and \
            not set(self.declared).isdisjoint(other.declared)


class Load:
    """Clients that record their history. Flush n writes n to every key."""

    def __init__(self, ring):
        self.ring, self.clock = ring, itertools.count(1)
        self.ops = [Op(-2, -1, {}, dict.fromkeys(KEYS, 0))]
        self.flushes, self.rounds = 0, [0] * CLIENTS
        self.hurry, self.is_over, self.clients = threading.Event(), False, []

    def new_value(self):
        return b"v%d" % next(self.clock)

    def versions(self, keys, values):
        return {key: value or self.flushes for key, value in zip(keys, values)}

    def send(self, conn, requests):
        """Send one pipeline. Return true if all of it succeeded."""
        start, done = next(self.clock), []
        ops = [Op(start, math.inf, {}, request.writes) for request in requests]
        self.ops += ops
        conn.sock.sendall(b"".join(resp.command(*words) for request in requests
                                   for words in request.commands))
        for request, op in zip(requests, ops):
            reply = [conn.reply() for _ in request.commands][-1]
            if not isinstance(reply, str):
                op.reads = self.versions(
                    request.keys, [reply] if request.kind == "plain" else reply)
                op.end = next(self.clock)
                op.after = [earlier for other, earlier in done
                            if request.must_follow(other)]
                done.append((request, op))
            elif reply.startswith(("-NOQUORUM", "-LOADING", "-EXECABORT")):
                op.writes = {}
            elif not reply.startswith("-UNCERTAIN"):
                raise ValueError(reply)
        return len(done) == len(requests)

    def pipeline(self, rng):
        """Runs of plain reads or writes become batches."""
        kinds = rng.choice([["plain"] * 8, ["plain", "script", "multi"]])
        share = rng.choice([0, 0.5, 1, 1])
        return [Request(kind, [rng.choice(STRINGS)] if kind == "plain"
                        else rng.sample(KEYS, rng.randint(1, 3)),
                        self.new_value() if rng.random() < share else b"",
                        rng.choice([0, 0, 5000]))
                for kind in rng.choices(kinds, k=len(kinds))]

    def run_client(self, number):
        rng = random.Random(number)
        while not self.is_over:
            with contextlib.suppress(ConnectionError), \
                    rng.choice(self.ring.nodes).client() as conn:
                for _ in range(20):
                    self.rounds[number] += self.send(conn, self.pipeline(rng))
                    self.hurry.wait(0.3)
                    if self.is_over:
                        return
            time.sleep(0.01)

    @contextlib.contextmanager
    def running(self):
        self.is_over = False
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            self.clients = [pool.submit(self.run_client, number)
                            for number in range(CLIENTS)]
            try:
                yield
            finally:
                self.is_over = True
                for client in self.clients:
                    client.result()

    @contextlib.contextmanager
    def at_full_speed(self):
        """Each client first completes some pipelines."""
        goals = [rounds + 4 * SCALE for rounds in self.rounds]
        self.hurry.set()
        wait(lambda: all(rounds >= goal or client.done()
                         for rounds, goal, client
                         in zip(self.rounds, goals, self.clients)), "progress")
        yield
        self.hurry.clear()

    def ask(self, request):
        node = random.choice(self.ring.nodes)
        with node.client() as conn:
            wait(lambda: self.send(conn, [request()]), "an answer")

    def write_all(self):
        self.ask(lambda: Request("multi", KEYS, self.new_value()))

    def flush(self, *command):
        """No request in flight can still return the nil of the last flush."""
        self.write_all()
        with self.at_full_speed():
            self.flushes += 1
            start = next(self.clock)
            reply = random.choice(self.ring.nodes).call(*command)
            check(reply == "+OK", "the flush succeeds", reply)
            self.ops.append(Op(start, next(self.clock), {},
                               dict.fromkeys(KEYS, self.flushes)))


def force_takeovers(ring, load):
    """Run slow scripts until other workers have taken over some channels."""
    goal, spins = total(ring, "replica_set_takeovers") + 2 * SCALE, 100_000

    def is_reached():
        nonlocal spins
        time.sleep(0.1)
        load.hurry.set()
        start = time.monotonic()
        load.ask(lambda: Request("script", random.sample(KEYS, 2),
                                 random.choice([load.new_value(), b""]), spins))
        load.hurry.clear()
        if time.monotonic() - start < 0.04:
            spins *= 2
        return total(ring, "replica_set_takeovers") >= goal

    wait(is_reached, "takeovers")


def kill_a_primary(ring, load):
    node = max(ring.nodes, key=lambda node: info(node, "replica_sets_led"))
    with load.at_full_speed():
        node.kill()
    with load.at_full_speed():
        node.start()
    wait_settled(ring)


def is_rejected(ops):
    try:
        verify(ops)
    except Violation:
        return True
    return False


def check_history(ring, load):
    load.write_all()
    verify(load.ops)
    wait(lambda: all(row.count(max(row, key=bool)) == 3
                     for row in ring.copies(KEYS).values()), "equal copies")
    print(f"{len(load.ops)} requests, "
          f"{sum(op.end == math.inf for op in load.ops)} failed or in doubt")
    stale = Op(next(load.clock), next(load.clock), load.ops[-1].reads, {})
    check(is_rejected([*load.ops, stale]), "an added stale read is found")


def test_checker_rejects_wrong_histories():
    start = [Op(0, 1, {}, {"a": 0, "b": 0})]
    write = Op(2, 5, {"a": 0}, {"a": 1})
    doubt = Op(2, math.inf, {}, {"a": 1, "b": 1})
    flush = Op(6, 11, {}, {"a": 2, "b": 2})
    for name, (*ops, wrong) in {
        "stale read": [write, Op(3, 8, {"a": 0}, {}), Op(6, 7, {"a": 0}, {})],
        "lost update": [write, Op(3, 4, {"a": 0}, {"a": 2})],
        "applied twice": [Op(2, 3, {"a": 1}, {"a": 1})],
        "applied again later": [doubt, Op(3, 4, {"a": 1}, {"a": 2}),
                                Op(5, 6, {"a": 1}, {})],
        "refused but applied": [Op(2, 3, {"a": 1}, {})],
        "torn transaction": [doubt, Op(3, 4, {"a": 1, "b": 0}, {})],
        "pipeline order": [write, Op(2, 6, {"a": 0}, {}, [write])],
        "survives a flush": [write, flush, Op(12, 13, {"a": 1}, {})],
        "torn flush": [flush, Op(7, 8, {"a": 2}, {}), Op(9, 10, {"b": 0}, {})],
        "gap in a log": [write, Op(6, 7, {"b": 0}, {"b": 1}),
                         Op(0, math.inf, {"a": 0, "b": 1}, {})],
    }.items():
        verify(start + ops)
        check(is_rejected([*start, *ops, wrong]), name)


def test_history_through_flushes_a_join_and_kills():
    with ring_of_three("--appendonly", "yes") as ring:
        load = Load(ring)
        with load.running():
            force_takeovers(ring, load)
            load.flush("FLUSHALL")
            ring.add()[0].start()
            ring.check_healthy("a fourth node joins")
            check(info(ring.nodes[3], "replica_sets") > 1, "several sets")
            load.flush("FLUSHDB", "ASYNC")
            for _ in range(SCALE):
                kill_a_primary(ring, load)
        check_history(ring, load)


def test_history_while_workers_change_threads():
    """With four nodes, transactions are suspended in fibers as they move."""
    full_only()
    with mock.patch.dict(os.environ, KULA_THREADS="auto"), \
            ring_of_three("--appendonly", "yes", "--loglevel", "debug") as ring:
        ring.add()[0].start()
        ring.check_healthy("a fourth node joins")
        check(info(ring.nodes[3], "replica_sets") > 1, "several sets")
        load = Load(ring)

        def gatherings():
            return sum(node.log().count("low load") for node in ring.nodes)

        def has_moved_enough():
            with load.at_full_speed():
                load.ask(lambda: Request("script", random.sample(KEYS, 3),
                                         load.new_value(), 1_000_000))
            time.sleep(0.3)
            return gatherings() >= goal

        goal = gatherings() + 4 * SCALE
        with load.running():
            wait(has_moved_enough, "workers to spread and gather")
        check_history(ring, load)


def test_logs_recover_to_a_prefix():
    """A node that starts alone shows the keys as they were at some moment."""
    full_only()
    long_only_if_sanitized()
    with ring_of_three("--appendonly", "yes") as ring:
        load = Load(ring)
        load.write_all()
        ring.check_copies(KEYS, "before the load")
        start = next(load.clock)
        with load.running(), load.at_full_speed(), load.at_full_speed():
            kill_all(ring)
        for node in ring.nodes:
            node.start()
            wait(lambda: has_loaded(node), "recovery")
            copy = {key: node.call("KULA.LOCAL", key)[0] for key in STRINGS}
            verify([*load.ops, Op(start, math.inf, copy, {})])
            node.kill()
        restart_all(ring)
        check_history(ring, load)


CACHED = [f"{kind}{i}" for kind in "sh" for i in range(1000)]
# The sanitizer's memory counts towards maxmemory, and eviction frees none.
CACHE_BYTES = (96 if IS_SANITIZED else 24) << 20


def use_cache(node, seed):
    """Each value starts and ends with its key."""
    rng = random.Random(seed)
    with node.client() as conn:
        for _ in range(3):
            commands, keys = [], rng.sample(CACHED, 16)
            for key in keys:
                value = key.encode() + rng.randbytes(16000) + key.encode()
                if key[0] == "h":  # a changed one is logged to leave memory
                    commands.append(("HSET", key, "g", value))
                commands.append(("SET", key, value) if key[0] == "s" else
                                ("EVAL", SWAP, 1, key, value, 5000, key))
            commands += [("PEXPIRE", key, rng.randint(1, 300))
                         for key in keys[:3]]
            errors = [reply for reply in conn.many(commands)
                      if isinstance(reply, str) and reply[0] == "-"
                      and not (IS_SANITIZED and "OOM" in reply)]
            check(not errors, "no write is refused", errors[:3])
            keys = [key.encode() for key in rng.sample(CACHED, 16)]
            values = conn.many([("GET", key) if key[:1] == b"s"
                                else ("HGET", key, "f") for key in keys])
            wrong = [(key, value[:80]) for key, value in zip(keys, values)
                     if value and not value[:len(key)] == key
                     == value[-len(key):]]
            check(not wrong, "values are whole", wrong)


def fill_until(ring, *fields):
    """Use the cache until each of these counters has risen."""
    old = {field: total(ring, field) for field in fields}

    def have_risen():
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(use_cache, itertools.cycle(ring.nodes),
                          random.sample(range(1 << 30), CLIENTS * SCALE)))
        return all(total(ring, field) > old[field] for field in fields)

    wait(have_risen, fields)


@contextlib.contextmanager
def small_cache(*options):
    full_only()
    long_only_if_sanitized()
    with ring_of_three("--maxmemory-policy", "allkeys-lru", "--node-timeout-ms",
                       "60000", *options) as ring:
        for node in ring.nodes:
            node.here("CONFIG", "SET", "maxmemory",
                      info(node, "used_memory_rss") + CACHE_BYTES)
        yield ring
        ring.check_copies(CACHED, "at the end")


def test_full_cache():
    with small_cache() as ring:
        for _ in range(3):
            fill_until(ring, "evicted_keys", "expired_keys")


def test_full_cache_with_disk_tier_and_compaction():
    with small_cache("--appendonly", "yes",
                     "--disk-max-bytes", "128mb") as ring:
        fill_until(ring, "disk_only_keys", "disk_reads", "expired_keys")
        for node in ring.nodes:
            node.call("BGREWRITEAOF")
        for _ in range(3):
            fill_until(ring, "disk_reads")
        # It counts only once compaction has caught up with the writes.
        wait(lambda: all(info(node, "aof_rewrites") for node in ring.nodes),
             "compaction")
        ring.check_copies(CACHED, "before the crash")
        kill_all(ring)
        restart_all(ring)


if __name__ == "__main__":
    run_tests(globals())
