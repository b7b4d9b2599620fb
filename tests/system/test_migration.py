"""kula-ctl import, export and compare, DUMP and RESTORE, and dump.rdb."""

import itertools
import json
import os
import shutil
import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import redis

from harness import CTL, TIMEOUT, pairs, run, wait_for
from redis_peer import FAR_MS, FIXTURES, LIBRARY, PEERS, connect, contents, fill

# Whether each has hash field expiry and function libraries.
FILES = {"redis-6.2.6.rdb": (False, False), "redis-7.0.15.rdb": (False, True),
         "redis-7.4.7.rdb": (True, True), "redis-8.8.0.rdb": (True, True),
         "valkey-9.1.0.rdb": (True, True)}
FILE = FIXTURES / "redis-7.0.15.rdb"
LARGE = 6000  # elements: several pieces of 64 KiB


def report(node, *arguments, code=0):
    result = node.ctl(*arguments, "--json")
    assert result.returncode == code, result.stdout + result.stderr
    return json.loads(result.stdout)


def round_trip(start_redis, source, ring, **options):
    """Move the source through the ring into a new server of its kind."""
    expected = contents(source)
    assert report(ring[0], "import", source.save())["keys"] == len(expected)
    assert contents(ring[1]) == expected
    assert report(ring[2], "compare", source.url)["keys"] == len(expected)
    target = start_redis(start=False, **options)
    flags = ["--valkey"] if "valkey" in options.get("program", "") else []
    exported = report(ring[3], "export", target.file, *flags)
    assert exported["bytes"] == target.file.stat().st_size
    assert contents(target.start()) == expected
    assert target.call("FCALL", "answer", 0) == 42
    return exported


@pytest.mark.full
def test_redis_to_five_nodes_to_redis(start_redis, start_ring):
    source, ring = start_redis(), start_ring(5)
    fill(source, LARGE, functions=True)
    source.call("SET", "huge", os.urandom(9 << 20), "PXAT", FAR_MS)
    exported = round_trip(start_redis, source, ring)
    assert exported["rdb_version"] == 10 and exported["libraries"] == 1
    # Payloads move in both directions, through any node.
    expected, target = contents(source), start_redis()
    for index, (db, key) in enumerate(expected):
        ours = connect(ring[index % 5], db).execute_command
        expiry = max(expected[db, key][1], 0)
        payload = connect(source, db).execute_command("DUMP", key)
        ours("RESTORE", key, expiry, payload, "REPLACE", "ABSTTL", "FREQ", 9)
        connect(target, db).execute_command(
            "RESTORE", key, expiry, ours("DUMP", key), "ABSTTL")
    assert contents(target) == expected


@pytest.mark.full
@pytest.mark.parametrize("program", PEERS)
def test_other_versions_round_trip(start_redis, start_ring, program):
    source = start_redis(program=program)
    if not source.has("FUNCTION"):
        pytest.skip("this version cannot load Redis 7.0's format")
    fill(source, LARGE, field_expiry=source.has("HPEXPIREAT"), functions=True)
    round_trip(start_redis, source, start_ring(5), program=program)


@pytest.mark.sanitize
def test_files_of_every_version(start_node):
    node = start_node()
    for name, (field_expiry, functions) in FILES.items():
        fill(node, field_expiry=field_expiry)
        expected = contents(node, exact=False)
        node.call("FLUSHALL")
        node.call("FUNCTION", "FLUSH")
        plan = report(node, "import", FIXTURES / name, "--dry-run")
        assert plan["keys"] == len(expected) and node.call("DBSIZE") == 0
        done = report(node, "import", FIXTURES / name)
        assert done["types"] == plan["types"]
        assert contents(node, exact=False) == expected, name
        assert done["libraries"] == functions
        assert not functions or node.call("FCALL", "answer", 0) == 42
        node.call("FLUSHALL")


@pytest.mark.ci
@pytest.mark.sanitize
@pytest.mark.parametrize("flags, magic", [
    ((), b"REDIS0012"),
    pytest.param(("--valkey",), b"VALKEY080", marks=pytest.mark.full)])
