"""sentinel-port, role-port and planned moves, over plain sockets.

test_failover.py has the client libraries.
"""

import pytest
import redis
from redis.sentinel import Sentinel

from harness import SERVER, TIMEOUT, lasting_ring, pairs, run, wait_for
from ports import free_port
from sentinels import (Wire, enable_roles, enable_sentinel, master_of,
                       wait_agreed)

SOURCES = [f"127.0.3.{n}" for n in range(1, 31)]


def sources(node):
    """Return a client's address for each master's port. The port is None
    while the node can serve no key, as during an election."""
    return {(master_of(node, source) or (None, None))[1]: source
            for source in SOURCES}


@pytest.fixture(scope="module")
def shared_ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("sentinel"), 3) as ring:
        enable_roles(*enable_sentinel(*ring))
        yield ring


@pytest.fixture
def ring(shared_ring):
    wait_agreed(shared_ring.start())
    ports = {str(node.role_port) for node in shared_ring}
    wait_for(lambda: all(
        pairs(entry)["port"] in ports
        for node in shared_ring for source in sources(node).values() for entry
        in Wire(node.sentinel_port, source).call("SENTINEL", "REPLICAS", "x")))
    return shared_ring


@pytest.fixture
def start_sentinel(make_node):
    def start(*options):
        node, = enable_sentinel(make_node(*options))
        return node.start()
    return start


@pytest.mark.ci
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
            {node.role_port for node in ring if node.port != port}
        assert {int(pairs(entry)["port"]) for entry in
                wire.call("SENTINEL", "SENTINELS", "x")} == \
            {node.sentinel_port for node in ring[1:]}
        assert wire.call("ROLE") == ["sentinel", ["mymaster", "kula"]]
        assert "redis_mode:sentinel" in wire.call("INFO", "server")
        assert f"status=ok,address={host}:{port}," in wire.call("INFO")


def test_role_port_agrees_with_sentinel(ring):
    for port, source in sources(ring[0]).items():
        master, *replicas = sorted(ring, key=lambda node: node.port != port)
        wire = Wire(master.role_port, source)
        role, _, listed = wire.call("ROLE")
        info = wire.call("INFO", "replication")
        assert (role, len(listed)) == ("master", 2)
        assert "role:master\r\nconnected_slaves:2\r\n" in info
        for node in replicas:
            assert [node.host, str(node.role_port), "0"] in listed
            assert f":ip={node.host},port={node.role_port},state=online" in info
            wire = Wire(node.role_port, source)
            assert pairs(wire.call("HELLO", 3))["role"] == "replica"
            assert wire.call("CLIENT", "MAINT_NOTIFICATIONS", "ON")[0] == "-"
            wire.call("RESET")
            assert wire.call("ROLE") == [
                "slave", master.host, master.role_port, "connected", 0]
            assert {"role:slave", f"master_port:{master.role_port}",
                    "master_link_status:up"} < set(wire.call("INFO").split())
            assert wire.call("SET", "key", "value") == "OK"
            assert Wire(node.port, source).call("ROLE") == ["master", 0, []]


@pytest.mark.full
def test_a_list_keeps_its_master_after_a_join(make_ring):
    def has_one_master(nodes, source):
        return [Wire(node.role_port, source).call("ROLE")[0]
                for node in nodes].count("master") == 1

    ring = make_ring(3)
    enable_roles(*enable_sentinel(*ring))
    enable_roles(*enable_sentinel(*ring.start().add()))
    ring.start()
    wait_for(lambda: all(len(sources(node)) == 4 for node in ring))
    wait_for(lambda: all(has_one_master(nodes, source) for source in SOURCES
                         for nodes in (ring[:3], ring)))
    source = sources(ring[0])[ring[3].port]
    wait_for(lambda: ["slave"] * 2 == [
        Wire(int(pairs(entry)["port"]), source).call("ROLE")[0] for entry in
        Wire(ring[0].sentinel_port, source).call("SENTINEL", "REPLICAS", "x")])
    ring[0].kill()
    wait_for(lambda: all(has_one_master(ring[1:3], each) for each in SOURCES))


