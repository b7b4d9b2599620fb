"""The event loop under system call errors, which strace injects."""

import os
import re
import shlex
import shutil
import socket
from contextlib import suppress

import pytest
import redis

from harness import SERVER, TIMEOUT, run, wait_for


@pytest.fixture
def start_traced(start_node, tmp_path):
    """start_traced(syscall, fault, *options) returns a Node with .trace."""
    if not shutil.which("strace") or run("strace", "true").returncode != 0:
        pytest.skip("strace is not usable")

    def start(syscall, fault, *options, path=None):
        trace, script = tmp_path / "trace", tmp_path / "traced"
        command = ["strace", "-D", "-f", f"-o{trace}", f"-etrace={syscall}",
                   *([f"-einject={syscall}:{fault}"] if fault else []),
                   *(["-P", path] if path else []), str(SERVER)]
        script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        script.chmod(0o700)
        node = start_node("--io-threads", 1, *options, server=script)
        node.trace = trace
        return node

    return start


def require_io_uring(node):
    if node.info()["multiplexing_api"] != "io_uring":
        pytest.skip("io_uring is not available")


def test_forbidden_io_uring_selects_epoll(start_traced):
    node = start_traced("io_uring_enter", "error=EPERM")
    assert node.info()["multiplexing_api"] == "epoll"


# Call 1 is the probe at startup, call 2 receives, call 3 sends.
@pytest.mark.parametrize("fault", ["EPERM:when=2+", "ENOMEM:when=3"])
def test_io_uring_failure_loses_no_request(start_traced, fault):
    node = start_traced("io_uring_enter", f"error={fault}")
    require_io_uring(node)
    clients = [socket.create_connection((node.host, node.port), TIMEOUT)
               for _ in range(16)]
    counts = []

    def increment_together():
        for client in clients:
            client.sendall(b"INCR counter\r\n")
        counts.extend(int(client.recv(64)[1:]) for client in clients)
        return "continues with epoll" in node.log()

    wait_for(increment_together)
    increment_together()
    for client in clients:
        client.close()
    assert sorted(counts) == list(range(1, len(counts) + 1))
    node.stop()


@pytest.mark.full
def test_disk_tier_reads_without_io_uring(start_traced):
    node = start_traced("io_uring_enter", "error=ENOMEM:when=2+",
                        "--appendonly", "yes", "--maxmemory", "32mb",
                        "--disk-max-bytes", "256mb")
    require_io_uring(node)
    client = node.client(decode_responses=False)
    values = [os.urandom(100_000) for _ in range(500)]
    for key, value in enumerate(values):
        wait_for(lambda: client.set(key, value))
    # Values in the page cache are read without io_uring.
    for path in node.dir.glob("appendonlydir/*"):
        with path.open("rb") as segment:
            os.fsync(segment)
            os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    assert all(client.get(key) == value for key, value in enumerate(values))
    if "on other threads" not in node.log():
        pytest.skip("the file system kept every value in memory")


@pytest.mark.parametrize("error, pauses", [
    ("EPROTO:when=1..3", False), ("EHOSTUNREACH:when=1..3", False),
    ("EMFILE:when=1", True), ("EPERM:when=1..100", True)])
def test_only_lasting_accept_errors_pause(start_traced, error, pauses):
    node = start_traced("accept4", f"error={error}")
    assert "INJECTED" in node.trace.read_text()
    assert ("cannot accept" in node.log()) == pauses


def test_workers_do_not_yield_under_light_load(start_traced):
    node = start_traced("sched_yield", None, "--io-threads", 2)
    client = node.client()
    for _ in range(100):
        client.get("key")
    assert node.trace.read_text().count("sched_yield(") < 10


@pytest.mark.full
@pytest.mark.parametrize("fault", ["signal=KILL:when=3", "signal=KILL:when=4",
                                   "error=EIO:when=1+3"])
def test_thinning_survives_an_interrupted_rename(start_traced, fault):
    node = start_traced("/^renameat", fault, "--maxmemory", "32mb",
                        "--disk-max-bytes", "96mb", "--appendonly", "yes",
                        path="kula.remnant")
    if node.info()["mem_allocator"] == "libc":
        pytest.skip("a sanitizer's memory is not what the server asks for")
    client, body, deleted = node.client(), "v" * 30_000, 0
    for key in range(1900):
        client.set(key, body)
    with suppress(redis.ConnectionError):
        for deleted in range(200):
            client.delete(deleted)
            for _ in range(10):
                client.set("busy", body)
    wait_for(lambda: re.search("INJECTED|SIGKILL", node.trace.read_text()))
    node.kill()
    node.server = SERVER
    client = node.start().client()
    wait_for(client.dbsize)
    assert client.exists(*range(deleted)) == 0
    assert all(client.get(key) == body for key in range(deleted + 1, 1900))
    assert not re.search("truncated|are damaged|is missing", node.log())
