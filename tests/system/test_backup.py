"""kula-ctl backup and restore."""

import json
import os
import random
import re
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import redis

import sample_data
from harness import CTL, pairs, run, wait_for
from test_transactions import ACCOUNTS, crossings, transfer

LIBRARY = ("#!lua name=library\n"
           "redis.register_function('answer', function() return 42 end)")
TWINS = [f"twin:{number}" for number in range(6)]
STEPS = [f"step:{number}" for number in range(6)]


def succeed(node, *arguments):
    result = node.ctl(*arguments, "--json")
    assert result.returncode == 0, result.stdout + result.stderr
    return json.loads(result.stdout)


def fail(node, code, text, *arguments):
    result = node.ctl(*arguments)
    assert result.returncode == code, result.stdout + result.stderr
    assert text in result.stderr


def leftovers(nodes):
    return [path for node in nodes for path in node.dir.glob("snapshot*")]


@contextmanager
def bank(nodes):
    """Run the writers of check_bank(). None may get an error."""
    stop = threading.Event()

    def transfers(node):
        client, dice = node.client(), random.Random(node.port)
        while not stop.is_set():
            transfer(client, dice.randrange(3), *dice.sample(ACCOUNTS, 2),
                     dice.randrange(100))

    def twins_and_steps():
        client, number = nodes[0].client(), 0
        while not stop.is_set():
            number += 1
            client.mset(dict.fromkeys(TWINS, number))
            client.set(STEPS[number % len(STEPS)], number)

    nodes[0].call("MSET", *(w for key in ACCOUNTS for w in (key, 1000)))
    with ThreadPoolExecutor(len(nodes) + 1) as pool:
        writers = [pool.submit(transfers, node) for node in nodes]
        writers.append(pool.submit(twins_and_steps))
        try:
            wait_for(lambda: None not in nodes[0].call("MGET", *STEPS))
            yield
        finally:
            stop.set()
        for writer in writers:
            writer.result()


def check_bank(client):
    """Transactions and MSETs are whole, and no write lacks an earlier one."""
    assert sum(map(int, client.mget(ACCOUNTS))) == 1000 * len(ACCOUNTS)
    assert len(set(client.mget(TWINS))) == 1
    steps = sorted(map(int, client.mget(STEPS)))
    assert steps == list(range(steps[0], steps[0] + len(STEPS)))
    assert int(client.get(TWINS[0])) - steps[-1] in (0, 1)


@pytest.mark.full
@pytest.mark.parametrize("appendonly, rounds", [
    ("no", 2),
    ("yes", 25)])
def test_a_bank_moves_from_five_nodes_to_three(start_ring, tmp_path,
                                               appendonly, rounds):
    source = start_ring(5, "--appendonly", appendonly)
    target = start_ring(3)
    with bank(source.nodes):
        wait_for(lambda: crossings(source) > 20)
        for number in range(rounds):
            succeed(source[number % 5], "backup", tmp_path / str(number))
    wait_for(lambda: not leftovers(source))
    for number in range(rounds):
        target[0].call("FLUSHALL")
        succeed(target[1], "restore", tmp_path / str(number))
        check_bank(target[2].client())


def fill_everything(node):
    client = node.client()
    sample_data.fill(client)
    sample_data.change(client)
    client.set("deleted", 1)
    client.delete("deleted")
    client.incrby("counter", 7)
    client.set("expires", 1, pxat=sample_data.FAR_MS)
    client.execute_command("JSON.SET", "document", "$", '{"a":[1,2]}')
    client.execute_command("JSON.ARRAPPEND", "document", "$.a", 3)
    client.execute_command("BF.ADD", "filter", "member")
    client.execute_command("FUNCTION", "LOAD", LIBRARY)
    client.execute_command("ACL", "SETUSER", "shop", "on", ">secret",
                           "~shop:*", "+@read", "(~other:* +set)")
    node.client(db=3).set("flushed", 1)
    node.client(db=3).flushdb()
    node.client(db=3).set("elsewhere", 3)