def test_events_reach_a_late_subscriber_at_another_node(ring):
    watcher, victim = ring[0], ring[1]
    source = sources(watcher)
    master_of(victim, name="orders")
    moved = Wire(watcher.sentinel_port, source[victim.port])
    moved.call("SUBSCRIBE", "+switch-master")
    victim.call("SET", "key", "value")
    victim.kill()
    while not (event := moved.read()[2]).startswith("orders "):
        pass
    lettuce, ioredis = (Wire(watcher.sentinel_port, source[victim.port])
                        for _ in range(2))
    lettuce.call("PSUBSCRIBE", "*")
    while lettuce.read()[2:] != ["+switch-master", event]:
        pass
    ioredis.call("SUBSCRIBE", "+switch-master")
    assert ioredis.call("PING") == ["pong", ""]
    # This one has lost only a replica.
    staying = Wire(watcher.sentinel_port, source[watcher.port])
    staying.call("PSUBSCRIBE", "*")
    assert staying.read()[2] == "failover-end"


@pytest.mark.full
def test_password_applies_to_the_ring(ring):
    def valid(node):
        return [word for word in ("", "file", "one", "two", "edited")
                if isinstance(Wire(node.sentinel_port).call(
                    "HELLO", 2, *["AUTH", "default", word] * bool(word)), list)]

    def restart_with(password):
        ring[2].kill()
        ring[2].options += ["--sentinel-requirepass", password]
        ring.start()
        del ring[2].options[-2:]

    try:
        restart_with("file")
        for node, password in (ring[2], "one"), (ring[1], "two"):
            node.call("CONFIG", "SET", "sentinel-requirepass", password)
            wait_for(lambda: all(valid(other) == [password] for other in ring))
        for in_file, in_force in ("file", "two"), ("edited", "edited"):
            restart_with(in_file)
            assert valid(ring[2]) == [in_force]
        for password in "one", "":
            ring[0].call("CONFIG", "SET", "sentinel-requirepass", password)
            wait_for(lambda: password in valid(ring[2]))
        restart_with("file")
        assert valid(ring[2]) == ["file"]
    finally:
        ring[2].call("CONFIG", "SET", "sentinel-requirepass", "")
    wait_for(lambda: all("" in valid(node) for node in ring))


@pytest.mark.sanitize
def test_port_reaches_no_data(start_sentinel):
    node = start_sentinel()
    wire = Wire(node.sentinel_port)
    for command in ("GET key", "PUBLISH c m", "CONFIG GET *", "CLIENT LIST",
                    "EVAL return 0", "SHUTDOWN", "SENTINEL FAILOVER x",
                    "SENTINEL MASTER", "CLIENT SETNAME"):
        assert wire.call(*command.split()).startswith("-ERR"), command
    assert wire.call("PSUBSCRIBE", "s*") == ["psubscribe", "s*", 1]
    assert node.call("PUBLISH", "secret", "message") == 0
    assert wire.call("PING") == ["pong", ""]
    assert wire.call("SUBSCRIBE", "x" * 129).startswith("-ERR")
    assert wire.call("PUNSUBSCRIBE") == ["punsubscribe", "s*", 0]
    assert wire.call("PING") == "PONG"
    assert Wire(node.port).call("SENTINEL", "MASTERS").startswith(
        "-ERR unknown command")


@pytest.mark.full
def test_only_the_clients_of_a_dead_node_are_switched(ring):
    watcher, victim = ring[0], ring[1]
    source = sources(watcher)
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


def movable(node, *setup, kind="internal-ip", tls=None, source="127.0.0.1"):
    wire = Wire(node.tls_port if tls else node.port, source, tls)
    wire.call("HELLO", 3)
    wire.call("CLIENT", "SETINFO", "LIB-NAME", "node-redis")
    assert wire.call("CLIENT", "MAINT_NOTIFICATIONS", "ON",
                     "moving-endpoint-type", kind) == "OK"
    for command in setup:
        wire.call(*command.split())
    return wire


