"""Persistence without appendonly: save rules, SAVE, shutdown; and WAITAOF."""

import os
import threading

import pytest
import redis

from cases import FULL
from harness import TIMEOUT, run, wait_for

NEVER = "--save", "100000 1"


def saves(node):
    return node.info("persistence")["rdb_saves"]


def wait_for_save(node, before):
    wait_for(lambda: saves(node) > before, "a save")


def populate(node, count):
    client = node.client()
    for first in range(0, count, 1000):
        client.mset({i: "value" for i in range(first, first + 1000)})


def shut_down(node, *options):
    with pytest.raises(redis.ConnectionError):
        node.call("SHUTDOWN", *options)
    assert node.process.wait(TIMEOUT) == 0, node.log()


def crash(node):
    node.kill()
    return node.start()


def block_saves(node):
    """Put a file in place of the directory that a save needs."""
    path = node.dir / "snapshot.tmp"
    wait_for(lambda: not path.exists())
    path.touch()
    return path


@pytest.mark.ci
@pytest.mark.sanitize
def test_a_rule_saves_and_a_start_loads(start_node):
    node = start_node("--save", "1 2")
    node.call("SET", "text", "one", "EX", 1000)
    node.call("RPUSH", "list", *range(50000))
    wait_for_save(node, 0)
    node.call("SET", "unsaved", 1)
    info = node.info("persistence")
    assert (info["aof_enabled"], info["aof_rewrites"]) == (0, 0)
    crash(node)
    assert node.call("MGET", "text", "unsaved") == ["one", None]
    assert node.call("TTL", "text") > 0
    assert node.call("LLEN", "list") == 50000
    assert not (node.dir / "appendonlydir").exists()
    node.call("FLUSHALL")
    wait_for_save(node, 0)
    assert crash(node).call("DBSIZE") == 0


def test_only_explicit_requests_save_without_a_rule(start_node):
    node = start_node("--save", "")
    node.call("SET", "key", 1)
    assert node.restart().call("GET", "key") is None
    assert not list(node.dir.glob("snapshot*"))
    node.call("SET", "key", 2)
    node.call("SAVE")
    node.call("SET", "key", 3)
    assert node.restart().call("GET", "key") == "2"
    node.call("SET", "key", 4)
    shut_down(node, "SAVE")
    assert node.start().call("GET", "key") == "4"


@pytest.mark.ci
def test_appendonly_can_change_between_runs(start_node):
    """The latest data is loaded, whether the snapshot or the log has it."""
    node = start_node()
    assert node.call("INCR", "runs") == 1
    yes, no = ["--appendonly", "yes"], ["--appendonly", "no"]
    for count, node.options in enumerate([yes, [], no, [], yes, yes], 2):
        assert node.restart().call("INCR", "runs") == count
        if node.options == no:
            wait_for(lambda: not node.info()["aof_enabled"])


@pytest.mark.ci
def test_config_set_appendonly_loses_nothing_at_a_restart(start_node):
    node = start_node()
    node.call("SET", "session", "valid")
    node.restart().call("CONFIG", "SET", "appendonly", "yes")
    node.call("RENAME", "session", "ended")
    assert node.restart().call("KEYS", "*") == ["ended"]


@pytest.mark.ci
def test_a_closed_log_lasts_until_a_snapshot_replaces_it(start_node):
    node = start_node()
    node.call("SET", "session", "valid")
    node.call("SAVE")
    node.call("RENAME", "session", "ended")
    node.call("CONFIG", "SET", "appendonly", "yes")
    wait_for(lambda: node.info()["aof_rewrites"])
    obstacle = block_saves(node)
    node.call("CONFIG", "SET", "appendonly", "no")
    node.kill()
    obstacle.unlink()
    assert node.start().call("KEYS", "*") == ["ended"]


@pytest.mark.ci
@pytest.mark.parametrize("moved, kept", [("appendonlydir", "saved"),
                                         ("snapshot", "logged")])
def test_an_abandoned_log_hides_no_later_snapshot(start_node, moved, kept):
    yes, no = ["--appendonly", "yes"], ["--appendonly", "no"]
    node = start_node(*yes, "--save", "")
    node.call("SET", "logged", 1)
    node.options = no  # a slip, in which nothing is written
    assert node.restart().call("DBSIZE") == 0
    node.options = yes + ["--save", ""]
    assert node.restart().call("KEYS", "*") == ["logged"]
    node.options = no
    node.restart().call("SET", "saved", 1)
    node.stop()
    node.options = yes
    for _ in range(2):
        assert node.start(wait=False).wait() == 1
    assert "Move 'appendonlydir' away to keep those keys" in node.log()
    (node.dir / moved).rename(node.dir / "moved")
    assert node.start().call("KEYS", "*") == [kept]
    assert node.restart().call("KEYS", "*") == [kept]


