"""A node that has only a Unix socket or a high port, and so no bus or ring."""

import pytest

from harness import SERVER, run


def refuses(directory, *options):
    """Return the error of a start, which must be that of --check-config."""
    for task in (["--check-config"], []):
        result = run(SERVER, *task, "--dir", directory, "--bind", "127.0.0.1",
                     *options)
        assert result.returncode == 2 and "set bus-port" in result.stderr
    return result.stderr


@pytest.mark.parametrize("options, cause", [
    (["--port", 61000, "--ring-seeds", "127.0.0.1:1"], "exceeds 65535"),
    (["--port", 61000, "--bootstrap-expect", 3], "bootstrap-expect"),
    (["--port", 0, "--unixsocket", "s", "--ring-seeds", "127.0.0.1:1"],
     "no client port"),
])
def test_a_node_that_is_meant_for_a_ring_needs_a_bus(tmp_path, options, cause):
    assert cause in refuses(tmp_path, *options)


@pytest.mark.ci
def test_a_member_needs_a_bus_even_without_seeds(start_ring, start_node):
    member, alone = start_ring(2)[0], start_node()
    member.stop()
    alone.stop()
    assert "a ring's member" in refuses(member.dir, "--port", 61000)
    assert run(SERVER, "--check-config", "--dir", alone.dir,
               "--port", 61000).returncode == 0


def test_a_script_can_flush_and_write(make_node, tmp_path):
    path = str(tmp_path / "s")
    node = make_node("--port", 0, "--unixsocket", path)
    node.client_options = {"unix_socket_path": path}
    node.start().call("EVAL", "redis.call('set', 'old', 1) "
                      "redis.call('flushdb') "
                      "redis.call('mset', 'a', 1, 'b', 2)", 0)
    assert node.call("MGET", "old", "a", "b") == [None, "1", "2"]
