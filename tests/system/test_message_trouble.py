"""What subscribers get while a node is frozen, and in a rolling restart."""

import contextlib
import itertools
import os
import threading
import time

import pytest
import redis

from harness import SERVER, run, wait_for
from releases import LATEST, old_server
from small_disk import leave_free, small_disks
from test_pubsub import receive, subscribe

SCRIPT = "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'c', ARGV[1])"


def total(nodes, field):
    return sum(node.info("stats").get(field, 0) for node in nodes)


def followers(ring):
    return sorted(ring, key=lambda node: node.info()["replica_sets_led"])[:-1]


@contextlib.contextmanager
def publishing(node, has_scripts=True):
    """Count on one connection, by PUBLISH and by a script in turn."""
    client, sent, stop = node.client(), [], threading.Event()

    def publish():
        for number in itertools.count(step=2):
            pipeline = client.pipeline(transaction=False)
            pipeline.publish("c", number)
            if has_scripts:
                pipeline.eval(SCRIPT, 1, "n", number + 1)
            else:
                pipeline.publish("c", number + 1)
            pipeline.execute()
            sent.extend([number, number + 1])
            if stop.wait(0.01):
                client.publish("c", "end")
                return

    thread = threading.Thread(target=publish)
    thread.start()
    try:
        wait_for(lambda: sent)
        yield sent
    finally:
        stop.set()
        thread.join()


def numbers(listener):
    return list(map(int, iter(lambda: receive(listener)["data"], "end")))


def check_order_in_short_freeze(ring, home):
    """Return False if a busy machine has ended a feed or a primary's term."""
    def state():
        return total(ring, "pubsub_feeds_lost"), followers(ring)

    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(subscribe(node, "c")) for node in ring]
        far = next(node for node in followers(ring) if node is not home)
        before = state()
        with publishing(home) as sent:
            far.pause()
            time.sleep(0.8)
            far.resume()
        if state() != before:
            return False
        for node, listener in zip(ring, listeners):
            if node is not far:
                assert numbers(listener) == sent
                continue
            # At a lagging node, a PUBLISH can pass a script's message.
            data = [receive(listener)["data"] for _ in range(len(sent) + 1)]
            data.remove("end")
            assert sorted(map(int, data), key=lambda number: number % 2) == (
                sent[::2] + sent[1::2])
    return True


@pytest.mark.ci
def test_messages_outlast_a_freeze(start_ring):
    home, far = followers(start_ring(3, "--node-timeout-ms", 60000))
    listener = subscribe(far, "c")
    far.pause()
    client = home.client()
    for number in range(20):
        client.publish("c", number)
        if number == 10:
            wait_for(lambda: total([home], "pubsub_feeds_interrupted"))
    client.publish("c", "end")
    far.resume()
    assert numbers(listener) == list(range(20))


@pytest.mark.full
def test_a_subscriber_is_disconnected_after_a_loss(start_ring):
    home, far = followers(start_ring(3))
    listener, idle = subscribe(far, "c"), subscribe(far, "idle")
    far.pause()
    for _ in range(70):
        home.call("PUBLISH", "c", "x" * 2**20)
    wait_for(lambda: total([home], "pubsub_feeds_lost"))
    far.resume()
    with pytest.raises(redis.ConnectionError):
        while True:
            listener.connection.read_response()
    assert total([far], "pubsub_loss_disconnections") == 1
    assert "1 subscriber that may have missed messages" in far.log()
    home.call("PUBLISH", "idle", "kept")
    assert receive(idle)["data"] == "kept"


@pytest.mark.full
def test_a_restarted_publisher_reports_what_it_owed(start_ring):
    ring = start_ring(3)
    home, far = followers(ring)
    listener, debts = subscribe(far, "c"), home.dir / "kula.debts"
    home.call("PUBLISH", "c", "heard")
    assert receive(listener)["data"] == "heard"
    wait_for(lambda: not any(debts.read_bytes()))
    far.pause()
    home.call("PUBLISH", "c", "owed")
    assert any(debts.read_bytes())
    home.kill()
    far.resume()
    home.start()
    wait_for(lambda: total([far], "pubsub_loss_disconnections") == 1)
    wait_for(lambda: not any(debts.read_bytes()))


