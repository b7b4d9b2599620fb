"""Another program fills one node's disk. That node's clients are served by the
other owners, and its status and log tell the truth."""

import os
import re

import pytest
import redis

from harness import wait_for
from small_disk import leave_free, small_disks, status_text
from test_sick import leads, primary_first


def write_some(client):
    pipeline = client.pipeline(transaction=False)
    for _ in range(200):
        pipeline.set(os.urandom(8), os.urandom(9000))
    return pipeline.execute(raise_on_error=False)


def fill_until_refused(client, node):
    def is_refused():
        write_some(client)
        return "refuses writes: No space" in status_text(node)

    leave_free(node, 0)
    wait_for(is_refused)


def check_writes(client):
    for number in range(50):
        assert client.set("key", number)
        assert client.get("key") == str(number).encode()
    assert client.set("large", os.urandom(1 << 20))
    assert client.mset({"a": 1, "b": 2})
    for is_atomic, count in (True, 2), (False, 3):
        pipeline = client.pipeline(is_atomic).incr("a").get("a").delete("c")
        assert pipeline.execute() == [count, str(count).encode(), 0]
    assert client.eval("return redis.call('INCR', KEYS[1])", 1, "b") == 3
    assert client.rpush("list", "x") == 1
    assert client.blpop("list", 1) == (b"list", b"x")
    assert client.expire("b", 100)
    assert client.delete("a", "b") == 2


@pytest.mark.full
@pytest.mark.parametrize("options", [
    (), ("--appendfsync", "always"), ("--disk-max-bytes", "200mb")])
def test_a_full_node_forwards_writes(make_ring, options):
    ring = make_ring(3, "--appendonly", "yes", *options)
    with small_disks(ring, 256):
        full, other, _ = primary_first(ring.start())
        fill_until_refused(other.client(), full)
        wait_for(lambda: not leads(full))
        check_writes(full.client(decode_responses=False))
        assert full.ctl("ready").returncode == 0
        status = status_text(full)
        assert "can fail on" not in status
        assert "fail if they need this node's copy" in status
        assert re.search(rf":{full.port} \D+\S* 100\S*% - ", status)

        logged = len(full.log())
        (full.dir / "other").unlink()
        wait_for(lambda: "accepts writes again" in full.log()[logged:])
        assert "has no space" not in full.log()[logged:]


@pytest.mark.full
def test_a_full_node_is_no_copy_and_can_be_replaced(make_ring):
    """Not even kula.members can be saved there, and it takes the request."""
    ring = make_ring(3, "--appendonly", "yes", "--replicas", 3)
    with small_disks(ring, 64):
        full, other, _ = primary_first(ring.start())
        fill_until_refused(other.client(), full)
        leave_free(full, 0)
        wait_for(lambda: not leads(full))
        refusal = other.ctl("safe-to-stop", "--reserve")
        assert refusal.returncode == 1 and "cannot write" in refusal.stdout
        assert full.ctl("safe-to-stop").returncode == 0

        spare, = ring.add()
        spare.options += ["--ring-role", "spare"]
        spare.start()
        wait_for(lambda: "SPARE" in status_text(other))
        keys = other.call("DBSIZE")
        wait_for(lambda: full.ctl("replace", full.id(), spare.id(),
                                  "--yes").returncode == 0)
        assert other.ctl("jobs", f"--wait={other.timeout}").returncode == 0
        wait_for(lambda: not full.is_running())
        other.kill()
        assert wait_for(lambda: spare.call("DBSIZE")) == keys
        assert wait_for(lambda: spare.call("SET", "last", 1, "NX"))


@pytest.mark.full
@pytest.mark.parametrize("count", [3, 5])
def test_a_ring_of_full_disks_refuses_writes_and_stays_ready(make_ring, count):
    def is_full():
        return all("MISCONF" in str(reply) for reply in write_some(client))

    ring = make_ring(count, "--appendonly", "yes")
    with small_disks(ring, 256):
        client = ring.start()[0].client()
        client.set("kept", 1)
        for node in ring:
            leave_free(node, 0)
        wait_for(is_full)
        for node in ring:
            client = node.client()
            with pytest.raises(redis.ResponseError, match="MISCONF"):
                client.mset({f"new:{number}": 1 for number in range(50)})
            for is_atomic, others in (False, 0), (True, 0), (True, 50):
                pipeline = client.pipeline(is_atomic).incr("kept")
                for number in range(others):
                    pipeline.incr(f"new:{number}")
                with pytest.raises(redis.ResponseError, match="MISCONF"):
                    pipeline.execute()
            assert int(client.get("kept")) == 1
            assert client.pipeline().delete("absent").execute() == [0]
            assert node.ctl("ready").returncode == 0


@pytest.mark.full
@pytest.mark.parametrize("policy", ["everysec", "always"])
def test_a_ring_that_may_go_on_loses_nothing_in_a_restart(make_ring, policy):
    ring = make_ring(3, "--appendonly", "yes", "--appendfsync", policy,
                     "--stop-writes-on-bgsave-error", "no")
    with small_disks(ring, 32):
        ring.start()
        for node in ring:
            leave_free(node, 0)
        client = ring[0].client()
        for _ in range(10):
            assert write_some(client) == [True] * 200
        for node in ring:
            wait_for(lambda: "going on without the commit log" in node.log())
        ring[1].kill()
        os.remove(ring[1].dir / "other")
        ring[1].start()
        wait_for(lambda: "damaged or out of date" in ring[1].log())
        wait_for(lambda: ring[1].call("DBSIZE") == 2000)
        assert write_some(client) == [True] * 200