def test_field_expiry_needs_a_newer_format(start_node, tmp_path, flags, magic):
    node, other, file = start_node(), start_node(), tmp_path / "backup.rdb"
    fill(node, LARGE, field_expiry=True)
    result = node.ctl("export", file, *flags)
    assert result.returncode == 0 and "so the file needs" in result.stderr
    assert file.read_bytes().startswith(magic)
    with file.open("rb") as data:
        piped = subprocess.run([CTL, "-p", str(other.port), "import", "-"],
                               input=data.read(), timeout=TIMEOUT)
    assert piped.returncode == 0
    assert contents(other) == contents(node)


@pytest.mark.sanitize
def test_unsupported_keys_are_named(start_node):
    node = start_node()
    file = FIXTURES / "redis-8.8.0-unsupported.rdb"
    result = node.ctl("import", file)
    assert result.returncode == 1
    assert 'key "vectors" in database 0: unsupported module' in result.stderr
    skipped = report(node, "import", file, "--yes", code=1)["skipped_keys"]
    assert {(row["db"], row["key"]): row["reason"] for row in skipped} == {
        (0, "vectors"): "unsupported module type vectorset",
        (0, "array"): "unsupported type array",
        (20, "far"): "the ring has no such database"}
    assert sorted(node.call("KEYS", "*")) == ["plain", "stream"]
    # The first entry was released by XNACK.
    pending = node.client().xpending_range("stream", "group", "-", "+", 9)
    assert [row["consumer"] for row in pending] == ["", "consumer"]


@pytest.mark.sanitize
def test_a_damaged_file_changes_nothing(start_node, tmp_path):
    node, file, data = start_node(), tmp_path / "bad.rdb", FILE.read_bytes()
    end = len(data)
    for bad, message in [
            (data[:1000], "at offset 1000: unexpected end"),
            (data[:-1], f"at offset {end - 1}: unexpected end"),
            (data.replace(b"db 15", b"db 16"), f"{end}: wrong checksum"),
            (data[:-9] + b"\x63", f"at offset {end - 8}: unknown type 99"),
            (data + b"*1\r\n", f"at offset {end}: more data"),
            (b"SET key value\n", "not an RDB file"),
            (b"", "at offset 0: unexpected end")]:
        file.write_bytes(bad)
        assert message in report(node, "import", file, code=7)["error"]
    assert node.call("DBSIZE") == 0
    assert node.ctl("import", tmp_path / "missing").returncode == 6
    assert node.ctl("import", tmp_path).returncode == 6
    assert node.ctl("import", FILE, "--follow").returncode == 2
    assert node.ctl("import", FILE, "-n", 1).returncode == 2


def test_existing_keys_and_limits(start_node, start_redis):
    node = start_node("--databases", 2, "--client-query-buffer-limit", "1mb")
    source = start_redis()
    node.call("MSET", "same", "old", "other", "old")
    source.call("RPUSH", "same", "new")
    source.call("SET", "long", "x" * (3 << 20))
    source.call("RPUSH", "too long", "x" * 70000, "x" * (2 << 20))
    connect(source, 2).execute_command("SET", "far", 1)
    assert node.ctl("import", source.url).returncode == 2
    assert node.call("GET", "same") == "old"
    result = report(node, "import", source.url, "--yes", code=1)
    assert {row["key"] for row in result["skipped_keys"]} == {"too long", "far"}
    assert result["keys"] == 2 and node.call("DBSIZE") == 3
    assert node.call("LRANGE", "same", 0, -1) == ["new"]
    assert node.call("STRLEN", "long") == 3 << 20
    node.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory",
              1)
    assert "OOM" in report(node, "import", FILE, "--yes", code=8)["error"]


@pytest.mark.parametrize("delay", [2, pytest.param(5, marks=pytest.mark.full)])
def test_import_from_a_source_that_delays_its_snapshot(start_node, start_redis,
                                                       delay):
    source = start_redis("--repl-diskless-sync", "yes",
                         "--repl-diskless-sync-delay", delay)
    source.call("SET", "key", "value")
    assert report(start_node(), "import", source.url)["keys"] == 1


def test_import_gives_up_if_no_snapshot_starts(start_node, start_redis):
    source = start_redis("--repl-diskless-sync", "yes",
                         "--repl-diskless-sync-delay", 3600)
    result = start_node().ctl("import", source.url, "--wait=1")
    assert result.returncode == 3
    assert "has not started a snapshot" in result.stderr


