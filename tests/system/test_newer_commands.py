"""Commands and options of Redis 8 and Valkey 9, on one node and on five."""

import itertools
import os
import shlex
import socket
import subprocess
import time

import pytest
import redis

from harness import SERVER, TIMEOUT, TOP, pairs, wait_for
from ports import free_port
from redis_peer import PEERS, connect

# Each line is a command and its reply. Of an error, only the start is given.
DIALOGUE = """
SET a hello IFNE x => OK
DIGEST a => 9555e8555c62dcfd
SET a b IFDNE 9555e8555c62dcfd => None
SET a b IFDEQ 9555E8555C62DCFD GET => hello
SET a c IFDEQ 95 => -must be exactly 16
DELEX a IFNE b => 0
DELIFEQ a c => 0
DELIFEQ a b => 1
MSETEX 3 a 1 b 2 c 3 NX PXAT 4102444800000 => 1
MSETEX 2 d 4 c 4 NX => 0
MSETEX 2 a 5 c 6 XX KEEPTTL => 1
MGET a b c d => [5 2 6 None]
PEXPIRETIME c => 4102444800000
DELEX b IFEQ 2 => 1
INCREX a BYINT 9 UBOUND 8 => [5 0]
INCREX a BYINT 9 UBOUND 8 SATURATE EX 100 ENX => [8 3]
PEXPIRETIME a => 4102444800000
INCREX a BYFLOAT 0.5 PERSIST => [8.5 0.5]
TTL a => -1
HSETEX h XX FIELDS 1 f v => 0
HSETEX h NX FIELDS 1 f v => 1
MSET x 7 y 1 z 3 => OK
BITOP ONE out x y z => 1
BITCOUNT out 0 => 1
BITOP DIFF out x y z => 1
BITCOUNT out => 1
GEOADD geo 1 1 near 5 5 far => 2
GEOSEARCH geo BYPOLYGON 3 0 0 4 0 2 4 => [near]
ZUNION 2 geo geo AGGREGATE COUNT WITHSCORES => [far 2 near 2]
ZSCAN geo 0 MATCH n* NOSCORES => [0 [near]]
XGROUP CREATE s g 0 MKSTREAM => OK
XADD s 1 f v => 1-0
XADD s 2 f v => 2-0
XADD s 3 f v => 3-0
XADD s 4 f v => 4-0
XREADGROUP GROUP g c COUNT 1 CLAIM 9999 STREAMS s > => [[s [[1-0 [f v] 0 0]]]]
XREADGROUP GROUP g c COUNT 2 STREAMS s > => [[s [[2-0 [f v]] [3-0 [f v]]]]]
XDELEX s ACKED IDS 2 1 4 => [2 2]
XACKDEL s g ACKED IDS 2 2 4 => [1 -1]
XACK s g 3 => 1
XTRIM s MAXLEN 0 ACKED => 1
XNACK s g SILENT IDS 2 1 3 => 1
XPENDING s g - + 9 => [[1-0  -1 0]]
XREAD STREAMS s + => [[s [[4-0 [f v]]]]]
XADD i 99999999999999-0 f v => 99999999999999-0
XCFGSET i IDMP-MAXSIZE 2 => OK
XADD i IDMP p 1 * f v => 99999999999999-1
XADD i IDMPAUTO p * f v g w => 99999999999999-2
XADD i IDMPAUTO p * g w f v => 99999999999999-2
XADD i IDMP p 1 * f other => 99999999999999-1
XADD i IDMP p 2 * f v => 99999999999999-3
XADD i IDMP p 1 * f v => 99999999999999-4
EVAL "return redis.call('MSETEX', 2, 'a', 1, 'b', 2, 'EX', 99)" 0 => 1
SCRIPT LOAD "return 1" => e0e1f9fabfc9d4800c877a703b823ac0578ff8db
SCRIPT SHOW e0e1f9fabfc9d4800c877a703b823ac0578ff8db => return 1
MODULE LIST => [[name ReJSON ver 20600 path  args []] \
[name bf ver 20600 path  args []] [name search ver 21020 path  args []]]
CLIENT KILL MAXAGE 9999 NOT-NAME x => 0
CLIENT LIST NOT-DB 16 => -NOT-DB number should be between 0 and 15
BGSAVE CANCEL => -Background saving is currently not
"""


