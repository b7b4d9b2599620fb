"""A reload applies what it can, and the status says why a line is not in force.

test_directive_sweep.py checks that every directive is named. These tests check
the reasons."""

import json
import os

import pytest
import redis

from certificates import Authority
from directive_table import ROWS
from harness import wait_for
from production_ring import production_ring
from test_reload import reload, setting, use_file

pytestmark = pytest.mark.sanitize


def lines(node, field="findings"):
    """Return the findings or notes, each with its command."""
    status = json.loads(node.ctl("status", "--json").stdout)
    return "\n".join(f"{row['text']} {row['command']}" for row in status[field])


def events(node):
    return [row["text"] for row in
            json.loads(node.ctl("events", "--json").stdout)["events"]
            if row["action"] == "reload"]


def test_edits_that_await_a_restart_share_a_line(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "")
    node.start().ctl("status", "--wait")
    path.write_text("databases 8\nrename-command FLUSHALL hidden\ntimeout 9\n"
                    "always-show-logo yes\n")
    for _ in range(2):
        reload(node)
    wait_for(lambda: lines(node) ==
             "These edits await a restart: rename-command, databases. ")
    assert events(node) == ["node 1 read its files: changed timeout; "
                            "not applied: rename-command, databases"]
    for command in ["status"], ["config", "diff"]:
        done = node.ctl(*command)
        assert done.returncode == 0 and "hidden" not in done.stdout
    path.write_text("timeout 9\n")
    reload(node)
    wait_for(lambda: lines(node) == "")


def test_a_rejected_file_is_shown_until_it_is_corrected(make_node, tmp_path):
    node = make_node(*Authority(tmp_path).server_options())
    path = use_file(node, tmp_path, "tls-cluster optional\n")
    node.start().ctl("status", "--wait")
    for line, cause in (("requirepass hidden words", "kula.conf:4"),
                        ("tls-ciphers none", "TLS settings"),
                        ("min-replicas-to-write 5", "must be less")):
        path.write_text("tls-cluster optional\ntimeout 9\n"
                        f"eviction-policy-prefix a: noeviction\n{line}\n")
        reload(node)
        wait_for(lambda: cause in lines(node))
        assert cause in events(node)[-1]
        assert "hidden" not in lines(node) + events(node)[-1]
        assert setting(node, "timeout") == "0"
        assert node.call("KULA.PREFIX", "LIST") == []
    path.write_text("tls-cluster optional\n")
    reload(node)
    wait_for(lambda: "reload" not in lines(node))


def test_a_refused_line_stops_no_other(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "")
    node.start().ctl("status", "--wait")
    (node.dir / "appendonlydir").write_text("in the way")
    flags = {row.name: "no" if row.default == "yes" else "yes" for row in ROWS
             if (row.kind, row.moment) == ("BOOL", "LIVE") and
             not row.name.startswith("tls-")}
    numbers = {row.name: str(int(row.default) + 1) for row in ROWS
               if row.kind in ("INT", "MEMORY") and row.moment == "LIVE" and
               int(row.default) > 2}
    edits = {**flags, **numbers, "pinned-databases": "3", "hz": "20",
             "loglevel": "verbose", "maxmemory-policy": "allkeys-lru",
             "appendfsync": "no", "quorum-mode": "strict", "timeout": "100",
             "server-view": "node", "pipeline-order": "none",
             "exec-spanning": "refuse", "dynamic-hz": "no",
             "activedefrag": "yes", "lfu-decay-time": "2"}
    assert len(edits) > 64
    path.write_text("".join(f"{name} {edits[name]}\n" for name in edits))
    reload(node)
    assert [name for name in edits if setting(node, name) != edits[name]] == [
        "appendonly"]
    wait_for(lambda: "could not apply appendonly" in lines(node))
    (node.dir / "appendonlydir").unlink()
    reload(node)
    assert setting(node, "appendonly") == "yes"
    wait_for(lambda: "could not apply" not in lines(node))


