"""What release 1.0 can store beyond level11_data.py.

tests/golden/level12.tar.xz was made by `python3 level12_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. Each part has search indexes, and a deleted index, user
and library. The folders are:

    node0 .. node2  a ring with logs and `sloppy-quorum majority`, after
                    SIGKILL. So many spares have left it that it is in its
                    second era, in which node2 joined with a freed number. Its
                    nodes restarted between the increments of a counter.
    backup          that ring's backup
    saved           a single node without a log, after SHUTDOWN SAVE
    replies         keys.json, which is that release's result of read_keys()
"""

import json
import shutil
import struct
import sys
from pathlib import Path

import level11_data
from harness import TIMEOUT, Node, lasting_ring, pairs, wait_for

RING_OPTIONS = ("--appendonly", "yes")
ERA_NUMBERS = 256  # an era ends when more numbers than these are removed
SPARES_AT_ONCE = 13
INDEXES = {
    "books": "ON JSON PREFIX 1 book: STOPWORDS 1 le SCHEMA"
             " $.title AS title TEXT WEIGHT 2 $.year AS year NUMERIC SORTABLE",
    "notes": "PREFIX 1 note: SCHEMA tags TAG SEPARATOR ; CASESENSITIVE"
             " v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"}
BOOKS = {"book:1": {"title": "running rings", "year": 2007},
         "book:2": {"title": "le cache", "year": 2009}}
NOTES = {"note:1": {"tags": "Red;blue", "v": struct.pack("<2f", 0, 0)},
         "note:2": {"tags": "red", "v": struct.pack("<2f", 3, 4)}}
NEAREST = ("*=>[KNN 1 @v $to]", "PARAMS", 2, "to", struct.pack("<2f", 3, 3))
SEARCHES = {("books", "@title:run"): "book:1",
            ("books", "@year:[2008 2010]"): "book:2",
            ("notes", "@tags:{Red}"): "note:1", ("notes", *NEAREST): "note:2"}
DELETED_LIBRARY = """#!lua name=deleted
redis.register_function('gone', function() end)"""


def write(nodes):
    node = nodes[0]
    level11_data.write(nodes)
    for name, definition in INDEXES.items():
        node.call("FT.CREATE", name, *definition.split())
    for key, book in BOOKS.items():
        node.call("JSON.SET", key, "$", json.dumps(book))
    for key, note in NOTES.items():
        node.client().hset(key, mapping=note)
    node.call("FT.CREATE", "deleted", "SCHEMA", "t", "TAG")
    node.call("FT.DROPINDEX", "deleted")
    node.call("ACL", "SETUSER", "deleted", "on", "+@search")
    node.call("ACL", "DELUSER", "deleted")
    node.call("FUNCTION", "LOAD", DELETED_LIBRARY)
    node.call("FUNCTION", "DELETE", "deleted")


def check(node, folder):
    level11_data.check(node, folder)
    assert sorted(node.call("FT._LIST")) == sorted(INDEXES)
    for search, key in SEARCHES.items():
        wait_for(lambda: node.call("FT.SEARCH", *search, "NOCONTENT",
                                   "DIALECT", 2) == [1, key], search)
    assert "deleted" not in node.call("ACL", "USERS")
    assert "deleted" not in str(node.call("FUNCTION", "LIST"))


def numbers(node):
    return sorted(pairs(row)["number"] for row in node.call("KULA.NODES"))


def check_ring(node):
    assert node.call("GET", "restarts") == "9"
    assert node.call("CONFIG", "GET", "sloppy-quorum")[1] == "majority"
    assert numbers(node) == [1, 2, 3]


def end_the_era(ring, scratch):
    """Let spares join and leave until their numbers are freed."""
    def removed():
        return ring[0].info("ring")["ring_nodes_removed"]

    for _ in range(ERA_NUMBERS // SPARES_AT_ONCE + 1):
        scratch.mkdir()
        spares = [Node(scratch / str(index), [
            "--ring-role", "spare", "--io-threads", 1, "--ring-seeds",
            *ring.seeds]) for index in range(SPARES_AT_ONCE)]
        try:
            for spare in spares:
                spare.start(wait=False)
            status = ring[0].ctl("status", "--nodes", len(ring) + len(spares),
                                 f"--wait={TIMEOUT}")
            assert status.returncode == 0, status.stdout
            ids = [spare.id() for spare in spares]
            wait_for(lambda: ring[0].call("KULA.TOPOLOGY", "APPLY", "LEAVE",
                                          *ids))
            for spare in spares:
                spare.wait()
        finally:
            for spare in spares:
                spare.close()
        shutil.rmtree(scratch)
    wait_for(lambda: removed() < ERA_NUMBERS, "the next era", 10 * TIMEOUT)


def make_ring_fixture(folder):
    # The disk limit makes the preallocated segments small.
    with lasting_ring(folder, 2, *RING_OPTIONS, "--appendfsync", "always",
                      "--disk-max-bytes", "64mb") as ring:
        end_the_era(ring.start(), folder / "scratch")
        ring.add()
        node = ring.start()[0]
        node.call("KULA.CONFIG", "SET", "sloppy-quorum", "majority")
        write(ring)
        for restarted in ring:
            restarted.stop()
            for each in ring.start():
                each.call("INCR", "restarts")
        (folder / "replies").mkdir()
        (folder / "replies/keys.json").write_text(
            json.dumps(level11_data.read_keys(node)))
        assert node.ctl("backup", folder / "backup").returncode == 0
        for each in ring:
            check(each, folder)
            check_ring(each)


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level11_data.make_saved_fixture(top / "scratch", write)
    make_ring_fixture(top)
    for log in [*top.glob("node*.log")]:
        log.unlink()
