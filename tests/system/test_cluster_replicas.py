"""cluster-replica-port, announced addresses, and what follows a change."""

import contextlib
import itertools
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.crc import key_slot

from client_table import Program
from harness import SERVER, TIMEOUT, lasting_ring, pairs, run, wait_for
from releases import LATEST, old_server
from sentinels import Wire
from test_applications import require
from test_cluster_clients import (DATA, agree, enable, enable_replica, join,
                                  key_at)


def wire(port, library="any", *commands):
    connection = Wire(port)
    for command in f"CLIENT SETINFO LIB-NAME {library}", *commands:
        assert connection.call(*command.split()) == "OK"
    return connection


def slots(node, library="any"):
    return wire(node.cluster_port, library).call("CLUSTER", "SLOTS")


def moved(key, port, host="127.0.0.1"):
    return f"-MOVED {key_slot(key.encode())} {host}:{port}"


def lists_replicas(ring):
    views = [*map(slots, ring)]
    return views.count(views[0]) == len(ring) and {
        each[1] for row in views[0] for each in row[3:]} == {
        node.replica_port for node in ring}


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("replicas"), 5) as ring:
        enable(*ring), enable_replica(*ring)
        for index, node in enumerate(ring):
            node.options += ["--rack", f"z{index % 3}"]
        agree(ring.start())
        wait_for(lambda: lists_replicas(ring), "the replicas")
        ring[0].client().mset(DATA)
        yield ring


def test_the_port_is_checked():
    for options in ([], ["--cluster-client-port", 7000],
                    ["--cluster-client-port", 7001, "--role-port", 7000]):
        result = run(SERVER, "--check-config", "--cluster-replica-port", 7000,
                     *options)
        assert result.returncode == 2
        assert "cluster-replica-port" in result.stdout + result.stderr


@pytest.mark.sanitize
def test_a_lone_node_announces_its_ports(make_node):
    node = enable(make_node("--client-announce-address", "127.0.0.9"))
    enable_replica(node)
    node.start()
    wait_for(lambda: [each[:2] for each in slots(node)[0][2:]] == [
        [node.host, node.cluster_port], [node.host, node.replica_port]])
    node.call("CONFIG", "SET", "cluster-announce-port", 1,
              "cluster-replica-announce-port", 2)
    wait_for(lambda: [each[:2] for each in slots(node)[0][2:]] == [
        ["127.0.0.9", 1], ["127.0.0.9", 2]])
    call = wire(node.replica_port).call
    assert call("SET", "key", 1) == moved("key", 1, "127.0.0.9")
    assert call("ROLE")[:3] == ["slave", "127.0.0.9", 1]
    name = call("CLUSTER", "MYID")
    assert "not a master" in call("CLUSTER", "REPLICAS", name)


def test_tls_and_password_apply(make_node, authority):
    node = enable(authority.secure(make_node("--requirepass", "secret")))
    enable_replica(node)
    address = node.start().host, node.replica_port
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(*address, **node.client_options).ping()
    with pytest.raises(redis.ConnectionError):
        redis.Redis(*address, password="secret").ping()
    assert redis.Redis(*address, password="secret",
                       **node.client_options).ping()


def test_each_replica_has_one_master_in_nodes_and_shards(ring):
    call = wire(ring[0].cluster_port).call
    shards = [[*map(pairs, pairs(shard)["nodes"])]
              for shard in call("CLUSTER", "SHARDS")]
    for node in ring:
        own = wire(node.replica_port).call
        name = own("CLUSTER", "MYID")
        (master, *replicas), = (shard for shard in shards
                                if name in [each["id"] for each in shard[1:]])
        assert own("ROLE")[2] == master["port"]
        # A node is its own replica only if its master would have none.
        assert master["port"] != node.cluster_port or len(replicas) == 1
        assert own("CLUSTER", "MYSHARDID") == master["id"]
        assert f"myself,slave {master['id']}" in own("CLUSTER", "NODES")
        assert name in str(call("CLUSTER", "REPLICAS", master["id"]))
    check = run("redis-cli", "--cluster", "check",
                f"127.0.0.1:{ring[0].replica_port}")
    assert check.returncode == 0 and "All nodes agree" in check.stdout


def test_a_replica_has_its_masters_offset_and_key_count(ring):
    shards = wire(ring[0].cluster_port).call("CLUSTER", "SHARDS")
    offsets = {each["port"]: each["replication-offset"] for shard in shards
               for each in map(pairs, pairs(shard)["nodes"])}
    for node in ring:
        replica = wire(node.replica_port).call
        master = wire(replica("ROLE")[2]).call
        offset = offsets[node.replica_port]
        assert master("ROLE")[1] == replica("ROLE")[4] == offset > 0
        for call in master, replica:
            assert f"master_repl_offset:{offset}\r" in call("INFO")
        assert master("DBSIZE") == replica("DBSIZE")


