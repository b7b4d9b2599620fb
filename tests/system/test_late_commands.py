"""Commands that run long after they were sent."""

import contextlib
import os
import socket
import ssl
import time

import pytest

from harness import TIMEOUT, wait_for
from ports import free_port
from production_ring import production_ring


def connect(node):
    sock = socket.create_connection((node.host, node.port), TIMEOUT)
    sock.sendall(b"PING\r\n")
    assert sock.recv(100) == b"+PONG\r\n"
    return sock


def freeze(node):
    node.pause()
    os.waitpid(node.process.pid, os.WUNTRACED)


def read_all(sock):
    with sock, sock.makefile() as replies:
        return replies.read().splitlines()


def send_and_close(node, request):
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        sock.sendall(request)


@pytest.mark.parametrize("loop", ["", "epoll"])
def test_a_single_node_runs_abandoned_commands(start_node, monkeypatch, loop):
    monkeypatch.setenv("KULA_LOOP", loop)
    node = start_node("--io-threads", 2)
    patient, *impatient = (connect(node) for _ in range(20))
    freeze(node)
    patient.sendall(b"INCR patient\r\n")
    for sock in impatient:
        sock.sendall(b"INCR abandoned\r\n")
        sock.close()
    send_and_close(node, b"SET unaccepted 1\r\n")
    time.sleep(0.6)
    node.resume()
    with patient:
        assert patient.recv(100) == b":1\r\n"
    send_and_close(node, b"INCR later\r\n")
    wait_for(lambda: node.call("GET", "later"))
    wait_for(lambda: node.info("clients")["connected_clients"] == 1)
    assert node.call("MGET", "abandoned", "unaccepted") == ["19", "1"]


@pytest.mark.ci
def test_a_frozen_member_loses_no_invalidation(start_ring):
    """Each node has its turn, so that one is frozen as the primary."""
    ring = start_ring(3)
    for index, node in enumerate(ring):
        other, sock = ring[index - 1].client(), connect(node)
        other.delete("count", "jobs")
        other.mset(dict.fromkeys(["stale", "lock", "own", "kept", "last"], 0))
        freeze(node)
        with sock:
            sock.sendall(b"INCR count\r\nRPUSH jobs a\r\nINCR own\r\n"
                         b"UNLINK stale lock own\r\nSET kept 1\r\nDEL last\r\n")
            time.sleep(0.6)
        other.set("lock", "newer")
        node.resume()
        wait_for(lambda: not other.exists("stale"))
        wait_for(lambda: other.exists("count", "jobs") == 2)
        assert other.mget("count", "own", "lock", "kept", "last") == [
            "1", None, "newer", "0", "0"]
        assert node.info("ring")["abandoned_connections"] == 1
        ring.wait_healthy()


@pytest.mark.ci
@pytest.mark.parametrize("behind", [b"", b"GET k\r\nDBSIZE\r\n"])
def test_a_write_that_waits_for_a_quorum_ends_with_its_client(
        start_ring, behind):
    """DBSIZE keeps the write in the session, and the socket is not read."""
    ring = start_ring(3, "--sloppy-after-ms", 60000)
    patient, impatient = connect(ring[0]), connect(ring[0])
    for node in ring[1], ring[2]:
        freeze(node)
    wait_for(lambda: ring[0].info("replication")["role"] != "master")
    patient.sendall(b"INCR patient\r\n")
    with impatient:
        impatient.sendall(behind + b"SET k late\r\nSET later 1\r\n")
    wait_for(lambda: ring[0].info("ring")["abandoned_connections"] == 1)
    for node in ring[1], ring[2]:
        node.resume()
    with patient:
        assert patient.recv(100) == b":1\r\n"
    wait_for(lambda: ring[0].info("clients")["connected_clients"] == 1)
    assert ring[0].call("KEYS", "*") == ["patient"]
    assert ring[0].info("ring")["quorum_wait_ms"] > 0


LOCKS = [b"SET {a}%d 1 PX 900000\r\n",
         b"MULTI\r\nSET {a}%d 1 PX 900000\r\nEXEC\r\n",
         b"EVAL \"redis.call('SET',KEYS[1],1,'PX',900000)\" 1 {a}%d\r\n"]


@pytest.mark.parametrize("threads", [1, 4])
def test_a_ttl_counts_from_after_the_wait(start_node, threads):
    node = start_node("--io-threads", threads)
    slow, *others = (connect(node) for _ in range(1 + len(LOCKS)))
    node.call("SET", "{a}text", "x" * 6000)
    slow.sendall(b"MULTI\r\nSET {a}began 1 PX 900000\r\n"
                 b"LCS {a}text {a}text LEN\r\nEXISTS {a}0\r\n"
                 b"EXISTS {a}1\r\nEXISTS {a}2\r\n")
    wait_for(lambda: slow.recv(100, socket.MSG_PEEK).count(b"QUEUED") == 5)
    if threads == 1:  # so that one turn has all requests
        freeze(node)
    slow.sendall(b"EXEC\r\nQUIT\r\n")
    time.sleep(0.02)
    for index, sock in enumerate(others):
        sock.sendall(LOCKS[index] % index + b"QUIT\r\n")
    node.resume()
    existed = read_all(slow)[-4:-1]
    halfway = (node.call("PEXPIRETIME", "{a}began")
               + node.info()["cmdstat_lcs"]["usec"] / 2000)
    for index, sock in enumerate(others):
        read_all(sock)
        expiry = node.call("PEXPIRETIME", f"{{a}}{index}")
        assert existed[index] == ":1" or expiry > halfway


@pytest.mark.full
def test_late_writes_wait_until_their_node_has_rejoined(make_ring):
    """SELECT keeps the rest in the session, which Sentinel would close."""
    ring = make_ring(3, "--sloppy-after-ms", 60000)
    ring[0].options += ["--sentinel-port", free_port()]
    ring.start()[0].call("SET", "stale", 1)
    with connect(ring[0]) as sock:
        for node in ring:
            freeze(node)
        sock.sendall(b"INCR count\r\nSELECT 0\r\nDEL stale\r\n")
        time.sleep(0.6)
    ring[0].resume()
    time.sleep(2)
    for node in ring[1:]:
        node.resume()
    wait_for(lambda: ring[1].call("MGET", "count", "stale") == ["1", None])


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 3])
def test_long_pipelines_of_deletes_over_tls(tmp_path, count):
    """The first reply resets each connection, before the rest has been read.
    Its closing alert arrives shortly before the node resumes."""
    keys = [[f"{n}:{i:050}" for i in range(700)] for n in range(4)]
    with production_ring(tmp_path, count, {"maxmemory": "64mb"}) as ring:
        other = ring.start()[-1].app()
        other.mset(dict.fromkeys(sum(keys, []), 1))
        connections = [ring[0].app().connection for _ in keys]
        freeze(ring[0])
        for connection, names in zip(connections, keys):
            connection.send_packed_command(connection.pack_commands(
                [*(("DEL", name) for name in names), ("SET", "late", 1)]))
        time.sleep(0.6)
        for connection in connections:
            connection._sock.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                connection._sock.unwrap()
            connection.disconnect()
        time.sleep(0.25)
        ring[0].resume()
        wait_for(lambda: ring[0].info("clients")["connected_clients"] <= 2)
        wait_for(lambda: not other.exists(*sum(keys, [])))
        assert other.exists("late") == (count == 1)