def everything(node):
    client = node.client()
    return (sample_data.dump(client), sorted(client.keys()),
            client.get("counter"),
            client.execute_command("PEXPIRETIME", "expires"),
            client.execute_command("JSON.GET", "document"),
            client.execute_command("BF.MEXISTS", "filter", "member", "other"),
            client.execute_command("FCALL", "answer", 0),
            client.execute_command("ACL", "LIST"),
            node.client(db=3).keys())


@pytest.mark.ci
def test_everything_is_restored_and_damage_is_refused(start_node, tmp_path):
    source, target, backup = start_node(), start_node(), tmp_path / "backup"
    file = backup / "backup.rdb"
    fill_everything(source)
    fail(target, 6, "No such file", "restore", backup)
    report = succeed(source, "backup", backup)
    assert (report["users"], report["bytes"]) == (1, file.stat().st_size)
    assert os.listdir(backup) == [file.name]
    assert file.stat().st_mode & 0o077 == 0
    wait_for(lambda: not leftovers([source]))

    whole = file.read_bytes()
    at = whole.index(b"shop:*")
    for damaged in (whole[:-9], whole[:at] + b"x" + whole[at + 1:]):
        file.write_bytes(damaged)
        fail(target, 7, str(file), "restore", backup)
        fail(target, 7, str(file), "restore", backup, "--dry-run")
        fail(source, 7, str(file), "restore", backup)  # it is not empty
    succeed(source, "export", file)
    fail(target, 7, "use import", "restore", backup)
    file.write_bytes(whole)
    assert succeed(target, "restore", backup, "--dry-run")["users"] == 1
    assert target.call("DBSIZE") == 0

    succeed(target, "restore", file.rename(tmp_path / "monday.rdb"))
    file.write_bytes(whole)
    assert everything(target) == everything(source)
    fail(target, 8, "not empty", "restore", backup)


def test_a_restore_leaves_access_revoked(start_node, tmp_path):
    node, backup = start_node(), tmp_path / "backup"
    for user in "app", "deleted", "same":
        node.call("ACL", "SETUSER", user, "on", ">old", "+ping")
    succeed(node, "backup", backup)
    node.call("ACL", "SETUSER", "app", "resetpass", ">new")
    node.call("ACL", "DELUSER", "deleted")
    users = node.call("ACL", "LIST")
    for options in (), ("--keep-users",):
        result = node.ctl("restore", backup, *options)
        assert result.returncode == 0 and node.call("ACL", "LIST") == users
        assert re.findall(r"restore user (\w+)", result.stderr) == [
            "app", "deleted"]
    succeed(node, "restore", backup, "--replace-users")
    for user in "app", "deleted":
        assert node.client(username=user, password="old").ping()


@pytest.mark.ci
def test_users_that_a_ring_may_have_deleted(start_node, tmp_path):
    file, backup = tmp_path / "users", tmp_path / "backup"
    file.write_text("user gone on >old +ping\n")
    node = start_node("--aclfile", file)
    succeed(node, "backup", backup)
    file.write_text("user other on >new +ping\n")
    node.call("ACL", "LOAD")
    assert succeed(node, "restore", backup)["users_not_restored"] == 1
    mute = start_node("--rename-command", "KULA.BACKUP", "")
    fail(mute, 1, "without 1 of its users", "restore", backup)
    for each in node, mute:
        assert "gone" not in each.call("ACL", "USERS")


@pytest.mark.ci
def test_only_an_open_default_user_is_replaced(start_node, tmp_path):
    source, fresh, locked = start_node(), start_node(), start_node()
    backup = tmp_path / "backup"
    source.call("ACL", "SETUSER", "default", ">old")
    locked.call("CONFIG", "SET", "requirepass", "new")
    succeed(source, "backup", backup, "-a", "old")
    succeed(fresh, "restore", backup)
    succeed(locked, "restore", backup, "-a", "new")
    for node, password in (fresh, "old"), (locked, "new"):
        assert [word for word in ("old", "new")
                if node.ctl("ready", "-a", word).returncode == 0] == [password]


def prefix_rules(node):
    return {name: {option: value for option, value in pairs(rule).items()
                   if value}
            for name, rule in pairs(node.call("KULA.PREFIX", "LIST")).items()}