@pytest.mark.parametrize("restarts", [True, False])
def test_a_log_hides_no_snapshot_taken_without_rules(start_node, restarts):
    yes = ["--save", "", "--appendonly", "yes"]
    node = start_node(*yes)
    node.call("SET", "logged", 1)
    if restarts:
        node.options = ["--save", "", "--appendonly", "no"]
        node.restart()
    else:
        node.call("CONFIG", "SET", "appendonly", "no")
    node.call("SET", "saved", 1)
    node.call("SAVE")
    wait_for(lambda: "Snapshot saved" in node.log())
    node.call("CONFIG", "SET", "appendfsync", "no")  # updates the markers
    node.stop()
    node.options = yes
    assert node.start(wait=False).wait() == 1
    (node.dir / "appendonlydir").rename(node.dir / "moved")
    assert node.start().call("GET", "saved") == "1"


@pytest.mark.ci
def test_a_disk_tier_keeps_its_log_by_default(start_node):
    node = start_node("--disk-max-bytes", "64mb")
    node.call("SET", "key", 1)
    assert crash(node).call("GET", "key") == "1"
    assert not (node.restart().dir / "snapshot").exists()


@pytest.mark.parametrize("threads", [1, 2] if FULL else [2])
def test_a_stop_keeps_every_acknowledged_write(start_node, threads):
    node = start_node("--io-threads", threads)
    client, counts = node.client(), []

    def count():
        with pytest.raises(redis.ConnectionError):
            while True:
                counts.append(client.incr("count"))

    writer = threading.Thread(target=count)
    writer.start()
    wait_for(lambda: counts)
    node.stop()
    writer.join()
    saved = int(node.start().call("GET", "count"))
    assert saved in (counts[-1], counts[-1] + 1)
    node.call("DEL", "count")
    shut_down(node, "NOSAVE")
    assert int(node.start().call("GET", "count")) == saved


@pytest.mark.sanitize
def test_a_failed_save_refuses_writes_and_stops(start_node):
    node = start_node(*NEVER)
    node.call("SET", "key", 1)
    obstacle = block_saves(node)
    with pytest.raises(redis.ResponseError, match="trying to SHUTDOWN"):
        node.call("SHUTDOWN")
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        node.call("SET", "key", 2)
    assert node.call("GET", "key") == "1"
    node.call("CONFIG", "SET", "stop-writes-on-bgsave-error", "no")
    node.call("SET", "key", 3)
    node.call("CONFIG", "SET", "stop-writes-on-bgsave-error", "yes")
    obstacle.unlink()
    node.call("SAVE")
    node.call("SET", "key", 4)
    block_saves(node)
    shut_down(node, "FORCE")
    obstacle.unlink()
    assert node.start().call("GET", "key") == "3"


@pytest.mark.sanitize
def test_waitaof(start_node):
    node = start_node("--appendfsync", "no")
    client = node.client()
    waitaof = lambda *a: client.execute_command("WAITAOF", *a)  # noqa: E731
    assert waitaof(0, 0, 0) == [0, 0]
    for arguments, error in [((1, 0, 0), "appendonly is disabled"),
                             ((2, 0, 0), "between 0 and 1"),
                             ((0, -1, 0), "must be positive"),
                             ((0, 0, -1), "negative")]:
        with pytest.raises(redis.ResponseError, match=error):
            waitaof(*arguments)
    client.set("old", 1)
    client.config_set("appendonly", "yes")
    assert waitaof(1, 0, 0) == [1, 0]
    assert node.info("persistence")["aof_rewrites"] == 1
    client.set("key", 1)
    assert waitaof(0, 0, 0) == [0, 0]
    assert client.pipeline().execute_command(
        "WAITAOF", 1, 0, 0).execute() == [[0, 0]]
    assert waitaof(1, 0, 0) == [1, 0]
    assert node.info("persistence")["aof_pending_bio_fsync"] == 0


@pytest.mark.full
@pytest.mark.sanitize
def test_snapshots_under_load_have_whole_transactions(start_node):
    node = start_node()
    populate(node, 100000)
    node.call("MSET", "a", 0, "b", 0)
    client, done = node.client(), threading.Event()

    def transfer():
        while not done.is_set():
            client.pipeline().incr("a").decr("b").execute()

    writer = threading.Thread(target=transfer)
    writer.start()
    try:
        descriptors = []
        for _ in range(6):
            least = int(node.call("GET", "a"))
            node.call("SAVE")
            wait_for(lambda: not (node.dir / "snapshot.tmp").exists())
            descriptors.append(len(os.listdir(f"/proc/{node.process.pid}/fd")))
    finally:
        done.set()
        writer.join()
    assert descriptors[-1] < descriptors[1] + 6
    a, b = map(int, crash(node).call("MGET", "a", "b"))
    assert a >= least > 0 and a + b == 0
    assert node.call("DBSIZE") == 100002


