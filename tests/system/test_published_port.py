"""kula-ctl behind a forwarded port or a load balancer."""

import contextlib
import itertools
import re
import select
import socket
import socketserver
import threading

import pytest

from harness import CTL, TIMEOUT, run, wait_for
from ports import free_port
from redis_peer import contents, fill


@contextlib.contextmanager
def published(*nodes):
    """Yield a port that forwards connections to the nodes in turn."""
    turns = itertools.cycle(nodes)

    class Forward(socketserver.BaseRequestHandler):
        def handle(self):
            node = next(turns)
            with contextlib.suppress(OSError), \
                    socket.create_connection((node.host, node.port)) as inner:
                other = {inner: self.request, self.request: inner}
                while True:
                    end = select.select(other, [], [])[0][0]
                    if not (data := end.recv(65536)):
                        return
                    other[end].sendall(data)

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

    with Server(("127.0.0.1", free_port()), Forward) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


@pytest.fixture
def ring(make_ring):
    """Five nodes that take no clients at their announced address."""
    ring = make_ring(5)
    for node in ring:
        node.host = "127.0.0.2"
        node.options += ["--bus-bind", "127.0.0.1",
                         "--announce-address", "127.0.0.1"]
        node.start(wait=False)
    return ring


@pytest.mark.full
def test_status(ring):
    with published(ring[1]) as port:
        def status(*words):
            return run(CTL, "-p", port, "status", *words)

        result = status("--nodes", 5, f"--wait={TIMEOUT}")
        assert result.returncode == 0, result.stdout
        assert "this is its view" in result.stdout
        # Without forwarding, clients on this host would fail in the same way.
        assert "SILENT" in ring[1].ctl("status").stdout
        ring[4].kill()
        wait_for(lambda: re.match(
            f"NOT HEALTHY: .*:{ring[4].port}. is DOWN", status().stdout))


@pytest.mark.full
def test_published_addresses_lead_to_every_node(make_ring):
    ring = make_ring(2, "--bus-bind", "127.0.0.1", "--announce-address",
                     "127.0.0.1", "--client-announce-address", "127.0.0.1")
    with published(ring[0]) as first, published(ring[1]) as second:
        for node, port in zip(ring, (first, second)):
            node.host = "127.0.0.2"
            node.options += ["--client-announce-port", port]
            node.start(wait=False)
        wait_for(lambda: len(ring[0].call("KULA.NODES")) == 2 and
                 run(CTL, "-p", first, "memory").returncode == 0)
        assert "its view" not in run(CTL, "-p", first, "status").stdout
        assert "does not answer" in ring[0].ctl("memory").stdout


@pytest.mark.full
def test_backup(ring, start_node, tmp_path):
    wait_for(lambda: len(ring[0].call("KULA.NODES")) == 5 and
             ring[0].ctl("ready").returncode == 0)
    ring[0].call("ACL", "SETUSER", "saver", "on", ">secret", "%R~*",
                 "+kula.backup", "+kula.status", "+acl|list", "+function|list",
                 "+client|info", "+sync")
    wait_for(lambda: "saver" in ring[1].call("ACL", "USERS"))
    source, target = start_node(), start_node()
    fill(source, size=6000, field_expiry=True, functions=True)
    expected = contents(source)
    assert source.ctl("export", tmp_path / "all.rdb").returncode == 0
    assert ring[0].ctl("import", tmp_path / "all.rdb").returncode == 0
    with published(ring[1]) as port:
        result = run(CTL, "-p", port, "--user", "saver", "-a", "secret",
                     "backup", tmp_path / "backup", f"--wait={TIMEOUT}")
        assert f"Backed up {len(expected)} keys" in result.stdout, result.stderr
        assert "in the ring's network" in run(CTL, "-p", port, "disk").stderr
    assert target.ctl("restore", tmp_path / "backup").returncode == 0
    assert contents(target) == expected
    assert target.call("FCALL", "answer", 0) == 42
    assert "saver" in target.call("ACL", "USERS")


@pytest.mark.ci
def test_backup_through_a_load_balancer(start_ring, tmp_path):
    ring = start_ring(3)
    ring[0].call("MSET", "a", 1, "b", 2)
    with published(*ring) as port:
        result = run(CTL, "-p", port, "backup", tmp_path, f"--wait={TIMEOUT}")
    assert "Backed up 2 keys" in result.stdout, result.stderr


@pytest.mark.full
def test_a_load_balancer_gives_no_permit_to_another_node(start_ring):
    ring = start_ring(3)
    with published(ring[0], *[ring[1]] * 1000) as port:
        result = run(CTL, "-p", port, "safe-to-stop", "--reserve",
                     f"--wait={TIMEOUT}")
    assert result.returncode == 0, result.stdout + result.stderr
    assert ring[0].ctl("safe-to-stop", "--reserve").returncode == 0
    assert ring[1].ctl("safe-to-stop", "--reserve").returncode != 0


def test_a_change_through_a_load_balancer_reports_its_outcome(start_ring):
    ring = start_ring(3)
    with published(*ring) as port:
        result = run(CTL, "-p", port, "weight", 1, 2, "--yes")
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.full
def test_a_setting_through_a_load_balancer_awaits_every_node(start_ring):
    ring = start_ring(3, relay=True)
    ring.partition([ring[0]])
    with published(*ring) as port:
        result = run(CTL, "-p", port, "config", "set", "maxclients", 999)
    assert "Applied on 1 of 3" in result.stdout, result.stdout + result.stderr
