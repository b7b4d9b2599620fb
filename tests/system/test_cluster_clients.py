"""cluster-client-port, with plain connections and real cluster clients."""

import contextlib
import itertools
import subprocess
import time
from collections import namedtuple

import pytest
import redis
from redis.cluster import RedisCluster
from redis.crc import key_slot

from harness import SERVER, TIMEOUT, lasting_ring, pairs, run, wait_for
from redis_py import PLAIN
from ports import free_port
from test_applications import application, require

SLOTS = 16384
DATA = {f"key{index}": str(index) for index in range(1000)}
# Each master's anchor is one of the last slots.
DATA.update(itertools.islice(
    ((key, key) for key in map("last{}".format, itertools.count())
     if key_slot(key.encode()) >= SLOTS - 5), 20))
PROGRAMS = {"redis-py": "cluster_redis_py.py", "ioredis": "cluster-ioredis.js",
            "phpredis": "cluster-phpredis.php",
            "redis-py patched": "cluster_redis_py.py patched"}
Address = namedtuple("Address", "host port")


def enable(*nodes):
    for node in nodes:
        node.cluster_port = free_port()
        node.options += ["--cluster-client-port", node.cluster_port]
    return nodes[0]


def enable_replica(*nodes):
    for node in nodes:
        node.replica_port = free_port()
        node.options += ["--cluster-replica-port", node.replica_port]


def connect(node):
    """Return a function that sends commands and returns unparsed replies."""
    connection = redis.Redis(
        node.host, node.cluster_port, socket_timeout=TIMEOUT,
        decode_responses=True, single_connection_client=True, **PLAIN,
        **node.client_options)
    connection.response_callbacks.clear()
    node.clients.append(connection)
    return connection.execute_command


def cluster_client(node):
    return RedisCluster(node.host, node.cluster_port, decode_responses=True,
                        require_full_coverage=True, **node.client_options)


def error_of(call, *command):
    try:
        call(*command)
    except redis.ResponseError as error:
        return str(error)
    return ""


def masters(node):
    """Return the port for each slot. The ranges must be in order."""
    ports = []
    for first, last, master, *_ in connect(node)("CLUSTER", "SLOTS"):
        assert first == len(ports) <= last
        ports += [master[1]] * (last - first + 1)
    assert len(ports) == SLOTS
    return ports


def agree(nodes):
    """Wait until these nodes, and only they, are masters. Return the ports."""
    def common():
        views = [masters(node) for node in nodes]
        return (set(views[0]) == {node.cluster_port for node in nodes}
                and views.count(views[0]) == len(views) and views[0])
    return wait_for(common, "one view of the masters")


def key_at(ports, node):
    return next(key for key in DATA
                if ports[key_slot(key.encode())] == node.cluster_port)


def check_shards(nodes):
    """Each key of DATA must be listed and counted by its master.

    Return the keys that SCAN also lists at another node.
    """
    ports, repeated = agree(nodes), set()
    for node in nodes:
        call, scanned, cursor = connect(node), [], None
        own = sorted(key for key in DATA
                     if ports[key_slot(key.encode())] == node.cluster_port)
        wait_for(lambda: call("DBSIZE") == len(own), "the shard's keys")
        assert sorted(call("KEYS", "*")) == own
        assert call("RANDOMKEY") in own
        assert sorted(call("SCAN", 0, "COUNT", 5000)[1]) == own
        while cursor != "0":
            cursor, keys = call("SCAN", cursor or 0, "COUNT", 50)
            scanned += keys
        assert set(scanned) >= set(own)
        repeated |= set(scanned) - set(own)
    return repeated


def cli(node, *arguments, program="redis-cli"):
    result = run(program, "-h", node.host, "-p", node.cluster_port, *arguments)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture(scope="module")
def shared_ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("cluster"), 4) as ring:
        enable(*ring)
        yield ring.start()


@pytest.fixture
def ring(shared_ring):
    shared_ring[0].call("FLUSHALL")
    return shared_ring


