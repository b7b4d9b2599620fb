"""`replicas auto` on real servers: bulk loads, traffic and what is reported."""

import json
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import TOP, pairs, run, wait_for
from private_machine import IS_CGROUP2, parent_cgroups

MAXMEMORY, SIZE = 96 << 20, 4000


@pytest.fixture
def six(make_ring):
    def start(replicas, *options):
        ring = make_ring(6, "--replicas", replicas, "--maxmemory", MAXMEMORY,
                         *options)
        for index, node in enumerate(ring):
            node.options += ["--rack", f"zone{index % 3}"]
        await_copies(ring.start(), 6 if replicas == "auto" else replicas)
        return ring
    return start


def status(ring):
    return pairs(ring[0].call("KULA.STATUS"))


def has_copies(ring, count):
    state = pairs(ring[0].call("KULA.TOPOLOGY", "STATUS"))
    return state["replicas"] == count and not state["busy"]


def await_copies(ring, count):
    wait_for(lambda: has_copies(ring, count), f"{count} copies")


def load(nodes, size):
    """Store `size` bytes through all the nodes at once. Errors raise."""
    batches = int(size) // SIZE // len(nodes) // 100

    def send(node):
        pipeline = node.client().pipeline(transaction=False)
        for batch in range(batches):
            for i in range(100):
                pipeline.set(f"{node.port}:{batch}:{i}", os.urandom(SIZE))
            pipeline.execute()

    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(send, nodes))
    return batches * 100 * len(nodes)


def evicted(ring):
    return sum(node.info("stats")["evicted_keys"] for node in ring)


def test_status_and_events_give_the_choice(start_ring):
    ring = start_ring(4, "--maxmemory", MAXMEMORY, "--io-threads", 1)
    assert status(ring)["replicas_mode"] == "fixed"
    assert ring[0].ctl("replicas", "auto", "--yes").returncode == 0
    await_copies(ring, 4)
    reason = "a copy on every node, because the data fits"
    assert f"Replicas (auto): {reason}." in ring[0].ctl("status").stdout
    wait_for(lambda: reason in ring[0].ctl("events").stdout)
    report = json.loads(ring[0].ctl("status", "--json").stdout)
    assert (report["replicas"], report["replicas_mode"]) == (4, "auto")


def test_min_replicas_is_checked_against_three(make_node):
    node = make_node("--replicas", "auto", "--min-replicas-to-write", 2)
    assert node.start(wait=False).process.wait() != 0
    assert "min-replicas-to-write must be less" in node.log()


@pytest.mark.full
@pytest.mark.parametrize("options", [
    "--maxmemory-policy noeviction", "--maxmemory-policy allkeys-lru",
    "--appendonly yes --disk-max-bytes 1gb"])
def test_bulk_load_divides_in_time(six, options):
    ring = six("auto", *options.split())
    watcher = ring[1].client().pipeline()
    watcher.watch("watched")
    # Nearly twice what one node holds beside its own overhead.
    keys = load(ring, 1.25 * MAXMEMORY)
    assert (ring[0].call("DBSIZE"), evicted(ring)) == (keys, 0)
    await_copies(ring, 3)
    watcher.multi()
    assert watcher.set("watched", 1).execute() == [True]


@pytest.mark.full
def test_full_cache_holds_as_much_as_with_three_copies(six):
    held = {}
    for replicas in 3, "auto":
        ring = six(replicas, "--maxmemory-policy", "allkeys-lru")
        load(ring, 3 * MAXMEMORY)
        await_copies(ring, 3)
        held[replicas] = ring[0].call("DBSIZE")
        for node in ring:
            node.kill()
    assert held["auto"] >= 0.95 * held[3]


@pytest.mark.full
def test_lowered_maxmemory_divides_instead_of_evicting(six):
    ring = six("auto", "--maxmemory-policy", "allkeys-lru",
               "--maxmemory", 3 * MAXMEMORY)
    keys = load(ring, MAXMEMORY)
    assert has_copies(ring, 6)
    ring[3].here("CONFIG", "SET", "maxmemory", MAXMEMORY)
    await_copies(ring, 3)
    assert (ring[0].call("DBSIZE"), evicted(ring)) == (keys, 0)


