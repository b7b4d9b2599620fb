"""All clients together stay within the container of a full cache."""

import contextlib
import os
import resource
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wait_for
from resident import peak
from resp import Client, command
from test_container_memory import CACHE, MIB, confine, fill

LIMIT = 256 * MIB
VALUE = os.urandom(900_000)
SIZES = pytest.mark.parametrize("size", [1, 3])
pytestmark = pytest.mark.full


@pytest.fixture
def cache(measured_ring, size):
    ring = measured_ring(size, *CACHE)
    for node in ring:
        confine(node, LIMIT)
    fill(ring.start()[0], LIMIT)
    assert total(ring, "evicted_keys") > 0
    return ring


@pytest.fixture
def connect():
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with contextlib.ExitStack() as stack:
        yield lambda ring, count, **options: [
            stack.enter_context(Client(ring[i % len(ring)].connect(**options)))
            for i in range(count)]


def total(ring, field):
    return sum(node.info("stats")[field] for node in ring)


@SIZES
def test_a_thousand_normal_clients_never_meet_the_budget(cache, connect):
    clients = connect([cache[0]], 1000)
    for size in 100, 2000, 20_000, 100, 8000:
        value = VALUE[:size]
        for key, client in enumerate(clients):
            client.sock.sendall(command("SET", f"k{key}", value) +
                                command("GET", f"k{key}"))
        for client in clients:
            assert (client.reply(), client.reply()) == ("+OK", value)
    assert total(cache, "evicted_clients") == 0
    assert total(cache, "client_budget_pauses") == 0
    assert max(map(peak, cache)) < LIMIT


@SIZES
def test_stuck_subscribers_are_closed(cache, connect):
    for client in connect([cache[0]], 10, receive_room=4096):
        client("SUBSCRIBE", "news")
    publisher, reader = connect([cache[0]], 2)
    reader("SUBSCRIBE", "news")
    for _ in range(100):
        publisher.many([("PUBLISH", "news", VALUE[:10_000])] * 30)
        assert all(reader.reply()[2] == VALUE[:10_000] for _ in range(30))
    assert total(cache, "evicted_clients") > 0
    assert max(map(peak, cache)) < LIMIT


@SIZES
@pytest.mark.alone  # the first client's reply may be the last one
def test_many_large_requests_all_finish(cache, connect):
    clients = connect(cache, 300)
    request = command("HSET", "hash", "field", VALUE)
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(lambda client: client.sock.sendall(request), clients))
    assert {client.reply() for client in clients} <= {":0", ":1"}
    assert total(cache, "evicted_clients") == 0
    assert max(map(peak, cache)) < LIMIT


@SIZES
def test_half_sent_requests_wait_and_the_oldest_finishes(cache, connect):
    clients, request = connect([cache[0]], 200), command("SET", "key", VALUE)
    for client in clients:
        client.sock.sendall(request[:-1000])
    wait_for(lambda: total(cache, "evicted_clients"))
    assert cache[0].call("SET", "small", 1)
    clients[0].sock.sendall(request[-1000:])
    assert clients[0].reply() == "+OK"
    assert max(map(peak, cache)) < LIMIT


@SIZES
def test_unread_replies_wait(cache, connect):
    admin, = connect(cache, 1)
    assert admin("RPUSH", "list", *[VALUE[:9000]] * 100) == ":100"
    for client in connect(cache, 300, receive_room=4096):
        client.sock.sendall(command("LRANGE", "list", 0, -1) * 8)
    wait_for(lambda: total(cache, "evicted_clients"))
    assert admin("LLEN", "list") == ":100"
    assert max(map(peak, cache)) < LIMIT


@pytest.mark.parametrize("reads", [
    [("LRANGE", "list", 0, -1)], [("GET", "text")],
    [("MULTI",), ("LRANGE", "list", 0, -1), ("EXEC",)]],
    ids=["list", "string", "transaction"])
def test_a_ring_makes_no_replies_beyond_the_budget(start_ring, connect, reads):
    """No container is full here, so only the budget holds the reads back."""
    ring = start_ring(3, "--maxmemory", "200mb", "--maxmemory-clients", "8mb")
    node = ring[0]
    node.call("RPUSH", "list", *[VALUE[:9000]] * 100)
    node.call("SET", "text", VALUE)
    before = node.info()["used_memory_peak"]
    for client in connect([node], 100, receive_room=4096):
        client.sock.sendall(b"".join(command(*read) for read in reads) * 8)
    wait_for(lambda: total(ring, "evicted_clients") >= 20)
    assert node.info()["used_memory_peak"] - before < 48 * MIB
    # A read that waits for its turn does not run again and again.
    assert node.info()["keyspace_hits"] < 3 * 100 * 8


