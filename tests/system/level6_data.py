"""What release 0.4 can store beyond level5_data.py.

tests/golden/level6.tar.xz was made by `python3 level6_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has the folders of level 4, and these:

    tier        as at level 5, with hashes that left memory with change sets
    spreading   node0 .. node3, killed while a co-location rule ended in slices.
                Their logs have receipts and shed-through stamps, and their
                catalogs have an eviction rule from the file of node3.
"""

import shutil
import sys
from pathlib import Path

import level4_data
import level5_data
from harness import lasting_ring, pairs, wait_for
from level4_data import HINTED, has_peers
from level5_data import OPTIONS, POLICY, TIER_OPTIONS, cold_value

CHANGED = {f"changed{n}": {**{f"f{i}": cold_value(i) for i in range(1, 8)},
                           "added": str(n)} for n in range(50)}
SPREADING_OPTIONS = ("--appendonly", "yes", "--disk-max-bytes", "64mb",
                     "--maxmemory", "48mb", "--colocation-max-keys", 100)
FILE_RULE = ("--eviction-policy-prefix", "file:", "volatile-ttl")
RULED = {f"q:{n}": str(n) for n in range(2000)}
DELETED = list(HINTED)[::2]
YIELDING = 2  # the number of the member that has its primaries off


def write_more(nodes):
    level5_data.write_more(nodes)
    if has_peers(nodes[0]):
        for words in (("config", "set", "read-quorum", 3),
                      ("config", "unset", "read-quorum"),
                      ("primaries", "off", YIELDING)):
            assert nodes[0].ctl(*words).returncode == 0


def check_settings(node):
    """The unset quorum wins over any in the node's file."""
    assert node.call("CONFIG", "GET", "read-quorum")[1] == "2"
    wait_for(lambda: not {0, YIELDING} & {
        run[2] for run in pairs(node.call("KULA.RING"))["primaries"]})


def check_tier(node):
    level5_data.check_tier(node)
    client = node.client()
    assert all(client.hgetall(key) == CHANGED[key] for key in CHANGED)


def make_tier_fixture(folder):
    level5_data.make_tier_fixture(folder / "scratch")
    with lasting_ring(folder / "scratch", 1, *TIER_OPTIONS) as ring:
        shutil.copytree(folder / "tier", ring[0].dir, dirs_exist_ok=True)
        node, = ring.start()
        client = node.client()
        for key in CHANGED:
            client.hset(key, mapping={f"f{i}": cold_value(i) for i in range(8)})
        for step in range(2):
            client.config_set("maxmemory", "2mb")
            wait_for(lambda: node.info()["disk_only_keys"] == client.dbsize())
            client.config_set("maxmemory", "40mb")
            for key in CHANGED if step == 0 else []:
                client.hdel(key, "f0")
                client.hset(key, "added", CHANGED[key]["added"])
    shutil.rmtree(folder / "tier")
    node.dir.rename(folder / "tier")


def check_spreading_keys(node):
    assert node.call("MGET", *RULED) == list(RULED.values())
    assert node.call("MGET", *HINTED) == [
        None if key in DELETED else value for key, value in HINTED.items()]
    assert pairs(node.call("KULA.PREFIX", "GET", FILE_RULE[1]))[POLICY] == \
        FILE_RULE[2]


def count_spread(node):
    """Return in how many slots a sample of the rule's keys is."""
    return len({pairs(node.call("KULA.RING", "KEY", key))["slot"]
                for key in list(RULED)[:100]})


def shed_tombstones(ring):
    pipeline = ring[0].client().pipeline(transaction=False)
    for n in range(5000):  # beyond 5 % of maxmemory
        pipeline.set(f"{n:1000}", 1, px=1)
    pipeline.execute()
    wait_for(lambda: any(node.info()["tombstones_shed"] for node in ring))


def make_spreading_fixture(folder):
    folder.mkdir()
    with lasting_ring(folder, 4, *SPREADING_OPTIONS) as ring:
        ring[3].options += FILE_RULE
        client = ring.start()[0].client()
        client.execute_command("KULA.COLOCATE", "ADD", "q:")
        client.mset(RULED)
        for node in ring[2:]:
            node.kill()
        for key, value in HINTED.items():
            wait_for(lambda: client.set(key, value))
        ring.start()
        client.delete(*DELETED)
        shed_tombstones(ring)
        check_spreading_keys(ring[0])
        client.connection.send_command("KULA.COLOCATE", "DEL", "q:")
        wait_for(lambda: count_spread(ring[0]) > 10)
        for node in ring:
            node.pause()
    for node in ring:
        node.log_path.unlink()


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level4_data.make_fixtures(top, write_more, *OPTIONS)
    (top / "scratch").mkdir()
    make_tier_fixture(top)
    shutil.rmtree(top / "scratch")
    make_spreading_fixture(top / "spreading")
