"""kula-ctl config diff compares the Sentinel passwords that are in force."""

from harness import wait_for


def test_sentinel_password(make_ring):
    ring = make_ring(2)
    ring[1].options += ["--sentinel-requirepass", "own"]
    result = ring.start()[0].ctl("config", "diff")
    assert result.returncode == 1 and "(hidden)" in result.stdout
    for password, shown in ("secret", "(hidden)"), ("", '""'):
        ring[0].call("CONFIG", "SET", "sentinel-requirepass", password)
        wait_for(lambda: ring[1].ctl("config", "diff").returncode == 0)
        result = ring[1].ctl("config", "get", "sentinel-requirepass")
        assert result.stdout.split()[-2:] == ["1,2", shown]
