"""JSON documents and Bloom filters with the log, rings, backups and limits."""

import json
import random
import shutil

import pytest
import redis

from harness import lasting_ring, wait_for
from redis_peer import connect
from test_applications import application, require
from test_disk_tier import TIER, push_out

ITEMS = [f"item:{i}" for i in range(500)]


@pytest.fixture(scope="module")
def five(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("documents"), 5,
                      "--appendonly", "yes") as ring:
        yield ring.start()


def document(members):
    return {f"m{i}": {"n": i, "tags": ["x" * 70]} for i in range(members)}


def fill(node):
    client = node.client()
    client.json().set("doc", "$", document(600))
    client.json().arrinsert("doc", "$.m300.tags", 0, 2**64 - 1, 0.1)
    client.json().delete("doc", "$.m17")
    client.bf().madd("filter", *ITEMS)
    client.expireat("doc", 2**33)
    return contents(node)


def contents(node):
    client = node.client(decode_responses=False)
    return [client.execute_command(command, key) for key in ("doc", "filter")
            for command in ("DUMP", "EXPIRETIME")]


def test_redis_py_on_five_nodes(five):
    a, b, c = (five[i].client().json() for i in range(3))
    assert a.set("one", "$", {"n": 1, "l": [1], "s": "é", "b": True})
    assert b.set("two", ".", {"n": 5}, nx=True)
    assert c.mget(["one", "two", "none"], "$.n") == [[1], [5], None]
    assert a.numincrby("one", "$.n", 2) == [3]
    assert b.arrappend("one", ".l", 2, 3) == 3
    assert c.arrinsert("one", "$.l", 0, {"k": None}) == [4]
    assert a.arrindex("one", ".l", 2) == 2
    assert b.arrpop("one", ".l") == 3
    assert c.arrtrim("one", ".l", 0, 1) == a.arrlen("one", ".l") == 2
    assert b.strappend("one", "!", ".s") == c.strlen("one", ".s") == 3
    assert a.toggle("one", ".b") is False
    assert b.objkeys("one") == list("nlsb") and c.objlen("one") == 4
    assert a.type("one", "$.*") == ["integer", "array", "string", "boolean"]
    assert b.resp("two") == ["{", "n", 5] and c.debug("MEMORY", "two") > 0
    assert a.clear("one", "$.n") == b.forget("one", "$.b") == 1
    assert c.get("one") == {"n": 0, "l": [{"k": None}, 1], "s": "é!"}
    x, y = (five[i].client(decode_responses=False).bf() for i in (3, 4))
    assert x.create("seen", 0.001, 2, expansion=4) and y.add("seen", "a")
    assert x.madd("seen", "a", "b") == [0, 1]
    assert y.insert("seen", ["c"], noCreate=True) == [1]
    assert x.exists("seen", "c") and y.info("seen").filterNum == 2
    at, chunk = x.scandump("seen", 0)
    while at:
        y.loadchunk("twin", at, chunk)
        at, chunk = x.scandump("seen", at)
    assert x.mexists("twin", "a", "c", "d") == [1, 1, 0]


@pytest.mark.full
def test_node_redis_on_five_nodes(five):
    require("npm")
    with application("documents.js", five, 1):
        pass


def test_transactions_scripts_and_copies_across_sets(five):
    client = five[0].client()
    keys = [f"many:{i}" for i in range(6)]
    client.execute_command(
        "JSON.MSET", *(word for key in keys for word in (key, "$", "[0]")))
    with pytest.raises(redis.ResponseError, match="out of range"):
        client.execute_command("JSON.MSET", *(
            word for key in keys for word in (key, "$[0]", 9)),
            keys[0], "$[5]", 9)
    pipe = client.pipeline()
    for key in keys:
        pipe.execute_command("JSON.ARRAPPEND", key, "$", 1)
        pipe.execute_command("BF.ADD", key + ":filter", "item")
    pipe.execute()
    client.eval("for _, key in ipairs(KEYS) do "
                "redis.call('JSON.NUMINCRBY', key, '$[1]', 1) end", 6, *keys)
    for key in keys:
        assert client.copy(key, key + ":copy")
        assert client.rename(key + ":filter", key + ":renamed")
        assert five[1].client().json().get(key + ":copy") == [0, 2]
        assert five[2].call("BF.EXISTS", key + ":renamed", "item") == 1


def test_a_change_logs_the_same_in_any_document(five):
    client, logged = five[0].client(), []

    def log_bytes():
        client.execute_command("WAIT", 2, 0)
        return sum(node.info("persistence")["aof_current_size"]
                   for node in five)

    for members in 10, 10000:
        client.json().set("sized", "$", document(members))
        client.json().set("sized", "$.m5.n", 0)
        before = log_bytes()
        for i in range(100):
            client.json().set("sized", "$.m5.n", i)
            client.json().arrinsert("sized", "$.m5.tags", 1, [i])
        logged.append(log_bytes() - before)
    assert 0 < logged[1] < 1.5 * logged[0]
    client.bf().create("large", 0.01, 10**7)
    before = log_bytes()
    for item in ITEMS[:100]:
        client.bf().add("large", item)
    assert log_bytes() - before < 100 * 3 * 500


