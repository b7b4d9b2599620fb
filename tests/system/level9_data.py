"""What release 0.7 can store beyond level8_data.py.

tests/golden/level9.tar.xz was made by `python3 level9_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has the folders of level 4, whose backup
has a rule against compression, and these:

    tier, full  as at level 8
    messages    node0 .. node2, after SIGKILL. Scripts and transactions that
                publish wrote their logs. Two nodes set one directive in turn.
    imported    a single node that began with dump.rdb, and then saved.
"""

import shutil
import sys
from pathlib import Path

import level4_data
import level6_data
import level8_data
from harness import TIMEOUT, lasting_ring, pairs, wait_for
from level5_data import OPTIONS, POLICY

UNCOMPRESSED = "bits:"
ANNOUNCE = "redis.call('PUBLISH', 'news', redis.call('INCR', KEYS[1]))"
ROUNDS = 50
IMPORTED = {f"key{n}": str(n) for n in range(100)}


def write_more(nodes):
    level6_data.write_more(nodes)
    nodes[0].call("KULA.PREFIX", "SET", UNCOMPRESSED, "COMPRESSION", "no")


def check_compression_rule(node):
    rule = pairs(node.call("KULA.PREFIX", "GET", UNCOMPRESSED))
    assert rule["compression"] == "no"


def check_messages(node):
    assert node.call("MGET", "scripts", "transactions") == [str(ROUNDS)] * 2
    wait_for(lambda: node.call("CONFIG", "GET", POLICY)[1] == "volatile-ttl")


def make_messages_fixture(folder):
    folder.mkdir()
    with lasting_ring(folder, 3, "--appendonly", "yes") as ring:
        ring.start()
        ring[0].call("CONFIG", "SET", POLICY, "volatile-lfu")
        ring[1].call("CONFIG", "SET", POLICY, "volatile-ttl")
        with ring[2].client().pubsub() as listener:
            listener.subscribe("news")
            for n in range(ROUNDS):
                client = ring[n % 3].client()
                client.eval(ANNOUNCE, 1, "scripts")
                client.pipeline().incr("transactions").publish(
                    "news", n).execute()
        for node in ring:
            check_messages(node)
            wait_for(lambda: b"volatile-ttl" in (
                node.dir / "kula.members").read_bytes())


def check_imported(node):
    assert node.call("MGET", *IMPORTED, "later") == [*IMPORTED.values(), "1"]
    assert node.call("CONFIG", "GET", "save")[1].startswith("3600 1")


def make_imported_fixture(scratch):
    with lasting_ring(scratch, 1) as ring:
        node, = ring.start()
        node.client().mset(IMPORTED)
        assert node.ctl("export", scratch / "dump.rdb").returncode == 0
        node.kill()
        shutil.rmtree(node.dir)
        node.dir.mkdir()
        (scratch / "dump.rdb").rename(node.dir / "dump.rdb")
        del node.options[node.options.index("--ring-seeds"):]
        node.start().call("SET", "later", 1)
        check_imported(node)
        node.client().shutdown()
        assert node.process.wait(TIMEOUT) == 0
    node.dir.rename(scratch.with_name("imported"))


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level4_data.make_fixtures(top, write_more, *OPTIONS)
    for make, folder in ((level6_data.make_tier_fixture, top),
                         (level8_data.make_full_fixture, top / "scratch"),
                         (make_imported_fixture, top / "scratch")):
        (top / "scratch").mkdir()
        make(folder)
        shutil.rmtree(top / "scratch")
    make_messages_fixture(top / "messages")
    for log in [*top.rglob("node*.log")]:
        log.unlink()
