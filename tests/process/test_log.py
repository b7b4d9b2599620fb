#!/usr/bin/env python3
"""The log on disk, of real servers: killed under load, stopped, damaged, full,
switched on and off. What was acknowledged has to be there again.

KULA_LONG=1: many more rounds. KULA_SEED=N repeats the choices of a run, though
not its timing."""

import os
import random
import re
import signal
import subprocess
import sys
import threading

sys.dont_write_bytecode = True

import cases  # noqa: E402
import hostile_peer as peer  # noqa: E402
from resp import command  # noqa: E402
from script import (LONG, MIB, SANITIZED, check, run_in_folders,  # noqa: E402
                    wait_until)

SEED = int(os.environ.get("KULA_SEED") or random.randrange(1 << 30))
ROUNDS = 500 if LONG else 20 if cases.FULL and not SANITIZED else 6
WRITERS = 6
KEYS = 400  # of each writer
FULL = b"-MISCONF Errors writing to the AOF file: No space left on device"
NO_RULES = ("--save", "")  # which would load the log whatever appendonly says


class Server(peer.Server):
    """With a log."""

    def __init__(self, folder, *options, wait=True):
        super().__init__("--appendonly", "yes", *options, dir=folder, wait=wait)


def segments(folder, name="appendonlydir"):
    folder = os.path.join(folder, name)
    return sorted(os.path.join(folder, one) for one in os.listdir(folder)
                  if one.endswith(".log"))


# ---- killed under load ------------------------------------------------------

class Writer(threading.Thread):
    """Writes to keys of its own and knows what each must be: `known` as of the
    last reply; of what was sent and not answered, `open` has the keys and what
    they are if it happened: all of a command's or none."""

    def __init__(self, number):
        self.number, self.known, self.open = number, {}, []
        self.acked, self.serial, self.client = 0, 0, None
        self.rng = random.Random(SEED * 100 + number)

    def start(self, client):
        super().__init__(daemon=True)
        self.client = client
        super().start()

    def key(self):
        return f"{self.number}:{self.rng.randrange(KEYS)}"

    def text(self):
        self.serial += 1
        size = self.rng.choice((0, 10, 100, 100, 1000, 6000))
        if self.rng.random() < 0.002:
            size = 300_000
        return f"{self.number}.{self.serial}.".encode() + b"x" * size

    def command(self, taken):
        """A command, and what its keys are after it."""
        key, kind = self.key(), self.rng.random()
        while key in taken:
            key = self.key()
        old = self.known.get(key)
        if kind < 0.6 or old is None:
            new = self.text()
            return ("SET", key, new), {key: new}
        if kind < 0.75:
            return ("DEL", key), {key: None}
        if kind < 0.85:
            return ("APPEND", key, b"+"), {key: old + b"+"}
        if kind < 0.9:
            return ("PEXPIRE", key, 10_000_000), {key: old}
        values = {key: self.text()}
        while len(values) < 3:
            other = self.key()
            if other not in taken:
                values[other] = self.text()
        return ("MSET", *[x for pair in values.items() for x in pair]), values

    def batch(self):
        """Several commands at once, each with keys of its own."""
        taken, out = set(), []
        for _ in range(self.rng.choice((1, 1, 4, 16))):
            args, after = self.command(taken)
            taken.update(after)
            self.open.append(after)
            out.append(command(*args))
        return b"".join(out)

    def run(self):
        try:
            while True:
                self.client.sock.sendall(self.batch())
                while self.open:
                    reply = self.client.reply()
                    if isinstance(reply, bytes) and reply[:1] == b"-":
                        raise RuntimeError(reply)
                    self.known.update(self.open.pop(0))
                    self.acked += 1
        except (OSError, ValueError):
            self.client.close()  # the server was killed

    def verify(self, client):
        """What is there is what was acknowledged, or what was asked for; from
        now on it is what is known."""
        names = [f"{self.number}:{i}" for i in range(KEYS)]
        there = dict(zip(names, client("MGET", *names)))
        wrong = []
        for after in self.open:
            before = {key: self.known.get(key) for key in after}
            now = {key: there[key] for key in after}
            if now == after:
                self.known.update(after)
            elif now != before:
                wrong.append(("half of a command", sorted(after)))
        self.open = []
        for key in names:
            if there[key] != self.known.get(key):
                wrong.append((key, (self.known.get(key) or b"none")[:30],
                              (there[key] or b"none")[:30]))
        return wrong