def test_random_changes_match_a_model_after_a_crash(start_node):
    node = start_node("--appendonly", "yes")
    client, dice, model = node.client().json(), random.Random(1), document(60)

    def value():
        return dice.choice([1, "s" * 300, [[], [2]], document(20), {}])

    client.set("doc", "$", model)
    for _ in range(600):
        parent, path = model, "$"
        while parent and dice.random() < 0.6:
            key = dice.choice(list(parent) if isinstance(parent, dict)
                              else range(len(parent)))
            if not isinstance(parent[key], (dict, list)):
                break
            parent, path = parent[key], f"{path}[{key!r}]"
        if isinstance(parent, list):
            at, new = dice.randint(0, len(parent)), value()
            parent.insert(at, new)
            assert client.arrinsert("doc", path, at, new) == [len(parent)]
        elif dice.random() < 0.3:
            key = f"m{dice.randrange(80)}"
            assert client.delete("doc", f"{path}.{key}") == (key in parent)
            parent.pop(key, None)
        else:
            key = f"m{dice.randrange(80)}"
            parent[key] = value()
            assert client.set("doc", f"{path}.{key}", parent[key])
    node.call("WAITAOF", 1, 0, 0)
    node.kill()
    assert json.dumps(node.start().client().json().get("doc")) \
        == json.dumps(model)


@pytest.mark.full
def test_failover_and_repair_lose_no_item(start_ring):
    ring = start_ring(3)
    expected = fill(ring[0])
    for index in range(3):
        ring[index].kill()
        other = ring[index - 1]
        assert all(other.call("BF.MEXISTS", "filter", *ITEMS))
        assert contents(other) == expected
        other.call("BF.ADD", "filter", f"late:{index}")
        other.call("JSON.SET", "doc", "$.m1.n", index)
        expected = contents(other)
        ring[index].start()
        ring.wait_healthy()


@pytest.mark.full
def test_a_fork_delivers_whole_values(start_ring):
    ring = start_ring(3, "--conditional-writes", "available", relay=True)
    fill(ring[0])
    # A write just after the cut is UNCERTAIN. A plain client's connection
    # would then be closed, and lose its quorum.
    alone = ring[0].tool()
    alone.execute_command("KULA.QUORUM", "R", 1, "W", 1)
    wait_for(lambda: alone.execute_command("BF.CARD", "filter") > 400)
    ring.partition([ring[0]])
    wait_for(lambda: ring[0].ctl("status").returncode != 0)
    wait_for(lambda: alone.execute_command("JSON.SET", "doc", "$.fork", 1))
    wait_for(lambda: alone.execute_command("BF.MADD", "filter", "fork"))
    ring.heal()
    ring.wait_healthy()
    wait_for(lambda: ring[1].call("JSON.GET", "doc", "$.fork") == "[1]")
    wait_for(lambda: all(ring[2].call("BF.MEXISTS", "filter", "fork", *ITEMS)))


@pytest.mark.ci
def test_disk_tier_snapshots_and_rdb_files(start_node, make_node, tmp_path):
    node = start_node(*TIER)
    expected = fill(node)
    push_out([node])
    assert contents(node) == expected
    node.call("SAVE")
    restored = make_node("--appendonly", "yes")
    shutil.copytree(node.dir / "snapshot", restored.dir / "appendonlydir")
    assert contents(restored.start()) == expected
    loaded = make_node()
    assert node.ctl("export", loaded.dir / "dump.rdb").returncode == 0
    assert contents(loaded.start()) == expected
    restored.call("FLUSHALL")
    assert restored.ctl("import", loaded.dir / "dump.rdb.old").returncode == 0
    assert contents(restored) == expected
    source = f"redis://{node.host}:{node.port}"
    assert restored.ctl("compare", source).returncode == 0
    restored.call("JSON.SET", "doc", "$.m5.n", 6)
    assert restored.ctl("compare", source).returncode == 1
    partial = node.ctl("export", "--valkey", tmp_path / "valkey.rdb")
    assert partial.returncode == 1 and 'key "filter"' in partial.stderr


@pytest.mark.ci
def test_events_categories_expiry_and_eviction(start_node):
    node = start_node("--maxmemory", "32mb", "--maxmemory-policy",
                      "allkeys-lru", "--notify-keyspace-events", "Ed")
    client, events = node.client(), node.client().pubsub()
    events.psubscribe("__keyevent*")
    events.parse_response()
    fill(node)
    assert [events.parse_response()[2].split(":")[1] for _ in range(4)] == [
        "json.set", "json.arrinsert", "json.del", "bloom.add"]
    client.execute_command("ACL", "SETUSER", "u", "~*", "+@json", "-@write")
    for command, is_allowed in (("JSON.GET", True), ("JSON.DEL", False),
                                ("BF.CARD", False)):
        assert is_allowed == (client.execute_command(
            "ACL", "DRYRUN", "u", command, "doc") == "OK")
    assert 50000 < client.memory_usage("doc") < 120000
    client.pexpire("filter", 1)
    wait_for(lambda: client.execute_command("BF.CARD", "filter") == 0)
    for i in range(100):
        client.json().set(f"big:{i}", "$", ["x" * 500000])
    assert node.info("stats")["evicted_keys"] > 20


