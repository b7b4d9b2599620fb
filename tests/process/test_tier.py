#!/usr/bin/env python3
"""Values on disk alone, of real servers: more of them than memory, read by all
kinds of commands, after a kill, damaged, and with a disk that is too small.

KULA_LONG=1: ten times as many. KULA_SEED=N repeats the choices of a run."""

import glob
import os
import random
import re
import sys

sys.dont_write_bytecode = True

import cases  # noqa: E402
import hostile_peer as peer  # noqa: E402
from script import (LONG, MIB, SANITIZED, check, require,  # noqa: E402
                    run_in_folders, wait_until)

SEED = int(os.environ.get("KULA_SEED") or random.randrange(1 << 30))
rng = random.Random(SEED)
KEYS = 1_500_000 if LONG else 150_000
SIZE = 1000
MEMORY = KEYS * SIZE // 3
BATCH = 500
MAPPED = 32 * MIB  # the program, its libraries and a few pages of the log
OOM = b"-OOM command not allowed when used memory > 'maxmemory'."
LOST = b"-ERR the value of a key can't be read from disk; DEL or SET it"


class Server(peer.Server):
    """With little memory and a disk."""

    def __init__(self, folder, memory, disk, *options):
        super().__init__("--maxmemory", memory, "--disk-max-bytes", disk,
                         *options, dir=folder)

    def private_bytes(self):
        """Without pages of files, which the kernel may take at any time."""
        return self.memory("RssAnon")

    def fits_in(self, limit):
        """Freed pages go back to the kernel in the background."""
        return wait_until(lambda: self.private_bytes() < 1.1 * limit)

    def disk_bytes(self):
        total = 0
        for path in glob.glob(f"{self.dir}/appendonlydir/*"):
            try:
                total += os.stat(path).st_blocks * 512
            except FileNotFoundError:
                pass
        return total


def figure(client, name):
    return int(re.search(rf"{name}:(\d+)", client("INFO").decode())[1])


def value(n, size=SIZE):
    return (b"%d:" % n).ljust(size, b"%d" % (n % 10))


def pipelined(client, commands):
    return client.many(commands, BATCH)


def store(client, first, last, size=SIZE):
    return pipelined(client, [("SET", f"key:{n}", value(n, size))
                              for n in range(first, last)])


def look(client, count, when):
    some = [rng.randrange(KEYS) for _ in range(count)]
    got = pipelined(client, [("GET", f"key:{n}") for n in some])
    wrong = [n for n, reply in zip(some, got) if reply != value(n)]
    check(not wrong, f"{when}: all values are right", (SEED, wrong[:5]))


# ---- more than memory -------------------------------------------------------

