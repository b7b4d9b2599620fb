"""Transactions across owners, and pinned databases."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import pairs, wait_for

ACCOUNTS = [f"account:{number}" for number in range(8)]
TRANSFER = """
    redis.call('decrby', KEYS[1], ARGV[2])
    redis.call('incrby', ARGV[1], ARGV[2])"""
ENDLESS = "redis.call('set', KEYS[1], 'lost') while true do end"


def crossings(ring):
    return sum(node.info()["cross_transactions"] for node in ring)


def transfer(client, kind, source, target, amount):
    def check_and_set(pipe):
        before = [int(pipe.get(key) or 0) for key in (source, target)]
        pipe.multi()
        pipe.mset({source: before[0] - amount, target: before[1] + amount})

    if kind == 0:
        pipe = client.pipeline()
        pipe.decrby(source, amount).incrby(target, amount).execute()
    elif kind == 1:
        client.transaction(check_and_set, source, target)
    else:
        client.eval(TRANSFER, 1, source, target, amount)


def run_transfers(node, count):
    client, dice = node.client(), random.Random(node.port)
    for number in range(count):
        transfer(client, number % 3, *dice.sample(ACCOUNTS, 2), number)
        balances, = client.pipeline().mget(ACCOUNTS).execute()
        assert sum(int(balance or 0) for balance in balances) == 0


def check_commands_on_any_keys(client, name):
    first, second, third = (f"{name}:{number}" for number in range(3))
    assert client.msetnx({first: "ab", second: "b"})
    assert not client.msetnx({third: "c", second: "c"})
    assert client.bitop("OR", third, first, second) == 2
    assert client.rename(third, first)
    assert client.mget(first, second, third) == ["cb", "b", None]
    client.delete(first, second)
    client.rpush(first, 3, 1, 2)
    assert client.brpoplpush(first, second) == "2"
    client.mset({f"{name}:weight:1": 9, f"{name}:weight:3": 5})
    assert client.sort(first, by=f"{name}:weight:*", store=third) == 2
    assert client.lmpop(2, name, third, direction="LEFT", count=5) == [
        third, ["3", "1"]]


def write_and_read_all(node, rounds):
    client = node.client()
    for number in range(rounds):
        if number % 5 == 4:
            assert client.delete(*ACCOUNTS) in (0, len(ACCOUNTS))
        else:
            client.mset(dict.fromkeys(ACCOUNTS, f"{node.port}:{number}"))
        assert len(set(client.mget(ACCOUNTS))) == 1
        assert client.exists(*ACCOUNTS) in (0, len(ACCOUNTS))


@pytest.mark.full
@pytest.mark.parametrize("count", [3, 5])
def test_multi_key_isolation(start_ring, count):
    ring = start_ring(count, "--multi-key-isolation", "yes")
    with ThreadPoolExecutor(count) as pool:
        list(pool.map(write_and_read_all, ring, [40] * count))
    with pytest.raises(redis.ResponseError, match="wrong number"):
        ring[0].client().execute_command("MSET", *ACCOUNTS[:7])
    pipe = ring[0].client().pipeline(transaction=False)
    pipe.mset(dict.fromkeys(ACCOUNTS, 1)).incr(ACCOUNTS[0]).mget(ACCOUNTS[:3])
    assert pipe.execute() == [True, 2, ["2", "1", "1"]]


@pytest.mark.ci
def test_five_nodes_act_as_one(start_ring):
    ring = start_ring(5)
    with ThreadPoolExecutor(len(ring)) as pool:
        list(pool.map(run_transfers, ring, [30] * len(ring)))
    for number, node in enumerate(ring):
        check_commands_on_any_keys(node.client(), f"key{number}")
    assert crossings(ring) > 0

    assert ring[0].ctl("config", "set", "pinned-databases", 1).returncode == 0
    before = crossings(ring)
    for node in ring:
        assert node.client().config_get("pinned-databases") == {
            "pinned-databases": "1"}
        client = node.client(db=1)
        for kind in range(3):
            transfer(client, kind, *ACCOUNTS[kind:kind + 2], 1)
    assert crossings(ring) == before
    assert client.mget(ACCOUNTS[:4]) == ["-5", "0", "0", "5"]
    assert sorted(client.scan_iter()) == ACCOUNTS[:4]
    for value in ("0 1", "none"):
        assert client.config_set("pinned-databases", value)
        assert client.mget(ACCOUNTS[:4]) == ["-5", "0", "0", "5"]


def test_keys_whose_common_owner_is_down(start_ring):
    ring = start_ring(5)
    client = ring[0].client()
    lost = pairs(ring[4].call("KULA.STATUS"))["number"]

    def owners(key):
        return set(pairs(ring[0].call("KULA.RING", "KEY", key))["owners"])

    # Two keys with that node as their only common owner, and two with another.
    found = {}
    for number in range(10000):
        keys = f"a:{number}", f"b:{number * number}"
        common = owners(keys[0]) & owners(keys[1])
        if lost in common and len(common) < 3:
            found[len(common)] = keys
        if len(found) == 2:
            break
    for first, second in found[1], found[2]:
        client.sadd(first, "both", "first")
        client.sadd(second, "both")
    ring[4].kill()
    wait_for(lambda: all(pairs(ring[i].call("KULA.STATUS"))["copies_least"] < 3
                         for i in range(4)), "a missing owner")
    for first, second in found.values():
        assert client.sinter(first, second) == {"both"}
        assert client.sunionstore(second, first) == 2


def test_an_endless_script_blocks_only_its_keys(start_node):
    node = start_node("--io-threads", "1", "--busy-reply-threshold", "50")
    node.call("SET", "held", "kept")

    def is_busy():
        try:
            return node.call("GET", "held") != "kept"
        except redis.ResponseError as error:
            return str(error).startswith("BUSY")

    with ThreadPoolExecutor(1) as pool:
        script = pool.submit(node.call, "EVAL", ENDLESS, 1, "held")
        wait_for(is_busy)
        assert node.call("INCR", "other") == 1
        client = node.client(single_connection_client=True)
        client.execute_command("MULTI")
        with pytest.raises(redis.ResponseError, match="inside MULTI"):
            client.execute_command("WATCH", "held")
        node.call("SCRIPT", "KILL")
        assert "killed" in str(script.exception())
    assert node.call("GET", "held") == "kept"


def test_a_single_node_keeps_the_pinning_of_its_log(make_node):
    node = make_node("--appendonly", "yes").start()
    node.client().mset(dict.fromkeys(ACCOUNTS, 1))
    node.call("CONFIG", "SET", "pinned-databases", "0")
    node.restart()
    assert node.client().mget(ACCOUNTS) == ["1"] * len(ACCOUNTS)
    assert node.client().config_get("pinned-databases") == {
        "pinned-databases": "0"}


@pytest.mark.full
def test_a_pinned_database_survives_restarts_and_growth(start_ring):
    ring = start_ring(3, "--appendonly", "yes")
    ring[0].call("CONFIG", "SET", "pinned-databases", "0")
    ring[1].client().mset(dict.fromkeys(ACCOUNTS, 1))
    ring[2].kill()
    with pytest.raises(redis.ResponseError, match="must be up|is not up"):
        ring[0].call("CONFIG", "SET", "pinned-databases", "0 1")
    for node in ring[:2]:
        node.stop()
    ring.add(2)
    ring.start()
    for node in ring:
        assert node.client().pipeline().mget(ACCOUNTS).execute() == [["1"] * 8]
    assert crossings(ring) == 0


@pytest.mark.full
def test_a_script_that_keeps_using_new_keys_does_not_start_again(start_ring):
    ring = start_ring(3, "--script-time-limit", "1300")
    with pytest.raises(redis.ResponseError, match="script-time-limit"):
        ring[0].call("EVAL", """
            for i = 1, 100000 do redis.call('del', KEYS[1] .. i) end
            while true do end""", 1, "{tag}")
    assert crossings(ring) == 0


@pytest.mark.full
def test_commands_with_many_keys_start_no_dry_run(start_ring):
    ring = start_ring(5)
    assert ring[0].call("EVAL", """
        for i = 1, #ARGV, 500 do
            redis.call('del', unpack(ARGV, i, i + 499))
        end
        return #ARGV""", 0, *range(2000)) == 2000
    assert crossings(ring) == 1
    assert sum(node.info()["transaction_restarts"] for node in ring) == 0
