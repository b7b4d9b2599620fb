"""kula-ctl export --follow as a standby that runs for a long time."""

import random
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from harness import TIMEOUT, pairs, wait_for
from redis_peer import FAR_MS, connect, contents
from test_follow import follow  # noqa: F401


@pytest.fixture
def target(start_redis):
    return start_redis()


@pytest.fixture
def export(request, target):
    start = request.getfixturevalue("follow")
    return lambda node, *options: start(node, target, *options, verb="export")


def sync(node, target):
    """Wait for the earlier writes. The second mark is in a later batch."""
    for _ in range(2):
        mark = random.randbytes(8)
        wait_for(lambda: node.call("SET", "mark", mark))
        wait_for(lambda: target.call("GET", "mark") == mark)


def calls(server, command):
    client = connect(server)
    text = client.execute_command("INFO", "commandstats").decode()
    return int(text.partition(f"cmdstat_{command}:calls=")[2]
               .partition(",")[0] or 0)


def assert_follows(node, target):
    sync(node, target)
    wait_for(lambda: contents(target, False) == contents(node, False))


def long_names(count):
    return [f"{n:0100}" for n in range(count)]


# Each line is followed by a comparison.
CHANGES = f"""
    RPUSH l a b; LPUSH l c d; LPOP l 5; SADD s a; HSET h a 1; ZADD z -inf a
    RPOP l 70; LTRIM l 3 -4; PEXPIREAT l {FAR_MS}; HSET h a 2; ZADD z 0.1 a
    LSET l 100 x; LSET l 200 y; LSET l 300 x; SREM s a; HDEL h a; ZPOPMIN z 3
    LREM l 0 x; LINSERT l AFTER y v; LINSERT l AFTER y w; PERSIST l
    LMOVE l l LEFT RIGHT; LPUSH same job; RPOP same 3; LPUSH same other
    XADD x MAXLEN 295 * a 1; XGROUP CREATE x g 0; XGROUP CREATE x old 0
    XREADGROUP GROUP g ann COUNT 4 STREAMS x >; XGROUP CREATECONSUMER x old c
    XACK x g 7-0; XCLAIM x g bob 0 8-0; XDEL x 9-0 50-0
    XGROUP DELCONSUMER x g ann; XGROUP DESTROY x old
""".strip().splitlines()


@pytest.mark.ci
@pytest.mark.sanitize
def test_large_collections_are_patched(export, target, start_node):
    node, names = start_node(), long_names(300)
    node.call("RPUSH", "l", *long_names(1200))
    node.call("RPUSH", "same", *["job"] * 5000)
    node.call("SADD", "s", *names)
    client = connect(node)
    for index, name in enumerate(names):
        client.hset("h", name, index)
        client.zadd("z", {name: index})
        client.xadd("x", {"f": name}, id=f"{index + 1}-0")
    follower = export(node)
    assert calls(target, "restore") == 6
    for line in CHANGES:
        pipe = client.pipeline()
        for command in line.split(";"):
            pipe.execute_command(*command.split())
        pipe.execute()
        assert_follows(node, target)
    with follower.paused():
        node.call("CLIENT", "KILL", "TYPE", "pubsub")
        node.call("RPUSH", "l", "unannounced")
    assert_follows(node, target)
    assert calls(target, "restore") == 6

    target.call("DEL", "l")  # as by eviction
    node.call("RPUSH", "l", "last")
    node.call("RENAME", "s", "h")
    assert_follows(node, target)
    follower.cut_over()


@pytest.mark.ci
def test_verifying_a_list_does_not_copy_it(export, target, start_node):
    node = start_node()
    node.call("RPUSH", "queue", *long_names(1200))
    export(node)
    for command in "RPUSH queue a", "LSET queue -1 b", "RPUSH queue c":
        dumps = calls(node, "kula.dump")
        node.call(*command.split())
        wait_for(lambda: target.call("LINDEX", "queue", -1) ==
                 command[-1].encode())
    wait_for(lambda: calls(node, "kula.dump") > dumps)
    assert_follows(node, target)
    assert calls(target, "restore") == 1


@pytest.mark.full
def test_a_push_reads_only_the_ends(export, target, start_node):
    node = start_node()
    node.call("RPUSH", "queue", *long_names(2000))
    export(node)
    dumps = calls(node, "kula.dump")
    for count in [1, 100] * 10:
        length = node.call("LPUSH", "queue",
                           *(random.randbytes(8) for _ in range(count)))
        wait_for(lambda: target.call("LLEN", "queue") == length)
    assert 0 < calls(node, "kula.dump") < dumps + 10
    assert contents(target) == contents(node)