@pytest.mark.ci
def test_consistency_is_restored(start_node, start_ring, tmp_path):
    source, ring = start_node(), start_ring(3)
    settings = {"quorum-mode": "strict", "write-quorum": "3",
                "conditional-writes": "safe"}
    for rule in ("account: w 3 mode strict scope each", "account:log: r 2",
                 "cart: conflict siblings", "cache: mode sloppy"):
        source.call("KULA.PREFIX", "SET", *rule.split())
    for setting in settings.items():
        source.call("CONFIG", "SET", *setting)
    succeed(source, "backup", tmp_path / "backup")
    result = ring[0].ctl("restore", tmp_path / "backup")
    assert (result.returncode, result.stderr) == (0, "")
    for node in ring:
        assert prefix_rules(node) == prefix_rules(source)
        assert pairs(node.call("CONFIG", "GET", *settings)) == settings


def test_rules_that_weaken_or_do_not_fit_are_named(start_node, tmp_path):
    source, target, backup = start_node(), start_node(), tmp_path / "backup"
    source.call(*"KULA.PREFIX SET a: n 1 r 1 mode sloppy scope each".split())
    source.call("CONFIG", "SET", "sloppy-quorum", 1)
    target.call("KULA.PREFIX", "SET", "a", "mode", "strict")
    succeed(source, "backup", backup)
    result = target.ctl("restore", backup)
    assert result.returncode == 0
    assert re.findall(r"(\S+ \S+): it would weaken", result.stderr) == [
        "n 1", "r 1", "mode sloppy", "sloppy-quorum 1"]
    rules = {"a": {"mode": "strict"}, "a:": {"mode": "strict", "scope": "each"}}
    assert prefix_rules(target) == rules
    assert target.call("CONFIG", "GET", "sloppy-quorum")[1] == "0"
    source.call("KULA.PREFIX", "SET", "b:", "w", 5)
    succeed(source, "backup", backup)
    fail(target, 1, "w 5: the ring has fewer copies", "restore", backup)
    assert prefix_rules(target) == rules


@pytest.mark.ci
def test_users_are_restored_although_keys_are_evicted(start_node, tmp_path):
    source = start_node()
    target = start_node("--maxmemory", "32mb",
                        "--maxmemory-policy", "allkeys-lru")
    for number in range(400):
        source.call("SET", number, os.urandom(100_000))
    source.call("ACL", "SETUSER", "app", "on", ">app")
    fail(source, 2, "sage", "backup", tmp_path / "backup", "--valkey")
    succeed(source, "backup", tmp_path / "backup")
    fail(target, 1, "evicted", "restore", tmp_path / "backup")
    assert "app" in target.call("ACL", "USERS")


@pytest.mark.full
@pytest.mark.parametrize("size", [1, 5])
def test_eviction_rules_protect_restored_keys(start_node, start_ring, tmp_path,
                                              size):
    policy, value = "maxmemory-policy", os.urandom(20_000)
    source = start_node()
    ring = start_ring(size, "--maxmemory", "48mb", f"--{policy}", "allkeys-lru")
    prefixes = "bull:", " a b ", "strict:", "own:"
    for prefix in prefixes:
        source.call("KULA.PREFIX", "SET", prefix, policy, "noeviction")
    source.call("KULA.DATABASE", "SET", 1, policy, "noeviction")
    ring[0].call("KULA.PREFIX", "SET", "strict:", "R", 1, "MODE", "strict")
    ring[0].call("KULA.PREFIX", "SET", "own:", policy, "allkeys-lfu")
    jobs = [f"{prefix}{n}" for prefix in prefixes[:3] for n in range(30)]
    for db in 0, 1:
        source.client(db=db).mset(dict.fromkeys(jobs, value))
    cache = source.client()
    for number in range(4000):
        cache.set(f"page:{number}", os.urandom(len(value)))
    succeed(source, "backup", tmp_path / "backup")
    fail(ring[0], 1, "evicted", "restore", tmp_path / "backup")
    for db in 0, 1:
        assert ring[-1].client(db=db).exists(*jobs) == len(jobs)
    rules = {name: pairs(rule) for name, rule in
             pairs(ring[-1].call("KULA.PREFIX", "LIST")).items()}
    assert [rules[prefix][policy] for prefix in prefixes] == [
        *3 * ["noeviction"], "allkeys-lfu"]
    assert (rules["strict:"]["r"], rules["strict:"]["mode"]) == (1, "strict")
    assert ring[-1].call("KULA.DATABASE", "GET", 1) == [policy, "noeviction"]


