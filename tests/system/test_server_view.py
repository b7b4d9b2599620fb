"""Server commands in the ring's view, on the guide's ring."""

import collections
import json
import re
import subprocess
import threading

import pytest
import redis

from harness import pairs, run, wait_for
from production_ring import production_ring


@pytest.fixture(scope="module")
def shared_ring(tmp_path_factory):
    with production_ring(tmp_path_factory.mktemp("view"), 3,
                         {"maxmemory": "256mb"}) as ring:
        yield ring.start()


@pytest.fixture
def ring(shared_ring):
    yield shared_ring
    for node in shared_ring:
        while node.clients:
            node.clients.pop().connection_pool.disconnect()


def raw(client):
    client.response_callbacks.clear()
    return client.execute_command


def values(ring, name):
    return [node.client().config_get(name)[name] for node in ring]


def monitor(client):
    assert client.execute_command("MONITOR") == "OK"
    return client.connection


def read_until(connection, word, count=1):
    lines = []
    while sum(word in line for line in lines) < count:
        lines.append(connection.read_response())
    return "\n".join(lines)


def test_monitor_shows_each_command_once_and_no_password(ring):
    wide, narrow = monitor(ring[0].client()), monitor(ring[0].tool())
    for node in reversed(ring):
        app = node.app()
        app.set("plain", 1)
        app.eval("redis.call('incr', KEYS[1])", 1, "counter")
        app.pipeline().decr("counter").execute()
        app.set("large", b"\0" * 300_000)
        app.echo("done")
    seen = read_until(wide, "done", 3)
    for text in '"SET" "plain"', 'lua] "incr"', '"DECRBY"':
        assert seen.count(text) == 3
    assert seen.count('\\x00... (truncated)"') == 2
    assert ring.files.passwords["app"] not in seen
    assert read_until(narrow, "done").count('"plain"') == 1


def test_slow_monitor_is_disconnected_and_replication_goes_on(ring):
    admin, app = ring[0].client(), ring[1].app()
    admin.config_set("client-output-buffer-limit", "pubsub 2mb 0 0")
    admin.config_resetstat()
    monitor(ring[0].client(client_name="slow"))

    def write_and_look():
        for _ in range(10):
            app.set("value", b"\1" * 30_000)
            assert app.wait(2, 0) == 2
        return "slow" not in {each["name"] for each in admin.client_list()}

    wait_for(write_and_look)
    assert admin.info()["client_output_buffer_limit_disconnections"] == 1
    ring.wait_healthy()


def test_user_without_permission_learns_nothing(ring):
    admin = ring[0].client()
    admin.execute_command("ACL", "SETUSER", "nobody", "on", ">word")
    admin.execute_command("ACL", "SETUSER", "plain", "on", ">word", "+@all",
                          "-@admin")
    victim = admin.client_id()
    for node in ring:
        app = raw(node.client(username="plain", password="word"))
        assert app("KULA.VIEW", "RING") == "OK"
        for line in ("MONITOR", "SLOWLOG GET", "COMMANDLOG GET 1 slow",
                     "ACL LOG", "HOTKEYS GET", "CLIENT LIST", "CLIENT PAUSE 1",
                     f"CLIENT LIST ID {victim}", f"CLIENT KILL ID {victim}",
                     f"CLIENT UNBLOCK {victim}", "CONFIG SET timeout 1"):
            with pytest.raises(redis.exceptions.NoPermissionError):
                app(*line.split())
        nobody = raw(node.client(username="nobody", password="word"))
        assert nobody("KULA.VIEW", "NODE") == "OK"
        for line in "KULA.VIEW RING", "INFO keyspace":
            with pytest.raises(redis.exceptions.NoPermissionError):
                nobody(*line.split())
    assert admin.client_id() == victim
    entries = list(map(pairs, raw(admin)("ACL", "LOG", 100)))
    assert len({entry["entry-id"] for entry in entries}) == len(entries)
    assert [entry["object"] for entry in entries].count("monitor") == 3
    assert len(raw(admin)("ACL", "LOG")) == 10
    assert raw(admin)("ACL", "LOG", "RESET") == "OK"
    assert raw(ring[2].tool())("ACL", "LOG") == []


