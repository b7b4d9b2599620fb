"""Run a real Redis or Valkey, fill it, and read any server's whole contents.

To write a new file for tests/fuzz/corpus/rdb:

    PYTHONPATH=tests/process python3 tests/system/redis_peer.py SERVER FILE
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import redis

from harness import TIMEOUT, TOP, pairs, wait_for
from ports import free_port

REDIS = shutil.which("redis-server")
# Other versions of redis-server or valkey-server, separated by colons.
PEERS = [path for path in os.environ.get("KULA_PEERS", "").split(":") if path]
FIXTURES = TOP / "tests/fuzz/corpus/rdb"
FAR_MS = 4102444800123  # in the year 2100
LIBRARY = ("#!lua name=shop\n"
           "redis.register_function('answer', function() return 42 end)")
# One word for each way in which RDB can encode a number or a short string.
WORDS = ["", "a", "0", "12", "13", "127", "128", "-1", "-4096", "4096", "007",
         "-32769", "8388608", "-2147483649", "9223372036854775807",
         "-9223372036854775808", "9223372036854775808", "1.5", b"\0\xff\r\n"]


def connect(server, db=0):
    """Return a function that runs a command, with unparsed binary replies."""
    client = redis.Redis("127.0.0.1", server.port, db=db,
                         socket_timeout=TIMEOUT,
                         password=getattr(server, "password", None))
    client.response_callbacks.clear()
    server.clients.append(client)
    return client


class Redis:
    def __init__(self, directory, *options, program=REDIS, password=None):
        directory.mkdir(exist_ok=True)
        self.dir = directory
        self.file = directory / "dump.rdb"
        self.port = free_port()
        self.url = f"redis://127.0.0.1:{self.port}"
        self.password = password
        self.clients = []
        self.command = [program, "--port", self.port, "--bind", "127.0.0.1",
                        "--dir", directory, "--save", "", "--logfile", "log",
                        "--repl-diskless-sync-delay", 0,
                        "--requirepass", password or "", *options]
        self.call = connect(self).execute_command
        self.process = None

    def start(self):
        self.process = subprocess.Popen(list(map(str, self.command)))
        wait_for(self._answers, "Redis to start")
        return self

    def _answers(self):
        assert self.process.poll() is None, (self.dir / "log").read_text()
        return self.call("PING")

    def has(self, command):
        return self.call("COMMAND", "INFO", command) != [None]

    def release(self):
        """Return the product and version, such as "valkey-9.1.0"."""
        info = dict(line.split(":", 1) for line in
                    self.call("INFO", "server").decode().splitlines()[1:])
        name = "valkey" if "valkey_version" in info else "redis"
        return f"{name}-{info[name + '_version']}"

    def save(self):
        """On a busy machine, SAVE of millions of keys outlasts a call."""
        def state():
            return self.call("INFO", "persistence")

        wait_for(lambda: self.call("BGSAVE"), "a save to start")
        wait_for(lambda: b"rdb_bgsave_in_progress:0" in state(), "the save",
                 timeout=600)
        assert b"rdb_last_bgsave_status:ok" in state()
        return self.file

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        for client in self.clients:
            client.connection_pool.disconnect()


def fill_stream(run, key, count):
    for n in range(1, count + 1):
        fields = ("other", n, "", "") if n % 7 == 0 else ("field", f"v{n}")
        run("XADD", key, f"{n // 3 + 1}-{n % 3 * 1000}", *fields)
    run("XGROUP", "CREATE", key, "idle", "$")
    run("XGROUP", "CREATE", key, "workers", 0)
    run("XREADGROUP", "GROUP", "workers", "ann", "COUNT", count - 2,
        "STREAMS", key, ">")
    run("XCLAIM", key, "workers", "bob", 0, "1-2000", "2-1000", "RETRYCOUNT",
        5)
    run("XGROUP", "CREATECONSUMER", key, "workers", "new")
    run("XACK", key, "workers", "1-1000")
    run("XDEL", key, "2-0")  # it stays pending


def fill(server, size=12, field_expiry=False, functions=False):
    """Write every type, with `size` elements in the larger values."""
    pipe = connect(server).pipeline(transaction=False)
    run = pipe.execute_command
    names = [f"member:{n}" for n in range(size)] + ["long" * 20]
    for index, word in enumerate(WORDS):
        run("SET", f"string:{index}", word)
        run("RPUSH", "list:small", word)
        run("HSET", "hash:small", word, word)
        run("ZADD", "zset:small", (index - 9) / 4, word)
        run("XADD", "stream:words", f"{2 ** 63 + index}-0", word, word)
    run("SET", b"binary\0\xff", "compressible " * size * 10)
    run("SET", "", "the empty name")
    run("SADD", "set:small", "a", "b", 1)
    for bits in 15, 31, 63:
        run("SADD", f"set:int{bits}", -2 ** bits, 0, 2 ** bits - 1)
    run("ZADD", "zset:small", "inf", "top", "-inf", "bottom", "0.1", "tenth")
    run("PFADD", "hyperloglog", *names[:50])
    run("RPUSH", "list:large", *names, "x" * 300, "y" * 16378, "z" * 17000)
    run("SADD", "set:large", *names)
    for index, name in enumerate(names):
        run("HSET", "hash:large", name, index)
        run("ZADD", "zset:large", index / 3, name)
    fill_stream(run, "stream:large", size)
    run("XADD", "stream:empty", "MAXLEN", 0, "5-5", "a", "b")
    for key in "string:1", "list:small", "hash:large", "stream:large":
        run("PEXPIREAT", key, FAR_MS)
    if field_expiry:
        run("HPEXPIREAT", "hash:small", FAR_MS + 1, "FIELDS", 2, "a", "12")
        run("HPEXPIREAT", "hash:large", FAR_MS + 2, "FIELDS", 1, names[1])
        run("HPEXPIREAT", "hash:large", FAR_MS + 3, "FIELDS", 1, names[-1])
    if functions:
        run("FUNCTION", "LOAD", LIBRARY)
    pipe.execute()
    for db in 1, 15:
        connect(server, db).execute_command("SET", "string:1", f"db {db}")


def read_stream(call, key, exact):
    info = pairs(call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    result = [info[b"entries"], info[b"last-generated-id"]]
    if exact:
        result += [info[b"entries-added"], info[b"max-deleted-entry-id"]]
    for group in map(pairs, info[b"groups"]):
        result += [group[b"name"], group[b"last-delivered-id"],
                   [row if exact else row[:2] + row[3:]
                    for row in group[b"pending"]],
                   [(row[b"name"], exact and row[b"seen-time"])
                    for row in map(pairs, group[b"consumers"])],
                   exact and group[b"entries-read"]]
    return result


def read_hash(call, key):
    fields = pairs(call("HGETALL", key))
    try:
        times = call("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
    except redis.ResponseError:
        times = [-1] * len(fields)
    return dict(zip(fields, zip(fields.values(), times)))


def read_value(call, key, exact):
    kind = call("TYPE", key)
    if kind == b"string":
        value = call("GET", key)
        return call("PFCOUNT", key) if value.startswith(b"HYLL") else value
    if kind == b"zset":
        flat = call("ZRANGE", key, 0, -1, "WITHSCORES")
        return list(zip(flat[::2], map(float, flat[1::2])))
    return {b"list": lambda: call("LRANGE", key, 0, -1),
            b"set": lambda: set(call("SMEMBERS", key)),
            b"hash": lambda: read_hash(call, key),
            b"stream": lambda: read_stream(call, key, exact)}[kind]()


def contents(server, exact=True):
    """Read all keys with ordinary commands. Without `exact`, leave out the
    times and counters of streams, which depend on when they were written."""
    result = {}
    for db in 0, 1, 15:
        call = connect(server, db).execute_command
        for key in call("KEYS", "*"):
            result[db, key] = (read_value(call, key, exact),
                               call("PEXPIRETIME", key))
    return result


def write_fixture(program, path):
    with tempfile.TemporaryDirectory() as directory:
        server = Redis(Path(directory), "--stream-node-max-entries", 5,
                       "--maxmemory-policy", "allkeys-lfu",
                       program=program).start()
        try:
            fill(server, field_expiry=server.has("HPEXPIREAT"),
                 functions=server.has("FUNCTION"))
            shutil.copy(server.save(), path)
        finally:
            server.close()


if __name__ == "__main__":
    write_fixture(*sys.argv[1:])
