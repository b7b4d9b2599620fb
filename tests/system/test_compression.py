"""Data that fits only when compressed keeps fitting through routine events."""

import base64
import contextlib
import itertools
import os
import random
import re
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness import run, wait_for
from resident import await_maxmemory
from test_backup import succeed

LIMIT = 80 << 20
BATCH = 100
PHRASES = base64.b85encode(random.Random(1).randbytes(1 << 16)).decode()


def noise(number, size):
    return random.Random(number).randbytes(size // 2).hex()


def text(number, size):
    """Return a string that LZ4 shrinks to less than a quarter."""
    return noise(number, size // 5).ljust(size, ".")


def record(number, size):
    """Return one that needs a dictionary for that. The kind keeps changing."""
    start = number // 5000 * 4000
    return PHRASES[start:start + size * 2 // 3] + noise(number, size // 3)


def value(number):
    """Return a hash or a string. A few strings are too large for a slab."""
    if number % 2 == 0:
        whole = record(number, 3600)
        return {f"field{i}": whole[i * 1200:][:1200] for i in range(3)}
    return text(number, 150_000 if number % 500 == 1 else 12_000)


def write(client, first):
    pipe = client.pipeline(transaction=False)
    for number in range(first, first + BATCH):
        if number % 2 == 0:
            pipe.hset(number, mapping=value(number))
        else:
            pipe.set(number, value(number))
    pipe.execute()


def read_all(node, count):
    pipe = node.client().pipeline(transaction=False)
    for first in range(0, count, BATCH):
        numbers = range(first, first + BATCH)
        for number in numbers:
            (pipe.get if number % 2 else pipe.hgetall)(number)
        assert not [number for number, reply in zip(numbers, pipe.execute())
                    if reply != value(number)]


def charged_bytes(node):
    info = node.info("default")
    assert not info["evicted_keys"]
    return info["used_memory"]


def fill(nodes):
    """Write until the compressed data takes 85 %. Return the key count."""
    client = nodes[0].client()
    for count in itertools.count(BATCH, BATCH):
        write(client, count - BATCH)
        if min(map(charged_bytes, nodes)) >= 0.85 * LIMIT:
            plain = count * 8000
            wait_for(lambda: all(
                node.info("memory")["used_memory_dataset"] < 0.27 * plain
                for node in nodes), "compression")
            if max(map(charged_bytes, nodes)) >= 0.85 * LIMIT:
                assert plain > 1.2 * LIMIT
                return count


def resident_bytes(node):
    """Leave out the cached pages of a log or backup, as maxmemory does."""
    with contextlib.suppress(OSError):
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        for size in re.findall(r"RssAnon:\s*(\d+)", status):
            return int(size) << 10
    return 0


@contextlib.contextmanager
def repeating(action):
    done = threading.Event()

    def repeat():
        while not done.wait(0.02):
            action()

    with ThreadPoolExecutor() as pool:
        task = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
        task.result()


def writing(node):
    """Rewrite strings meanwhile. A refusal raises."""
    client, numbers = node.client(), itertools.cycle(range(1, 2000, 2))
    return repeating(lambda: client.set(key := next(numbers), value(key)))


@contextlib.contextmanager
def keeping(ring, count):
    """Require that the ring keeps its keys within its memory."""
    sizes = []
    with repeating(lambda: sizes.extend(
            resident_bytes(node) for node in ring if node.process)):
        yield
    assert LIMIT / 2 < max(sizes) < 1.1 * LIMIT
    assert not any(node.info("stats")["evicted_keys"] for node in ring)
    assert ring[0].call("DBSIZE") == count


def restart_each(ring, count):
    for index, node in enumerate(ring):
        with keeping(ring, count), writing(ring[index - 1]):
            node.restart()
            ring.wait_healthy()


def test_a_node_replays_more_log_than_its_memory(start_node):
    """The values are large enough to be sent without a copy, if plain."""
    node = start_node("--maxmemory", "48mb", "--appendonly", "yes",
                      "--maxmemory-policy", "noeviction")
    pages = [text(number, 900).ljust(400_000) for number in range(150)]
    client = node.client()
    for number, page in enumerate(pages):
        client.set(number, page)
    node.restart()
    client = node.client()
    assert client.info("memory")["used_memory_dataset"] < 24 << 20
    assert all(client.get(number) == page for number, page in enumerate(pages))
    assert client.set("more", pages[0])


def with_late_threads(folder):
    """Return an environment in which the trainer's thread wakes late."""
    source, shim = folder / "late.c", folder / "late.so"
    source.write_text("""#include <pthread.h>
        #include <unistd.h>
        int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
            pthread_mutex_unlock(mutex);
            sleep(2);
            return pthread_mutex_lock(mutex);
        }""")
    built = run("cc", "-shared", "-fPIC", "-o", shim, source)
    assert built.returncode == 0, built.stderr
    return dict(os.environ, LD_PRELOAD=str(shim))


@pytest.mark.ci
@pytest.mark.parametrize("source", [
    "log", pytest.param("snapshot", marks=pytest.mark.full),
    pytest.param("dump.rdb", marks=pytest.mark.full)])
def test_a_node_relearns_its_dictionaries(make_node, tmp_path, source):
    options = ("--maxmemory", "48mb", "--appendonly", "yes",
               "--maxmemory-policy", "noeviction", "--io-threads", 2)
    node = make_node(*options).start()
    batches = [{number: record(number, 3600)
                for number in range(first, first + BATCH)}
               for first in range(0, 14_000, BATCH)]
    client = node.client()
    for batch in batches:
        client.mset(batch)
    if source == "log":
        node.restart()
    else:
        first, node = node, make_node(*options)
        if source == "snapshot":
            client.save()
            shutil.copytree(first.dir / source, node.dir / "appendonlydir")
        else:
            succeed(first, "export", node.dir / source)
        node.start(env=with_late_threads(tmp_path) if source == "dump.rdb"
                   else None)
    client = node.client()
    info = client.info("memory")
    assert info["compression_dictionaries_trained"] > 0
    await_maxmemory(node)
    # A log or snapshot loads without waiting for the trainer's thread. Values
    # that arrive meanwhile are compressed later. This needs all three kinds.
    wait_for(lambda: client.info()["compression_saved_bytes"] > 28 << 20,
             "every kind of record to be compressed")
    assert all(client.mget(*batch) == [*batch.values()] for batch in batches)
    client.flushall()
    wait_for(lambda: client.info("memory")["compression_dictionaries"] == 0,
             "the dictionaries to be freed")


@pytest.mark.full
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_loading_obeys_the_saved_rules(start_node, appendonly):
    node = start_node("--maxmemory", "48mb", "--appendonly", appendonly,
                      "--save", "3600 1", "--maxmemory-policy", "noeviction")
    values = {}

    def add(prefix, count):
        client = node.client()
        for first in range(0, count, BATCH):
            batch = {f"{prefix}{number}": record(number, 3600)
                     for number in range(first, first + BATCH)}
            client.mset(batch)
            values.update(batch)

    def reload():
        node.restart()
        client, keys = node.client(), list(values)
        info = client.info("memory")
        for first in range(0, len(keys), BATCH):
            batch = keys[first:first + BATCH]
            assert client.mget(batch) == [values[key] for key in batch]
        return (info["compression_dictionaries_trained"],
                info["compression_saved_bytes"])

    node.call("KULA.PREFIX", "SET", "secret:", "COMPRESSION", "no")
    add("secret:", 6000)
    assert reload() == (0, 0)
    node.call("FLUSHALL")
    values.clear()
    add("page:", 14_000)  # these fit only compressed
    assert reload()[1] > 24 << 20
    assert node.ctl("config", "set", "rdbcompression", "no").returncode == 0
    assert reload() == (0, 0)


@pytest.mark.full
def test_what_fitted_keeps_fitting(start_ring, tmp_path):
    options = ("--maxmemory", LIMIT, "--io-threads", 2)
    ring = start_ring(3, *options, "--maxmemory-policy", "allkeys-lru")
    count = fill(ring)
    with keeping(ring, count), writing(ring[0]):
        read_all(ring[1], count)
    restart_each(ring, count)
    with keeping(ring, count), writing(ring[0]):
        saved = ring[0].ctl("backup", tmp_path / "backup")
        assert saved.returncode == 0, saved.stderr
    with keeping(ring, count), writing(ring[0]):
        ring.add(3)
        ring.start()
    for node in ring:
        node.kill()

    ring = start_ring(3, *options, "--maxmemory-policy", "noeviction",
                      "--appendonly", "yes")
    with keeping(ring, count):
        restored = ring[0].ctl("restore", tmp_path / "backup")
        assert restored.returncode == 0, restored.stderr
    restart_each(ring, count)
    read_all(ring[2], count)
