"""What status, the console's API and the logs say while a node loads."""

import json
import re

import pytest

from admin_port import start_with_admin
from harness import pairs, wait_for
from production_ring import production_ring

BLAME = "JOINING|0 of 3|[Rr]estore|firewall|ring-secret|TLS|SILENT|remove"
ENDLESS = 1000000  # microseconds for each key


def fill(node):
    """A pipeline's writes would share entries of the log, and their delay."""
    client = node.client()
    for key in range(600):
        client.set(key, key)


def load_slowly(node, delay=ENDLESS):
    node.stop()
    node.options += ["--key-load-delay", delay]
    node.start(wait=False)


def await_down(observer):
    """By then, a mistake would have been reported too."""
    wait_for(lambda: observer.info("ring")["ring_nodes_down"] == 1 and
             observer.info("ring")["ring_nodes_loading"] == 1)


@pytest.mark.ci
def test_every_node_reports_the_load_and_blames_nothing(make_ring):
    ring = make_ring(3, "--appendonly", "yes")
    admins = start_with_admin(ring)
    fill(ring[0])
    load_slowly(ring[2])
    await_down(ring[0])
    problem = rf"node \d \(127.0.0.1:{ring[2].port}\) is loading its data: \d+%"
    for node in ring[0], ring[2]:
        text = node.ctl("status").stdout
        assert re.match(f"NOT HEALTHY: no command fails; {problem}", text), text
        assert "to finish loading" in text and "key: 2 of 3" in text
        assert " LOADING " in text and not re.search(BLAME, text)
        assert ("contacted node is loading" in text) == (node is ring[2])
    rows = json.loads(ring[0].ctl("status", "--json").stdout)["nodes"]
    assert sorted((row["state"], row["loading"]) for row in rows) == [
        ("DOWN", True), ("UP", False), ("UP", False)]
    for admin in admins[0], admins[2]:
        health = admin.api("overview")["health"]
        assert re.match(problem, health["reason"])
        assert not re.search(BLAME, str(health))
    assert not re.search("ring-secret|That node runs", ring[0].log())

    ring[2].kill()
    wait_for(lambda: "Restart node" in ring[0].ctl("status").stdout)


@pytest.mark.ci
def test_a_ring_that_loads_as_a_whole(start_ring):
    ring = start_ring(3, "--appendonly", "yes")
    fill(ring[0])
    for node in ring:
        load_slowly(node)
    wait_for(lambda: ring[0].ctl("status").stdout.count(" LOADING ") == 3)
    assert not re.search(BLAME, ring[0].ctl("status").stdout)


@pytest.mark.ci
def test_the_first_pass_over_the_log_counts_as_progress(start_ring):
    """On a slow disk, that pass alone can outlast replace-after."""
    ring = start_ring(2, "--appendonly", "yes")
    fill(ring[0])
    load_slowly(ring[1])
    wait_for(lambda: re.search(r"is loading its data: (9|1\d)%",
                               ring[0].ctl("status").stdout))


@pytest.mark.full
def test_progress_and_the_end_of_a_load_with_tls(tmp_path):
    with production_ring(tmp_path) as ring:
        fill(ring.start()[0])
        # The others' logs also have entries for each slot, from their join.
        founder, *others = sorted(
            ring, key=lambda node: pairs(node.call("KULA.STATUS"))["number"])
        load_slowly(founder, 20000)
        wait_for(lambda: re.search(r"is loading its data: [2-9]\d%",
                                   others[0].ctl("status").stdout))
        ring.wait_healthy()
        for node in others:
            wait_for(lambda: re.search("after a restart|restarted", node.log()))
            assert not re.search("ring-secret|That node runs|TLS fails",
                                 node.log())
