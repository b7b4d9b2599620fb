"""Lua scripts and functions on real servers."""

import concurrent.futures
import hashlib
import shutil

import pytest
import redis

from harness import pairs, wait_for

ENDLESS = "redis.call('SET', KEYS[1], 'lost') while true do end"
TRANSFER = """
local from, to = redis.call('GET', KEYS[1]), ARGV[1]
redis.call('DECRBY', from, 1)
return redis.call('INCRBY', to, 1)
"""


def library(result):
    return ("#!lua name=lib\n"
            f"redis.register_function('f', function(keys) {result} end)")


def functions(node):
    return node.info("memory")["number_of_functions"]


@pytest.fixture
def background():
    pool = concurrent.futures.ThreadPoolExecutor(8)
    yield pool.submit
    pool.shutdown(wait=False)


def wait_until_busy(nodes):
    wait_for(lambda: any(node.info("stats")["busy_scripts"] for node in nodes),
             "a busy script")


@pytest.mark.sanitize
def test_limits_and_kill_undo_a_script(start_node, background):
    node = start_node("--io-threads", 1, "--script-max-memory", "4mb",
                      "--busy-reply-threshold", 50)
    client = node.client()
    client.set("key", "kept")
    with pytest.raises(redis.ResponseError, match="script-max-memory"):
        client.eval("redis.call('DEL', 'key') return ('a'):rep(1e7)", 0)

    running = background(node.call, "EVAL", ENDLESS, 1, "key")
    wait_until_busy([node])
    assert client.incr("other") == 1
    with pytest.raises(redis.ResponseError, match="NOTBUSY"):
        client.execute_command("FUNCTION KILL")
    assert client.script_kill()
    with pytest.raises(redis.ResponseError, match="killed by user"):
        running.result()
    assert "Slow script detected" in node.log()

    client.config_set("script-time-limit", 50)
    for endless in (ENDLESS, "return ('a'):rep(99):find(('a*'):rep(30)..'b')"):
        with pytest.raises(redis.ResponseError, match="script-time-limit"):
            client.eval(endless, 1, "key")
    assert client.get("key") == "kept"
    slow = node.client(decode_responses=False).slowlog_get()
    assert any(ENDLESS.encode() in entry["command"] for entry in slow)


def test_flags_decide_what_runs_at_maxmemory(start_node):
    client = start_node().client()
    client.mset({"a": 1, "b": 1})
    client.config_set("maxmemory", 1)
    write = "return redis.call('SET', 'c', 1)"
    for refused in (write, "#!lua\nreturn redis.call('DEL', 'a')"):
        with pytest.raises(redis.ResponseError, match="OOM"):
            client.eval(refused, 0)
    assert client.eval("return redis.call('GET', 'a')", 0) == "1"
    assert client.eval("return redis.call('DEL', 'a')", 0) == 1
    assert client.eval(
        "#!lua flags=allow-oom\nreturn redis.call('INCR', 'b')", 0) == 2


def test_commands_that_lock_a_slot_are_refused(start_node):
    node = start_node()
    for command in ("KULA.LOCAL", "KULA.VERSION", "KULA.RING KEY"):
        with pytest.raises(redis.ResponseError, match="not allowed"):
            node.call("EVAL", "return redis.call(unpack(ARGV))", 1, "key",
                      *command.split(), "key")


def test_a_script_reads_info_while_an_owner_is_down(start_ring):
    """INFO then locks every slot, so the script must hold none."""
    ring = start_ring(3)
    ring[2].kill()
    wait_for(lambda: all(pairs(ring[i].call("KULA.STATUS"))["copies_least"] < 3
                         for i in (0, 1)), "a missing owner")
    script = ("redis.call('INCR', KEYS[1]) "
              "return redis.call('INFO', 'ring')")
    assert "ring_partial_slots" in ring[0].call("EVAL", script, 1, "key")
    assert ring[1].call("GET", "key") == "1"


