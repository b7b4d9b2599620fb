"""Real processes lose their data directories, and the ring recovers."""

import json
import shutil

import pytest

from harness import pairs, wait_for
from releases import HIGHEST_LEVEL, LATEST, level, old_server

DATA = {f"key:{i}": str(i) for i in range(1000)}
QUICK = ("--node-timeout-ms", 1000)
HEIRS = ("--replace-lost-majority", "yes", "--save", "")


def restart_empty(node):
    node.kill()
    shutil.rmtree(node.dir)
    node.dir.mkdir()
    node.start(wait=False)


def await_members(ring):
    """Wait until the running nodes, and no others, are the ring's members."""
    def is_done(node):
        status = pairs(node.call("KULA.TOPOLOGY", "STATUS"))
        return not status["busy"] and len(status["nodes"]) == len(ring)

    wait_for(lambda: all(node.call("DBSIZE") and is_done(node)
                         for node in ring), "the change to finish")
    ring.wait_healthy()


def assert_has_data(node):
    assert node.client().mget(list(DATA)) == list(DATA.values())


def test_every_node_restarts_empty_in_turn(start_ring):
    ring = start_ring(3, *QUICK)
    ring[0].client().mset(DATA)
    for node in ring:
        restart_empty(node)
        await_members(ring)
    assert_has_data(ring[0])


@pytest.mark.full
def test_forced_recovery_after_losing_the_majority(start_ring):
    ring = start_ring(3, *QUICK, "--write-quorum", 3)
    ring[0].client().mset(DATA)
    lost = [node.id() for node in ring[1:]]
    for node in ring[1:]:
        node.kill()
    wait_for(lambda: ring[0].call("KULA.TOPOLOGY", "APPLY", "FORCE", "REMOVE",
                                  *lost))
    wait_for(lambda: ring[0].call("SET", "lock", "x", "NX"))
    for node in ring[1:]:
        restart_empty(node)
    await_members(ring)
    assert_has_data(ring[2])


def make_pods(make_ring):
    """Return an unstarted ring of three with the chart's settings."""
    ring = make_ring(3, *QUICK, "--bootstrap-expect", 3)
    for index, node in enumerate(ring):
        node.options += [*HEIRS, "--node-name", f"pod-{index}"]
    return ring


def lose_two(ring):
    with ring[0].client(single_connection_client=True) as client:
        client.mset(DATA)
        assert client.wait(2, 30000) == 2
    for node in ring[1:]:
        node.kill()
    for node in ring[1:]:
        restart_empty(node)


def awaits_recovery(node):
    status = json.loads(node.ctl("status", "--json").stdout)
    findings = status.get("findings", [])  # none until the node listens
    return "await-recovery" in [finding["code"] for finding in findings]


@pytest.mark.full
def test_a_survivor_replaces_a_lost_majority(make_ring):
    ring = make_pods(make_ring).start()
    ring[0].call("ACL", "SETUSER", "app", "on", ">secret", "+get", "~*")
    lose_two(ring)
    wait_for(lambda: awaits_recovery(ring[0]))
    await_members(ring)
    assert_has_data(ring[2])
    assert "app" in ring[2].call("ACL", "USERS")
    assert "no majority is left" in ring[2].ctl("events").stdout


@pytest.mark.full
def test_a_cache_revives_no_key_when_two_nodes_restart(start_ring):
    ring = start_ring(3, *QUICK, "--save", "",
                      "--maxmemory-policy", "allkeys-lru",
                      "--eviction-policy-prefix", "job:", "noeviction")
    with ring[0].client(single_connection_client=True) as client:
        client.mset({"session": "valid", "job:1": "waiting"})
        assert client.wait(2, 30000) == 2
    for node in ring[1:]:
        node.kill()
    for node in ring[1:]:
        node.start()
    await_members(ring)
    for node in ring:
        assert node.call("MGET", "session", "job:1") == [None, "waiting"]
    wait_for(lambda: "evicted 1 keys and kept 1"
             in ring[0].ctl("events").stdout)


@pytest.mark.ci
def test_every_status_says_to_wait_and_names_the_heirs(make_ring):
    ring = make_ring(3, *HEIRS, "--bootstrap-expect", 3).start()
    lose_two(ring)
    wait_for(lambda: all(awaits_recovery(node) for node in ring))

    def names_both():
        said = ring[0].ctl("status").stdout
        assert "node 0" not in said and "nodes 0" not in said
        return any(all(f":{node.port} " in line for node in ring[1:])
                   for line in said.splitlines() if "are FRESH" in line)

    wait_for(names_both)


@pytest.mark.full
def test_heirs_found_a_new_ring_if_the_survivor_dies_too(make_ring):
    ring = make_pods(make_ring).start()
    lose_two(ring)
    for node in ring[1:]:
        wait_for(lambda: "joining ring" in node.log())
    restart_empty(ring[0])
    ring.wait_healthy()
    assert ring[1].call("SET", "lock", "x", "NX")
    for node in ring:
        assert node.call("DBSIZE") == 1
        assert level(node) == HIGHEST_LEVEL
        assert node.info("ring")["conditional_writes_safe"]


@pytest.mark.full
def test_the_heirs_may_run_the_previous_release(make_ring):
    ring = make_pods(make_ring)
    new = ring[0].server
    for node in ring:
        node.server = old_server(LATEST)
    ring.start()[0].stop()
    ring[0].server = new
    lose_two(ring.start())
    await_members(ring)
    assert_has_data(ring[2])
    assert level(ring[0]) == HIGHEST_LEVEL - 1


@pytest.mark.full
def test_agreed_replicas_override_the_directive(start_ring):
    ring = start_ring(3)
    ring[0].client().mset(DATA)
    wait_for(lambda: ring[0].call("KULA.TOPOLOGY", "APPLY", "REPLICAS", 2))
    await_members(ring)
    ring[1].options += ["--replicas", 2]
    ring[1].restart()
    ring.add()[0].start()
    await_members(ring)
    assert pairs(ring[3].call("KULA.TOPOLOGY", "STATUS"))["replicas"] == 2
    assert_has_data(ring[3])
