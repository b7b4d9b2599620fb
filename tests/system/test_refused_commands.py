"""The status's notes on commands that a user's rules refused."""

import json

from fake_clock import FakeClock
from sentinels import Wire


def notes(node, *login):
    done = node.ctl(*login, "status", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    return [note["text"] for note in json.loads(done.stdout)["notes"]
            if note["code"] == "commands-refused"]


def send(node, user, *commands):
    wire = Wire(node.port)
    assert wire.call("AUTH", user, "secret") == "OK"
    return [wire.call(*command.split()) for command in commands]


def add_user(node, user, rules):
    node.call("ACL", "SETUSER", user, "on", ">secret", *rules.split())


def test_a_refused_cache_clear_is_noted_with_a_cure_that_works(start_ring):
    ring = start_ring(3)
    add_user(ring[0], "app", "~* +@all -@admin -flushdb")
    for node in ring:
        send(node, "app", "SET job 1", "SELECT 1", "FLUSHDB")
    send(ring[1], "app", "CONFIG SET notify-keyspace-events KEA")
    flush, events = notes(ring[0])
    assert flush.startswith("User app was refused FLUSHDB (3 times, last")
    assert "CONFIG SET (1 time," in events and "+config" not in events
    assert "Note: User app was refused" in ring[2].ctl("status").stdout

    ring[0].call("ACL", "SETUSER", "app", flush.split("'")[1])
    ring[0].call("ACL", "LOG", "RESET")
    refusal, _, cleared = send(ring[1], "app", "FLUSHDB", "SELECT 1", "FLUSHDB")
    assert refusal.startswith("-NOPERM") and cleared == "OK"
    assert ring[2].call("GET", "job") == "1"
    note, = notes(ring[0])
    assert "FLUSHDB" in note and "database" in note


def test_probes_logins_and_keys_are_not_noted(start_node):
    node = start_node()
    add_user(node, "app", "~mine +get +select db=0")
    add_user(node, "watcher", "+kula.status")
    send(node, "app", "CONFIG GET *", "CLIENT SETNAME a", "CLUSTER NODES",
         "PING", "GET theirs", "AUTH stranger guess")
    assert notes(node, "--user", "watcher", "-a", "secret") == []
    assert notes(node) == []

    send(node, "app", "SELECT 2", "SELECT 2", "INFO", "DBSIZE", "TIME",
         "RANDOMKEY", "KEYS *")
    most, *others, last = notes(node)
    assert "refused database 2 (2 times" in most and len(others) == 3
    assert last.endswith("ACL LOG has further refusals.")
    assert notes(node, "--user", "watcher", "-a", "secret") == []


def test_a_note_ends_after_an_hour(make_node, tmp_path):
    clock = FakeClock(tmp_path)
    node = make_node().start(env=clock.env)
    add_user(node, "app", "-@all")
    send(node, "app", "DBSIZE")
    assert "add '+dbsize'" in notes(node)[0]
    clock.set(3601)
    assert notes(node) == []


def test_a_backup_with_the_guides_rights_is_not_noted(start_ring, tmp_path):
    ring = start_ring(3)
    add_user(ring[0], "backup",
             "%R~* +kula.backup +kula.status +acl|list +function|list")
    send(ring[0], "backup", "CLIENT INFO")  # as kula-ctl looks for a tunnel
    done = ring[0].ctl("--user", "backup", "-a", "secret", "backup",
                       tmp_path / "saved")
    assert done.returncode == 0, done.stderr
    assert notes(ring[0]) == []