def test_logs_merge_newest_first(ring):
    calls = [raw(node.client()) for node in ring]
    admin = calls[0]
    admin("CONFIG", "SET", "commandlog-request-larger-than", 500)
    for call in calls:  # a worker reads the limit at its next tick
        wait_for(lambda: admin("COMMANDLOG", "RESET", "large-request")
                 and call("ECHO", "x" * 500)
                 and admin("COMMANDLOG", "LEN", "large-request"))
    for number in range(6):
        calls[number % 3]("SET", number, "x" * 500)
    calls[1]("ACL", "SETUSER", "other", ">" + "secret" * 100)
    log = admin("COMMANDLOG", "GET", 7, "large-request")
    assert [entry[3][1] for entry in log] == ["SETUSER", *"543210"]
    assert len({entry[0] for entry in log}) == 7 and "secret" not in str(log)
    assert admin("COMMANDLOG", "LEN", "large-request") == 8
    assert len(admin("COMMANDLOG", "GET", -1, "large-request")) == 8
    assert admin("SLOWLOG", "GET", 0) == []
    with pytest.raises(redis.ResponseError, match="^count should"):
        admin("SLOWLOG", "GET", -2)


def test_hot_keys_add_up(ring):
    calls = [raw(node.client()) for node in ring]
    assert calls[0]("HOTKEYS", "GET") is None
    calls[0]("HOTKEYS", "START", "METRICS", 1, "NET", "COUNT", 1)
    for number, call in enumerate(calls):
        call("CONFIG", "GET", "port")  # its worker now knows of the run
        call("SET", "common", "x" * 1000)
        call("SET", f"own{number}", "x" * 2000)
    assert [call("HOTKEYS", "STOP") for call in calls] == ["OK", None, None]
    report = pairs(calls[2]("HOTKEYS", "GET")[0])
    key, size = report["by-net-bytes"]
    assert key == "common" and size > 3000 and report["total-net-bytes"] > 9000
    assert (report["tracking-active"], report["sample-ratio"]) == (0, 1)
    resp3 = json.loads(cli(ring[1], "--json", "hotkeys", "get"))
    assert resp3 == [report]


def test_clients_are_listed_once_and_found_by_id(ring):
    workers = [node.app(client_name="worker") for node in ring]
    ids = [worker.client_id() for worker in workers]
    wide, narrow = raw(ring[0].client()), raw(ring[0].tool())
    assert wide("CLIENT", "LIST").count("name=worker") == 3
    assert narrow("CLIENT", "LIST").count("name=worker") == 1
    assert ring[0].ctl("clients", "--json").stdout.count('"worker"') == 3
    listed = narrow("CLIENT", "LIST", "ID", *ids)
    assert list(map(int, re.findall(r"^id=(\d+)", listed, re.M))) == ids
    workers[1].connection.send_command("BLPOP", "empty", 0)
    wait_for(lambda: narrow("CLIENT", "UNBLOCK", ids[1]))
    assert workers[1].connection.read_response() is None
    assert narrow("CLIENT", "KILL", "ID", ids[2]) == 1
    assert wide("CLIENT", "KILL", "NAME", "worker") == 2
    with pytest.raises(redis.ResponseError, match="No such client"):
        wide("CLIENT", "KILL", "127.0.0.1:1")
    wide("CLIENT", "SETNAME", "me")
    assert wide("CLIENT", "KILL", "NAME", "me") == 0
    assert wide("CLIENT", "KILL", "NAME", "me", "SKIPME", "no") == 1
    wait_for(lambda: "name=me " not in narrow("CLIENT", "LIST"))


def test_role_port_has_the_view_of_its_node(ring):
    node = ring[0]
    assert node.call("KULA.VIEW") == "ring"
    assert cli(node, "-p", node.directives["role-port"], "kula.view") == "node"


def test_config_set(ring):
    admin = raw(ring[0].client())
    for name, *changes in (("maxmemory", "300000000"),
                           ("appendonly", "no", "yes"),
                           ("notify-keyspace-events", "xE", ""),
                           ("maxmemory-policy", "allkeys-lru", "noeviction")):
        for value in changes:
            assert admin("CONFIG", "SET", name, value) == "OK"
            assert values(ring, name) == [value] * 3
    ring[2].tool().config_set("maxmemory", 400000000)
    for name in ("maxmemory", "dir", "availability-zone", "tls-ciphers",
                 "cluster-announce-port"):
        with pytest.raises(redis.ResponseError, match="KULA.VIEW NODE"):
            admin("CONFIG", "SET", "timeout", 700, name, 500000000)
    assert values(ring, "timeout") == ["0"] * 3
    for password in "other", ring.files.passwords["admin"]:
        assert admin("CONFIG", "SET", "requirepass", password) == "OK"
        assert all(node.client(password=password).ping() for node in ring)
    ring[1].client().pipeline().config_set("timeout", 800).execute()
    wait_for(lambda: values(ring, "timeout") == ["800"] * 3)
    admin("CONFIG", "REWRITE")
    assert all("timeout 800" in node.config.read_text() for node in ring)


