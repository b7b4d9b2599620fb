"""Finding a slow node, link, key or client, a wrong clock, and lost disks."""

import json
import shlex
import shutil
import threading
import time

import pytest

from admin_port import start_with_admin
from fake_clock import FakeClock
from harness import CTL, run, wait_for


def named(ring):
    for index, node in enumerate(ring):
        node.options += ["--node-name", f"cache-{index}"]
    return ring


def wait_slowly(condition):
    """For conditions that run kula-ctl, and take seconds to come true."""
    return wait_for(lambda: condition() or time.sleep(0.5))


def ask(node, *words):
    return json.loads(node.ctl(*words, "--json").stdout)


def test_latency_names_the_link_node_key_and_client(make_ring):
    ring = named(make_ring(3, "--latency-monitor-threshold", 50, relay=True))
    admin = start_with_admin(ring)[2]
    ring.delay([ring[2]], ring[:2], 0.06)
    client = ring[2].client(client_name="greedy")
    done = threading.Event()

    def write():
        while not done.is_set():
            client.incr("hot")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: ring[2].call("KULA.HOTKEYS"))
        wait_for(lambda: "Slow node: cache-2 " in ring[0].ctl("latency").stdout)
        report = ask(ring[0], "latency")
    finally:
        done.set()
        writer.join()
    assert report["ok"] and report["keys"][0]["key"] == "hot"
    longest = report["waits"][0]
    assert longest["reason"] in ("peer", "commit") and longest["count"] > 0
    assert ring[2].info("ring")[f"waits_{longest['reason']}_usec"] > 0
    busiest = report["clients"][0]
    assert busiest["name"] == "greedy" and busiest["bytes_in_per_s"] > 0
    vitals = {row["number"]: row["vitals"] for row in report["nodes"]}
    wait_slowly(lambda: 16384 == sum(
        node.info("ring")["vitals"]["primary_slots"] for node in ring))
    assert vitals[busiest["node"]]["write_p99_us"] > 50000
    assert "ring-write" in [row[0] for row in ring[2].call("LATENCY", "LATEST")]
    assert [seconds > 0.1 for name, seconds in admin.metrics().items()
            if name.startswith("kula_link_round_trip")] == [True, True]

    ring.delay([ring[2]], [ring[0]], 0)
    wait_for(lambda: "Slow link: " in ring[0].ctl("latency").stdout)
    # Until the round trips have settled, the suspect may be another.
    wait_slowly(lambda: any(
        "cache-1" in row["text"] and "cache-2" in row["text"]
        for row in ask(ring[0], "status")["suspects"]))


@pytest.mark.full
def test_slowlog_merges_the_nodes_that_answer(start_ring):
    ring = start_ring(2, "--slowlog-log-slower-than", 0,
                      "--slowlog-max-len", 256)
    for node in ring:
        node.here("SLOWLOG", "RESET")
        node.call("SET", "\x1b[2J", node.port)
    sets = [row for row in ask(ring[0], "slowlog", 256)["slowlog"]
            if row["command"][0] == "SET"]
    assert len(sets) == len({row["node"] for row in sets}) == 2
    assert len(ask(ring[0], "slowlog", 1)["slowlog"]) == 1
    ring[1].kill()
    result = ring[0].ctl("slowlog", 256)
    assert result.returncode == 5 and "does not answer" in result.stdout
    assert f'"SET" "\\x1b[2J" "{ring[0].port}"' in result.stdout
    for words in ("slowlog", 0), ("clients", "x"), ("latency", 1, 2):
        assert ring[0].ctl(*words).returncode == 2


@pytest.mark.full
def test_object_freq_shows_reads_through_any_node(start_ring):
    ring = start_ring(4, "--maxmemory-policy", "allkeys-lfu")
    reader, *others = [node.client() for node in ring]
    reader.mset({"hot": 1, "cold": 1})
    for other in others:
        wait_for(lambda: reader.get("hot") and
                 other.object("freq", "hot") > other.object("freq", "cold"))


@pytest.mark.full
def test_status_names_a_wrong_clock(make_ring, tmp_path):
    clock = FakeClock(tmp_path)
    ring = named(make_ring(3))
    ring[1].start(wait=False, env=clock.env)
    ring.start()
    clock.set(120)
    for node in ring:
        wait_for(lambda: "exceeds clock-skew-max-ms" in node.log())
        wait_slowly(lambda: "The clock of cache-1 is 1" in
                    node.ctl("status").stdout)
    assert ask(ring[0], "status")["degraded"]


@pytest.mark.full
def test_advice_when_a_majority_comes_back_empty(make_ring):
    ring = named(make_ring(3, "--node-timeout-ms", 1000)).start()
    client = ring[0].client()
    client.set("key", "value")
    assert client.wait(2, 0) == 2
    for node in ring[1:]:
        node.kill()
    for node in ring[1:]:
        shutil.rmtree(node.dir)
        node.dir.mkdir()
        node.start(wait=False)
    fix, = wait_slowly(lambda: [
        row for row in ask(ring[0], "status")["findings"]
        if "cache-1 and cache-2 came back" in row["text"]])
    # A forced removal is refused until the majority has been silent for long.
    words = shlex.split(fix["command"])[1:]
    wait_slowly(lambda: run(CTL, *words, "--yes").returncode == 0)
    ring.wait_healthy()
    assert ring[1].call("GET", "key") == "value"
