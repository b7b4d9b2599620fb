"""Clients reach a node in their own zone, and what that does to the traffic."""

import os

import pytest
import redis
from redis.crc import key_slot

from harness import lasting_ring, pairs, run, wait_for
from ports import free_port
from sentinels import (Wire, enable_roles, enable_sentinel, master_of,
                       wait_agreed)
from test_applications import APPS, NPM_FOLDER, require

SUBNETS = "z0 127.0.4.0/22 z1 127.0.5.0/24 z2 fd00::/8 z2 127.0.6.0/25"
NETWORKS = {"z0": "127.0.4", "z1": "127.0.5", "z2": "127.0.6"}


@pytest.fixture(scope="module")
def shared_ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("zones"), 5) as ring:
        for index, node in enumerate(enable_roles(*enable_sentinel(*ring))):
            node.zone, node.cluster_port = f"z{index % 3}", free_port()
            node.options += ["--rack", node.zone,
                             "--cluster-client-port", node.cluster_port,
                             "--rack-subnets", *SUBNETS.split()]
        yield ring


@pytest.fixture
def ring(shared_ring):
    wait_agreed(shared_ring.start())
    return shared_ring


def masters(nodes, network):
    """Return the ports that a network's clients get, if the nodes agree."""
    answers = [{master_of(node, f"{network}.{host}") for node in nodes}
               for host in range(1, 17)]
    if all(len(answer) == 1 and None not in answer for answer in answers):
        return {port for (_, port), in answers}
    return set()


def is_in_zone(ring, ports, zone):
    return {node.zone for node in ring if node.port in ports} == {zone}


def glide_wire(port):
    wire = Wire(port)
    assert wire.call("CLIENT", "SETINFO", "LIB-NAME", "GlideJS") == "OK"
    return wire


def lists_all_zones(ring, node):
    zones = {each.port: each.zone for each in ring}
    zones.update({each.cluster_port: each.zone for each in ring})
    return all({zones[replica[1]] for replica in entry[3:]} == {*NETWORKS}
               for entry
               in glide_wire(node.cluster_port).call("CLUSTER", "SLOTS"))


@pytest.fixture
def replicas(ring):
    for node in ring:
        node.call("CONFIG", "SET", "cluster-zone-replicas", "yes")
    wait_for(lambda: all(lists_all_zones(ring, node) for node in ring))
    yield
    for node in ring:
        node.call("CONFIG", "SET", "cluster-zone-replicas", "no")


@pytest.mark.ci
def test_sentinels_agree_on_a_master_in_the_clients_rack(ring):
    for zone, network in NETWORKS.items():
        wait_for(lambda: is_in_zone(ring, masters(ring, network), zone))
    wait_for(lambda: len(masters(ring, "127.0.9")) > 1)
    ring[2].here("CONFIG", "SET", "rack-subnets", SUBNETS + " z2 127.0.9.0/24")
    wait_for(lambda: masters(ring, "127.0.9") == {ring[2].port})


def test_a_misspelt_rack_draws_a_warning(start_node):
    node = start_node("--sentinel-port", free_port(), "--rack", "zone-a",
                      "--rack-subnets", "zonea", "::1")
    wait_for(lambda: "rack-subnets names neither" in node.log())


def test_bad_subnets_are_refused(ring):
    for value in ("z0", "z0 10.0.0/8", "z0 10.0.0.0/33", "z0 ::/129",
                  "z0 ::/", "z0 ::/-1", "z0 " + "1" * 99,
                  " ".join(["z0 ::1"] * 17)):
        with pytest.raises(redis.ResponseError, match="subnet"):
            ring[0].call("CONFIG", "SET", "rack-subnets", value)


def test_racks_alone_change_nothing_for_cluster_clients(ring):
    wire = glide_wire(ring[0].cluster_port)
    for entry in wire.call("CLUSTER", "SLOTS"):
        assert entry[3:] == []
    assert "availability-zone" not in str(wire.call("CLUSTER", "SHARDS"))
    standalone = glide_wire(ring[0].port)
    assert standalone.call("READONLY").startswith("-ERR")
    assert standalone.call("CLUSTER", "SLOTS").startswith("-ERR")


def test_only_glide_gets_replicas(ring, replicas):
    assert ring[1].info("server")["availability_zone"] == "z1"
    assert pairs(ring[1].call("HELLO"))["availability_zone"] == "z1"
    for entry in Wire(ring[0].cluster_port).call("CLUSTER", "SLOTS"):
        assert entry[3:] == [entry[2]]
    assert Wire(ring[0].port).call("READONLY").startswith("-ERR")
    replica = glide_wire(ring[0].port)
    assert replica.call("READONLY") == "OK"
    assert {replica.call("GET", f"none:{i}") for i in range(50)} == {None}


def test_a_zone_replica_scans_its_masters_slots(ring, replicas):
    keys = {f"scanned:{index}" for index in range(100)}
    ring[0].client().mset(dict.fromkeys(keys, 1))
    first, last, *nodes = max(
        glide_wire(ring[0].cluster_port).call("CLUSTER", "SLOTS"),
        key=lambda row: row[1] - row[0])
    wanted = {key for key in keys if first <= key_slot(key.encode()) <= last}
    for _, port, *_ in nodes:
        wire = glide_wire(port)
        assert wire.call("READONLY") == "OK"
        assert set(wire.call("SCAN", 0, "COUNT", 1000)[1]) >= wanted != set()
    ring[0].call("DEL", *keys)


def test_bytes_between_racks_are_counted(ring):
    shared, lone = ring[0].info("ring"), ring[2].info("ring")
    assert 0 < shared["cross_rack_input_bytes"] < shared["bus_input_bytes"]
    wire = Wire(ring[0].port)
    wait_for(lambda: wire.call("SET", "key:0", "x" * 100_000) == "OK")
    wait_for(lambda: ring[2].info("ring")["cross_rack_input_bytes"]
             > lone["cross_rack_input_bytes"] + 100_000)


@pytest.mark.full
@pytest.mark.parametrize("kind", ["cluster", "list", "default"])
def test_glide_reads_in_its_zone(ring, replicas, kind):
    def gets(node):
        return node.info("commandstats").get("cmdstat_get", {}).get("calls", 0)

    require("npm")
    subscriber = Wire(ring[0].port)
    subscriber.call("SUBSCRIBE", "news")
    for zone in NETWORKS:
        before = [*map(gets, ring)]
        done = run("node", APPS / "zones-glide.js", kind, zone,
                   *(node.role_port if kind == "list" else node.cluster_port
                     for node in ring),
                   env={**os.environ, "NODE_PATH": NPM_FOLDER / "node_modules"})
        assert done.returncode == 0, done.stderr
        assert kind == "default" or {
            node.zone for node, count in zip(ring, before)
            if gets(node) > count} == {zone}


@pytest.mark.full
def test_clients_of_a_dead_zone_move_and_do_not_wait_for_it(ring):
    ring[2].kill()
    others = [node for node in ring if node is not ring[2]]
    wait_agreed(others)
    wait_for(lambda: is_in_zone(ring, masters(others, NETWORKS["z2"]), "z0"))
    wire = Wire(ring[0].role_port)
    wait_for(lambda: wire.call("SET", "lock", 1, "NX") in ("OK", None))
    assert wire.call("WAIT", 3, 3_600_000) == 1
