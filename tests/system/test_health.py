"""What kula-ctl status and a proxy's health check say about a node."""

import contextlib
import csv
import shutil
import signal
import socket
import subprocess

import pytest
import redis

from harness import TIMEOUT, free_port, pairs, wait_for

HAPROXY = shutil.which("haproxy") or shutil.which("/usr/sbin/haproxy")
HAPROXY_CONFIG = r"""
global
    maxconn 100
    stats socket ipv4@127.0.0.1:{stats_port}
listen cache
    mode tcp
    bind 127.0.0.1:{port}
    timeout connect 90s
    timeout client 90s
    timeout server 90s
    option tcp-check
    tcp-check send PING\r\n
    tcp-check expect string +PONG
    tcp-check send info\ replication\r\n
    tcp-check expect string role:master
    default-server check inter 300ms rise 1 fall 2
"""


@contextlib.contextmanager
def haproxy(ring, path):
    """Yield the proxy's port and a function that lists its servers' states."""
    port, stats_port = free_port(), free_port()
    path.write_text(
        HAPROXY_CONFIG.format(port=port, stats_port=stats_port) + "".join(
            f"    server n{n.port} {n.host}:{n.port}\n" for n in ring))

    def states():
        with socket.create_connection(("127.0.0.1", stats_port)) as stats:
            stats.sendall(b"show stat -1 4 -1\n")
            return [row["status"] for row in csv.DictReader(stats.makefile())]

    with subprocess.Popen([HAPROXY, "-db", "-f", path]) as process:
        try:
            yield port, states
        finally:
            process.kill()


@pytest.mark.ci
@pytest.mark.skipif(not HAPROXY, reason="haproxy is not installed")
def test_haproxy_avoids_an_isolated_node(start_ring, tmp_path):
    ring = start_ring(3, relay=True)
    with haproxy(ring, tmp_path / "haproxy.cfg") as (port, states):
        ring.partition([ring[0]])
        wait_for(lambda: ring[0].info()["role"] == "unavailable")
        wait_for(lambda: states() == ["DOWN", "UP", "UP"])
        assert ring[0].call("PING")
        for _ in range(6):
            with redis.Redis("127.0.0.1", port) as client:
                assert wait_for(client.info)["tcp_port"] != ring[0].port
                wait_for(lambda: client.set("key", "value"))
        ring.heal()
        wait_for(lambda: states() == ["UP"] * 3)


@pytest.mark.ci
def test_role_follows_the_quorums(start_ring):
    node, other = start_ring(2)
    other.kill()
    wait_for(lambda: node.info()["role"] == "unavailable")
    node.here("CONFIG", "SET", "write-quorum", 1)
    wait_for(lambda: node.info()["role"] == "master")
    wait_for(lambda: node.call("SET", "key", "value"))


def test_not_healthy_while_only_gossip_gets_through(make_ring):
    ring = make_ring(2, "--io-threads", 4, "--bind", "127.0.0.1", "127.0.0.9",
                     "--announce-address", "127.0.0.9")
    for node in ring:
        node.start(wait=False)

    def is_settled(node):
        status = pairs(node.call("KULA.STATUS"))
        return status["copies_least"] == 2 and not status["unsettled"]

    wait_for(lambda: all(map(is_settled, ring)))
    status = ring[0].ctl("status", "--timeout", TIMEOUT)
    assert status.returncode == 1
    assert "(bus address 127.0.0.9 port" in status.stdout
    assert "bus-bind does not include" in ring[0].log()


def test_status_names_a_frozen_node(start_node):
    node = start_node()
    node.process.send_signal(signal.SIGSTOP)
    try:
        done = node.ctl("--timeout", "0.2", "status")
    finally:
        node.process.send_signal(signal.SIGCONT)
    assert done.returncode == 5
    assert f":{node.port}: KULA.STATUS: no answer in time" in done.stderr
    assert "-h and -p to choose another node" in done.stderr