def show(reply):
    if isinstance(reply, list):
        return "[" + " ".join(map(show, reply)) + "]"
    return reply.decode() if isinstance(reply, bytes) else str(reply)


def check(clients, dialogue):
    for number, line in enumerate(dialogue.strip().splitlines()):
        command, expected = line.strip().split(" => ")
        client = clients[number % len(clients)]
        try:
            assert show(client.execute_command(
                *shlex.split(command))) == expected, command
        except redis.ResponseError as error:
            assert expected[0] == "-" and expected[1:] in str(error), command


def check_stream_state(clients):
    """The state that DIALOGUE leaves."""
    check(clients, """XPENDING s g - + 9 => [[1-0  -1 0]]
                      XADD i IDMP p 2 * f v => 99999999999999-3""")


def migrate(client, target, *arguments):
    return client.execute_command("MIGRATE", "127.0.0.1", target.port, "", 0,
                                  int(TIMEOUT * 1000), *arguments)


def check_migrate(client, target):
    client.execute_command("SET", "kept", "mine")
    target.call("SET", "kept", "theirs")
    with pytest.raises(redis.ResponseError, match="replied.*BUSYKEY"):
        migrate(client, target, "KEYS", "kept", "s", "absent", "i", "c")
    assert show(client.execute_command("MGET", "kept", "c")) == "[mine None]"
    assert client.execute_command("EXISTS", "s", "i") == 0
    assert target.call("EXPIRETIME", "c") > 4102444000
    check_stream_state([connect(target)])
    assert migrate(client, target, "COPY", "REPLACE", "KEYS", "kept") == b"OK"
    assert target.call("GET", "kept") == "mine"
    assert migrate(client, target, "KEYS", "absent") == b"NOKEY"
    with pytest.raises(redis.ResponseError, match="replied.*WRONGPASS"):
        migrate(client, target, "REPLACE", "AUTH2", "no", "x", "KEYS", "kept")
    assert client.execute_command("EXISTS", "kept") == 1


def check_claim_wakes(waiter, other):
    """A blocked CLAIM is served by XNACK, and by time alone."""
    check([other], """
        XGROUP CREATE q g 0 MKSTREAM => OK
        XADD q 1 f v => 1-0
        XREADGROUP GROUP g a STREAMS q > => [[q [[1-0 [f v]]]]]""")
    client = waiter.client().connection
    for idle_ms, deliveries in (9999999, 1), (200, 2):
        client.send_command("XREADGROUP", "GROUP", "g", "b", "BLOCK", 0,
                            "CLAIM", idle_ms, "STREAMS", "q", ">")
        if deliveries == 1:
            wait_for(lambda: waiter.info("clients")["blocked_clients"])
            check([other], "XNACK q g FAIL IDS 1 1 => 1")
        entry, = client.read_response()[0][1]
        assert entry[2] >= idle_ms and entry[3] == deliveries


def check_databases(node, admin):
    check([admin], "ACL SETUSER u on >p +@all ~* db=2,1 => OK")
    assert b" db=1,2 " in admin.execute_command("ACL", "LIST")[1]
    client = node.client()
    client.response_callbacks.clear()
    check([client], """
        AUTH u p => OK
        GET a => -access database
        DBSIZE => -access database
        MULTI => OK
        SELECT 1 => QUEUED
        MSET a 1 b 2 c 3 => QUEUED
        EXEC => [OK OK]
        SELECT 0 => -access database
        MOVE a 0 => -access database
        COPY a b DB 3 => -access database
        FLUSHALL => -access database
        EVAL "return redis.call('SELECT', 0)" 0 => -access database
        MOVE a 2 => 1""")


