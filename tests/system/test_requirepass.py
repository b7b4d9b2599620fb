"""A password protects the whole ring."""

import shutil

import pytest
import redis

from admin_port import AdminPort, basic
from harness import TIMEOUT, wait_for
from test_acl import read_until_refused
from test_cluster_clients import enable
from test_reload import reload, use_file

SECRET = "--ring-secret", "a secret of the test ring"
PASSWORDS = None, "a", "b", "c"


def call(node, password, *command):
    with node.client(password=password) as client:
        return client.execute_command(*command)


def accepted(node):
    """Return those of PASSWORDS with which the node serves the data."""
    def serves(password):
        try:
            return call(node, password, "GET", "key") == "value"
        except (redis.AuthenticationError, redis.ResponseError) as error:
            assert "password" in str(error) or "Authentication" in str(error)
            return False

    return [password for password in PASSWORDS if serves(password)]


def expect(nodes, *passwords):
    """Wait until each node takes only its password, or all take the one."""
    for node, password in zip(nodes, passwords * len(nodes)):
        wait_for(lambda: accepted(node) == [password],
                 f"{node.dir.name} to take {password}")


def set_password(node, old, new):
    assert wait_for(lambda: call(node, old, "PING"))
    assert call(node, old, "CONFIG", "SET", "requirepass", new or "")


def configure(node, password):
    return use_file(node, node.dir / "etc",
                    f"requirepass {password}\n" if password else "")


def start(ring, *passwords):
    """Start the nodes with these passwords in their files, and write a key."""
    for node, password in zip(ring, passwords):
        configure(node, password)
        node.start(wait=False)
    known = next(filter(None, passwords), None)
    status = ring[passwords.index(known)].ctl(
        *(["--pass", known] if known else []),
        "status", "--nodes", len(ring), f"--wait={TIMEOUT}")
    assert status.returncode == 0, status.stdout + status.stderr
    assert wait_for(lambda: call(ring[0], known, "SET", "key", "value"))
    return ring


@pytest.mark.ci
def test_config_set_reaches_every_node(make_ring):
    ring = start(make_ring(3), None, None, None)
    ring[2].stop()
    earlier = ring[1].client()
    assert earlier.ping()  # the node has accepted it
    set_password(ring[0], None, "a")
    assert accepted(ring[1]) == ["a"]
    assert earlier.get("key") == "value"
    plain, configured = ring.add(2)
    configure(configured, "a")
    for node in ring[2], plain, configured:
        read_until_refused(node.start(wait=False))
    expect(ring, "a")
    set_password(ring[1], "a", "b")
    expect(ring, "b")
    set_password(plain, "b", None)
    expect(ring, None)
    assert call(configured, None, "CONFIG", "GET", "requirepass")[1] == ""


@pytest.mark.ci
def test_config_set_with_another_directive_that_waits_for_peers(make_ring):
    ring = start(make_ring(2), None, None)
    client = ring[0].client()
    for password, events in ("a", "KEA"), ("", ""), ("b", "Kg"):
        replies = client.pipeline(transaction=False).execute_command(
            "CONFIG", "SET", "notify-keyspace-events", events,
            "requirepass", password).get("key").execute()
        assert replies == ["OK", "value"]
        expect(ring, password or None)
        client = ring[0].client(password=password or None)


@pytest.mark.ci
def test_replaced_password_stays_invalid_after_restarts(make_ring):
    """There is no ring secret, so the password also authenticates nodes."""
    ring = start(make_ring(3), "a", "a", "a")
    set_password(ring[0], "a", "b")
    call(ring[0], "b", "CONFIG", "REWRITE")
    ring[2].stop()
    set_password(ring[1], "b", "c")
    ring[2].start()
    expect(ring, "c")
    expect([ring[0].restart()], "c")
    assert "requirepass in this node's configuration is not" in ring[0].log()
    assert "reloaded" in reload(ring[1])
    expect(ring, "c")
    call(ring[1], "c", "ACL", "SETUSER", "default", "nopass")
    expect(ring, None)
    expect([ring[2].restart()], None)


@pytest.mark.ci
def test_rolling_rotation_through_files(make_ring):
    ring = start(make_ring(3), "a", "a", "a")
    configure(ring[0], "b")
    ring[0].restart()
    expect(ring, "b", "a", "a")
    configure(ring[1], "b")
    reload(ring[1])
    expect(ring, "b", "b", "a")
    configure(ring[2], None)
    reload(ring[2])
    expect(ring, "b")
    for node in ring[:2]:
        configure(node, None)
        reload(node)
    expect(ring, None)

    # A new password in a file also ends a lockout.
    set_password(ring[0], None, "forgotten")
    configure(ring[1], "c")
    reload(ring[1])
    expect(ring, "c")


def edit(nodes, password):
    for node in nodes:
        configure(node, password)
        reload(node)


@pytest.mark.ci
@pytest.mark.parametrize("own", [
    "a", *(pytest.param(own, marks=pytest.mark.full)
           for own in ("c", None, "b"))])