@pytest.mark.sanitize
def test_single_node(make_node):
    node = enable(make_node()).start()
    call = connect(node)
    assert "redis_mode:cluster\r" in call("INFO", "server")
    assert "cluster_enabled:1\r" in call("INFO", "cluster")
    assert pairs(call("HELLO"))["mode"] == "cluster"
    assert node.info()["redis_mode"] == "standalone"
    assert node.info()["cluster_enabled"] == 0
    for command in ("CLUSTER SLOTS", "CLUSTER FAILOVER", "READONLY", "ASKING"):
        assert "cluster support disabled" in error_of(node.call, command)

    endpoint = [node.host, node.cluster_port, call("CLUSTER", "MYID"), []]
    alias = [f"::ffff:{node.host}", *endpoint[1:]]
    assert call("CLUSTER", "SLOTS") == [[0, SLOTS - 1, endpoint, endpoint]]
    call("CONFIG", "SET", "cluster-aliases", "yes")
    assert call("CLUSTER", "SLOTS") == [[0, SLOTS - 1, endpoint, alias]]
    call("INFO")
    assert call("CLUSTER", "SLOTS") == [[0, SLOTS - 1, endpoint, endpoint]]
    assert call("CLUSTER", "KEYSLOT", "a{foo}b") == 12182
    call("MSET", "{foo}1", 1, "{foo}2", 2, "bar", 3)
    assert call("CLUSTER", "COUNTKEYSINSLOT", 12182) == 2
    assert call("CLUSTER", "COUNTKEYSINSLOT", SLOTS - 1) == 0
    for count in range(4):
        keys = call("CLUSTER", "GETKEYSINSLOT", 12182, count)
        assert len(keys) == len(set(keys)) == min(count, 2)
        assert set(keys) <= {"{foo}1", "{foo}2"}
    for words, error in [(("COUNTKEYSINSLOT", SLOTS), "Invalid slot"),
                         (("COUNTKEYSINSLOT", "x"), "not an integer"),
                         (("GETKEYSINSLOT", 0, -1), "Invalid slot or number"),
                         (("REPLICAS", "x"), "Unknown node"),
                         (("ADDSLOTS", 1), "kula-ctl")]:
        assert error in error_of(call, "CLUSTER", *words)
    call("MULTI"), call("GET", "foo"), call("CLUSTER", "COUNTKEYSINSLOT", 12182)
    assert "not allowed" in str(call("EXEC")[1])
    assert sorted(cluster_client(node).scan_iter()) == [
        "bar", "{foo}1", "{foo}2"]


def test_port_must_be_its_own():
    for options in (["--port", 7000], ["--port", 0, "--unixsocket", "socket"],
                    ["--admin-port", 7000], ["--bus-port", 7000]):
        result = run(SERVER, "--check-config", "--cluster-client-port", 7000,
                     *options)
        assert result.returncode == 2
        assert "cluster-client-port" in result.stdout + result.stderr


def test_tls_and_password_apply(make_node, authority):
    node = enable(authority.secure(make_node("--requirepass", "secret")))
    call = connect(node.start())
    with pytest.raises(redis.AuthenticationError):
        call("CLUSTER", "SLOTS")
    node.client_options["password"] = "secret"
    assert cluster_client(node).set("key", "value")
    with pytest.raises(redis.ConnectionError):
        redis.Redis(node.host, node.cluster_port, password="secret").ping()


