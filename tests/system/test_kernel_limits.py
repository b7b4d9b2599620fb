"""A node's mappings and descriptors do not grow with its data."""

import contextlib
import ctypes
import os
import resource
import struct
from pathlib import Path

import pytest

from harness import SERVER, wait_for
from releases import LATEST, old_server

# With 12, the node needs 14 GB of memory and 15 GB of disk.
GIGABYTES = float(os.environ.get("KULA_TEST_GIGABYTES", 0.5))
SALT = 7


def mappings(node):
    return Path(f"/proc/{node.pid}/maps").read_bytes().count(b"\n")


def start_and_count(node):
    """Return the most mappings that the node had while it loaded."""
    counts = []

    def has_loaded():
        assert node.is_running(), node.log()
        counts.append(mappings(node))
        return not node.info("persistence")["loading"]

    node.start(wait=False)
    wait_for(has_loaded, "the load", 600)
    return max(counts)


def mixed_megabyte(number, noise):
    """Return commands that each write one key, as their second word."""
    def value(size):
        return noise[number % 1000:][:size]

    fields = [word for i in range(200) for word in (i, value(300))]
    scores = [word for i in range(500) for word in (i, f"member:{i}")]
    return [
        *(("SET", f"{number}:{i}", value(100 + i * 37 % 6000))
          for i in range(140)),
        *(("SET", f"{number}:large:{i}", value(20_000 + i * 50_000))
          for i in range(3)),
        *(("HSET", f"{number}:hash:{i}", *fields) for i in range(2)),
        *(("RPUSH", f"{number}:list:{i}", *[value(1000)] * 80)
          for i in range(2)),
        ("ZADD", f"{number}:zset", *scores),
        ("SADD", f"{number}:set", *scores[1::2])]


def run_all(client, commands):
    pipeline = client.pipeline(transaction=False)
    for command in commands:
        pipeline.execute_command(*command)
    pipeline.execute()


@pytest.mark.full
def test_mappings_of_mixed_data(start_node):
    node = start_node("--appendonly", "yes", "--rdbcompression", "no",
                      "--maxmemory", "100gb")
    client, noise, keys = node.client(), os.urandom(200_000), []
    counts = {"empty": mappings(node)}
    while client.info("memory")["used_memory_dataset"] < GIGABYTES * 2**30:
        commands = mixed_megabyte(len(keys), noise)
        run_all(client, commands)
        keys.append([command[1] for command in commands])
    counts["full"] = mappings(node)
    for number, names in enumerate(keys):
        client.delete(*names[number % 2::2])
    # This moves objects together, and returns the empty slabs.
    limit = int(GIGABYTES * 2**30 * 0.8)
    client.config_set("maxmemory", limit)
    wait_for(lambda: node.memory("RssAnon") < limit, "memory to return", 600)
    counts["halved"] = mappings(node)
    left = client.dbsize()
    node.stop()
    counts["loading"] = start_and_count(node)
    counts["restarted"] = mappings(node)
    print(counts)
    assert node.call("DBSIZE") == left
    assert max(counts.values()) < counts["empty"] + 200 + 25 * GIGABYTES


class Segments:
    """Write segments of one SET each, in the format of storage/log/frame.h."""

    def __init__(self, node, value):
        self.hash = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
        self.hash.restype = ctypes.c_uint64
        self.hash.argtypes = ctypes.c_char_p, ctypes.c_size_t
        self.dir = node.dir / "appendonlydir"
        node.start().call("SET", self.key(0), value)
        node.stop()
        data, at = min(self.dir.glob("*.log")).read_bytes(), 64
        self.payload = b""
        while self.key(0) not in self.payload:
            size, *self.fields = struct.unpack_from("<IHBB", data, at + 8)
            at += 16 + size
            self.payload = data[at - size:at]
        for path in self.dir.glob("kula.*"):
            path.unlink()

    @staticmethod
    def key(number):
        return b"{tag}%08d" % number

    @staticmethod
    def mix(a, b):
        x = (a ^ 0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9 % 2**64
        x = (x ^ x >> 29 ^ b) * 0x94d049bb133111eb % 2**64
        return x ^ x >> 32

    def frame(self, at, payload, slot, kind, flags):
        rest = len(payload) << 32 | slot << 16 | kind << 8 | flags
        mark = self.mix(self.mix(SALT, at), rest) % 2**32 | 1
        check = self.hash(payload, len(payload)) % 2**32
        return struct.pack("<IIIHBB", mark, check, len(payload), slot, kind,
                           flags) + payload

    def write(self, number):
        data = struct.pack("<8sII4QII", b"KULALOG\n", 1, 0x01020304, number,
                           SALT, SALT, SALT, 0, 0)
        data += struct.pack("<Q", self.hash(data, len(data)))
        payload = self.payload.replace(self.key(0), self.key(number))
        data += self.frame(len(data), payload, *self.fields)
        data += self.frame(len(data), b"", 0, 1, 0)
        (self.dir / f"kula.{number:016x}.log").write_bytes(data)


def open_segments(node):
    count = 0
    for link in Path(f"/proc/{node.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += link.readlink().match("kula.*.log")
    return count


@pytest.mark.parametrize("count", [
    pytest.param(1200, marks=pytest.mark.ci),
    pytest.param(70_000, marks=pytest.mark.release)])
def test_a_tier_of_many_segments(make_node, count):
    """With so little memory, every value stays on disk."""
    node = make_node("--appendonly", "yes", "--maxclients", 100,
                     "--disk-max-bytes", "5000gb",
                     "--key-load-delay", 100,
                     "--auto-aof-rewrite-percentage", 0)
    value = os.urandom(1000)
    segments = Segments(node, value)
    for number in range(1, count + 1):
        segments.write(number)
    node.options += ["--maxmemory", "4mb"]
    assert start_and_count(node) < 800
    client = node.client(decode_responses=False)
    assert client.dbsize() == count
    for number in range(1, count + 1):
        assert client.get(segments.key(number)) == value
    limit, _ = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
    assert open_segments(node) >= min(count, limit // 2 - 2000) * 0.9
    assert node.descriptors() < limit * 0.6


@pytest.mark.release
def test_an_ordered_log_of_many_segments(start_ring):
    ring = start_ring(2, "--appendonly", "yes")
    node, client = ring[0], ring[0].client()
    for number in range(300):  # each snapshot ends a segment
        assert client.set(number, number) and client.save()
    assert len(list(node.dir.glob("appendonlydir/*.log"))) > 300
    ring[1].stop()
    node.kill()
    node.start()
    assert "Commit log loaded" in node.log() and "damage" not in node.log()
    assert node.info("keyspace")["db0"]["keys"] == 300


@pytest.mark.release
def test_key_updates_do_not_interrupt_a_link(make_ring, authority):
    """Links update their keys after each GiB, also between releases."""
    ring = make_ring(2, "--tls-cluster", "yes", "--io-threads", 1,
                     *authority.server_options())
    for node in ring:
        node.server = old_server(LATEST)
    ring.start()
    ring[1].server = SERVER
    ring[1].restart()
    ring.wait_healthy()
    failures = [node.info()["tls_failures"] for node in ring]
    value = os.urandom(1 << 20)
    for node in ring:
        client = node.client()
        for _ in range(1200):
            assert client.set("key", value)
    assert [node.info()["tls_failures"] for node in ring] == failures