@pytest.mark.full
@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_import_waits_while_the_source_saves(start_node, start_redis,
                                             diskless):
    node = start_node()
    source = start_redis("--repl-diskless-sync", diskless,
                         "--rdb-key-save-delay", 5000000)
    source.call("SET", "key", "value")
    source.call("BGSAVE")  # the import's own snapshot has to wait for it
    assert report(node, "import", source.url, "--wait=3")["keys"] == 1


def test_compare_names_each_difference(start_node, start_redis):
    node, source = start_node(), start_redis(password="se/cret")
    url = source.url.replace("//", "//default:se%2Fcret@")
    fill(source)
    assert node.ctl("import", source.url).returncode == 4
    report(node, "import", url)
    assert "EQUAL" in node.ctl("compare", url).stdout
    for command in ["SET extra 1", "DEL string:2", "PERSIST string:1",
                    "LMOVE list:large list:large LEFT RIGHT",
                    "SET set:small 1", "ZINCRBY zset:large 1 member:1",
                    "XACK stream:large workers 1-2000", "PFADD hyperloglog x"]:
        node.call(*command.split())
    rows = report(node, "compare", url, code=1)["different_keys"]
    assert {row["key"]: row["reason"] for row in rows} == {
        "extra": "only the ring has it", "string:2": "only the source has it",
        "string:1": "the expiry times differ", "set:small": "the types differ",
        **dict.fromkeys(["list:large", "zset:large", "stream:large",
                         "hyperloglog"], "the values differ")}


def test_compare_counts_what_it_does_not_name(start_node, start_redis):
    node, source = start_node(), start_redis()
    source.call("MSET", *range(100))
    result = node.ctl("compare", source.url)
    assert result.returncode == 1 and "DIFFERENT: 50 keys" in result.stdout
    assert result.stderr.count("different key") == 20
    assert "and 30 more" in result.stderr


@pytest.mark.ci
def test_compare_never_takes_an_unread_key_as_equal(start_node, start_redis):
    node = start_node()
    primary, replica, empty = (start_redis("--cluster-enabled", "yes",
                                           "--repl-diskless-sync", "no")
                               for _ in range(3))
    primary.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    for server in replica, empty:
        server.call("CLUSTER", "MEET", "127.0.0.1", primary.port)
    wait_for(lambda: replica.call("CLUSTER", "REPLICATE",
                                  primary.call("CLUSTER", "MYID")))
    wait_for(lambda: primary.call("SET", "key", "theirs"))
    for server in replica, empty:
        wait_for(lambda: b"state:ok" in server.call("CLUSTER", "INFO"))
    wait_for(lambda: replica.call("DBSIZE"))
    node.call("SET", "key", "ours")
    assert report(node, "compare", replica.url, code=1)["different"] == 1
    assert "nothing was compared" in report(node, "compare", empty.url,
                                            code=1)["error"]
    node.call("SET", "key", "theirs")
    assert report(node, "compare", replica.url)["keys"] == 1
    replica.call("ACL", "SETUSER", "default", "-readonly")
    assert "READONLY" in report(node, "compare", replica.url, code=8)["error"]


def test_advice_for_an_unreachable_source(start_node, start_redis):
    result = start_node().ctl("import", start_redis(start=False).url)
    assert result.returncode == 3
    assert "the URL" in result.stderr and "-p" not in result.stderr


def test_migrate_checks_the_port(start_node):
    with pytest.raises(redis.ResponseError, match="Invalid port"):
        start_node().call("MIGRATE", "127.0.0.1", 0, "key", 0, 1000)


def test_a_failed_export_keeps_the_old_file(start_node, tmp_path):
    node, file = start_node(), tmp_path / "out/backup.rdb"
    node.call("SET", "key", os.urandom(100000))
    assert node.ctl("export", file).returncode == 6
    file.parent.mkdir()
    file.write_text("old")
    result = run("prlimit", "--fsize=50000", CTL, "-p", node.port, "export",
                 file)
    assert result.returncode == 6 and "too large" in result.stderr
    node.stop()
    assert node.ctl("export", file).returncode == 3
    assert list(file.parent.iterdir()) == [file] and file.read_text() == "old"