@pytest.mark.ci
def test_slots_shards_and_nodes_name_the_primaries(ring):
    ports, call = agree(ring), connect(ring[1])
    port_of = {}
    for member in map(pairs, ring[0].call("KULA.NODES")):
        port_of[member["number"]] = next(
            node.cluster_port for node in ring if node.port == member["port"])
    for key in list(DATA)[:20]:
        slot = pairs(ring[0].call("KULA.RING", "KEY", key))
        assert ports[slot["slot"]] == port_of[slot["primary"]]

    from_shards, from_nodes = [0] * SLOTS, [0] * SLOTS
    for shard in map(pairs, call("CLUSTER", "SHARDS")):
        master, = map(pairs, shard["nodes"])
        for first, last in zip(shard["slots"][::2], shard["slots"][1::2]):
            from_shards[first:last + 1] = [master["port"]] * (last - first + 1)
    parse = ring[1].client().response_callbacks["CLUSTER NODES"]
    nodes = parse(call("CLUSTER", "NODES"))
    for address, facts in nodes.items():
        for bounds in facts["slots"]:
            for slot in range(int(bounds[0]), int(bounds[-1]) + 1):
                from_nodes[slot] = int(address.split(":")[1])
    assert from_shards == from_nodes == ports
    assert [facts["node_id"] for facts in nodes.values()
            if "myself" in facts["flags"]] == [ring[1].id() + "0" * 8]
    assert "cluster_state:ok\r" in call("CLUSTER", "INFO")
    assert "cluster_size:4\r" in call("CLUSTER", "INFO")
    check = cli(ring[0], "--cluster", "check",
                f"{ring[0].host}:{ring[0].cluster_port}")
    assert "All nodes agree" in check and "All 16384 slots covered" in check


def test_moved(ring):
    ports, call = agree(ring), connect(ring[0])
    own, key = key_at(ports, ring[0]), key_at(ports, ring[1])
    moved = (f"MOVED {key_slot(key.encode())} "
             f"{ring[1].host}:{ring[1].cluster_port}")
    wait_for(lambda: error_of(call, "GET", key) == moved, moved)
    for command in (["SET", key, 1], ["BLPOP", key, 0], ["WATCH", key],
                    ["EVAL", "return 1", 1, key],
                    ["DEL", *(f"{{{key}}}{i}" for i in range(100))]):
        assert error_of(call, *command) == moved
    assert ring[0].call("INCR", key) == 1
    assert call("ASKING") == "OK" and call("INCR", key) == 2
    assert error_of(call, "INCR", key) == moved
    assert call("MGET", key, own) == ["2", None]
    call("WATCH", own)
    assert call("GET", key) == "2"
    call("MULTI"), call("INCR", key)
    assert call("EXEC") == [3]
    assert cli(ring[0], "-c", "GET", key).split() == ["3"]

    # Two of the other three nodes have a copy.
    readers = [connect(node) for node in ring if node is not ring[1]]
    for reader in readers:
        wait_for(lambda: error_of(reader, "GET", key) == moved, moved)
        reader("READONLY")
        assert error_of(reader, "INCR", key) == moved
    assert sorted(error_of(reader, "GET", key) for reader in readers) == [
        "", "", moved]
    for reader in readers:
        reader("READWRITE")
        assert error_of(reader, "GET", key) == moved


def test_client_that_cannot_follow_moved_is_served(ring):
    key, call = key_at(agree(ring), ring[1]), connect(ring[0])
    wait_for(lambda: error_of(call, "GET", key), "MOVED")
    # The count of 16 starts again once, when the new ring has settled.
    assert "" in [error_of(call, "GET", key) for _ in range(40)]

    # Serving only a part of a pipeline would reorder it.
    pipeline = redis.Redis(ring[0].host, ring[0].cluster_port).pipeline(False)
    for _ in range(40):
        pipeline.get(key)
    replies = pipeline.execute(raise_on_error=False)
    assert all("MOVED" in str(reply) for reply in replies)


def test_each_node_lists_its_own_shard(ring):
    ring[0].client().mset(DATA)
    assert not check_shards(ring)
    client, call = cluster_client(ring[0]), connect(ring[0])
    assert sorted(client.scan_iter(count=100)) == sorted(DATA)
    assert client.dbsize(target_nodes=client.PRIMARIES) == len(DATA)
    assert client.cluster_countkeysinslot(key_slot(b"key1")) == 1
    assert ring[0].call("DBSIZE") == len(DATA)
    call("MULTI"), call("DBSIZE")
    assert call("EXEC") == [len(DATA)]
    assert call("EVAL", "return #redis.call('KEYS', '*')", 0) == len(DATA)


