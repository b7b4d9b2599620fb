"""What release 0.9 can store.

tests/golden/level11.tar.xz was made by `python3 level11_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The keys have every type and form, but are fewer than in
the earlier fixtures, so that the archive stays under 1 MB. Its folders are:

    node0 .. node2  a ring with logs and `only-home-votes`, in which a key has
                    expired. Two nodes were killed, node0 took the writes of
                    FORKED alone, and then it was killed too.
    backup          that ring's backup, from before the kills
    saved           a single node without a log, after SHUTDOWN SAVE
    replies         keys.json, which is that release's result of read_keys()
"""

import json
import shutil
import sys
from pathlib import Path

import level4_data
import level9_data
from harness import TIMEOUT, lasting_ring, wait_for
from level5_data import POLICY
from releases import STRINGS
from sample_data import FAR_MS, KINDS, add

RING_OPTIONS = ("--appendonly", "yes", "--sloppy-quorum", 1)
FORKED = {f"forked{i}": str(i) for i in range(20)}
PLAIN = {"key1": STRINGS["key1"], "\0\r\n": "\0", "compressed": "abc" * 40000,
         "cart:1": "versioned", "near:a": "b"}
COLLECTIONS = {f"{kind}:{size}": size for kind in KINDS for size in (3, 600)}
FIELD = "element-000000000001"
DOCUMENT = {"count": 1, "list": [None, True, 1.5, "é"]}
READS = [
    ("MGET", *PLAIN, "deleted", "expired", "counter"), ("PEXPIRETIME", "key1"),
    ("HPEXPIRETIME", "hash:3", "FIELDS", 1, FIELD),
    ("XPENDING", "stream:600", "group"), ("JSON.GET", "json"),
    ("PFCOUNT", "hll"), ("BF.MEXISTS", "bloom", "a", "b", "c")]


def write(nodes):
    node = nodes[0]
    level4_data.write_rules(node)
    node.call("KULA.PREFIX", "SET", "bull:", POLICY, "noeviction")
    node.call("KULA.PREFIX", "SET", level9_data.UNCOMPRESSED, "COMPRESSION",
              "no")
    write_keys(nodes)


def write_keys(nodes):
    node, client = nodes[0], nodes[0].client()
    client.mset({**PLAIN, "deleted": 1})
    for key, size in COLLECTIONS.items():
        add(client, key, range(size // 3 if "stream" in key else size))
        add(client, key, [size])
    for command in (
            ("DEL", "deleted"), ("PEXPIREAT", "key1", FAR_MS),
            ("HPEXPIREAT", "hash:3", FAR_MS, "FIELDS", 1, FIELD),
            ("XGROUP", "CREATE", "stream:600", "group", 0),
            ("XREADGROUP", "GROUP", "group", "one", "COUNT", 5, "STREAMS",
             "stream:600", ">"),
            ("JSON.SET", "json", "$", json.dumps(DOCUMENT)),
            ("JSON.NUMINCRBY", "json", "$.count", 2),
            ("PFADD", "hll", "a", "b"), ("BF.MADD", "bloom", "a", "b"),
            ("SET", "expired", 1, "PX", 1)):
        node.call(*command)
    for each in nodes:
        each.call("INCRBY", "counter", 10)
    wait_for(lambda: any(each.info()["expired_keys"] for each in nodes))


def read_keys(node):
    """Return the contents of write_keys() in a form that JSON can hold."""
    client = node.client()
    readers = {
        "hash": client.hgetall, "set": client.smembers, "bytes": client.get,
        "zset": lambda key: client.zrange(key, 0, -1, withscores=True),
        "list": lambda key: client.lrange(key, 0, -1), "stream": client.xrange}
    result = [*(readers[key.split(":")[0]](key) for key in COLLECTIONS),
              *(node.call(*command) for command in READS),
              node.client(db=level4_data.PINNED).mget("a", "b")]
    return json.loads(json.dumps(result, default=sorted))


def check(node, folder):
    replies = folder / "replies/keys.json"
    assert read_keys(node) == json.loads(replies.read_text())
    level4_data.check_users_and_functions(node)
    level9_data.check_compression_rule(node)
    assert "noeviction" in node.call("KULA.PREFIX", "GET", "bull:")


def check_ring(node):
    wait_for(lambda: node.call("MGET", *FORKED, "forked-counter") == [
        *FORKED.values(), "12"])
    assert node.call("CONFIG", "GET", "only-home-votes")[1] == "yes"
    level4_data.check_rules(node)


def make_ring_fixture(folder):
    # The disk limit makes the preallocated segments small.
    with lasting_ring(folder, 3, *RING_OPTIONS, "--appendfsync", "always",
                      "--disk-max-bytes", "64mb") as ring:
        node = ring.start()[0]
        node.call("CONFIG", "SET", "only-home-votes", "yes")
        node.call("CONFIG", "SET", "notify-keyspace-events", "Ex")
        with ring[1].client().pubsub() as listener:
            listener.psubscribe("*")
            write(ring)
        node.call("INCRBY", "forked-counter", 5)
        (folder / "replies").mkdir()
        (folder / "replies/keys.json").write_text(json.dumps(read_keys(node)))
        assert node.ctl("backup", folder / "backup").returncode == 0
        ring.wait_healthy()
        for other in ring[1:]:
            other.kill()
        for key, value in FORKED.items():
            wait_for(lambda: node.call("SET", key, value))
        assert node.call("INCRBY", "forked-counter", 7) == 12


def make_saved_fixture(scratch, write=write):
    scratch.mkdir()
    with lasting_ring(scratch, 1) as ring:
        node, = ring.start()
        write([node] * 3)
        node.client().shutdown(save=True)
        assert node.process.wait(TIMEOUT) == 0
    node.dir.rename(scratch.with_name("saved"))
    shutil.rmtree(scratch)


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    make_saved_fixture(top / "scratch")
    make_ring_fixture(top)
    for log in [*top.glob("node*.log")]:
        log.unlink()