def test_export_under_writes(start_node, start_redis):
    """A queue is a snapshot, and the members that stay are all there once."""
    node, is_done = start_node(), threading.Event()
    client, count = node.client(), 60000
    client.rpush("queue", *range(count))
    client.sadd("set", *range(count))

    def write():
        while not is_done.is_set():
            moved = client.lmove("queue", "queue")
            client.sadd("set", f"new{moved}")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        target = start_redis(start=False)
        report(node, "export", target.file, "--method", "scan")
    finally:
        is_done.set()
        writer.join()
    queue = list(map(int, target.start().call("LRANGE", "queue", 0, -1)))
    assert queue == [(queue[0] + n) % count for n in range(count)]
    assert all(target.call("SMISMEMBER", "set", *range(count)))


@contextmanager
def moving_jobs(server, count=200):
    """Each job is always in exactly one of two lists. Yield their names."""
    client, is_done = connect(server), threading.Event()
    lists = [(f"waiting:{n}", f"active:{n}") for n in range(count)]
    client.mset({f"other:{n}": n for n in range(5000)})
    for waiting, _ in lists:
        client.rpush(waiting, "job")

    def move():
        for step in itertools.cycle((1, -1)):
            pipe = client.pipeline(transaction=False)
            for names in lists:
                pipe.lmove(*names[::step])
            pipe.execute()
            if is_done.is_set():
                return

    with ThreadPoolExecutor() as pool:
        worker = pool.submit(move)
        try:
            yield lists
        finally:
            is_done.set()
        worker.result()


@pytest.mark.parametrize("kind", [
    "file", pytest.param("url", marks=pytest.mark.ci)])
def test_an_export_is_of_one_moment(start_node, start_redis, kind):
    node, target = start_node(), start_redis(start=kind == "url")
    with moving_jobs(node) as lists:
        report(node, "export", getattr(target, kind))
    if kind == "file":
        target.start()
    assert {target.call("EXISTS", *names) for names in lists} == {1}
    assert not node.info("ring")["last_backup_time"]


@pytest.mark.ci
def test_an_export_needs_a_backups_rights_or_a_scan(start_node, tmp_path):
    node, file = start_node(), tmp_path / "file"
    node.call("SET", "key", 1)
    node.call("ACL", "SETUSER", "app", "on", ">hidden", "~*", "+@all", "-acl",
              "-info")
    node.call("ACL", "SETUSER", "saver", "on", ">hidden", "%R~*", "+acl|list",
              "+kula.backup", "+kula.status", "+function|list")
    export = "export", file, "-a", "hidden", "--user"
    assert "--method scan" in report(node, *export, "app", code=4)["error"]
    assert report(node, *export, "app", "--method", "scan")["keys"] == 1
    assert report(node, *export, "saver")["keys"] == 1
    assert b"saver" not in file.read_bytes()


@pytest.mark.ci
def test_a_scan_under_writes_fails_unless_asked_for(start_node, start_redis):
    node, source = start_node(), start_redis("--rename-command", "PSYNC", "")
    with moving_jobs(source):
        result = node.ctl("import", source.url)
        assert result.returncode == 1 and "use --follow" in result.stderr
        report(node, "import", source.url, "--yes", "--method", "scan")
    report(node, "import", source.url, "--yes")


@pytest.mark.ci
def test_an_import_with_evictions_fails(start_node, start_redis):
    source = start_redis()
    node = start_node("--maxmemory", "32mb", "--maxmemory-policy",
                      "allkeys-lru")
    for number in range(400):
        source.call("SET", number, os.urandom(100_000))
    assert report(node, "import", source.save(), code=1)["evictions"] > 0


