"""One node passes the home's writes on to the others in its data centre."""

import json
import os
from urllib.request import urlopen

import pytest

from harness import SERVER, TIMEOUT, wait_for
from ports import free_port
from releases import LATEST, finalize, old_server
from test_datacenters import start_two

pytestmark = pytest.mark.full

KEYS, VALUE_BYTES = 2000, 1000


def make_sites(make_ring):
    return start_two(make_ring, 3, "--scope", "local", "--home-datacenter",
                     "east", "--io-threads", 1)


def feeders(node):
    return [name for name in node.info("ring") if name.startswith("fed_by_")]


def wait_for_feeder(west):
    wait_for(lambda: sum(len(feeders(node)) for node in west) == len(west) - 1)
    return next(node for node in west if not feeders(node))


def write(east, west, prefix, keys=KEYS):
    for start in range(0, keys, 100):
        pipeline = east[0].client().pipeline(transaction=False)
        for i in range(start, start + 100):
            pipeline.set(f"{prefix}{i}", os.urandom(VALUE_BYTES // 2).hex())
        pipeline.execute()
    wait_for(lambda: all(node.call("KULA.LOCAL", f"{prefix}{keys - 1}")
                         for node in west))


def crossings(east, work):
    """Return the bytes sent to the west during `work`, over those of KEYS."""
    def sent():
        return sum(node.info("ring")["datacenter_west"]["sent_bytes"]
                   for node in east)

    before = sent()
    work()
    done = sent()
    wait_for(lambda: sent() > done)  # the count follows each tick
    return (sent() - before) / (KEYS * VALUE_BYTES)


def test_a_write_crosses_once_and_a_refill_does_not(make_ring):
    ring, east, west = make_sites(make_ring)
    ports = {node: free_port() for node in west}
    for node, port in ports.items():
        node.options += ["--admin-port", port]
    ring.start()
    feeder = wait_for_feeder(west)
    assert 0.5 < crossings(east, lambda: write(east, west, "a")) < 1.5

    feeder = wait_for_feeder(west)
    fed = [node for node in west if node is not feeder]
    number = int(feeders(fed[0])[0].removeprefix("fed_by_"))
    assert f"\nNode {number} feeds " in east[0].ctl("status").stdout
    status = json.loads(east[0].ctl("status", "--json").stdout)
    assert [row["feeder"] for row in status["feeders"]] == [number] * 2
    assert status["datacenters"][1]["wan_in_bytes"] > KEYS * VALUE_BYTES
    with urlopen(f"http://{fed[0].host}:{ports[fed[0]]}/metrics",
                 timeout=TIMEOUT) as page:
        metrics = page.read().decode()
    assert f'kula_fed_slots{{feeder="{number}"}} 16384\n' in metrics
    assert 'kula_datacenter_sent_bytes_total{datacenter="east"} ' in metrics

    feeder.kill()
    write(east, fed, "b", 100)
    wait_for(lambda: all(node.info("ring")["feeder_failures"] for node in fed))
    assert crossings(east, ring.start) < 0.5
    assert feeder.call("KULA.LOCAL", "a0")


def test_feeders_work_through_an_upgrade(make_ring):
    ring, east, west = make_sites(make_ring)
    for node in ring:
        node.server = old_server(LATEST)
    ring.start()
    for step, node in enumerate([west[0], *east, *west[1:]]):
        node.stop()
        node.server = SERVER
        ring.start()
        write(east, west, f"step{step}:", 100)
        wait_for_feeder(west)
    assert crossings(east, lambda: write(east, west, "a")) < 1.5

    finalize(ring)
    wait_for_feeder(west)
    assert crossings(east, lambda: write(east, west, "b")) < 1.5
    assert all(node.call("KULA.LOCAL", f"step{step}:0")
               for node in ring for step in range(len(ring)))
