"""What release 0.5 can store beyond level6_data.py.

tests/golden/level7.tar.xz was made by `python3 level7_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has the folders of level 4, and these:

    tier    as at level 6
    auto    node0 .. node3, with `replicas auto` and a copy on each. They have
            a ring-wide policy, and compressed values in compacted logs.
"""

import shutil
import sys
from pathlib import Path

import level4_data
import level6_data
from harness import lasting_ring, pairs, wait_for
from level5_data import OPTIONS, POLICY

AUTO_OPTIONS = ("--appendonly", "yes", "--maxmemory", "96mb")
PAGES = {f"page{n}": f"<p>{n}</p>" * 200 for n in range(2000)}
PAGE_BYTES = sum(map(len, PAGES.values()))


def copies(node):
    state = pairs(node.call("KULA.TOPOLOGY", "STATUS"))
    return None if state["busy"] else state["replicas"]


def check_auto(node):
    assert pairs(node.call("KULA.STATUS"))["replicas_mode"] == "auto"
    assert copies(node) == 4
    assert node.call("CONFIG", "GET", POLICY)[1] == "volatile-lfu"
    assert node.call("MGET", *PAGES) == list(PAGES.values())


def make_auto_fixture(folder):
    folder.mkdir()
    with lasting_ring(folder, 4, *AUTO_OPTIONS) as ring:
        ring.start()[0].client().mset(PAGES)
        assert ring[0].ctl("replicas", "auto", "--yes").returncode == 0
        ring[0].call("CONFIG", "SET", POLICY, "volatile-lfu")
        for node in ring:
            wait_for(lambda: copies(node) == 4)
            wait_for(lambda: node.info()["used_memory_dataset"]
                     < PAGE_BYTES / 2)
            node.call("BGREWRITEAOF")
            wait_for(lambda: node.info()["aof_rewrites"]
                     and not node.info()["aof_rewrite_in_progress"])
        check_auto(ring[0])
        for node in ring:
            node.stop()
    for node in ring:
        node.log_path.unlink()


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level4_data.make_fixtures(top, level6_data.write_more, *OPTIONS)
    (top / "scratch").mkdir()
    level6_data.make_tier_fixture(top)
    shutil.rmtree(top / "scratch")
    make_auto_fixture(top / "auto")