def test_a_master_lists_its_anchor_even_without_a_copy(ring):
    """One of the four nodes is not an owner of the last slots."""
    ports = agree(ring)
    tags = {key_slot(key.encode()): key for key in DATA}
    for slot in range(SLOTS - 5, SLOTS - 1):
        keys = {f"{{{tags[slot]}}}{index}" for index in range(3)}
        call, = (connect(node) for node in ring
                 if node.cluster_port == ports[slot])
        ring[0].client().mset(dict.fromkeys(keys, 1))
        wait_for(lambda: call("CLUSTER", "COUNTKEYSINSLOT", slot) == 3)
        for most in 0, 2, 2 ** 32:
            listed = call("CLUSTER", "GETKEYSINSLOT", slot, most)
            assert len(listed) == len(keys & set(listed)) == min(most, 3)
        for words in (slot, -1), (-1, 1), (SLOTS, 1):
            error = error_of(call, "CLUSTER", "GETKEYSINSLOT", *words)
            assert "Invalid slot" in error
    assert len(set(ports[-5:-1])) == 4


def test_scripts_and_functions_are_sent_to_every_node(ring):
    agree(ring)
    client = cluster_client(ring[0])
    digest = client.script_load("return redis.call('INCR', KEYS[1])")
    assert [client.evalsha(digest, 1, key) for key in "abcd"] == [1] * 4
    library = "#!lua name=lib\nredis.register_function('f', function() end)"
    assert set(client.function_load(library).values()) == {"lib"}
    assert "already exists" in error_of(client.function_load, library + " ")
    assert "already exists" in error_of(ring[0].call, "FUNCTION LOAD", library)
    assert len(client.function_delete("lib")) == 4
    assert "not found" in error_of(ring[0].call, "FUNCTION DELETE", "lib")


def test_messages_reach_all_nodes_and_subscribers_count_once(ring):
    calls, listener = [connect(node) for node in ring], connect(ring[0])
    listener("SUBSCRIBE", "news"), listener("SSUBSCRIBE", "news")
    for kind in ("NUMSUB", "SHARDNUMSUB"):
        counts = [call("PUBSUB", kind, "news")[1] for call in calls]
        assert counts == [1, 0, 0, 0]
    assert ring[1].call("PUBSUB", "SHARDNUMSUB", "news") == ["news", 1]
    for call in calls:
        assert call("SPUBLISH", "news", "hello") == 1
        assert listener.__self__.connection.read_response() == [
            "smessage", "news", "hello"]


@pytest.mark.full
@pytest.mark.parametrize("count", [3, 6])
def test_nodes_without_the_port_are_covered(make_ring, count):
    ring = make_ring(count)
    enable(*ring[:2])
    ring.start()[0].client().mset(DATA)
    check_shards(ring[:2])
    assert cluster_client(ring[0]).mget_nonatomic(DATA) == list(DATA.values())


def benchmark(node):
    output = cli(node, "--cluster", "-n", 400, "-c", 10, "-r", 1000, "-t",
                 "set,get,incr,mset", "--csv", program="redis-benchmark")
    assert all(f'"{name}' in output for name in ("SET", "GET", "INCR", "MSET"))


def test_redis_benchmark(ring):
    agree(ring)
    benchmark(ring[0])
    assert 0 not in [connect(node)("DBSIZE") for node in ring]


def test_redirects_can_be_turned_off(ring):
    key = key_at(agree(ring), ring[1])
    wait_for(lambda: error_of(connect(ring[0]), "GET", key), "MOVED")
    ring[0].call("CONFIG SET", "cluster-redirects", "no")
    try:
        wait_for(lambda: not error_of(connect(ring[0]), "GET", key))
    finally:
        ring[0].call("CONFIG SET", "cluster-redirects", "yes")
    wait_for(lambda: error_of(connect(ring[0]), "GET", key), "MOVED")


def join(ring):
    joiner = enable(*ring.add())
    ring.start()
    return joiner


