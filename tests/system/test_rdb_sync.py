"""SYNC and PSYNC for tools that fetch a snapshot, such as redis-cli --rdb."""

import ctypes
import glob
import os
import shutil
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
import redis

from harness import SERVER, TIMEOUT, run, wait_for
from redis_peer import connect, contents, fill
from test_backup import (bank, check_bank, everything, fill_everything,
                         leftovers, succeed)


def fetch(node, file, *options):
    if not shutil.which("redis-cli"):
        pytest.skip("redis-cli is not installed")
    return run("redis-cli", "-p", node.port, *options, "--rdb", file)


def save(node, file, *options):
    result = fetch(node, file, *options)
    assert result.returncode == 0, result.stderr
    return file


@contextmanager
def sending(node, *commands):
    with socket.create_connection((node.host, node.port), TIMEOUT) as client:
        client.sendall("".join(f"{line}\r\n" for line in commands).encode())
        with client.makefile("rb") as replies:
            yield replies


def next_line(replies):
    return next(line for line in replies if line != b"\n").decode().strip()


def children(node):
    found = []
    for path in glob.glob("/proc/[0-9]*/status"):
        with suppress(OSError):
            if f"PPid:\t{node.process.pid}\n" in Path(path).read_text():
                found.append(int(path.split("/")[2]))
    return found


@pytest.mark.parametrize("rounds", [
    1, pytest.param(5, marks=pytest.mark.full)])
def test_a_ring_at_one_moment(start_ring, start_redis, rounds):
    ring = start_ring(5)
    copies = [start_redis(start=False) for _ in range(rounds + 1)]
    fill(ring[0], functions=True)
    with bank(ring.nodes):
        for node, copy in zip(ring, copies[1:]):
            save(node, copy.file)
    for copy in copies[1:]:
        check_bank(connect(copy.start()))
    expected = contents(ring[0], exact=False)
    ring[0].call("CONFIG", "SET", "requirepass", "secret")
    wait_for(lambda: "NOAUTH" in run("redis-cli", "-p", ring[1].port,
                                     "PING").stdout)
    ring[4].kill()
    save(ring[1], copies[0].file, "-a", "secret")
    assert contents(copies[0].start(), exact=False) == expected
    assert copies[0].call("FCALL", "answer", 0) == 42
    wait_for(lambda: not leftovers(ring[:4]))


@pytest.mark.ci
@pytest.mark.sanitize
def test_the_file_is_a_backup(start_node, tmp_path):
    source, target, file = start_node(), start_node(), tmp_path / "file"
    fill_everything(source)
    with sending(source, "REPLCONF listening-port 1 rdb-only 1", "PSYNC ? -1",
                 "REPLCONF ACK 0") as replies:
        assert next_line(replies) == "+OK"
        history = source.info()["master_replid"]
        assert next_line(replies) == f"+FULLRESYNC {history} 0"
        assert int(next_line(replies)[1:]) == file.write_bytes(replies.read())
    succeed(target, "restore", file)
    assert everything(target) == everything(source)


@pytest.mark.sanitize
def test_a_smaller_snapshot_over_an_older_one(start_node, tmp_path):
    node, file = start_node(), tmp_path / "file"
    node.client().mset({n: os.urandom(100) for n in range(100)})
    older = save(node, file).read_bytes()
    node.call("DEL", *range(10))
    newer = save(node, file).read_bytes()
    assert len(newer) < len(older)
    for tail in b"", older[len(newer):]:  # as release 0.3 left it
        file.write_bytes(newer + tail)
        for verb in "restore", "import":
            node.call("FLUSHALL")
            assert succeed(node, verb, file, "--yes")["keys"] == 90
    file.write_bytes(newer[:-20] + older[len(newer) - 20:])
    assert node.ctl("restore", file, "--dry-run").returncode == 7


@pytest.mark.ci
def test_simultaneous_backups(start_ring, tmp_path):
    ring = start_ring(3, "--io-threads", 2)
    ring[0].client().mset({n: n for n in range(100)})

    def back_up(number, node):
        path = tmp_path / f"copy{number}"
        if number < 2:
            succeed(node, "backup", path)
        else:
            save(node, path)
        return succeed(node, "restore", path, "--dry-run")["keys"]

    nodes = [ring[n] for n in (0, 2, 0, 1, 1, 1)]
    with ThreadPoolExecutor(len(nodes)) as pool:
        assert set(pool.map(back_up, range(len(nodes)), nodes)) == {100}
    wait_for(lambda: not leftovers(ring))


