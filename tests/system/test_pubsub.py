"""Pub/Sub, keyspace notifications and client tracking with real processes."""

import contextlib
import itertools
import os
import shutil
import socket
import subprocess
import threading

import pytest
import redis

from harness import TIMEOUT, pairs, wait_for

INVALIDATE = "__redis__:invalidate"


def subscribe(node, *channels, pattern=False):
    """Return a redis-py PubSub whose subscriptions are confirmed."""
    pubsub = node.client(single_connection_client=False).pubsub()
    (pubsub.psubscribe if pattern else pubsub.subscribe)(*channels)
    for _ in channels:
        assert receive(pubsub)["type"].endswith("subscribe")
    return pubsub


def receive(pubsub):
    message = pubsub.get_message(timeout=TIMEOUT)
    assert message, "no message came"
    return message


def tracked_client(node, listener_node, *options):
    """Return a RESP2 client, and the PubSub that gets its invalidations."""
    listener = listener_node.client(single_connection_client=False).pubsub()
    listener.execute_command("CLIENT", "ID")
    target = listener.parse_response()
    listener.subscribe(INVALIDATE)
    assert receive(listener)["type"] == "subscribe"
    client = node.client()
    client.execute_command("CLIENT TRACKING ON REDIRECT", target, *options)
    return client, listener


def invalidates(listener, key):
    """Wait for the key, or for a flush, which a starved node may cause."""
    while receive(listener)["data"] not in ([key], None):
        pass
    return True


def check_results(ring):
    """As Celery: a channel per task, and the result is stored first."""
    waiter = subscribe(ring[0], "idle")
    worker, reader = ring[2].client(), ring[4].client()
    for task in range(100):
        name = f"task-{task}"
        waiter.subscribe(name)
        assert receive(waiter)["type"] == "subscribe"
        pipeline = worker.pipeline(transaction=task % 2 == 0)
        assert pipeline.setex(name, 600, task).publish(name, "done").execute() \
            == [True, 1]
        assert receive(waiter)["data"] == "done"
        assert reader.get(name) == str(task)
        waiter.unsubscribe(name)
        assert receive(waiter)["type"] == "unsubscribe"
    assert all(node.call("PUBSUB CHANNELS", "task-*") == [] for node in ring)


def check_order(ring, count):
    listeners = [subscribe(node, "order:*", pattern=True) for node in ring[:2]]

    def publish(index):
        pipeline = ring[index].client().pipeline(transaction=False)
        for number in range(count):
            pipeline.publish(f"order:{index}", number)
        pipeline.execute()

    threads = [threading.Thread(target=publish, args=[i]) for i in range(5)]
    for thread in threads:
        thread.start()
    for listener in listeners:
        seen = {f"order:{index}": 0 for index in range(5)}
        for _ in range(5 * count):
            message = receive(listener)
            assert int(message["data"]) == seen[message["channel"]]
            seen[message["channel"]] += 1
        listener.close()
    for thread in threads:
        thread.join()


def check_notifications(ring):
    """As Spring Session: enable the events through one node, and wait."""
    ring[1].call("CONFIG SET", "notify-keyspace-events", "Egx")
    listener = subscribe(ring[3], "__keyevent@0__:expired", "end")
    keys = {f"session:{number}" for number in range(50)}
    for number, key in enumerate(keys):
        ring[number % 5].call("SET", key, "data", "PX", 50)
    assert {receive(listener)["data"] for _ in keys} == keys
    ring[0].call("PUBLISH", "end", "end")
    assert receive(listener)["data"] == "end"


def check_tracking(ring):
    client, listener = tracked_client(ring[0], ring[1])
    for number, node in enumerate(ring):
        client.get("cached")
        node.call("SET", "cached", number)
        assert invalidates(listener, "cached")
        assert client.get("cached") == str(number)
    ring[4].kill()
    assert invalidates(listener, "cached")


@pytest.mark.ci
def test_five_nodes_act_as_one_server(start_ring):
    ring = start_ring(5)
    check_results(ring)
    check_order(ring, 500)
    check_notifications(ring)
    survivor = subscribe(ring[2], "news")
    check_tracking(ring)
    ring[4].start()
    assert wait_for(lambda: ring[4].call("PUBLISH", "news", "back")) == 1
    assert receive(survivor)["data"] == "back"