def check_command_log(client):
    for key in "uvwxyz":
        client.execute_command("SET", key, "x" * (1 << 20))
        client.execute_command("GET", key)
    check([client], """COMMANDLOG LEN large-request => 6
                       COMMANDLOG LEN large-reply => 6""")
    entry, = client.execute_command("COMMANDLOG", "GET", 1, "large-reply")
    assert entry[2:4] == [(1 << 20) + 12, [b"GET", b"z"]]


@pytest.mark.parametrize("size", [1, 5])
def test_newer_commands(start_node, start_ring, size):
    nodes = list(start_ring(size)) if size > 1 else [start_node()]
    clients = [connect(node) for node in nodes]
    check(clients, DIALOGUE)
    check_migrate(clients[-1], start_node())
    check_claim_wakes(nodes[0], clients[-1])
    check_command_log(clients[0])
    check_databases(nodes[0], clients[0])
    if size > 1:
        nodes[1].kill()
        wait_for(lambda: clients[0].execute_command("KULA.SAFETOSTOP")[1] == 0
                 or clients[2].execute_command("KULA.SAFETOSTOP")[1] == 0)
        unsafe = next(client for client in (clients[0], clients[2])
                      if client.execute_command("KULA.SAFETOSTOP")[1] == 0)
        check([unsafe], "SHUTDOWN SAFE => -Not safe\nPING => PONG")


def test_stream_state_survives_the_log_and_export(start_node, tmp_path):
    node = start_node("--appendonly", "yes")
    check([connect(node)], DIALOGUE)
    check_stream_state([connect(node.restart())])
    for name, options in ("new", ()), ("old", ("--target", "redis-7.0")):
        file, copy = tmp_path / name, start_node()
        assert node.ctl("export", *options, file).returncode == (name == "old")
        assert copy.ctl("import", file).returncode == 0
        if name == "new":
            check_stream_state([connect(copy)])
        else:
            assert file.read_bytes().startswith(b"REDIS0010")
            check([connect(copy)], "XPENDING s g => [1 1-0 1-0 [[ 1]]]")


def test_a_write_during_migrate_is_not_lost(start_node):
    node = start_node()
    node.call("SET", "k", "old")
    mover, writer = node.client().connection, node.client().connection
    with socket.create_server(("127.0.0.1", free_port())) as target:
        target.settimeout(TIMEOUT)
        command = "MIGRATE", *target.getsockname(), "k", 0
        mover.send_command(*command, int(TIMEOUT * 1000))
        with target.accept()[0] as peer:
            assert b"SELECT" in peer.recv(999)
            peer.sendall(b"+OK\r\n")
            assert b"old" in peer.recv(999)
            writer.send_command("SET", "k", "new")
            assert node.call("SET", "other", 1)
            peer.sendall(b"+OK\r\n")
            assert mover.read_response() == writer.read_response() == "OK"
        with pytest.raises(redis.ResponseError, match="IOERR"):
            node.call(*command, 20)  # the target stays silent
    assert node.call("GET", "k") == "new"


