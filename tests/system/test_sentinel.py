"""sentinel-port and planned moves, over plain sockets.

test_failover.py has the client libraries.
"""

import pytest
import redis
from redis.sentinel import Sentinel

from harness import SERVER, TIMEOUT, lasting_ring, pairs, run, wait_for
from ports import free_port
from sentinels import Wire, enable_sentinel, master_of, wait_agreed

SOURCES = [f"127.0.3.{n}" for n in range(1, 31)]


@pytest.fixture(scope="module")
def shared_ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("sentinel"), 3) as ring:
        enable_sentinel(*ring)
        yield ring


@pytest.fixture
def ring(shared_ring):
    wait_agreed(shared_ring.start())
    return shared_ring


@pytest.fixture
def start_sentinel(make_node):
    def start(*options):
        node, = enable_sentinel(make_node(*options))
        return node.start()
    return start


def test_nodes_agree_and_spread_clients(ring):
    answers = [{master_of(node, source) for node in ring} for source in SOURCES]
    assert all(len(answer) == 1 for answer in answers)
    assert set().union(*answers) == {(node.host, node.port) for node in ring}


def test_entries(ring):
    host, port = master_of(ring[0])
    for protocol in (2, 3):
        wire = Wire(ring[0].sentinel_port)
        assert pairs(wire.call("HELLO", protocol))["mode"] == "sentinel"
        master = pairs(wire.call("SENTINEL", "MASTER", "anything"))
        assert master.items() >= {
            "name": "anything", "ip": host, "port": str(port),
            "flags": "master", "num-slaves": "2",
            "num-other-sentinels": "2"}.items()
        assert [pairs(entry)["name"] for entry in
                wire.call("SENTINEL", "MASTERS")] == ["mymaster", "kula"]
        assert {int(pairs(entry)["port"]) for entry in
                wire.call("SENTINEL", "REPLICAS", "x")} == \
            {node.port for node in ring} - {port}
        assert {int(pairs(entry)["port"]) for entry in
                wire.call("SENTINEL", "SENTINELS", "x")} == \
            {node.sentinel_port for node in ring[1:]}
        assert wire.call("ROLE") == ["sentinel", ["mymaster", "kula"]]
        assert "redis_mode:sentinel" in wire.call("INFO", "server")
        assert f"status=ok,address={host}:{port}," in wire.call("INFO")


@pytest.mark.sanitize
def test_port_reaches_no_data(start_sentinel):
    node = start_sentinel()
    wire = Wire(node.sentinel_port)
    for command in ("GET key", "PUBLISH c m", "CONFIG GET *", "CLIENT LIST",
                    "EVAL return 0", "SHUTDOWN", "SENTINEL FAILOVER x",
                    "SENTINEL MASTER", "CLIENT SETNAME"):
        assert wire.call(*command.split()).startswith("-ERR"), command
    assert wire.call("PSUBSCRIBE", "*") == ["psubscribe", "*", 1]
    assert node.call("PUBLISH", "secret", "message") == 0
    assert wire.call("PING") == ["pong", ""]
    assert wire.call("SUBSCRIBE", "x" * 129).startswith("-ERR")
    assert wire.call("PUNSUBSCRIBE") == ["punsubscribe", "*", 0]
    assert wire.call("PING") == "PONG"
    assert Wire(node.port).call("SENTINEL", "MASTERS").startswith(
        "-ERR unknown command")


@pytest.mark.full
def test_only_the_clients_of_a_dead_node_are_switched(ring):
    watcher, victim = ring[0], ring[1]
    source = {master_of(watcher, source)[1]: source for source in SOURCES}
    moved, staying = (Wire(watcher.sentinel_port, source[node.port])
                      for node in (victim, ring[2]))
    master_of(watcher, name="unlisted")
    for wire in (moved, staying):
        wire.call("SUBSCRIBE", "+switch-master")
    moved.call("PSUBSCRIBE", "[-+]sdown")
    victim.kill()
    events = []
    while not events or not events[-1][-1].startswith("unlisted "):
        events.append(moved.read())
    old = f"{victim.host} {victim.port}"
    new = "%s %d" % master_of(watcher, source[victim.port])
    assert old != new
    assert events[:2] == [
        ["pmessage", "[-+]sdown", "+sdown", f"master mymaster {old}"],
        ["message", "+switch-master", f"mymaster {old} {new}"]]
    assert events[-1][-1] == f"unlisted {old} {new}"
    assert staying.call("PING") == ["pong", ""]


