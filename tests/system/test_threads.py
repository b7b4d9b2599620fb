"""Workers share threads until the load, or a slow command, needs more."""

import contextlib
import re
import shutil
import socket
import subprocess
import time
from bisect import bisect
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

import pytest
import redis

from harness import run, wait_for

WORKERS = 4
OPTIONS = ("--io-threads", WORKERS, "--loglevel", "debug")
SPIN = "for i = 1, 2000000 do end return redis.call('INCR', KEYS[1])"
SLOW_RECV = """
#include <sys/socket.h>
#include <unistd.h>
ssize_t recv(int fd, void *to, size_t size, int flags) {
    usleep(1000);
    return recvfrom(fd, to, size < 6 ? size : 6, flags, 0, 0);
}"""


@pytest.fixture(autouse=True)
def shared_threads(monkeypatch):
    monkeypatch.setenv("KULA_THREADS", "auto")


def threads_in_use(node):
    return int([1, *re.findall(r"using (\d+) of \d+ threads", node.log())][-1])


def wakeups(node):
    return {path: int(re.search(r"\nvoluntary_\S+\s+(\d+)",
                                path.read_text())[1])
            for path in Path(f"/proc/{node.process.pid}/task").glob("*/status")}


def count_serving_threads(node, clients, rounds=50):
    """Count the threads that wake more often than their timers explain."""
    before, began = wakeups(node), time.monotonic()
    for client in clients * rounds:
        client.set("key", "value")
    ticks = 20 * (time.monotonic() - began)
    return sum(count - before.get(path, 0) > ticks + rounds / 4
               for path, count in wakeups(node).items())


def test_light_load_wakes_few_threads(start_node):
    node = start_node("--io-threads", 8)
    clients = [node.client() for _ in range(8)]
    wait_for(lambda: 1 <= count_serving_threads(node, clients) <= 2)


@contextlib.contextmanager
def traced(ring, path):
    """Write the time of every system call of every thread to `path`."""
    command = ["strace", "-f", "-ttt", "-e", "raw=all", "-o", path,
               *(f"-p{node.process.pid}" for node in ring)]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if not all("attached" in tracer.stderr.readline() for _ in ring):
                pytest.skip("tracing is not permitted")
            yield
        finally:
            tracer.terminate()


def calls_per_set(ring, clients, path, count=80):
    """Count all calls from the start of each SET to that of the next. Return
    the median of the quickest quarter: a SET that waits for a core includes
    more timers and background work."""
    times = []
    with traced(ring, path):
        for client in clients * (count // len(clients)):
            start = time.time()
            client.set("key", "value")
            answered = time.time()
            time.sleep(0.006)  # for the other follower, and the timers
            times.append((answered - start, start, time.time()))
    calls = sorted(map(float, re.findall(r" (\d+\.\d+) \w+\(",
                                         path.read_text())))
    return median(bisect(calls, end) - bisect(calls, start)
                  for _, start, end in sorted(times)[:count // 4])


@pytest.mark.full
@pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")
@pytest.mark.parametrize("loop", ["io_uring", "epoll"])
@pytest.mark.alone
def test_a_lone_set_takes_few_system_calls(start_ring, monkeypatch, tmp_path,
                                           loop):
    """pytest -s shows the figures. A tracer that waits for a core makes turns
    slow, which adds calls. So a higher figure is measured again."""
    monkeypatch.setenv("KULA_LOOP", loop)
    ring = start_ring(3, "--io-threads", 8)

    def is_cheap(node):
        clients = [node.client() for _ in range(8)]
        assert all(client.ping() for client in clients)
        calls = calls_per_set(ring, clients, tmp_path / "trace")
        leads = node.info()["replica_sets_led"]
        role = "the primary" if leads else "a follower"
        print(f"{loop}: a SET at {role} takes {calls} system calls")
        return 10 <= calls <= 35

    by_role = {node.info()["replica_sets_led"]: node for node in ring}
    assert sorted(by_role) == [0, 1]
    for node in by_role.values():
        assert any(is_cheap(node) for _ in range(12))


def test_a_new_connection_does_not_visit_every_worker(start_node):
    node = start_node("--io-threads", 32, "--loglevel", "debug")

    def turns():
        return node.info("stats")["eventloop_cycles"]

    wait_for(lambda: -turns() + turns() < 16 and threads_in_use(node) == 1)


def test_unused_threads_take_little_memory(start_node):
    one, many = (start_node("--io-threads", threads).info()["used_memory"]
                 for threads in (1, 17))
    assert (many - one) / 16 < 1 << 20


@pytest.mark.ci
def test_saturated_threads_double(start_node, monkeypatch, tmp_path):
    """The turns are short, and mostly sleep, so no core has to be free."""
    source, shim = tmp_path / "slow.c", tmp_path / "slow.so"
    source.write_text(SLOW_RECV)
    built = run("cc", "-shared", "-fPIC", "-o", shim, source)
    assert built.returncode == 0, built.stderr
    monkeypatch.setenv("LD_PRELOAD", str(shim))
    monkeypatch.setenv("KULA_LOOP", "epoll")
    node = start_node(*OPTIONS)
    with socket.create_connection((node.host, node.port)) as client, \
            client.makefile("rb") as replies:
        def has_doubled_twice():
            client.sendall(b"PING\r\n" * 500)
            assert replies.read(7 * 500) == b"+PONG\r\n" * 500
            return all(f"using {count} of 4 threads: high load" in node.log()
                       for count in (2, 4))

        wait_for(has_doubled_twice)
    wait_for(lambda: threads_in_use(node) == 1)


def kill(client, script):
    def has_ended():
        with contextlib.suppress(redis.ResponseError):
            client.script_kill()
        return script.done()

    return wait_for(has_ended)


@pytest.mark.parametrize("loop", ["io_uring", "epoll"])
def test_a_slow_command_holds_up_no_other_worker(start_node, monkeypatch, loop):
    """The script ends only if another worker runs meanwhile."""
    monkeypatch.setenv("KULA_LOOP", loop)
    node = start_node(*OPTIONS, "--busy-reply-threshold", 60_000)
    clients = [node.client() for _ in range(WORKERS)]
    with ThreadPoolExecutor(WORKERS) as pool:
        for slow in clients:
            wait_for(lambda: threads_in_use(node) == 1)
            script = pool.submit(slow.eval, "while true do end", 0)
            others = [pool.submit(kill, client, script)
                      for client in clients if client is not slow]
            assert "killed" in str(script.exception())
            assert all(other.result() for other in others)
    node.stop()


@pytest.mark.ci
def test_writes_count_once_while_workers_change_threads(start_ring):
    ring = start_ring(3, *OPTIONS, "--quorum-timeout-ms", 30_000,
                      "--quorum-mode", "strict")
    clients = [node.client() for node in ring for _ in range(WORKERS)]
    counts = []

    def count(client):
        counts.append(client.incr("counter"))

    def count_until_gathered():
        list(pool.map(count, clients))
        return all(threads_in_use(node) == 1 for node in ring)

    with ThreadPoolExecutor(len(clients)) as pool:
        for node in [*ring] * 2:
            script = pool.submit(node.call, "EVAL", SPIN, 1, "counter")
            count_until_gathered()
            counts.append(script.result())
            wait_for(count_until_gathered)
    assert sorted(counts) == list(range(1, len(counts) + 1))
    assert any("low load" in node.log() for node in ring)
