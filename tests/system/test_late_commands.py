"""Commands that run long after they were sent."""

import os
import socket
import time

import pytest

from harness import TIMEOUT, wait_for


def connect(node):
    sock = socket.create_connection((node.host, node.port), TIMEOUT)
    sock.sendall(b"PING\r\n")
    assert sock.recv(100) == b"+PONG\r\n"
    return sock


def send_and_close(node, request):
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        sock.sendall(request)


@pytest.mark.parametrize("loop", ["", "epoll"])
def test_a_resumed_node_drops_abandoned_commands(start_node, monkeypatch, loop):
    monkeypatch.setenv("KULA_LOOP", loop)
    node = start_node("--io-threads", 2)
    patient, *impatient = (connect(node) for _ in range(20))
    node.pause()
    os.waitpid(node.process.pid, os.WUNTRACED)
    patient.sendall(b"INCR patient\r\n")
    for sock in impatient:
        sock.sendall(b"INCR abandoned\r\n")
        sock.close()
    send_and_close(node, b"INCR unaccepted\r\n")
    time.sleep(1.2)
    node.resume()
    with patient:
        assert patient.recv(100) == b":1\r\n"
    send_and_close(node, b"INCR later\r\n")
    wait_for(lambda: node.call("GET", "later"))
    wait_for(lambda: node.info("clients")["connected_clients"] == 1)
    assert sorted(node.call("KEYS", "*")) == ["later", "patient"]
