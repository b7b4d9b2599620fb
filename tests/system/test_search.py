"""Searches through redis-py, on real nodes that fail and fill up."""

import math
import os
import random
import socket
import statistics
import struct
import time

import pytest
import redis
from redis.commands.search.field import NumericField, TagField, TextField
from redis.commands.search.query import Query

import resp
from harness import SERVER, TIMEOUT, wait_for
from ports import free_port
from releases import LATEST, finalize, old_server

CACHE_SECONDS = 600 if os.environ.get("KULA_LONG") else 20
DIMENSIONS, MAXMEMORY = 1536, 48 << 20


def ids(result):
    return [document.id for document in result.docs]


class Cache:
    """A semantic cache as RedisVL keeps it: a hash for each prompt."""

    def __init__(self, node):
        dice = random.Random(1)
        self.series = struct.pack(
            "<200000f", *(dice.gauss(0, 1) for _ in range(200000)))
        self.count = 0
        node.call(*"FT.CREATE cache PREFIX 1 cache: SCHEMA prompt TEXT user TAG"
                  f" vector VECTOR HNSW 6 TYPE FLOAT32 DIM {DIMENSIONS}"
                  " DISTANCE_METRIC COSINE".split())

    def vector(self, number):
        return self.series[4 * number:4 * (number + DIMENSIONS)]

    def store(self, client, count):
        pipeline = client.pipeline(transaction=False)
        for number in range(self.count, self.count + count):
            pipeline.hset(f"cache:{number}", mapping={
                "prompt": f"question {number}", "user": f"u{number % 7}",
                "response": os.urandom(1200).hex(),
                "vector": self.vector(number)})
        pipeline.execute()
        self.count += count

    def check(self, client, number):
        """Return true if the prompt is cached."""
        query = (Query(f"(@user:{{u{number % 7}}})=>[KNN 3 @vector $v AS d]")
                 .return_fields("prompt", "d").sort_by("d").dialect(2))
        found = client.ft("cache").search(query, {"v": self.vector(number)})
        assert len(set(ids(found))) == found.total == 3
        if found.docs[0].id != f"cache:{number}":
            return False
        assert found.docs[0].prompt == f"question {number}"
        assert float(found.docs[0].d) == 0
        return True


def test_every_node_finds_the_last_write(common_ring):
    clients = [node.client() for node in common_ring]
    clients[0].ft("books").create_index(
        [TextField("title"), TagField("shelf"), NumericField("year")])
    for year in range(25):
        clients[year % 5].hset(f"book:{year}", mapping={
            "title": "Running a ring", "shelf": "ab"[year % 2], "year": year})
        found = clients[(year + 1) % 5].ft("books").search(
            Query("runs").sort_by("year", asc=False).paging(0, 1))
        assert (found.total, ids(found)) == (year + 1, [f"book:{year}"])
    for client in clients:
        page = client.ft("books").search(
            Query("@shelf:{a}").sort_by("year").paging(10, 10))
        assert ids(page) == ["book:20", "book:22", "book:24"]
        assert int(client.ft("books").info()["num_docs"]) == 25
    clients[1].execute_command("FT.DROPINDEX", "books", "DD")
    assert clients[2].dbsize() == 0
    with pytest.raises(redis.ResponseError, match="no such index"):
        clients[3].ft("books").search("*")


def test_every_node_gives_the_best_matches_with_the_same_scores(common_ring):
    common_ring[0].call(*"FT.CREATE ranked PREFIX 1 r: SCHEMA t TEXT".split())
    texts = ["cheap memory for old boards", "spare parts"] * 15
    for number, text in enumerate(texts + ["memory memory"]):
        common_ring[0].call("HSET", f"r:{number:02}", "t", text)
    # The word and its stem are two terms. Each is in 16 of 31 documents.
    damping = 1.2 * (0.25 + 0.75 * 2 / ((15 * 4 + 16 * 2) / 31))
    best = 2 * math.log(1 + 15.5 / 16.5) * 2 * 2.2 / (2 + damping)
    scores = set()
    for node in common_ring:
        found = node.client().ft("ranked").search(
            Query("memory").with_scores().paging(0, 12))
        assert ids(found) == ["r:30"] + [f"r:{2 * n:02}" for n in range(11)]
        scores.add(float(found.docs[0].score))
    assert list(scores) == [pytest.approx(best, rel=1e-9)]
    common_ring[0].call("FT.DROPINDEX", "ranked", "DD")


def test_the_default_dialect_and_the_replies_for_glide(start_node):
    node = start_node()
    node.call(*"FT.CREATE i SCHEMA name TEXT note TEXT".split())
    node.call("HSET", "k", "name", "oak chair", "note", "suits any table")
    search = "FT.SEARCH", "i", "@name:oak table", "NOCONTENT"
    assert node.call(*search) == [0]
    assert node.call(*search, "DIALECT", 2) == [1, "k"]
    node.call("CONFIG", "SET", "search-default-dialect", 2)
    assert node.call(*search, "DIALECT", 1) == [0]
    with socket.create_connection((node.host, node.port), TIMEOUT) as glide:
        glide.sendall(b"HELLO 3\r\nCLIENT SETINFO LIB-NAME GlidePy\r\n"
                      b"FT.SEARCH i '@name:oak table' NOCONTENT\r\nQUIT\r\n")
        with glide.makefile("rb") as replies:
            assert replies.read().endswith(b"*2\r\n:1\r\n$1\r\nk\r\n+OK\r\n")