@pytest.mark.full
@pytest.mark.parametrize("kinds", [2, 1000])
def test_random_list_edits(export, target, start_node, kinds):
    node, dice, names = start_node(), random.Random(kinds), long_names(kinds)
    node.call("RPUSH", "l", *dice.choices(names, k=1000))
    export(node)
    pipe = connect(node).pipeline()
    for _ in range(60):
        for _ in range(dice.randrange(1, 6)):
            some = dice.choices(names, k=dice.randrange(1, 30))
            verb, *arguments = dice.choice([
                ("LPUSH", *some), ("RPUSH", *some), ("LPOP", len(some)),
                ("RPOP", len(some)), ("LSET", dice.randrange(-99, 99), ""),
                ("LREM", dice.choice((-3, 3)), some[0]),
                ("LINSERT", "AFTER", some[0], some[-1])])
            pipe.execute_command(verb, "l", *arguments)
        wanted = pipe.lrange("l", 0, -1).execute()[-1]
        wait_for(lambda: target.call("LRANGE", "l", 0, -1) == wanted)
    assert calls(target, "restore") < 10


def test_events_that_are_turned_off_are_noticed(export, target, start_node):
    node, events = start_node(), "notify-keyspace-events"
    follower = export(node)
    with follower.paused():
        node.call("CONFIG", "SET", events, "Egx")
        node.call("SET", "unannounced", 1)
    wait_for(lambda: target.call("EXISTS", "unannounced"))
    sync(node, target)
    follower.cut_over()
    assert sorted(node.call("CONFIG", "GET", events)[1]) == sorted("Egx")


@pytest.mark.ci
def test_events_stay_set_for_the_whole_ring(export, start_node):
    node, events = start_node(), "notify-keyspace-events"
    with export(node).paused():
        node.call("KULA.CONFIG", "UNSET", events)
    wait_for(lambda: "ring_value" in pairs(
        node.call("KULA.CONFIG", "LIST"))[events])


@pytest.mark.full
def test_events_stop_where_config_is_refused(export, target, start_node):
    node = start_node("--notify-keyspace-events", "EA")
    node.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all",
              "-config")
    export(node, "--user", "app", "-a", "pw")
    node.call("CONFIG", "SET", "notify-keyspace-events", "")
    node.call("SET", "unannounced", 1)
    wait_for(lambda: target.call("EXISTS", "unannounced"))


def test_a_rerun_finds_deleted_keys(export, target, start_node):
    node = start_node()
    node.call("MSET", "stays", 1, "goes", 1)
    assert node.ctl("export", target.url).returncode == 0
    node.call("DEL", "goes")
    result = export(node, "--yes").cut_over(1)
    assert [row["key"] for row in result["extra_keys"]] == ["goes"]
    refused = node.ctl("export", target.url, "--follow", "--yes", "--prune")
    assert refused.returncode == 8 and "--force" in refused.stderr
    assert target.call("DBSIZE") == 2
    follower = export(node, "--yes", "--prune", "--force")
    assert target.call("KEYS", "*") == [b"stays"]
    assert follower.cut_over()["extra"] == 0


@pytest.mark.full
def test_a_restart_is_followed_only_with_the_data(export, target, start_node):
    node = start_node("--appendonly", "yes")
    node.call("MSET", "a", 1, "b", 2)
    follower = export(node)
    node.restart()
    assert_follows(node, target)
    node.stop()
    shutil.rmtree(node.dir)
    node.dir.mkdir()
    node.start()
    assert "restarted" in follower.result(8)["error"]
    assert target.call("DBSIZE") == 3


@pytest.mark.full
def test_all_nodes_restart_and_are_replaced(export, target, start_ring):
    ring = start_ring(3)
    ring[0].call("MSET", *range(200))
    follower = export(ring[0])
    for node in ring[::-1]:
        node.restart()
        ring.wait_healthy()
    assert_follows(ring[0], target)
    old, new = ring[:], ring.add(3)
    ring.start()
    left = new[0].ctl("leave", *(node.id() for node in old), "--yes",
                      f"--wait={TIMEOUT}")
    assert left.returncode == 0, left.stdout + left.stderr
    new[0].call("DEL", 0)
    assert_follows(new[0], target)
    follower.cut_over()
    assert target.call("DBSIZE") == 100


