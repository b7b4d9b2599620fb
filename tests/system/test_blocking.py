"""Blocking commands with redis-py, across worker threads and ring nodes."""

import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import wait_for

QUEUES = [f"queue:{name}" for name in "abcdefgh"]


@pytest.fixture
def threads():
    pool = ThreadPoolExecutor(16)
    yield pool
    pool.shutdown(wait=False)


def wait_blocked(nodes, count):
    wait_for(lambda: count == sum(node.info("clients")["blocked_clients"]
                                  for node in nodes), f"{count} blocked")


def check_order(nodes, threads):
    results = []
    for index in range(8):
        client = nodes[index % len(nodes)].client()
        results.append(threads.submit(client.blpop, "line"))
        wait_blocked(nodes, index + 1)
    nodes[0].call("RPUSH", "line", *range(8))
    assert [result.result()[1] for result in results] == list("01234567")


def check_disconnection(nodes):
    """The second client sends more input than the server reads ahead."""
    for pipelined in b"", b"PING\r\n" * 45000:
        with socket.create_connection((nodes[0].host, nodes[0].port)) as gone:
            gone.sendall(b"BLPOP left 0\r\n")
            wait_blocked(nodes, 1)
            gone.sendall(pipelined)
            if pipelined:
                gone.shutdown(socket.SHUT_WR)
                wait_blocked(nodes, 0)
        nodes[-1].call("RPUSH", "left", "job")
        wait_blocked(nodes, 0)
        assert nodes[-1].call("LPOP", "left") == "job"


def check_unblock(node, threads):
    for reason in "TIMEOUT", "ERROR":
        client = node.client()
        number = client.client_id()
        result = threads.submit(client.brpop, QUEUES)
        wait_blocked([node], 1)
        assert node.client().client_list(client_id=[str(number)])[0][
            "flags"] == "b"
        assert node.call("CLIENT", "UNBLOCK", number, reason) == 1
        if reason == "TIMEOUT":
            assert result.result() is None
        else:
            assert "UNBLOCKED" in str(result.exception())
        assert client.blpop(QUEUES, 0.01) is None


def check_job_queue(nodes, threads):
    """Workers poll several queues by priority, as Sidekiq and Celery do."""
    def work(client):
        done = []
        while (job := client.brpop(QUEUES)[1]) != "stop":
            done.append(int(job))
        return done

    workers = [threads.submit(work, nodes[index % len(nodes)].client())
               for index in range(10)]
    producer = nodes[-1].client()
    for job in range(400):
        producer.lpush(QUEUES[job % len(QUEUES)], job)
    wait_for(lambda: not producer.exists(*QUEUES), "empty queues")
    producer.lpush(QUEUES[-1], *["stop"] * len(workers))
    assert sorted(sum((w.result() for w in workers), [])) == list(range(400))


def check_consumer_group(nodes, threads):
    streams = QUEUES[:4]

    def work(client, name):
        done = []
        while True:
            for stream, entries in client.xreadgroup(
                    "g", name, dict.fromkeys(streams, ">"), 1, block=0):
                (entry, fields), = entries
                assert client.xack(stream, "g", entry) == 1
                if fields["job"] == "stop":
                    return done
                done.append(int(fields["job"]))

    producer = nodes[0].client()
    for stream in streams:
        producer.xgroup_create(stream, "g", "$", mkstream=True)
    workers = [threads.submit(work, nodes[index % len(nodes)].client(), index)
               for index in range(5)]
    tail = threads.submit(nodes[-1].client().xread, {streams[0]: "$"}, 1, 0)
    wait_blocked(nodes, 6)
    for job in range(200):
        producer.xadd(streams[job % len(streams)], {"job": job})
    for _ in workers:
        producer.xadd(streams[-1], {"job": "stop"})
    assert sorted(sum((w.result() for w in workers), [])) == list(range(200))
    assert tail.result()[0][1][0][1] == {"job": "0"}
    assert [producer.xpending(s, "g")["pending"] for s in streams] == [0] * 4
    producer.delete(*streams)


def check_all(nodes, threads):
    check_order(nodes, threads)
    check_disconnection(nodes)
    check_unblock(nodes[0], threads)
    check_job_queue(nodes, threads)
    check_consumer_group(nodes, threads)


@pytest.mark.sanitize
def test_one_node_with_four_threads(start_node, threads):
    check_all([start_node("--io-threads", 4)], threads)


@pytest.mark.ci
def test_five_nodes_and_a_failover(start_ring, threads):
    ring = start_ring(5)
    check_all(ring.nodes, threads)

    result = threads.submit(ring[0].client().blpop, "line")
    wait_blocked(ring, 1)
    # The client is registered at the key's primary.
    victim = next((node for node in ring.nodes[1:]
                   if node.info("clients")["total_blocking_keys"]), ring[1])
    victim.kill()
    wait_for(lambda: result.done() or ring[0].call("RPUSH", "line", "job"))
    assert result.result() == ("line", "job")


def test_idle_timeout_and_shutdown(start_node, threads):
    node = start_node("--timeout", 1)
    client = node.client()
    result = threads.submit(client.blpop, "key")
    wait_blocked([node], 1)
    with socket.create_connection((node.host, node.port)) as idle:
        assert idle.recv(1) == b""
    node.call("RPUSH", "key", "job")
    assert result.result() == ("key", "job")

    result = threads.submit(client.blpop, "key")
    wait_blocked([node], 1)
    node.stop()
    assert isinstance(result.exception(), redis.ConnectionError)


@pytest.mark.full
def test_a_popped_element_stays_popped_after_a_crash(start_node, threads):
    node = start_node("--appendonly", "yes", "--appendfsync", "always")
    result = threads.submit(node.client().brpoplpush, "ready", "active")
    wait_blocked([node], 1)
    node.call("LPUSH", "ready", "job")
    assert result.result() == "job"
    node.kill()
    node.start()
    assert node.call("LRANGE", "active", 0, -1) == ["job"]
    assert node.call("EXISTS", "ready") == 0


@pytest.mark.full
def test_a_pop_without_a_quorum_closes_the_connection(start_ring):
    ring = start_ring(3, "--quorum-timeout-ms", 200)
    for node in ring[1:]:
        node.kill()
    with pytest.raises(redis.ConnectionError, match="closed by server"):
        ring[0].call("BRPOP", "jobs", 1)
    ring[0].here("CONFIG", "SET", "quorum-error-disconnect", "none")
    with pytest.raises(redis.ResponseError, match="NOQUORUM|UNCERTAIN"):
        ring[0].call("BRPOP", "jobs", 1)


@pytest.mark.full
def test_a_first_attempt_ends_with_its_connection(start_ring):
    """The attempt waits for a quorum, with another command behind it."""
    ring = start_ring(3, "--quorum-timeout-ms", 5000)
    ring[0].call("RPUSH", "jobs", "job")
    for node in ring[1:]:
        node.kill()
    wait_for(lambda: ring[0].ctl("status").returncode != 0, "the outage")
    with socket.create_connection((ring[0].host, ring[0].port)) as gone:
        gone.sendall(b"BLPOP jobs 0\r\nSET behind 1\r\n")
        wait_for(lambda: any(client["cmd"] == "blpop" for client
                             in ring[0].client().client_list()), "the pop")
        gone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                        struct.pack("ii", 1, 0))
    for node in ring[1:]:
        node.start()
    ring.wait_healthy()
    assert ring[0].call("LRANGE", "jobs", 0, -1) == ["job"]
    assert ring[0].call("GET", "behind") is None
