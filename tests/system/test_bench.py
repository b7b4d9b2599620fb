"""The benchmarks run as the manual shows them."""

import json
import lzma
import os
import random
import re
import shutil
from xml.etree import ElementTree

import pytest

import growth_table
from guide_ring import Files
from harness import CTL, SERVER, TOP, free_port, run
from test_applications import require

LOAD = SERVER.parents[1] / "utils/bench/kula-load"


def bench(name, *words):
    done = run(TOP / "utils/bench" / name, *words, timeout=300,
               env={**os.environ, "REDIS_SERVER": "redis-server",
                    "KULA_SERVER": str(SERVER), "KULA_CTL": str(CTL),
                    "KULA_LOAD": str(LOAD)})
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def plot(name, text):
    require("python3-matplotlib")
    return run(TOP / "utils/bench/plots", name, input=text, timeout=120)


def labels(name, text):
    done = plot(name, text)
    assert done.returncode == 0, done.stderr
    assert done.stdout == plot(name, text).stdout
    return set(ElementTree.fromstring(done.stdout).itertext())


def row(output, title):
    return re.search(f"^{title} (.*)", output, re.MULTILINE)[1].split()


@pytest.fixture
def virtual_cores():
    if re.search(rb"__[at]san_init", SERVER.read_bytes()):
        pytest.skip("a sanitizer replaces the same library functions")


@pytest.mark.ci
def test_a_peer_can_be_named_without_its_path():
    require("redis-server")
    assert "Redis server v=" in bench(
        "writes", "--runs", 1, "--sizes", 100, "--seconds", 0.1)


@pytest.mark.full
def test_the_stock_benchmark_runs_every_default_test():
    require("redis-server")
    output = bench("stock", "--runs", 1, "--requests", 500)
    for title in ("Kula, three, at a follower", 'Kula, three, save ""'):
        assert len(row(output, title)) == 8
    for title in ("PING_INLINE", "LRANGE_600", "MSET", "ZPOPMIN -P 16",
                  "MSET -r 100000 -P 16", "RPOP -d 4096"):
        figures = row(output, title + " ")
        assert len(figures) == 6 and min(map(float, figures[1:])) > 0


@pytest.mark.full
def test_the_stock_benchmark_compares_two_builds():
    require("redis-server")
    output = bench("stock", SERVER, "--runs", 1, "--requests", 500,
                   "--only", "SADD")
    tables = output.split("\n\n", 1)[1]  # the heading names the processor
    assert re.findall(r"^[A-Z]{3,}\S*", tables, re.MULTILINE) == ["SADD"] * 2
    assert len(row(output, "SADD -P 16")) == 8


def test_growth_has_a_row_or_a_reason_for_every_command(start_node):
    client = start_node().client()
    client.response_callbacks.clear()
    names = set()
    for name, *_, subcommands in client.execute_command("COMMAND"):
        names.add(name.upper())
        names.update(sub[0].upper() for sub in subcommands if sub[3] > 0)
    assert {"GET", "XINFO|STREAM"} < names
    assert names - growth_table.measured_names() == growth_table.excused_names()


@pytest.mark.ci
def test_growth_compares_selected_rows():
    require("redis-server")
    output = bench("growth", "--brief", "--nodes", 1, "--only", "HLEN", "--all")
    kula, peer, times = map(float, row(output, "HLEN hash"))
    assert min(kula, peer) > 0
    # Each figure is rounded to one decimal.
    assert ((kula - 0.05) / (peer + 0.05) - 0.051 <= times
            <= (kula + 0.05) / (peer - 0.05) + 0.051)
    assert "HGETALL" not in output


def test_the_generator_s_values_do_not_compress_together(start_node):
    node = start_node()
    done = run(LOAD, "--port", node.port, "--keys", 200, "--value-size", 1000,
               "--preload", "--requests", 0)
    assert done.returncode == 0, done.stderr
    client = node.client(decode_responses=False)
    values = b"".join(client.mget(client.keys()))
    assert len(lzma.compress(values, preset=1)) > 0.75 * len(values)


def test_a_port_is_not_given_out_twice(monkeypatch):
    def first_choice():
        monkeypatch.setattr("ports.dice", random.Random(1))
        return free_port()

    assert len({first_choice() for _ in range(25)}) == 25


@pytest.mark.full
def test_only_plain_clients_of_a_divided_ring_cost_packets(virtual_cores):
    require("redis-server")
    output = bench("scale", "4", "4:cluster", "3:peer", "--crowd", 4,
                   "--cases", "get1", "--keys", 2000, "--rounds", 1)
    plain, cluster, peer = (float(row(output, name)[-2])
                            for name in ("4", "4:cluster", "3:peer"))
    assert plain > max(cluster, peer)


@pytest.mark.full
def test_cluster_clients_write_each_slot_at_its_master(virtual_cores):
    require("redis-server")
    output = bench("scale", "4:cluster", "--crowd", 4, "--cases", "set",
                   "--rounds", 1, "--run-ms", 2500)
    assert float(row(output, "4:cluster")[3]) > 0


