"""Automatic scaling and the event history, with real processes."""

import contextlib
import json
import os
import secrets
import shlex
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import CTL, SERVER, TIMEOUT, TOP, wait_for
from ports import free_port

# CPU is off: on a shared machine it depends on the other tests.
QUICK = ["--scale-window", 1, "--scale-cooldown", 0, "--scale-cpu-high", 0,
         "--autoscale", "yes"]
BY_TRAFFIC = [*QUICK, "--scale-ops-high", 120, "--scale-max-nodes", 4]
ONE_COPY = ["--replicas", 1, "--read-quorum", 1, "--write-quorum", 1,
            "--scale-min-nodes", 1]
DATA = {f"key:{i}": f"value {i}" for i in range(2000)}


def report(node, verb):
    result = node.ctl(verb, "--json", "--timeout", TIMEOUT)
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


def events(node, action, text=""):
    return [event for event in report(node, "events")["events"]
            if event["action"] == action and text in event["text"]]


def wait_event(node, action, text=""):
    return wait_for(lambda: events(node, action, text), f"{action} {text}")[0]


def wait_size(node, count):
    def is_reached():
        state = report(node, "autoscale")
        return (state["nodes"] == count and not state["state"].startswith(
            ("waiting", "draining", "running")))

    wait_for(is_reached, f"{count} nodes")


def write(node, values):
    pipeline = node.client().pipeline(transaction=False)
    for key, value in values.items():
        pipeline.set(key, value)
    pipeline.execute()


def check(node, values):
    assert node.client().mget(list(values)) == list(values.values())


@contextlib.contextmanager
def traffic(nodes, batch, prefix="counter"):
    """Increment `batch` counters ten times a second, through the nodes in
    turn, and check each reply."""
    done = threading.Event()

    def send():
        pipelines = [node.client().pipeline(transaction=False)
                     for node in nodes]
        count = 0
        while not done.wait(0.1):
            count += 1
            pipeline = pipelines[count % len(nodes)]
            for i in range(batch):
                pipeline.incr(f"{prefix}:{batch}:{i}")
            assert pipeline.execute() == [count] * batch

    with ThreadPoolExecutor() as pool:
        sender = pool.submit(send)
        try:
            yield
        finally:
            done.set()
            sender.result()


def with_spares(ring, count):
    for spare in ring.add(count):
        spare.options += ["--ring-role", "spare"]
    return ring.start()


@pytest.mark.full
def test_traffic_promotes_and_retires_a_spare(start_ring):
    ring = with_spares(start_ring(3, *BY_TRAFFIC), 2)

    def copies_on_spares():
        clients = [spare.client() for spare in ring[3:]]
        return sorted(sum(bool(client.execute_command("KULA.LOCAL", key))
                          for key in list(DATA)[:20]) for client in clients)

    wait_size(ring[0], 3)
    with traffic([ring[1]], 3):
        with traffic(ring[:3], 300):
            write(ring[0], DATA)
            wait_size(ring[0], 4)
            assert copies_on_spares()[1] > 0
        wait_size(ring[0], 3)
    for node in ring:
        wait_event(node, "scale-out", "above scale-ops-high 120")
        wait_event(node, "scale-in", "below the low marks")
        check(node, DATA)
    wait_for(lambda: copies_on_spares() == [0, 0], "empty spares")


@pytest.mark.full
def test_load_that_would_not_spread_is_reported(start_ring):
    ring = with_spares(start_ring(3, *BY_TRAFFIC, "--scale-window", 4), 1)
    with traffic(ring[:3], 100, "{tag}"):
        wait_event(ring[0], "blocked", "one hot key or hash tag")
    with traffic([ring[1]], 100):
        wait_event(ring[0], "blocked", "clients use too few of the nodes")
    assert events(ring[0], "scale-out") == []


@pytest.mark.parametrize("options, size", [
    (["--appendonly", "yes"], 20000),
    pytest.param(["--disk-max-bytes", "1gb"], 40, marks=pytest.mark.full)])
