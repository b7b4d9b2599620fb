"""A request or reply over a limit gets an error that the client can read."""

import os
import socket

import pytest
import redis

from harness import TIMEOUT, wait_for

pytestmark = pytest.mark.sanitize
# Far more than socket buffers hold: the client is still sending at the error.
LARGE = 24 << 20


@pytest.mark.parametrize("loop", [{}, {"KULA_LOOP": "epoll"}])
@pytest.mark.parametrize("option, error", [
    ("--client-query-buffer-limit 1mb", "client-query-buffer-limit"),
    ("--proto-max-bulk-len 1mb", "invalid bulk length"),
])
def test_large_request(make_node, loop, option, error):
    node = make_node(option).start(env={**os.environ, **loop})
    with pytest.raises(redis.ResponseError, match=error):
        node.call("SET", "key", bytes(LARGE))
    assert node.call("GET", "key") is None
    wait_for(lambda: node.info("clients")["connected_clients"] == 1)


@pytest.mark.ci
def test_earlier_replies_arrive_and_later_commands_do_not_run(start_ring):
    node = start_ring(3, "--client-query-buffer-limit 1mb")[0]
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        sock.sendall(b"INCR n\r\n" * 50)
        sock.sendall(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % LARGE)
        sock.sendall(b"INCR n\r\n" * (LARGE // 8) + b"\r\nINCR n\r\n")
        *replies, error = sock.makefile().read().splitlines()
    assert replies == [f":{i + 1}" for i in range(50)]
    assert error.startswith("-ERR the request is larger")
    assert node.call("GET", "n") == "50"


@pytest.mark.ci
@pytest.mark.parametrize("loop", ["", "epoll"])
def test_commands_of_a_client_that_reads_no_reply_run(start_ring, monkeypatch,
                                                      loop):
    monkeypatch.setenv("KULA_LOOP", loop)
    ring = start_ring(3)
    for index, node in enumerate(ring):
        with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
            sock.sendall(b"INCR n%d\r\n" % index * 1000)
        wait_for(lambda node=node, key=f"n{index}":
                 node.call("GET", key) == "1000", "all increments")
        wait_for(lambda node=node:
                 node.info("clients")["connected_clients"] == 1)


@pytest.mark.full
def test_a_lost_connection_does_not_wait_for_ever(start_ring):
    node = start_ring(3, "--enable-debug-command yes")[0]
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        sock.sendall(b"INCR n\r\n" * 1000 + b"DEBUG SLEEP 999\r\nPING\r\n")
    wait_for(lambda: node.call("GET", "n") == "1000", "all increments")
    wait_for(lambda: node.info("clients")["connected_clients"] == 1)


@pytest.mark.parametrize("size", [1, pytest.param(4, marks=pytest.mark.full)])
def test_large_reply(start_ring, size):
    ring = start_ring(size, "--client-output-buffer-limit normal 1mb 0 0")
    keys = [f"key{i}" for i in range(10)]
    ring[0].client().mset(dict.fromkeys(keys, "x" * 100_000))
    for node in ring:
        client = node.client()
        for wanted in (keys * 20, keys[:1] * 200):
            batch = client.pipeline(transaction=False)
            batch.strlen("key1").mget(wanted).strlen("key2")
            before, error, after = batch.execute(raise_on_error=False)
            assert before == after == 100_000
            assert str(error).startswith("the reply is larger")
        with pytest.raises(redis.ResponseError, match="^UNCERTAIN"):
            client.pipeline().incr("{key0}n").mget(keys[:1] * 200).execute()
    assert ring[0].call("GET", "{key0}n") == str(size)


@pytest.mark.parametrize("threads", [1, 2])
def test_large_client_list(start_node, threads):
    node = start_node("--client-output-buffer-limit normal 10kb 0 0",
                      "--io-threads", threads)
    clients = [node.client(client_name="n" * 8000) for _ in range(4)]
    with pytest.raises(redis.ResponseError, match="reply is larger"):
        clients[0].client_list()


@pytest.mark.full
@pytest.mark.parametrize("size", [1, 3])
def test_pipeline_that_fills_both_buffers(start_ring, size):
    node = start_ring(size, "--client-query-buffer-limit 1mb")[0]
    request = b"SET key %b GET\r\n" % (b"x" * 50_000)
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        sock.sendall(request * 2000)
        last = sock.makefile().read().splitlines()[-1]
    assert last.startswith("-ERR the pipeline is too large")


@pytest.mark.ci
@pytest.mark.parametrize("size", [
    1, pytest.param(4, marks=[pytest.mark.full, pytest.mark.alone])])
def test_the_defaults_allow_large_requests_and_replies(start_ring, size):
    client = start_ring(size)[0].client()
    events = ["e" * 1_000_000] * 110
    assert client.rpush("events", *events) == len(events)
    drain = client.pipeline().lrange("events", 0, -1).delete("events")
    assert drain.execute() == [events, 1]


@pytest.mark.ci
def test_more_than_a_million_arguments(start_node):
    node, count = start_node(), 1_100_000
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        sock.sendall(b"*%d\r\n$6\r\nEXISTS\r\n" % (count + 1)
                     + b"$1\r\nk\r\n" * count)
        assert sock.recv(100) == b":0\r\n"


@pytest.mark.release
def test_the_defaults_allow_a_large_unread_pipeline(start_node):
    node = start_node("--io-threads", 1, "--maxmemory", "4gb")
    value = b"x" * 100_000
    with socket.create_connection((node.host, node.port), TIMEOUT) as sock:
        for _ in range(2000):
            sock.sendall(b"*2\r\n$4\r\nECHO\r\n$100000\r\n%b\r\n" % value)
        sock.sendall(b"QUIT\r\n")
        assert sum(1 for _ in sock.makefile("rb")) == 4001