@pytest.mark.sanitize
def test_a_refused_eviction_rule_is_reported(start_node, tmp_path):
    source, target = start_node(), start_node("--databases", 2)
    source.call("KULA.DATABASE", "SET", 5, "maxmemory-policy", "noeviction")
    source.call("KULA.PREFIX", "SET", "q:", "maxmemory-policy", "noeviction")
    target.call("KULA.PREFIX", "SET", "q:", "R", 1)
    source.call("SET", "key", "value")
    succeed(source, "backup", tmp_path / "backup")
    fail(target, 1, "without 1 of its rules", "restore", tmp_path / "backup")
    assert target.call("GET", "key") == "value"
    assert "noeviction" in target.call("KULA.PREFIX", "GET", "q:")


def test_a_backup_keeps_compression_rules(start_node, tmp_path):
    source, target = start_node(), start_node()
    for prefix in "bits:", "\0 a", "strict:", "own:":
        source.call("KULA.PREFIX", "SET", prefix, "COMPRESSION", "no")
    for prefix in "bits:old:", "other:":  # weaker, so it is not restored
        source.call("KULA.PREFIX", "SET", prefix, "R", 1)
    target.call("KULA.PREFIX", "SET", "strict:", "MODE", "strict",
                "maxmemory-policy", "noeviction")
    target.call("KULA.PREFIX", "SET", "own:", "COMPRESSION", "yes")
    succeed(source, "backup", tmp_path / "backup")
    succeed(target, "restore", tmp_path / "backup")
    rules = pairs(target.call("KULA.PREFIX", "LIST"))
    assert {name: pairs(rules[name])["compression"] for name in rules} == {
        "bits:": "no", "\0 a": "no", "strict:": "no", "own:": "yes",
        "bits:old:": "yes"}
    assert {"strict", "noeviction"} < set(rules["strict:"])


@pytest.mark.ci
def test_a_restored_rule_keeps_the_options_in_force(start_node, tmp_path):
    source, target = start_node(), start_node()
    for rule in ("a:b:c: compression no",
                 "a:d: compression no maxmemory-policy allkeys-lfu"):
        source.call("KULA.PREFIX", "SET", *rule.split())
    for rule in ("a r 1", "a:b: maxmemory-policy allkeys-lru",
                 "a: mode strict compression yes maxmemory-policy noeviction"):
        target.call("KULA.PREFIX", "SET", *rule.split())
    succeed(source, "backup", tmp_path / "backup")
    succeed(target, "restore", tmp_path / "backup")
    for name, own in ("a:b:c:", set()), ("a:d:", {"allkeys-lfu"}):
        options = pairs(target.call("KULA.PREFIX", "GET", name))
        assert set(filter(None, options.values())) == {"strict", "no", *own}


def test_a_failed_backup_keeps_the_earlier_one(start_node, tmp_path):
    node, backup = start_node(), tmp_path / "backup"
    node.call("SET", "key", 1)
    succeed(node, "backup", backup)
    earlier = (backup / "backup.rdb").read_bytes()
    node.call("SET", "key", 2)
    other = node.client()
    with pytest.raises(redis.ResponseError, match="BEGIN must come first"):
        other.execute_command("KULA.BACKUP", "READ", 1, 0)
    wait_for(lambda: pairs(other.execute_command(
        "KULA.BACKUP", "BEGIN", NEVER_DECODE=True))[b"has_log"])
    other.execute_command("KULA.BACKUP", "CUT", NEVER_DECODE=True)
    wait_for(lambda: other.execute_command("KULA.BACKUP", "FILES"))
    fail(node, 8, "another backup", "backup", backup, "--wait=0.2")
    assert os.listdir(backup) == ["backup.rdb"]
    assert (backup / "backup.rdb").read_bytes() == earlier
    other.connection_pool.disconnect()
    wait_for(lambda: not leftovers([node]))
    succeed(node, "backup", backup)
    assert (backup / "backup.rdb").read_bytes() != earlier


