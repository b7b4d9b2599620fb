"""What a node with a sentinel-port does to applications without a quorum."""

import contextlib
import time

import pytest
import redis

from harness import wait_for
from production_ring import production_ring
from sentinels import Wire, enable_sentinel, master_of


def application(node):
    wire = Wire(node.port)
    wire.call("GET", "key")
    return wire


@pytest.mark.ci
def test_applications_wait_and_are_closed_before_any_refusal(make_ring):
    ring = make_ring(3, "--quorum-timeout-ms", 1000)
    node, *others = enable_sentinel(*ring)
    ring.start()
    busy, idle = application(node), application(node)
    subscriber = Wire(node.sentinel_port)
    subscriber.call("SUBSCRIBE", "+switch-master")
    for other in others:
        other.pause()
    began = time.monotonic()
    busy.socket.sendall(b"INCR count\r\n")
    subscriber.file.read()
    assert master_of(node) is None
    for other in others:
        other.resume()
    try:
        assert (busy.read(), idle.call("GET", "count")) == (1, "1")
    except ConnectionError:
        if time.monotonic() - began < 2.5:  # else the machine made it long
            raise
    ring.wait_healthy()
    requests = b"GET a", b"SETNX b 1", b"BLPOP c 0", b"DEL d\r\nDBSIZE", b""
    wires = [application(node) for _ in requests]
    for other in others:
        other.kill()
    wait_for(lambda: master_of(node) is None)
    for wire, request in zip(wires, requests):
        wire.socket.sendall(request + b"\r\n")
    for wire in wires:
        with contextlib.suppress(ConnectionResetError):
            assert wire.file.read() == b""


@pytest.mark.full
@pytest.mark.parametrize("tls", [False, True])
def test_deletes_outlast_the_close(tmp_path, tls):
    """SELECT keeps the rest in the session, and later input in the socket."""
    directives = {"sloppy-after-ms": 60000, "maxmemory": "64mb"}
    with production_ring(tmp_path, 3, directives, tls=tls) as ring:
        node, *others = ring.start()
        keys = "alone", "first", "stalled", "unread"
        node.app().mset(dict.fromkeys(keys, 1))
        clients = node.app(), node.app()
        lone, piped = (client.connection for client in clients)
        for other in others:
            other.pause()
        wait_for(lambda: node.info("replication")["role"] != "master")
        lone.send_command("DEL", "alone")
        piped.send_packed_command(
            [b"DEL first\r\nSELECT 0\r\nDEL stalled\r\n"])
        time.sleep(0.2)
        piped.send_packed_command([b"DEL unread\r\nSET late 1\r\n"])
        for connection in lone, piped:
            with pytest.raises(redis.ConnectionError):
                connection.read_response()
        for other in others:
            other.resume()
        ring.wait_healthy()
        wait_for(lambda: node.info("ring")["abandoned_connections"] == 1)
        wait_for(lambda: not others[0].app().exists(*keys, "late"))
