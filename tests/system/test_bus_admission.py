"""Without a ring secret, another account cannot use the bus to avoid a login.

The "guest" nodes here run under a second account."""

import os
import socket
import subprocess
import sys

import pytest

from harness import SERVER, TIMEOUT, run, wait_for
from releases import LATEST, finalize, old_server

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
ci, full = pytest.mark.ci, pytest.mark.full
GUEST = 10001
PASSWORD = "--requirepass", "a-long-password"
SECRET = "--ring-secret", "s" * 16
APP = "--user", "app", "on", ">app", "~*", "&*", "+@all"
REFUSAL = "it runs under another account"
PROXY = """
import select, socket, sys
listener = socket.socket(fileno=0)
while True:
    with listener.accept()[0] as near, socket.create_connection(
            ("127.0.0.1", int(sys.argv[1]))) as far:
        while True:
            end = select.select([near, far], [], [])[0][0]
            if not (data := end.recv(4096)):
                break
            (far if end is near else near).sendall(data)
"""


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
def test_a_password_admits_no_guest(make_node):
    """Its proof would let any account guess the password offline."""
    owner = as_app(make_node(*PASSWORD, *APP)).start()
    expect_refusal(owner, start_as_guest(make_node(*PASSWORD, *seed(owner))))


@ci
def test_a_guest_joins_with_the_secret_and_stays_a_member(make_node):
    owner = make_node(*SECRET).start()
    owner.call("SET", "key", "value")
    guest = start_as_guest(make_node(*SECRET, *seed(owner)))
    assert wait_for(lambda: guest.call("GET", "key")) == "value"
    guest.stop()
    start_as_guest(guest)
    wait_for(lambda: guest.call("SET", "key", "new"))
    assert owner.call("GET", "key") == "new"


@ci
@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_guests_proxy_gets_no_link_despite_a_secret(make_node, host):
    options = *SECRET, "--announce-address", host
    owner = make_node(*options).start()
    with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(
            [sys.executable, "-c", PROXY, str(owner.bus_port)], cwd="/",
            stdin=listener, user=GUEST) as proxy:
        try:
            other = make_node(*options, "--ring-seeds",
                              f"127.0.0.1:{listener.getsockname()[1]}")
            other.start(wait=False)
            wait_for(lambda: "a proxy under another account" in other.log())
            assert len(owner.call("KULA.NODES")) == 1
        finally:
            proxy.kill()


@full
@pytest.mark.parametrize("key", [(), PASSWORD, SECRET],
                         ids=["open", "password", "secret"])
def test_a_ring_of_two_accounts_upgrades_and_rolls_back(make_ring, key):
    old, ring = old_server(LATEST), make_ring(3, "--appendonly", "yes", *key)
    for node in ring if key == PASSWORD else []:
        node.client_options.update(password=PASSWORD[1])
        node.ctl_options += ["-a", PASSWORD[1]]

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
