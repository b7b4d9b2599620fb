"""RENAME, COPY and MOVE send no elements to owners that have them."""

from harness import wait_for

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