def test_functions_survive_a_crash_and_are_in_the_snapshot(make_node):
    node = make_node("--appendonly", "yes").start()
    node.call("FUNCTION", "LOAD", library("return 'saved'"))
    node.call("SAVE")
    node.call("SAVE")
    node.call("FUNCTION", "LOAD", "REPLACE", library("return 'later'"))
    node.kill()
    assert node.start().call("FCALL", "f", 0) == "later"

    node.stop()
    shutil.rmtree(node.dir / "appendonlydir")
    shutil.copytree(node.dir / "snapshot", node.dir / "appendonlydir")
    assert node.start().call("FCALL", "f", 0) == "saved"
    node.call("FUNCTION", "DELETE", "lib")
    assert functions(node.restart()) == 0

    node.stop()
    catalog = node.dir / "kula.catalog"
    catalog.write_bytes(catalog.read_bytes()[:-1])
    assert node.start(wait=False).process.wait() != 0
    assert "kula.catalog is damaged" in node.log()


@pytest.mark.ci
def test_scripts_on_five_nodes(start_ring, background):
    ring = start_ring(5)
    clients = [node.client() for node in ring]
    accounts = [f"account:{i}" for i in range(10)]
    sha = clients[0].script_load(TRANSFER)
    for account in accounts:
        clients[1].mset({account: 100, f"name:{account}": account})

    def transfer(client, offset):
        for i, account in enumerate(accounts):
            client.evalsha(sha, 1, f"name:{account}",
                           accounts[(i + offset) % len(accounts)])

    # The accounts are not declared, and belong to different nodes.
    transfers = [background(transfer, client, offset + 1)
                 for offset, client in enumerate(clients)]
    total = ("local sum = 0 for _, key in ipairs(ARGV) do "
             "sum = sum + redis.call('GET', key) end return sum")
    while not all(done.done() for done in transfers):
        assert ring[2].call("EVAL_RO", total, 0, *accounts) == 1000
    assert [done.result() for done in transfers] == [None] * 5

    # A script without keys waits for those before it in a pipeline.
    pipeline = clients[3].pipeline(transaction=False)
    for i in range(20):
        pipeline.eval("return redis.call('SET', KEYS[1], 1)", 1, f"new:{i}")
        pipeline.eval("return #redis.call('KEYS', 'new:*')", 0)
    assert pipeline.execute()[1::2] == list(range(1, 21))

    # A restarted node has no scripts, and fetches this one inside EXEC.
    ring[4].restart()
    ring.wait_healthy()
    pipeline = ring[4].client().pipeline()
    pipeline.set("name", accounts[0]).evalsha(sha, 1, "name", accounts[1])
    pipeline.mget(accounts[:2])
    assert pipeline.execute() == [True, 101, ["99", "101"]]

    clients[0].function_load(library(ENDLESS.replace("KEYS", "keys")))
    assert [functions(node) for node in ring] == [1] * 5
    for kind, command in (("SCRIPT", ("EVAL", ENDLESS)),
                          ("FUNCTION", ("FCALL", "f"))):
        running = background(ring[0].call, *command, 1, accounts[0])
        wait_until_busy(ring)
        assert all(node.call("PING") for node in ring)
        # After a second, the script starts again as a transaction.
        assert wait_for(lambda: ring[3].call(kind, "KILL")) == "OK"
        with pytest.raises(redis.ResponseError, match="killed by user"):
            running.result()
        assert clients[1].get(accounts[0]) == "99"

    assert sha == hashlib.sha1(TRANSFER.encode()).hexdigest()
    clients[2].script_flush()
    assert not any(node.call("SCRIPT EXISTS", sha)[0] for node in ring)


@pytest.mark.full
def test_an_endless_script_leaves_its_node_healthy(start_ring, background):
    ring = start_ring(5, "--io-threads", 1, "--node-timeout-ms", 2000,
                      "--busy-reply-threshold", 8000)
    ring[0].call("SET", "key", "kept")
    running = background(ring[0].call, "EVAL", ENDLESS, 1, "key")
    wait_for(lambda: any("Slow script" in node.log() for node in ring))
    ring.wait_healthy()
    assert not any("DOWN" in node.log() for node in ring)
    ring[1].call("SCRIPT KILL")
    with pytest.raises(redis.ResponseError, match="killed by user"):
        running.result()
    assert ring[2].call("GET", "key") == "kept"
