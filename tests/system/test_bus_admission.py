"""Without a ring secret, another account cannot use the bus to avoid a login.

The "guest" nodes here run under a second account."""

import os

import pytest

from harness import SERVER, TIMEOUT, run, wait_for
from releases import LATEST, finalize, old_server

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
ci, full = pytest.mark.ci, pytest.mark.full
GUEST = 10001
PASSWORD = "--requirepass", "a-long-password"
APP = "--user", "app", "on", ">app", "~*", "&*", "+@all"
REFUSAL = "it runs under another account"


def start_as_guest(node, server=SERVER):
    """That account may be unable to reach the program and folder by path."""
    run("chown", "-R", GUEST, node.dir, check=True)
    node.options += ["--dir", "."]
    with server.open() as program:
        node.server = f"/proc/self/fd/{program.fileno()}"
        return node.start(wait=False, cwd=node.dir, user=GUEST, group=GUEST,
                          extra_groups=[], pass_fds=[program.fileno()])


def seed(node):
    return "--ring-seeds", f"127.0.0.1:{node.bus_port}"


def as_app(node):
    node.client_options.update(username="app", password="app")
    return node


def expect_refusal(owner, guest):
    wait_for(lambda: REFUSAL in owner.log(), "a refusal")
    assert "give them the same ring-secret" in owner.log()
    assert len(owner.call("KULA.NODES")) == 1
    guest.kill()
    assert owner.call("SET", "key", "new")


def test_only_the_own_account_joins_a_node_with_users(make_node):
    owner = as_app(make_node("--user", "default", "off", *APP)).start()
    owner.call("SET", "key", "value")
    guest = start_as_guest(make_node(*seed(owner)))
    wait_for(lambda: "Run all nodes under one account" in guest.log())
    expect_refusal(owner, guest)
    own = as_app(make_node(*APP, *seed(owner))).start(wait=False)
    assert wait_for(lambda: own.call("GET", "key")) == "new"


@ci
@pytest.mark.parametrize("old", [False, pytest.param(True, marks=full)])
def test_a_node_does_not_link_to_a_guest_at_its_seed(make_node, old):
    """Even an open node refuses, since it may get a password later."""
    guest = make_node()
    start_as_guest(guest, old_server(LATEST) if old else SERVER).wait_ready()
    owner = make_node().start()
    owner.call("SET", "key", "value")
    owner.stop()
    owner.options += seed(guest)
    owner.start(wait=False)
    wait_for(lambda: REFUSAL in owner.log(), "a refusal")
    assert len(guest.call("KULA.NODES")) == 1
    assert guest.call("GET", "key") is None


@ci
@pytest.mark.parametrize("command", [
    "CONFIG SET requirepass another-password",
    "ACL SETUSER default off",
    "ACL SETUSER default -@admin",
    "ACL SETUSER default resetkeys ~public:*",
    "ACL SETUSER default >own-password",
])
def test_a_password_that_lost_its_rights_admits_no_guest(make_node, command):
    owner = as_app(make_node(*PASSWORD, *APP)).start()
    owner.call(*command.split())
    expect_refusal(owner, start_as_guest(make_node(*PASSWORD, *seed(owner))))


@ci
def test_a_password_does_not_replace_a_certificate(make_node, authority):
    owner = as_app(authority.secure(
        make_node(*PASSWORD, *APP, "--tls-auth-clients", "no"))).start()
    owner.call("CONFIG", "SET", "tls-auth-clients", "yes")
    expect_refusal(owner, start_as_guest(make_node(*PASSWORD, *seed(owner))))


@ci
@pytest.mark.parametrize("options", [
    ["--rename-command", "FLUSHALL", ""],
    ["--port", 0, "--unixsocket", "socket", "--unixsocketperm", 700],
], ids=["rename-command", "unixsocket"])
def test_a_password_does_not_replace_other_protection(make_node, options):
    owner = make_node(*PASSWORD, *options)
    owner.options += ["--bus-port", owner.bus_port]
    owner.start(wait=False)
    start_as_guest(make_node(*PASSWORD, *seed(owner)))
    wait_for(lambda: REFUSAL in owner.log(), "a refusal")


@ci
@pytest.mark.parametrize("key", [PASSWORD, ("--ring-secret", "s" * 16)],
                         ids=["password", "secret"])
def test_a_guest_joins_with_a_key_and_stays_a_member(make_node, key):
    owner = as_app(make_node(*key, *APP)).start()
    owner.call("SET", "key", "value")
    guest = start_as_guest(as_app(make_node(*key, *APP, *seed(owner))))
    assert wait_for(lambda: guest.call("GET", "key")) == "value"
    owner.call("ACL", "SETUSER", "default", "off")
    guest.stop()
    start_as_guest(guest)
    wait_for(lambda: guest.call("SET", "key", "new"))
    assert owner.call("GET", "key") == "new"


@full
def test_an_open_ring_of_two_accounts_upgrades_and_rolls_back(make_ring):
    old, ring = old_server(LATEST), make_ring(3, "--appendonly", "yes")

    def start(node, server):
        if node is ring[1]:
            start_as_guest(node, server)
        else:
            node.server = server
            node.start(wait=False)

    def roll(server):
        for node in ring:
            node.stop()
            start(node, server)
            ring.wait_healthy(TIMEOUT)
            node.call("INCR", "restarts")

    for node in ring:
        start(node, old)
    ring.wait_healthy()
    for server in SERVER, old, SERVER:
        roll(server)
    finalize(ring)
    assert [node.call("GET", "restarts") for node in ring] == ["9"] * 3
    assert not any("wrong secret" in node.log() for node in ring)
