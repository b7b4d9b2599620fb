"""What release 0.3 can store beyond level4_data.py.

tests/golden/level5.tar.xz was made by `python3 level5_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has the folders of level 4, and these:

    tier      a single node whose values are mostly on disk, after SIGKILL
    nightly   dump.rdb, which redis-cli --rdb wrote over a larger snapshot
"""

import shutil
import sys
from pathlib import Path

import level4_data
from harness import lasting_ring, run

OPTIONS = ("--databases", 256)
TIER_OPTIONS = ("--appendonly", "yes", "--maxmemory", "40mb",
                "--disk-max-bytes", "128mb", "--rdbcompression", "no")
POLICY = "maxmemory-policy"
LONG_LIST = [f"{i:100}" for i in range(20000)]
COLD_KEYS = 6000


def write_more(nodes):
    node = nodes[0]
    node.call("KULA.PREFIX", "SET", "bull:", POLICY, "noeviction")
    node.call("KULA.DATABASE", "SET", 255, POLICY, "allkeys-lru")
    client = node.client(db=255)
    client.set("flushed", 1)
    client.flushdb()
    client.rpush("list0", *LONG_LIST)
    for step in range(3):  # between replica sets, these are preloads
        client.rename(f"list{step}", f"list{step + 1}")


def check_more(node, has_rules=True):
    client = node.client(db=255)
    assert client.keys() == ["list3"]
    assert client.lrange("list3", 0, -1) == LONG_LIST
    if has_rules:
        assert "noeviction" in node.call("KULA.PREFIX", "GET", "bull:")
        assert "allkeys-lru" in node.call("KULA.DATABASE", "GET", 255)


def cold_value(number):
    return f"{number:8000}"


def check_tier(node):
    pipeline = node.client().pipeline(transaction=False)
    for first in range(0, COLD_KEYS, 100):
        numbers = range(first, first + 100)
        for n in numbers:
            pipeline.get(n) if n % 10 else pipeline.hget(n, "field")
        assert pipeline.execute() == [
            cold_value(n) if n % 7 else None for n in numbers]


def make_tier_fixture(scratch):
    with lasting_ring(scratch, 1, *TIER_OPTIONS) as ring:
        client = ring.start()[0].client()
        for n in 3 * [*range(COLD_KEYS)]:  # so that the log is compacted
            if n % 10:
                client.set(n, cold_value(n))
            else:
                client.hset(n, "field", cold_value(n))
        client.delete(*range(0, COLD_KEYS, 7))
        check_tier(ring[0])
    ring[0].dir.rename(scratch.with_name("tier"))


def make_nightly_fixture(scratch):
    file = scratch.with_name("nightly") / "dump.rdb"
    file.parent.mkdir()
    with lasting_ring(scratch, 1) as ring:
        node, = ring.start()
        for count in 100, 50:
            node.call("FLUSHALL")
            node.client().mset({n: f"value{n}" for n in range(count)})
            run("redis-cli", "-p", node.port, "--rdb", file, check=True)


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level4_data.make_fixtures(top, write_more, *OPTIONS)
    for make in make_tier_fixture, make_nightly_fixture:
        (top / "scratch").mkdir()
        make(top / "scratch")
        shutil.rmtree(top / "scratch")
