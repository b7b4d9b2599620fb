"""The upgrade from the previous release, by the steps of utils/CHANGELOG.

test_deploy.py has the guide's ring, and test_helm.py a release of the chart."""

import itertools
import re

import pytest

from divided import mset, total
from harness import SERVER, TIMEOUT, TOP, run
from releases import LATEST, finalize, old_server
from steady_load import SteadyLoad
from test_default_saving import go_through, kill_all, use
from test_ring_saving import fill, values
from test_takeover import configure

pytestmark = pytest.mark.full

DEFAULTS = {"server-view": "ring", "quorum-error-disconnect": "all",
            "multi-key-isolation": "yes", "pipeline-order": "strict"}


def packaged_conf():
    """Return the previous release's kula.conf, and the same without the lines
    that CHANGELOG says to delete."""
    shown = run("git", "show", f"{LATEST}:utils/kula.conf", cwd=TOP)
    if shown.returncode != 0:
        pytest.skip(f"needs commit {LATEST}")
    step = (TOP / "utils/CHANGELOG").read_text().split("Delete these lines")[1]
    pinned = re.search(r"(?:^ {8}\S.*\n)+", step, re.MULTILINE)[0]
    lines = shown.stdout.splitlines()
    for line in pinned.splitlines():
        lines.remove(line.strip())
    return shown.stdout, "\n".join(lines)


def check_defaults(node):
    assert node.tool().config_get(*DEFAULTS) == DEFAULTS


@pytest.mark.parametrize("has_file", [False, True])
def test_a_single_node(make_node, has_file):
    node = make_node()
    before, after = packaged_conf() if has_file else ("", "")
    path = configure(node, before)
    node.server = old_server(LATEST)
    fill(node.start(), "old")
    path.write_text(after)
    node.client().shutdown(save=True)
    assert node.process.wait(TIMEOUT) == 0
    node.server = SERVER
    assert values(node.start()) == {"old"}
    finalize([node])
    fill(node, "new")
    assert values(node.restart()) == {"new"}
    check_defaults(node)


@pytest.mark.parametrize("count, has_file", [(3, False), (3, True), (6, True)])
def test_a_ring_under_pipelines(make_ring, count, has_file):
    ring, old = make_ring(count), old_server(LATEST)
    before, after = packaged_conf() if has_file else ("", "")
    paths = [configure(node, before) for node in ring]
    use(ring, old)
    ring.start()
    for path in paths:
        path.write_text(after)
    check = go_through(ring, SERVER, old, SERVER)
    kill_all(ring)  # the keys are on disk before finalize
    load = SteadyLoad(ring)
    load.ids = itertools.count(10**6)  # beyond the keys of the first load
    with load:
        load.wait_for_progress()
        finalize(ring)
        load.wait_for_progress()
    assert load.errors == load.wrong == []
    assert ring[0].call(*mset(range(20), 1))
    assert (total(ring, "windows") > 0) == (count > 3)
    kill_all(ring)
    check()
    for node in ring:
        load.check_data(node)
        check_defaults(node)