def ask_to_leave(ring, node):
    ring.nodes.remove(node)
    result = node.ctl("leave", node.id(), "--yes")
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.full
def test_a_leaving_node_redirects_a_client_that_pauses(make_ring):
    ring = make_ring(4)
    enable(*ring)
    leaver = first_listed(ring.start())
    call, key = connect(leaver), key_at(agree(ring), leaver)

    def has_no_slots():
        error_of(call, "GET", key)
        return leaver.cluster_port not in masters(leaver)

    assert not has_no_slots()
    ask_to_leave(ring, leaver)
    wait_for(has_no_slots, "the handover")
    time.sleep(5)  # the client's pause
    assert "MOVED" in wait_for(lambda: error_of(call, "GET", key))
    assert leaver.process.wait(TIMEOUT) == 0


@pytest.mark.release
def test_redis_benchmark_runs_through_a_join_and_a_leave(make_ring):
    ring = make_ring(4)
    enable(*ring)
    agree(ring.start())
    seed = ring[0]
    assert seed.ctl("config", "set", "cluster-redirects", "no").returncode == 0
    process = subprocess.Popen(
        ["redis-benchmark", "-h", seed.host, "-p", str(seed.cluster_port),
         "--cluster", "-l", "-n", "400", "-c", "8", "-r", "1000", "-t",
         "set,get,incr,lpush,lpop,sadd,hset,zadd,mset"],
        stdout=subprocess.DEVNULL)

    def msets():
        return sum(node.info().get("cmdstat_mset", {"calls": 0})["calls"]
                   for node in ring)

    def keeps_running():
        agree(ring)
        # Even with redirects, slots that moved are forwarded for two seconds.
        settled = seed.info()["uptime_in_seconds"] + 4
        wait_for(lambda: seed.info()["uptime_in_seconds"] >= settled)
        before = msets()
        wait_for(lambda: process.poll() is not None or msets() > before + 400)
        return process.poll() is None

    try:
        wait_for(lambda: "cmdstat_mset" in seed.info(), "the first pass")
        # It uses each node's first slot, so make sure that one of those moves.
        ports = agree(ring)
        used = {ports.index(port): port for port in set(ports)}
        while all(ports[slot] == port for slot, port in used.items()):
            join(ring)
            ports = agree(ring)
        assert keeps_running()
        leaver = ring[1]
        ask_to_leave(ring, leaver)
        assert keeps_running() and leaver.is_running()
    finally:
        process.kill()
        process.wait()
    assert leaver.process.wait(TIMEOUT) == 0
    # A run ends when any connection closes. The next one must work.
    ring.nodes.pop().kill()
    agree(ring)
    benchmark(seed)


class Clients(contextlib.ExitStack):
    """The programs of redis-compat/apps, which report in a hash.

    Each uses one client object, with default settings, for its whole run.
    """

    def __init__(self, ring, names):
        super().__init__()
        require("npm"), require("php-redis")
        self.ring, self.names = ring, names
        # redis-py 4.3 needs its remedy if one of these ports crashes.
        self.listed_first = {agree(ring)[0]}
        seeds = [Address(node.host, node.cluster_port) for node in ring]
        self.processes = [
            self.enter_context(application(PROGRAMS[name], seeds, 0))
            for name in names]

    def running(self):
        return [node for node in self.ring if node.is_running()]

    def progress(self, column):
        assert all(process.poll() is None for process in self.processes)
        call = self.running()[0].call
        hash = wait_for(lambda: [call("HGETALL", "progress")])[0]
        return [int(hash.get(name, "0 0").split()[column])
                for name in self.names]

    def wait_rounds(self, count):
        before = self.progress(0)
        wait_for(lambda: all(now >= then + count for now, then
                             in zip(self.progress(0), before)), "more rounds")
        return sum(self.progress(1))

    def recover(self, rounds=20):
        """Require rounds without an error. Return the errors before them."""
        nodes = self.running()
        ports = agree(nodes)
        self.listed_first.add(ports[0])
        for node, other in zip(nodes, nodes[1:] + nodes):
            def foreign_key():
                """Slots can still move after the nodes first agree."""
                key = key_at(agree(nodes), other)
                return error_of(connect(node), "GET", key) and key

            key = wait_for(foreign_key, "MOVED")
            assert cli(node, "-c", "SET", key, 1).split() == ["OK"]
        errors = self.wait_rounds(3)
        assert self.wait_rounds(rounds) == errors
        return errors

    def stop(self):
        self.running()[0].call("SET", "stop", 1)


