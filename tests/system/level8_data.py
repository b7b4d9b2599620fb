"""What release 0.6 can store beyond level7_data.py.

tests/golden/level8.tar.xz was made by `python3 level8_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has the folders of level 4, and these:

    tier    as at level 6
    full    a single node's compacted log, after SIGKILL. Its data fits into
            maxmemory only with a dictionary. Some values were edited after
            their compression.
    cache   node0 .. node2, without logs. They have users, a ring-wide
            `server-view ring`, and `sloppy-quorum 1`.
"""

import base64
import random
import shutil
import sys
from pathlib import Path

import level4_data
import level6_data
from harness import lasting_ring, wait_for
from level5_data import OPTIONS
from resident import await_maxmemory
from sample_data import FAR_MS

FULL_OPTIONS = ("--appendonly", "yes", "--maxmemory", "48mb",
                "--maxmemory-policy", "noeviction")
# LZ4 finds nothing to shrink in it.
COMMON = base64.b85encode(random.Random(8).randbytes(2880)).decode()
BATCHES = [range(first, first + 100) for first in range(0, 15_000, 100)]
EDITED = range(200)
CACHE_SETTINGS = {"server-view": "ring", "sloppy-quorum": "1"}


def record(number):
    """Even numbers are hashes, and odd ones strings."""
    if number % 2:
        return f"{number}{COMMON}"
    return {f"f{i}": f"{number}{COMMON[i::3]}" for i in range(3)}


def check_full(node):
    pipeline = node.client().pipeline(transaction=False)
    for numbers in BATCHES:
        for n in numbers:
            (pipeline.get if n % 2 else pipeline.hgetall)(n)
        assert pipeline.execute() == [
            record(n) + "!" if n in EDITED[1::2] else record(n)
            for n in numbers]
    for n in EDITED[::2]:
        assert node.call("HPEXPIRETIME", n, "FIELDS", 1, "f0") == [FAR_MS]
    info = node.info()
    assert info["maxmemory"] < (
        info["used_memory_dataset"] + info["compression_saved_bytes"])
    await_maxmemory(node)


def make_full_fixture(scratch):
    with lasting_ring(scratch, 1, *FULL_OPTIONS) as ring:
        node, = ring.start()
        pipeline = node.client().pipeline(transaction=False)
        for numbers in BATCHES:
            for n in numbers:
                if n % 2:
                    pipeline.set(n, record(n))
                else:
                    pipeline.hset(n, mapping=record(n))
            pipeline.execute()
        wait_for(lambda: node.info()["used_memory_dataset"] < 4 << 20)
        node.call("BGREWRITEAOF")
        wait_for(lambda: node.info()["aof_rewrites"]
                 and not node.info()["aof_rewrite_in_progress"])
        for n in EDITED[::2]:
            node.call("HPEXPIREAT", n, FAR_MS, "FIELDS", 1, "f0")
            node.call("APPEND", n + 1, "!")
        check_full(node)
    node.dir.rename(scratch.with_name("full"))


def has_cache_settings(node):
    return (node.client().config_get(*CACHE_SETTINGS) == CACHE_SETTINGS
            and "reader" in node.call("ACL", "USERS"))


def make_cache_fixture(folder):
    folder.mkdir()
    with lasting_ring(folder, 3) as ring:
        ring.start()[0].call("ACL", "SETUSER", "reader", "on", ">secret",
                             "~*", "+get")
        for setting in CACHE_SETTINGS.items():
            assert ring[0].ctl("config", "set", *setting).returncode == 0
        wait_for(lambda: all(map(has_cache_settings, ring)))
        for node in ring:
            node.stop()


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level4_data.make_fixtures(top, level6_data.write_more, *OPTIONS)
    for make, folder in ((level6_data.make_tier_fixture, top),
                         (make_full_fixture, top / "scratch")):
        (top / "scratch").mkdir()
        make(folder)
        shutil.rmtree(top / "scratch")
    make_cache_fixture(top / "cache")
    for log in [*top.rglob("node*.log")]:
        log.unlink()
