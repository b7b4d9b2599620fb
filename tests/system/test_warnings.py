"""The status warns before harm is done, and its words and advice are right."""

import json
import os
import re
import signal

import pytest
import redis

from fake_clock import FakeClock
from harness import TIMEOUT, pairs, wait_for
from ports import free_port
from private_hosts import hosts_preload
from test_tls import certify

DAY = 86400
IN_MEMORY = "The keys are only in memory"


def status(node):
    return json.loads(node.ctl("status", "--json").stdout)


def texts(node, field="findings"):
    return " ".join(row["text"] for row in status(node)[field])


def let_checks_run(node):
    """A node looks for mistakes once a second."""
    def uptime():
        return node.info("server")["uptime_in_seconds"]

    start = uptime()
    wait_for(lambda: uptime() > start + 2)


def test_a_ring_without_a_log_notes_that_it_keeps_nothing(start_ring):
    node = start_ring(3, "--appendonly", "no")[0]
    wait_for(lambda: IN_MEMORY in texts(node, "notes"))
    assert IN_MEMORY in node.log() and not texts(node)
    result = node.ctl("status")
    assert result.returncode == 0
    assert f"\nNote: {IN_MEMORY}, so a restart of all nodes" in result.stdout
    assert not node.info()["aof_enabled"]
    node.call("CONFIG", "SET", "save", "")
    wait_for(lambda: IN_MEMORY not in texts(node, "notes"))


@pytest.mark.ci
def test_a_single_node_has_no_note_about_persistence(start_node):
    nodes = [start_node(*options) for options in (
        (), ("--appendonly", "no"), ("--appendonly", "yes"), ("--save", ""))]
    let_checks_run(nodes[-1])
    for node in nodes:
        assert status(node)["notes"] == [] and IN_MEMORY not in node.log()


@pytest.mark.ci
@pytest.mark.parametrize("ca_days, days, quiet_day, left", [
    (3650, 365, 334, 29), (3650, 90, 67, 22), (200, 365, 169, 29)])
def test_a_certificate_near_its_end(make_node, tmp_path, ca_days, days,
                                    quiet_day, left):
    root = certify(tmp_path, "root", ca_days)
    own = certify(tmp_path, "node", days, root)
    clock = FakeClock(tmp_path)
    clock.set(quiet_day * DAY)
    node = make_node("--tls-port", free_port(), "--tls-cert-file", own.cert,
                     "--tls-key-file", own.key, "--tls-ca-cert-file", root.cert)
    let_checks_run(node.start(env=clock.env))
    assert not texts(node)

    clock.set((min(days, ca_days) - left) * DAY + 60)
    warning = f"certificate or its CA expires within {left} days."
    wait_for(lambda: warning in texts(node) and warning in node.log())
    assert node.ctl("status").stdout.startswith("HEALTHY: ")

    certify(tmp_path, "node", 3000, certify(tmp_path, "root", 3650))
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: not texts(node))


@pytest.mark.ci
@pytest.mark.parametrize("is_remote", [True, False])
def test_a_plain_bus_beside_tls_clients(make_ring, authority, tmp_path,
                                        is_remote):
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.1 host0.test host1.test\n")
    env = dict(os.environ, LD_PRELOAD=hosts_preload(tmp_path),
               NSS_WRAPPER_HOSTS=str(hosts))
    ring = make_ring(2, *authority.server_options())
    for index, node in enumerate(ring):
        node.options += ["--tls-port", free_port(), "--announce-address",
                         f"host{index}.test" if is_remote else node.host]
        node.start(wait=False, env=env)

    def notes():
        return str(pairs(ring[0].call("KULA.STATUS"))["notes"])

    wait_for(lambda: ring[0].info("tls")["bus_links_plain"] > 0,
             errors=redis.ConnectionError)
    if not is_remote:
        let_checks_run(ring[0])
        assert notes() == "[]"
        return
    wait_for(lambda: "tls-cluster" in notes())
    for node in ring:
        node.here("CONFIG", "SET", "tls-cluster", "yes")
    wait_for(lambda: ring[0].info("tls")["bus_links_tls"] > 0 and
             notes() == "[]")