def use_aliases(ring):
    assert ring[0].ctl("config", "set", "cluster-aliases",
                       "yes").returncode == 0
    return ring


def first_listed(ring):
    port = agree(ring)[0]
    return next(node for node in ring if node.cluster_port == port)


@pytest.mark.ci
def test_a_new_master_of_all_slots_makes_phpredis_reload(make_ring):
    ring = make_ring(3)
    enable(*ring)
    lost = first_listed(use_aliases(ring.start()))
    survivors = [node for node in ring if node is not lost]
    calls = [connect(node) for node in survivors]
    lost.kill()
    ports = agree(survivors)
    node = first_listed(survivors)
    call, key = calls[survivors.index(node)], key_at(ports, node)
    moved = wait_for(lambda: error_of(call, "GET", key), "MOVED")
    assert moved.endswith(f" ::ffff:{node.host}:{node.cluster_port}")
    assert call("GET", key) is None
    address = f":{lost.cluster_port}@{lost.bus_port}"
    wait_for(lambda: f"{address} master,fail" in call("CLUSTER", "NODES"))
    # Lettuce would back off from a listed node, and stall on its return.
    call("CLIENT", "SETNAME", "lettuce#ClusterTopologyRefresh")
    assert address not in call("CLUSTER", "NODES")


@pytest.mark.full
def test_a_node_gets_no_slots_while_clients_back_off_from_it(make_ring):
    # If other tests stalled the survivors' commit logs, both would go on
    # probation, and the returning node would rightly take over.
    ring = make_ring(3, "--save", "")
    enable(*ring)
    lost = first_listed(ring.start())
    survivors = [node for node in ring if node is not lost]
    lost.kill()
    agree(survivors)
    time.sleep(18)
    ring.start()
    ports = agree(survivors)
    wait_for(lambda: masters(lost) == masters(survivors[0]), "agreement")
    assert lost.cluster_port not in masters(lost)
    key = key_at(ports, survivors[0])
    assert connect(survivors[0])("INCR", key) == 1
    agree(ring)


@pytest.mark.full
def test_clients_survive_a_crash_and_a_return(make_ring):
    ring = make_ring(3)
    enable(*ring)
    names = ["redis-py patched", "ioredis", "phpredis"]
    with Clients(use_aliases(ring.start()), names) as clients:
        assert clients.wait_rounds(1) == 0
        first_listed(ring).kill()
        errors = clients.recover(rounds=8)
        ring.start()
        assert clients.recover(rounds=8) == errors
        clients.stop()


@pytest.mark.full
@pytest.mark.parametrize("names", [["redis-py", "ioredis"], ["phpredis"]])
def test_clients_follow_joins_leaves_and_crashes(make_ring, names):
    ring = make_ring(4)
    enable(*ring)
    ring.start()
    if "phpredis" in names:
        use_aliases(ring)
    with Clients(ring, names) as clients:
        assert clients.recover() == 0
        for _ in range(2):
            joiner = join(ring)
            assert clients.recover() == 0
            # A round has one EVAL, whose key can be at any node.
            wait_for(lambda: "cmdstat_eval" in joiner.info(), "an EVAL")

        leaver = first_listed(ring)
        ask_to_leave(ring, leaver)
        assert leaver.process.wait(TIMEOUT) == 0
        assert clients.recover() == 0

        first_listed(ring).stop()
        assert clients.recover() == 0
        ring.start()
        assert clients.recover() == 0

        next(node for node in reversed(ring.nodes)
             if node.cluster_port not in clients.listed_first).kill()
        errors = clients.recover()
        print("errors by client after the crash:", clients.progress(1))
        ring.start()
        assert clients.recover() == errors
        clients.stop()