def test_joining_node_does_not_revive_a_retired_password(make_ring, own):
    ring = start(make_ring(2, *SECRET), "b", "b")
    set_password(ring[0], "b", "a")
    expect(ring, "a")
    edit(ring[:1], "c")
    expect(ring, "c", "a")
    expect([ring[1].restart()], "a")
    edit(ring[1:], "c")
    expect(ring, "c")
    new, = ring.add()
    configure(new, own)
    new.start(wait=False)
    expect(ring, "c")
    expect([new.restart(wait=False)], "c")
    reload(new)
    expect(ring, "c")

    # Only a password from the node's own file outlasts the next rotation.
    edit(ring[:2], "a")
    expect(ring, "a", "a", "c" if own == "c" else "a")


@pytest.mark.ci
@pytest.mark.parametrize("own", [
    pytest.param("c", marks=pytest.mark.full), "b"])
def test_replacement_does_not_revive_a_retired_password(make_ring, own):
    """The lost node still used the password of CONFIG SET."""
    ring = start(make_ring(3, *SECRET, "--node-timeout-ms", 1000), *"bbb")
    set_password(ring[0], "b", "a")
    edit(ring[:2], "c")
    expect(ring, "c", "c", "a")
    ring[2].kill()
    shutil.rmtree(ring[2].dir)
    ring[2].dir.mkdir()
    configure(ring[2], own)
    ring[2].start(wait=False)
    expect(ring, "c")


@pytest.mark.ci
@pytest.mark.sanitize
def test_node_without_a_password_is_never_open(make_ring):
    ring = start(make_ring(2, *SECRET), "a", "a")
    new, = ring.add()
    admin = AdminPort(enable(new))
    for _ in "join", "restart":
        read_until_refused(new.restart(wait=False))
        expect([new], "a")
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(new.host, new.cluster_port).get("key")
    assert admin.status("/api/v1/slowlog") == 401
    assert admin.status("/api/v1/slowlog", basic("default", "a")) == 200
    for node in ring:
        node.kill()
    read_until_refused(new.start(wait=False))


def test_founder_without_a_password_drops_its_open_connections(make_ring):
    ring = make_ring(1, *SECRET).start()
    ring[0].call("SET", "key", "value")
    early = ring[0].client()
    new, = ring.add()
    configure(new, "a")
    new.start()
    expect(ring, "a")
    with pytest.raises(redis.ConnectionError):
        early.get("key")


def test_bus_without_a_secret_refuses_other_passwords(make_ring):
    ring = start(make_ring(1), "a")
    for node, password in zip(ring.add(2), (None, "b")):
        configure(node, password)
        node.start(wait=False)
        wait_for(lambda: "need the same requirepass" in node.log())
    assert len(call(ring[0], "a", "KULA.NODES")) == 1


@pytest.mark.full
def test_bus_without_a_secret_is_open_after_a_removal(make_ring):
    ring = start(make_ring(5), *"aaaaa")
    set_password(ring[0], "a", "b")
    expect(ring, "b")
    set_password(ring[0], "b", None)
    expect(ring, None)
    new, = ring.add()
    new.start()
    expect(ring, None)
    assert "uses that of node" not in new.log()
    assert "wrong secret" not in new.log()


@pytest.mark.ci
def test_ctl_config_follows_the_password_in_force(make_ring):
    ring = start(make_ring(2, *SECRET), "a", None)

    def config(password, *words):
        return ring[0].ctl("--pass", password, "config", *words)

    expect(ring, "a")
    assert config("a", "diff", "requirepass").returncode == 0
    refusal = config("a", "set", "requirepass", "b")
    assert refusal.returncode != 0
    assert "use CONFIG SET requirepass" in refusal.stderr
    set_password(ring[0], "a", "b")
    expect(ring, "b")
    assert config("b", "diff", "requirepass").returncode == 0
    assert config("b", "get", "requirepass").stdout.count("(hidden)") == 1

    call(ring[0], "b", "ACL", "SETUSER", "admin", "on", ">x", "+@all")
    edit(ring[:1], "c")
    edit(ring[1:], "d")
    diff = ring[0].ctl("--user", "admin", "--pass", "x",
                       "config", "diff", "requirepass")
    assert (diff.returncode, diff.stdout.count("(hidden)")) == (1, 2)


@pytest.mark.full
def test_new_password_of_a_joining_node_outranks_a_removal(make_ring):
    ring = start(make_ring(2, *SECRET), "a", "a")
    set_password(ring[0], "a", None)
    for node, own, expected in zip(ring.add(2), "ab", (None, "b")):
        configure(node, own)
        node.start(wait=False)
        expect([ring[0], node], expected)


def test_single_node_returns_to_its_file(make_ring):
    node, = start(make_ring(1, "--appendonly", "yes"), "a")
    set_password(node, "a", None)
    expect([node.restart()], "a")
    set_password(node, "a", "b")
    configure(node, None)
    reload(node)
    expect([node], None)