@pytest.mark.full
def test_simultaneous_config_sets_leave_one_value(ring):
    name = "slowlog-max-len"
    clients = [node.client() for node in (*ring, ring[0])]
    conns = [each.connection_pool.get_connection("CONFIG") for each in clients]
    for turn in range(1, 31):
        for number, conn in enumerate(conns):
            conn.send_command("CONFIG", "SET", name, 1000 * turn + number)
        assert [conn.read_response() for conn in conns] == ["OK"] * 4
        [value] = {client.config_get(name)[name] for client in clients}
        assert int(value) // 1000 == turn


def test_save_rules_can_be_removed_at_once(start_ring):
    ring = start_ring(2, "--io-threads", 1)
    pipeline = ring[0].client().pipeline(transaction=False)
    for rules in ["60 1", ""] * 5:
        pipeline.config_set("save", rules)
    assert all(pipeline.execute())
    wait_for(lambda: values(ring, "appendonly") == ["no"] * 2)


@pytest.mark.full
def test_a_node_that_was_down_gets_maxmemory_only_if_it_is_alike(make_ring):
    """A drop as steep as the last node's is held back at its start."""
    ring = make_ring(5, "--maxmemory", "400mb")
    for node in ring:
        node.start(wait=False)
    ring.wait_healthy()
    wait_for((ring[4].dir / "kula.limit").exists)
    for node in ring[3:]:
        node.kill()
    ring[4].options += ["--maxmemory", "80mb"]
    for node, size in (ring[0], "500mb"), (ring[1], "600mb"):
        node.call("CONFIG", "SET", "maxmemory", size, "timeout", 900)
    for node in ring[3:]:
        node.start(wait=False)
    ring.wait_healthy()
    wait_for(lambda: values(ring, "timeout") == ["900"] * 5)
    wait_for(lambda: values(ring, "maxmemory")
             == [str(size << 20) for size in (600, 600, 600, 600, 80)])


@pytest.mark.full
def test_keyspace_counts_keys_not_copies(common_ring):
    client = common_ring[0].client(db=3)
    pipeline = client.pipeline(transaction=False)
    for number in range(400):
        pipeline.set(number, 1, ex=10_000 if number % 4 == 0 else None)
    pipeline.wait(2, 0).execute()
    figures = client.info("keyspace")["db3"]
    assert (figures["keys"], figures["expires"]) == (400, 100)
    assert 9_000_000 < figures["avg_ttl"] <= 10_000_000
    client.execute_command("KULA.VIEW", "NODE")
    assert client.info("keyspace")["db3"]["avg_ttl"] == 0
    assert client.execute_command("RESET")
    assert client.info("keyspace")["db3"]["keys"] == 400


def cli_line(node, *words):
    return list(map(str, ["redis-cli", "--no-auth-warning", "-p", node.port,
                          *node.ctl_options, *words]))


def cli(node, *words):
    return run(*cli_line(node, *words)).stdout.strip()


def run_away(connection):
    with pytest.raises(redis.ConnectionError):
        while True:
            connection.send_command("INCR", "runaway")
            connection.read_response()


@pytest.mark.parametrize("live", [3, pytest.param(2, marks=pytest.mark.full)])
def test_operator_stops_a_runaway_client_at_one_address(ring, live):
    for node in ring[live:]:
        node.kill()
    entry, others = ring[0], [node.app() for node in ring[:live]]
    ids = [client.client_id() for client in others]
    culprit = ring[1].app(client_name="importer")
    thread = threading.Thread(target=run_away, args=[culprit.connection])
    thread.start()
    with subprocess.Popen(cli_line(entry, "monitor"), text=True,
                          stdout=subprocess.PIPE) as watch:
        assert watch.stdout.readline() == "OK\n"
        for client in others:
            client.get("page")
        senders = collections.Counter()
        while len(senders) <= live or senders.total() < 50:
            senders[watch.stdout.readline().split()[2].rstrip("]")] += 1
        watch.kill()
    address = senders.most_common(1)[0][0]
    assert "name=importer" in cli(entry, "client", "list", "addr", address)
    reply = "OK" if live == len(ring) else "down, but the other nodes are"
    wait_for(lambda: reply in cli(entry, "client", "pause", 600_000, "write"))
    count = cli(entry, "get", "runaway")
    assert cli(entry, "client", "kill", address) == "OK"
    thread.join()
    assert cli(entry, "client", "unpause") == "OK"
    assert cli(entry, "get", "runaway") == count
    assert all(client.incr("visits") for client in others)
    assert [client.client_id() for client in others] == ids
    ring.start()