def test_a_write_that_changes_nothing_invalidates_nothing(start_ring):
    """It is the first thing that a worker does after tracking has begun."""
    ring = start_ring(3, "--node-timeout-ms", 60000)
    for node in 5 * list(ring):
        client, listener = tracked_client(node, node)
        client.eval("return redis.call('GET', KEYS[1])", 1, "key")
        client.set("key", 1)
        data = receive(listener)["data"]
        assert data == ["key"] or any(
            each.info("stats")["pubsub_feeds_interrupted"] for each in ring)
        client.execute_command("CLIENT TRACKING OFF")
        listener.close()
        for other in ring:
            other.call("GET", "key")


@pytest.mark.full
def test_subscriptions_survive_a_partition(start_ring):
    ring = start_ring(5, relay=True)
    listener = subscribe(ring[0], "news")
    ring.partition(ring[:2])
    wait_for(lambda: ring[0].info("stats")["pubsub_feeds_interrupted"] >= 3)
    assert ring[4].call("PUBLISH", "news", "late") == 0
    ring.heal()
    wait_for(lambda: ring[4].call("PUBSUB NUMSUB", "news") == [("news", 1)])
    assert ring[4].call("PUBLISH", "news", "healed") == 1
    assert [receive(listener)["data"] for _ in range(2)] == ["late", "healed"]


@pytest.mark.full
def test_a_write_from_a_partition_invalidates_when_it_merges(start_ring):
    """A client can read the old value between the healing and the merge."""
    ring = start_ring(5, "--sloppy-quorum", 2, relay=True)
    _, listener = tracked_client(ring[0], ring[0], "BCAST")
    ring.partition(ring[3:])
    for node in ring[3:]:
        wait_for(lambda: node.info("stats")["pubsub_feeds_interrupted"] >= 1)
    names = {f"key{i}" for i in range(50)}
    for name in names:
        wait_for(lambda: ring[4].call("SET", name, "new"))
    merging = {name for name in names if len(
        pairs(ring[0].call("KULA.RING", "KEY", name))["reachable"]) >= 2}
    assert merging
    ring.heal()
    while merging:
        merging -= set(receive(listener)["data"] or [])


@pytest.mark.full
def test_a_flood_reaches_a_healthy_subscriber_whole(start_ring):
    count, payload = 4000, b"x" * 65536
    ring = start_ring(5, "--client-output-buffer-limit", "pubsub 0 0 0")
    message = b"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$65536\r\n%s\r\n" % payload
    command = message.replace(b"message", b"PUBLISH")
    sink = socket.create_connection((ring[3].host, ring[3].port), TIMEOUT)
    source = socket.create_connection((ring[0].host, ring[0].port))
    with sink, source:
        sink.sendall(b"SUBSCRIBE c\r\n")
        assert b"subscribe" in sink.recv(100)
        sender = threading.Thread(
            target=lambda: [source.sendall(command) for _ in range(count)])
        sender.start()
        stream = sink.makefile("rb")
        assert all(stream.read(len(message)) == message for _ in range(count))
        sender.join()


@pytest.mark.sanitize
def test_a_slow_subscriber_is_disconnected(start_node):
    node = start_node("--client-output-buffer-limit", "pubsub 1mb 0 0")
    client = node.client()
    slow = subscribe(node, "c")
    [entry] = client.client_list("pubsub")
    assert (entry["flags"], entry["sub"]) == ("P", "1")
    assert node.info()["pubsub_clients"] == node.info()["pubsub_channels"] == 1
    wait_for(lambda: all([client.publish("c", "x" * 100000) == 0
                          for _ in range(20)]))
    assert node.info()["pubsub_clients"] == 0
    assert node.info()["client_output_buffer_limit_disconnections"] == 1
    assert (f"Closed client id={entry['id']} addr={entry['addr']} name=, "
            "because its unread output exceeded") in node.log()
    slow.close()


def test_a_setting_of_events_is_not_undone_by_the_previous_one(start_node):
    """Worker 0 applies ring-wide settings while another runs CONFIG SET."""
    node = start_node("--hz", 500)
    name, values = "notify-keyspace-events", ["", "AE", "gK"] * 20
    for client in [node.client() for _ in range(4)]:
        pipeline = client.pipeline(transaction=False)
        for value in values:
            pipeline.config_set(name, value).config_get(name)
        assert [reply[name] for reply in pipeline.execute()[1::2]] == values


def test_eviction_notifies_and_invalidates(start_node):
    node = start_node("--notify-keyspace-events", "Ee",
                      "--maxmemory-policy", "volatile-ttl")
    events = subscribe(node, "__keyevent@0__:evicted")
    client, listener = tracked_client(node, node)
    client.set("victim", "v", ex=1000)
    assert client.get("victim") == "v"
    client.config_set("maxmemory", 1)
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        client.set("other", "v")
    assert receive(events)["data"] == "victim"
    assert receive(listener)["data"] == ["victim"]