@pytest.mark.full
def test_a_degraded_ring(start_ring, start_node, tmp_path):
    ring = start_ring(3, "--appendonly", "yes")
    target, backup = start_node(), tmp_path / "backup"
    fill_everything(ring[0])
    for node in ring:
        node.kill()
    ring.start()
    sample_data.change(ring[0].client(), 1)
    ring[2].kill()
    succeed(ring[0], "backup", backup)
    succeed(target, "restore", backup)
    assert everything(target) == everything(ring[0])
    earlier = (backup / "backup.rdb").read_bytes()
    ring[1].kill()
    fail(ring[0], 5, "no consistent snapshot", "backup", backup, "--wait=3")
    assert (backup / "backup.rdb").read_bytes() == earlier


def test_a_large_snapshot_is_removed_in_parts(start_node, tmp_path):
    node = start_node("--appendonly", "yes")
    client = node.client(decode_responses=False,
                         single_connection_client=False)
    for step in "BEGIN", "CUT":
        client.execute_command("KULA.BACKUP", step)
    wait_for((node.dir / "snapshot.backup").exists)
    for number in range(4):  # as if compaction had dropped them meanwhile
        path = node.dir / f"snapshot.backup/kula.{1000 + number:016x}.log"
        path.touch()
        os.truncate(path, 64 << 20)
    pipeline = client.pipeline(transaction=False)
    for step in "END", "BEGIN":
        pipeline.execute_command("KULA.BACKUP", step)
    ended, begun = pipeline.execute(raise_on_error=False)
    assert ended == b"OK" and "another backup" in str(begun)
    wait_for(lambda: not leftovers([node]))
    succeed(node, "backup", tmp_path / "backup")


@pytest.mark.full
def test_a_backup_waits_for_the_writes_of_an_outage(start_ring, start_node,
                                                    tmp_path):
    ring = start_ring(3, "--sloppy-quorum", 1, relay=True)
    target, backup = start_node(), tmp_path / "backup"
    ring.partition([ring[2]])
    wait_for(lambda: ring[2].call("SET", "provisional", 1))
    wait_for(lambda: ring[0].call("INCR", "ordered"))
    fail(ring[0], 5, "writes of an outage", "backup", backup, "--wait=3")
    ring.heal()
    succeed(ring[0], "backup", backup)
    succeed(target, "restore", backup)
    assert target.call("GET", "provisional") == "1"


@pytest.mark.full
def test_a_pause_ends_by_itself(start_ring):
    ring = start_ring(3, "--quorum-timeout-ms", 1000)
    clients = [node.client(decode_responses=False) for node in ring]

    def quiet_slots(step):
        replies = [client.execute_command("KULA.BACKUP", step)
                   for client in clients]
        return sum(bin(byte).count("1") for reply in replies
                   for byte in pairs(reply)[b"slots"])

    for step in ("BEGIN", "DRAIN", "PAUSE"):
        wait_for(lambda: quiet_slots(step) == 16384)
    assert ring[1].call("INCR", "key") == 1
    assert quiet_slots("RESUME") == 0


@pytest.mark.full
def test_passwords_and_tls(make_ring, make_node, authority, tmp_path,
                           monkeypatch):
    source = make_ring(3, "--requirepass", "old")
    target = authority.secure(make_node("--requirepass", "new"))
    for node in source:
        authority.secure(node).client_options["password"] = "old"
    target.client_options["password"] = "new"
    monkeypatch.setenv("REDISCLI_AUTH", "old")
    source.start()
    source[0].call("SET", "key", "value")
    source[0].call("ACL", "SETUSER", "default", "-keys")
    source[0].call("ACL", "SETUSER", "app", "on", ">app", "~*", "+@all",
                   "-@dangerous")
    succeed(source[0], "backup", tmp_path / "backup")
    source[0].call("ACL", "SETUSER", "few", "on", ">app", "~app:*", "+@all")
    source[0].call("ACL", "SETUSER", "no-acl", "on", ">app", "~*", "+@all",
                   "-acl")
    monkeypatch.setenv("REDISCLI_AUTH", "app")
    for user in "app", "few", "no-acl":
        fail(source[0], 4, "NOPERM", "--user", user, "backup", tmp_path / "no")
    monkeypatch.setenv("REDISCLI_AUTH", "new")
    succeed(target.start(), "restore", tmp_path / "backup")
    assert target.client(username="app", password="app").get("key") == "value"
    with pytest.raises(redis.exceptions.NoPermissionError):
        target.call("KEYS", "*")
    with pytest.raises(redis.AuthenticationError):
        target.client(password=None).get("key")


