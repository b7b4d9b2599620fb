"""A count or listing of keys shows no part of another thread's transaction."""
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

OLD = [f"old:{i}" for i in range(8)]
NEW = [f"new:{i}" for i in range(8)]
SWAP = """
for i = 1, #KEYS / 2 do redis.call('DEL', KEYS[i]) end
for i = 1, 300000 do end
for i = #KEYS / 2 + 1, #KEYS do redis.call('SET', KEYS[i], 1) end
"""


def swap_by_script(client, old, new):
    client.eval(SWAP, len(old + new), *old, *new)


def swap_by_exec(client, old, new):
    pipeline = client.pipeline().delete(*old)
    for _ in range(20):
        pipeline.exists(*new)
    pipeline.mset(dict.fromkeys(new, 1)).execute()


def swap_with_flush(client, old, new):
    client.pipeline().flushdb().mset(dict.fromkeys(new, 1)).execute()


def is_whole(keys):
    return sorted(keys) in (OLD, NEW)


CHECKS = {
    "DBSIZE": lambda count: count == len(OLD),
    "INFO keyspace": lambda info: info["db0"]["keys"] == len(OLD),
    "KEYS *": is_whole,
    "SCAN 0 COUNT 100": lambda page: page[0] == 0 and is_whole(page[1]),
    "RANDOMKEY": lambda key: key in OLD + NEW,
}


def check_beside(swaps, writer, readers, command, rounds):
    done = threading.Event()
    writer.mset(dict.fromkeys(OLD, 1))

    def watch(client):
        while not done.is_set():
            pipeline = client.pipeline(transaction=False)
            for _ in range(50):
                pipeline.execute_command(*command.split())
            for reply in pipeline.execute():
                assert CHECKS[command](reply), (command, reply)

    with ThreadPoolExecutor(len(readers)) as pool:
        watchers = [pool.submit(watch, each) for each in readers]
        try:
            for swap in swaps * rounds:
                swap(writer, OLD, NEW)
                swap(writer, NEW, OLD)
        finally:
            done.set()
        for watcher in watchers:
            watcher.result()


@pytest.mark.ci
@pytest.mark.parametrize("command", CHECKS)
def test_on_a_single_node(start_node, command):
    node = start_node("--io-threads", 4)
    swaps = [swap_by_script, swap_by_exec, swap_with_flush]
    check_beside(swaps, node.client(), [node.client(), node.client()],
                 command, 15)


@pytest.mark.full
@pytest.mark.parametrize("lease_ms", [100, 0])
def test_in_an_undivided_ring(start_ring, lease_ms):
    ring = start_ring(3, "--io-threads", 3, "--read-lease-ms", lease_ms)
    readers = [node.client() for node in ring]
    for command in CHECKS:
        check_beside([swap_by_script, swap_by_exec], ring[0].client(), readers,
                     command, 15)