def test_overridden_lines_are_notes(make_node, tmp_path):
    node = make_node("--timeout", 9, "--tcp-keepalive", 9)
    use_file(node, tmp_path, "timeout 8\ntcp-keepalive 300\nslowlog-max-len 5\n"
             "eviction-policy-prefix a: noeviction\nreplicas 2\n")
    node.start().ctl("status", "--wait")
    node.call("CONFIG", "SET", "slowlog-max-len", 6, "write-quorum", 1)
    node.call("KULA.PREFIX", "SET", "a:", "MAXMEMORY-POLICY", "allkeys-lru")
    wait_for(lambda: all(text in lines(node, "notes") for text in (
        "overrides the files' timeout.", "configured one for slowlog-max-len.",
        "ring-wide values: write-quorum '1'.", "eviction-policy-prefix")))
    assert "replicas" not in lines(node, "notes")
    assert lines(node) == ""


@pytest.mark.parametrize("options", [[], ["--port", 0]], ids=["ring", "no_bus"])
def test_a_protection_comes_before_the_policy(make_node, tmp_path, options):
    node = make_node("--unixsocket", tmp_path / "socket", *options)
    path = use_file(node, tmp_path, "")
    node.client_options = {"unix_socket_path": str(tmp_path / "socket")}
    client = node.start().client()
    jobs = [f"job:{i}" for i in range(100)]
    client.mset(dict.fromkeys(jobs, "x"))
    # The program takes about 16 MB of that, depending on the page cache.
    path.write_text("maxmemory 64mb\nmaxmemory-policy allkeys-lru\n"
                    "eviction-policy-prefix job: noeviction\n")
    log = reload(node)
    assert log.index("changed eviction-policy") < log.index("changed maxmemory")
    # A sanitizer's own memory exceeds that limit, so no write would fit.
    if client.info()["mem_allocator"] != "libc":
        for i in range(800):
            client.set(f"page:{i}", os.urandom(100_000))
        assert client.info()["evicted_keys"] > 0
    assert client.exists(*jobs) == len(jobs)
    with pytest.raises(redis.ResponseError, match="immutable"):
        client.config_set("eviction-policy-prefix", "")
    path.write_text("")
    log = reload(node)
    assert log.index("changed eviction-policy") > log.index("changed maxmemory")
    wait_for(lambda: node.call("KULA.PREFIX", "LIST") == [])


@pytest.mark.ci
def test_the_status_names_the_verb(make_ring, tmp_path):
    ring = make_ring(3)
    for node in ring:
        path = use_file(node, tmp_path, "replicas 3\nring-role member\n")
    ring.start()
    assert "configured" not in lines(ring[0], "notes")
    path.write_text("replicas 2\nring-weight 2\npinned-databases 3\n")
    assert "restart" not in reload(ring[0])
    wait_for(lambda: "config set pinned-databases '3'" in lines(ring[0]))
    commands = [line.split(str(ring[0].port))[-1].replace("'", "").split()
                for line in lines(ring[0], "notes").splitlines()
                if "Correct the file" in line]
    assert [command[0] for command in commands] == ["replicas", "weight"]
    for command in commands:
        assert ring[0].ctl(*command, "--yes", "--wait").returncode == 0
    wait_for(lambda: all(text not in lines(ring[0], "notes")
                         for text in ("replicas '2'", "ring-weight")))


@pytest.mark.full
def test_lines_that_count_only_at_a_join(make_ring, tmp_path):
    ring = make_ring(3)
    path = use_file(ring[0], tmp_path, "")
    ring.start()
    for text in "replicas 2\n", "timeout 9\n":
        path.write_text(text)
        reload(ring[0])
    wait_for(lambda: len(events(ring[0])) == 2)
    assert sorted(text.split("files: ")[1] for text in events(ring[0])) == \
        ["changed timeout", "not applied: replicas"]

    # This is also the state of a spare that has replaced a node.
    path.write_text("ring-role spare\n")
    reload(ring[0])
    wait_for(lambda: "is no spare" in lines(ring[0], "notes"))
    assert "retire" not in lines(ring[0], "notes")


@pytest.mark.full
def test_the_guides_ring_has_no_such_line(tmp_path):
    with production_ring(tmp_path) as ring:
        ring.start()
        for node in ring:
            node.reload()
            wait_for(lambda: "configuration reloaded" in node.log())
            node.restart()
            ring.wait_healthy()
        wait_for(lambda: lines(ring[0]) + lines(ring[0], "notes") == "")
        assert events(ring[0]) == []