def test_excessive_input_is_refused(start_node):
    node = start_node("--maxmemory", "48mb")
    client = node.client()
    client.json().set("doc", "$", {"a": [0] * 2000, "deep": [[[[[[1]]]]]]})
    before = node.call("JSON.GET", "doc")
    for error, command, *arguments in [
            ("levels", "SET", "$.a", "[" * 10**6),
            ("levels", "SET", "$.deep[0]", "[" * 127 + "]" * 127),
            ("maxmemory", "SET", "$.a", "[" + "{}," * 10**6 + "0]"),
            ("maxmemory", "SET", "$.a[*]", json.dumps("x" * 100000)),
            ("invalid JSON", "MERGE", "$", '{"a":[1,'),
            ("invalid path", "DEL", "$" + ".a" * 10**5),
            ("invalid path", "DEL", "$" + "[?(@" * 1000),
            ("too much work", "DEL", "$.a[?($.a[?($.a[?(@==1)])])]"),
            ("too long", "GET", "INDENT", "x" * 100000)]:
        with pytest.raises(redis.ResponseError, match=error):
            node.call("JSON." + command, "doc", *arguments)
        assert node.call("JSON.GET", "doc") == before


def test_a_path_adds_no_name_that_restore_would_refuse(start_node):
    client = start_node().client(decode_responses=False)
    client.execute_command("JSON.SET", "doc", "$", "{}")
    for path in b"$.\xff", rb'$["a\u0000"]', b'$["\0"]':
        for command in "JSON.SET", "JSON.MERGE", "JSON.MSET":
            with pytest.raises(redis.ResponseError, match="member name"):
                client.execute_command(command, "doc", path, 1)
    for path in "$.é", '$[""]':
        assert client.execute_command("JSON.SET", "doc", path, 1)
    client.restore("copy", 0, client.dump("doc"))
    assert client.json().get("copy") == {"é": 1, "": 1}


def test_scan_selects_both_types(five):
    client = five[0].client(db=9)
    client.json().set("doc", "$", 1)
    client.bf().add("filter", 1)
    for key in "doc", "filter":
        for name in client.type(key), client.type(key).lower():
            assert list(client.scan_iter(_type=name, count=1000)) == [key]


STEPS = [".a", ".b", ".*", "[0]", "[-1]", "..a", "..*", "[?(@.a)]", "[0,0,1]"]
# J and B stand for keys, P for a path, V for a value and I for an item.
RANDOM_COMMANDS = """JSON.SET J $ V, JSON.SET J P V, JSON.MERGE J P V,
    JSON.MSET J P V J P V, JSON.DEL J P, JSON.CLEAR J P, JSON.TOGGLE J P,
    JSON.ARRAPPEND J P V, JSON.ARRINSERT J P 1 V V, JSON.ARRPOP J P 0,
    JSON.ARRTRIM J P 1 3, JSON.NUMINCRBY J P 9223372036854775808,
    JSON.STRAPPEND J P "z", JSON.MGET J J P, COPY J J REPLACE, RENAME B B,
    BF.ADD B I, BF.MADD B I I I I, BF.RESERVE B 0.01 3""".split(",")


def random_value(dice, depth=0):
    if depth > 2 or dice.random() < 0.3:
        return dice.choice([1, 2.5, True, None, "s", "y" * 5000])
    values = [random_value(dice, depth + 1) for _ in range(dice.randrange(4))]
    return dice.choice([values, dict(zip("abc", values))])


def random_command(dice):
    words = {"J": lambda: f"j{dice.randrange(6)}",
             "B": lambda: f"b{dice.randrange(3)}",
             "P": lambda: "$" + "".join(dice.sample(STEPS, dice.randrange(3))),
             "V": lambda: json.dumps(random_value(dice)), "I": dice.random}
    return [words[word]() if word in words else word
            for word in dice.choice(RANDOM_COMMANDS).split()]


@pytest.mark.full
def test_every_copy_matches_a_single_node(start_ring, start_node):
    ring, dice = start_ring(5, "--appendonly", "yes"), random.Random(1)
    single, clients = connect(start_node()), [connect(node) for node in ring]

    def replies(client, commands):
        pipe = client.pipeline(transaction=len(commands) > 1)
        for command in commands:
            pipe.execute_command(*command)
        return repr(pipe.execute(raise_on_error=False))

    def dumps(client):
        return {key: client.execute_command("DUMP", key)
                for key in client.execute_command("KEYS", "*")}

    for _ in range(1500):
        commands = [random_command(dice) for _ in range(dice.choice([1, 4]))]
        assert replies(dice.choice(clients), commands) \
            == replies(single, commands), commands
    expected = dumps(single)
    assert len(expected) > 5
    for node in ring:
        assert dumps(connect(node)) == expected
        node.restart()
        ring.wait_healthy()
    assert dumps(connect(ring[0])) == expected
