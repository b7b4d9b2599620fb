"""utils/bench/operations performs every task, at a small size."""

import pytest

from test_applications import require
from test_bench import bench, row


@pytest.mark.full
def test_every_task_runs_beside_a_peer():
    require("redis-server")
    output = bench("operations", "--keys", 20_000)
    cpu = 0  # a single task can round to nothing
    for title in "Fill", "Refill an empty node", "Backup", "Restore":
        _, kula_cpu, _, _, peer_cpu, _ = map(float, row(output, title)[:6])
        cpu += kula_cpu + peer_cpu
    assert cpu > 0
    assert row(output, "It leaves")[3:] == ["-"] * 4
    assert float(row(output, "Join / its transfer")[0]) > 0.9


@pytest.mark.full
def test_a_disk_tier_reports_its_reads():
    output = bench("operations", "--keys", 20_000, "--size", 5000, "--tier",
                   "refill")
    assert "Valkey" not in output
    assert len(row(output, "Refill: bytes read / data")) == 1