@pytest.mark.full
def test_a_mixed_ring_answers_as_the_old_release_until_finalize(make_ring):
    ring = make_ring(3)
    for node in ring:
        node.server = old_server(LATEST)
        node.start(wait=False)
    ring.wait_healthy()
    ring[0].call(*"FT.CREATE i SCHEMA name TEXT note TEXT".split())
    ring[0].call("HSET", "a", "name", "oak chair", "note", "suits any table")
    ring[0].call("HSET", "b", "name", "oak table")
    search = "FT.SEARCH", "i", "@name:oak table", "NOCONTENT"
    noindex = "FT.CREATE j SCHEMA n NUMERIC NOINDEX".split()
    for node in ring:
        node.stop()
        node.server = SERVER
        node.start()
        ring.wait_healthy()
        assert [each.call(*search) for each in ring] == [[2, "a", "b"]] * 3
        for command in noindex, (*search, "WITHSCORES"):
            with pytest.raises(redis.ResponseError, match="finalize"):
                node.call(*command)
    finalize(ring)
    assert [node.call(*search) for node in ring] == [[1, "b"]] * 3
    assert ring[0].call("FT.SEARCH", "i", "table", "NOCONTENT") == [2, "b", "a"]
    ring[0].call(*noindex)


def test_a_cluster_client_searches_the_whole_ring(make_ring):
    ring = make_ring(3)
    for node in ring:
        node.cluster_port = free_port()
        node.options += ["--cluster-client-port", node.cluster_port]
        node.start(wait=False)
    ring.wait_healthy()
    ring[0].call("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC")
    for number in range(30):
        ring[0].call("HSET", number, "n", number)
    for node in ring:
        address = node.host, node.cluster_port
        with resp.Client(resp.connect(address, TIMEOUT)) as client:
            assert client(*"FT.SEARCH i * NOCONTENT SORTBY n LIMIT 28 5"
                          .split()) == [":30", b"28", b"29"]


def test_a_search_keeps_its_place_in_a_pipeline(start_node):
    client = start_node().client()
    client.ft("i").create_index([TagField("state")])
    pipeline = client.pipeline(transaction=False)
    for number in range(50):
        pipeline.hset(f"job:{number}", "state", "new")
        pipeline.execute_command("FT.SEARCH", "i", "@state:{new}", "NOCONTENT")
        pipeline.hset(f"job:{number}", "state", "done")
    assert pipeline.execute()[1::3] == [[1, f"job:{n}"] for n in range(50)]


@pytest.mark.ci
def test_searches_are_whole_after_a_freeze_and_a_crash(start_ring):
    ring = start_ring(3)
    cache = Cache(ring[0])
    cache.store(ring[0].client(), 30)
    for frozen, other in zip(ring, (ring[1], ring[2], ring[0])):
        waiting = frozen.client()
        frozen.pause()
        cache.store(other.client(), 10)
        waiting.connection.send_command("FT.SEARCH cache * LIMIT 0 0")
        frozen.resume()
        assert waiting.connection.read_response() == [cache.count]
    ring[0].kill()
    client = ring[1].client()
    assert all(cache.check(client, number) for number in range(cache.count))


@pytest.mark.full
def test_a_full_cache_stays_level_when_a_node_dies_and_one_joins(start_ring):
    ring = start_ring(4, "--maxmemory", MAXMEMORY, "--replicas", 3,
                      "--maxmemory-policy", "allkeys-lru", "--io-threads", 1)
    lasting, victim = ring[:3], ring[3]
    clients = [node.client() for node in lasting]
    cache = Cache(ring[0])
    while not all(node.info("stats")["evicted_keys"] for node in ring):
        cache.store(clients[0], 200)
    # The buffers of a burst evict keys before the data alone fills memory.
    for _ in range(150):
        cache.store(clients[0], 5)
    events = [victim.kill, lambda: ring.add()[0].start(wait=False), None]
    periods, searches = [], 0
    for event in events:
        samples, end = [], time.monotonic() + CACHE_SECONDS / len(events)
        while time.monotonic() < end:
            for writer, reader in zip(clients, clients[1:] + clients[:1]):
                cache.store(writer, 2)
                # Only eviction may cause a miss.
                for number in cache.count - 1, random.randrange(cache.count):
                    assert (cache.check(reader, number)
                            or not reader.exists(f"cache:{number}"))
                    searches += 1
            samples += [node.resident() for node in lasting]
            time.sleep(0.1)
        periods.append(samples)
        if event:
            event()
    wait_for(lambda: ring[4].info("everything")["search_rows"] > 0)
    wait_for(lambda: int(clients[0].ft("cache").info()["num_docs"])
             == clients[0].dbsize() > 0)
    medians = [statistics.median(samples) for samples in periods]
    peak = max(map(max, periods))
    print(f"{searches} searches, {cache.count} writes,",
          f"{clients[0].dbsize()} keys left; resident MiB by period:",
          *(f"{median / 2**20:.1f}" for median in medians),
          f"peak {peak / 2**20:.1f}, limit {MAXMEMORY >> 20}")
    # The join takes keys from the others, and a slow writer cannot refill them.
    assert max(medians) <= 1.05 * min(medians[:2])
    assert peak <= 1.1 * MAXMEMORY