def test_the_tracking_table_is_limited(start_node):
    node = start_node("--tracking-table-max-keys", 10)
    client, listener = tracked_client(node, node)
    client.mget([f"k{number}" for number in range(13)])
    assert [receive(listener)["data"] for _ in range(3)] \
        == [["k0"], ["k1"], ["k2"]]
    info = node.info()
    assert (info["tracking_clients"], info["tracking_total_keys"]) == (1, 10)
    client.execute_command("CLIENT TRACKING OFF")
    assert node.info()["tracking_total_items"] == 0


@pytest.mark.ci
@pytest.mark.parametrize("in_multi", [False, True])
def test_threads_of_one_node_publish_in_the_order_of_writes(start_node,
                                                            in_multi):
    node = start_node("--io-threads", "4")
    script = "redis.call('PUBLISH', 'c', redis.call('INCR', KEYS[1]))"
    line = f'EVAL "{script}" 1 n\n'
    lines = (f"MULTI\n{line}EXEC\n" if in_multi else line).encode() * 2000
    with node.client().pubsub() as listener, contextlib.ExitStack() as stack:
        listener.subscribe("c")
        assert listener.get_message(timeout=TIMEOUT)["type"] == "subscribe"
        senders = [stack.enter_context(socket.create_connection(
            ("127.0.0.1", node.port))) for _ in range(8)]
        for sender in senders:
            sender.sendall(lines)
        for number in range(1, 8 * 2000 + 1):
            assert int(listener.get_message(timeout=TIMEOUT)["data"]) == number


@pytest.mark.sanitize
@pytest.mark.parametrize("between", [0, 600])
def test_a_result_reaches_a_subscribe_that_is_unread(start_node, between):
    """Celery sends SUBSCRIBE, and reads the key without awaiting the reply."""
    node = start_node("--io-threads", "1")
    with contextlib.ExitStack() as stack:
        worker, *others, waiter = everyone = [
            stack.enter_context(socket.create_connection(
                ("127.0.0.1", node.port), TIMEOUT)) for _ in range(between + 2)]
        for one in reversed(everyone):
            one.sendall(b"PING\r\n")
            assert one.recv(7) == b"+PONG\r\n"
        node.pause()
        os.waitpid(node.process.pid, os.WUNTRACED)
        worker.sendall(b"MULTI\nSETEX task 9 done\nPUBLISH task done\nEXEC\n")
        for one in others:
            one.sendall(b"PING\r\n")
        waiter.sendall(b"SUBSCRIBE task task\r\nPING\r\n")
        node.resume()
        heard = b""
        while b"pong" not in heard:
            assert (piece := waiter.recv(4096)), heard
            heard += piece
        assert heard.count(b"message\r\n$4\r\ntask\r\n$4\r\ndone\r\n") == 1


@pytest.mark.ci
def test_a_divided_ring_publishes_in_the_order_of_writes(start_ring):
    ring = start_ring(5)
    count = "redis.call('PUBLISH', 'c', redis.call('INCR', KEYS[1]))"
    in_set = f'EVAL "{count}" 1 n\n'
    across = f'EVAL "redis.call(\'INCR\', KEYS[2]) {count}" 2 n other{{}}\n'
    mixed = "".join(in_set + across.format(number) for number in range(20))
    with subscribe(ring[0], "c") as listener, contextlib.ExitStack() as stack:
        senders = [stack.enter_context(socket.create_connection(
            ("127.0.0.1", node.port))) for node in ring]
        expected = itertools.count(1)
        for lines in in_set * 100, mixed:
            for sender in senders:
                sender.sendall(lines.encode())
            for _ in range(len(senders) * lines.count("\n")):
                assert int(receive(listener)["data"]) == next(expected)


@pytest.mark.full
@pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")
def test_an_awaited_publish_leaves_epoll_alone(start_ring):
    ring = start_ring(2)
    client = ring[0].client()
    command = ["strace", "-f", "-e", "trace=epoll_ctl", "-p",
               str(ring[0].info()["process_id"])]
    with subscribe(ring[1], "c"), subprocess.Popen(
            command, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if "attached" not in tracer.stderr.readline():
                pytest.skip("tracing is not permitted")
            for _ in range(100):
                assert client.publish("c", "x") == 1
        finally:
            tracer.terminate()
        assert tracer.stderr.read().count("EPOLL_CTL_MOD") < 50
