"""ACL users on rings and across restarts. The differential test compares the
replies of one node with Redis."""

import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from redis.exceptions import NoPermissionError

from harness import CTL, SERVER, TOP, pairs, run, wait_for
from redis_peer import PEERS

APP = ["on", ">secret", "~app:*", "&app:*", "+@all", "-@dangerous", "+sort"]
RUN = "return redis.call(unpack(ARGV))"


def login(node, user="app", password="secret"):
    client = node.client(username=user, password=password)
    client.response_callbacks.clear()
    return client


def accepts(node, user, password):
    try:
        return bool(node.call("AUTH", user, password))
    except (redis.AuthenticationError, redis.ResponseError) as error:
        assert "invalid username-password" in str(error)
        return False


def setuser(node, *rules):
    node.call("ACL", "SETUSER", *rules)


def is_closed(connection):
    """Wait until the server closes it. Nothing else may arrive."""
    with pytest.raises(redis.ConnectionError, match="closed|reset"):
        connection.read_response()
    return True


def check_scripts_and_transactions(client):
    """With this many keys, some are run here and some on other nodes."""
    for key in (f"app:{n}" for n in range(8)):
        assert client.eval(RUN, 1, key, "SET", key, 1) == "OK"
        for command in (["GET", "{%s}" % key], ["SET", "other", 1],
                        ["FLUSHALL"], ["PUBLISH", "other", "m"]):
            with pytest.raises(redis.ResponseError, match="ACL failure"):
                client.eval(RUN, 1, key, *command)
        assert client.eval("return redis.acl_check_cmd('get', 'other')",
                           1, key) is None
        for second in key, "app:far":
            replies = client.pipeline().incr(key) \
                .eval(RUN, 1, second, "SET", "{%s}" % key, 1) \
                .sort(second, get="*").get(key).execute(raise_on_error=False)
            assert "ACL failure" in str(replies[1])
            assert "insufficient ACL" in str(replies[2])
            assert replies[0] == int(replies[3])
            replies = client.pipeline().sort(key, by="*").exists(second) \
                .execute(raise_on_error=False)
            assert "insufficient ACL" in str(replies[0])
    with pytest.raises(redis.ResponseError, match="ACL failure"):
        client.eval("redis.call('mset', 'app:1', 1, 'app:2', 2, 'app:3', 3) "
                    "return redis.call('get', 'other')", 0)


def check_open_connections(node, other):
    """Changes made through `other` reach the clients of `node`."""
    setuser(other, "app", "reset", *APP)
    queued, blocked, subscribed, idle = (
        login(node).connection for _ in range(4))
    for command in ["MULTI"], ["SET", "app:a", 1], ["SET", "app:b", 1]:
        queued.send_command(*command)
        queued.read_response()
    blocked.send_command("BLPOP", "app:jobs", 0)
    subscribed.send_command("SUBSCRIBE", "app:news")
    subscribed.read_response()
    wait_for(lambda: node.info()["blocked_clients"] == 1)

    setuser(other, "app", "resetkeys", "~app:b", "resetchannels")
    other.call("PUBLISH", "app:news", "late")
    other.call("RPUSH", "app:jobs", "job")
    assert is_closed(subscribed)
    with pytest.raises(NoPermissionError):
        blocked.read_response()
    queued.send_command("EXEC")
    refused, done = queued.read_response()
    assert "rules changed" in str(refused) and done == "OK"
    assert other.call("EXISTS", "app:a", "app:b", "app:jobs") == 2
    assert other.call("ACL", "DELUSER", "app") == 1
    assert is_closed(idle)


@pytest.mark.sanitize
def test_rules_hold_on_one_node(start_node):
    node = start_node()
    setuser(node, "app", *APP)
    check_scripts_and_transactions(login(node))
    check_open_connections(node, node)


@pytest.mark.ci
def test_rules_hold_on_every_node(start_ring):
    ring = start_ring(4)
    setuser(ring[0], "app", *APP)
    for node in ring:
        client = login(node)
        check_scripts_and_transactions(client)
        with pytest.raises(NoPermissionError):
            client.mget("app:1", "other")
    assert all(key.startswith("app:") for key in ring[0].call("KEYS", "*"))
    check_open_connections(ring[1], ring[2])


def test_set_needs_read_access_to_reveal_a_value(start_node):
    node = start_node()
    setuser(node, "app", *APP, "%W~log:*")
    client = login(node)
    assert client.set("log:1", "secret")
    for option in (["GET"], ["IFEQ", "secret"], ["EX", 100, "ifeq", "other"]):
        with pytest.raises(NoPermissionError):
            client.execute_command("SET", "log:1", "new", *option)
    assert node.call("GET", "log:1") == "secret"
    setuser(node, "app", "%R~log:*")
    assert client.execute_command("SET", "log:1", "new", "IFEQ", "secret")


