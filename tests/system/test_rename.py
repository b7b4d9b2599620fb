"""RENAME, COPY and MOVE of large collections."""

import pytest

from harness import wait_for
from releases import LATEST, old_server

MEMBERS = [f"{i:500}" for i in range(2000)]
KEYS = [(0, "{t}a"), (0, "{t}b"), (0, "{t}c"), (1, "{t}a")]


def sent(ring):
    print("{}", file=ring.relay.stdin, flush=True)
    return int(ring.relay.stdout.readline())


def sizes(node):
    result = []
    for db, key in KEYS:
        client = node.client(db=db)
        client.execute_command("KULA.QUORUM", "R", 1)
        result.append(client.scard(key))
    return result


CASES = [
    ("RENAME {t}a {t}b", [0, 2000, 0, 0]),
    ("MOVE {t}a 1", [0, 1000, 0, 2000]),
    ("COPY {t}a {t}c; SADD {t}a x; SADD {t}c y z", [2001, 1000, 2002, 0]),
    ("SADD {t}a x; SADD {t}b x; RENAME {t}a {t}c; RENAME {t}b {t}a;"
     "SADD {t}c y; RENAME {t}c {t}b; EXPIRE {t}b 999", [1001, 2002, 0, 0]),
    ("RENAME {t}a {t}c; DEL {t}c; SADD {t}a x", [1, 1000, 0, 0]),
    ("RENAME {t}a {t}c; MSET 1 1 2 2 3 3 4 4", [0, 1000, 2000, 0]),
]


def check(ring, commands, expected):
    client = ring[0].client()
    client.delete("{t}a", "{t}b", "{t}c")
    ring[0].client(db=1).delete("{t}a")
    client.sadd("{t}a", *MEMBERS)
    client.sadd("{t}b", *MEMBERS[:1000])
    assert client.wait(2, 0) == 2
    before, pipe = sent(ring), client.pipeline()
    for command in commands.split(";"):
        pipe.execute_command(*command.split())
    pipe.execute()
    for node in ring:
        wait_for(lambda: sizes(node) == expected)
        assert "did not apply" not in node.log()
    assert sent(ring) - before < 500_000, commands


def test_only_names_travel(start_ring):
    ring = start_ring(4, relay=True)
    for commands, expected in CASES:
        check(ring, commands, expected)


def fill(client, key, kind):
    """Write about 1.5 MB."""
    pipe = client.pipeline(transaction=False)
    for i in range(750):
        text = f"{i:2000}"
        pipe.execute_command(kind, key, *{
            "SADD": [text], "RPUSH": [text], "HSET": [i, text],
            "ZADD": [i % 7, text], "XADD": ["*", "f", text]}[kind])
    pipe.execute()


# Each turns the key `?a` into `?b`.
LARGE_CASES = [
    ("SADD", "RENAME ?a ?b"),
    ("HSET", "MULTI; RENAME ?a ?b; EXPIRE ?b 999; EXEC"),
    ("ZADD", "MULTI; EXPIRE ?a 999; RENAMENX ?a ?b; EXEC"),
    ("RPUSH", "COPY ?a ?c; MULTI; RENAME ?a ?b; RENAME ?c ?d; DEL ?d; EXEC"),
    ("XADD", "EVAL redis.call('rename',KEYS[1],KEYS[2]) 2 ?a ?b"),
    ("SADD", "MULTI; RENAME ?a ?c; RENAME ?c ?d; RENAME ?d ?b; EXEC"),
    ("SADD", "MOVE ?a 1; SELECT 1; COPY ?a ?b DB 0; DEL ?a; SELECT 0"),
]


@pytest.mark.full
@pytest.mark.parametrize("count", [
    1, 3, 5])
def test_values_in_pieces_survive_a_crash(start_node, start_ring, count):
    options = "--appendonly", "yes"
    nodes = start_ring(count, *options) if count > 1 else [
        start_node(*options)]
    values = {}
    for number, (kind, commands) in enumerate(LARGE_CASES):
        client = nodes[number % count].client(decode_responses=False)
        fill(client, f"{number}a", kind)
        values[f"{number}b"] = client.dump(f"{number}a")
        client.response_callbacks.clear()
        pipe = client.pipeline(transaction=False)
        for command in commands.replace("?", str(number)).split(";"):
            pipe.execute_command(*command.split())
        pipe.exists(f"{number}a").exists(f"{number}b").persist(f"{number}b")
        assert pipe.execute()[-3:] == [0, 1, "EXPIRE" in commands], commands
    if count == 1:
        assert nodes[0].info()["cmdstat_move"]["calls"] == 1
    for node in nodes:
        node.kill()
        assert "did not apply" not in node.log()
    for node in nodes:
        node.start(wait=False)
    wait_for(lambda: nodes[0].call("DBSIZE") == len(values))
    client = nodes[0].client(decode_responses=False)
    assert all(wait_for(lambda: client.dump(key)) == value
               for key, value in values.items())


@pytest.mark.full
def test_a_node_without_a_bus_can_roll_back(make_node, tmp_path):
    path = str(tmp_path / "s")
    node = make_node("--appendonly", "yes", "--port", 0, "--unixsocket", path)
    node.client_options = {"unix_socket_path": path}
    # As with a ring, a directory that this release founds is of its level.
    server, node.server = node.server, old_server(LATEST)
    node.start().kill()
    node.server = server
    client = node.start().client()
    fill(client, "a", "SADD")
    client.rename("a", "b")
    client.eval("redis.call('copy', 'b', 'c')", 0)
    node.kill()
    node.server = old_server(LATEST)
    node.start()
    assert [node.call("SCARD", key) for key in "abc"] == [0, 750, 750]