def test_a_node_without_a_copy_keeps_no_replies_beyond_the_budget(start_ring,
                                                                  connect):
    ring = start_ring(6, "--maxmemory", "200mb", "--maxmemory-clients", "8mb")
    ring[0].call("SET", "text", VALUE)
    node = min(ring, key=lambda one: one.info()["used_memory_dataset"])
    assert node.info()["used_memory_dataset"] < len(VALUE)
    before = node.info()["used_memory_peak"]
    for client in connect([node], 100, receive_room=4096):
        client.sock.sendall(command("GET", "text") * 8)
    wait_for(lambda: total(ring, "evicted_clients") >= 20)
    assert node.info()["used_memory_peak"] - before < 48 * MIB
    reader, = connect([node], 1)
    assert reader.many([("GET", "text")] * 8) == [VALUE] * 8


PARTS = [f"part{i}" for i in range(8)]


@pytest.mark.alone  # on a busy machine, windows overlap more
@pytest.mark.parametrize("commands, is_known", [
    ([("MGET", *PARTS)] * 8, False),
    ([("MGET", *PARTS)] * 8, True),
    ([("MULTI",), *[("GET", key) for key in PARTS], ("EXEC",)] * 8, False),
    (sum(([("INCR", "n"), ("GET", key)] for key in PARTS * 8), []), False),
    ([("GET", f"page{i % 8}") for i in range(300)], False)],
    ids=["mget", "known", "transaction", "mixed", "pages"])
def test_replies_from_several_sets_wait_for_the_budget(start_ring, connect,
                                                       commands, is_known):
    """A node learns from a connection's replies how large the next will be."""
    ring = start_ring(6, "--maxmemory", "200mb", "--maxmemory-clients", "8mb")
    node = ring[0]
    for i, key in enumerate(PARTS):
        node.call("MSET", key, VALUE[:110_000], f"page{i}", VALUE[:24_000])
    clients = connect([node], 300, receive_room=4096)
    for client in clients if is_known else []:
        client(*commands[0])
    before = node.info()["used_memory_peak"]
    for client in clients:
        client.sock.sendall(b"".join(command(*one) for one in commands))
    wait_for(lambda: total(ring, "evicted_clients") >= 20)
    assert node.info()["used_memory_peak"] - before < 256 * MIB  # of 2 GB
    for client in clients:
        client.sock.close()
    reader, = connect([node], 1)
    assert reader.many([("MGET", *PARTS)] * 4) == [[VALUE[:110_000]] * 8] * 4


@pytest.mark.alone  # it logs gigabytes
@pytest.mark.parametrize("writes", [
    [("MULTI",), ("INCR", "count"), ("GET", "text"), ("EXEC",)],
    [("INCR", "count"), ("GETEX", "text", "EX", 1000)],
    [("INCR", "count"),
     ("EVAL", "return redis.call('GETEX', KEYS[1], 'EX', 1000)", 1, "text")]],
    ids=["transaction", "getex", "script"])
def test_a_window_makes_few_large_replies_at_once(start_ring, connect, writes):
    """New connections, so no node knows yet how large their replies are."""
    ring = start_ring(6, "--maxmemory", "200mb")
    ring[0].call("SET", "text", VALUE)
    before = max(node.info()["used_memory_peak"] for node in ring)

    def count_values(client):
        replies = client.many(writes * 4)[len(writes) - 1::len(writes)]
        return sum(VALUE in (reply, reply[-1]) for reply in replies)

    with ThreadPoolExecutor(100) as pool:
        assert sum(pool.map(count_values, connect([ring[0]], 100))) == 400
    assert ring[0].call("INCR", "count") == 401
    assert ring[0].info()["window_commands"] > 0
    assert max(node.info()["used_memory_peak"]
               for node in ring) - before < 160 * MIB


def test_a_small_node_makes_fewer_replies_in_a_window(start_ring, connect):
    writes = [("INCR", "count"), ("GETEX", "text", "EX", 1000)] * 40
    ring = start_ring(6, "--maxmemory", "100mb")
    client, = connect(ring, 1)
    client("SET", "text", VALUE)
    others = [("INCR", f"count{i}") for i in range(20)]
    assert client.many(others + writes)[21::2] == [VALUE] * 40
    assert ring[0].info()["windows"] >= 20  # a piece takes two values


def test_a_window_takes_scripts_by_the_size_of_their_replies(start_ring,
                                                             connect):
    ring = start_ring(6, "--maxmemory", "100mb")
    client, = connect(ring, 1)
    client("MSET", "text", VALUE, "{text}small", "a")
    others = [("INCR", f"count{i}") for i in range(20)]

    def count_windows(result, reply):
        script = f"return {result}redis.call('GETEX', KEYS[1], 'EX', 1000)"
        writes = [("INCR", "count"), ("EVAL", script, 1, "text")] * 40
        client.many(others + [("EVAL", script, 1, "{text}small")] * 200)
        before = ring[0].info()["windows"]
        assert client.many(others + writes)[21::2] == [reply] * 40
        return ring[0].info()["windows"] - before

    assert count_windows("", VALUE) >= 20
    assert 0 < count_windows("#", f":{len(VALUE)}") < 15