def test_kula_commands(start_node):
    node = start_node()
    setuser(node, "app", *APP)
    client = login(node)
    for command in (["KULA.NODES"], ["KULA.TOPOLOGY"], ["KULA.LOCAL", "app:1"],
                    ["KULA.CONFIG", "GET", "*"], ["KULA.SIBLINGS", "other"],
                    ["KULA.RESOLVE", "other", 1], ["KULA.DUMP", "other", 0]):
        with pytest.raises(NoPermissionError):
            client.execute_command(*command)
    assert client.execute_command("KULA.QUORUM", "R", 1) == "OK"
    setuser(node, "app", "+kula.local", "%W~log:*")
    assert client.execute_command("KULA.LOCAL", "app:1") is None
    with pytest.raises(NoPermissionError):
        client.execute_command("KULA.LOCAL", "log:1")

    def status():
        return run(CTL, "-p", node.port, "--user", "app", "--pass", "secret",
                   "status")

    assert "NOPERM" in status().stderr
    setuser(node, "app", "+kula.status")
    assert status().returncode == 0


def test_log_and_client_list(start_node):
    node = start_node("--acllog-max-len", 3, "--slowlog-log-slower-than", 0)
    setuser(node, "app", *APP)
    client = login(node)
    assert not accepts(node, "app", "wrong")
    for command in (["KEYS", "*"], ["GET", "a"], ["GET", "a"],
                    ["EVAL", RUN, 0, "PUBLISH", "c", "m"]):
        with pytest.raises(redis.ResponseError):
            client.execute_command(*command)
    assert [(e["count"], e["reason"], e["context"], e["object"], e["username"])
            for e in map(pairs, node.call("ACL", "LOG"))] == [
        (1, "channel", "lua", "c", "app"), (2, "key", "toplevel", "a", "app"),
        (1, "command", "toplevel", "keys", "app")]
    assert [node.info()[f"acl_access_denied_{what}"]
            for what in ("auth", "cmd", "key", "channel")] == [1, 1, 2, 1]
    assert "secret" not in str(node.call("SLOWLOG", "GET", -1))
    assert " user=app " in node.call("CLIENT", "LIST")
    assert node.call("CLIENT", "KILL", "USER", "app") == 1


@pytest.mark.sanitize
def test_users_change_under_load(start_node):
    node = start_node()
    setuser(node, "app", *APP)

    def work(number):
        for step in range(20):
            setuser(node, "app", "+-"[step % 2] + "ping", f"~own{number}")
            client = login(node)
            assert client.incr(f"own{number}") == step + 1
            client.close()

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))


def test_requirepass_is_the_default_users_password(start_node):
    node = start_node("--requirepass", "first",
                      "--user", "default", "on", "nopass", "~*", "+@all")
    admin = login(node, "default", "first")
    wait_for(lambda: admin.execute_command("ACL", "SETUSER", "default",
                                           "-keys"))
    node.options = ["--requirepass", "second", *node.options[2:]]
    node.restart()
    assert not accepts(node, "default", "first")
    admin = login(node, "default", "second")
    wait_for(lambda: admin.execute_command("ACL", "SETUSER", "default",
                                           ">third"))
    assert accepts(node, "default", "second")
    assert accepts(node, "default", "third")
    admin.config_set("requirepass", "fourth")
    assert not accepts(node, "default", "third")
    admin.config_set("requirepass", "")
    with pytest.raises(NoPermissionError):
        node.call("KEYS", "*")


def test_acl_file(make_node):
    node = make_node("--aclfile", "users.acl")
    file = node.dir / "users.acl"
    file.write_text("user a on >1 +@all\nuser b on >1\nuser c on >1\n")
    node.start()
    setuser(node, "a", "resetpass", ">2")
    setuser(node, "d", "on", ">1")
    file.write_text("user a on >1 +@all\nuser b on >2\n")
    node.restart()
    assert node.call("ACL", "USERS") == ["a", "b", "d", "default"]
    assert accepts(node, "a", 2) and accepts(node, "b", 2)

    file.write_text("user a on >1 +@all\nuser b on >3\n")
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: accepts(node, "b", 3))
    node.call("ACL", "LOAD")
    assert node.call("ACL", "USERS") == ["a", "b", "default"]
    assert accepts(node, "a", 1)

    file.write_text("user e on\nuser f >hidden +nosuch\n")
    with pytest.raises(redis.ResponseError, match=r"users.acl:2: '\+nosuch'"):
        node.call("ACL", "LOAD")
    check = run(SERVER, "--check-config", "--aclfile", file)
    assert check.returncode == 2 and "users.acl:2" in check.stderr
    assert "hidden" not in check.stderr
    node.call("ACL", "SAVE")
    assert file.read_text().splitlines() == node.call("ACL", "LIST")
    assert "user b on" in file.read_text()


def test_rules_may_name_commands_that_kula_lacks(make_node):
    rules = ("+@all -@array -@json -delex -hotkeys|get -commandlog -vadd "
             "-client|capa -json.set (resetchannels -@all +script|show)")
    node = make_node("--aclfile", "users.acl")
    file = node.dir / "users.acl"
    file.write_text(f"user app on >secret ~* alldbs {rules.upper()}\n")
    node.start().call("ACL", "SAVE")
    assert rules in file.read_text()
    assert rules in node.restart().call("ACL", "LIST")[0]
    assert login(node).execute_command("CLIENT", "ID") > 0
    for typo in "-@arrays", "-delexx", "+hotkeys|got", "-jsno.set", "-json.":
        with pytest.raises(redis.ResponseError, match="Unknown command"):
            setuser(node, "app", typo)
    with pytest.raises(redis.ResponseError, match="out of range"):
        setuser(node, "app", "db=0,16")
    file.write_text("user app on\u00a0-delex\n", "utf-8")
    with pytest.raises(redis.ResponseError, match="acl:1: .*line contains"):
        node.call("ACL", "LOAD")


