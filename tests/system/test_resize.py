"""Rings that are resized, and nodes that die while they leave."""

import contextlib
import json
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import TIMEOUT, pairs, wait_for

SLOTS = 16384
DATA = {f"key:{i}": f"value {i}" * 20 for i in range(2000)}


def ctl(node, *words, code=0):
    result = node.ctl(*words, timeout=2 * TIMEOUT)
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout


def await_healthy(nodes):
    for node in nodes:
        ctl(node, "status", f"--wait={TIMEOUT}", "--nodes", len(nodes))


def number(node):
    return pairs(node.call("KULA.STATUS"))["number"]


def topology(node):
    state = pairs(node.call("KULA.TOPOLOGY", "STATUS"))
    return {**state, "nodes": [pairs(row) for row in state["nodes"]]}


def assert_equal_shares(nodes, copies):
    await_healthy(nodes)
    wait_for(lambda: not topology(nodes[0])["busy"], "the end of the change")
    slots = [row["slots"] for row in topology(nodes[0])["nodes"]]
    share = SLOTS * copies / len(nodes)
    assert slots == pytest.approx([share] * len(nodes), rel=0.01)
    assert "weight-uneven" not in ctl(nodes[0], "status", "--json")


class Load:
    """Increment counters and read the data, and check every reply."""

    def __init__(self, nodes):
        self.nodes, self.turn = list(nodes), threading.Lock()
        self.done, self.rounds = threading.Event(), 0

    def send(self):
        while not self.done.wait(0.02):
            with self.turn:
                node = self.nodes[self.rounds % len(self.nodes)]
                with contextlib.closing(node.client()) as client:
                    pipeline = client.pipeline(transaction=False)
                    for i in range(20):
                        pipeline.incr(f"counter:{i}").get(f"key:{i}")
                    replies = pipeline.execute()
                    client.connection_pool.disconnect()
                self.rounds += 1
            assert replies[::2] == [self.rounds] * 20
            assert replies[1::2] == list(DATA.values())[:20]

    def use(self, nodes):
        """Move the clients, as an operator does before a node stops."""
        with self.turn:
            self.nodes = list(nodes)


@contextlib.contextmanager
def under_load(nodes):
    load = Load(nodes)
    with ThreadPoolExecutor() as pool:
        sender = pool.submit(load.send)
        try:
            yield load
        finally:
            load.done.set()
            sender.result()
    assert load.rounds > 0


def restart_in_turn(nodes, load, *options):
    for node in nodes:
        load.use(other for other in nodes if other is not node)
        ctl(node, "safe-to-stop", f"--wait={TIMEOUT}")
        node.options += options
        node.restart()
        await_healthy(nodes)
    load.use(nodes)


@pytest.mark.release
@pytest.mark.parametrize("replicas", [3, "auto"])
def test_shares_stay_equal_through_every_resize(make_ring, replicas):
    ring = make_ring(3, "--replicas", replicas, "--io-threads", 2,
                     "--appendonly", "yes", "--maxmemory", "819mb")
    for index, node in enumerate(ring):
        node.options += ["--rack", f"zone{index}"]
    first = ring.start()[:]
    first[0].client().mset(DATA)
    copies = 6 if replicas == "auto" else 3
    with under_load(first) as load:
        restart_in_turn(first, load, "--maxmemory", "3276mb")
        assert_equal_shares(first, 3)

        for index, node in enumerate(ring.add(3)):
            node.options += ["--rack", f"zone{index}", "--maxmemory", "3276mb"]
        load.use(ring.start())
        wait_for(lambda: topology(ring[0])["replicas"] == copies, "the copies")
        assert_equal_shares(ring[:], copies)

        ctl(ring[0], "config", "set", "maxmemory", "1638mb")
        for node in ring:
            node.call("BGREWRITEAOF")
            wait_for(lambda: not node.info()["aof_rewrite_in_progress"])
        restart_in_turn(ring[:], load, "--maxmemory", "1638mb")
        assert_equal_shares(ring[:], copies)

        load.use(first)
        ctl(ring[0], "leave", *map(number, ring[3:]), "--yes",
            f"--wait={TIMEOUT}")
        assert [node.wait() for node in ring[3:]] == [0, 0, 0]
        assert_equal_shares(first, 3)
    assert first[2].client().mget(list(DATA)) == list(DATA.values())


