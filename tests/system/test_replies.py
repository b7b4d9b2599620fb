"""Every command of the table gets exactly one reply through a ring."""

import random
import re

import pytest
import redis

from cases import FULL
from harness import pairs

ROUNDS = 2 if FULL else 1
KEYS = ["string", "hash", "list", "set", "zset", "stream", "absent"]
VALUES = ["0", "1", "2", "-1", "1.5", "", "*", "+", "-", "$", "a", "group",
          "1-1", "eval", "return 1"]
FIXTURES = ["SET string 10", "HSET hash a 1", "RPUSH list a b", "SADD set a b",
            "ZADD zset 1 a 2 b", "XADD stream 1-1 a 1",
            "XGROUP CREATE stream group 0"]
# They wait, change the connection's replies, change the server, or would
# connect to a random host. The fuzz target for commands covers them on one
# node.
LEFT_OUT = re.compile(r"b[lrz]|xread|wait|.*subscribe|monitor|multi|quit|hello"
                      r"|shutdown|debug|client\|(reply|pause|kill|tracking)"
                      r"|acl|config|migrate|sync|kula\.")


def tokens(arguments):
    for argument in map(pairs, arguments):
        yield from [argument["token"]] if "token" in argument else []
        yield from tokens(argument.get("arguments", []))


def rows(table):
    for name, fields in pairs(table).items():
        fields = pairs(fields)
        yield name, list(tokens(fields.get("arguments", [])))
        yield from rows(fields.get("subcommands", []))


def ask(connection, *commands):
    connection.send_packed_command(connection.pack_commands(commands))
    replies = []
    for _ in commands:
        try:
            replies.append(connection.read_response())
        except redis.ResponseError as error:
            replies.append(error)
    return replies


@pytest.mark.ci
@pytest.mark.sanitize
def test_every_command_gets_one_reply(start_ring):
    ring = start_ring(4)
    connection = ring[0].client(encoding_errors="replace").connection
    generator = random.Random(1)
    tried = 0
    for name, keywords in rows(ask(connection, ("COMMAND", "DOCS"))[0]):
        if LEFT_OUT.match(name):
            continue
        ask(connection, ("DEL", *KEYS), *map(str.split, FIXTURES))
        for count in [*range(6)] * ROUNDS:
            words = generator.choices(KEYS + VALUES + keywords, k=count)
            if words and generator.random() < 0.7:
                words[0] = generator.choice(KEYS + ["2"])
            command = (*name.split("|"), *words)
            if generator.random() < 0.3:
                commands = [("MULTI",), command, ("EXEC",)]
            else:
                commands = [command]
            tried += 1
            replies = ask(connection, *commands, ("ECHO", f"end{tried}"))
            assert replies[-1] == f"end{tried}", command
    assert tried > 1500 * ROUNDS
