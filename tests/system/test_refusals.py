"""Status, the metric and the log report each gate that refuses writes.

The rows are those of `enum gate`. A case closes its gate, and returns the node
that has refused a write and the reason that this node must give."""

import contextlib
import os
import re

import pytest
import redis

from admin_port import AdminPort
from harness import TOP, run, wait_for
from small_disk import MIB, leave_free, small_disks, status_text

SOURCE = (TOP / "src/redis/command/gates.c").read_text()
GATES = re.findall(r"GATE_(?!OPEN)(\w+)",
                   re.search(r"enum gate \{(.*?)\}", SOURCE, re.S)[1])
LOG = ("--appendonly", "yes")
ONE_SEGMENT_MIB = 70


def repeat_until(code, write):
    with pytest.raises(redis.ResponseError, match=code):
        for number in range(20000):
            write(number)


def fill(node, code):
    client = node.client()
    repeat_until(code, lambda number: client.set(number, os.urandom(30000)))


class Cases:
    def __init__(self, make_node, make_ring, stack):
        self.make_node, self.make_ring = make_node, make_ring
        self.stack = stack

    def _start(self, node, whole=None, small=()):
        self.stack.enter_context(small_disks(small, ONE_SEGMENT_MIB))
        self.admin = AdminPort(node)
        (whole or node).start()
        assert self.admin.metrics()["kula_accepts_writes"] == 1
        return node

    def memory(self):
        node = self._start(self.make_node())
        node.call("CONFIG", "SET", "maxmemory",
                  node.info()["used_memory_rss"] + 20_000_000)
        fill(node, "OOM")
        return node, "maxmemory"

    def tier(self):
        node = self._start(self.make_node("--disk-max-bytes", "16mb"))
        fill(node, "OOM")
        return node, "disk-max-bytes"

    def owner_memory(self):
        ring = self.make_ring(3)
        ring[2].options += ["--disk-max-bytes", "16mb"]
        fill(self._start(ring[0], ring), "OOM")
        return ring[0], "another owner is full"

    def save(self):
        node = self._start(self.make_node("--save", "3600 1"))
        (node.dir / "snapshot.tmp").touch()
        repeat_until("saving", lambda _: node.call("SAVE"))
        fill(node, "MISCONF")
        return node, "the last save failed"

    def log_growth(self):
        # A tier yields at most half of its disk to other files.
        node = self.make_node(*LOG, "--disk-max-bytes", "2gb")
        leave_free(self._start(node, small=[node]), 10 * MIB)
        fill(node, "MISCONF")
        assert node.call("DEL", 1) == 1
        return node, "No space left on device"

    def log_writes(self):
        node, reason = self.log_growth()
        client = node.client()
        repeat_until("MISCONF", lambda n: client.rename(n % 2, 1 - n % 2))
        return node, reason

    def owner_log(self):
        ring = self.make_ring(3, *LOG)
        fill(self._start(ring[0], ring, [ring[1], ring[2]]), "MISCONF")
        return ring[0], "another owner cannot write to its disk"


def test_every_gate_has_a_case():
    assert {gate.lower() for gate in GATES} == \
        {name for name in vars(Cases) if not name.startswith("_")}


@pytest.mark.parametrize("gate", [
    pytest.param(gate, marks=pytest.mark.full if "OWNER" in gate else
                 pytest.mark.ci if gate != "SAVE" else ()) for gate in GATES])
def test_a_refusal_is_reported(make_node, make_ring, gate):
    def is_reported():
        # Freed buffers may have made space for a few more keys.
        with contextlib.suppress(redis.ResponseError):
            for _ in range(100):
                node.call("SET", os.urandom(8), os.urandom(30000))
        return (cases.admin.metrics()["kula_accepts_writes"] == 0
                and f" writes: {reason}" in status_text(node))

    with contextlib.ExitStack() as stack:
        cases = Cases(make_node, make_ring, stack)
        node, reason = getattr(cases, gate.lower())()
        wait_for(is_reported, "status and the metric")
        wait_for(lambda: is_reported()
                 and f"refuses writes: {reason}" in node.log(), "the log")


@pytest.mark.ci
def test_the_log_says_when_a_refusal_ends(start_node):
    node = start_node("--maxmemory", "64mb")
    assert node.call("CONFIG", "SET", "maxmemory", 1)
    wait_for(lambda: "refuses writes: maxmemory" in node.log())
    assert "accepts writes again" not in node.log()
    assert node.call("CONFIG", "SET", "maxmemory", "64mb")
    wait_for(lambda: "accepts writes again" in node.log())


def has_deleted(node, key):
    """Between two attempts at a rewrite, the log may take the DEL at once."""
    try:
        return node.call("DEL", key) == 1
    except redis.ResponseError as error:
        return "command ran" in str(error)


@pytest.mark.ci
@pytest.mark.parametrize("cure", ["delete", "enlarge"])
def test_no_reply_waits_for_a_value_beyond_the_disk(make_node, cure):
    node = make_node(*LOG, "--appendfsync", "always")
    with small_disks([node], 30):
        node.start().call("SET", "kept", 1)
        with pytest.raises(redis.RedisError, match="closed|reset|MISCONF"):
            node.call("EVAL", "redis.call('SET', KEYS[1], ARGV[1]:rep(400))",
                      1, "large", os.urandom(100_000))
        repeat_until("MISCONF", lambda _: node.call("INCR", "kept"))
        assert node.call("GET", "kept") == "1"
        if cure == "delete":
            wait_for(lambda: has_deleted(node, "large"))
        else:
            run("mount", "-o", "remount,size=200m", node.dir, check=True)
        client = node.client()
        wait_for(lambda: client.pipeline(False).set("a", 1).execute(False)
                 == [True])
        node.kill()
        assert node.start().call("DBSIZE") == 2 + (cure == "enlarge")