@pytest.mark.full
def test_values_with_fewer_copies(start_ring, start_node, tmp_path):
    import test_fewer_copies as lean

    ring, target = start_ring(5), start_node()
    lean.fill(ring[0], lean.KEYS)
    lean.thin(ring)
    succeed(ring[0], "backup", tmp_path / "backup")
    assert all(node.info("ring")["last_backup_time"] for node in ring)
    succeed(target, "restore", tmp_path / "backup")
    assert target.call("MGET", *lean.KEYS) == list(map(lean.value_of,
                                                       lean.KEYS))


@pytest.mark.release
@pytest.mark.parametrize("name", ["key:%d", "{one slot}:%d"])
def test_the_disk_tier_in_bounded_memory(start_node, tmp_path, name):
    options = ("--maxmemory", "32mb", "--disk-max-bytes", "2gb")
    source, target = start_node(*options), start_node(*options)
    backup, count = tmp_path / "backup", 4000

    def value(number):
        return random.Random(number).randbytes(100000)

    fill_everything(source)
    client = source.client(decode_responses=False)
    for number in range(count):
        client.set(name % number, value(number))
    command = [CTL, "-p", str(source.port), "backup", backup]

    interrupted = subprocess.Popen(command)
    wait_for(lambda: leftovers([source]))
    interrupted.terminate()
    assert interrupted.wait() == 130
    assert os.listdir(backup) == []
    wait_for(lambda: not leftovers([source]))

    _, status, usage = os.wait4(subprocess.Popen(command).pid, 0)
    assert status == 0
    if b"__asan_init" not in CTL.read_bytes():
        assert usage.ru_maxrss < 150 * 1024
    succeed(target, "restore", backup)
    shutil.rmtree(backup)
    assert everything(target) == everything(source)
    client = target.client(decode_responses=False)
    assert all(client.get(name % number) == value(number)
               for number in range(count))


@pytest.mark.parametrize("limit", ["--client-query-buffer-limit",
                                   "--proto-max-bulk-len"])
def test_a_filter_larger_than_a_request(start_node, tmp_path, limit):
    old, new = start_node(), start_node(limit, "1mb")
    old.call("BF.RESERVE", "seen", 0.001, 100, "EXPANSION", 10_000)
    old.call("BF.MADD", "seen", *range(1000))
    old.call("PEXPIREAT", "seen", 4000000000000)
    succeed(old, "backup", tmp_path / "copy")
    succeed(new, "restore", tmp_path / "copy")
    assert new.client().dump("seen") == old.client().dump("seen")
    assert new.call("PEXPIRETIME", "seen") == 4000000000000


@pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")
def test_a_new_directory_is_made_durable(start_node, tmp_path):
    trace = run("strace", "-y", "-e", "trace=fsync", CTL, "-p",
                start_node().port, "backup", f"{tmp_path}/new/").stderr
    if "ptrace" in trace.lower() and "fsync" not in trace:
        pytest.skip("tracing is not permitted")
    assert f"<{tmp_path}>)" in trace and f"<{tmp_path}/new>)" in trace


@pytest.mark.ci
def test_a_skipped_filter_leaves_the_old_key(start_node):
    source = start_node()
    target = start_node("--maxmemory", "32mb", "--proto-max-bulk-len", "1mb")
    source.call("BF.RESERVE", "filter", 0.001, 9_500_000)
    source.call("BF.RESERVE", "other type", 0.001, 9_500_000)
    source.call("BF.RESERVE", "fits", 0.001, 400_000)
    target.call("BF.ADD", "filter", "old")
    target.call("MSET", "other type", "old", "fits", "old")
    fail(target, 1, "skipped", "import", f"redis://127.0.0.1:{source.port}",
         "--yes")
    assert target.call("BF.EXISTS", "filter", "old") == 1
    assert target.call("GET", "other type") == "old"
    assert target.call("TYPE", "fits") == source.call("TYPE", "fits")
    assert target.call("DBSIZE") == 3
