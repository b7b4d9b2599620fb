"""Files, payloads, URLs and links that differ between servers and tools."""

import contextlib
import os
import socket
import subprocess
import threading
import time

import pytest
import redis

from harness import CTL, TIMEOUT, run
from redis_peer import PEERS, REDIS, connect, contents, fill
from test_migration import report

# Lengths around each change in the encoding of a listpack word.
LENGTHS = [limit + step for limit in (63, 125, 4095, 16378, 2097146)
           for step in (-1, 0, 1)]


@pytest.mark.sanitize
def test_output_of_redis_cli(start_redis, start_node, make_node):
    source, node, fresh = start_redis(), start_node(), make_node()
    fill(source)
    data = subprocess.run(["redis-cli", "-p", str(source.port), "--rdb", "-"],
                          capture_output=True, check=True).stdout
    subprocess.run([CTL, "-p", str(node.port), "import", "-"], input=data,
                   timeout=TIMEOUT, check=True)
    (fresh.dir / "dump.rdb").write_bytes(data)
    assert contents(node) == contents(fresh.start()) == contents(source)


@pytest.mark.sanitize
def test_url_forms(start_redis, start_node):
    source, node = start_redis(password="p@/:w"), start_node()
    source.call("ACL", "SETUSER", "a@b", "on", ">secret", "~*", "+@all")
    for form in ["valkey://:p%40%2F%3aw@127.0.0.1:{}",
                 "REDIS://p@/%3Aw@localhost:{}/",
                 "redis://default:p@/:w@:{}/0?protocol=3",
                 "valkey://a%40b:secret@[::ffff:127.0.0.1]:{}/20"]:
        result = node.ctl("compare", form.format(source.port))
        assert result.returncode == 0, result.stderr
    assert "database in the URL is ignored" in result.stderr
    named = run(CTL, "-p", node.port, "compare",
                f"redis://a%40b@127.0.0.1:{source.port}",
                env={**os.environ, "KULA_SOURCE_AUTH": "secret"})
    assert named.returncode == 0
    plain = node.ctl("compare", f"valkeys://127.0.0.1:{source.port}",
                     "--timeout", 0.2)
    assert plain.returncode == 3 and "TLS" in plain.stderr
    for url in "http://host", "redis://host:0", "redis://[::1", "redis://h/x":
        assert node.ctl("compare", url).returncode == 2
    protected = start_node("--requirepass", "secret")
    assert run(CTL, "-u", f"valkey://secret@127.0.0.1:{protected.port}",
               "version").returncode == 0


def test_url_with_a_user_and_no_password(start_redis, start_node):
    def version(word):
        return run(CTL, "-u", f"redis://{word}@127.0.0.1:{node.port}",
                   "version").returncode

    source, node = start_redis(password="secret"), start_node()
    for server in source, node:
        server.call("ACL", "SETUSER", "bob", "on", "nopass", "~*", "+@all")
    report(node, "import", source.url.replace("//", "//bob@"))
    assert version("bob") == 0
    node.call("ACL", "SETUSER", "default", ">secret")
    assert list(map(version, ["bob", "secret", "wrong", ":bob"])) == [
        0, 0, 4, 4]