@pytest.mark.ci
def test_a_restart_hides_no_evictions(start_node, start_redis):
    source = start_redis()
    node = start_node("--maxmemory", "32mb", "--maxmemory-policy",
                      "allkeys-lru")
    for number in range(400):
        source.call("SET", number, os.urandom(100_000))
    data = source.save().read_bytes()
    with subprocess.Popen([CTL, "-p", str(node.port), "import", "-"],
                          stdin=subprocess.PIPE,
                          stderr=subprocess.PIPE) as importer:
        importer.stdin.write(data[:-1000])
        importer.stdin.flush()
        wait_for(lambda: node.info()["evicted_keys"], "evictions")
        node.options += ["--maxmemory", "1gb"]
        node.restart()
        _, said = importer.communicate(data[-1000:], TIMEOUT)
    assert node.call("DBSIZE") < 400
    assert importer.returncode == 1 and b"restarted meanwhile" in said


def test_an_aof_base_with_later_writes_fails(start_node, tmp_path):
    node, later = start_node(), tmp_path / "[old]/appendonly.aof.1.incr.aof"
    later.parent.mkdir()
    base = shutil.copy(FILE, later.with_name("appendonly.aof.1.base.rdb"))
    later.touch()
    report(node, "import", base, "--dry-run")
    later.write_text("*1\r\n$8\r\nFLUSHALL\r\n")
    result = node.ctl("import", base, "--dry-run")
    assert result.returncode == 1 and later.name in result.stderr


@pytest.mark.ci
def test_hidden_libraries_are_saved_or_fail_a_copy(start_node, start_redis,
                                                   tmp_path):
    node = start_node("--rename-command", "FUNCTION", "OTHER")
    node.call("ACL", "SETUSER", "saver", "on", ">hidden", "%R~*", "+acl|list",
              "+kula.backup", "+kula.status")
    for count in 0, 1:
        for words in ("export", tmp_path / "file"), ("backup", tmp_path / "b"):
            report(node, *words, "--user", "saver", "-a", "hidden")
        for file in "file", "b/backup.rdb":
            copy = start_node()
            report(copy, "import", tmp_path / file)
            assert len(copy.call("FUNCTION", "LIST")) == count
        report(node, "export", start_redis().url, code=count)
        node.call("OTHER", "LOAD", "REPLACE", LIBRARY)


@pytest.mark.ci
def test_unseen_evictions_fail_a_copy(start_node, tmp_path):
    node, login = start_node(), ("--user", "blind", "-a", "hidden")
    node.call("ACL", "SETUSER", "blind", "on", ">hidden", "~*", "+@all",
              "-info")
    report(node, "backup", tmp_path / "b")
    for words in ("restore", tmp_path / "b"), ("import", FILE):
        result = node.ctl(*words, *login)
        assert result.returncode == 1 and "needs +info" in result.stderr


@pytest.mark.ci
def test_a_scan_of_a_source_without_a_count_fails(start_node, start_redis):
    node, source = start_node(), start_redis()
    source.call("ACL", "SETUSER", "default", "-psync", "-sync", "-info", *(
        f"+info|{section}" for section in
        ("default", "server", "replication", "memory", "keyspace")))
    result = node.ctl("import", source.url)
    assert result.returncode == 1 and "does not tell" in result.stderr
    report(node, "import", source.url, "--method", "scan")


@pytest.mark.ci
def test_import_survives_the_loss_of_its_node(start_redis, start_ring):
    source, ring = start_redis(), start_ring(3)
    source.call("RPUSH", "list", *(os.urandom(100) for _ in range(30000)))
    data = source.save().read_bytes()
    with subprocess.Popen([CTL, "-p", str(ring[0].port), "import", "-"],
                          stdin=subprocess.PIPE) as importer:
        importer.stdin.write(data[:-1000])
        importer.stdin.flush()
        wait_for(lambda: ring[1].call("LLEN", "list"), "the first pieces")
        ring[0].kill()
        importer.communicate(data[-1000:], TIMEOUT)
    assert importer.returncode == 0
    assert report(ring[1], "compare", source.url)["keys"] == 1


@pytest.mark.sanitize
def test_pieces_can_be_repeated_but_not_skipped(start_node):
    call = connect(start_node()).execute_command
    call("RPUSH", "piece", "a", "b")
    piece = call("DUMP", "piece")
    for position in 0, 2, 0, 2:
        call("KULA.RESTORE", "list", position, piece)
    for position in 3, 5:
        with pytest.raises(redis.ResponseError, match="between pieces"):
            call("KULA.RESTORE", "list", position, piece)
    assert call("LRANGE", "list", 0, -1) == [b"a", b"b", b"a", b"b"]