def look_at_many(client):
    """Commands over several keys, most of which are on disk."""
    for _ in range(20):
        some = [rng.randrange(KEYS) for _ in range(50)]
        got = client("MGET", *(f"key:{n}" for n in some))
        check(got == [value(n) for n in some], "MGET", (SEED, some))
    for _ in range(20):
        a, b, c = (rng.randrange(KEYS // 2) for _ in range(3))
        client("MULTI")
        commands = (("GET", f"key:{a}"), ("APPEND", f"key:{b}", "+"),
                    ("COPY", f"key:{c}", "copy", "REPLACE"), ("GET", "copy"),
                    ("SETRANGE", f"key:{b}", SIZE, ""), ("STRLEN", f"key:{a}"),
                    ("SET", f"key:{b}", value(b)))
        for one in commands:
            client(*one)
        got = client("EXEC")
        size = SIZE + (a == b)
        check(got == [value(a), SIZE + 1, 1, got[3], SIZE + 1, size, b"+OK"]
              and got[3][:SIZE] == value(c), "EXEC", (SEED, a, b, c, got))
    check(client("DEL", "copy") == 1, "DEL of a copy")


def test_larger_than_memory(folder):
    server = Server(folder, MEMORY, 20 * MEMORY, "--appendonly", "yes")
    with server.client() as client:
        replies = store(client, 0, KEYS)
        check(replies.count(b"+OK") == KEYS, "all is stored",
              set(replies) - {b"+OK"})
        check(figure(client, "disk_only_keys") > KEYS // 2, "most is on disk",
              figure(client, "disk_only_keys"))
        look(client, KEYS // 10, "stored")
        look_at_many(client)
        check(server.fits_in(MEMORY),
              "memory holds", server.private_bytes() / MEMORY)
        check(server.memory("VmHWM") < MEMORY + MAPPED,
              "the log adds little to resident memory", server.memory("VmHWM"))
    server.kill()
    server = Server(folder, MEMORY, 20 * MEMORY, "--appendonly", "yes")
    left = re.search(r"\((\d+) of them left on disk", server.log())
    check(left and int(left[1]) > 50, "a start reads footers, not values",
          server.log())
    with server.client() as client:
        check(client("DBSIZE") == KEYS, "all is there again", client("DBSIZE"))
        look(client, KEYS // 10, "killed")
        look_at_many(client)
        check(server.fits_in(MEMORY),
              "memory holds after a start", server.private_bytes() / MEMORY)
        check(figure(client, "disk_read_errors") == 0, "nothing is damaged")
        check(server.memory("VmHWM") < MEMORY + MAPPED,
              "recovery adds little to resident memory", server.memory("VmHWM"))
    server.end()
    server = peer.Server("--maxmemory", MEMORY, "--appendonly", "yes",
                         "--maxmemory-policy", "allkeys-lru", dir=folder,
                         wait=False)
    code = server.wait()
    check(code == 1 and "start with --disk-max-bytes" in server.log(),
          "a start that would lose most of it is refused", (code, server.log()))


def test_more_keys_than_memory(folder):
    """What is left of keys whose values are on disk would fill memory: it lies
    in a file, too."""
    cases.full_only()
    size, memory = 100, 30 * MIB + KEYS * 30
    server = Server(folder, memory, 100 * memory, "--appendonly", "yes")
    for when in ("stored", "killed"):
        with server.client() as client:
            if when == "stored":
                replies = store(client, 0, 2 * KEYS, size)
                check(replies.count(b"+OK") == 2 * KEYS, "all is stored",
                      set(replies) - {b"+OK"})
            check(client("DBSIZE") == 2 * KEYS, f"{when}: all keys are there",
                  client("DBSIZE"))
            check(figure(client, "disk_only_paged_keys") > KEYS // 4,
                  f"{when}: some are in the file",
                  figure(client, "disk_only_paged_keys"))
            some = [rng.randrange(2 * KEYS) for _ in range(KEYS // 10)]
            got = pipelined(client, [("GET", f"key:{n}") for n in some])
            wrong = [n for n, reply in zip(some, got) if reply != value(n, size)]
            check(not wrong, f"{when}: all values are right", (SEED, wrong[:5]))
            check(server.fits_in(memory), f"{when}: memory holds",
                  server.private_bytes() / memory)
        server.kill()
        if when == "stored":
            server = Server(folder, memory, 100 * memory, "--appendonly", "yes")
            check(server.fits_in(memory),
                  "memory holds after loading", server.private_bytes() / memory)


# ---- damage -----------------------------------------------------------------

def spoil(folder, text):
    """Changes one byte of what the log has of it."""
    for path in glob.glob(folder + "/appendonlydir/*"):
        with open(path, "r+b") as file:
            at = file.read().find(text)
            if at >= 0:
                file.seek(at + len(text) // 2)
                file.write(b"!")
                return True
    return False


def test_damage(folder):
    count = 60_000
    server = Server(folder, 40 * MIB, 1024 * MIB)
    with server.client() as client:
        replies = store(client, 0, count)
        check(replies.count(b"+OK") == count, "all is stored", set(replies))
        for n in (0, 1, 2):
            check(spoil(folder, value(n)), "the log has the value")
        check(client("GET", "key:0") == LOST, "GET", client("GET", "key:0"))
        check(client("MGET", "key:5", "key:1") == LOST, "MGET of one of them")
        check(client("APPEND", "key:0", "x") == LOST, "APPEND")
        check(client("INCR", "key:0") == LOST, "INCR")
        check(client("GETDEL", "key:0") == LOST, "GETDEL")
        client("MULTI")
        client("GET", "key:2")
        client("GET", "key:7")
        check(client("EXEC") == [LOST, value(7)], "in EXEC")
        check(client("DBSIZE") == count, "the keys are still there")
        check(client("EXISTS", "key:0") == 1, "and exist")
        check(client("SET", "key:0", "new") == b"+OK", "SET")
        check(client("GET", "key:0") == b"new", "and GET")
        check(client("DEL", "key:1", "key:2") == 2, "DEL")
        check(client("MGET", "key:1", "key:2") == [None, None], "then nil")
        check(figure(client, "disk_read_errors") >= 6, "they are counted")
        check(wait_until(lambda: "from the log have failed" in server.log()),
              "and told")
    server.end()


# ---- limits -----------------------------------------------------------------

DISK = 96 * MIB


def test_full(folder):
    server = Server(folder, 32 * MIB, DISK)
    with server.client() as client:
        count, replies = 0, []
        while not any(replies) and count < 4 * DISK // SIZE:
            replies = [reply != b"+OK"
                       for reply in store(client, count, count + BATCH)]
            count += replies.count(False)
        check(any(replies), "a full disk refuses writes")
        reply = client("SET", "more", "x")
        check(reply == OOM + b" The write does not fit into disk-max-bytes.",
              "as a full memory does", reply)
        check(count > DISK // SIZE // 3, "it had room for", count)
        check(server.disk_bytes() <= DISK, "the limit holds",
              server.disk_bytes())
        check(client("GET", "key:0") == value(0), "reads go on")
        pipelined(client, [("DEL", f"key:{n}") for n in range(count // 3)])
        check(wait_until(lambda: client("SET", "more", "x") == b"+OK"),
              "with room again, writes are taken")
    server.end()


def test_evicting(folder):
    server = Server(folder, 32 * MIB, DISK, "--maxmemory-policy", "allkeys-lru")
    count, most = (4 if cases.FULL else 2) * DISK // SIZE, 0
    with server.client() as client:
        for first in range(0, count, 10 * BATCH):
            replies = store(client, first, first + 10 * BATCH)
            check(set(replies) == {b"+OK"}, "no write is refused",
                  set(replies))
            most = max(most, server.disk_bytes())
        check(most <= DISK, "the limit holds", most)
        check(figure(client, "evicted_keys") > count // 3, "the oldest go")
        keys = client("DBSIZE")
        check(keys > DISK // SIZE // 3, "no more than needed", keys)
        late = pipelined(client, [("EXISTS", f"key:{n}")
                                  for n in range(count - 20_000, count)])
        check(sum(late) > 19_000, "the youngest stay", sum(late))
    server.end()


def test_small_values(folder):
    """Nothing can leave memory: as without a disk."""
    cases.full_only()
    for policy in ("noeviction", "allkeys-lru"):
        server = Server(folder, 24 * MIB, 1024 * MIB,
                        "--maxmemory-policy", policy)
        with server.client() as client:
            replies = store(client, 0, 500_000, 20)
            refused = replies.count(OOM)
            check(replies.count(b"+OK") + refused == len(replies),
                  "stored or refused", set(replies))
            check((refused > 0) == (policy == "noeviction"), policy, refused)
            check(server.fits_in(24 * MIB),
                  "memory holds", server.private_bytes())
        server.end()


TESTS = (test_larger_than_memory, test_more_keys_than_memory, test_damage,
         test_full, test_evicting, test_small_values)

require(not SANITIZED, "sanitizers change memory use")
run_in_folders(TESTS)
