"""kula-ctl import and export --follow, against a real Redis or another ring."""

import contextlib
import json
import random
import signal
import subprocess
import threading
import time

import pytest
import redis

from harness import CTL, SERVER, TIMEOUT, pairs, wait_for
from redis_peer import LIBRARY, PEERS, REDIS, connect, contents, fill
from releases import LATEST, old_server
from test_migration import report

EVENTS = "notify-keyspace-events"
NO_PSYNC = "--rename-command", "PSYNC", ""
NO_CONFIG = *NO_PSYNC, "--rename-command", "CONFIG", ""
# K is one of a few keys of that family, M a member and N a number.
WRITES = """
    SET sK N; SET sK N EX 5000; SET sK N KEEPTTL XX; INCR sK; INCRBY cK N;
    INCRBYFLOAT fK 1.5; APPEND aK M; SETRANGE aK N x; MSET sK N sK N; DEL sK;
    EXPIRE sK 7000; PERSIST sK; GETEX sK PX 9000000; RENAME sK sK; MOVE sK 1;
    COPY sK sK DB 15 REPLACE; SET tK N PX 30; INCR tK; PFADD pK M; PFCOUNT pK;
    HSET hK M N; HINCRBY hK M N; HDEL hK M; EXPIRE hK 6000; SADD eK M M;
    SPOP eK; SMOVE eK eK M; SUNIONSTORE eK eK eK; SORT eK ALPHA STORE oK;
    RPUSH lK M M M; LPOP lK; LMOVE lK lK LEFT RIGHT; LTRIM lK 0 20;
    RPUSH list:large M; ZINCRBY zK N M; ZPOPMIN zK; ZUNIONSTORE yK 2 zK zK;
    XADD xK MAXLEN ~ 50 * f N; XGROUP CREATE xK g 0;
    XREADGROUP GROUP g c COUNT 2 STREAMS xK >; PUBLISH channel M;
    HEXPIRE hK 5000 FIELDS 1 M; HINCRBYFLOAT hK f 0.5; MSETEX 1 sK N EX 4000;
    SET sK N IFNE N; BITOP DIFF bK aK aK
""".split(";")


class Follower:
    def __init__(self, node, source, log, *options, verb="import"):
        self.log_path = log
        with log.open("w") as errors:
            self.process = subprocess.Popen(
                [CTL, "-p", str(node.port), verb, source.url, "--follow",
                 "--json", *map(str, options)], stdout=subprocess.PIPE,
                stderr=errors)

    def wait_for(self, text, count=1):
        def has_said():
            log = self.log_path.read_text()
            assert self.process.poll() is None, log
            return log.count(text) >= count

        wait_for(has_said, repr(text))
        return self

    @contextlib.contextmanager
    def paused(self):
        self.process.send_signal(signal.SIGSTOP)
        yield
        self.process.send_signal(signal.SIGCONT)

    def result(self, code):
        output = self.process.communicate(timeout=TIMEOUT)[0]
        assert self.process.returncode == code, self.log_path.read_text()
        return json.loads(output)

    def cut_over(self, code=0):
        self.process.send_signal(signal.SIGINT)
        return self.result(code)


@pytest.fixture
def follow(tmp_path):
    followers = []

    def start(node, source, *options, **more):
        followers.append(
            Follower(node, source, tmp_path / "log", *options, **more))
        return followers[-1].wait_for("following: lag")

    yield start
    for follower in followers:
        follower.process.kill()
        follower.process.wait()
        follower.process.stdout.close()


class Writer(threading.Thread):
    """Random writes, some of them in transactions and scripts."""

    def __init__(self, source, field_expiry=True):
        super().__init__()
        self.writes = [write for write in WRITES
                       if field_expiry or "HEXPIRE" not in write]
        self.clients = [connect(source, db) for db in (0, 0, 1)]
        self.dice = random.Random(1)
        self.rounds, self.is_done = 0, False

    def command(self):
        def expand(word):
            if len(word) == 2 and word[1] == "K" and word[0].islower():
                return f"{word[0]}{self.dice.randrange(6)}"
            return {"N": self.dice.randrange(50),
                    "M": f"m{self.dice.randrange(12)}"}.get(word, word)

        return list(map(expand, self.dice.choice(self.writes).split()))

    def run(self):
        while not self.is_done:
            pipe = self.dice.choice(self.clients).pipeline(
                transaction=self.dice.random() < 0.3)
            for _ in range(10):
                pipe.execute_command(*self.command())
            pipe.eval("return redis.call('INCR', 'scripted')", 0)
            with contextlib.suppress(redis.ResponseError):
                pipe.execute(raise_on_error=False)
            self.rounds += 1
            time.sleep(0.002)

    def go_on(self, rounds):
        goal = self.rounds + rounds
        wait_for(lambda: self.rounds >= goal or not self.is_alive())
        assert self.is_alive()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *error):
        self.is_done = True
        self.join()