@pytest.mark.sanitize
def test_only_the_functions(start_node, start_redis):
    node, copy = start_node(), start_redis(start=False)
    fill(node, functions=True)
    result = run("redis-cli", "-p", node.port, "--functions-rdb", copy.file)
    assert result.returncode == 0, result.stderr
    assert copy.start().call("FCALL", "answer", 0) == 42
    assert copy.call("DBSIZE") == 0


@pytest.mark.sanitize
def test_refusals(start_node, tmp_path):
    node, file = start_node(), tmp_path / "file"
    with sending(node, "PSYNC ? -1", "REPLCONF capa", "REPLCONF x y",
                 "REPLCONF capa psync2", "SYNC") as replies:
        for text in "supported", "syntax", "option", "+OK", "supported":
            assert text in next_line(replies)
    user = "ACL SETUSER job reset on >pw ~* +sync +acl|list +kula.backup"
    for lack in "resetkeys ~a*", "-acl", "-kula.backup", "-sync":
        node.call(*user.split(), *lack.split())
        with pytest.raises(redis.exceptions.NoPermissionError):
            node.client(username="job", password="pw").execute_command("SYNC")
    node.call(*user.split(), "+replconf")
    save(node, file, "--user", "job", "--pass", "pw")
    alone = start_node(server=shutil.copy(SERVER, tmp_path))
    assert "cannot run the kula-ctl" in fetch(alone, file).stderr
    closed = start_node("--rename-command", "KULA.BACKUP", "")
    assert "disabled" in fetch(closed, file).stderr


@pytest.mark.ci
@pytest.mark.sanitize
def test_transfers_that_do_not_finish(start_node):
    node = start_node()
    for number in range(16):
        node.call("SET", number, os.urandom(1 << 20))

    def buffered():
        return max(int(row["omem"]) for row in node.client().client_list())

    for is_child_killed in False, True:
        with sending(node, "SYNC") as replies:
            size = int(next_line(replies)[1:])
            assert wait_for(buffered) <= 2 << 20
            with sending(node, "SYNC") as second:
                assert second.readline() == b"\n"
            if is_child_killed:
                os.kill(children(node)[0], signal.SIGKILL)
                assert len(replies.read()) < size
        wait_for(lambda: not children(node) and not leftovers([node]))
    with sending(node, "SYNC"):
        wait_for(lambda: children(node))
        node.stop()
    assert node.process.returncode == 0


def test_a_closed_connection_that_a_child_still_holds(start_node):
    """The test takes a copy of the socket, as a starting child has one."""
    pidfd_getfd, node = 438, start_node()
    folder = Path(f"/proc/{node.process.pid}")
    with sending(node, "CLIENT INFO") as replies:
        next_line(replies)
        number = int(next_line(replies).split(" fd=")[1].split()[0])
        with open(os.pidfd_open(node.process.pid)) as process:
            copy = ctypes.CDLL(None).syscall(pidfd_getfd, process.fileno(),
                                             number, 0)
    if copy < 0:
        pytest.skip("pidfd_getfd is not permitted")

    def is_watched():
        for path in folder.glob("fdinfo/*"):
            with suppress(OSError):
                if f" ino:{os.fstat(copy).st_ino:x} " in path.read_text():
                    return True

    with open(copy):
        wait_for(lambda: not is_watched(), "the end of its events")
        assert node.call("PING")


@pytest.mark.full
def test_the_relaying_node_ends(start_ring, tmp_path):
    ring = start_ring(3)
    ring[0].call("SET", "large", os.urandom(20 << 20))
    with sending(ring[0], "SYNC"):
        wait_for(lambda: leftovers([ring[1]]) and leftovers([ring[2]]))
        ring[0].kill()
    wait_for(lambda: not leftovers(ring[1:]))
    file = save(ring[1], tmp_path / "file")
    assert succeed(ring[1], "restore", file, "--dry-run")["keys"] == 1


@pytest.mark.full
def test_nodes_that_need_client_certificates(make_ring, authority, tmp_path):
    ring = make_ring(4, "--appendonly", "yes", "--appendfsync", "always")
    for node in ring:
        authority.secure(node)
    ring.start()[0].client().mset({n: os.urandom(50_000) for n in range(100)})
    file = save(ring[1], tmp_path / "file", *authority.cli_options())
    assert succeed(ring[1], "restore", file, "--dry-run")["keys"] == 100