@pytest.mark.full
@pytest.mark.parametrize("is_read_only", [False, True])
def test_a_publisher_that_cannot_save_its_debt_hides_no_loss(make_ring,
                                                             is_read_only):
    ring = make_ring(3, "--save", "", relay=True)
    home, far = ring[0], ring[1]
    with small_disks([home], 4):
        ring.start()
        listener = subscribe(far, "c")
        debts = home.dir / "kula.debts"
        wait_for(lambda: not any(debts.read_bytes()))
        if is_read_only:
            run("mount", "-o", "remount,ro", home.dir, check=True)
        else:  # a write in place needs space, as with copy-on-write
            size = debts.stat().st_size
            os.truncate(debts, 0)
            os.truncate(debts, size)
            leave_free(home, 0)
        ring.cut(home, far)
        home.call("PUBLISH", "c", "owed")
        assert "kula.debts" in home.log()
        home.kill()
        if not is_read_only:
            (home.dir / "other").unlink()
        home.start(wait=False)
        ring.heal()
        wait_for(lambda: total([far], "pubsub_loss_disconnections") == 1)
        with pytest.raises(redis.ConnectionError):
            while True:  # the relay may still deliver the message
                listener.connection.read_response()


@pytest.mark.full
@pytest.mark.parametrize("old_count", [1, 2])
def test_a_mixed_ring_keeps_the_order_in_a_short_freeze(make_ring, old_count):
    ring = make_ring(3, "--node-timeout-ms", 60000)
    for node in ring:
        node.server = old_server(LATEST)
    for node in ring.start()[old_count:]:
        node.server = SERVER
        node.restart()
        ring.wait_healthy()
    for home in ring:
        wait_for(lambda: check_order_in_short_freeze(ring, home))


@pytest.mark.full
@pytest.mark.parametrize("is_mixed", [False, True])
def test_a_killed_primary_disconnects_only_subscribers_of_events(make_ring,
                                                                 is_mixed):
    ring = make_ring(3, "--notify-keyspace-events", "E$")
    for node in ring:
        node.server = old_server(LATEST) if is_mixed else SERVER
    far = followers(ring.start())[0]
    far.server = SERVER
    far.restart()
    ring.wait_healthy()
    primary = next(node for node in ring if node not in followers(ring))
    plain, events = subscribe(far, "c"), subscribe(far, "__keyevent@0__:set")
    primary.call("PUBLISH", "c", "before")
    primary.call("SET", "key", 1)
    assert receive(events)["data"] == "key"
    primary.kill()
    wait_for(lambda: total([far], "pubsub_loss_disconnections") == 1)
    primary.start()
    ring.wait_healthy()
    primary.call("PUBLISH", "c", "after")
    assert [receive(plain)["data"] for _ in range(2)] == ["before", "after"]
    assert total([far], "pubsub_loss_disconnections") == 1


@pytest.mark.full
@pytest.mark.parametrize("count", [3, 5])
def test_a_rolling_restart_disconnects_no_other_subscriber(start_ring, count):
    """A divided ring can lose a script's message in a handover."""
    ring = start_ring(count)
    listeners = {node: subscribe(node, "c") for node in ring}
    for index, node in enumerate(ring):
        with publishing(ring[index - 1], has_scripts=count == 3):
            assert total(ring, "pubsub_loss_disconnections") == 0
            node.restart()
            listeners[node] = subscribe(node, "c")
            ring.wait_healthy()
        for each in listeners.values():
            heard = numbers(each)
            assert len(heard) == len(set(heard))
    assert total(ring, "pubsub_loss_disconnections") == 0