@pytest.mark.ci
def test_moving_precedes_a_stop(ring):
    node = ring[0]
    plain, null = movable(node), movable(node, kind="none")
    watching = movable(node, "WATCH key")
    # A library would lose these settings in a move without noticing.
    bound = [movable(node, command) for command in (
        "SUBSCRIBE news", "CLIENT TRACKING ON", "SELECT 1", "KULA.QUORUM R 1",
        "CLIENT MAINT_NOTIFICATIONS OFF")]
    # This one would keep its port, which no other node has.
    bound.append(movable(node, "CLIENT SETINFO LIB-NAME redis-py"))
    unaware = Wire(node.port)
    unaware.call("GET", "key")
    node.here("CONFIG", "SET", "shutdown-timeout", 2 * TIMEOUT)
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
def test_moving_names_a_node_with_the_port_of_redis_py(make_ring):
    ring = make_ring(3)
    for node, host, port in zip(enable_sentinel(*ring), "abc", (1, 2, 1)):
        node.options += ["--client-announce-address", f"{host}.example",
                         "--client-announce-port", port]
    wait_agreed(ring.start())
    wire = movable(ring[0], "CLIENT SETINFO LIB-NAME redis-py(django_v5)",
                   source=sources(ring[0])[2])
    ring[0].process.terminate()
    assert wire.read()[3] == "c.example:1"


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
    assert {"role:slave", "master_link_status:down"} < set(
        Wire(node.role_port).call("INFO", "replication").split())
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
    assert admits() and admits("data") and not admits("app", "wrong")


def test_open_port_ignores_a_needless_password(start_sentinel):
    node = start_sentinel()
    node.call("CONFIG", "SET", "requirepass", "data")
    node.client_options = {"password": "data"}
    wire = Wire(node.sentinel_port)
    assert "without any password configured" in wire.call("AUTH", "other")
    assert wire.call("AUTH", "default", "other") == "OK"
    assert "proto" in wire.call("HELLO", 2, "AUTH", "default", "other")
    assert node.info()["acl_access_denied_auth"] == 3
    node.call("CONFIG", "SET", "sentinel-requirepass", "own")
    assert wire.call("SENTINEL", "MASTERS").startswith("-NOAUTH")
    assert wire.call("AUTH", "default", "other").startswith("-WRONGPASS")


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


def test_role_port_alone_with_tls(make_node, authority):
    node, = enable_roles(authority.secure(make_node()))
    node.start()
    client = redis.Redis(node.host, node.role_port, **node.client_options)
    wait_for(lambda: client.role() == [b"master", 0, []])
    with pytest.raises(redis.ConnectionError):
        redis.Redis(node.host, node.role_port).ping()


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


@pytest.mark.parametrize("first, second", [
    ("port", "sentinel-port"), ("sentinel-port", "role-port")])
def test_port_must_be_free(tmp_path, first, second):
    port = free_port()
    result = run(SERVER, f"--{first}", port, f"--{second}", port,
                 "--check-config", cwd=tmp_path)
    assert result.returncode != 0
    assert second in result.stdout + result.stderr


def own_phase(node):
    return next(row["phase"] for row in map(pairs, node.call("KULA.NODES"))
                if row["self"])


@pytest.mark.ci
def test_a_small_node_is_the_last_choice(make_ring):
    ring = make_ring(3, "--maxmemory", "600mb", "--io-threads", 1)
    small, large, other = enable_sentinel(*ring)
    small.options += ["--maxmemory", "48mb", "--disk-max-bytes", "1gb"]
    ring.start()
    wait_for(lambda: set(sources(small)) == {large.port, other.port})
    wait_for(lambda: small.info("ring")["replica_sets_led"] == 0)
    status = large.ctl("status", f"--wait={TIMEOUT}")
    assert status.returncode == 0 and "Warning" not in status.stdout
    text = large.ctl("status", "--color=always").stdout
    assert text.count("on probation because it is small") == 1
    assert "\x1b[32mPROBATION" in text
    small.restart()
    wait_for(lambda: own_phase(small) in ("normal", "probation"))
    assert own_phase(small) == "probation"
    ring.wait_healthy()
    other.kill()
    wait_for(lambda: set(sources(small)) == {large.port})
    assert large.call("SETNX", "lock", 1) == 1
    wait_for(lambda: small.info("ring")["replica_sets_led"] == 0)
    small.here("CONFIG", "SET", "maxmemory", "200mb")
    wait_for(lambda: small.port in sources(large))
