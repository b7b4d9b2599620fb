"""min-replicas-to-write is accepted as far as the write quorum covers it."""

import pytest
import redis

from harness import SERVER, run, wait_for
from ports import free_port

NAME = "min-replicas-to-write"


@pytest.mark.parametrize("most, options", [
    (1, []), (2, ["--write-quorum 3"]), (2, ["--replicas 5"]),
    (0, ["--write-quorum 1"]), (0, ["--replicas 1"]),
    (1, ["--replicas east:3 west:3", "--datacenter east"])])
def test_at_the_start(most, options):
    check = SERVER, "--check-config", "--port", free_port(), f"--{NAME}"
    assert run(*check, most, *options).returncode == 0
    refused = run(*check, most + 1, *options)
    assert refused.returncode == 2 and "write-quorum" in refused.stderr


def test_later_changes(start_node):
    node = start_node(f"--{NAME}", 1)
    assert "accepts writes while it is alone" in node.log()
    for command in (("CONFIG", "SET", NAME, 2),
                    ("CONFIG", "SET", "write-quorum", 1),
                    ("KULA.CONFIG", "SET", "write-quorum", 1)):
        with pytest.raises(redis.ResponseError, match="must be less"):
            node.call(*command)
    assert "on each node" in node.ctl("config", "set", NAME, 1).stderr
    assert node.client().config_get(NAME) == {NAME: "1"}
    assert node.call("CONFIG", "SET", NAME, 2, "write-quorum", 3)


@pytest.mark.full
def test_a_plan_with_too_few_copies_warns(start_ring):
    ring = start_ring(3, f"--{NAME}", 1)
    for copies in 1, 2:
        plan = wait_for(
            lambda: ring[0].call("KULA.TOPOLOGY", "PLAN", "REPLICAS", copies))
        assert (NAME in str(plan)) == (copies == 1)
