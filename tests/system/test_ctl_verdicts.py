"""kula-ctl succeeds only after answers that support its verdict."""

import contextlib
import socketserver
import threading

import pytest

from harness import CTL, free_port, run, wait_for

NO_AUTH, TIMED_OUT = 4, 5


def encode(value):
    if isinstance(value, int):
        return f":{value}\r\n"
    if isinstance(value, str):
        return f"${len(value)}\r\n{value}\r\n"
    if isinstance(value, dict):
        value = [part for pair in value.items() for part in pair]
    return f"*{len(value)}\r\n" + "".join(map(encode, value))


@contextlib.contextmanager
def unfinalized_node(returns_after):
    """Yield the port of a mock node that waits for a member, and its levels.

    After so many queries the member returns, and the ring raises itself."""
    levels, queries = [11], []

    def answer(words):
        if words == ["KULA.STATUS"]:
            return {"loading": 1, "number": 1,
                    "nodes": [{"number": 1, "self": 1, "health": "up"}]}
        if words == ["KULA.FEATURE", "RAISE", "FORCE"]:
            levels.append(levels[-1] + 1)
        if words != ["KULA.FEATURE"]:
            return "OK"
        queries.append(words)
        if len(queries) > returns_after and levels == [11]:
            levels.append(12)
        return {"level": levels[-1], "supported": levels[-1] + 1,
                "blockers": ["node 2 is unreachable"]}

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while head := self.rfile.readline():
                lines = [self.rfile.readline().decode().strip()
                         for _ in range(2 * int(head[1:]))]
                self.wfile.write(encode(answer(lines[1::2])).encode())

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        try:
            yield server.server_address[1], levels
        finally:
            server.shutdown()


@pytest.mark.parametrize("returns_after", [2, 100])
def test_forced_finalize_raises_only_to_the_offered_level(returns_after):
    with unfinalized_node(returns_after) as (port, levels):
        result = run(CTL, "-p", port, "upgrade", "finalize", "--force", "--yes")
    assert result.returncode == 0, result.stderr
    assert levels == [11, 12]
    assert "Feature level 12 of 13" in result.stdout
    assert "node 2 is unreachable" in result.stderr


def test_a_node_without_its_ring_does_not_report_the_end_of_jobs(make_node):
    node = make_node("--ring-seeds", f"127.0.0.1:{free_port()}")
    node.start(wait=False)
    wait_for(lambda: "not yet in a ring" in node.ctl("status").stdout)
    result = node.ctl("jobs", "--wait=0.1")
    assert result.returncode == TIMED_OUT
    assert "has not found its ring" in result.stdout


def test_safe_to_stop_does_not_skip_files_that_it_cannot_check(start_node):
    node = start_node()
    node.call("ACL", "SETUSER", "ops", "on", ">a", "+@all", "-kula.safetostop",
              "+kula.safetostop|reserve")
    result = node.ctl("--user", "ops", "-a", "a", "safe-to-stop", "--reserve")
    assert result.returncode == NO_AUTH and "NOPERM" in result.stderr
