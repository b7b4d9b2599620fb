"""Rings that mix this build with the binary of the previous release."""

import contextlib
import random
import shutil
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

import level8_data
import stopped_rings_data
from harness import SERVER, TIMEOUT, wait_for
from level4_data import (check_keys, check_rules, check_users_and_functions,
                         read_keys, write_keys, write_rules)
from releases import (FLOOR_LEVEL, HIGHEST_LEVEL, LATEST, TOO_OLD, finalize,
                      level, old_server, restore, restore_ring, unpacked)
from test_applications import application, require

pytestmark = pytest.mark.full

BEFORE_DB, UPGRADED_DB = 9, 2
REFUSED = 8
PAUSE = 0.1  # seconds between a client's rounds
# These have no common prefix, so no learned rule brings them into one set.
ACCOUNTS = [f"{i}account" for i in range(12)]
TRANSFER = """redis.call('DECRBY', KEYS[1], ARGV[1])
return redis.call('INCRBY', KEYS[2], ARGV[1])"""


@pytest.fixture(scope="module")
def old():
    return old_server(LATEST)


@pytest.fixture
def old_ring(make_ring, old):
    def start(count, *options):
        ring = make_ring(count, *options)
        for node in ring:
            node.server = old
        assert {level(node) for node in ring.start()} == {FLOOR_LEVEL}
        return ring

    return start


class Client:
    """Counts and transfers at one node. Any error or wrong reply ends it."""

    def __init__(self, node):
        self.name = node.dir.name
        self.redis = node.client(single_connection_client=False)
        self.random = random.Random(self.name)
        self.added = Counter()
        self.rounds = 0
        self.turn = threading.Lock()

    def count(self):
        own = [f"{self.random.randrange(40)}{self.name}" for _ in range(4)]
        pipeline, expected = self.redis.pipeline(transaction=False), []
        for key in own[:1] * 5 + own:  # the first ones share a batch
            self.added[key] += 1
            pipeline.incr(key)
            expected.append(self.added[key])
        pipeline.get(own[-1])
        assert pipeline.execute() == [*expected, str(expected[-1])]
        self.redis.incr("shared")
        self.added["shared"] += 1

    def transfer(self):
        source, target = self.random.sample(ACCOUNTS, 2)
        amount = self.random.randrange(1, 1000)
        if self.rounds % 2:
            self.redis.eval(TRANSFER, 2, source, target, amount)
        else:
            multi = self.redis.pipeline()
            multi.decr(source, amount).incr(target, amount).execute()
        self.added.update({source: -amount, target: amount})

    def audit(self):
        balances, = self.redis.pipeline().mget(ACCOUNTS).execute()
        assert sum(int(balance or 0) for balance in balances) == 0

    def run(self, done):
        while not done.wait(PAUSE):
            with self.turn:
                self.count()
                self.transfer()
                if self.rounds % 10 == 0:
                    self.audit()
                self.rounds += 1


