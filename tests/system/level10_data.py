"""What release 0.8 can store beyond level9_data.py.

tests/golden/level10.tar.xz was made by `python3 level10_data.py FOLDER`, with
that release as KULA_SERVER and tests/process in PYTHONPATH. Do not alter what
this writes or reads. The archive has the folders of level 9, and this one:

    raised  node0 .. node2, after SIGKILL. The ring began at level 9, so its
            settings have the time of the raise. Every field of two hashes
            expires, and one of the two also has a TTL of its own.
"""

import shutil
import sys
from pathlib import Path

import level4_data
import level6_data
import level8_data
import level9_data
from harness import lasting_ring, wait_for
from level5_data import OPTIONS
from releases import level, unpacked

FAR_SECONDS = 4_102_444_800  # the year 2100
FIELDS = {"a": "1", "b": "2"}
RAISE_LINE = b"numbered-stamps "


def check_raised(node):
    assert node.call("MGET", "before", "after") == ["9", "10"]
    for key, expiry in ("fields", -1), ("both", FAR_SECONDS + 1):
        assert node.client().hgetall(key) == FIELDS
        assert node.call("EXPIRETIME", key) == expiry
        assert node.call("HEXPIRETIME", key, "FIELDS", 2,
                         *FIELDS) == [FAR_SECONDS] * 2
    wait_for(lambda: RAISE_LINE in (node.dir / "kula.members").read_bytes())


def found_at_level(ring, number):
    """Start a ring that an earlier release founded and nobody has finalized."""
    for name in "kula.node", "kula.members":
        shutil.copyfile(unpacked(f"level{number}") / "saved" / name,
                        ring[0].dir / name)
    ring[0].start()
    assert {level(node) for node in ring.start()} == {number}
    return ring


def make_raised_fixture(folder):
    folder.mkdir()
    with lasting_ring(folder, 3, "--appendonly", "yes") as ring:
        node = found_at_level(ring, 9)[0]
        node.call("SET", "before", 9)
        assert node.ctl("upgrade", "finalize", "--yes").returncode == 0
        node.call("SET", "after", 10)
        for key in "fields", "both":
            node.client().hset(key, mapping=FIELDS)
            node.call("HEXPIREAT", key, FAR_SECONDS, "FIELDS", 2, *FIELDS)
        node.call("EXPIREAT", "both", FAR_SECONDS + 1)
        for node in ring:
            check_raised(node)


if __name__ == "__main__":
    top = Path(sys.argv[1]).resolve()
    level4_data.make_fixtures(top, level9_data.write_more, *OPTIONS)
    for make, folder in ((level6_data.make_tier_fixture, top),
                         (level8_data.make_full_fixture, top / "scratch"),
                         (level9_data.make_imported_fixture, top / "scratch")):
        (top / "scratch").mkdir()
        make(folder)
        shutil.rmtree(top / "scratch")
    level9_data.make_messages_fixture(top / "messages")
    make_raised_fixture(top / "raised")
    for log in [*top.rglob("node*.log")]:
        log.unlink()