def kill_under_load(folder, writers, rng, options):
    server = Server(folder, *options)
    before = sum(writer.acked for writer in writers)
    wanted = before + rng.randrange(100, 6000)
    for writer in writers:
        writer.start(server.client())
    wait_until(lambda: sum(w.acked for w in writers) >= wanted or
               not any(w.is_alive() for w in writers))
    server.kill()
    for writer in writers:
        writer.join()
    return sum(writer.acked for writer in writers) - before


def test_kills(folder):
    rng = random.Random(SEED)
    writers = [Writer(i) for i in range(WRITERS)]
    acked = 0
    for number in range(ROUNDS):
        policy = ("always", "everysec")[number % 2]
        options = ("--appendfsync", policy, "--io-threads", 1 + number % 3,
                   "--auto-aof-rewrite-min-size", "1mb")
        acked += kill_under_load(folder, writers, rng, options)
        if number % 4 == 3:  # killed while it reads, too
            server = Server(folder, wait=False)
            wait_until(lambda: rng.random() < 0.2)
            server.kill()
        server = Server(folder, *options)
        with server.client() as client:
            wrong = [one for writer in writers for one in writer.verify(client)]
        check(not wrong, f"round {number}, appendfsync {policy}: all that was "
              f"acknowledged is there (KULA_SEED={SEED})", wrong[:5])
        if "damaged" in server.log() or "lost" in server.log():
            check(False, f"round {number}: no damage is reported", server.log())
        server.kill()
        if wrong:
            break
        if number % 100 == 99:
            print(f"{number + 1} kills", flush=True)
    print(f"{number + 1} kills, {acked} writes acknowledged, seed {SEED}",
          flush=True)


# ---- restarts ---------------------------------------------------------------

def fill(client, count, value=b"v" * 100):
    """key:0 to key:count - 1."""
    for at in range(0, count, 1000):
        many = range(at, min(at + 1000, count))
        client.sock.sendall(b"".join(
            command("SET", f"key:{i}", b"%d:%b" % (i, value))
            for i in many))
        for _ in many:
            reply = client.reply()
            if reply != b"+OK":
                return reply
    return None


def test_clean_restart(folder):
    for stop in ("SIGTERM", "SHUTDOWN"):
        server = Server(folder)
        with server.client() as client:
            client("SET", "text", stop)
            client("SELECT", 3)
            client("SET", "n", 5)
            client("INCR", "n")
            client("SET", "short", "x", "PX", 1)
            client("SET", "long", "x", "EX", 1000)
            if stop == "SHUTDOWN":
                client.send("SHUTDOWN")
                check(server.wait() == 0, "exit status")
        if stop == "SIGTERM":
            check(server.end() == 0, "exit status")
        size = sum(os.path.getsize(one) for one in segments(folder))
        check(size < MIB, f"{stop} leaves no unused room in the log", size)
        server = Server(folder)
        with server.client() as client:
            check(client("GET", "text") == stop.encode(), f"after {stop}")
            client("SELECT", 3)
            check(client("GET", "n") == b"6", "a number in another database")
            check(client("INCR", "n") == 7, "and it goes on")
            check(client("GET", "short") is None, "what has expired is gone")
            check(0 < client("TTL", "long") <= 1000, "an expiry stays")
        server.kill()