def test_a_replica_reads_and_scans_its_masters_slots(ring):
    for node in ring:
        call = wire(node.replica_port, "any", "READONLY").call
        master_of = {slot: row[2][1] for row in slots(node)
                     if node.replica_port in [each[1] for each in row[3:]]
                     for slot in range(row[0], row[1] + 1)}
        keys = [key for key in DATA if key_slot(key.encode()) in master_of]
        scanned, cursor = set(), None
        while cursor != "0":
            cursor, some = call("SCAN", cursor or 0, "COUNT", 50)
            scanned.update(some)
        # It may have followed another master while the ring formed.
        listed = set(call("KEYS", "*"))
        assert scanned >= listed >= set(keys)
        for other in ring:
            share = set(wire(other.cluster_port).call("KEYS", "*"))
            assert listed >= share or listed.isdisjoint(share)
        for key in keys[:10]:
            error = moved(key, master_of[key_slot(key.encode())])
            assert ring[0].call("INCR", key) == int(call("GET", key))
            assert call("INCR", key) == error
        script = "EVAL", "return redis.call(ARGV[1], KEYS[1])", 1, key
        assert call(*script, "GET") == call("GET", key)
        assert call(*script, "INCR") == int(ring[0].call("GET", key))
        call("READWRITE")
        assert call(*script, "GET") == error
        assert call("GET", key) == error


@pytest.mark.ci
def test_a_replica_still_scans_a_master_that_it_has_left(make_ring):
    """redis-rb scans one replica of each master, and MOVED renews no map."""
    def keys_at(port):
        return set(wire(port, "any", "READONLY").call("KEYS", "*"))

    ring = make_ring(3)
    enable(*ring), enable_replica(*ring)
    agree(ring.start())
    wait_for(lambda: lists_replicas(ring), "the replicas")
    ring[0].client().mset(DATA)
    rows = [line.split() for line in wire(
        ring[0].cluster_port).call("CLUSTER", "NODES").splitlines()]
    port_of = {row[0]: int(row[1].split("@")[0].split(":")[1]) for row in rows}
    master_of = {port_of[row[0]]: port_of[row[3]] for row in rows
                 if "slave" in row[2]}
    assert len(master_of) == 3
    done = ring[0].ctl("replicas", 1, "--yes", f"--wait={TIMEOUT}")
    assert done.returncode == 0, done.stdout + done.stderr
    wait_for(lambda: min(Counter(agree(ring)).values()) > 1, "three sets")
    for replica, master in master_of.items():
        assert keys_at(replica) >= keys_at(master) > set()


def test_another_masters_replica_redirects_reads(ring):
    port, row = next((node.replica_port, row) for row in slots(ring[0])
                     for node in ring
                     if node.replica_port not in [each[1] for each in row[3:]])
    key = next(key for key in map(str, itertools.count())
               if row[0] <= key_slot(key.encode()) <= row[1])
    wait_for(lambda: wire(port, "any", "READONLY").call("GET", key)
             == moved(key, row[2][1]))
    assert wire(port, "redis-py", "READONLY").call("GET", key) is None
    assert any(wire(node.replica_port).call("DBSIZE") < ring[0].call("DBSIZE")
               for node in ring)


def test_a_shard_subscriber_is_redirected_and_counts_once(ring):
    # A node that leads no set has one slot, which may have no key of DATA.
    ports = agree(ring)
    other, *_, master = sorted(
        ring, key=lambda node: ports.count(node.cluster_port))
    key = key_at(ports, master)
    wait_for(lambda: wire(other.cluster_port, "GlideJS").call("SSUBSCRIBE", key)
             == moved(key, master.cluster_port))
    # An unknown library might not subscribe again.
    assert wire(other.cluster_port).call("SSUBSCRIBE", key)[0] == "ssubscribe"
    listener = wire(master.replica_port)
    assert listener.call("SSUBSCRIBE", key) == ["ssubscribe", key, 1]
    assert [wire(port).call("PUBSUB", "SHARDNUMSUB", key)[1] for port
            in (master.cluster_port, master.replica_port)] == [1, 0]