def test_a_bundle_that_fits_no_window_leaves_them(start_ring, connect):
    ring = start_ring(6, "--maxmemory", "100mb")
    client, = connect(ring, 1)
    streams = [f"stream{i}" for i in range(300)]
    client.many([("XADD", name, "1-1", "field", VALUE[:25_000])
                 for name in streams])
    before = ring[0].info()["windows"]
    assert client("XREAD", "STREAMS", *streams, *[0] * 300) == [
        [name.encode(), [[b"1-1", [b"field", VALUE[:25_000]]]]]
        for name in streams]
    assert 0 < ring[0].info()["windows"] - before < 10


def test_a_transaction_that_fits_no_window_leaves_them(start_ring, connect):
    ring = start_ring(6)
    client, = connect(ring, 1)
    client("SET", "text", VALUE)
    counts = [("INCR", f"count{i}") for i in range(20)]
    replies = client.many([*counts, ("MULTI",), *counts, *[("GET", "text")] * 8,
                           ("EXEC",)])
    assert replies[-1] == [":2"] * 20 + [VALUE] * 8
    assert ring[0].info()["window_fallbacks"] == 1
    assert ring[0].info()["windows"] < 10


@pytest.mark.parametrize("size", [3, 6])
def test_a_rings_readers_take_turns_at_a_used_up_budget(start_ring, connect,
                                                        size):
    node = start_ring(size, "--maxmemory-clients", "10mb")[0]
    holder, *readers = connect([node], 9)
    holder("RPUSH", "list", VALUE)
    for key in PARTS:
        holder("SET", key, VALUE[:20_000])
    assert holder.many([("CLIENT", "NO-EVICT", "on"), ("MULTI",),
                        ("SET", "key", VALUE * 19)])[-1] == "+QUEUED"
    reads = [("LRANGE", "list", 0, -1), ("LLEN", "list")] * 4
    with ThreadPoolExecutor(len(readers)) as pool:
        for replies in pool.map(lambda reader: reader.many(reads), readers):
            assert replies == [[VALUE], ":1"] * 4
        # The node keeps +QUEUED back for EXEC, which must not wait for that.
        for read, reply in [(reads[0], [VALUE]),
                            (("MGET", *PARTS), [VALUE[:20_000]] * 8)] * 2:
            commands = [("MULTI",), read, ("EXEC",)]
            assert list(pool.map(Client.many, readers, [commands] * 8)) == [
                ["+OK", "+QUEUED", [reply]]] * 8
    assert total([node], "client_budget_pauses") > 0


@SIZES
def test_the_copies_of_a_large_reply_fit(cache, connect):
    client, = connect(cache, 1)
    client("HSET", "hash", "field", VALUE[:10_000])
    for count in 4000, 2000, 1500, 1000, 500:
        reply = client.many([("MULTI",), *[("HGETALL", "hash")] * count,
                             ("EXEC",)])[-1]
        assert len(reply) == count or count > 500 and "larger than" in reply
    assert max(map(peak, cache)) < LIMIT


@SIZES
def test_a_lone_pipeline_is_sent_whole_before_any_read(cache, connect):
    client, = connect(cache, 1)
    pair = [("SET", "page", VALUE[:50_000]), ("GET", "page")]
    assert client.many(pair * 300, 600) == ["+OK", VALUE[:50_000]] * 300
    assert total(cache, "evicted_clients") == 0


@pytest.mark.parametrize("budget", ["16mb", "10mb"], ids=["tight", "urgent"])
def test_a_slow_but_steady_reader_is_not_closed(make_node, connect, budget):
    """The kernel reports a large socket buffer as writable only once a third of
    it is free, which takes this reader longer than the budget waits."""
    node = make_node("--maxmemory-clients", budget).start()
    holder, reader = connect([node], 2, receive_room=200_000)
    holder("RPUSH", "list", VALUE)
    assert holder.many([("CLIENT", "NO-EVICT", "on"), ("MULTI",),
                        ("SET", "key", VALUE * 19)])[-1] == "+QUEUED"
    reader.sock.sendall(command("LRANGE", "list", 0, -1) * 20)
    received = b""
    for _ in range(60):
        received += reader.file.read(25_000)
        time.sleep(0.1)
    expected = command(VALUE) * 20
    received += reader.file.read(len(expected) - len(received))
    assert total([node], "evicted_clients") == 0
    assert received == expected