@pytest.mark.full
@pytest.mark.parametrize("outdated", [3, 2])
def test_a_ring_that_returns_to_old_logs(start_ring, outdated):
    ring = start_ring(3, "--appendonly", "yes")
    ring[0].call("SET", "key", "old")
    for node in ring[:outdated]:
        node.here("CONFIG", "SET", "appendonly", "no")
    ring[0].call("DEL", "key")
    for node in ring:
        node.stop()
    ring.start()
    is_back = outdated == 3
    assert ring[0].call("EXISTS", "key") == is_back
    assert ("logs that were all out of date" in texts(ring[0])) == is_back
    let_checks_run(ring[0])
    wait_for(lambda: ("out of date" in ring[0].ctl("events").stdout) == is_back)

    for node in ring:
        node.restart()
        ring.wait_healthy()
    assert "out of date" not in texts(ring[0])


@pytest.mark.ci
def test_the_headline_tells_an_outage_from_a_lost_copy(start_ring):
    ring = start_ring(3, "--node-timeout-ms", 1000)

    def await_headline(pattern):
        return wait_for(lambda: re.match(f"(?s)NOT HEALTHY: {pattern}.*",
                                         ring[0].ctl("status").stdout))[0]

    ring[2].kill()
    await_headline(r"no command fails; node \d \S+ is DOWN")
    ring[1].kill()
    # While the second node still counts as up, its error is all that is known.
    text = await_headline(
        r"reads and writes fail on all keys; nodes \d and \d do not answer\n"
        ".*make sure that they are stopped.*--force.* SUSPECT ")
    assert "Cannot connect" not in text and "Connection refused" not in text
    # Slots stay dirty only if the second kill interrupts a failover.
    assert len([line for line in text.splitlines()
                if not line.endswith("dirty slots")]) <= 24, text
    plan = ring[0].ctl("remove", *re.search(r"remove (\d) (\d)", text).groups(),
                       "--dry-run")
    assert "make sure that they are stopped" in plan.stderr


@pytest.mark.ci
def test_oom_names_the_command_for_all_nodes(start_ring):
    ring = start_ring(2, "--maxmemory", "1gb")
    assert ring[0].ctl("config", "set", "maxmemory", "1mb").returncode == 0
    ring[0].here("CONFIG", "SET", "maxmemory", "1gb")

    def error():
        try:
            return str(ring[0].call("SET", "key", "value"))
        except redis.ResponseError as refusal:
            return str(refusal)

    wait_for(lambda: "'kula-ctl config set maxmemory SIZE'" in error())
    assert ring[0].ctl("config", "set", "maxmemory", "1gb").returncode == 0
    wait_for(lambda: "maxmemory" not in error())


@pytest.mark.full
def test_a_removed_data_centre_is_not_offered_as_the_home(make_ring):
    ring = make_ring(2, "--replicas", "east:1", "west:1", "--scope", "local",
                     "--home-datacenter", "east", "--write-quorum", 1,
                     "--node-timeout-ms", 1000)
    east, west = ring
    east.options += ["--datacenter", "east"]
    west.options += ["--datacenter", "west"]
    ring.start()
    east.kill()
    wait_for(lambda: west.ctl("remove", f"{east.host}:{east.port}", "--force",
                              "--yes", f"--wait={TIMEOUT}").returncode == 0)
    west.call("CONFIG", "SET", "home-datacenter", "west")
    wait_for(lambda: "correct the file" in texts(west))
    assert "home-datacenter 'east'" not in west.ctl("status").stdout


@pytest.mark.ci
def test_names_are_readable_and_inert(start_ring):
    node = start_ring(2)[0]
    shown = {"заказ:": "заказ:", "товар:": "товар:", "\x1b[2J:": r"\x1b[2J:"}
    for prefix in shown:
        node.call("KULA.COLOCATE", "ADD", prefix)
        node.call("KULA.PREFIX", "SET", prefix, "r", 1)
    for verb in "colocate", "prefixes", "events":
        wait_for(lambda: all(name in node.ctl(verb).stdout
                             for name in shown.values()), verb)
    node.call("ACL", "SETUSER", "\x1b[31mred", "on", ">x", "+@all")
    with node.client(username="\x1b[31mred", password="x") as client:
        client.ping()
        assert r"\x1b[31mred" in node.ctl("clients").stdout