@pytest.mark.ci
def test_clients_are_told_of_a_change(make_ring):
    # By itself, this directive has no effect.
    ring = make_ring(3, "--cluster-announce-port", 1)
    enable(*ring)
    before = agree(ring.start())
    assert {len(row) for row in slots(ring[0], "node-redis")} == {3}
    node = max(ring, key=lambda each: before.count(each.cluster_port))
    port = node.cluster_port
    version = "CLIENT SETINFO LIB-VER "
    told = [wire(port, "node-redis", version + "6.10.0"),
            wire(port, "ioredis", version + "6.2.0",
                 "CLIENT SETNAME ioredis-cluster(ssubscriber)")]
    kept = [wire(port), wire(port, "node-redis", version + "5.9.0"),
            wire(port, "ioredis", version + "6.2.0"),
            wire(port, "ioredis", "CLIENT SETNAME ioredis-cluster(subscriber)")]
    pool = [wire(port, "go-redis(,go1.26)") for _ in range(8)]
    channels = [key for key in DATA
                if before[key_slot(key.encode())] == port][:30]
    for listener in told + kept:
        for channel in channels:
            listener.call("SSUBSCRIBE", channel)
    join(ring)
    for listener in told:
        kind, channel, count = listener.read()
        assert (kind, count) == ("sunsubscribe", len(channels) - 1)
    wait_for(lambda: node.call("SPUBLISH", channel, "text") == len(kept))
    for listener in kept:
        assert listener.read() == ["smessage", channel, "text"]

    # go-redis reloads after a MOVED. Neither its retries nor a part of a
    # pipeline may get one.
    def redirected_key():
        key = key_at(agree(ring), node)
        return pool[0].call("GET", key) == moved(key, port) and key

    key = wait_for(redirected_key, "MOVED")
    assert None in [each.call("GET", key) for each in pool[2:]]
    for other in {key_at(agree(ring), node), *channels[:5]}:
        pool[1].socket.sendall(
            f"*2\r\n$3\r\nget\r\n${len(other)}\r\n{other}\r\n".encode() * 2)
        assert pool[1].read() == pool[1].read()


def settled_masters(nodes):
    """Redirections begin two seconds after the last change."""
    def epochs():
        return [wire(node.cluster_port).call("CLUSTER", "INFO")
                for node in nodes]

    def stable():
        before, ports = epochs(), agree(nodes)
        time.sleep(2.5)
        return epochs() == before and ports
    return wait_for(stable, "stable masters")


@pytest.mark.full
def test_phpredis_learns_of_a_new_node_by_reloading(make_ring, tmp_path):
    """It crashes if a node known only from MOVED names its replica."""
    require("php-redis")
    ring = make_ring(3)
    enable(*ring), enable_replica(*ring)
    before = settled_masters(ring.start())
    old = max(ring, key=lambda node: before.count(node.cluster_port))
    php = Program("old-phpredis", "default", tmp_path)
    with contextlib.closing(php):
        php.start([f"{old.host}:{old.cluster_port}"])
        php.keys()
        nameless, eager, redisson = (Wire(old.cluster_port) for _ in range(3))
        for each in nameless, eager, eager, eager, redisson, redisson:
            each.call("PING")
        new, = ring.add()
        enable_replica(enable(new))
        key = key_at(settled_masters(ring.start()), new)
        assert php.call("incr", key) == 1
        for each in nameless, redisson:  # a periodic health check
            each.call("PING")
        path = [each.call("GET", key)
                for each in (nameless, Wire(old.replica_port), nameless)]
        assert eager.call("GET", key) == moved(key, old.replica_port)
        assert redisson.call("GET", key) == moved(key, new.cluster_port)
        next(node for node in ring if node is not old).kill()
        settled_masters([node for node in ring if node.is_running()])
        assert php.call("incr", key) == 2
    # redis-py 4 takes the first for a failover, which the second undoes.
    assert path == [moved(key, port) for port in (
        old.replica_port, old.cluster_port, new.cluster_port)]


@pytest.mark.full
def test_a_stopping_master_makes_phpredis_reload(make_ring, tmp_path):
    def hand_over():
        time.sleep(1)  # the node notices clients at its next tick
        old.process.terminate()
        settled_masters([node for node in ring if node is not old])

    require("php-redis")
    ring = make_ring(3, "--shutdown-timeout", 60)
    enable(*ring), enable_replica(*ring)
    ports = settled_masters(ring.start())
    old = max(ring, key=lambda node: ports.count(node.cluster_port))
    key = key_at(ports, old)
    php = Program("old-phpredis", "default", tmp_path)
    with contextlib.closing(php):
        php.start([f"{node.host}:{node.cluster_port}" for node in ring])
        php.keys()
        # Traffic keeps the node running until every node redirects.
        busy = wire(old.cluster_port)
        with ThreadPoolExecutor() as pool:
            stopping = pool.submit(hand_over)
            while not stopping.done():
                busy.call("GET", key)
                time.sleep(0.05)
            stopping.result()
        assert php.call("incr", key) == 1
        old.kill()
        php.multi()


@pytest.mark.full
def test_status_names_a_copied_port(make_ring):
    ring = make_ring(2, "--client-announce-address", "127.0.0.1",
                     "--cluster-announce-port", 1)
    for node in ring:
        enable(node).start(wait=False)
    wait_for(lambda: "cluster-announce-port" in ring[0].ctl("status").stdout)


@pytest.mark.full
def test_both_releases_agree_on_the_masters(make_ring):
    """Nodes that disagreed on a master would redirect in a circle."""
    ring = make_ring(4)
    enable(*ring)
    for node in ring:
        node.server = old_server(LATEST)
    for node in ring.start():
        node.server = SERVER
        node.restart()
        ring.wait_healthy()
        wait_for(lambda: len(set(agree(ring)[-5:-1])) == 4, "the anchors")
