"""Rings of three that releases 0.2, 0.6 and 0.9 left after an orderly stop.

tests/golden/stopped-rings.tar.xz was made by `python3 stopped_rings_data.py
FOLDER SERVER...`, with the servers of COMMITS, the kula-ctl of release 1.0
beside KULA_SERVER, and tests/process in PYTHONPATH. Do not alter what this
writes or reads. The archive has a folder for each commit, with:

    node0 .. node2  a ring with logs and default settings, after SIGTERM
    keys.json       that release's result of level11_data.read_keys()
"""

import json
import sys
from pathlib import Path

import level4_data
import level11_data
from harness import lasting_ring

COMMITS = "65fb382", "7279775e", "fcb27f35"
# The disk limit makes the preallocated segments small.
OPTIONS = "--appendonly", "yes", "--disk-max-bytes", "64mb"


def check(node, folder):
    assert level11_data.read_keys(node) == json.loads(
        (folder / "keys.json").read_text())
    level4_data.check_rules(node)
    level4_data.check_users_and_functions(node)


def make_fixture(folder, server):
    folder.mkdir()
    with lasting_ring(folder, 3, *OPTIONS) as ring:
        for node in ring:
            node.server = server
        level4_data.write_rules(ring.start()[0])
        level11_data.write_keys(ring)
        (folder / "keys.json").write_text(
            json.dumps(level11_data.read_keys(ring[0])))
        for node in ring:
            check(node, folder)
        for node in ring:
            node.stop()
    for node in ring:
        node.log_path.unlink()


if __name__ == "__main__":
    for commit, program in zip(COMMITS, sys.argv[2:]):
        make_fixture(Path(sys.argv[1], commit).resolve(), program)