def movable(node, *setup, kind="internal-ip", tls=None):
    wire = Wire(node.tls_port if tls else node.port, tls=tls)
    wire.call("HELLO", 3)
    wire.call("CLIENT", "SETINFO", "LIB-NAME", "node-redis")
    assert wire.call("CLIENT", "MAINT_NOTIFICATIONS", "ON",
                     "moving-endpoint-type", kind) == "OK"
    for command in setup:
        wire.call(*command.split())
    return wire


def test_moving_precedes_a_stop(ring):
    node = ring[0]
    plain, null = movable(node), movable(node, kind="none")
    watching = movable(node, "WATCH key")
    # A library would lose these settings in a move without noticing.
    bound = [movable(node, command) for command in (
        "SUBSCRIBE news", "CLIENT TRACKING ON", "SELECT 1", "KULA.QUORUM R 1",
        "CLIENT MAINT_NOTIFICATIONS OFF")]
    unaware = Wire(node.port)
    unaware.call("GET", "key")
    node.call("CONFIG", "SET", "shutdown-timeout", 2 * TIMEOUT)
    node.process.terminate()

    word, _, seconds, endpoint = plain.read()
    assert (word, seconds) == ("MOVING", TIMEOUT)
    assert endpoint in [f"{other.host}:{other.port}" for other in ring[1:]]
    assert null.read()[::3] == ["MOVING", None]
    assert watching.call("UNWATCH") == "OK"
    assert watching.read()[3] == endpoint
    # The node waits for `null`, serves it, and sends other clients away.
    assert unaware.is_closed()
    assert null.call("SET", "key", "value") == "OK"
    assert "%s:%d" % master_of(node) == endpoint
    for wire in (plain, null, watching):
        wire.close()
    assert node.process.wait(TIMEOUT) == 0
    assert "no longer waiting" not in node.log()
    for wire in bound:
        assert b"MOVING" not in wire.file.read()


@pytest.mark.full
def test_moving_names_the_same_kind_of_port(make_ring, authority):
    node, other = ring = make_ring(2, "--planned-moves", "yes",
                                   *authority.server_options())
    for one in ring:
        one.tls_port = free_port()
        one.options += ["--tls-port", one.tls_port]
    ring.start()
    plain = movable(node)
    secure = movable(node, tls=authority.context(authority.user))
    node.process.terminate()
    assert plain.read()[3] == f"{other.host}:{other.port}"
    assert secure.read()[3] == f"{other.host}:{other.tls_port}"


@pytest.mark.full
def test_node_without_a_quorum_sends_clients_away(ring):
    node = ring[0]
    application, operator = Wire(node.port), Wire(node.port)
    subscriber = Wire(node.sentinel_port)
    application.call("GET", "key")
    operator.call("INFO")
    subscriber.call("SUBSCRIBE", "+switch-master")
    for other in ring[1:]:
        other.kill()
    assert application.is_closed()
    subscriber.file.read()
    assert operator.call("PING") == "PONG"
    wire = Wire(node.sentinel_port)
    assert master_of(node) is None
    assert wire.call("SENTINEL", "MASTER", "x").startswith("-MASTERDOWN")
    assert "s_down" in pairs(wire.call("SENTINEL", "MASTERS")[0])["flags"]


