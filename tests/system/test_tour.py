"""Run utils/tour, which checks its own claims, and test its reports."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess

import pytest

from admin_port import start_with_admin
from harness import CTL, SERVER, TIMEOUT, TOP, wait_for
from ports import free_port, is_free

PORTS = 12
QUICK = ["gossip", "hints", "vectors"]
SLOW = ["quorums", "disk", "datacenters", "scaling"]
# These count repaired keys exactly. A primary that the machine stalls for a
# second is replaced, which adds repairs of its own.
COUNTING = ["hashing", "repair"]


class Tour:
    def __init__(self, folder):
        self.folder, self.port = folder, free_port(PORTS)
        self.processes = []

    def start(self, *words, server=SERVER):
        self.processes.append(subprocess.Popen(
            [TOP / "utils/tour", "--port", str(self.port), *words], text=True,
            env={**os.environ, "KULA_SERVER": server, "TMPDIR": self.folder},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT))
        return self.processes[-1]

    def run(self, *words, **options):
        process = self.start(*words, **options)
        output = process.communicate()[0]
        print(output)
        return process.returncode, output

    def has_no_nodes(self):
        return all(map(is_free, range(self.port, self.port + PORTS)))

    def is_gone(self):
        return self.has_no_nodes() and not any(self.folder.iterdir())


@pytest.fixture
def tour(tmp_path):
    if not shutil.which("redis-cli"):
        pytest.skip("redis-cli is not installed")
    (tmp_path / "tour").mkdir()
    tour = Tour(tmp_path / "tour")
    yield tour
    for process in tour.processes:
        process.terminate()
        process.wait()


@pytest.mark.parametrize("step", [
    *(pytest.param(step, marks=pytest.mark.ci) for step in QUICK),
    *(pytest.param(step, marks=pytest.mark.full) for step in SLOW),
    *(pytest.param(step, marks=[pytest.mark.full, pytest.mark.alone])
      for step in COUNTING)])
def test_step(tour, step):
    code, output = tour.run(step)
    assert code == 0 and "\n    $ " in output
    assert tour.is_gone()


def test_every_step_is_tested_and_in_the_readme(tour):
    steps = re.findall(r"^ +(\d) (\w+) ", tour.run("--help")[1], re.M)
    assert sorted(name for _, name in steps) == sorted(QUICK + SLOW + COUNTING)
    assert [number for number, _ in steps] == re.findall(
        r"^  (\d)\. ", (TOP / "README").read_text(), re.M)


def test_bad_arguments_and_a_busy_port(tour):
    for words in ["10"], ["--fast"], ["--port"], ["--port", "60000"]:
        code, output = tour.run(*words)
        assert code == 1 and output.startswith("tour: ")
    with socket.create_server(("127.0.0.1", tour.port + 1)):
        assert "is taken" in tour.run()[1]
    assert tour.is_gone()


@pytest.mark.full
def test_a_false_claim_fails(tour, tmp_path):
    """These nodes have no GET, so the tour cannot read its key."""
    server = tmp_path / SERVER.name
    server.write_text(f'#!/bin/sh\nexec "{SERVER}" "$@" '
                      '--rename-command GET ""\n')
    server.chmod(0o755)
    (tmp_path / CTL.name).symlink_to(CTL)
    code, output = tour.run("gossip", server=server)
    assert code == 1 and "step 3 failed" in output
    assert tour.is_gone()


@pytest.mark.full
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_paused_tour_stops_its_nodes(tour, number):
    process = tour.start("--pause", "gossip")
    assert any(line.startswith("Console:") for line in process.stdout)
    assert not tour.has_no_nodes()
    process.send_signal(number)
    process.wait()
    wait_for(tour.is_gone if number == signal.SIGTERM else tour.has_no_nodes)


@pytest.mark.ci
def test_reports_in_json(make_ring):
    ring = make_ring(3)
    admin = start_with_admin(ring)[0]

    def text(*words):
        return ring[0].ctl("--timeout", TIMEOUT, *words).stdout

    def report(*words):
        return json.loads(text("--json", *words))

    ring[0].call("INCR", "counter")
    assert "VECTOR" not in text("ring", "--key", "counter")
    ring[0].call("SET", "key", "value")
    wait_for(lambda: report("ring", "--key", "key")["ok"])
    copies = report("ring", "--key", "key")["copies"]
    for copy in copies:
        assert [dot["stamp"] for dot in copy["vector"]] == [copy["stamp"]]
        assert copy["siblings"] == 0
    number, = (copy["number"] for copy in copies
               if copy["address"].endswith(f":{ring[2].port}"))
    assert all("record_bytes" in node
               for node in report("repair", "status")["nodes"])

    ring[2].kill()
    failure = wait_for(lambda: [
        event for event in report("events")["events"]
        if event["action"] == "down" and event["number"] == number])[-1]
    wait_for(lambda: ring[0].call("SET", "key", "missed") and any(
        {"number": number, "slots": 16384} in node.get("dirty", [])
        for node in report("hints")["nodes"]))
    assert failure["source"] == "gossip"
    assert failure in admin.api("overview")["transitions"]
    times = [event["time_ms"] for event in report("events")["events"]]
    assert times == sorted(times)


@pytest.mark.ci
def test_a_dead_spare_misses_no_writes(start_ring):
    ring = start_ring(3)
    spare, = ring.add(1)
    spare.options += ["--ring-role", "spare"]
    spare.start()
    wait_for(lambda: re.search(r"spares +1", ring[0].ctl("autoscale").stdout))
    spare.kill()
    wait_for(lambda: "down" in ring[0].ctl("events").stdout)
    wait_for(lambda: re.fullmatch(r"0 hints, 0B\n.* does not answer.*\n",
                                  ring[0].ctl("hints").stdout))
