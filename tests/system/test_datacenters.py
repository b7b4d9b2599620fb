"""Two data centres of real processes. The simulator has the finer cases."""

import json
import re
import statistics
import time
from urllib.request import urlopen

import pytest
import redis

from harness import TIMEOUT, wait_for
from ports import free_port

KEYS = 30
WAN = 0.08  # seconds per round trip
FAILOVER = 5


def start_two(make_ring, each, *options, **more):
    """Return the ring, and its nodes in east and in west."""
    ring = make_ring(2 * each, "--replicas", f"east:{each}", f"west:{each}",
                     *options, **more)
    for index, node in enumerate(ring):
        node.options += ["--datacenter", "east" if index < each else "west"]
    return ring, ring[:each], ring[each:]


@pytest.fixture
def sites(make_ring):
    ring, east, west = start_two(
        make_ring, 3, "--scope", "local", "--home-datacenter", "east",
        "--quorum-timeout-ms", 1000, relay=True)
    ring.start().delay(east, west, WAN / 2)
    wait_for(lambda: for_keys(east[0], "SET", 100))
    wait_for(lambda: for_keys(west[0], "GET") == ["100"] * KEYS)
    return ring, east, west


def for_keys(node, command, *rest):
    pipeline = node.client().pipeline(transaction=False)
    for i in range(KEYS):
        pipeline.execute_command(command, f"key:{i}", *rest)
    return pipeline.execute()


def median_time(node, command, *rest):
    client = node.client()
    times = []
    for i in range(KEYS):
        start = time.monotonic()
        client.execute_command(command, f"key:{i}", *rest)
        times.append(time.monotonic() - start)
    return statistics.median(times)


def status(node):
    return json.loads(node.ctl("status", "--json").stdout)


def lags(node):
    return {dc["name"]: dc["lag_ms"] for dc in status(node)["datacenters"]}


@pytest.mark.full
def test_a_restart_with_another_home_is_reported_and_corrected(make_ring):
    ring, (east,), (west,) = start_two(make_ring, 1, "--write-quorum", 1,
                                       "--home-datacenter", "east")
    ring.start()
    west.kill()
    west.options += ["--home-datacenter", "west"]
    west.start()
    wait_for(lambda: "another scope or home" in east.ctl("status").stdout)
    assert east.ctl("config", "set", "home-datacenter", "east").returncode == 0
    wait_for(lambda: west.info("ring")["home_datacenter"] == "east")
    ring.wait_healthy()


@pytest.mark.ci
def test_settings_and_lag_are_reported(make_ring):
    ring, (east,), (west,) = start_two(make_ring, 1, "--write-quorum", 1)
    port = free_port()
    east.options += ["--admin-port", port]
    ring.start()
    assert "Scope all, no home" in east.ctl("status").stdout
    east.call("CONFIG", "SET", "scope", "local", "home-datacenter", "est")
    wait_for(lambda: "no node is in the home" in west.ctl("status").stdout)
    west.call("CONFIG", "SET", "home-datacenter", "east")
    wait_for(lambda: east.info("ring")["home_datacenter"] == "east")
    ring.wait_healthy()
    assert "Scope local, home east" in west.ctl("status").stdout
    east.call("KULA.PREFIX", "SET", "both:", "scope", "each")
    assert "each" in east.ctl("prefixes").stdout

    west.kill()
    wait_for(lambda: east.call("SET", "key", "value"))
    # A smaller lag can be from before the kill, and fall back to zero.
    wait_for(lambda: east.info("ring")["datacenter_west"]["lag_ms"] > 1000)
    assert lags(east)["west"] > lags(east)["east"] == 0
    url = f"http://{east.host}:{port}/metrics"
    with urlopen(url, timeout=TIMEOUT) as page:
        metrics = dict(line.rsplit(" ", 1)
                       for line in page.read().decode().splitlines())
    assert float(metrics['kula_datacenter_lag_seconds{datacenter="west"}']) > 0
    assert float(metrics["kula_throttled_total"]) == 0


@pytest.mark.full
def test_the_status_shows_whether_only_the_home_votes(make_ring):
    ring, east, west = start_two(make_ring, 3, "--scope", "local",
                                 "--only-home-votes", "yes")
    ring.start()
    assert "It needs a home-datacenter" in east[0].ctl("status").stdout
    assert not status(east[0])["only_home_votes"]
    east[0].call("CONFIG", "SET", "home-datacenter", "east")
    wait_for(lambda: status(west[0])["only_home_votes"])
    assert "home east, only the home votes" in west[0].ctl("status").stdout
    east[0].call("CONFIG", "SET", "write-quorum", 4)
    wait_for(lambda: "at most their majority" in east[0].ctl("status").stdout)
    assert not status(east[0])["only_home_votes"]


def node_table(node):
    lines = node.ctl("status").stdout.split("\n\n")[1].splitlines()
    return [line.split() for line in lines]


def test_a_node_outside_replicas_is_a_problem(make_ring):
    ring = make_ring(2, "--replicas", "east:1", "west:1")
    ring[0].options += ["--datacenter", "east"]
    ring[1].options += ["--datacenter", "wset"]
    for node in ring:
        node.start(wait=False)
    wait_for(lambda: re.match(r"NOT HEALTHY: .* its data centre 'wset'\n",
                              ring[0].ctl("status").stdout))
    head, *rows = node_table(ring[0])
    assert head[-2:] == ["AGE", "DATACENTER"]
    assert sorted(row[-1] for row in rows) == ["east", "wset"]