@pytest.mark.ci
def test_cluster_port_shows_zones_slots_and_all_keys(make_ring):
    ring = make_ring(4)
    ports = [free_port() for _ in ring]
    for number, node in enumerate(ring):
        node.options = [*node.options, "--cluster-client-port", ports[number],
                        "--availability-zone", f"zone{number}"]
    ring.start()
    keys = {f"k{number}" for number in range(50)}
    ring[0].client().mset(dict.fromkeys(keys, 1))
    assert ring[1].info("server")["availability_zone"] == "zone1"
    assert pairs(ring[1].call("HELLO"))["availability_zone"] == "zone1"
    client = redis.Redis("127.0.0.1", ports[0], decode_responses=True)
    ring[0].clients.append(client)
    run = client.execute_command
    wait_for(lambda: show(run("CLUSTER", "SHARDS")).count("zone zone") == 4)
    slot = run("CLUSTER", "KEYSLOT", "k1")
    for options, expected in ((), keys), (("SLOT", slot), {"k1"}):
        cursor, found = None, set()
        while cursor != "0":
            cursor, page = run("CLUSTERSCAN", cursor or 0, *options)
            found.update(page)
        assert found == expected
    wait_for(lambda: run("DBSIZE") == sum(row[1][1] for row in run(
        "CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 16383)) > 0)


def test_lrm_does_not_count_reads(start_node):
    client = start_node("--maxmemory-policy", "allkeys-lrm").client()
    client.set("k", "v")
    for _ in range(5):
        client.get("k")
    client.config_set("maxmemory-policy", "allkeys-lfu")
    unread = client.object("freq", "k")
    for _ in range(5):
        client.get("k")
    assert client.object("freq", "k") > unread


@pytest.mark.ci
@pytest.mark.parametrize("policy", [
    "allkeys-lrm", pytest.param("volatile-lrm", marks=pytest.mark.full)])
def test_lrm_evicts_keys_that_are_only_read(start_node, policy):
    node = start_node("--maxmemory", "32mb", "--maxmemory-policy", policy)
    client = node.client()
    read, written, lasting = ([f"{kind}:{i}" for i in range(10)]
                              for kind in ("read", "written", "lasting"))
    for key in read + written + lasting:
        client.set(key, "x" * 9000, ex=None if key in lasting else 9999)
    for batch in range(100):
        pipe = client.pipeline(transaction=False)
        for i in range(80):
            pipe.set(f"filler:{batch}:{i}", os.urandom(9000), ex=9999)
        for key in read:
            pipe.strlen(key)
        for key in written:
            pipe.expire(key, 9999)
        pipe.execute()
    assert client.exists(*read) < 5 and client.exists(*written) == 10
    assert (client.exists(*lasting) == 10) == (policy == "volatile-lrm")


@pytest.mark.ci
def test_a_cancelled_save_leaves_no_snapshot(start_node):
    node = start_node()
    client = connect(node)
    client.execute_command("SET", "k", "v")

    def saves():
        wait_for(lambda: not node.info()["rdb_bgsave_in_progress"])
        return node.info()["rdb_saves"]

    pipe = client.pipeline()
    pipe.execute_command("BGSAVE").execute_command("BGSAVE", "CANCEL")
    assert pipe.execute()[1] == b"Background saving cancelled"
    assert saves() == 0 and not (node.dir / "snapshot").exists()
    assert node.info()["rdb_last_bgsave_status"] == "ok"
    # Whichever stage the save has reached, the reply is true.
    for step in itertools.count(1):
        client.execute_command("BGSAVE")
        time.sleep(0.06 * step)
        try:
            client.execute_command("BGSAVE", "CANCEL")
        except redis.ResponseError:
            break
        assert saves() == 0
    assert saves() == 1 and (node.dir / "snapshot").exists()


@pytest.mark.full
@pytest.mark.parametrize("server", PEERS)
def test_against_a_newer_server(start_redis, start_node, server):
    peer = start_redis(program=server)
    table = (TOP / "redis-compat/commands.tsv").read_text().splitlines()
    listed = {line.split("\t")[0] for line in table}
    assert {name.decode().lower()
            for name in peer.call("COMMAND", "LIST")} <= listed
    families = (["redis8-strings", "redis8-streams"] if peer.has("xnack") else
                ["valkey9"] if peer.has("clusterscan") else [])
    if peer.has("xnack"):
        client = connect(start_node())
        check([client], DIALOGUE)
        assert migrate(client, peer, "KEYS", "s", "i") == b"OK"
        check_stream_state([connect(peer)])
        for key in "si":
            client.execute_command("RESTORE", key, 0, peer.call("DUMP", key))
        check_stream_state([client])
    for family in families:
        for ring in [], ["--ring", "5", "--spread"]:
            subprocess.run(
                [TOP / "redis-compat/run-differ", "--quiet", "--count", "8000",
                 "--family", family, *ring], check=True,
                env={**os.environ, "KULA_REFERENCE": server,
                     "KULA_SERVER": str(SERVER),
                     "KULA_PORTS": str(free_port(8))})