def stable_contents(server):
    """Without the delivery counts of streams, which replicas lack too."""
    return {key: value for key, value in contents(server, exact=False).items()
            if not key[1].startswith(b"x")}


def migrate_under_writes(follow, source, ring, fault=lambda: None):
    fill(source, 500)
    with Writer(source) as writer:
        follower = follow(ring[0], source)
        writer.go_on(100)
        source.call("CLIENT", "KILL", "TYPE", "replica")
        follower.wait_for("resumed the stream")
        fault()
        writer.go_on(200)
    result = follower.cut_over()
    assert result["snapshots"] == 1 and result["commands"] > 500
    compared = ring[-1].ctl("compare", source.url)
    assert compared.returncode == 0, compared.stderr
    if source.has("PEXPIRETIME"):
        assert stable_contents(ring[-1]) == stable_contents(source)
    return result


@pytest.mark.ci
def test_live_migration_loses_its_node(follow, start_redis, start_ring):
    source = start_redis("--repl-backlog-size", "50mb")
    ring = start_ring(3)
    migrate_under_writes(follow, source, ring, fault=ring[0].kill)


@pytest.mark.full
@pytest.mark.parametrize("diskless", ["yes", "no"])
@pytest.mark.parametrize("program", [REDIS, *PEERS])
def test_live_migration_from_each_version(follow, start_redis, start_ring,
                                          program, diskless):
    source = start_redis("--repl-backlog-size", "50mb", "--repl-diskless-sync",
                         diskless, program=program)
    if source.has("HEXPIRE"):
        source.call("HSET", "expiring", "field", 1)
        source.call("HEXPIRE", "expiring", 5000, "FIELDS", 1, "field")
    print(migrate_under_writes(follow, source, start_ring(5)))


@pytest.mark.sanitize
@pytest.mark.parametrize("program", [REDIS, *PEERS])
def test_keys_that_expire_during_the_lag(follow, start_redis, start_node,
                                         program):
    source = start_redis("--repl-diskless-sync", "no", program=program)
    if not source.has("FUNCTION"):
        pytest.skip("this version sends relative expiry times")
    node = start_node()
    follower = follow(node, source)
    source.call("HSET", "session", "user", "ann")
    source.call("INCR", "counter")
    assert source.call("WAIT", 1, TIMEOUT * 1000) == 1
    assert node.call("GET", "counter") == "1"
    with follower.paused():
        pipe = connect(source).pipeline()
        for key in "session", "counter":
            pipe.pexpire(key, 100)
        pipe.hset("session", "page", 2).incr("counter")
        pipe.expire("session", 5000).persist("counter")
        if source.has("HPEXPIRE"):
            for command in ["HSET fields count 5 other 1",
                            "HPEXPIRE fields 100 FIELDS 1 count",
                            "HINCRBY fields count 1",
                            "HEXPIRE fields 5000 FIELDS 1 count"]:
                pipe.execute_command(*command.split())
        pipe.execute()
        time.sleep(0.2)
    source.call("FUNCTION", "LOAD", LIBRARY)
    source.call("CLIENT", "PAUSE", TIMEOUT * 1000, "WRITE")
    assert follower.cut_over()["recopied"] >= 2
    assert contents(node) == contents(source)
    assert node.call("FCALL", "answer", 0) == 42


def test_flush_swap_and_lost_backlog(follow, start_redis, start_node):
    source, node = start_redis("--repl-backlog-size", "16kb"), start_node()
    fill(source)
    follower = follow(node, source)
    connect(source, 15).execute_command("FLUSHDB")
    wait_for(lambda: connect(node, 15).execute_command("DBSIZE") == 0)
    source.call("SWAPDB", 0, 1)
    follower.wait_for("To cut over", 2)
    with follower.paused():
        source.call("CLIENT", "KILL", "TYPE", "replica")
        source.call("DEL", "string:1")
        for _ in range(50):
            source.call("APPEND", "filler", "x" * 20000)
    follower.wait_for("To cut over", 3)
    assert follower.cut_over()["snapshots"] == 3
    assert contents(node) == contents(source)


