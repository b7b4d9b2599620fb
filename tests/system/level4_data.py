"""Everything that release 0.2 can store.

tests/golden/level4.tar.xz was made by `python3 level4_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has these folders:

    node0 .. node4   a ring with logs. Three nodes were killed, the other two
                     took the writes of HINTED, and then they were killed too.
    backup           that ring's backup, from before the kills
    saved            a single node without a log, after SHUTDOWN SAVE
    snapshot         a single node's snapshot of its log, as appendonlydir
    replies          keys.json, which is that release's result of read_keys()
"""

import json
import shutil
import sys
from pathlib import Path

from harness import TIMEOUT, lasting_ring, wait_for
from releases import LIBRARY, STRINGS
from sample_data import FAR_MS, change, dump, fill

PINNED = 1
HINTED = {f"hinted{i}": str(i) for i in range(200)}
ITEMS = [f"item{i}" for i in range(3000)]
PLAIN = {**STRINGS, "\0\r\n": "\0", "compressed": "abc" * 40000,
         "cart:1": "versioned", "strict:1": "a", "near:a": "b", "near:b": "c"}
DOCUMENTS = {
    "json:small": {"count": 1, "list": [None, True, 1.5, "é"]},
    "json:large": {"count": 1, "list": [{"name": item} for item in ITEMS]}}
SIZES = {"small": 5, "large": len(ITEMS)}


def has_peers(node):
    return len(node.call("KULA.NODES")) > 1


def write_rules(node):
    node.call("KULA.PREFIX", "SET", "cart:", "CONFLICT", "siblings")
    node.call("KULA.PREFIX", "SET", "strict:", "R", 1, "MODE", "strict")
    if has_peers(node):
        node.call("KULA.COLOCATE", "ADD", "near:")
    node.call("CONFIG", "SET", "pinned-databases", PINNED)
    node.client(db=PINNED).mset({"a": 1, "b": 2})
    node.call("FUNCTION", "LOAD", LIBRARY)
    node.call("ACL", "SETUSER", "reader", "on", ">secret", "~key*", "+get")


def check_rules(node):
    assert "siblings" in str(node.call("KULA.PREFIX", "GET", "cart:"))
    assert "strict" in node.call("KULA.PREFIX", "GET", "strict:")
    if has_peers(node):
        assert "near:" in str(node.call("KULA.COLOCATE", "LIST"))
    assert node.call("CONFIG", "GET", "pinned-databases")[1] == str(PINNED)


def check_users_and_functions(node):
    assert node.call("FCALL", "answer", 0) == 42
    reader = node.client(username="reader", password="secret")
    assert reader.get("key1") == STRINGS["key1"]
    assert "permissions" in node.call("ACL", "DRYRUN", "reader", "GET", "x")


def write_keys(nodes, db=0):
    client = nodes[0].client(db=db)
    call = client.execute_command
    fill(client)
    change(client)
    client.mset({**PLAIN, "deleted": 1})
    client.delete("deleted")
    client.pexpireat("key1", FAR_MS)
    for step in range(5):
        other = nodes[step % len(nodes)].client(db=db)
        other.pipeline().incr("counter", 10).decr("negative").execute()
    client.incrbyfloat("float", 1.5)
    client.setbit("bitmap", 100000, 1)
    client.sadd("integers", 1, 2, 3)
    call("GEOADD", "places", 13.361389, 38.115556, "Palermo")
    call("HSET", "fields", "lasting", 1, "expiring", 2)
    call("HPEXPIREAT", "fields", FAR_MS, "FIELDS", 1, "expiring")
    for key, document in DOCUMENTS.items():
        call("JSON.SET", key, "$", json.dumps(document))
        call("JSON.NUMINCRBY", key, "$.count", 2)
        call("JSON.ARRAPPEND", key, "$.list", '"last"')
    for name, size in SIZES.items():
        call("PFADD", f"hll:{name}", *ITEMS[:size])
        call("BF.MADD", f"bloom:{name}", *ITEMS[:size])


def read_keys(node, db=0):
    """Return the contents of write_keys() in a form that JSON can hold."""
    client = node.client(db=db)
    call = client.execute_command
    result = {
        **dump(client),
        "strings": client.mget(*PLAIN, "deleted", "counter", "negative",
                               "float"),
        "expiry": call("PEXPIRETIME", "key1"),
        "bitmap": client.bitpos("bitmap", 1),
        "integers": client.smembers("integers"),
        "places": client.geohash("places", "Palermo"),
        "fields": call("HPEXPIRETIME", "fields", "FIELDS", 2, "lasting",
                       "expiring"),
        "groups": client.xinfo_groups("stream:medium"),
        "pinned": node.client(db=PINNED).mget("a", "b")}
    for key in DOCUMENTS:
        result[key] = json.loads(call("JSON.GET", key))
    for name in SIZES:
        result[f"hll:{name}"] = client.pfcount(f"hll:{name}")
        result[f"bloom:{name}"] = call("BF.MEXISTS", f"bloom:{name}", *ITEMS)
    return json.loads(json.dumps(result, default=sorted))


def check_keys(node, expected, db=0):
    found = read_keys(node, db)
    assert [name for name in expected if found[name] != expected[name]] == []


def make_ring_fixture(folder, write_more, *options):
    # The disk limit makes the preallocated segments small.
    with lasting_ring(folder, 5, "--appendonly", "yes", "--appendfsync",
                      "always", "--disk-max-bytes", "64mb", *options) as ring:
        write_rules(ring.start()[0])
        write_keys(ring)
        write_more(ring)
        (folder / "replies").mkdir()
        (folder / "replies/keys.json").write_text(
            json.dumps(read_keys(ring[0])))
        assert ring[0].ctl("backup", folder / "backup").returncode == 0
        ring.wait_healthy()
        for node in ring[2:]:
            node.kill()
        for key, value in HINTED.items():
            wait_for(lambda: ring[0].call("SET", key, value))
        for node in ring[:2]:
            assert node.info()["hints_pending_count"] > 0


def make_single_fixture(target, part, write_more, *options):
    scratch = target.with_name("scratch")
    scratch.mkdir(parents=True)
    with lasting_ring(scratch, 1, *options) as ring:
        node, = ring.start()
        write_rules(node)
        write_keys(ring)
        write_more(ring)
        node.call("SAVE")
        node.client().shutdown(save=True)
        assert node.process.wait(TIMEOUT) == 0
    (node.dir / part).rename(target)
    shutil.rmtree(scratch)


def make_fixtures(top, write_more, *options):
    make_single_fixture(top / "saved", ".", write_more, *options)
    make_single_fixture(top / "snapshot/appendonlydir", "snapshot", write_more,
                        "--appendonly", "yes", *options)
    make_ring_fixture(top, write_more, *options)


if __name__ == "__main__":
    make_fixtures(Path(sys.argv[1]).resolve(), lambda nodes: None)
