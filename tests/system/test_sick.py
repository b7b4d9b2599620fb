"""A sick primary yields its slots and its clients, and status names it."""

import json
import os
import re
import time

import pytest

from harness import TOP, run, wait_for
from sentinels import Wire, enable_sentinel, master_of, wait_agreed


def leads(node):
    return node.info("ring")["vitals"]["primary_slots"] > 0


def primary_first(ring):
    primary = wait_for(lambda: next(filter(leads, ring), None))
    return sorted(ring, key=lambda node: node is not primary)


def start_stallable(ring, tmp_path):
    shim = tmp_path / "stall.so"
    built = run("cc", "-shared", "-fPIC", "-o", shim,
                TOP / "utils/bench/stall_disk.c")
    assert built.returncode == 0, built.stderr
    for node in ring:
        node.start(wait=False, env=dict(os.environ, LD_PRELOAD=str(shim)))
    return primary_first(ring.start())


def test_a_starved_primary_loses_its_slots_and_clients(make_ring):
    ring = make_ring(3)
    enable_sentinel(*ring)
    wait_agreed(ring.start())
    sick, *others = primary_first(ring)
    master_of(sick, "127.0.0.1")
    application = Wire(sick.port)
    assert application.call("SET", "k", "v") == "OK"
    watching = Wire(sick.port)
    assert watching.call("WATCH", "k") == "OK"

    def starve():
        sick.pause()
        time.sleep(0.2)
        sick.resume()
        return others[0].info("ring").get("ring_nodes_sick")

    wait_for(starve)
    wait_for(lambda: any(map(leads, others)))
    assert application.is_closed()
    assert watching.call("GET", "k") == "v"
    for node in ring:
        wait_for(lambda: all(master_of(node, f"127.0.3.{n}")[1] != sick.port
                             for n in range(1, 20)))
    status = others[0].ctl("status", "--wait")
    assert status.returncode == 0 and status.stdout.startswith("DEGRADED: ")
    report = json.loads(others[0].ctl("status", "--wait", "--json").stdout)
    assert report["healthy"] and report["degraded"]
    number, = (row["number"] for row in report["nodes"]
               if row["id"] == sick.id())
    assert re.search(rf"\nnode {number} \(\S+\) is starved of CPU\.",
                     status.stdout)


@pytest.mark.full
@pytest.mark.parametrize("log", ["no", "yes"])
def test_a_primary_with_a_stalled_disk_hands_over(make_ring, tmp_path, log):
    sick, other, _ = start_stallable(make_ring(3, "--appendonly", log),
                                     tmp_path)
    client = other.client()
    counts = [client.incr("k")]
    (sick.dir / "stall").touch()
    for _ in range(60):  # past the ceiling
        time.sleep(0.1)
        counts.append(client.incr("k"))
    assert counts == list(range(1, 62))
    assert "has been blocked" not in sick.log()
    (sick.dir / "stall").unlink()
    wait_for(lambda: "has a stalled disk" in other.ctl("status").stdout)
    ring_status = other.ctl("status", "--wait")
    assert ring_status.returncode == 0 and sick.call("GET", "k") == "61"


@pytest.mark.full
def test_an_idle_primary_with_a_stalled_disk_is_replaced(make_ring, tmp_path):
    sick, other, _ = start_stallable(make_ring(3), tmp_path)
    ceiling = sick.dir / "kula.ceiling"
    wait_for(lambda: time.time() - ceiling.stat().st_mtime > 4)  # it ran out
    (sick.dir / "stall").touch()
    assert other.call("INCR", "k") == 1
    assert "has been blocked" not in sick.log()
    (sick.dir / "stall").unlink()
    assert wait_for(lambda: sick.call("GET", "k")) == "1"
