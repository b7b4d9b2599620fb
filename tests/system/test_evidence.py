"""What testing.md and the README say of the tests must be true of the tree."""

import re

import pytest

from harness import TOP, run
from servers import BUILD

PAGE = (TOP / "utils/docs/internals/testing.md").read_text()


def count(pattern):
    return len(list(TOP.glob(pattern)))


def test_counts_come_from_the_tree():
    readme = (TOP / "src/cluster/replication/log/README").read_text()
    rules = re.findall(r"^ ?\d+\. ", readme.split("\nRules\n")[1], re.M)
    stated = re.findall(r"^\| ([^|]+) \| (\d+) \|", PAGE, re.M)
    assert {kind: int(number) for kind, number in stated} == {
        "Rules of the replicated log": len(rules),
        "Spin models": count("tests/model/*.pml"),
        "Swarms": count("tests/sim/swarms/*swarm.c"),
        "Planted bugs": count("tests/sim/bugs/**/*.patch"),
        "Fuzz targets": count("tests/fuzz/fuzz_*.c")}
    least, = re.findall(r"over\s+(\d+)\s+planted", (TOP / "README").read_text())
    assert 0 < count("tests/sim/bugs/**/*.patch") - int(least) <= 100


@pytest.mark.full
def test_planted_bug_replays_as_printed():
    name, printed = re.search(r"check-bugs (\S+)\n((?:    .*\n)+)",
                              PAGE).groups()
    output = run(TOP / "tests/sim/check-bugs", name, cwd=BUILD,
                 timeout=600).stdout
    for line in printed.splitlines():
        parts = map(re.escape, line.strip().split("..."))
        assert re.search(".*".join(parts), output), output
