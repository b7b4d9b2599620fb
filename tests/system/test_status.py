"""Compare what `kula-ctl status` predicts and advises with a real ring."""

import json
import re
import shlex

import pytest
import redis

from harness import CTL, SERVER, TIMEOUT, pairs, run, wait_for
from releases import LATEST, old_server

pytestmark = pytest.mark.full
SLOTS = 16384
OPTIONS = ("--node-timeout-ms", 1000, "--quorum-timeout-ms", 3000)
PROBES = {
    "reads": ("GET",),
    "blind-writes": ("SET", 1),
    "mergeable-writes": ("HSET", "field", 1),
    "conditional-writes": ("LPUSH", 1),
}


def start_named(make_ring, racks, *options, **more):
    ring = make_ring(len(racks), *OPTIONS, *options, **more)
    for index, (node, rack) in enumerate(zip(ring, racks)):
        node.options += ["--node-name", f"cache-{index}", "--rack", rack]
    return ring.start()


def status(node):
    return json.loads(node.ctl("status", "--json").stdout)


def findings(node, kind):
    return [row for row in status(node)["findings"] if row["kind"] == kind]


def kill(ring, index):
    ring[index].kill()
    for node in filter(lambda node: node.is_running(), ring):
        wait_for(lambda: any(
            row["name"] == f"cache-{index}" and row["health"] != "up"
            for row in map(pairs, node.call("KULA.NODES"))))


def predicted(node):
    slots = dict.fromkeys(PROBES, 0)
    for row in findings(node, "failing"):
        slots.update((name, row["slots"])
                     for name in row["failing"] if name in PROBES)
    return slots


def measured(node):
    """Count the failing slots. One key stands for each list of owners."""
    client = node.tool()
    sizes, tags = {}, {}
    for first, last, owners, _ in pairs(node.call("KULA.RING"))["ranges"]:
        sizes[tuple(owners)] = sizes.get(tuple(owners), 0) + last - first + 1
    for tag in range(1 << 20):
        slot = pairs(client.execute_command("KULA.RING", "KEY", tag))
        tags.setdefault(tuple(slot["owners"]), tag)
        if len(tags) == len(sizes):
            break
    slots = dict.fromkeys(PROBES, 0)
    for owners, tag in tags.items():
        for name, (command, *arguments) in PROBES.items():
            try:
                client.execute_command(command, f"{{{tag}}}{name}", *arguments)
            except redis.ResponseError as error:
                assert str(error).startswith(("NOQUORUM", "UNCERTAIN"))
                slots[name] += sizes[owners]
    return slots


def check_prediction(node):
    """Requests can fail for a moment while new primaries take over."""
    def agrees():
        results[:] = predicted(node), measured(node)
        print("predicted, measured:", *results)
        return results[0] == results[1]

    results = []
    wait_for(agrees, "the prediction to hold")
    return results[0]


def follow_advice(node):
    fix, = findings(node, "fix")
    words = shlex.split(fix["command"])[1:]
    result = run(CTL, *words, "--yes", f"--wait={TIMEOUT}")
    assert result.returncode == 0, result.stdout + result.stderr
    assert node.ctl("status", f"--wait={TIMEOUT}").returncode == 0
    assert status(node)["findings"] == []
    return words


def configure(ring, *setting):
    ring[0].here("CONFIG", "SET", *setting)
    for node in filter(lambda node: node.is_running(), ring):
        wait_for(lambda: node.client().config_get(setting[0]) == pairs(setting))


def test_five_nodes_lose_one_and_then_two(make_ring):
    ring = start_named(make_ring, "abcde")

    def failing():
        return {name for name, slots in check_prediction(ring[0]).items()
                if slots}

    kill(ring, 4)
    assert not failing()
    result = ring[0].ctl("status")
    assert result.returncode == 1
    assert result.stdout.startswith(
        "NOT HEALTHY: no command fails; cache-4 (")
    assert "\nNo command fails, but " in result.stdout
    assert f"    kula-ctl -p {ring[0].port} remove cache-4\n" in result.stdout
    assert ring[0].ctl("remove", "cache-4", "--dry-run").returncode == 0

    kill(ring, 3)
    # In a replica set, stand-ins count towards R.
    assert failing() == {"conditional-writes"}
    share = measured(ring[0])["conditional-writes"] * 1000 // SLOTS / 10
    assert f" fail on {share}% of the keys.\n" in ring[0].ctl("status").stdout
    assert share <= float(re.search(r"stop commands on ([\d.]+)%",
                                    result.stdout)[1])
    configure(ring, "conditional-writes", "available")
    wait_for(lambda: not failing())
    configure(ring, "quorum-mode", "strict")
    wait_for(lambda: failing() == set(PROBES))
    assert "--force" in follow_advice(ring[0])
    assert not failing()


