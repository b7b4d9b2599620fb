"""What release 2.0 can store beyond level11_data.py.

tests/golden/level13.tar.xz was made by `python3 level13_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. Each part has an index with GEO and NOINDEX fields. The
folders are:

    node0 .. node3  a divided ring with default settings, after SIGKILL. Its
                    logs have scripts that published to a subscriber. Its
                    ledgers have the holds of two windows. That of ORDERED has
                    its order too and was acknowledged, but some pieces had not
                    run. That of UNORDERED has no order.
    backup          that ring's backup, from before those windows
    saved           a single node without a log, after SHUTDOWN SAVE
    replies         keys.json, which is that release's result of read_keys()
"""

import json
import sys
import time
from pathlib import Path

import level11_data
from divided import connect, mset, ordering_primary
from harness import CTL, lasting_ring, run, wait_for

NODES = 4
INDEX = "PREFIX 1 place: SCHEMA name TEXT WEIGHT 2 at GEO note TEXT NOINDEX"
PLACES = {"place:1": {"name": "harbour", "at": "10,53", "note": "unsearched"},
          "place:2": {"name": "summit", "at": "11,47", "note": "unsearched"}}
SEARCHES = {"harbour": [1, "place:1"], "@at:[11 47 5 km]": [1, "place:2"],
            "unsearched": [0]}
PUBLISHER = "redis.call('PUBLISH', 'news', redis.call('INCR', KEYS[1]))"
# These have no common prefix, so no learned rule brings them into one set.
ORDERED = [f"{i}ordered" for i in range(16)]
UNORDERED = [f"{i}denied" for i in range(16)]
VALUE, NEVER = "value of an ordered window", "value of a denied window"
DELAY = 0.05  # seconds on each link


def write(nodes):
    node = nodes[0]
    level11_data.write(nodes)
    node.call("FT.CREATE", "places", *INDEX.split())
    for key, place in PLACES.items():
        node.client().hset(key, mapping=place)
    with nodes[1].client().pubsub() as listener:
        listener.subscribe("news")
        wait_for(listener.get_message)
        for each in nodes[:3]:
            each.call("EVAL", PUBLISHER, 1, "published")


def check(node, folder):
    level11_data.check(node, folder)
    for query, reply in SEARCHES.items():
        wait_for(lambda: node.call("FT.SEARCH", "places", query,
                                   "NOCONTENT") == reply, query)
    assert node.call("GET", "published") == "3"


def check_ring(node):
    assert node.call("MGET", *ORDERED) == [VALUE] * len(ORDERED)
    assert node.call("EXISTS", *UNORDERED) == 0


def keys_in_logs(folders):
    """Return the keys with a value. A held command has not written one yet."""
    listed = run(CTL, "log", "check", "--keys",
                 *(folder / "appendonlydir" for folder in folders), check=True)
    return {line.split()[-1].strip('"') for line in listed.stdout.splitlines()}


def kill_within_windows(ring):
    """An MSET is answered at its order, one delay before its pieces run."""
    first, second, _ = (connect(node) for node in ring
                        if node is not ordering_primary(ring))
    ring.delay(ring, ring, DELAY)
    # The primaries learn to wait that long for a coordinator.
    for client in [first, second] * 10:
        began = time.monotonic()
        assert client(*mset([f"{i}warm" for i in range(16)], 1)) == "+OK"
        took = time.monotonic() - began
    time.sleep(20 * DELAY)
    first.send(*mset(ORDERED, VALUE))
    time.sleep(0.6 * took)
    second.send(*mset(UNORDERED, NEVER))
    assert first.reply() == "+OK"
    for node in ring:
        node.process.kill()


def make_ring_fixture(folder):
    with lasting_ring(folder, NODES, relay=True) as ring:
        node = ring.start()[0]
        write(ring[:3])
        (folder / "replies").mkdir()
        (folder / "replies/keys.json").write_text(
            json.dumps(level11_data.read_keys(node)))
        assert node.ctl("backup", folder / "backup").returncode == 0
        for each in ring:
            check(each, folder)
        kill_within_windows(ring)
    # Timing decides these. If one fails, run this again.
    written = keys_in_logs(node.dir for node in ring)
    assert "counter" in written and not written >= {*ORDERED}
    assert not written & {*UNORDERED}
    assert any(NEVER.encode() in path.read_bytes()
               for path in folder.glob("node*/appendonlydir/*.log"))


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level11_data.make_saved_fixture(top / "scratch", write)
    make_ring_fixture(top)
    for log in [*top.glob("node*.log")]:
        log.unlink()