@pytest.mark.full
def test_successive_restarts_do_not_add_up(export, target, start_ring):
    """The export never sees all nodes up, and the only job keeps changing."""
    ring = start_ring(4)
    first = ring[0]
    assert first.ctl("primaries", "off", ring[1].id()).returncode == 0
    assert first.ctl("primaries", "off", ring[2].id()).returncode == 0
    first.call("SET", 0, "job")
    follower = export(first)

    def passes():
        return follower.log_path.read_text().count("comparing all keys")

    for job, node in enumerate(ring[1:]):
        with follower.paused():
            ring.start()
            wait_for(lambda: not any(
                pairs(row)["unsettled"]
                for row in pairs(first.call("KULA.STATUS"))["nodes"]))
            first.call("RENAME", job, job + 1)
            node.stop()
            before = passes()
        wait_for(lambda: passes() > before)
        sync(first, target)
    assert_follows(first, target)
    assert "keys of the target" not in follower.log_path.read_text()


@pytest.mark.full
def test_a_queue_outlives_a_rolling_restart(export, target, start_ring):
    """Gossip still shows a node as behind when the next one restarts."""
    ring = start_ring(6)
    follower = export(ring[0])
    for job, node in enumerate(ring[1:]):
        ring[0].call("SET", job, 1)
        sync(ring[0], target)
        with follower.paused():
            ring[0].call("DEL", job)
            node.restart()
            ring.wait_healthy()
    assert_follows(ring[0], target)


@pytest.mark.full
def test_busy_queues_converge(export, target, start_ring):
    ring = start_ring(3)
    pipe = connect(ring[1]).pipeline(transaction=False)
    for turn, name in enumerate(long_names(4000)):
        pipe.lpush("l", name).zadd("z", {name: turn / 7})
        pipe.xadd("x", {"f": name}, maxlen=2000)
        if turn > 2000:
            pipe.rpop("l").zpopmin("z")
        if turn % 10 == 0:
            pipe.execute()
        if turn == 2000:
            export(ring[0])
    assert_follows(ring[0], target)


@pytest.mark.full
def test_an_old_snapshot_is_not_followed(export, target, start_node):
    node = start_node()
    node.call("MSET", *range(10000))
    node.call("SAVE")
    follower = export(node)
    node.call("MSET", *range(10000, 12000))
    wait_for(lambda: target.call("DBSIZE") == 6000)
    node.kill()
    node.start()
    follower.result(8)
    assert (node.call("DBSIZE"), target.call("DBSIZE")) == (5000, 6000)


@pytest.mark.full
def test_a_survivor_does_not_vouch_for_all_keys(export, target, start_ring):
    ring = start_ring(4, "--save", "")
    ring[0].call("MSET", *range(2000))
    follower = export(ring[0])
    with follower.paused():
        for node in ring[1:]:
            node.kill()
        ring.start()
    follower.result(8)
    assert target.call("DBSIZE") == 1000


def test_a_target_that_hides_its_other_keys(request, target, start_node):
    node = start_node()
    node.call("SET", "app:1", 1)
    target.call("SET", "other", 1)
    target.call("ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all")
    login = SimpleNamespace(url=target.url.replace("//", "//app:pw@"))
    start = request.getfixturevalue("follow")
    follower = start(node, login, "--yes", verb="export")
    follower.cut_over(1)
    assert "cannot look for stale keys" in follower.log_path.read_text()
    assert target.call("DBSIZE") == 2


@pytest.mark.full
def test_a_new_list_with_the_same_ends(export, target, start_node):
    node, names = start_node(), long_names(1000)
    node.call("RPUSH", "l", *names)
    export(node)
    names[500] = "new"
    connect(node).pipeline().rpush("l", *names).ltrim("l", -1000, -1).execute()
    wait_for(lambda: target.call("LINDEX", "l", 500) == b"new")


@pytest.mark.full
def test_names_of_deleted_keys_are_dropped(export, target, start_node):
    node = start_node()
    node.call("SET", "early", 1)
    follower = export(node)
    files = Path(f"/proc/{follower.process.pid}/fd")
    [log] = [path for path in files.iterdir()
             if path.is_file() and path.stat().st_nlink == 0]
    for _ in range(20):
        names = [random.randbytes(10000) for _ in range(100)]
        node.client().mset(dict.fromkeys(names, 1))
        node.call("DEL", *names)
        sync(node, target)
    wait_for(lambda: log.stat().st_size < 10e6)
    node.call("FLUSHALL")  # sends no notification
    follower.cut_over()
    assert target.call("DBSIZE") == 0