def test_other_data_is_never_flushed(follow, start_redis, start_node):
    source, node = start_redis("--repl-diskless-sync", "no"), start_node()
    source.call("SET", "key", 1)
    follower = follow(node, source)
    source.close()
    source.file.unlink()
    source.start()
    assert "restarted" in follower.result(8)["error"]
    follower = follow(node, source, "--yes")
    source.call("FLUSHALL")
    assert "flushed" in follower.result(8)["error"]
    assert node.call("GET", "key") == "1"


@pytest.mark.full
@pytest.mark.parametrize("method", ["psync", "scan"])
def test_one_node_of_a_cluster(follow, start_redis, start_node, method):
    node = start_node()
    source, other = (start_redis("--cluster-enabled", "yes") for _ in "ab")
    source.call("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
    other.call("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
    source.call("CLUSTER", "MEET", "127.0.0.1", other.port)
    wait_for(lambda: source.call("SET", "{b}1", 1))
    wait_for(lambda: other.call("SET", "a", 1))
    follower = follow(node, source, "--method", method)
    assert node.ctl("import", other.url, "--yes").returncode == 0
    with follower.paused():
        source.call("SET", "{c}1", 2)
        for tag in "{b}", "{c}":
            source.call("COPY", tag + "1", tag + "2")
    assert follower.cut_over()["recopied"] == {"psync": 4, "scan": 3}[method]
    assert "EQUAL: 4 keys" in node.ctl("compare", source.url).stdout
    assert "EQUAL: 1 keys" in node.ctl("compare", other.url).stdout


@pytest.mark.full
def test_migration_through_a_partition(follow, start_redis, start_ring):
    source = start_redis()
    ring = start_ring(3, "--quorum-mode", "strict", "--quorum-timeout-ms", 500,
                      relay=True)
    follower = follow(ring[0], source)
    with Writer(source) as writer:
        ring.partition([ring[0]])
        follower.wait_for("retrying")
        writer.go_on(500)
        ring.heal()
        writer.go_on(200)
    follower.cut_over()
    ring.wait_healthy()
    assert stable_contents(ring[1]) == stable_contents(source)


@pytest.mark.ci
@pytest.mark.parametrize("method", ["psync", "scan"])
def test_cut_over_waits_for_the_writers(follow, start_redis, start_node,
                                        method):
    source, node = start_redis("--repl-diskless-sync", "no"), start_node()
    with Writer(source):
        follower = follow(node, source, "--method", method)
        wait_for(lambda: node.call("EXISTS", "scripted"))
        follower.process.terminate()
        follower.wait_for("the source still takes writes")
        follower.process.terminate()
        assert follower.process.wait(TIMEOUT) == 130
    assert source.call("CONFIG", "GET", EVENTS)[1] == b""


@pytest.mark.ci
@pytest.mark.parametrize("method", ["psync", "scan"])
def test_source_above_maxmemory(follow, start_redis, start_node, method):
    source, node = start_redis("--repl-diskless-sync", "no"), start_node()
    fill(source)
    follower = follow(node, source, "--method", method)
    source.call("CONFIG", "SET", "maxmemory", 1)
    source.call("MOVE", "list:large", 1)
    assert follower.cut_over()["recopied"] == 2
    assert report(node, "compare", source.url)["keys"] == len(contents(source))


def test_key_that_changes_while_it_is_copied(follow, start_redis, start_node):
    """Long names spread the DUMPs of one batch over many reads of the source,
    between which it serves the writer."""
    source, node = start_redis("--repl-diskless-sync", "no"), start_node()
    names = [f"{index}{'n' * 8000}" for index in range(100)]
    source.call("MSET", *(word for name in names for word in (name, 0)))
    follower = follow(node, source)
    pipe = connect(source).pipeline(transaction=False)
    for _ in range(3):
        for name in names:
            pipe.copy(name, "copy", replace=True)
        for name in names * 10:
            pipe.incr(name)
        pipe.execute()
    assert follower.cut_over()["recopied"] > len(names)
    assert contents(node) == contents(source)


# ---- without PSYNC ----

@pytest.mark.ci
@pytest.mark.parametrize("program", [
    REDIS, *(pytest.param(peer, marks=pytest.mark.full) for peer in PEERS)])
def test_scan_under_writes(follow, start_redis, start_ring, program):
    source = start_redis(*NO_PSYNC, f"--{EVENTS}", "Kxm", program=program)
    ring, before = start_ring(3), source.call("CONFIG", "GET", EVENTS)
    fill(source, 500, source.has("HPEXPIREAT"), source.has("FUNCTION"))
    with Writer(source) as writer:
        follower = follow(ring[0], source).wait_for("changed the source's")
        writer.go_on(50)
        with follower.paused():
            source.call("CLIENT", "KILL", "TYPE", "pubsub")
            source.call("RENAME", "list:small", "renamed in the gap")
        wait_for(lambda: ring[1].call("EXISTS", "renamed in the gap")
                 and not ring[1].call("EXISTS", "list:small"))
        source.call("HSET", "announced", "field", 1)
        wait_for(lambda: ring[1].call("EXISTS", "announced"))
        writer.go_on(50)
    assert follower.cut_over()["method"] == "scan"
    assert source.call("CONFIG", "GET", EVENTS) == before
    assert report(ring[2], "compare", source.url)["different"] == 0
    if source.has("PEXPIRETIME"):
        assert contents(ring[2], False) == contents(source, False)


@pytest.mark.ci
def test_cut_over_repairs_silent_changes(follow, start_redis, start_node):
    source, node = start_redis(*NO_PSYNC), start_node()
    fill(source, 6000, functions=True)
    follower = follow(node, source)
    assert node.call("FCALL", "answer", 0) == 42
    connect(source, 15).execute_command("FLUSHDB")
    source.call("XCLAIM", "stream:large", "workers", "bob", 0, "1-2000")
    source.call("SWAPDB", 0, 1)
    source.call("FUNCTION", "DELETE", "shop")
    source.call("FUNCTION", "LOAD",
                LIBRARY.replace("shop", "other").replace("42", "43"))
    source.call("CONFIG", "SET", EVENTS, "")
    source.call("SET", "unannounced", 1, "PX", 9000000)
    result = follower.cut_over()
    assert result["passes"] == 1 and result["repaired"] > 50
    assert contents(node) == contents(source)
    assert node.call("FCALL", "answer", 0) == 43
    assert source.call("CONFIG", "GET", EVENTS)[1] == b""


@pytest.mark.ci
def test_cut_over_waits_for_silent_writers(follow, start_redis, start_node):
    source, node = start_redis(*NO_PSYNC), start_node()
    fill(source)
    follower = follow(node, source)

    def claim_until_noticed():
        source.call("XCLAIM", "stream:large", "workers", "bob", 0, "1-2000")
        return "will start again" in follower.log_path.read_text()

    claim_until_noticed()
    follower.process.terminate()
    wait_for(claim_until_noticed)
    assert follower.result(0)["passes"] >= 2
    assert contents(node) == contents(source)


@pytest.mark.ci
@pytest.mark.sanitize
def test_scan_deletes_only_its_own_keys(follow, start_redis, start_node):
    source = start_redis(*NO_PSYNC, "--databases", 200)
    node = start_node()
    node.call("SET", "foreign", 1)
    source.call("MSET", *range(2000))
    follower = follow(node, source, "--yes")
    source.call("SET", "later", 1)
    wait_for(lambda: node.call("EXISTS", "later"))
    source.call("FLUSHALL")
    connect(source, 150).execute_command("SET", "far", 1)
    result = follower.cut_over(1)
    assert [row["db"] for row in result["skipped_keys"]] == [150]
    assert node.call("KEYS", "*") == ["foreign"]


def test_scan_does_not_follow_a_restart(follow, start_redis, start_node):
    source, node = start_redis(*NO_PSYNC), start_node()
    source.call("SET", "key", 1)
    follower = follow(node, source)
    source.close()
    source.start()
    assert "restarted" in follower.result(8)["error"]
    assert node.call("GET", "key") == "1"


def start_replica(start_redis, primary):
    replica = start_redis("--replicaof", "127.0.0.1", primary.port)
    wait_for(lambda: b"link_status:up" in replica.call("INFO", "replication"))
    primary.call("SET", "streaming", 1)
    primary.call("DEL", "streaming")
    assert primary.call("WAIT", 1, TIMEOUT * 1000) == 1
    return replica


def test_scan_of_a_replica_whose_primary_restarts(follow, start_redis,
                                                  start_node):
    primary, node = start_redis(), start_node()
    primary.call("SET", "key", 1)
    source = start_replica(start_redis, primary)
    follower = follow(node, source, "--method", "scan")
    with follower.paused():
        primary.close()
        primary.file.unlink(missing_ok=True)
        primary.start()
        wait_for(lambda: source.call("DBSIZE") == 0)
        follower.process.terminate()
    assert "restarted" in follower.result(8)["error"]
    assert node.call("GET", "key") == "1"


def test_scan_of_a_replica_emptied_without_a_link(follow, start_redis,
                                                  start_node):
    primary, node = start_redis(), start_node()
    primary.call("SET", "key", 1)
    source = start_replica(start_redis, primary)
    follower = follow(node, source, "--method", "scan")
    primary.close()
    wait_for(lambda: b"link_status:down" in source.call("INFO", "replication"))
    source.call("CONFIG", "SET", "replica-read-only", "no")
    source.call("FLUSHALL")
    assert "is down" in follower.cut_over(8)["error"]
    assert node.call("GET", "key") == "1"


@pytest.mark.ci
@pytest.mark.parametrize("event", ["first replica", "promotion"])
def test_scan_accepts_a_new_id_for_the_same_data(follow, start_redis,
                                                 start_node, event):
    source, node = start_redis(), start_node()
    source.call("SET", "key", 1)
    if event == "promotion":
        source = start_replica(start_redis, source)
    follower = follow(node, source, "--method", "scan")
    if event == "promotion":
        source.call("REPLICAOF", "NO", "ONE")
    else:
        start_replica(start_redis, source)
    source.call("RENAME", "key", "renamed")
    follower.cut_over()
    assert node.call("KEYS", "*") == ["renamed"]


def test_scan_leaves_the_keys_of_a_later_import(follow, start_redis,
                                                start_node):
    source, other, node = start_redis(*NO_PSYNC), start_redis(), start_node()
    source.call("SET", "own", 1)
    other.call("SET", "foreign", 1)
    follower = follow(node, source)
    report(node, "import", other.url, "--yes")
    source.call("FLUSHALL")
    follower.cut_over()
    assert node.call("KEYS", "*") == ["foreign"]


@pytest.mark.ci
@pytest.mark.parametrize("is_replica", [False, True])
def test_scan_cut_over_waits_for_deletions(follow, start_redis, start_node,
                                           is_replica):
    primary, node = start_redis(), start_node()
    primary.call("MSET", *range(20000))
    source = start_replica(start_redis, primary) if is_replica else primary
    follower = follow(node, source, "--method", "scan")
    names = iter(range(0, 20000, 2))

    def delete_until_noticed():
        primary.call("DEL", next(names))
        log = follower.log_path.read_text()
        assert follower.process.poll() is None, log
        return "the source still takes writes" in log

    wait_for(lambda: delete_until_noticed() or not node.call("EXISTS", 0))
    follower.process.terminate()
    wait_for(delete_until_noticed)
    follower.result(0)
    assert node.call("DBSIZE") == primary.call("DBSIZE")


@pytest.mark.ci
@pytest.mark.parametrize("kind", ["primary", "replica", "hash fields"])
def test_scan_cut_over_ignores_expiry(follow, start_redis, start_node, kind):
    node = start_node()
    source = start_node() if kind == "hash fields" else start_redis()
    source.url = f"redis://127.0.0.1:{source.port}"
    pipe = connect(source).pipeline(transaction=False)
    # Something expires every 100 ms, for longer than the test waits.
    for ms in range(100, int(TIMEOUT * 2000), 100):
        if kind == "hash fields":
            pipe.execute_command("HSETEX", ms, "PX", ms, "FIELDS", 1, "f", 1)
        else:
            pipe.execute_command("SET", ms, 1, "PX", ms)
    pipe.execute()
    if kind != "hash fields":
        source.call("CONFIG", "SET", "hz", 500)
    if kind == "replica":
        source = start_replica(start_redis, source)
    follower = follow(node, source, "--method", "scan")
    before = source.call("DBSIZE")
    wait_for(lambda: source.call("DBSIZE") < before - 3)
    follower.cut_over()
    assert node.call("DBSIZE") > 0


@pytest.mark.parametrize("method", ["psync", "scan"])
def test_cut_over_fails_without_the_primary(follow, start_redis, start_node,
                                            method):
    primary, node = start_redis("--repl-diskless-sync", "no"), start_node()
    primary.call("SET", "key", 1)
    source = start_replica(start_redis, primary)
    source.call("CONFIG", "SET", "repl-diskless-sync", "no")
    follower = follow(node, source, "--method", method, "--wait=2")
    primary.close()
    wait_for(lambda: b"link_status:down" in source.call("INFO", "replication"))
    assert follower.cut_over(1)["source_link_down"]
    assert "link to its primary is down" in follower.log_path.read_text()


@pytest.mark.full
@pytest.mark.parametrize("method", ["psync", "scan"])
def test_cut_over_waits_for_the_primary(follow, start_redis, start_node,
                                        method):
    primary, node = start_redis("--repl-diskless-sync", "no"), start_node()
    source = start_replica(start_redis, primary)
    source.call("CONFIG", "SET", "repl-diskless-sync", "no")
    follower = follow(node, source, "--method", method)
    source.call("CONFIG", "SET", "masterauth", "wrong")
    primary.call("CLIENT", "KILL", "TYPE", "replica")
    primary.call("SET", "late", 1)
    wait_for(lambda: b"link_status:down" in source.call("INFO", "replication"))
    follower.process.send_signal(signal.SIGINT)
    follower.wait_for("the cut-over waits")
    source.call("CONFIG", "SET", "masterauth", "")
    follower.result(0)
    assert node.call("GET", "late") == "1"


@pytest.mark.ci
@pytest.mark.sanitize
def test_scan_without_config(follow, start_redis, start_node):
    node = start_node()
    silent = start_redis(*NO_CONFIG, f"--{EVENTS}", "Eg$")
    error = report(node, "import", silent.url, "--follow", "--timeout", 1,
                   code=8)["error"]
    assert EVENTS in error and silent.call("DBSIZE") == 0
    source = start_redis(*NO_CONFIG, f"--{EVENTS}", "KA")
    follower = follow(node, source)
    source.call("RPUSH", "list", 1)
    wait_for(lambda: node.call("EXISTS", "list"))
    follower.cut_over()
    assert node.call("KEYS", "*") == ["list"] and source.call("DBSIZE") == 1


def test_scan_as_a_reader(follow, start_redis, start_node):
    source, node = start_redis(), start_node()
    fill(source, functions=True)
    source.call("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+info",
                "+select", "+scan", "+dump", "+pttl", "+pexpiretime",
                "+function|list")
    source.url = source.url.replace("//", "//reader:secret@")
    assert "PSYNC" in report(node, "import", source.url, "--method", "psync",
                             code=4)["error"]
    plan = report(node, "import", source.url, "--dry-run")
    done = report(node, "import", source.url)
    assert done["method"] == "scan" and done["libraries"] == 1
    assert plan["types"] == done["types"]
    assert contents(node) == contents(source)
    command = "import", source.url, "--follow", "--yes"
    assert "PSUBSCRIBE" in report(node, *command, code=4)["error"]
    source.call("ACL", "SETUSER", "reader", "+psubscribe", "+ping",
                "&__key*@*__:*")
    assert EVENTS in report(node, *command, code=8)["error"]
    source.call("ACL", "SETUSER", "reader", "+config|get")
    assert "CONFIG SET is refused" in report(node, *command, code=8)["error"]
    follower = follow(node, source, "--yes", "--force")
    source.call("RENAME", "list:small", "renamed")
    source.call("XGROUP", "CREATECONSUMER", "stream:large", "idle", "late")
    assert follower.cut_over()["repaired"] == 3
    assert contents(node) == contents(source)


@pytest.mark.full
def test_more_changes_than_fit_in_memory(follow, start_redis, start_node):
    source = start_redis(*NO_PSYNC, "--client-output-buffer-limit",
                         "pubsub 0 0 0")
    node = start_node()
    follower = follow(node, source)
    node.pause()
    for index in range(800):
        source.call("SET", f"{index}{'n' * 100000}", 1)
    wait_for(lambda: b" omem=0 " in source.call("CLIENT", "LIST", "TYPE",
                                                "pubsub"))
    node.resume()
    follower.wait_for("notifications were lost")
    wait_for(lambda: node.call("DBSIZE") == 800)
    assert follower.cut_over()["passes"] == 2


@pytest.mark.ci
@pytest.mark.parametrize("is_previous", [
    False, pytest.param(True, marks=pytest.mark.full)])
def test_follow_another_ring(follow, make_ring, start_node, start_ring,
                             is_previous):
    server = old_server(LATEST) if is_previous else SERVER
    ring = make_ring(3)
    node = start_ring(3)[0] if is_previous else start_node()
    for member in ring:
        member.server = server
    contact, source, _ = ring.start()
    contact.url = f"redis://127.0.0.1:{contact.port}"
    assert "this ring" in report(source, "import", contact.url, "--follow",
                                 code=2)["error"]
    fill(source, 6000, field_expiry=True, functions=True)
    with Writer(source) as writer:
        follower = follow(node, contact)
        writer.go_on(30)
    source.call("SET", "announced", 1)
    wait_for(lambda: node.call("EXISTS", "announced"))
    contact.stop()
    source.call("DEL", "announced")
    connect(source, 15).execute_command("FLUSHDB")
    assert follower.cut_over()["method"] == "scan"
    assert contents(node, exact=False) == contents(source, exact=False)
    assert node.call("FCALL", "answer", 0) == 42
    setting = pairs(pairs(source.call("KULA.CONFIG", "LIST"))[EVENTS])
    assert setting["value"] == "" and "ring_value" not in setting


# ---- export ----

@pytest.mark.parametrize("first, last, size", [
    (REDIS, REDIS, 1),
    *(pytest.param(first, last, 5, marks=pytest.mark.full)
      for first, last in zip(PEERS or [REDIS], PEERS[::-1] or [REDIS]))])
def test_there_and_back_under_writes(follow, start_redis, start_ring, first,
                                     last, size):
    source, target = start_redis(program=first), start_redis(program=last)
    if not source.has("FUNCTION") or not target.has("FUNCTION"):
        pytest.skip("needs Redis 7.0")
    ring = start_ring(size)
    has_field_expiry = target.has("HEXPIRE")
    fill(source, 300, has_field_expiry and source.has("HEXPIRE"), True)
    source.call("RPUSH", "pieces", *(f"{n:01000}" for n in range(200)))
    for verb, peer, written in (("import", source, source),
                                ("export", target, ring[-1])):
        with Writer(written, has_field_expiry) as writer:
            follower = follow(ring[0], peer, verb=verb)
            if verb == "export" and size > 1:
                ring[0].kill()
            writer.go_on(60)
            written.call("SET", "live", verb)
            wait_for(lambda: connect(peer).get("live") ==
                     connect(ring[-1]).get("live"))
        assert follower.cut_over()["schema"] == f"kula-ctl.{verb}/1"
        assert ring[-1].ctl("compare", peer.url).stdout.startswith("EQUAL")
    assert contents(target, exact=False) == contents(ring[-1], exact=False)
    assert target.call("FCALL", "answer", 0) == 42


@pytest.mark.sanitize
def test_export_names_what_the_target_lacks(start_redis, start_node):
    node = start_node()
    target = start_redis("--databases", 2, "--proto-max-bulk-len", "1mb")
    node.call("SET", "fits", 1)
    node.client(db=2).set("far", 1)
    node.call("RPUSH", "large", *(random.randbytes(9000) for _ in range(130)))
    node.call("SETRANGE", "long", 1 << 20, "x")
    node.call("JSON.SET", "document", "$", "{}")
    node.call("HSETEX", "fields", "EX", 5000, "FIELDS", 1, "a", 1)
    target.call("SET", "large", "old")
    assert "target is not empty" in node.ctl("export", target.url).stderr
    assert target.call("DBSIZE") == 1
    result = report(node, "export", target.url, "--yes", code=1)
    assert {row["key"] for row in result["skipped_keys"]} == {
        "far", "large", "long", *["document"] * (not target.has("JSON.GET")),
        *["fields"] * (not target.has("HEXPIRE"))}
    assert target.call("MGET", "fits", "large", "long") == [b"1", b"old", None]
    report(node, "export", f"redis://127.0.0.1:{node.port}", "--yes", code=2)
    report(node, "export", target.file, "--follow", code=2)


def test_export_notices_a_restart(follow, start_redis, start_node):
    target = start_redis()
    follower = follow(start_node(), target, verb="export")
    target.close()
    target.start()
    assert "target has restarted" in follower.result(8)["error"]
