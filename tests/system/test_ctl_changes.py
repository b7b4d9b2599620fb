"""kula-ctl's verbs for membership changes and transfers, on real rings."""

import contextlib
import json
import os
import pty
import random
import re
import signal
import subprocess

import pytest
import redis

from harness import CTL, TIMEOUT, wait_for

WAIT = f"--wait={TIMEOUT}"
SLOTS = 16384
OPTIONS = ("--ring-weight", 1, "--node-timeout-ms", 1000)


def ctl(node, *words, code=0):
    result = node.ctl("--json", "--timeout", TIMEOUT, *words)
    assert code in (None, result.returncode), result.stdout + result.stderr
    return json.loads(result.stdout)


def change(node, *words):
    assert ctl(node, *words, "--yes", WAIT)["state"] == "finished"
    return ctl(node, "status", WAIT)


def address(node):
    return f"{node.host}:{node.port}"


def row(report, node):
    return next(r for r in report["nodes"] if r["address"] == address(node))


def fill(node, count=2000, size=100):
    data = {f"key{i}": random.randbytes(size // 2).hex() for i in range(count)}
    pipeline = node.client().pipeline(transaction=False)
    for key, value in data.items():
        pipeline.set(key, value)
    pipeline.execute()
    return data


def check(node, data):
    keys = list(data)
    for start in range(0, len(keys), 500):
        batch = keys[start:start + 500]
        assert node.client().mget(batch) == [data[key] for key in batch]


def add(ring, *options):
    node, = ring.add()
    node.options += options
    return node.start()


def job_past(node, percent):
    return wait_for(lambda: next(
        (job for job in ctl(node, "jobs", code=None)["jobs"]
         if job["percent"] >= percent and "eta_s" in job), None))


def on_terminal(node, *words, typed=""):
    """Run kula-ctl on a pseudo-terminal. Return its exit code and output."""
    master, slave = pty.openpty()
    output = b""
    with subprocess.Popen([CTL, "-p", str(node.port), *words], stdin=slave,
                          stdout=slave, stderr=slave) as process:
        os.close(slave)
        os.write(master, typed.encode())
        with contextlib.suppress(OSError):
            while chunk := os.read(master, 4096):
                output += chunk
    os.close(master)
    return process.returncode, output.decode()


def sent_bytes(nodes):
    return sum(node.info("ring")["repair_record_bytes"] for node in nodes)


@pytest.mark.full
def test_throttled_join_then_leave(start_ring):
    ring = start_ring(3, *OPTIONS)
    first = ring[0]
    data = fill(first, 8000, 2000)
    assert ctl(first, "safe-to-stop", address(ring[1]), WAIT)["safe"]
    assert ctl(first, "leave", 1, "--yes", code=8)["error"]
    ctl(first, "jobs", "throttle", "20kb")
    before = sent_bytes(ring)
    new = add(ring, "--node-name", "fourth")
    job = job_past(first, 0)
    assert job["address"] == address(new) and job["bytes"] > 0
    piped = first.ctl("jobs", "--wait=0.3")
    assert piped.returncode == 5 and "\033" not in piped.stdout
    assert re.search(r"fill +\d+% .*/s +ETA \d", piped.stdout)
    assert re.search(r"\[#*\.+\]", on_terminal(first, "jobs", "--wait=0.3")[1])
    assert ctl(first, "safe-to-stop", code=1)["reasons"]
    ctl(first, "jobs", "throttle", "off")
    assert not ctl(first, "jobs", WAIT)["busy"]
    ring.wait_healthy()
    # Each slot comes from one owner, not from all three.
    assert sent_bytes(ring) - before < 1.5 * 0.75 * 8000 * 2000

    plan = ctl(first, "leave", "fourth", "--dry-run")
    assert row(plan, new)["removed"] and plan["bytes_to_move"] > 0
    assert row(plan, first)["slots_after"] == SLOTS
    ctl(first, "leave", "fourth", code=2)
    ctl(first, "leave", "nobody", "--yes", code=2)
    ctl(first, "remove", "fourth", "--yes", code=8)
    assert on_terminal(first, "leave", "fourth", typed="n\n")[0] == 1
    assert not ctl(first, "jobs")["busy"]
    code, output = on_terminal(new, "leave", "fourth", WAIT, typed="y\n")
    assert code == 0 and "Finished." in output, output
    assert new.process.wait(TIMEOUT) == 0
    ctl(first, "status", "--nodes", 3, WAIT)
    check(first, data)


def test_usage_errors_and_a_ring_of_one(start_ring):
    node, = start_ring(1)
    for words in ("leave", "replace 1", "weight 1", "replicas", "jobs pause",
                  "jobs throttle", "upgrade now", "safe-to-stop 1 2"):
        assert "usage" in ctl(node, *words.split(), code=2)["error"]
    for words in ("weight 1 heavy", "weight 1 -1", "replicas 0", "leave 1",
                  "jobs throttle fast", "jobs cancel"):
        assert ctl(node, *words.split(), "--yes", code=8)["error"]
    assert "--wait=5" in ctl(node, "leave", 1, "--wait", 5, code=2)["error"]
    forced = node.ctl("weight", 1, 2, "--force", "--dry-run")
    assert "can lose data" in forced.stdout
    assert not ctl(node, "safe-to-stop", code=1)["safe"]
    level = ctl(node, "upgrade", "finalize", "--yes")
    assert level["level"] == level["supported"] > 1


@pytest.mark.ci
def test_status_explains_a_lost_majority(start_ring):
    first, second = ring = start_ring(2, *OPTIONS)

    def problems():
        return "\n".join(ctl(first, "status", code=1)["problems"])

    second.kill()
    wait_for(lambda: "no majority (1 of 2" in problems())
    assert "-h and -p" not in problems()
    assert "-h and -p" in ctl(second, "status", code=3)["error"]
    ring.add()[0].start(wait=False)
    wait_for(lambda: "is FRESH" in problems())
    assert "no majority (1 of 2" in problems()
    assert "can't reach" not in problems()


@pytest.mark.full
def test_weight_replicas_and_remove(start_ring):
    ring = start_ring(4, *OPTIONS)
    first, last = ring[0], ring[3]
    data = fill(first)
    status = change(first, "weight", address(last), 0.5)
    assert row(status, last)["owns"] < 0.7 * row(status, first)["owns"]
    for copies in (2, 3):
        status = change(first, "replicas", copies)
        assert status["replicas"] == status["copies_least"] == copies
        check(last, data)
    last.kill()
    wait_for(lambda: row(ctl(first, "status", code=1), last)["state"]
             == "DOWN")
    status = change(first, "remove", address(last))
    assert [node["keys"] for node in status["nodes"]] == [len(data)] * 3
    check(first, data)


@pytest.mark.full
def test_spare_is_promoted_retired_and_replaces_a_node(start_ring):
    ring = start_ring(3, *OPTIONS)
    first, old = ring[0], ring[2]
    data = fill(first)
    spare = add(ring, "--ring-role", "spare", "--node-name", "extra")
    ring.wait_healthy()
    assert row(ctl(first, "status", WAIT), spare)["state"] == "SPARE"
    assert row(change(first, "promote", "extra"), spare)["owns"] > 0
    assert row(change(first, "retire", "extra"), spare)["state"] == "SPARE"
    status = change(first, "replace", address(old), "extra")
    assert row(status, spare)["keys"] == len(data)
    assert old.process.wait(TIMEOUT) == 0
    check(spare, data)


@pytest.mark.full
@pytest.mark.parametrize("failure", ["stop", "pause"])
def test_replace_waits_until_a_failure_is_detected(start_ring, failure):
    ring = start_ring(3, "--node-timeout-ms", 600000)
    first, old = ring[0], ring[2]
    data = fill(first)
    spare = add(ring, "--ring-role", "spare")
    ring.wait_healthy()
    words = "replace", old.id(), spare.id()
    getattr(old, failure)()

    def is_refused(*change):
        with pytest.raises(redis.ResponseError, match="is not DOWN yet"):
            first.call("KULA.TOPOLOGY", *change)
        return True

    wait_for(lambda: is_refused("PLAN", *words), errors=pytest.fail.Exception)
    assert is_refused("APPLY", *words)
    assert is_refused("APPLY", "LEAVE", spare.id(), words[1])
    assert is_refused("APPLY", "FORCE", "RETIRE", words[1])
    with subprocess.Popen([CTL, "-p", str(first.port), *words, "--yes", WAIT],
                          text=True, stderr=subprocess.PIPE) as replace:
        assert "waiting: node" in replace.stderr.readline()
        for node in first, ring[1], spare:
            node.here("CONFIG", "SET", "node-timeout-ms", 3000)
        errors = replace.stderr.read()
    assert replace.returncode == 0, errors
    ctl(first, "status", "--nodes", 3, WAIT)
    check(spare, data)


@pytest.mark.full
def test_cancel_and_interrupt(start_ring):
    ring = start_ring(4, *OPTIONS)
    first, last = ring[0], ring[3]
    data = fill(first, 8000, 2000)
    owned = row(ctl(first, "status", WAIT), last)["owns"]
    ctl(first, "jobs", "throttle", "20kb")
    command = [CTL, "-p", str(first.port), WAIT]
    with subprocess.Popen([*command, "leave", address(last), "--yes"]) as wait:
        job_past(first, 1)
        assert row(ctl(first, "status", code=1), last)["state"] == "LEAVING"
        with subprocess.Popen([*command, "jobs", "--json"], text=True,
                              stderr=subprocess.PIPE) as watcher:
            watcher.stderr.readline()
            watcher.send_signal(signal.SIGINT)
            assert "continues" in watcher.stderr.read()
        assert watcher.returncode == 130
        ctl(first, "jobs", "cancel", "--yes")
        ctl(first, "jobs", "throttle", "off")
    assert wait.returncode == 9
    assert row(ctl(first, "status", WAIT), last)["owns"] == owned
    check(last, data)


@pytest.mark.full
def test_transfer_from_disk_resumes_after_a_crash(start_ring):
    ring = start_ring(3, *OPTIONS, "--appendonly", "yes",
                      "--maxmemory", "48mb", "--disk-max-bytes", "1gb")
    first = ring[0]
    data = fill(first, 20000, 4000)
    ctl(first, "jobs", "throttle", "6mb")
    before = sent_bytes(ring)
    new = add(ring)
    job_past(first, 50)
    new.kill()
    new.start()
    ctl(first, "jobs", "throttle", "off")
    ring.wait_healthy()
    assert sent_bytes(ring) - before < 1.3 * 0.75 * 20000 * 4000
    ctl(first, "jobs", "throttle", "3mb")
    ctl(first, "leave", address(ring[1]), "--yes")
    job_past(first, 20)
    ring[1].kill()
    ring[1].start()
    ctl(first, "jobs", "throttle", "off")
    ctl(first, "status", "--nodes", 3, WAIT)
    check(new, data)


@pytest.mark.full
def test_recovery_after_losing_the_majority(start_ring):
    ring = start_ring(3, *OPTIONS)
    survivor, *dead = ring
    data = fill(survivor)
    wait_for(lambda: row(ctl(survivor, "status", WAIT), survivor)["keys"]
             == len(data))
    for node in dead:
        node.kill()
    words = ("remove", *map(address, dead))
    wait_for(lambda: survivor.ctl(*words, "--force", "--dry-run").returncode
             == 0)
    ctl(survivor, *words, "--yes", code=8)
    change(survivor, *words, "--force")
    for _ in dead:
        add(ring)
    ctl(survivor, "status", "--nodes", 3, WAIT)
    check(ring[-1], data)


@pytest.mark.full
def test_status_explains_refused_conditional_writes(start_ring):
    first, emptied, dead = start_ring(3, *OPTIONS, "--save", "")
    dead.kill()
    emptied.kill()
    emptied.start()
    wait_for(lambda: emptied.info("ring")["ring_partial_slots"] == SLOTS)
    advice = wait_for(lambda: re.search(
        f"conditional writes to {SLOTS} slots.*`kula-ctl (remove .*)`",
        first.ctl("status").stdout))
    change(first, *advice[1].split())
    assert wait_for(lambda: first.call("SET", "lock", 1, "NX"))
