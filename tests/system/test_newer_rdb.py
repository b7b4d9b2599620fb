"""RDB data with encodings that Kula does not know is refused with a remedy.

No such server is packaged, so the data is made by hand from the type numbers
of Redis 8.10 and the envelope of Valkey 9.2.
"""

import contextlib
import select
import socket
import socketserver
import threading

import pytest
import redis

from harness import TIMEOUT
from redis_peer import connect
from test_migration import payload, report

NEWER = "the source is newer than Redis 8.8 and Valkey 9.1"
FILES = {"--method scan": b"REDIS0015\x00\x01k\x01v\x1e\x04hash" + bytes(9),
         "CONFIG SET rdbcompression yes": b"VCS\1\1\1\1\x04\x22\x4d\x18"}
TEMPLATE_HASH = 29


@pytest.mark.parametrize("remedy", FILES)
def test_a_start_and_an_import_name_the_remedy(make_node, remedy):
    node = make_node()
    file = node.dir / "dump.rdb"
    file.write_bytes(FILES[remedy])
    assert node.start(wait=False).process.wait(TIMEOUT) == 1
    assert NEWER in node.log() and remedy in node.log()
    file = file.rename(node.dir.with_suffix(".rdb"))
    error = report(node.start(), "import", file, code=7)["error"]
    assert NEWER in error and remedy in error
    assert node.call("DBSIZE") == 0


@pytest.mark.ci
def test_restore_says_that_a_payload_is_too_new(start_node):
    call = connect(start_node()).execute_command
    with pytest.raises(redis.ResponseError, match="^Bad data format.*" + NEWER):
        call("RESTORE", "key", 0, payload(bytes([TEMPLATE_HASH]), 15))
    assert call("RESTORE", "key", 0, payload(b"\0\1v", 15)) == b"OK"


@contextlib.contextmanager
def rewriting(source, old, new):
    """Yield the URL of a proxy that replaces bytes in the source's replies."""
    class Proxy(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", source.port)) as server:
                other = {server: self.request, self.request: server}
                while True:
                    for end in select.select(list(other), [], [])[0]:
                        if not (data := end.recv(1 << 20)):
                            return
                        other[end].sendall(data.replace(old, new))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever).start()
        try:
            yield f"redis://127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


@pytest.mark.ci
def test_a_scan_copies_the_other_keys(start_node, start_redis):
    node, source = start_node(), start_redis()
    source.call("SET", "plain", "value")
    source.call("HSET", "compact", "field", "value")
    dumped = source.call("DUMP", "compact")
    newer = payload(bytes([TEMPLATE_HASH]) + dumped[1:-10], 15)
    with rewriting(source, dumped, newer) as url:
        result = report(node, "import", url, "--method", "scan", code=1)
    skipped, = result["skipped_keys"]
    assert skipped["key"] == "compact" and NEWER in skipped["reason"]
    assert node.call("KEYS", "*") == ["plain"]