def test_memory_counts_with_a_log(start_ring, options, size):
    [node] = start_ring(1, *QUICK, *ONE_COPY, "--maxmemory", "32mb",
                        "--io-threads", 1, *options)
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for i in range(10000):
            node.client().mset({f"{i}:{k:0200}": os.urandom(size)
                                for k in range(40000 // size)})
    wait_event(node, "blocked", "above scale-memory-high")


@pytest.mark.full
def test_values_on_disk_are_no_memory_pressure(start_ring):
    [node] = start_ring(1, *QUICK, *ONE_COPY, "--maxmemory", "32mb",
                        "--io-threads", 1, "--disk-max-bytes", "1gb")
    for i in range(3000):
        node.call("SET", i, os.urandom(20000))
    wait_for(lambda: 6 <= report(node, "autoscale")["signals"][2]["peak"] < 20)
    assert events(node, "blocked") == []


@pytest.mark.parametrize("name", ["scale-out-command", "scale-in-command",
                                  "scale-command-timeout"])
def test_clients_cannot_set_hooks(start_node, name):
    node = start_node("--enable-protected-configs", "yes")
    before = node.call("CONFIG", "GET", name)
    for command in "CONFIG", "KULA.CONFIG":
        with pytest.raises(redis.ResponseError):
            node.call(command, "SET", name, "1")
    assert node.call("CONFIG", "GET", name) == before


@pytest.mark.full
def test_dry_run_then_hook_timeout(start_ring, tmp_path):
    hook = (f"cat >{tmp_path}/input; ls /proc/self/fd >{tmp_path}/fds; "
            "printf 'no\\nquota'; sleep 900")
    [node] = start_ring(1, *QUICK, "--autoscale", "dry-run",
                        "--scale-out-command", hook,
                        "--scale-command-timeout", 3)
    wait_event(node, "dry-run", "would run scale-out-command")
    assert not (tmp_path / "input").exists()
    node.call("CONFIG", "SET", "autoscale", "yes")
    failure = wait_event(node, "failed", "timed out and was killed: no quota")
    request = json.loads((tmp_path / "input").read_text())
    assert request["action"] == "scale-out"
    assert request["desired_nodes"] == 2
    assert request["seeds"] == [f"127.0.0.1:{node.bus_port}"]
    # The hook inherits no socket or data file. 3 belongs to ls.
    assert (tmp_path / "fds").read_text().split() == ["0", "1", "2", "3"]
    assert wait_event(node.restart(), "failed", "no quota") == failure


@pytest.mark.full
def test_example_hook_starts_and_stops_a_node(start_ring, tmp_path):
    pool = tmp_path / "pool"
    hook = shlex.join(map(str, [TOP / "utils/autoscale-local", "--port",
                                free_port(), pool, SERVER, "--rack", "new",
                                "--quorum-timeout-ms", 10000]))
    ring = start_ring(3, *BY_TRAFFIC, "--scale-out-command", hook,
                      "--scale-in-command", hook)
    try:
        with traffic([ring[1]], 3):
            with traffic(ring[:3], 300):
                write(ring[0], DATA)
                wait_size(ring[0], 4)
                assert len(list(pool.iterdir())) == 1
            wait_event(ring[2], "released")
        assert list(pool.iterdir()) == []
        ring.wait_healthy()
        check(ring[2], DATA)
    finally:
        for node in ring:
            node.kill()
        for pid_file in pool.glob("*/pid"):
            os.kill(int(pid_file.read_text()), signal.SIGKILL)


@pytest.mark.full
def test_full_cache_shrinks_and_does_not_grow(start_ring):
    ring = with_spares(start_ring(
        3, *QUICK, "--scale-min-nodes", 4, "--maxmemory", "48mb",
        "--maxmemory-policy", "allkeys-lru"), 2)
    wait_size(ring[0], 4)
    write(ring[0], {f"big:{i}": os.urandom(8000) for i in range(12000)})
    assert sum(node.info("stats")["evicted_keys"] for node in ring) > 0
    ring[0].call("CONFIG", "SET", "scale-window", 5, "scale-min-nodes", 3)
    wait_size(ring[0], 3)
    assert len(events(ring[0], "scale-out")) == 1


@pytest.mark.ci
def test_keys_without_a_ttl_are_pressure(start_ring):
    [node] = start_ring(1, *QUICK, *ONE_COPY, "--maxmemory", "64mb",
                        "--io-threads", 1, "--scale-memory-high", 60,
                        "--maxmemory-policy", "volatile-lru")
    client = node.client()
    for i in range(100):
        client.set(f"page:{i}", os.urandom(20000), ex=9000)
    assert node.info()["used_memory_unevictable"] == 0
    write(node, {f"job:{i}": os.urandom(20000) for i in range(50)})
    wait_for(lambda: 1e6 <= node.info()["used_memory_protected"] < 2e6)
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for i in range(10000):
            client.set(i, os.urandom(20000))
    wait_event(node, "blocked", "above scale-memory-high")


@pytest.mark.full
def test_operator_is_warned_of_a_node_that_would_hurt(start_ring):
    ring = with_spares(start_ring(3, "--scale-window", 4, "--io-threads", 1), 1)
    pipelines = [node.client().pipeline() for node in ring[:3]]

    def is_warned():
        for i in range(900):
            for k in range(5):
                pipelines[i % 3].set(5 * i + k, "value")
            pipelines[i % 3].execute()
        return ("more cores" in report(ring[0], "autoscale")["advice"]
                and "more cores" in ring[0].ctl("promote", ring[3].id(),
                                                "--dry-run").stdout)

    wait_for(is_warned)


@pytest.mark.full
def test_only_protected_memory_is_pressure(start_ring):
    ring = with_spares(start_ring(
        3, *QUICK, "--maxmemory", "128mb", "--scale-memory-high", 70,
        "--eviction-policy-prefix", "page:", "allkeys-lru"), 1)
    write(ring[0], {f"page:{i}": os.urandom(8000) for i in range(16000)})
    assert ring[0].info()["evicted_keys"] > 0
    assert events(ring[0], "scale-out") == []
    ring[0].call("KULA.PREFIX", "SET", "page:", "maxmemory-policy",
                 "volatile-lru")
    wait_event(ring[0], "scale-out", "above scale-memory-high")


@pytest.mark.full
def test_memory_pressure_adds_only_the_nodes_needed(start_ring):
    ring = with_spares(start_ring(
        3, *QUICK, "--maxmemory", "200mb", "--rdbcompression", "no",
        "--scale-memory-high", 60, "--scale-window", 5), 2)
    write(ring[0], {f"big:{i}": os.urandom(8000) for i in range(14500)})
    wait_event(ring[0], "scale-out", "above scale-memory-high")
    wait_size(ring[0], 4)
    wait_for(lambda: report(ring[0], "autoscale")["state"]
             == "no change is needed")
    assert len(events(ring[0], "scale-out")) == 1
    assert ring[0].call("DBSIZE") == 14500


@pytest.mark.full
def test_events_list_operator_and_self_healing_changes(start_ring):
    ring = start_ring(5, "--replace-after", 5)
    ring[4].call("KULA.TOPOLOGY", "APPLY", "LEAVE", ring[4].id())
    assert ring[4].process.wait(TIMEOUT) == 0
    ring[3].kill()
    for node in ring[:3]:
        assert wait_event(node, "leave")["source"] == "operator"
        assert wait_event(node, "remove")["source"] == "self-healing"


@pytest.mark.release
def test_demo_scales_out_and_in(tmp_path):
    output = tmp_path / "output"
    with output.open("w") as file, subprocess.Popen(
            [CTL, "demo", "--autoscale", "--port", str(free_port(10))],
            stdout=file, env={**os.environ, "TMPDIR": tmp_path}) as demo:
        try:
            wait_for(lambda: "5 nodes are in use" in output.read_text())
            wait_for(lambda: output.read_text().count("3 nodes are in") == 2)
        finally:
            demo.terminate()
            print(output.read_text())
    assert "promote spare node" in output.read_text()
    assert list(tmp_path.iterdir()) == [output]


@pytest.mark.full
@pytest.mark.alone
def test_one_busy_thread_is_cpu_load(start_ring):
    [node] = start_ring(1, *QUICK, *ONE_COPY, "--io-threads", 24,
                        "--scale-cpu-high", 5)
    write(node, {"a": "a" * 3000, "b": "ab" * 1500})
    wait_for(lambda: node.call("LCS", "a", "b", "LEN")
             and events(node, "blocked", "above scale-cpu-high 5"))
    wait_for(lambda: report(node, "autoscale")["signals"][0]["mean"] < 5)


@pytest.mark.full
def test_drain_is_cancelled_when_space_runs_short(start_ring):
    ring = with_spares(start_ring(3, *QUICK, "--scale-min-nodes", 4), 1)
    wait_size(ring[0], 4)
    values = {f"big:{i}": secrets.token_urlsafe(3000) for i in range(3000)}
    write(ring[0], values)
    ring[0].call("CONFIG", "SET", "transfer-rate", "10kb", "scale-min-nodes", 3)
    wait_event(ring[0], "retire")
    ring[1].here("CONFIG", "SET", "maxmemory", "12mb")
    wait_event(ring[0], "cancel", "almost full")
    ring[0].call("CONFIG", "SET", "transfer-rate", 0, "autoscale", "no")
    ring[1].here("CONFIG", "SET", "maxmemory", "1gb")
    wait_size(ring[0], 4)
    check(ring[2], values)
