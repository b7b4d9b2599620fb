"""All 256 databases are kept apart, wherever their keys go."""

import shutil
from pathlib import Path

import pytest
import redis

from harness import wait_for
from test_backup import succeed

MANY = ("--databases", 256)
DBS = (0, 1, 15, 16, 17, 33, 128, 254, 255)


def fill(node, dbs=DBS):
    for db in dbs:
        pipe = node.client(db=db).pipeline(transaction=False)
        pipe.set("short", db).set("long", f"{db:500}").expire("long", 9999)
        pipe.sadd("set", *range(200)).sadd("set", f"db{db}").incrby("n", db)
        pipe.set("gone", 1).delete("gone").execute()


def check(node, dbs=DBS):
    for db in DBS:
        pipe = node.client(db=db).pipeline(transaction=False)
        pipe.mget("short", "long", "n").sismember("set", f"db{db}")
        assert pipe.execute() == ([[str(db), f"{db:500}", str(db)], True]
                                  if db in dbs else [[None] * 3, False])
        wait_for(lambda: pipe.dbsize().execute() == [4 * (db in dbs)])


@pytest.mark.ci
@pytest.mark.sanitize
@pytest.mark.parametrize("log", ["yes", "no"])
def test_keys_and_flushes_survive_a_restart(start_node, log):
    node = start_node(*MANY, "--appendonly", log, "--save", "3600 1")
    fill(node)
    node.call("FLUSHALL")
    fill(node)
    for db in DBS[-2:]:
        node.client(db=db).flushdb()
    check(node.restart(), DBS[:-2])
    assert list(node.info("keyspace")) == [f"db{db}" for db in DBS[:-2]]


def test_commands_that_name_a_database(start_node):
    node = start_node(*MANY, "--pinned-databases", 1,
                      "--notify-keyspace-events", "Eg")
    client, events = node.client(db=33), node.client().pubsub()
    events.subscribe("__keyevent@255__:move_to")
    wait_for(events.get_message)
    assert client.set("k", "v") and client.copy("k", "k", destination_db=1)
    assert client.move("k", 255) and not client.exists("k")
    assert wait_for(events.get_message)["data"] == "k"
    with pytest.raises(redis.ResponseError, match="out of range"):
        client.select(256)
    node.call("ACL", "SETUSER", "site", "on", ">pw", "~*", "+@all", "db=255")
    site = node.client(username="site", password="pw", db=255)
    assert site.get("k") == "v"
    with pytest.raises(redis.exceptions.NoPermissionError):
        site.select(63)


def test_an_acl_file_names_a_high_database(start_node, tmp_path):
    path = tmp_path / "users.acl"
    path.write_text("user site on (db=0,16)\n")
    node = start_node(*MANY, "--aclfile", path)
    assert "db=0,16" in str(node.call("ACL", "LIST"))


@pytest.mark.full
def test_export_omits_no_database(make_ring, tmp_path):
    ring = make_ring(2, "--replicas", 1)
    ring[0].options += MANY
    ring.start()[0].client(db=20).set("key", "value")
    url = f"redis://{ring[0].host}:{ring[0].port}"
    for words in (("export", tmp_path / "a", "--method", "scan"),
                  ("export", url), ("compare", url)):
        result = ring[1].ctl(*words)
        assert result.returncode and "keys in database 20" in result.stderr
    assert succeed(ring[1], "export", tmp_path / "a")["keys"] == 1


@pytest.mark.full
def test_rdb_files_and_backups(make_node, start_node, tmp_path):
    node, copy, loaded = start_node(*MANY), start_node(*MANY), make_node(*MANY)
    fill(node)
    succeed(node, "backup", tmp_path / "backup")
    succeed(copy, "restore", tmp_path / "backup")
    check(copy)
    copy.call("FLUSHALL")
    succeed(node, "export", tmp_path / "dump.rdb")
    succeed(copy, "import", tmp_path / "dump.rdb")
    check(copy)
    shutil.copy(tmp_path / "dump.rdb", loaded.dir)
    check(loaded.start())


@pytest.mark.full
def test_ring(start_ring):
    ring = start_ring(4, *MANY, "--appendonly", "yes")
    fill(ring[0])
    for key in ("short", "absent"):
        with ring[1].client(db=255).pipeline() as pipe:
            pipe.watch(key)
            pipe.multi()
            assert pipe.exists(key).execute() == [key == "short"]
            pipe.watch(key)
            ring[2].client(db=255).set(key, 1)
            pipe.multi()
            with pytest.raises(redis.WatchError):
                pipe.exists(key).execute()
    ring[3].kill()
    assert ring[0].call("FLUSHALL")
    fill(ring[0])
    assert ring[0].client(db=255).flushdb()
    ring[2].kill()
    hinted = dict.fromkeys(map(str, range(30)), "hint")
    wait_for(lambda: ring[0].client(db=200).mset(hinted))
    check(ring.start()[3], DBS[:-1])
    client = ring[3].client(db=200)
    wait_for(lambda: client.mget(list(hinted)) == list(hinted.values()))


@pytest.mark.full
def test_dbsize_visits_no_key(common_ring):
    def cpu():
        return sum(int(path.read_text().split()[0]) for node in common_ring
                   for path in Path(f"/proc/{node.process.pid}/task")
                   .glob("*/schedstat"))

    def cost():
        before = cpu()
        common_ring[0].call("DBSIZE")
        return cpu() - before

    for first in range(0, 100_000, 2000):
        common_ring[0].call("MSET", *range(2 * first, 2 * first + 4000))
    alone = min(cost() for _ in range(5))
    common_ring[0].client(db=1).mset(dict.fromkeys(range(20), 1))
    assert min(cost() for _ in range(5)) < 3 * alone
    wait_for(lambda: common_ring[0].call("DBSIZE") == 100_000)


@pytest.mark.full
def test_values_on_disk(start_node):
    node = start_node(*MANY, "--maxmemory", "32mb", "--disk-max-bytes", "1gb",
                      "--appendonly", "yes")
    fill(node)
    client = node.client(db=200)
    for i in range(2000):
        client.set(i, f"{i:30000}")
    assert node.restart().info()["disk_only_keys"] > 0
    check(node)
    assert node.client(db=200).get(0) == f"{0:30000}"
