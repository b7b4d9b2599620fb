"""The default maxmemory under limits on mapped memory."""

import os
import re
import resource

import pytest

from harness import SERVER, run

MIB = 1 << 20


def limit_to(kind, size):
    if re.search(b"__[at]san_init", SERVER.read_bytes()):
        pytest.skip("a sanitizer maps terabytes")
    return lambda: resource.setrlimit(kind, (size, size))


@pytest.fixture
def cache(make_node):
    return make_node("--maxmemory-policy", "allkeys-lru", "--io-threads", "2")


@pytest.mark.parametrize("kind, size", [
    (resource.RLIMIT_DATA, 300 * MIB),
    pytest.param(resource.RLIMIT_AS, 600 * MIB, marks=pytest.mark.full)])
def test_cache_evicts_within_a_resource_limit(cache, kind, size):
    client = cache.start(preexec_fn=limit_to(kind, size)).client()
    # Small values live in slabs, and large ones in the allocator's extents.
    for value in os.urandom(8000), os.urandom(100_000):
        for first in range(0, size // len(value), 100):
            pipeline = client.pipeline(transaction=False)
            for key in range(first, first + 100):
                pipeline.hset(key, "field", value)
            pipeline.execute()
    assert cache.info()["evicted_keys"] > 0
    assert "can abort" not in cache.log()


def test_larger_maxmemory_is_kept_with_a_warning(cache):
    cache.options += ["--maxmemory", "1gb"]
    cache.start(preexec_fn=limit_to(resource.RLIMIT_DATA, 300 * MIB))
    assert cache.info()["maxmemory"] == 1024 * MIB
    assert "can abort" in cache.log()


@pytest.mark.parametrize("mode, is_limited", [("0", False), ("2", True)])
def test_commit_limit_counts_under_strict_overcommit(cache, tmp_path, mode,
                                                     is_limited):
    """The mode is the host's, so the server sees stand-ins for both files."""
    if run("unshare", "-m", "true").returncode:
        pytest.skip("needs a mount namespace")
    (tmp_path / "mode").write_text(mode + "\n")
    (tmp_path / "meminfo").write_text(
        "MemTotal: 900000 kB\nCommitLimit:   240000 kB\n")
    wrapper = tmp_path / "server"
    wrapper.write_text(f"""#!/bin/sh
exec unshare -m sh -ec '
mount --bind {tmp_path}/mode /proc/sys/vm/overcommit_memory
mount --bind {tmp_path}/meminfo /proc/meminfo
exec "$@"' - {cache.server} "$@"
""")
    wrapper.chmod(0o755)
    cache.server = wrapper
    assert (cache.start().info()["maxmemory"] < 120 * MIB) == is_limited