@pytest.mark.release
@pytest.mark.skipif(not shutil.which("valgrind"), reason="needs valgrind")
def test_leases_hold_under_callgrind(virtual_cores):
    output = bench("instructions", "--nodes", 3, "--cases", "get1")
    _, instructions, packets, _, leased = row(output, "Lone GET")
    assert leased == "100.0%" and float(packets) < 0.01
    assert int(instructions) > 1000  # the server's, not just the library's


@pytest.mark.release
def test_production_compares_full_caches():
    require("redis-server")
    output = bench("production", "--quick", "--threads", 1, "--rounds", 1,
                   "--rates", 500, "--connections", 12, "--maxmemory", 48)
    for name in ("Valkey 1", "Valkey 1, WAIT 1", "Kula 1", "Kula 1, W = R = 1"):
        *figures, hits, keys, _ = map(float, row(output, name))
        assert min(figures) > 0 and 30 < hits < 100 and keys < 30_000
        total, busiest = figures[1], figures[4]
        assert total / 3.1 < busiest < total


@pytest.mark.release
def test_a_failover_is_measured_and_plotted():
    require("redis-server")
    output = bench("sentinel", "--runs", 1)
    assert len(row(output, "4.9")) == 4
    assert {"Kula", "Valkey", "The master is frozen"} < labels("failover",
                                                               output)


@pytest.mark.release
def test_capacity_is_plotted(virtual_cores):
    require("redis-server")
    output = bench("scale", 3, 4, "4:auto", "3:peer", "--crowd", 4, "--keys",
                   2000, "--cases", "get", "mget", "--rounds", 1)
    assert {"GET, pipeline 16", "MGET of 20"} < labels("capacity", output)


@pytest.mark.release
def test_the_years_are_plotted():
    done = run(SERVER.parents[1] / "tests/sim/age_swarm", "--long", 0,
               timeout=600)
    assert "Time to add a node" in labels("years", done.stdout)


@pytest.mark.release
@pytest.mark.parametrize("text", ["", "year\tjoin_ms\n0\t1\n1\t1\n"])
def test_a_plot_refuses_other_input(text):
    done = plot("years", text)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.startswith("plots: ")


@pytest.mark.release
def test_the_training_load_gets_no_errors():
    assert bench("exercise", "--percent", 1) == ""


def test_the_generator_waits_only_after_writes(start_node):
    node, idle = start_node(), start_node()
    done = run(LOAD, "--port", node.port, "--gets", 100, "--wait", 1,
               "--requests", 2000, "--json", "--pid", node.pid,
               "--pid", idle.pid)
    report = json.loads(done.stdout)
    assert "cmdstat_wait" not in node.info("commandstats")
    assert len(report["each_server_total_us"]) == 2
    assert sum(report["each_server_total_us"]) == pytest.approx(
        report["server_us"] * report["requests"], abs=2)


def test_the_generator_logs_in_over_tls(start_node, tmp_path):
    files, port = Files(tmp_path, CTL), free_port()
    files.certificate_files()
    start_node("--tls-port", port, "--tls-auth-clients", "no",
               "--tls-cert-file", tmp_path / "node.crt",
               "--tls-key-file", tmp_path / "node.key"
               ).call("ACL", "SETUSER", "app", "on", ">a b", "~*", "+@all")

    def load(*words):
        return run(LOAD, "--port", port, "--cacert", files.ca, "--user", "app",
                   "--pass", "a b", "--connections", 2, "--pipeline", 8,
                   "--keys", 40, "--value-size", "1-300000", "--log-sizes",
                   "--preload", "--verify", "--requests", 200, *words)

    done = load()
    assert done.returncode == 0 and row(done.stdout, "hits") == ["200"]
    (tmp_path / "other").mkdir()
    for *words, error in (
            ("--pass", "wrong", "AUTH failed: WRONGPASS"),
            ("--cacert", tmp_path / "none", "cannot read a certificate"),
            ("--cacert", Files(tmp_path / "other", CTL).ca, "TLS handshake")):
        done = load(*words)
        assert done.returncode == 1 and error in done.stderr


@pytest.mark.parametrize("text, error", [
    ("", "slot 0 lacks a route"),
    ("r 0 16383 0\nw 0 16382 0\n", "slot 16383 lacks a route"),
    ("r 0 16384 0\n", "route 1 is invalid"),
    ("r 0 1 0\nw 0 1 1\n", "route 2 is invalid"),
    ("r 2 1 0\n", "route 1 is invalid"),
    ("r 0 1\n", "route 1 is invalid"),
    pytest.param("r 0 0 0\n" * 32, "route 32 is invalid", id="too many")])
def test_the_generator_refuses_bad_routes(tmp_path, text, error):
    (tmp_path / "routes").write_text(text)
    done = run(LOAD, "--port", free_port(), "--users", 1, "--read", "GET KEY",
               "--routes", tmp_path / "routes")
    assert done.returncode == 1 and error in done.stderr


@pytest.mark.full
def test_the_search_benchmark_checks_its_replies():
    output = bench("search", "--keys", 1000, "--runs", 1)
    assert len(re.findall(r" (met|MISSED)$", output, re.MULTILINE)) == 14