def test_partition_shows_both_sides_and_advises_no_removal(make_ring):
    ring = start_named(make_ring, "abc", relay=True)
    ring.partition([ring[0]])
    wait_for(lambda: "restore the network between the bus ports" in
             "".join(row["text"] for row in findings(ring[0], "fix")))
    wait_for(lambda: "At cache-0: Reads and writes fail on all keys." in
             ring[0].ctl("status").stdout)
    wait_for(lambda: status(ring[0])["headline"].startswith(
        "reads and writes fail on all keys at cache-0; "))
    wait_for(lambda: "At cache-" in findings(ring[0], "working")[0]["text"])
    assert not any(row["command"] for row in status(ring[0])["findings"])


def test_uneven_racks_weights_and_a_dead_node(make_ring):
    ring = start_named(make_ring, "aabc", "--ring-weight", 1)
    first = ring[0]
    result = first.ctl("status")
    assert result.returncode == 0
    assert "\nWarning: The racks are uneven: " in result.stdout
    assert "Reachable copies of each key: 3 of 3." in result.stdout
    assert sum(row["owns"] == SLOTS for row in status(first)["nodes"]) == 2

    plan = first.ctl("weight", "cache-1", 0.5, "--dry-run").stdout
    assert "WEIGHT" in plan and "  1 -> 0.5\n" in plan and "uneven" in plan
    assert first.ctl("weight", "cache-1", 0.5, "--yes",
                     f"--wait={TIMEOUT}").returncode == 0
    plan = json.loads(first.ctl("leave", "cache-0", "--dry-run",
                                "--json").stdout)
    assert plan["warnings"] == []
    assert {row["name"]: row["weight_before"] for row in plan["nodes"]} == {
        "cache-0": 1, "cache-1": 0.5, "cache-2": 1, "cache-3": 1}

    ring[2].here("CONFIG", "SET", "maxmemory", "1mb")
    full, = wait_for(lambda: findings(first, "full"))
    assert "on all keys, because cache-2 has reached maxmemory" in full["text"]
    ring[2].here("CONFIG", "SET", "maxmemory", "1gb")

    first.call("KULA.PREFIX", "SET", "cart:", "r", 3)
    first.call("KULA.PREFIX", "SET", "order:", "r", 3, "mode", "strict")
    ring[3].kill()
    wait_for(lambda: "\nReads fail on all keys under 1 stricter prefix rule."
             in first.ctl("status").stdout)
    with pytest.raises(redis.ResponseError, match="NOQUORUM"):
        first.here("GET", "order:1")
    assert first.call("GET", "cart:1") is None, "a stand-in counts towards R"


def test_json_has_codes_and_nodes(make_ring):
    ring = start_named(make_ring, "abc")
    number, = (row["number"] for row in status(ring[0])["nodes"]
               if row["name"] == "cache-2")
    kill(ring, 2)
    report = status(ring[0])
    assert len(report["problem_codes"]) == len(report["problems"])
    assert report["problem_codes"][0] == {"code": "not-up", "nodes": [number]}
    wait_for(lambda: ("restart-nodes", [number]) in [
        (row["code"], row["nodes"]) for row in findings(ring[0], "fix")])
    wait_for(lambda: ("peer-not-listening", [number]) in [
        (row["code"], row["nodes"]) for row in findings(ring[0], "setup")])


def test_a_mixed_ring_gets_one_line_and_a_code_for_each_finding(make_ring):
    # Without a sloppy-quorum, the two releases would differ on INCR.
    ring = make_ring(4, *OPTIONS, "--write-quorum", 4, "--sloppy-quorum", 2)
    for index, node in enumerate(ring):
        node.options += ["--node-name", f"cache-{index}"]
        node.server = old_server(LATEST)
    ring.start()
    ring[2].stop()
    ring[2].server = SERVER
    ring[2].start()
    wait_for(lambda: status(ring[2])["healthy"])
    number, = (row["number"] for row in status(ring[0])["nodes"]
               if row["name"] == "cache-3")
    kill(ring, 3)

    def lines(node):
        report = status(node)
        return report["headline"].split(";")[0], [
            (row["code"], row["text"]) for row in report["findings"]]

    wait_for(lambda: ("peer-not-listening", [number]) in [
        (row["code"], row["nodes"]) for row in findings(ring[0], "setup")])
    wait_for(lambda: lines(ring[0]) == lines(ring[2])
             and not any(text.startswith("At ")
                         for _, text in lines(ring[0])[1]))
    report = status(ring[0])
    codes = {row["code"] for row in report["findings"] + report["notes"]}
    assert "unknown" not in codes
    assert {"flush-fails", "restart-nodes", "quorum-exceeds-copies"} <= codes

    for node in ring[1], ring[2]:
        node.here("CONFIG", "SET", "maxmemory", 1)
    assert {row["name"]: row["refusal_code"] for row in status(ring[0])["nodes"]
            if row["name"] in ("cache-1", "cache-2")} == {
                "cache-1": "memory", "cache-2": "memory"}
    assert pairs(ring[2].call("KULA.STATUS"))["refusal_code"] == "memory"