@pytest.mark.full
def test_a_stop_while_loading_keeps_the_snapshot(start_node):
    node = start_node(*NEVER)
    populate(node, 2000)
    node.stop()
    node.options = [*NEVER, "--key-load-delay", 20000]
    node.start(wait=False)
    wait_for(lambda: node.info("persistence")["loading"])
    node.stop()
    node.options = list(NEVER)
    assert node.start().call("DBSIZE") == 2000


@pytest.mark.full
def test_every_kind_of_change_counts(start_node):
    node = start_node(*NEVER)
    for command in ["HSET h a 1", "RPUSH l " + "x " * 3000, "LPOP l",
                    "INCR n", "INCR n", "SETRANGE n 0 7", "EXPIRE n 1000",
                    "PERSIST n", "HSET h a 2", "DEL h", "FLUSHDB"]:
        node.call("SAVE")
        node.call(*command.split())
        info = node.info("persistence")
        assert info["rdb_changes_since_last_save"] > 0, command


@pytest.mark.full
def test_a_crash_while_replacing_the_snapshot(start_node):
    node = start_node(*NEVER)
    node.call("SET", "key", 1)
    node.stop()
    (node.dir / "snapshot").rename(node.dir / "snapshot.old")
    assert node.start().call("GET", "key") == "1"


@pytest.mark.full
@pytest.mark.sanitize
def test_appendonly_beside_snapshots(start_node):
    node = start_node("--save", "")
    node.call("SET", "key", 1)
    node.restart().call("BGSAVE")
    node.call("CONFIG", "SET", "appendonly", "yes")
    node.call("SET", "key", 2)
    assert node.call("WAITAOF", 1, 0, 0) == [1, 0]
    wait_for(lambda: node.call("SAVE"))
    node.stop()
    # A backup of the log is not loaded, and a save does not touch the log.
    assert node.start().call("DBSIZE") == 0
    node.call("SAVE")
    node.options = ["--appendonly", "yes"]
    assert node.restart().call("GET", "key") == "2"


@pytest.mark.full
def test_values_on_disk_are_saved(start_node):
    node = start_node(*NEVER, "--maxmemory", "32mb", "--disk-max-bytes", "1gb")
    values = {f"key{i}": os.urandom(50000).hex() for i in range(500)}
    for key, value in values.items():
        node.call("SET", key, value)
    for _ in range(2):
        node.restart()
        assert all(node.call("GET", key) == values[key] for key in values)


@pytest.mark.full
def test_keys_of_dump_rdb_survive_a_crash(make_node, start_node):
    source, node = start_node(), make_node(*NEVER)
    source.call("SET", "key", 1)
    node.dir.mkdir(exist_ok=True)
    assert source.ctl("export", node.dir / "dump.rdb").returncode == 0
    assert crash(node.start()).call("GET", "key") == "1"


@pytest.mark.full
def test_a_full_disk_keeps_the_last_snapshot(make_node):
    node = make_node(*NEVER)
    node.dir.mkdir(exist_ok=True)
    if run("mount", "-t", "tmpfs", "-o", "size=40m", "tmpfs",
           node.dir).returncode != 0:
        pytest.skip("cannot mount a small file system")
    try:
        node.start().call("SET", "key", 1)
        node.call("SAVE")
        for i in range(50):
            node.call("SET", i, os.urandom(500000).hex())
        with pytest.raises(redis.ResponseError, match="Errors while saving"):
            node.call("SAVE")
        wait_for(lambda: not (node.dir / "snapshot.tmp").exists())
        assert "No space left" in node.log()
        assert crash(node).call("KEYS", "*") == ["key"]
    finally:
        node.close()
        run("umount", node.dir)


@pytest.mark.parametrize("options, shown", [
    ((), "3600 1 300 100 60 10000"),
    (("--save", ""), ""),
    (("--save", "60 1"), "60 1"),
    (("--save", "60 1", "--appenddirname", "snapshot"), ""),
])
def test_only_rules_in_force_are_shown(start_node, options, shown):
    node = start_node(*options)
    node.call("SET", "key", 1)
    assert node.client().config_get("save") == {"save": shown}
    assert node.restart().call("EXISTS", "key") == bool(shown)