def payload(body, version=10):
    data, crc = body + struct.pack("<H", version), 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return data + struct.pack("<Q", crc)


def test_groups_of_redis_6_get_their_counts(start_node, start_redis):
    """Redis derives them when it loads such a stream."""
    def group(name, last_ms):
        return bytes([1, ord(name), last_ms, 0, 0, 0])

    words = (3, 0, 1, "f", 0,
             *(word for n in range(3) for word in (2, n, 0, n, 4)))
    listpack = b"".join(b"\x81f\2" if word == "f" else bytes([word, 1])
                        for word in words)
    listpack = struct.pack("<IH", len(listpack) + 7, len(words)) + listpack
    stream = payload(
        b"\x0f\1\x10" + struct.pack(">QQ", 5, 0) + bytes([len(listpack) + 1]) +
        listpack + b"\xff\3\7\0\4" + b"".join(map(group, "abcd", (0, 5, 6, 7))),
        version=9)
    for server in start_redis(), start_node():
        call = connect(server).execute_command
        call("RESTORE", "s", 0, stream)
        assert [pairs(row)[b"entries-read"]
                for row in call("XINFO", "GROUPS", "s")] == [0, 1, None, 3]


@pytest.mark.sanitize
def test_a_bad_payload_changes_nothing(start_node):
    call = connect(start_node()).execute_command
    call("RESTORE", "key", 0, payload(b"\x00\x03old"), "IDLETIME", 5)
    for body in [b"", b"\x00\x05abc", b"\x00\x01ab", b"\x01\x00", b"\x63",
                 b"\x02\x02\x01a\x01a", b"\x01\x81" + b"\xff" * 8,
                 b"\x00\xc3\x01\x80\x1f\xff\xff\xff\x00", b"\x07\x01\x00",
                 b"\x05\x01\x01a" + struct.pack("<d", float("nan"))]:
        with pytest.raises(redis.ResponseError, match="Bad data format"):
            call("RESTORE", "key", 0, payload(body), "REPLACE")
    with pytest.raises(redis.ResponseError, match="version or checksum"):
        call("RESTORE", "key", 0, payload(b"\x00\x01a", 1000), "REPLACE")
    assert call("GET", "key") == b"old"


# ---- dump.rdb ----

@pytest.mark.ci
@pytest.mark.sanitize
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_new_node_loads_dump_rdb_once(make_node, start_redis, appendonly):
    source, node = start_redis(), make_node("--appendonly", appendonly)
    fill(source, LARGE, functions=True)
    data = source.save().read_bytes()
    # A start that fails does not use up the one load.
    (node.dir / "dump.rdb").write_bytes(data[:-20])
    assert node.start(wait=False).process.wait(TIMEOUT) == 1
    assert f"at offset {len(data) - 20}: unexpected end" in node.log()
    (node.dir / "dump.rdb").write_bytes(data)
    expected = contents(source)
    assert contents(node.start()) == expected
    assert node.call("FCALL", "answer", 0) == 42
    assert "Ignoring" not in node.log()
    node.kill()
    assert contents(node.start()) == expected
    node.call("FLUSHALL")
    assert contents(node.restart()) == {}
    assert not (node.dir / "dump.rdb").exists()
    assert (node.dir / "dump.rdb.old").read_bytes() == data


def test_a_save_leaves_no_outdated_dump_rdb(start_node):
    node = start_node()
    dump = node.dir / "dump.rdb"
    shutil.copy2(FILE, dump)
    (node.dir / "dump.rdb.old").write_text("earlier")
    assert "Ignoring Redis data file './dump.rdb'" in node.restart().log()
    assert node.call("BGSAVE") and not dump.exists()
    assert (node.dir / "dump.rdb.old").read_text() == "earlier"
    assert (node.dir / "dump.rdb.old.2").read_bytes() == FILE.read_bytes()
    wait_for(lambda: not node.info()["rdb_bgsave_in_progress"])
    assert node.ctl("export", dump).returncode == 0
    assert node.call("SAVE") and dump.exists()
    dump.write_text("no RDB file")
    assert node.restart().call("SAVE") and dump.exists()


