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


def read_all(sock):
    with sock, sock.makefile() as replies:
        return replies.read().splitlines()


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


LOCKS = [b"SET {a}%d 1 PX 900000\r\n",
         b"MULTI\r\nSET {a}%d 1 PX 900000\r\nEXEC\r\n",
         b"EVAL \"redis.call('SET',KEYS[1],1,'PX',900000)\" 1 {a}%d\r\n"]


@pytest.mark.parametrize("size, threads", [
    (1, 1), (1, 4), pytest.param(3, 2, marks=pytest.mark.full)])
def test_a_ttl_counts_from_after_the_wait(start_ring, size, threads):
    ring = start_ring(size, "--io-threads", threads)
    for node in ring:
        client = node.client()
        client.delete("{a}0", "{a}1", "{a}2")
        client.set("{a}text", "x" * 6000)
        slow, *others = (connect(node) for _ in range(1 + len(LOCKS)))
        node.pause()  # so that all requests arrive together
        os.waitpid(node.process.pid, os.WUNTRACED)
        slow.sendall(b"MULTI\r\nSET {a}began 1 PX 900000\r\n"
                     b"LCS {a}text {a}text LEN\r\nEXISTS {a}0\r\n"
                     b"EXISTS {a}1\r\nEXISTS {a}2\r\nEXEC\r\nQUIT\r\n")
        for index, sock in enumerate(others):
            sock.sendall(LOCKS[index] % index + b"QUIT\r\n")
        node.resume()
        existed = read_all(slow)[-4:-1]
        began = client.execute_command("PEXPIRETIME", "{a}began")
        for index, sock in enumerate(others):
            read_all(sock)
            expiry = client.execute_command("PEXPIRETIME", f"{{a}}{index}")
            # No machine fills the 36 million cells of that LCS in 5 ms.
            assert existed[index] == ":1" or expiry > began + 5