@pytest.mark.full
def test_the_status_names_the_commands_for_an_even_ring(make_ring):
    ring = make_ring(3, "--io-threads", 2, "--maxmemory", "819mb").start()
    large, = ring.add()
    large.options += ["--maxmemory", "3276mb"]
    ring.start()
    assert "weight-uneven" not in ctl(ring[0], "status", "--json")
    ctl(ring[0], "config", "set", "maxmemory", "3276mb")
    words = f"weight {number(large)} 0.25"
    wait_for(lambda: words in ctl(ring[0], "status"), "the note")
    ctl(ring[0], *words.split(), "--yes", "--wait")
    wait_for(lambda: "of its size" not in ring[0].ctl("status").stdout)
    assert_equal_shares(ring[:], 3)


@pytest.mark.full
def test_the_status_names_the_ways_out_of_a_fourth_node(make_ring):
    ring = make_ring(4, "--replicas", "auto", "--maxmemory", "96mb",
                     "--io-threads", 1)
    spare, = ring.add()
    spare.options += ["--ring-role", "spare"]
    for node, zone in zip(ring, "abcac"):
        node.options += ["--rack", zone]
    ring.start()
    surplus = max(number(ring[0]), number(ring[3]))
    wait_for(lambda: f"'kula-ctl retire {surplus}'" in " ".join(
        ring[0].ctl("status").stdout.split()), "the warning")
    assert f"promote {number(spare)}" in ctl(ring[0], "status")
    ctl(ring[0], "promote", number(spare), "--yes", "--wait")
    assert_equal_shares(ring[:], 5)


def throttled(ring):
    ring[0].client().mset(DATA)
    ctl(ring[0], "jobs", "throttle", 1)
    return ring


def kill_in_its_drain(leaver, other):
    wait_for(lambda: topology(other)["change"] == "leave", "the drain")
    leaver.kill()
    ctl(other, "jobs", "throttle", 0)


@pytest.mark.full
def test_leave_says_that_a_dead_leaver_is_still_a_member(start_ring):
    ring = throttled(start_ring(4, "--io-threads", 1))
    leaver = ring[3]
    with ThreadPoolExecutor() as pool:
        said = pool.submit(ctl, ring[0], "leave", number(leaver), "--yes",
                           "--wait", code=5)
        kill_in_its_drain(leaver, ring[0])
        assert "has no slots, and is still a member" in said.result()
    assert leaver.start(wait=False).wait() is not None
    assert (leaver.dir / "kula.removed").exists()
    assert_equal_shares(ring[:3], 3)


@pytest.mark.full
def test_scale_in_command_runs_once_for_a_dead_leaver(start_ring, tmp_path):
    released = tmp_path / "released"
    ring = throttled(start_ring(
        4, "--io-threads", 1, "--scale-window", 1, "--scale-cooldown", 0,
        "--scale-cpu-high", 0,
        "--scale-in-command", f"cat >> {shlex.quote(str(released))}"))
    leaver = max(ring, key=number)
    staying = [node for node in ring if node is not leaver]

    def has_event(action):
        events = json.loads(ctl(staying[0], "events", "--json"))["events"]
        return any(event["action"] == action for event in events)

    ctl(staying[0], "config", "set", "autoscale", "yes")
    kill_in_its_drain(leaver, staying[0])
    wait_for(lambda: has_event("postponed"), "the end of the drain")
    wait_for(lambda: "no change is needed" in ctl(staying[0], "autoscale"))
    assert not released.exists()
    ctl(staying[0], "config", "set", "replace-after", 1)
    wait_for(lambda: has_event("released"), "the release")
    await_healthy(staying)
    calls = [json.loads(line) for line in released.read_text().splitlines()]
    assert [call["node"]["port"] for call in calls] == [leaver.port]