def test_loading(folder):
    """Nobody ever sees a store that is half there."""
    server = Server(folder)
    with server.client() as client:
        fill(client, 100_000)
    server.kill()
    server, replies = Server(folder, wait=False), set()

    def has_answer():
        try:
            with server.client() as client:
                reply = client("GET", "key:99999")
        except OSError:
            return False
        replies.add(reply if reply is None else reply[:8])
        return reply is None or not reply.startswith(b"-LOADING")

    wait_until(has_answer)
    check(replies <= {b"-LOADING", b"99999:vv"}, "LOADING, or the right answer",
          replies)
    with server.client() as client:
        check(client("DBSIZE") == 100_000, "all keys are there")
    server.kill()
    server = Server(folder, wait=False)
    check(wait_until(lambda: "workers over" in server.log() or
                     "worker over" in server.log()), "it has begun")
    check(server.end() == 0, "it can be stopped meanwhile", server.log())


def test_switching(folder):
    """CONFIG SET appendonly."""
    server = Server(folder, "--appendonly", "no", *NO_RULES)
    with server.client() as client:
        fill(client, 5000)
        check(client("CONFIG", "SET", "appendonly", "yes") == b"+OK", "yes")
        client("SET", "later", 1)
        check(wait_until(lambda: re.search(
            rb"aof_rewrites:[1-9]", client("INFO", "persistence"))),
            "all that was there is written", client("INFO", "persistence"))
    server.kill()
    server = Server(folder, *NO_RULES)
    with server.client() as client:
        check(client("DBSIZE") == 5001, "it is there again", client("DBSIZE"))
        check(client("CONFIG", "SET", "appendfsync", "always") == b"+OK",
              "appendfsync always")
        check(client("SET", "a", 1) == b"+OK", "a write then")
        check(client("CONFIG", "SET", "appendonly", "no") == b"+OK", "no")
        client("FLUSHALL")
        client("SET", "b", 1)
        check(client("CONFIG", "SET", "appendonly", "yes") == b"+OK", "again")
        check(client("SET", "c", 1) == b"+OK", "a write after that")
        check(wait_until(lambda: re.search(
            rb"aof_rewrites:[1-9]", client("INFO", "persistence"))),
            "the rest is written", client("INFO", "persistence"))
    server.kill()
    server = Server(folder, *NO_RULES)
    with server.client() as client:
        check(client("DBSIZE") == 2, "what was flushed without a log stays away",
              client("DBSIZE"))
    server.kill()
    server = Server(folder, "--appendonly", "no", *NO_RULES)
    with server.client() as client:
        check(client("DBSIZE") == 0, "appendonly no", client("DBSIZE"))
        check("start again with --appendonly yes" in server.log(),
              "it says that there is a log", server.log())
    server.kill()
    server = Server(folder)
    with server.client() as client:
        check(client("DBSIZE") == 2, "which is still there", client("DBSIZE"))
    server.kill()


def test_switching_in_vain(folder):
    """Who is told that there is a log relies on it."""
    server = Server(folder, "--appendonly", "no")
    in_the_way = os.path.join(folder, "appendonlydir")
    with open(in_the_way, "wb"):
        pass
    with server.client() as client:
        reply = client("CONFIG", "SET", "maxclients", 77, "appendonly", "yes")
        check(reply.startswith(b"-ERR CONFIG SET failed (possibly related to "
                               b"argument 'appendonly')"), "it says so", reply)
        check(client("CONFIG", "GET", "appendonly")[1] == b"no" and
              client("CONFIG", "GET", "maxclients")[1] != b"77",
              "nothing is set")
        os.remove(in_the_way)
        check(client("CONFIG", "SET", "appendonly", "yes") == b"+OK", "yes")
    server.kill()