@pytest.mark.full
def test_light_traffic_gets_advice_and_divides_nothing(six):
    def await_under(commands, condition):
        def offer():
            pipeline = ring[2].client().pipeline(transaction=False)
            while not done.wait(0.02):
                for command in commands:
                    pipeline.execute_command(*command)
                pipeline.execute()

        done = threading.Event()
        with ThreadPoolExecutor() as pool:
            client = pool.submit(offer)
            try:
                wait_for(condition)
            finally:
                done.set()
            client.result()

    ring = six(3)
    sets = [("SET", key, 1) for key in range(20)]
    await_under([("MGET", *range(20))] * 20,
                lambda: "this traffic; run 'kula-ctl replicas auto'"
                in status(ring)["replicas_note"])
    ring[0].call("KULA.TOPOLOGY", "APPLY", "REPLICAS", "auto")
    await_copies(ring, 6)
    end = time.monotonic() + 5
    await_under(sets, lambda: time.monotonic() > end)
    assert status(ring)["replicas_note"].startswith("a copy on every node")


@pytest.mark.full
def test_a_zone_can_fail_while_further_copies_are_filled(six):
    ring = six(3, "--appendonly", "yes", "--quorum-mode", "strict")
    count = load(ring.nodes, 8 << 20)
    for node in ring:
        node.call("CONFIG", "SET", "transfer-rate", "10kb")
    ring[0].call("KULA.TOPOLOGY", "APPLY", "REPLICAS", "auto")
    wait_for(lambda: all(node.info("ring")["ring_unsettled"] for node in ring))
    client = ring[0].client()
    assert client.pipeline(transaction=False).set("logged", 1).execute_command(
        "WAITAOF", 1, 2, 0).execute() == [True, [1, 2]]
    assert not has_copies(ring, 6)
    for node in ring.nodes[1::3]:
        node.kill()
    assert all(client.setnx(f"new:{i}", i) for i in range(100))
    await_copies(ring, 3)
    assert client.dbsize() == count + 101


@pytest.fixture
def limit_cpu():
    """Give a running node a CPU quota, in a control group of its own."""
    def offers_quotas(group):
        if IS_CGROUP2:
            names = (group / "cgroup.subtree_control").read_text()
            return "cpu" in names.split()
        return (group / quota_file).exists()

    quota_file = "cpu.max" if IS_CGROUP2 else "cpu.cfs_quota_us"
    parents = list(filter(offers_quotas, parent_cgroups()))
    if not parents or not os.access(parents[0], os.W_OK):
        pytest.skip("needs a writable control group with the cpu controller")
    groups = {}

    def limit(node, percent):
        group = parents[0] / f"kula-test-{node.process.pid}"
        group.mkdir()
        groups[group] = node
        # In both versions, a new group's period is 100,000 microseconds.
        (group / quota_file).write_text(str(percent * 1000))
        (group / "cgroup.procs").write_text(str(node.process.pid))

    yield limit
    for group, node in groups.items():
        node.kill()
        group.rmdir()


@pytest.mark.release
def test_the_gates_see_a_real_cpu_quota(start_node, limit_cpu):
    node = start_node()
    limit_cpu(node, 50)
    done = run(TOP / "utils/cores", f"/proc/{node.pid}/cgroup")
    assert done.stdout == "1\n"


@pytest.mark.release
@pytest.mark.alone
def test_saturating_writes_divide_nodes_with_cpu_quotas(six, limit_cpu):
    def saturate(node):
        connection = node.client().connection_pool.get_connection("SET")
        batch = connection.pack_commands(
            [("SET", f"{node.port}:{i}", i) for i in range(500)])
        while not done.is_set():
            connection.send_packed_command(batch)
            for _ in range(500):
                connection.read_response()

    ring, done = six("auto", "--io-threads", 2), threading.Event()
    for node in ring:
        limit_cpu(node, 8)
    with ThreadPoolExecutor(len(ring)) as pool:
        clients = pool.map(saturate, ring)
        try:
            time.sleep(60)
            await_copies(ring, 3)
            assert "writes need more primaries" in status(ring)["replicas_note"]
        finally:
            done.set()
        list(clients)
