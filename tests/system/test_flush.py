"""A flush takes effect at one moment, however many keys it has to free."""
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

KEYS = 60_000


def check_flush(first, last, mode):
    for start in range(0, KEYS, 2000):
        first.call("MSET", *(word for i in range(start, start + 2000)
                             for word in (f"old:{i}", "v")))
    old = [f"old:{i}" for i in range(100)]
    new = [f"new:{i}" for i in range(100)]
    admin = first.client().connection_pool.get_connection("FLUSHDB")
    client = last.client()
    assert client.exists(*old) == len(old)
    admin.send_command("FLUSHDB", mode)
    while client.exists(*old) == len(old):
        pass
    pipeline = client.pipeline(transaction=False)
    assert pipeline.mset(dict.fromkeys(new, 1)).exists(*old).execute()[1] == 0
    assert admin.read_response() == "OK"
    assert client.exists(*new) == client.dbsize() == len(new)
    assert sorted(client.keys()) == sorted(new)


@pytest.mark.parametrize("mode, threads", [("ASYNC", "2"), ("SYNC", "1")])
def test_writes_after_a_visible_flush_stay(start_node, mode, threads):
    node = start_node("--io-threads", threads)
    check_flush(node, node, mode)


def test_a_flush_is_one_moment_in_a_ring(start_ring):
    ring = start_ring(4)
    check_flush(ring[0], ring[3], "ASYNC")


RELOAD = "redis.call('FLUSHDB') return redis.call('SADD', 'set', 'ann')"


def reload_by_exec(client):
    client.pipeline().flushdb().sadd("set", "ann").execute()


def reload_by_script(client):
    client.eval(RELOAD, 0)


@pytest.mark.parametrize("reload", [reload_by_exec, reload_by_script])
def test_no_thread_sees_the_middle_of_a_transaction_that_flushes(start_node,
                                                                 reload):
    node = start_node("--io-threads", 4)
    writer, done = node.client(), threading.Event()
    writer.sadd("set", "ann")

    def watch(command, expected):
        client = node.client()
        while not done.is_set():
            pipeline = client.pipeline(transaction=False)
            for _ in range(20):
                pipeline.execute_command(*command)
            assert pipeline.execute() == [expected] * 20

    with ThreadPoolExecutor(4) as pool:
        watchers = [pool.submit(watch, *each) for each in [
            (["DBSIZE"], 1), (["KEYS", "*"], ["set"]), (["RANDOMKEY"], "set"),
            (["SCAN", 0], (0, ["set"]))]]
        try:
            for _ in range(60):
                reload(writer)
        finally:
            done.set()
        for watcher in watchers:
            watcher.result()