@contextlib.contextmanager
def slow_link(port):
    """Yield a port that relays to `port`, and passes replies at 1 MB/s."""
    listener = socket.create_server(("127.0.0.1", 0))

    def relay(reader, writer, pause):
        with contextlib.suppress(OSError):
            while chunk := reader.recv(10000):
                writer.sendall(chunk)
                time.sleep(pause)
        with contextlib.suppress(OSError):
            if pause:
                writer.shutdown(socket.SHUT_WR)

    def accept():
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            while True:
                client = sockets.enter_context(listener.accept()[0])
                server = sockets.enter_context(socket.socket())
                server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
                server.connect(("127.0.0.1", port))
                for task in (client, server, 0), (server, client, 0.01):
                    threading.Thread(target=relay, args=task,
                                     daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    with listener:
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.ci
def test_snapshot_outlasts_the_sources_last_write(start_redis, start_node):
    source, node = start_redis(), start_node()
    for index in range(25):
        source.call("SET", index, os.urandom(100000))
    with slow_link(source.port) as port:
        result = report(node, "import", f"redis://127.0.0.1:{port}")
    assert result["keys"] == 25


def fill_streams(server, lengths):
    call = connect(server).execute_command
    for length in lengths:
        call("XADD", f"value:{length}", "1-1", "field", "v" * length)
        call("XADD", f"name:{length}", "1-1", "n" * length, "value")
        call("XADD", f"name:{length}", "1-2", "other", "value")


@pytest.mark.full
@pytest.mark.sanitize
@pytest.mark.parametrize("program", [REDIS, *PEERS])
def test_listpack_boundaries(start_redis, start_node, program):
    source, node = start_redis(program=program), start_node()
    if not source.has("FUNCTION"):
        pytest.skip("this version cannot load Redis 7.0's format")
    fill_streams(source, LENGTHS)
    expected = contents(source)
    report(node, "import", source.url)
    assert contents(node) == expected
    strict = "--sanitize-dump-payload", "yes"
    target = start_redis(*strict, program=program, start=False)
    exported = report(node, "export", target.file, "--target",
                      source.release())
    assert {row["key"] for row in exported["version_dependent_keys"]} == {
        "value:16378", "name:16378", "value:2097146", "name:2097146"}
    assert contents(target.start()) == expected
    # With that option, a server refuses the other encoding.
    refusals = 0
    for release in "redis-7.0", "valkey-9.1", "redis-8.8":
        other = start_redis(*strict, program=program, start=False)
        report(node, "export", other.file, "--target", release)
        try:
            assert contents(other.start()) == expected
        except AssertionError:
            assert other.process.poll() == 1
            refusals += 1
    assert refusals in (1, 2)
    # A payload is either refused or readable.
    for _, key in expected:
        try:
            source.call("RESTORE", key, 0,
                        connect(node).execute_command("DUMP", key), "REPLACE")
        except redis.ResponseError as error:
            assert "version" in str(error)
            assert key.endswith((b":16378", b":2097146"))
    assert contents(source) == expected


def test_a_boundary_word_is_announced(start_redis, start_node):
    node, old = start_node(), start_redis(start=False)
    fill_streams(node, [16378])
    assert connect(node).execute_command("DUMP", "name:16378")[-10] == 14
    for options, header, backward_length in [
            (["--target", "redis-8.6.2"], b"REDIS0010", b"\0\xff\xff"),
            (["--target", "valkey-9.0"], b"REDIS0010", b"\0\xff\xff"),
            (["--target", "redis-8.8"], b"REDIS0014", b"\x7f\xff"),
            (["--valkey"], b"VALKEY080", b"\x7f\xff"),
            ([], b"REDIS0011", b"\x7f\xff")]:
        result = node.ctl("export", old.file, *options)
        assert "can crash" in result.stderr and "name:16378" in result.stderr
        data = old.file.read_bytes()
        assert data.startswith(header) and backward_length in data
    for target in "redis", "redis-8", "redis-6.2", "redis-7.x", "other-7.0":
        assert node.ctl("export", old.file, "--target", target).returncode == 2
    node.call("HSETEX", "hash", "EX", 1000, "FIELDS", 1, "field", "value")
    assert report(node, "export", old.file)["rdb_version"] == 14
    refused = report(node, "export", old.file, "--target", "valkey-8.1",
                     code=8)
    assert "expiry" in refused["error"]


def test_target_errors_say_what_is_wrong(start_node, tmp_path):
    node, file = start_node(), tmp_path / "refused.rdb"
    invalid = node.ctl("export", file, "--target", "7.0")
    assert invalid.returncode == 2 and "valkey-X.Y" in invalid.stderr
    for n in range(30):
        node.call("HSET", f"plain:{n}", "field", 1)
    for count in 2, 30:
        for n in range(count):
            node.call("HSETEX", f"timed:{n}", "EX", 1000, "FIELDS", 1, "f", 1)
        result = node.ctl("export", file, "--target", "redis-7.0")
        assert result.returncode == 8 and not file.exists()
        assert result.stderr.count("timed:") == min(count, 20)
        assert "plain:" not in result.stderr
