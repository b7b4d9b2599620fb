"""One host has a wrong clock. The simulator has the other cases."""

import time

import pytest

from fake_clock import FakeClock
from harness import SERVER, wait_for
from releases import LATEST, old_server

HOUR, DAY = 3600, 86400


def restart(ring, node, **options):
    node.stop()
    node.start(**options)
    ring.wait_healthy()


def check_service(ring, wrong):
    before = time.time()
    assert before - 60 < wrong.call("TIME")[0] < time.time() + 60
    assert wrong.call("SET", "new", 1, "EXAT", int(before) + HOUR)
    for node in ring:
        for key in "session", "new":
            assert 0 < node.call("TTL", key) < HOUR + 60
    subscriber = ring[0].client().pubsub(ignore_subscribe_messages=True)
    subscriber.subscribe("news")
    wait_for(lambda: wrong.call("PUBLISH", "news", 1) and
             subscriber.get_message())
    subscriber.close()


@pytest.mark.full
def test_a_wrong_clock_is_named_and_shifts_no_expiry(start_ring, tmp_path):
    ring, clock = start_ring(3, "--appendonly", "yes"), FakeClock(tmp_path)
    wrong = ring[1]
    wrong.options += ["--node-name", "wrong"]
    wrong.call("SET", "session", 1, "EX", HOUR)
    clock.set(100 * DAY)
    restart(ring, wrong, env=clock.env)
    check_service(ring, wrong)
    assert 0 <= wrong.info()["uptime_in_seconds"] < DAY
    for node in ring:
        wait_for(lambda: node.info()["clock_skew_ms_max"] > 99 * DAY * 1000)
        wait_for(lambda: "The clock of wrong is" in node.ctl("status").stdout)
        assert "exceeds clock-skew-max-ms" in node.log()
    clock.set(-2 * HOUR)
    check_service(ring, wrong)
    restart(ring, wrong)
    check_service(ring, wrong)


@pytest.mark.full
def test_a_wrong_clock_in_an_upgrade_and_rollback(make_ring, tmp_path):
    ring, clock = make_ring(3, "--appendonly", "yes"), FakeClock(tmp_path)
    for node in ring:
        node.server = old_server(LATEST)
    wrong = ring.start()[1]
    wrong.call("SET", "session", 1, "EX", HOUR)
    clock.set(2 * HOUR)
    wrong.server = SERVER
    restart(ring, wrong, env=clock.env)
    check_service(ring, wrong)
    wrong.server = old_server(LATEST)
    restart(ring, wrong)
    check_service(ring, wrong)