def test_switching_in_exec(folder):
    """EXEC has locked what the log wants to lock."""
    server = Server(folder, "--io-threads", 2)
    with server.client() as client:
        for value in ("no", "yes"):
            client("MULTI")
            client("SET", "key", value)
            client("CONFIG", "SET", "appendonly", value)
            check(client("EXEC") == [b"+OK", b"+OK"], "EXEC, appendonly", value)
        check(wait_until(lambda: re.search(
            rb"aof_rewrites:[1-9]", client("INFO", "persistence"))),
            "all is written", client("INFO", "persistence"))
    server.kill()
    server = Server(folder)
    with server.client() as client:
        check(client("GET", "key") == b"yes", "it is there again")
    server.kill()


def test_switching_while_replies_wait(folder):
    """A reply that waits for one log leaves, though another has begun."""
    server = Server(folder, "--appendfsync", "always")
    with server.client() as writer, server.client() as client:
        check(writer("SET", "key", b"v" * MIB) == b"+OK", "a write")
        check(client("PING") == b"+PONG", "it answers")
        server.pause()  # both come in one turn
        writer.send("SET", "key", 2)
        client.sock.sendall(command("CONFIG", "SET", "appendonly", "no") +
                            command("CONFIG", "SET", "appendonly", "yes"))
        server.resume()
        check([client.reply(), client.reply()] == [b"+OK"] * 2, "no, and yes")
        check(writer.reply() == b"+OK", "the write is answered")
    server.kill()


def test_memory(folder):
    """What a mapping shows of the log is not the server's memory."""
    if SANITIZED:  # whose memory is not what the server asks for, either
        cases.skip("sanitizers change memory use")
    cases.full_only()
    for policy in ("noeviction", "allkeys-lru"):
        server = Server(folder, "--maxmemory", 128 * MIB,
                        "--maxmemory-policy", policy, "--appendfsync", "no")
        with server.client() as client:
            refused = None
            for _ in range(20):  # as many bytes of log as fill it twice
                refused = refused or fill(client, 12_000, b"v" * 1000)
            info = client("INFO", "stats").decode()
            check(refused is None, f"{policy}: nothing is refused", refused)
            check("evicted_keys:0\r" in info, f"{policy}: nothing is evicted",
                  re.findall("evicted_keys.*", info))
            check(client("DBSIZE") == 12_000, f"{policy}: all is there")
        server.kill()


def persistence(client, field, kind=int):
    text = client("INFO", "persistence").decode()
    return kind(re.search(rf"^{field}:(.*)\r", text, re.M)[1])