@pytest.mark.full
@pytest.mark.parametrize("server", PEERS)
def test_every_name_of_a_peer_is_accepted(start_node, start_redis, server):
    peer = start_redis(program=server)
    names = peer.call("COMMAND", "LIST") + [
        b"@" + name for name in peer.call("ACL", "CAT")]
    assert len(names) > 300
    setuser(start_node(), "app", *(b"-" + name for name in names))


def test_acl_file_that_leaves_the_default_user_open_is_reported(make_node):
    warning = "the default user needs no password"
    node = make_node("--aclfile", "users.acl")
    file = node.dir / "users.acl"
    file.write_text("user default on >secret +@all\n")
    admin = login(node.start(), "default")
    assert warning not in node.log()
    file.write_text("user app on >secret +@all\n")
    wait_for(lambda: admin.execute_command("ACL", "LOAD"))
    wait_for(lambda: node.log().count(warning) == 1)
    node.restart()
    wait_for(lambda: node.log().count(warning) == 2)


def test_user_line_ends_a_lockout(start_node):
    node = start_node()
    setuser(node, "default", "off")
    node.restart()
    with pytest.raises(redis.AuthenticationError):
        node.call("PING")
    node.options += ["--user", "rescue", "on", ">secret", "+@all"]
    assert accepts(node.restart(), "rescue", "secret")


def read_until_refused(node):
    """A client without a password must never be served."""
    client = wait_for(node.client)

    def is_refused():
        try:
            value = client.get("key")
        except redis.AuthenticationError:
            return True
        pytest.fail(f"served {value!r} without a password")

    wait_for(is_refused)


def test_new_and_returning_nodes_are_never_open(start_ring):
    ring = start_ring(2)
    ring[0].call("SET", "key", "value")
    ring[1].stop()
    setuser(ring[0], "admin", "on", ">secret", "~*", "+@all")
    setuser(ring[0], "default", "off")
    new, = ring.add()
    new.options += ["--user", "admin", "on", ">old", "+@all"]
    for node in ring[1], new:
        read_until_refused(node.start(wait=False))
        assert wait_for(lambda: login(node, "admin").get("key")) == "value"
    assert not accepts(new, "admin", "old")


@pytest.mark.full
def test_changes_merge_after_a_partition(start_ring):
    ring = start_ring(3, relay=True)
    setuser(ring[0], "gone", *APP)
    ring.partition([ring[0]])
    ring[0].call("ACL", "DELUSER", "gone")
    setuser(ring[1], "app", *APP)
    ring.heal()
    for node in ring:
        wait_for(lambda: node.call("ACL", "USERS") == ["app", "default"])


# ---- with TLS ----

@pytest.fixture
def secure(make_node, authority):
    node = authority.secure(make_node(
        "--user", "default", "off", "--user", "app", *APP))
    return node.start()


@pytest.mark.ci
def test_redis_cli_and_redis_py_over_tls(secure, authority):
    def cli(*command):
        return run("redis-cli", "-p", secure.port, *authority.cli_options(),
                   "--user", "app", "--pass", "secret", *command).stdout

    client = login(secure)
    assert client.pipeline().set("app:1", 1).incr("app:1").execute()[1] == 2
    with pytest.raises(NoPermissionError):
        client.get("other")
    assert cli("GET", "app:1") == cli("-3", "GET", "app:1") == "2\n"
    assert cli("GET", "other").startswith("NOPERM")


@pytest.mark.full
def test_ioredis_over_tls(secure, authority, tmp_path):
    clients = TOP / "redis-compat/clients"
    modules = os.environ.get("KULA_NODE_MODULES", tmp_path)
    if not shutil.which("npm"):
        pytest.skip("needs npm")
    if modules == tmp_path:
        for name in "package.json", "package-lock.json":
            shutil.copy(clients / name, tmp_path)
        result = run("npm", "ci", "--ignore-scripts", "--no-audit",
                     cwd=tmp_path)
        assert result.returncode == 0, result.stderr
    result = run("node", clients / "ioredis-tls.js", secure.port,
                 authority.cert, *authority.user,
                 env={**os.environ, "NODE_PATH": f"{modules}/node_modules"})
    assert result.returncode == 0, result.stderr


@pytest.mark.ci
def test_certificate_names_the_user(make_node, authority):
    node = authority.secure(make_node("--tls-auth-clients-user", "CN")).start()
    assert node.call("ACL", "WHOAMI") == "default"
    setuser(node, "user", "on", "+@all")
    assert node.call("ACL", "WHOAMI") == "user"
    setuser(node, "user", "off")
    assert node.call("ACL", "WHOAMI") == "default"