class Load(contextlib.ExitStack):
    """A Client at every node, and BullMQ at two that are not restarting."""

    def __init__(self, ring):
        super().__init__()
        self.ring = ring
        self.clients = {node: Client(node) for node in ring}
        self.jobs = {}  # by database
        done = threading.Event()
        self.callback(lambda: [run.result() for run in self.runs])
        pool = self.enter_context(ThreadPoolExecutor(len(ring)))
        self.callback(done.set)
        self.runs = [pool.submit(client.run, done)
                     for client in self.clients.values()]

    @contextlib.contextmanager
    def bullmq(self, nodes):
        """The program checks that each job ran once, and ends at any error."""
        db = 3 + len(self.jobs)
        self.queue = nodes[0].client(db=db)
        with application(f"steady-bullmq.js {PAUSE * 1000:.0f}", nodes, db,
                         10) as self.process:
            self.await_progress()
            yield
            self.queue.set("stop", 1)
        self.jobs[db] = self.queue.hlen("runs:bullmq")

    def progress(self, without):
        for run in self.runs:
            assert not run.done(), run.result()
        assert self.process.poll() is None
        return [self.queue.hlen("runs:bullmq"), *(
            client.rounds for node, client in self.clients.items()
            if node is not without)]

    def await_progress(self, without=None):
        before = self.progress(without)
        wait_for(lambda: all(now > then + 2 for now, then
                             in zip(self.progress(without), before)), "load")

    def switch(self, nodes, server):
        """Restart each node as the manual says. Only its own client pauses."""
        for node in nodes:
            permit = node.ctl("safe-to-stop", node.id(), "--reserve",
                              f"--wait={TIMEOUT}")
            assert permit.returncode == 0, permit.stdout + permit.stderr
            with self.clients[node].turn:
                node.stop()
                self.await_progress(without=node)
                node.server = server
                self.ring.start()
            self.await_progress()

    def check_totals(self):
        totals = Counter()
        for client in self.clients.values():
            totals.update(client.added)
        for node in self.ring:
            values = map(int, node.call("MGET", *totals))
            assert dict(zip(totals, values)) == dict(totals)
            for db, count in self.jobs.items():
                client = node.client(db=db)
                assert client.hvals("runs:bullmq") == ["1"] * count
                assert client.zcard("bull:steady:completed") == count
        print(totals["shared"], "rounds;", sum(self.jobs.values()), "jobs")


def go_forward_back_and_forward(ring, old):
    """Move five nodes between the releases under load. Finalize last."""
    write_keys(ring, db=BEFORE_DB)
    expected = read_keys(ring[0], db=BEFORE_DB)
    with Load(ring) as load:
        with load.bullmq(ring[3:]):
            load.switch(ring[:3], SERVER)
        with load.bullmq(ring[:2]):
            load.switch(ring[3:], SERVER)
            assert {level(node) for node in ring} == {FLOOR_LEVEL}
            write_keys(ring, db=UPGRADED_DB)
            load.switch(ring[2:], old)
        with load.bullmq(ring[3:]):
            load.switch(ring[:2], old)
            check_keys(ring[0], expected, db=UPGRADED_DB)
            load.switch(ring[:3], SERVER)
        with load.bullmq(ring[:2]):
            load.switch(ring[3:], SERVER)
            finalize(ring)
            load.await_progress()
    load.check_totals()
    check_keys(ring[0], expected, db=BEFORE_DB)
    for node in ring:
        check_rules(node)
        check_users_and_functions(node)
        assert "malformed" not in node.log()


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_forward_back_and_forward_under_load(old_ring, old, appendonly):
    require("npm")
    ring = old_ring(5, "--appendonly", appendonly)
    write_rules(ring[0])
    write_keys(ring)
    go_forward_back_and_forward(ring, old)


def test_the_same_for_a_ring_that_was_never_finalized(make_ring, old):
    require("npm")
    ring = make_ring(3, "--appendonly", "yes")
    restore_ring(ring, "stopped-rings", TOO_OLD)
    for newcomers in 0, 2:
        ring.add(newcomers)
        for node in ring:
            node.server = old
        assert {level(node) for node in ring.start()} == {FLOOR_LEVEL - 1}
    go_forward_back_and_forward(ring, old)
    stopped_rings_data.check(ring[0], unpacked("stopped-rings") / TOO_OLD)


def switch(ring, node, server):
    node.stop()
    node.server = server
    node.start()
    ring.wait_healthy()


def wipe(node):
    node.kill()
    shutil.rmtree(node.dir)
    node.dir.mkdir()


def test_a_mixed_ring_flushes(old_ring):
    ring = old_ring(4)
    keys = [f"key{i}" for i in range(100)]
    for node in ring[:2]:
        switch(ring, node, SERVER)
    for node in ring:
        node.client().mset(dict.fromkeys(keys, 1))
        assert node.call("EVAL", "redis.call('DEL', 'key1') "
                         "return redis.call('DBSIZE')", 0) == len(keys) - 1
        assert node.call("FLUSHALL", "ASYNC")
        assert not any(other.call("EXISTS", *keys) for other in ring)