def test_cleaning(folder):
    """Overwriting at random: the log stays small, little is written twice."""
    keys, rounds, size = (400_000, 12, 1000) if LONG else \
        (90_000, 4, 1000) if cases.FULL and not SANITIZED else (2000, 6, 10_000)
    value = b"v" * size
    rng = random.Random(7)
    server = Server(folder)
    with server.client() as client:
        fill(client, keys, value)
        for _ in range(keys * rounds // 500):
            many = [rng.randrange(keys) for _ in range(500)]
            client.sock.sendall(b"".join(
                command("SET", f"key:{i}", b"%d:%b" % (i, value))
                for i in many))
            for _ in many:
                client.reply()
        live = keys * (size + 60)
        # less than was written, however little that is
        check(wait_until(lambda: persistence(client, "aof_current_size") <
                         2 * live + 80 * MIB),
              "the log is cleaned", live)
        amplification = persistence(client, "log_write_amplification",
                                    float)
        check(1 <= amplification <= 2, "write amplification", amplification)
        size = persistence(client, "aof_current_size")
        print(f"{keys} keys overwritten {rounds} times: write amplification "
              f"{amplification}, {size // MIB} MiB for {live // MIB} alive")
    server.kill()
    server = Server(folder)
    with server.client() as client:
        check(client("DBSIZE") == keys, "all keys", client("DBSIZE"))
        check(all(client("GET", f"key:{i}") == b"%d:%b" % (i, value)
                  for i in range(0, keys, 997)), "and their values")
    server.kill()


def test_snapshot(folder):
    server = Server(folder)
    with server.client() as client:
        client("SET", "a", 1)
        check(client("SAVE") == b"+OK", "SAVE")
        client("SET", "a", 2)
        check(client("SAVE") == b"+OK", "another one takes its place")
        client("SET", "a", 3)
    server.kill()
    begun = os.path.join(folder, "snapshot.new")
    os.mkdir(begun)
    os.link(segments(folder)[0],
            os.path.join(begun, os.path.basename(segments(folder)[0])))
    server = Server(folder)
    check(not os.path.exists(begun), "what a killed SAVE has begun goes")
    server.kill()
    server = Server(folder, "--appenddirname", "snapshot", "--appendonly", "no",
                    "--disk-max-bytes", "1gb", wait=False)
    check(server.wait() == 1 and "start with --appendonly yes"
          in server.log(), "no start removes a snapshot", server.log())
    server = Server(folder, "--appenddirname", "snapshot")
    with server.client() as client:
        check(client("GET", "a") == b"2", "a server starts on a snapshot",
              client("GET", "a"))
        reply = client("SAVE")
        check(reply.startswith(b"-"), "and makes none in its place", reply)
    server.kill()
    server = Server(folder)
    with server.client() as client:
        check(client("SAVE") == b"+OK" and client("SAVE") == b"+OK",
              "nor does it leave anything that is in the way of the next")
    server.kill()


# ---- what may be wrong with the files ----------------------------------------

def alter(path, at, data):
    with open(path, "r+b") as file:
        file.seek(at)
        file.write(data)


def test_damage(folder):
    server = Server(folder)
    with server.client() as client:
        fill(client, 20_000)
    check(server.end() == 0, "exit status")
    path = segments(folder)[0]
    size = os.path.getsize(path)
    alter(path, size // 3, b"\xff")
    alter(path, size // 2, os.urandom(700))
    server = Server(folder)
    with server.client() as client:
        left = client("DBSIZE")
    check(20_000 - 12 <= left < 20_000, "damage costs what it hits", left)
    # what lies in two frames may be told by two threads
    check(2 <= server.log().count("damaged") <= 4 and
          os.path.basename(path) in server.log(), "and is told", server.log())
    server.kill()
    alter(path, 0, bytes(64))
    server = Server(folder)
    check(os.path.basename(path) in server.log(),
          "without a head nothing is found, and the start goes on",
          server.log())
    server.kill()
    os.truncate(path, 0)  # a full disk leaves such files behind
    server = Server(folder)
    with server.client() as client:
        check(client("SET", "a", 1) == b"+OK", "nor does an empty file end it")
    server.kill()


def refusal(folder):
    server = Server(folder, wait=False)
    code = server.wait()
    return code, server.log()


def test_strangers(folder):
    os.mkdir(os.path.join(folder, "appendonlydir"))
    name = os.path.join(folder, "appendonlydir", "appendonly.aof.1.base.rdb")
    with open(name, "wb") as file:
        file.write(b"REDIS0011")
    server = Server(folder)
    with server.client() as client:
        client("SET", "a", 1)
    check(server.end() == 0 and os.path.exists(name),
          "files of others are left alone")
    path = segments(folder)[0]
    with open(path, "rb") as file:
        whole = file.read()
    alter(path, 0, b"something else" * 10)
    code, log = refusal(folder)
    check(code == 1 and "not a Kula log segment" in log and
          os.path.basename(path) in log,
          "a file that is none of ours ends the start", (code, log))
    with open(path, "wb") as file:
        file.write(whole)
    server = Server(folder)
    with server.client() as client:
        check(client("GET", "a") == b"1", "and is as it was")
    server.kill()


def test_forgotten_directive(folder):
    """With disk-max-bytes, a log that isn't kept is removed at the start. So
    would be one that was, if its directive got lost."""
    large = ("--disk-max-bytes", "1gb", *NO_RULES)
    server = Server(folder, *large)
    with server.client() as client:
        client("SET", "a", 1)
    server.kill()
    server = Server(folder, "--appendonly", "no", *large, wait=False)
    code = server.wait()
    check(code == 1 and "start with --appendonly yes" in server.log(),
          "a start that would lose it is refused", (code, server.log()))
    server = Server(folder, *large)
    with server.client() as client:
        check(client("GET", "a") == b"1", "and nothing is lost")
        check(client("CONFIG", "SET", "appendonly", "no") == b"+OK", "no more")
    server.kill()
    server = Server(folder, "--appendonly", "no", *large)
    with server.client() as client:
        check(client("DBSIZE") == 0, "what was not kept goes")
    server.kill()


def test_failed_sync_before(folder):
    """The disk said in the last life that it had not saved a part: what it had
    is written anew."""
    server = Server(folder)
    with server.client() as client:
        fill(client, 20_000)
    server.kill()
    before = segments(folder)[0]  # the others were made ahead
    note = os.path.join(folder, "appendonlydir", "unsafe")
    with open(note, "wb"):
        pass
    server = Server(folder)
    check("rewriting the log" in server.log(), "it says so",
          server.log())
    check(wait_until(lambda: not os.path.exists(note)), "it comes to an end")
    check(wait_until(lambda: not os.path.exists(before)),
          "the old segment goes", segments(folder))
    server.kill()
    server = Server(folder)
    check("rewriting the log" not in server.log(), "once")
    with server.client() as client:
        check(client("DBSIZE") == 20_000, "all is there", client("DBSIZE"))
    server.kill()


def test_large_value_at_the_end(folder):
    """It has no segment that is large enough when it comes."""
    cases.full_only()
    server = Server(folder, "--client-query-buffer-limit", "1gb")
    with server.client() as client:
        check(client("SET", "large", b"x" * 90_000_000) == b"+OK", "SET")
    check(server.end(signal.SIGTERM) == 0, "exit code")
    server = Server(folder)
    with server.client() as client:
        check(client("STRLEN", "large") == 90_000_000, "it is there")
    server.kill()


def test_large_value_of_any_size(folder):
    """Its segment is as large as it needs, with all that is said besides."""
    size = 17_100 * 4096 + 3985 - len("large")
    server = Server(folder, "--client-query-buffer-limit", "1gb")
    with server.client() as client:
        check(client("SET", "large", b"x" * size) == b"+OK", "SET")
    server.kill()
    server = Server(folder)
    with server.client() as client:
        check(client("STRLEN", "large") == size, "it survives a kill")
    server.kill()


def is_loading(server):
    try:
        with server.client() as client:
            return persistence(client, "loading") == 1
    except OSError:
        return False  # it doesn't listen yet


def read_at(path, offset, size):
    with open(path, "rb") as file:
        return os.pread(file.fileno(), size, offset)


def test_unreadable(folder):
    """A part of a file that the disk can't give at a start; here it is cut off,
    once the file is in use. It may be readable again when it is cleaned."""
    cases.full_only()
    server = Server(folder)
    with server.client() as client:
        fill(client, 9000, b"v" * 10_000)
    server.kill()
    # Spare segments, which hold only zeros, follow the last.
    *earlier, last = [path for path in segments(folder)
                      if any(read_at(path, 1_100_000, 100))]
    least = sum(map(os.path.getsize, earlier)) // 10_500
    server = Server(folder, "--key-load-delay", 500, wait=False)
    check(wait_until(lambda: is_loading(server)), "it reads the first")
    os.truncate(last, 1_000_000)
    server.wait_ready()
    check("suffix .unread" in server.log(), "it is told", server.log())
    check(os.path.exists(last + ".unread"), "it stays", os.listdir(folder))
    with server.client() as client:
        keys = client("DBSIZE")
        check(0 < least < keys < 9000, "the others are there", keys)
        check(client("BGREWRITEAOF")[:1] == b"+", "written anew")
        check(wait_until(lambda: not os.path.exists(last)), "it goes")
        check(os.path.exists(last + ".unread"), "under that name it stays")
    server.kill()


def mount(folder, mib):
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m",
                           "kula-test", folder], capture_output=True)
    return done.returncode == 0


def test_full_disk(folder):
    if not mount(folder, 256):
        cases.skip("cannot mount tmpfs")
    try:
        full_disk(folder)
    finally:
        subprocess.run(["umount", "-l", folder], check=True)


def test_rewrite_without_room(folder):
    """Two segments take the disk: a third would leave none for writers."""
    cases.full_only()
    if not mount(folder, 64):  # for segments of 4 MiB that do not grow
        cases.skip("cannot mount tmpfs")
    try:
        server = Server(folder)
        subprocess.run(["mount", "-o", "remount,size=13m", folder], check=True)
        with server.client() as client:
            check(fill(client, 5000, b"v" * 950) is None, "there is room")
            client("BGREWRITEAOF")
            check(wait_until(lambda: persistence(
                client, "aof_rewrite_scheduled") == 0), "it is decided")
            status = persistence(client, "aof_last_bgrewrite_status", str)
            check(status == "err", "no room to rewrite", status)
            check(fill(client, 600) is None, "writes go on")
        server.kill()
    finally:
        subprocess.run(["umount", "-l", folder], check=True)


def full_disk(folder):
    ballast = os.path.join(folder, "ballast")
    with open(ballast, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, 100 * MIB)
    server = Server(folder, "--appendfsync", "always",
                    "--client-query-buffer-limit", "1gb")
    with server.client() as client:
        reply = client("SET", "large", b"x" * 170_000_000)
        check(reply == FULL, "a value that there is no room for", reply)
        check(client("EXISTS", "large") == 0, "it is not there")
        count = 0
        while (reply := client("SET", f"key:{count}", b"x" * 100_000)) == b"+OK":
            count += 1
        check(reply == FULL, "a write to a full disk", reply)
        check(count > 500, "it had room for", count)
        check(client("GET", "key:0") == b"x" * 100_000, "reads go on")
        gone = [f"key:{i}" for i in range(0, count, 2)]
        check(client("DEL", *gone) == len(gone), "keys can be removed")
        check(wait_until(lambda: client("SET", "more", 1) == b"+OK"),
              "which makes room")

        def is_full():  # compaction may still end a refusal
            nonlocal count
            while (reply := client("SET", f"key:{count}",
                                   b"x" * 100_000)) == b"+OK":
                count += 1
            return reply == FULL and "be written: No space left" in server.log()

        check(peer.wait_until(is_full), "full again, as the log says",
              server.log())
        os.remove(ballast)
        check(wait_until(lambda: client("SET", "again", 1) == b"+OK"),
              "with room again, writes are taken")
        check(peer.wait_until(lambda: "can be written again" in server.log()),
              "and that", server.log())
    server.kill()
    server = Server(folder)
    with server.client() as client:
        check(client("DBSIZE") == count + 2 - len(gone),
              "and all of it is there", (client("DBSIZE"), count, len(gone)))
    server.kill()


TESTS = (test_clean_restart, test_loading, test_switching,
         test_switching_in_exec, test_switching_while_replies_wait,
         test_snapshot, test_cleaning, test_kills)
if "thread" not in SANITIZED:  # about files: no new ways for threads to meet
    TESTS += (test_memory, test_damage, test_strangers,
              test_forgotten_directive, test_failed_sync_before,
              test_large_value_at_the_end, test_large_value_of_any_size,
              test_switching_in_vain, test_unreadable,
              test_rewrite_without_room, test_full_disk)

run_in_folders(TESTS)
