"""kula-ctl import and export take no more memory for more keys."""

import re
import subprocess

import pytest

from harness import CTL


def peak_memory_kib(*command):
    peak = 0
    with subprocess.Popen(list(map(str, command))) as process:
        while True:
            with open(f"/proc/{process.pid}/status") as status:
                for size in re.findall(r"VmHWM:\s*(\d+)", status.read()):
                    peak = int(size)
            try:
                assert process.wait(0.02) == 0
                return peak
            except subprocess.TimeoutExpired:
                pass


@pytest.mark.release
@pytest.mark.parametrize("count, most", [(1, 10 ** 7), (5, 3 * 10 ** 6)])
def test_memory_stays_flat(start_redis, start_ring, tmp_path, count, most):
    source, peaks = start_redis("--enable-debug-command", "yes"), []
    for keys in 10 ** 6, most:
        ring = start_ring(count, "--maxmemory", "3gb")
        node = ring[0]
        # In steps, or a busy machine exceeds the client's timeout.
        for first in range(source.call("DBSIZE"), keys, 10 ** 6):
            source.call("DEBUG", "POPULATE", 10 ** 6, first // 10 ** 6)
        ctl = CTL, "-p", node.port
        peaks.append((peak_memory_kib(*ctl, "import", source.save()),
                      peak_memory_kib(*ctl, "export", tmp_path / "out.rdb",
                                      "--method", "scan")))
        print(f"{keys} keys: import and export peak at {peaks[-1]} KiB")
        assert node.call("DBSIZE") == keys
        for node in ring:
            node.kill()
    assert all(large < small + 2048 for small, large in zip(*peaks))