@pytest.mark.full
def test_a_founder_outside_replicas_gives_up_its_slots(make_ring):
    ring = make_ring(1, "--replicas", "east:1", "--read-quorum", 1,
                     "--write-quorum", 1, "--bootstrap-expect", 1)
    ring[0].options += ["--datacenter", "wset"]
    ring[0].start(wait=False)
    wait_for(lambda: "founded ring" in ring[0].log())
    (east,) = ring.add()
    east.options += ["--datacenter", "east"]
    east.start(wait=False)
    wait_for(lambda: re.match(r"NOT HEALTHY: .* its data centre 'wset'\n",
                              east.ctl("status").stdout))
    wait_for(lambda: east.call("SET", "key", "value"))


@pytest.mark.ci
def test_adding_one_as_the_manual_says(start_ring):
    ring = start_ring(1, "--replicas", 1, "--read-quorum", 1,
                      "--write-quorum", 1, "--bootstrap-expect", 1)
    first = ring[0]

    def replicas(*words):
        return first.ctl("replicas", *words, "--yes", f"--wait={TIMEOUT}")

    assert node_table(first)[0][-1] == "AGE"
    first.call("SET", "lock", "a", "NX")
    wait_for(lambda: replicas("dc1:1").returncode == 0)
    first.call("CONFIG", "SET", "scope", "local", "home-datacenter", "dc1")
    (west,) = ring.add()
    west.options += ["--datacenter", "west"]
    west.start()
    wait_for(lambda: "its data centre 'west'" in first.ctl("status").stdout)

    wait_for(lambda: "protecting locks" in replicas("dc1:1 west:1").stderr)
    forced = first.ctl("replicas", "dc1:1 west:1", "--force", "--dry-run",
                       "--json")
    assert "a lock twice" in json.loads(forced.stdout)["warnings"][0]
    first.call("CONFIG", "SET", "conditional-writes", "safe")
    wait_for(lambda: replicas("dc1:1 west:1", "--dry-run").returncode == 0)
    done = replicas("dc1:1 west:1")
    assert done.returncode == 0, done.stderr
    assert "Plan: replicas dc1:1 west:1\n" in done.stdout
    assert "Warning: safe conditional writes" in done.stdout
    assert "replicas dc1:1 west:1" in first.log()
    ring.wait_healthy()
    assert west.info("ring")["conditional_writes_safe"] == 1
    assert west.call("SET", "lock", "b", "NX") is None


@pytest.mark.full
@pytest.mark.alone
def test_only_remote_writes_wait_for_the_wan(sites):
    _, east, west = sites
    for node in east + west:
        wait_for(lambda: median_time(node, "GET") < WAN / 2, "local reads")
    for node in east:
        wait_for(lambda: median_time(node, "SET", 1) < WAN / 2, "local writes")
    wait_for(lambda: WAN <= median_time(west[0], "SET", 2) < 2 * WAN,
             "one round trip for remote writes")


@pytest.mark.full
@pytest.mark.parametrize("lose_home", [True, False])
def test_either_serves_when_the_other_is_lost(sites, lose_home):
    ring, east, west = sites
    lost, left = (east, west) if lose_home else (west, east)
    start = time.monotonic()
    ring.partition(lost)  # so that no connection is reset
    for node in lost:
        node.kill()
    for node in left:
        wait_for(lambda: for_keys(node, "GET") == ["100"] * KEYS)
    for node in left:
        wait_for(lambda: for_keys(node, "SET", "after"))
    print(f"served after {time.monotonic() - start:.2f} s of {FAILOVER}")
    ring.heal()
    ring.start()
    assert for_keys(lost[0], "GET") == ["after"] * KEYS


@pytest.mark.release
def test_a_partition_converges_and_counters_add_up(sites):
    ring, east, west = sites
    assert east[0].ctl("config", "set", "sloppy-quorum", 2).returncode == 0
    ring.partition(east)
    for side in (east, west):
        wait_for(lambda: side[0].info("ring")["ring_nodes_up"] == 3)
    least = [100] * KEYS  # acknowledged; `most` includes the uncertain
    most = least.copy()
    clients = [node.tool() for node in ring]
    served = set()
    end = time.monotonic() + 60
    while time.monotonic() < end:
        for index, client in enumerate(clients):
            for i in range(KEYS):
                most[i] += 1
                try:
                    client.incr(f"key:{i}")
                    least[i] += 1
                    served.add(index)
                except redis.ResponseError as error:
                    most[i] -= str(error).startswith("NOQUORUM")
        time.sleep(0.5)
    assert len(served) == len(ring)
    assert lags(east[0])["west"] > 30_000
    ring.heal()
    ring.wait_healthy()
    values = for_keys(east[0], "GET")
    print(f"{sum(least)} acknowledged, {sum(most) - sum(least)} uncertain")
    assert all(a <= int(b) <= c for a, b, c in zip(least, values, most))
    assert all(for_keys(node, "GET") == values for node in ring)
    wait_for(lambda: lags(east[0]) == {"east": 0, "west": 0})
