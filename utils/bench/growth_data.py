"""Create the keys that growth.table needs, and send its rows.

`growth` measures the rows, and `exercise` trains a build on them.
"""

import contextlib
import itertools
import re
import shlex
import socket
from typing import Any

import bench

REPEATS_MOST = 16  # of a row in one pipeline
CHUNK = 500
DENSE = 5000  # elements that make a HyperLogLog dense
END = b"end-of-the-replies"
# A command, and its arguments for element {0}.
COLLECTIONS = {
    "HSET hash": "m{0} {0}", "HSET expiring": "m{0} {0}",
    f"HEXPIRE expiring 9999 FIELDS {CHUNK}": "m{0}", "SADD set": "m{0}",
    "SADD twin": "m{0}", "SADD apart": "x{0}",
    "ZADD zset": "{0} m{0}", "ZADD lex": "0 m{0}", "RPUSH list": "{0}",
    "GEOADD geo": "0.{0}1 {1}.{0} m{0}", "PFADD hll": "m{0}",
    "BF.MADD bloom": "m{0}", "MSET": "key:{0} {0}"}


class Refusal(Exception):
    """An error reply."""


class Client:
    """A connection to a system: to a follower, if it has one."""

    def __init__(self, stack: contextlib.ExitStack, servers: list[Any]) -> None:
        self.servers, self.is_peer = servers, servers[0].name != "kula"
        followers = [server for server in servers if "primary_slots=0,"
                     in server.call("INFO", "ring")]
        self.link = stack.enter_context(socket.create_connection(
            ("127.0.0.1", (followers or servers)[0].port), 120))
        self.numbers = itertools.count(1)
        self.words: dict[str, bytes] = {}

    def encode(self, line: str) -> bytes:
        request = []
        number = next(self.numbers)
        line = line.replace("%", str(number))
        line = line.replace("@", str(number % REPEATS_MOST))
        for command in line.split(" ; "):
            words = [self.words.get(word) or word.encode()
                     for word in (shlex.split(command) if "'" in command
                                  else command.split())]
            request.append(b"*%d\r\n" % len(words))
            request += [b"$%d\r\n%s\r\n" % (len(word), word) for word in words]
        return b"".join(request)

    def send(self, *lines: str) -> bytes:
        """Run the lines as one pipeline, and return the unparsed replies."""
        self.link.sendall(b"".join(map(self.encode, lines))
                          + b"ECHO %s\r\n" % END)
        replies = bytearray(b"\r\n")
        while not replies.endswith(END + b"\r\n"):
            if not (more := self.link.recv(1 << 18)):
                raise bench.Failure(f"{lines[0]}: the connection was closed")
            replies += more
        if error := re.search(rb"\r\n-([A-Z]{3,} [ -~]*)", replies):
            raise Refusal(f"{lines[0][:60]}: {error[1].decode()}")
        return bytes(replies[2:])

    def load(self, *lines: str) -> None:
        """The peer may lack a command, and then the rows that need it."""
        try:
            self.send(*lines)
        except Refusal as refusal:
            if not (self.is_peer and "unknown command" in str(refusal)):
                raise

    def bulk(self, command: str) -> bytes:
        size, rest = self.send(command).split(b"\r\n", 1)
        return rest[:int(size[1:])]

    def fill(self, size: int) -> None:
        self.words = {"$text": b"0123456789" * size,
                      "$middle": b"%d" % (size // 2),
                      "$library": b"#!lua name=library\nredis.register_function"
                      b"{function_name='f', flags={'no-writes'}, callback="
                      b"function(k) return redis.call('HLEN', k[1]) end}"}
        self.load("FLUSHALL", "FUNCTION LOAD REPLACE $library")
        for start in range(1, size, CHUNK):
            chunk = range(start, start + CHUNK)
            self.load(*(
                " ".join([command, *(each.format(i, i % 80) for i in chunk)])
                for command, each in COLLECTIONS.items()),
                *(f"XADD stream {i} f v" for i in chunk))
        self.send("XGROUP CREATE stream g 0", "SADD few m1 m2 other",
                  "XREADGROUP GROUP g c STREAMS stream >", "SET word abc",
                  "ZADD zfew 1 m1 2 other", "SET string $text",
                  "SET edited $text", "SETBIT edited 1 1",
                  "PFADD hll " + " ".join(map(str, range(DENSE))),
                  *["COPY hll hll@"] * REPEATS_MOST)
        members = ",".join(f'"m{i}":1' for i in range(size))
        self.load('JSON.SET json $ {"n":1,"b":true,"s":"","o":{'
                  + members + '},"a":[' + "1," * size + "1]}")
        self.words["$dump"] = self.bulk("DUMP list")
        self.words["$sha"] = self.bulk(
            """SCRIPT LOAD 'return redis.call("HLEN", KEYS[1])'""")