def check_current_reads(ring, clients):
    for number in range(120):
        ring[number % len(ring)].call("SET", f"key{number % 3}", number)
        assert {client.get(f"key{number % 3}")
                for client in clients} == {str(number)}


@pytest.mark.parametrize("options", [(), ("--read-quorum", 1)])
def test_r_1_stays_current_in_a_mixed_ring(old_ring, options):
    def connect():
        clients = [node.client() for node in ring]
        for client in clients:
            client.execute_command("KULA.QUORUM", "R", 1)
        return clients

    ring = old_ring(4, "--write-quorum", 3, *options)
    for node in ring[:2]:
        switch(ring, node, SERVER)
    clients = connect()
    wait_for(lambda: check_current_reads(ring, clients) or
             any(node.info()["local_reads"] for node in ring[:2]),
             "reads under a lease")
    for node in ring[2:]:
        switch(ring, node, SERVER)
    finalize(ring)
    check_current_reads(ring, connect())


def test_a_mixed_ring_does_not_write_an_unchanged_library(old_ring):
    source = "#!lua name=a\nredis.register_function('f', function() end)"
    ring = old_ring(3)
    switch(ring, ring[0], SERVER)
    catalogs = set()
    for _ in range(2):
        assert ring[0].call("FUNCTION", "LOAD", "REPLACE", source) == "a"
        catalogs.add((ring[1].dir / "kula.catalog").read_bytes())
    assert len(catalogs) == 1


def test_the_raise_needs_every_node_and_is_final(old_ring, old):
    ring = old_ring(3)
    assert "restart them" in ring[0].ctl("upgrade", "finalize", "--yes").stdout
    for node in ring[:2]:
        switch(ring, node, SERVER)
    for node in ring:
        for force in [], ["--force"]:
            result = node.ctl("upgrade", "finalize", "--yes", *force)
            assert result.returncode == REFUSED, result.stdout
            assert (f":{ring[2].port}) runs an older release"
                    in result.stdout + result.stderr)
    switch(ring, ring[2], SERVER)
    finalize(ring)

    ring[2].stop()
    ring[2].server = old
    assert ring[2].start(wait=False).process.wait(TIMEOUT) == 1
    assert "needs a newer kula-server" in ring[2].log()
    ring[2].server = SERVER
    ring.start()

    joiner, = ring.add()
    joiner.server = old
    joiner.start(wait=False)
    wait_for(lambda: "needs a newer kula-server" in joiner.log(), "a refusal")
    assert all(len(node.call("KULA.NODES")) == 3 for node in ring[:3])
    switch(ring, joiner, SERVER)
    assert level(joiner) == HIGHEST_LEVEL


def test_an_old_member_that_missed_a_forced_raise_is_refused(old_ring):
    ring = old_ring(3)
    for node in ring[:2]:
        switch(ring, node, SERVER)
    ring[2].kill()
    assert ring[0].ctl("upgrade", "finalize", "--yes").returncode == REFUSED
    wait_for(lambda: ring[0].ctl("upgrade", "finalize", "--yes",
                                 "--force").returncode == 0)
    ring[2].start(wait=False)
    wait_for(lambda: "needs a newer kula-server" in ring[2].log(), "a refusal")
    assert ring[0].call("INCR", "counter") == 1
    switch(ring, ring[2], SERVER)
    assert level(ring[2]) == HIGHEST_LEVEL
    assert ring[2].call("GET", "counter") == "1"


@pytest.mark.parametrize("kind", ["added", "wiped", "only seed"])
def test_an_empty_node_keeps_the_level_of_the_ring(old_ring, old, kind):
    ring = old_ring(3)
    ring[0].call("SET", "key", "value")
    node = ring.add()[0] if kind == "added" else ring[0]
    if kind != "added":
        wipe(node)
    node.server = SERVER
    if kind == "only seed":  # it founds a ring before the others find it
        del node.options[node.options.index("--ring-seeds") + 2:]
        for other in ring[1:]:
            other.pause()
        assert level(node.start()) == HIGHEST_LEVEL
        for other in ring[1:]:
            other.resume()
    ring.start()
    assert level(node) == FLOOR_LEVEL
    switch(ring, node, old)
    assert node.call("GET", "key") == "value"
    for member in ring:
        assert b"feature-level %d " % FLOOR_LEVEL in (
            member.dir / "kula.members").read_bytes()


