"""Snapshots and stops while clients write faster than the disk."""

import contextlib
import os
import threading

import pytest
import redis

from harness import run, wait_for

MIB = 1 << 20
KEYS, VALUE_BYTES = 200, 100_000
# A sync takes as long as it would at 30 MB/s.
SHIM = """
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>
int msync(void *at, size_t size, int flags) {
    usleep(1000 + size / 30);
    return syscall(SYS_msync, at, size, flags);
}
"""


@pytest.fixture
def slow_disk(tmp_path):
    """Return the environment of a server whose disk is slow."""
    (tmp_path / "slow.c").write_text(SHIM)
    built = run("cc", "-shared", "-fPIC", "-o", tmp_path / "slow.so",
                tmp_path / "slow.c")
    assert built.returncode == 0, built.stderr
    return {**os.environ, "LD_PRELOAD": str(tmp_path / "slow.so")}


@contextlib.contextmanager
def flood(node):
    """Overwrite all keys again and again. Yield the acknowledged rounds."""
    client, value, rounds = node.client(), os.urandom(VALUE_BYTES), []
    is_over = threading.Event()

    def write():
        with contextlib.suppress(redis.ConnectionError):
            while not is_over.is_set():
                for key in range(KEYS):
                    client.set(key, value)
                rounds.append(client.incr("rounds"))

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: rounds)
        yield rounds
    finally:
        is_over.set()
        writer.join()


@pytest.mark.full
@pytest.mark.parametrize("threads", [1, 2])
def test_a_save_and_a_stop_end(start_node, slow_disk, threads):
    node = start_node("--save", "100000 1", "--io-threads", threads)
    node.kill()
    node.start(env=slow_disk)
    with flood(node) as rounds:
        node.call("BGSAVE")
        wait_for(lambda: node.info("persistence")["rdb_saves"] == 1)
        saved = sum(path.stat().st_size
                    for path in (node.dir / "snapshot").iterdir())
        assert saved < 2 * KEYS * VALUE_BYTES + 24 * MIB
        node.stop()
    node.start()
    assert node.call("DBSIZE") == KEYS + 1
    assert int(node.call("GET", "rounds")) >= rounds[-1]
