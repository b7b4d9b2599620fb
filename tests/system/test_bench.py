"""The benchmarks run as the manual shows them."""

import os

from harness import CTL, SERVER, TOP, free_port, run
from test_applications import require


def test_a_peer_can_be_named_without_its_path():
    require("redis-server")
    first = free_port(20)
    done = run(TOP / "utils/bench/mixed", "--runs", 1, "--batches", 1,
               "--threads", 2,
               env={**os.environ, "REDIS_SERVER": "redis-server",
                    "KULA_SERVER": str(SERVER), "KULA_CTL": str(CTL),
                    "KULA_TEST_PORTS": f"{first}-{first + 19}"})
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Redis server v=" in done.stdout
