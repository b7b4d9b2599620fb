"""A node that has only a Unix socket, and so no bus or ring."""


def test_a_script_can_flush_and_write(make_node, tmp_path):
    path = str(tmp_path / "s")
    node = make_node("--port", 0, "--unixsocket", path)
    node.client_options = {"unix_socket_path": path}
    node.start().call("EVAL", "redis.call('set', 'old', 1) "
                      "redis.call('flushdb') "
                      "redis.call('mset', 'a', 1, 'b', 2)", 0)
    assert node.call("MGET", "old", "a", "b") == [None, "1", "2"]