def test_a_single_node_can_roll_back(start_node, old):
    node = start_node("--appendonly", "yes", server=old)
    for count, node.server in enumerate([SERVER, SERVER, old, SERVER], 1):
        assert node.restart().call("INCR", "starts") == count
        assert level(node) == FLOOR_LEVEL
    finalize([node])


def test_data_that_needs_a_dictionary_can_roll_back(make_node, old):
    node = make_node(*level8_data.FULL_OPTIONS)
    restore(node, "level8", "full")
    node.start().call("BGREWRITEAOF")
    wait_for(lambda: node.info()["aof_rewrites"]
             and not node.info()["aof_rewrite_in_progress"])
    node.server = old
    level8_data.check_full(node.restart())


def test_a_thinned_log_can_roll_back(start_node, old):
    node = start_node("--appendonly", "yes", "--maxmemory", "32mb",
                      "--disk-max-bytes", "96mb", server=old)
    client, body = node.client(), "v" * 30_000
    for key in range(1900):
        client.set(key, body)
    node.server = SERVER
    client = node.restart().client()
    first = max((node.dir / "appendonlydir").glob("*.log"))
    for key in range(200):
        client.delete(key)
        for _ in range(10):
            client.set("busy", body)

    def has_remnant():
        with contextlib.suppress(FileNotFoundError):
            return any(path > first and 0 < path.stat().st_size < len(body)
                       for path in first.parent.glob("*.log"))

    wait_for(has_remnant, "a remnant")
    node.kill()
    node.server = old
    client = node.start().client()
    assert client.exists(*range(200)) == 0
    assert all(client.get(key) == body for key in range(200, 1900))
    assert node.info()["log_lost_segments"] == 0
    assert node.info()["log_damaged_bytes"] == 0


def check_messages(ring):
    """Each connection's messages arrive once and in order, at every node."""
    script = "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'c', ARGV[1])"
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(node.client().pubsub())
                     for node in ring]
        for listener in listeners:
            listener.subscribe("c")
            assert listener.get_message(timeout=TIMEOUT)["type"] == "subscribe"
        for node in ring:
            pipeline = node.client().pipeline(transaction=False)
            for i in range(0, 60, 3):
                pipeline.publish("c", i).eval(script, 1, "n", i + 1)
                for line in "MULTI", "DEL m", f"PUBLISH c {i + 2}", "EXEC":
                    pipeline.execute_command(*line.split())
            pipeline.response_callbacks = {}  # QUEUED is not a number
            pipeline.execute()
            for listener in listeners:
                assert [int(listener.get_message(timeout=TIMEOUT)["data"])
                        for _ in range(60)] == list(range(60))


def test_messages_keep_their_order_in_a_mixed_ring(old_ring):
    ring = old_ring(3)
    for node in ring:
        node.stop()
        node.server = SERVER
        check_messages(ring.start())
    finalize(ring)
    check_messages(ring)


def test_a_backup_has_the_settings_if_any_node_lists_them(old_ring, start_node,
                                                          tmp_path):
    ring, backup = old_ring(3), tmp_path / "backup"
    ring[0].call("KULA.PREFIX", "SET", "account:", "MODE", "strict")
    assert "has release 1.0" in ring[0].ctl("backup", backup).stderr
    ring[2].stop()
    ring[2].server = SERVER
    ring.start()
    result = ring[0].ctl("backup", backup)
    assert result.returncode == 0 and "release" not in result.stderr
    target = start_node()
    assert target.ctl("restore", backup).returncode == 0
    assert "strict" in target.call("KULA.PREFIX", "GET", "account:")