def test_an_abandoned_load_leaves_no_keys(make_node):
    node = make_node("--appendonly", "yes")
    (node.dir / "dump.rdb").write_bytes(FILE.read_bytes()[:-1])
    assert node.start(wait=False).process.wait(TIMEOUT) == 1
    (node.dir / "dump.rdb").unlink()
    assert contents(node.start()) == {}
    shutil.copy2(FILE, node.dir / "dump.rdb")
    assert contents(node.restart()) == {}


def test_dump_rdb_does_not_override_other_data(make_node, make_ring):
    restored, member = make_node("--appendonly", "yes"), make_ring(1)[0]
    restored.start().call("SET", "key", "newer")
    restored.stop()
    for file in restored.dir.glob("kula.*"):
        file.unlink()
    member.start().stop()
    for node in restored, member:
        shutil.copy(FILE, node.dir / "dump.rdb")
        assert "Ignoring Redis data file" in node.start().log()
    assert restored.call("KEYS", "*") == ["key"]
    assert member.call("DBSIZE") == 0


@pytest.mark.full
def test_dump_rdb_can_exceed_memory(make_node, start_redis):
    source = start_redis("--enable-debug-command", "yes")
    source.call("DEBUG", "POPULATE", 200000, "key", 1000)
    options = ("--maxmemory", "100mb", "--rdbcompression", "no",
               "--appendonly", "yes")
    tiered = make_node(*options, "--disk-max-bytes", "2gb")
    cache = make_node(*options, "--maxmemory-policy", "allkeys-lru")
    full = make_node(*options)
    for node in tiered, cache, full:
        shutil.copy(source.save(), node.dir)
    assert tiered.start().call("DBSIZE") == 200000
    assert 0 < cache.start().call("DBSIZE") < 100000
    assert full.start(wait=False).process.wait(TIMEOUT) == 1
    assert "does not fit into maxmemory" in full.log()


@pytest.mark.full
def test_a_loaded_node_can_grow_into_a_ring(make_node):
    first = make_node("--dbfilename", "other.rdb")
    shutil.copy(FILE, first.dir / "other.rdb")
    expected = contents(first.start())
    second = make_node("--ring-seeds", f"127.0.0.1:{first.bus_port}").start()
    assert first.ctl("status", "--nodes", 2, "--wait=90").returncode == 0
    assert expected and contents(second) == expected


# ---- memory ----


@pytest.mark.ci
def test_settings_are_named_or_copied(start_redis, start_ring):
    settings = {"maxmemory-policy": "allkeys-lru",
                "notify-keyspace-events": "xE"}
    source, ring = start_redis(password="old"), start_ring(2)
    command = "import", source.url.replace("//", "//:old@")
    for setting in settings.items():
        source.call("CONFIG", "SET", *setting)
    source.call("ACL", "SETUSER", "billing", "on", ">pw", "~a:*", "+get",
                "(~b:* +set)")
    names = [*settings, "user billing", "user default"]
    for options in (), ("--dry-run", "--settings"):
        assert report(ring[0], *command, *options)["settings_left"] == names
    result = report(ring[0], *command, "--settings")
    assert result["settings_copied"] == names[:3]
    wait_for(lambda: report(ring[1], *command)["settings_left"] == names[3:])
    billing = ring[1].client(username="billing", password="pw")
    assert billing.set("b:1", 1) and billing.get("a:1") is None
    ring[1].call("KULA.PREFIX", "SET", "page:", "r", 1)
    result = report(ring[1], "export", start_redis().url, "--settings")
    assert result["settings_copied"] == names[:3]
    for rules, scope in ("KULA.PREFIX", "q:"), ("KULA.DATABASE", 1):
        ring[1].call(rules, "SET", scope, "maxmemory-policy", "noeviction")
        result = report(ring[1], "export", start_redis().url, "--settings")
        assert result["settings_left"] == ["maxmemory-policy"]
        ring[1].call(rules, "DEL", scope)
    source.call("ACL", "SETUSER", "default", "-acl", "-config")
    result = report(ring[0], *command, "--settings", "--yes", code=1)
    assert result["settings_left"] == ["notify-keyspace-events", "users"]
