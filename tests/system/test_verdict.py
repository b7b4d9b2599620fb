"""The console's overview and kula-ctl status give one verdict."""

import json

import pytest

from admin_port import AdminPort, start_with_admin
from harness import wait_for
from test_reload import reload, use_file

pytestmark = pytest.mark.sanitize


def agreed(admin, verdict, reason=""):
    """Wait until both say so, with the same findings. Return the console's."""
    def look():
        health = admin.api("overview")["health"]
        status = json.loads(admin.node.ctl("status", "--json").stdout)
        return (health["verdict"] == verdict and reason in health["reason"] and
                health["headline"][:16] == status["headline"][:16] and
                health["problems"][:1] == status["problems"][:1] and
                [row["text"] for row in health["findings"]] ==
                [row["text"] for row in status["findings"]] and health)

    return wait_for(look, f"{verdict}: {reason}")


def test_another_nodes_trouble_is_seen_by_both(make_ring, tmp_path):
    ring = make_ring(3)
    path = use_file(ring[2], tmp_path, "")
    admin = start_with_admin(ring)[0]
    host = f"(127.0.0.1:{ring[2].port})"
    assert agreed(admin, "HEALTHY")["problems"] == []
    assert all("findings" in node and "status" not in node
               for node in admin.api("overview")["nodes"])

    path.write_text("maxmemory-policy allkeys-lru\n")
    reload(ring[2])
    agreed(admin, "NOT HEALTHY", f"{host} has another maxmemory-policy")
    ring[0].ctl("config", "set", "maxmemory-policy", "noeviction")
    wait_for(lambda: f"{host}: The ring-wide" in str(agreed(admin, "HEALTHY")))

    ring[2].kill()
    health = agreed(admin, "NOT HEALTHY", f"{host} is DOWN")
    fix, = (row["text"] for row in health["findings"] if row["kind"] == "fix")
    assert fix.startswith("Restart node") and host in fix


@pytest.mark.full
def test_a_cut_between_two_other_nodes_is_seen_by_both(make_ring):
    ring = make_ring(3, relay=True)
    admin = start_with_admin(ring)[0]
    ring.cut(ring[1], ring[2])
    agreed(admin, "NOT HEALTHY", "can't reach")


def test_a_single_node(make_node):
    admin = AdminPort(make_node())
    admin.node.start()
    agreed(admin, "HEALTHY")


@pytest.mark.full
def test_a_slot_is_dirty_once(start_ring):
    ring = start_ring(5, "--replicas", 5)
    ring[0].call("SET", "key", "before")
    primary = wait_for(lambda: next(
        (node for node in ring
         if node.info("ring")["vitals"]["primary_slots"] == 16384), None))
    for node in [node for node in ring if node is not primary][:2]:
        node.kill()
    wait_for(lambda: primary.ctl("status").stdout.count(" DOWN  ") == 2)
    primary.call("SET", "key", "after")
    assert wait_for(lambda: primary.info("ring")["ring_dirty_slots"]) == 16384