@pytest.mark.sanitize
def test_passwords_and_users(start_sentinel):
    node = start_sentinel()
    node.call("ACL", "SETUSER", "app", "on", ">app-pass", "-@all")

    def admits(*login):
        wire = Wire(node.sentinel_port)
        accepted = not login or wire.call("AUTH", *login) == "OK"
        answered = isinstance(wire.call("SENTINEL", "MASTERS"), list)
        return accepted and answered

    node.call("CONFIG", "SET", "sentinel-requirepass", "own")
    assert not admits() and not admits("wrong") and not admits("app", "own")
    assert admits("own") and admits("app", "app-pass")
    node.call("CONFIG", "SET", "requirepass", "data")
    node.client_options = {"password": "data"}
    assert admits("data") and admits("default", "own") and not admits()
    assert Wire(node.port).call("AUTH", "own").startswith("-WRONGPASS")
    wire = Wire(node.sentinel_port)
    assert wire.call("HELLO", 3).startswith("-NOAUTH")
    assert pairs(wire.call("HELLO", 3, "AUTH", "default", "own"))["proto"] == 3
    node.call("CONFIG", "SET", "sentinel-requirepass", "")
    assert admits() and admits("data") and not admits("wrong")


def test_tls_and_master_names(make_node, authority):
    node, = enable_sentinel(authority.secure(
        make_node("--sentinel-master-names", "jobs", "cache")))
    node.start()
    sentinel = Sentinel([(node.host, node.sentinel_port)],
                        sentinel_kwargs=node.client_options,
                        **node.client_options)
    assert wait_for(lambda: sentinel.master_for("cache").set("key", "value"))
    with pytest.raises(redis.ConnectionError):
        redis.Redis(node.host, node.sentinel_port).ping()


@pytest.mark.full
def test_data_centres_and_announced_addresses(make_ring):
    ring = make_ring(4, "--replicas", "east:2", "west:2")
    for node, name in zip(enable_sentinel(*ring), ["east"] * 2 + ["west"] * 2):
        node.options += ["--datacenter", name]
    ring[1].options += ["--client-announce-address", "b.example",
                        "--client-announce-port", 7001,
                        "--sentinel-announce-port", 7002]
    ring.start()
    wait_for(lambda: {master_of(ring[0], source) for source in SOURCES} ==
             {(ring[0].host, ring[0].port), ("b.example", 7001)})
    wait_for(lambda: {master_of(ring[2], source) for source in SOURCES} ==
             {(node.host, node.port) for node in ring[2:]})
    other, = Wire(ring[0].sentinel_port).call("SENTINEL", "SENTINELS", "x")
    assert pairs(other).items() >= {"ip": "b.example", "port": "7002"}.items()


@pytest.mark.parametrize("options, is_on", [
    ("", False), ("--planned-moves yes", True),
    ("--client-announce-address a.example", True),
    ("--client-announce-address a.example --planned-moves no", False)])
def test_moves_need_a_sign_that_nodes_are_reachable(start_node, options, is_on):
    wire = Wire(start_node(*options.split()).port)
    command = "CLIENT", "MAINT_NOTIFICATIONS"
    assert wire.call(*command, "ON").startswith("-ERR")
    wire.call("HELLO", 3)
    assert (wire.call(*command, "ON") == "OK") == is_on
    assert wire.call(*command, "OFF") == "OK"
    assert wire.call(*command, "ON", "moving-endpoint-type", "x") == \
        "-ERR syntax error"


def test_client_pause_spares_the_port(start_sentinel):
    node = start_sentinel()
    subscriber = Wire(node.sentinel_port)
    subscriber.call("SUBSCRIBE", "+switch-master")
    node.call("CLIENT", "PAUSE", 2000 * TIMEOUT)
    assert subscriber.call("PING") == ["pong", ""]


def test_port_must_be_free(tmp_path):
    port = free_port()
    result = run(SERVER, "--port", port, "--sentinel-port", port,
                 "--check-config", cwd=tmp_path)
    assert result.returncode != 0
    assert "sentinel-port" in result.stdout + result.stderr
