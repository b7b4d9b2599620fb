#!/usr/bin/env python3
"""Rings of real servers under load while nodes are killed, stopped, cut off.

Three nodes, three copies, quorums of two. Service resumes during each fault,
everything acknowledged is there afterwards, all copies agree, and in strict
mode no lock is held twice.

KULA_LONG=1 uses more clients and longer faults, and needs an idle machine: it
also limits how many requests may fail or take over 100 ms during a fault.
Arguments select tests by name. Exit 77 where kula-ctl was not built."""

import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import time

sys.dont_write_bytecode = True

import cases  # noqa: E402
import ring as rings  # noqa: E402
from ports import free_port, is_free  # noqa: E402
from resp import command  # noqa: E402
from ring import PATIENT, STEADY, Ring  # noqa: E402
from ring_load import TIMEOUT_S, Load, Locks  # noqa: E402
from script import (LONG, check, new_folder,  # noqa: E402
                    pairs, run_tests, scaled, wait_until)
from servers import CTL, SERVER, TOP  # noqa: E402

KILL_S, EVENT_S = 1, 2  # how many seconds' worth of requests may be bad
TRIES = 3
CUT_OFF_COMMANDS = (("SET", "cut:off", "x"), ("GET", "cut:off"),
                    ("INCR", "cut:number"))


def partition_way():
    if rings.can_have_spaces():
        return "spaces"
    print("no network namespaces here: partitions by a relay on loopback")
    return "relay"


class Story:
    """A ring under load, what is done to it, what that costs."""

    def __init__(self, ring, load):
        self.ring, self.load = ring, load
        self.events = []   # (what, start)
        self.windows = []  # of this fault: (what, start, seconds' worth)
        self.excess = []   # what of it should not have been

    def event(self, what, act, worth, seconds):
        start = time.monotonic()
        self.events.append((what, round(start, 3)))
        self.windows.append((what, start, worth))
        act()
        if seconds > 0:
            time.sleep(seconds)  # the least duration of this phase
            self.wait_for_service(what, start)

    def wait_for_service(self, what, since):
        check(wait_until(lambda: self.load.is_served(since)),
              f"{what}: every client is served")

    def suffers(self, fault, *args):
        """False if the ring does not get well again."""
        for _ in range(TRIES):
            self.windows, self.excess = [], []
            if not fault(*args):
                return False
            if not LONG:
                return True
            self.judge()
            if not self.excess:
                break
            print("more than it may cost:", self.excess, flush=True)
        check(not self.excess, f"{fault.__name__}: what it costs", self.excess)
        return True

    def healthy_again(self, what):
        """The ring is whole; then each client goes back to its node. From the
        return on, no request fails."""
        ok = self.ring.check_healthy(f"{what}: the ring is healthy again")
        if ok:
            self.event(f"{what}, clients are back", self.load.go_home, 0, 2)
        return ok

    def kill_and_restart(self, node, seconds):
        what = f"node {node.index} killed"
        self.event(what, node.kill, KILL_S, seconds)
        self.event(f"{what}, it returns", node.start, 0, 0)
        return self.healthy_again(what)

    def stop_and_continue(self, node, seconds):
        what = f"node {node.index} stopped for {seconds} s"
        self.event(what, node.pause, EVENT_S, seconds)
        self.event(f"{what}, it goes on", node.resume, EVENT_S, 4)
        return self.healthy_again(what)

    def cut_off(self, node, seconds):
        what = f"node {node.index} cut off for {seconds} s"
        self.event(what, lambda: self.ring.partition([node]), EVENT_S, 0)
        if LONG:
            self.excess += ask_the_smaller_side(self.load, node, seconds)
        for words in CUT_OFF_COMMANDS:
            check(wait_until(lambda: is_refused(node, words)),
                  f"{what}: NOQUORUM", words)
        self.wait_for_service(what, time.monotonic())
        self.event(f"{what}, healed", self.ring.heal, EVENT_S, 4)
        return self.healthy_again(what)

    def one_way(self, source, target, seconds):
        what = f"node {source.index} not heard by {target.index}"
        self.event(what, lambda: self.ring.cut(source, target, one_way=True),
                   EVENT_S, seconds)
        self.event(f"{what}, healed", self.ring.heal, EVENT_S, 4)
        return self.healthy_again(what)

    def judge(self):
        following = self.windows[1:] + [("", time.monotonic(), 0)]
        for (what, start, worth), (_, end, next_worth) in zip(self.windows,
                                                              following):
            # what was under way when the next node was hurt isn't counted
            rows = [row for row in self.load.between(start, end)
                    if worth or not next_worth or row[0] + row[1] < end]
            bad = self.load.bad(rows)
            failed = [row for row in bad if row[2]]
            allowed = worth * self.load.rate + self.load.noise * len(rows)
            last = max([row[0] - start for row in failed], default=0)
            print(f"{what}: {len(rows)} requests, {len(bad)} bad, "
                  f"{len(failed)} failed, the last after {last:.2f} s",
                  flush=True)
            shown = [(round(row[0] - start, 3), round(row[1], 3), *row[2:])
                     for row in failed]
            if worth > 0 and len(bad) > allowed:
                self.excess.append((f"{what}: more bad requests than {worth} s "
                                    "have", len(bad), allowed, shown[:5]))
            late = [row for row in shown if row[0] > worth]
            if late:
                self.excess.append((f"{what}: some fail after {worth} s",
                                    len(late), late[:3], late[-3:]))

    def finish(self, what):
        self.load.stop()
        self.ring.check_healthy(f"{what}: healthy in the end")
        check(not self.load.wrong, f"{what}: reads",
              (len(self.load.wrong), self.load.wrong[:5], self.events))
        for node in self.ring.nodes:
            self.load.verify(node, what)
        self.ring.check_copies(self.load.keys(), what)
        check(wait_until(lambda: count_hints(self.ring.nodes) == 0),
              f"{what}: no hints are left")


def is_refused(node, words):
    """A node without a quorum may time out at first, but never succeeds."""
    reply = str(node.call(*words))
    check(reply.startswith("-"), "an isolated node answers an error", reply)
    return reply.startswith("-NOQUORUM")


def count_hints(nodes):
    return sum(int(node.facts("KULA.HINTS")["total"][1:]) for node in nodes)


def ask_the_smaller_side(load, node, seconds):
    """After two seconds: NOQUORUM within quorum-timeout-ms + 100 ms (and what
    the slowest request took before anything happened). Returns what was not."""
    client = node.client(30)
    limit = int(client("CONFIG", "GET", "quorum-timeout-ms")[1]) / 1000 + 0.1
    limit += load.slowest
    until = time.monotonic() + seconds
    time.sleep(EVENT_S)
    asked, wrong = 0, []
    while time.monotonic() < until:
        for words in CUT_OFF_COMMANDS:
            start = time.monotonic()
            reply = client(*words)
            took = time.monotonic() - start
            asked += 1
            if not isinstance(reply, str) or \
                    not reply.startswith("-NOQUORUM") or (
                        took > limit and
                        not load.metronome.covers(start, start + took)):
                wrong.append((f"not NOQUORUM within {limit:.3f} s", words[0],
                              round(took, 3), reply))
    client.close()
    check(asked > 0, "the smaller side was asked")
    return wrong[:5]


def with_ring(story, *args, **more):
    ring = Ring(*args, **more)
    ring.start()
    story(ring)
    ring.stop()


def ceiling_story(ring):
    """What a node has promised is kept where no new file can be made."""
    node, client = ring.nodes[1], ring.nodes[1].client()
    path = os.path.join(node.dir, "kula.ceiling")
    os.mkdir(path + ".new")
    before = ceiling_of(path)
    keys = [("SET", b"k%d" % i, b"v") for i in range(100)]  # some are its own
    check(wait_until(lambda: client.sure(keys) and ceiling_of(path) > before),
          "the ceiling rises", (before, ceiling_of(path)))
    os.rmdir(path + ".new")


def ceiling_of(path):
    with open(path, "rb") as file:
        return int.from_bytes(file.read(), "little")


def test_ceiling():
    with_ring(ceiling_story, 3, *PATIENT)


# ---- under load -------------------------------------------------------------

def load_story(ring):
    load = Load(ring, 20, scaled(400, 1000)).start()
    locks = Locks(ring, scaled(15, 50), scaled(12, 40), seed=2).start()
    if LONG:
        rate = load.settle(5)
        print(f"{rate:.0f} requests/s, {100 * load.noise:.1f} % slow as a rule")
    story = Story(ring, load)
    story.wait_for_service("before any fault", 0)
    a, b, c = ring.nodes
    faults = [(story.kill_and_restart, b, scaled(4, 20)),
              (story.stop_and_continue, c, scaled(8, 30))]
    faults += [(story.cut_off, node, scaled(6, 20))
               for node in ((a, b, c) if LONG else (a,))]
    if LONG:
        faults += [(story.one_way, a, b, 20), (story.one_way, c, a, 20)]
    faults += [(story.kill_and_restart, node, scaled(2, 5))
               for node in ring.nodes]
    for fault in faults:
        if not story.suffers(*fault):
            break
    locks.stop()
    story.finish("under load")
    print(f"sloppy: {locks.taken()} locks taken, {len(locks.doubles())} held "
          "twice", flush=True)


def test_under_load():
    cases.full_only()  # tests/system/test_replication.py has short cases
    with_ring(load_story, 3, way=partition_way())


# ---- locks ------------------------------------------------------------------

def lock_story(ring):
    locks = Locks(ring, scaled(15, 50), scaled(12, 40), seed=3).start()
    a, b, c = ring.nodes
    phases = [("healthy", lambda: None, lambda: None, 1),
              ("killed", b.kill, b.start, scaled(3, 20)),
              ("stopped", c.pause, c.resume, scaled(6, 30)),
              ("cut off", lambda: ring.partition([a]), ring.heal,
               scaled(5, 20)),
              ("stopped shortly", b.pause, b.resume, 1)]
    if LONG:
        phases += [("one way", lambda: ring.cut(b, c, one_way=True),
                    ring.heal, 20),
                   ("cut off", lambda: ring.partition([b]), ring.heal, 20)]
        phases += [("killed", n.kill, n.start, 5) for n in ring.nodes]
    for name, hurt, heal, seconds in phases:
        before, start = locks.taken(), time.monotonic()
        hurt()
        time.sleep(seconds)
        if seconds > 1:
            wait_until(lambda: locks.taken() > before)
        during = locks.taken() - before
        heal()
        ok = ring.check_healthy(f"locks, {name}: the ring is healthy again")
        found = locks.doubles()
        print(f"strict, {name}: {during} locks taken, {len(found)} held twice "
              "so far", flush=True)
        if seconds > 1:  # who is gone for a second has perhaps not been missed
            check(during > 0, f"locks are taken while {name}")
        check(not found, f"strict, {name}: no lock is held twice",
              [[(r[0], round(r[1] - start, 3), round(r[2] - start, 3), r[3],
                 r[4]) for r in pair] for pair in found[:3]])
        if not ok:
            break
    locks.stop()
    check(not locks.doubles(), "strict: no lock is held twice")


def test_locks():
    cases.full_only()  # tests/system/test_partitions.py has a short case
    with_ring(lock_story, 3, "--quorum-mode", "strict", way=partition_way())


# ---- anything, in any order -------------------------------------------------

def chaos_story(ring, mode):
    """Short faults that follow each other, some before the last one is mended.
    Only what was acknowledged counts, and the locks in strict mode."""
    seed = int(os.environ.get("KULA_SEED", "1"))
    dice = random.Random(seed)
    load = Load(ring, 20, 400, seed).start()
    locks = Locks(ring, 30, 25, seed=seed).start()
    until = time.monotonic() + int(os.environ.get("KULA_CHAOS_S", "300"))
    done = []
    while time.monotonic() < until:
        node = dice.choice(ring.nodes)
        other = dice.choice([n for n in ring.nodes if n is not node])
        name, hurt, heal = dice.choice((
            ("kill", node.kill, node.start), ("stop", node.pause, node.resume),
            ("cut off", lambda: ring.partition([node]), ring.heal),
            (f"unheard by {other.index}",
             lambda: ring.cut(node, other, one_way=True), ring.heal)))
        seconds = dice.choice((0.1, 0.3, 0.6, 1, 2, 5))
        done.append((round(time.monotonic(), 3), node.index, name, seconds))
        hurt()
        time.sleep(seconds)
        heal()
        if dice.random() < 0.5 or name == "kill":  # one memory at a time
            ring.check_healthy(f"{done[-1]}: the ring is healthy again")
        else:
            time.sleep(dice.random())
        load.go_home()
    locks.stop()
    load.stop()
    ring.check_healthy("chaos: healthy in the end")
    what = f"{mode} chaos, KULA_SEED={seed}"
    check(not load.wrong, f"{what}: reads",
          (len(load.wrong), load.wrong[:3],
           [f for f in done
            if load.wrong and f[0] < load.wrong[0][0]][-6:]))
    for node in ring.nodes:
        load.verify(node, what)
    differing = ring.differing(load.keys())
    check(not differing, f"{what}: all copies agree",
          (len(differing), list(differing.items())[:5]))
    doubles = locks.doubles()
    print(f"{what}: {len(done)} faults, {locks.taken()} locks taken, "
          f"{len(doubles)} held twice", flush=True)
    if mode == "strict":
        check(not doubles, f"{what}: no lock is held twice",
              (doubles[:3], [f for f in done
                             if doubles and f[0] < doubles[0][1][2]][-4:]))


def test_chaos():
    if not LONG:
        cases.skip("needs utils/test soak")
    for mode in os.environ.get("KULA_MODES", "strict sloppy").split():
        with_ring(lambda ring: chaos_story(ring, mode), 3, "--quorum-mode",
                  mode, way=partition_way())


# ---- five nodes -------------------------------------------------------------

def five_story(ring):
    nodes = ring.nodes
    keys = [f"five:{i}" for i in range(scaled(500, 20000))]
    for i, node in enumerate(nodes):
        client = node.client()
        check(client("SET", f"from:{i}", i) == "+OK", "SET at each node")
        for other in nodes:
            check(other.call("GET", f"from:{i}") == str(i).encode(),
                  "GET at each node", (i, other.index))
        client.close()
    nodes[4].kill()
    client = nodes[0].client()
    replies = client.sure([("SET", key, "old") for key in keys])
    check(set(replies) == {"+OK"}, "four of five nodes take all writes",
          set(map(str, replies)))
    check(count_hints(nodes[:4]) == 0, "a quorum of owners needs no hints")
    nodes[3].kill()
    replies = client.sure([("SET", key, key) for key in keys])
    check(set(replies) == {"+OK"}, "three of five nodes take all writes",
          set(map(str, replies)))
    check(wait_until(lambda: count_hints(nodes[:3]) > 0),
          "stand-ins keep hints for the other two")
    nodes[3].start()
    nodes[4].start()
    ring.check_healthy("five: hints drain, the ring is healthy again")
    check(wait_until(lambda: count_hints(nodes) == 0), "no hint is left")
    for node in nodes:
        client = node.client()
        got = client.sure([("GET", key) for key in keys])
        check(got == [key.encode() for key in keys], "all keys, at each node",
              node.index)
        client.close()
    owners = {int(pairs(row)["number"][1:]): i
              for i, row in enumerate(own_rows(nodes))}
    held = ring.copies(keys)
    wrong = []
    for key in keys:
        slot = pairs(nodes[0].call("KULA.RING", "KEY", key))
        want = [held[key][owners[int(number[1:])]] for number in slot["owners"]]
        if len(want) != 3 or want[0] is None or want[1:] != want[:1] * 2:
            wrong.append((key, want))
    check(not wrong, "the three owners of each key hold the same",
          (len(wrong), wrong[:5]))


def own_rows(nodes):
    for node in nodes:
        for row in node.call("KULA.NODES"):
            if pairs(row)["self"] in (":1", "#t"):
                yield row


def test_five():
    with_ring(five_story, 5, *PATIENT)


# ---- utils/start ------------------------------------------------------------

def disk_story(ring):
    """Twice as much as fits into memory: nothing is evicted, and each command
    runs once, wherever its value is."""
    blob = random.Random(1).randbytes(5000)
    keys = [b"key:%d" % i for i in range(120_000)]
    clients = [node.client() for node in ring.nodes]
    replies = clients[0].sure([("SET", key, blob[i % 4000:][:1000])
                               for i, key in enumerate(keys)])
    check(set(replies) == {"+OK"}, "all are set", set(replies))
    for at, client in enumerate(clients):
        some = range(at, 3000, 7)
        wrong = [i for i in some
                 if client("GET", keys[i]) != blob[i % 4000:][:1000]]
        check(not wrong, "each value is right", wrong[:10])
    last = range(3000, 3300)
    check(all(clients[1]("WATCH", keys[i]) == "+OK" for i in last), "WATCH")
    clients[1]("UNWATCH")
    check({clients[2]("APPEND", keys[i], "+") for i in last} == {":1001"},
          "APPEND happens once")
    segment = os.path.join(ring.nodes[1].dir, "appendonlydir")
    with open(os.path.join(segment, min(os.listdir(segment))), "r+b") as file:
        file.seek(8192)
        file.write(b"?" * (20 << 20))
    for at in (0, 2, 1):
        right = [clients[at]("GET", keys[i]) == blob[i % 4000:][:1000]
                 for i in range(4000, 4300)]
        check(all(right), "what one disk has lost is right, there too", at)
    for client in clients:
        check(wait_until(lambda: client("DBSIZE") == ":120000"),
              "all keys are there", client("DBSIZE"))
        client.close()


def test_disk():
    cases.full_only()
    with_ring(disk_story, 3, *STEADY, "--appendonly", "yes", "--disk-max-bytes", "1gb",
              "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru",
              name="disk")


def end_story(ring):
    """A node that is to end answers first what is under way."""
    first = ring.nodes[0]
    client = first.client()
    check(client("SET", "k", "v") == "+OK", "SET")
    check(client("GET", "k") == b"v", "GET")
    for node in ring.nodes[1:]:
        node.pause()
    client.send("SET", "k", "w")
    check(wait_until(lambda: b"cmd=set" in first.here("CLIENT", "LIST")),
          "the SET is under way")
    first.process.send_signal(signal.SIGTERM)
    check(wait_until(lambda: "SIGTERM" in first.log()), "the signal is seen")
    for node in ring.nodes[1:]:
        node.resume()
    check(client.reply() == "+OK", "the reply comes")
    check(first.process.wait(30) == 0, "and the node ends")
    client.close()


def large_story(ring):
    """Many large values at once, most of them from other nodes: they wait for
    each other, no link breaks, and little is in memory twice."""
    size, count = 1_000_000, 100
    keys = [f"large:{i}" for i in range(count)]
    clients = [node.client(60) for node in ring.nodes]
    for client in clients:  # the same pipeline from all sides
        client.sock.sendall(b"".join(
            command("SET", key, key.encode() * (size // len(key)))
            for key in keys[:20]))
    check(all(client.reply() == "+OK" for client in clients for _ in range(20)),
          "pipelines of large SETs")
    clients[0].many([("SET", key, key.encode() * (size // len(key)))
                     for key in keys])
    before = [node.resident() for node in ring.nodes]
    for client in clients:
        client.sock.sendall(b"".join(command("GET", key) for key in keys * 3))
    time.sleep(1)  # nobody reads
    grown = [node.resident() - was for node, was in zip(ring.nodes, before)]
    check(max(grown) < 300_000_000, "memory for what nobody reads", grown)
    wrong = 0
    for i in range(3 * count):
        for client in clients:
            value = client.reply()
            wrong += not isinstance(value, bytes) or \
                not value.startswith(keys[i % count].encode())
    check(wrong == 0, "pipelines of large GETs", wrong)
    for client in clients:
        client.close()
    # all of one slot, so from one node over one link
    tagged = [f"{{u}}:{i}" for i in range(count)]
    with ring.nodes[0].client(60) as client:
        client.many([("SET", key, key.encode() * (size // len(key)))
                     for key in tagged])
        client("MULTI")
        client("DBSIZE")
        check(client("EXEC") == [":200"], "DBSIZE of the ring in a transaction")
        check(client("DBSIZE") == ":200", "and without one")
        check(client("RANDOMKEY") is not None, "RANDOMKEY")
    for node in ring.nodes:
        with node.client(60) as client:
            client.sock.sendall(b"".join(command("GET", key)
                                         for key in tagged))
            wrong = sum(not client.reply().startswith(key.encode())
                        for key in tagged)
            check(wrong == 0, "pipelines of large GETs of one slot", wrong)
    for node in ring.nodes:
        check("unsent" not in node.log(), "no link breaks", node.log()[-2000:])


def test_large_values():
    cases.full_only()
    with_ring(large_story, 5, *STEADY, name="large")


def test_end():
    with_ring(end_story, 3, *STEADY, name="end")


def test_start_script():
    """With the programs of this build, as utils/start would run them in a tree
    that is built in place."""
    if shutil.which("redis-cli") is None:
        cases.skip("redis-cli is not installed")
    tree = new_folder("a b")
    shutil.copytree(TOP / "utils", os.path.join(tree, "utils"))
    for folder in ("src/ctl", "deps"):
        os.makedirs(os.path.join(tree, folder))
    shutil.copy(TOP / "src/ctl/local.mk", tree + "/src/ctl")
    os.symlink(SERVER, tree + "/src/kula-server")
    os.symlink(CTL, tree + "/src/kula-ctl")
    # The installer fails, as it does without root.
    for name, text in (("config.status", ""),
                       ("deps/install", "#!/bin/sh\nexit 1\n"),
                       ("Makefile", "src/kula-server src/kula-ctl:\n")):
        with open(os.path.join(tree, name), "w") as file:
            file.write(text)
    os.chmod(tree + "/deps/install", 0o755)
    with open(tree + "/utils/start", "r+") as file:
        text = re.sub("(8|9|26)379", lambda _: str(free_port(5)), file.read())
        file.seek(0)
        file.write(text)
    port = free_port(5)
    try:
        start_script(tree, port)
    finally:
        code, out = shell(tree + "/utils/stop")
        check(code == 0 and "has stopped" in out, "utils/stop", (code, out))
        check(wait_until(lambda: is_free(port)), "the port is free")


def shell(*words):
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=120)
    return done.returncode, done.stdout.decode()


def start_script(tree, port):
    code, out = shell(tree + "/utils/start", "--port", port, "--",
                      "--maxmemroy", "100mb")
    check(code != 0 and "maxmemroy" in out, "a typing error", (code, out))
    start = time.monotonic()
    code, out = shell(tree + "/utils/start", "--port", port, "--",
                      "--maxmemory", "100mb")
    check(code == 0, "utils/start", (code, out))
    check(shell("redis-cli", "-p", port, "set", "gift", "armshell")[1] ==
          "OK\n", "set at the first node")
    check(shell("redis-cli", "-p", port + 2, "get", "gift")[1] ==
          "armshell\n", "get at the last")
    code, out = shell(CTL, "-p", port + 1, "status", "--nodes", 3,
                      "--wait=90")
    print(f"utils/start: a healthy ring after {time.monotonic() - start:.1f} s")
    check(code == 0 and out.startswith("HEALTHY"), "kula-ctl status",
          (code, out))
    code, out = shell(tree + "/utils/start", "--port", port)
    check(code == 0 and "already" in out, "utils/start again", (code, out))
    code, out = shell(tree + "/utils/start", "--nodes", 1)
    check(code != 0 and "has a ring of 3 nodes" in out, "one of them alone",
          (code, out))
    check(shell(tree + "/utils/stop")[0] == 0, "utils/stop")
    code, out = shell(tree + "/utils/start")
    check(code == 0 and shell("redis-cli", "-p", port + 1, "config", "get",
                              "maxmemory")[1] == "maxmemory\n104857600\n",
          "it goes on with the same arguments", (code, out))
    code, out = shell(tree + "/utils/start", "--nodes", 4)
    check(code == 0 and "a ring of 4 nodes" in out, "one more", (code, out))
    code, out = shell(CTL, "-p", port, "status", "--nodes", 4,
                      "--wait=90")
    check(code == 0, "a ring of four", (code, out))
    check(shell(tree + "/utils/stop")[0] == 0, "utils/stop")
    with socket.create_server(("127.0.0.1", port + 1)) as taken:
        taken.set_inheritable(True)
        with subprocess.Popen(["sleep", "60"], close_fds=False) as child:
            code, out = shell(tree + "/utils/start")
            child.kill()
    check(code == 0 and f"Port {port + 1}, which node 2 had, is taken by" in out
          and f"(pid {os.getpid()})" in out and "another" not in
          out.replace("gets another one", ""), "who has its port", (code, out))
    check(f"port {port + 2}: " in out and f"port {port + 3}: " in out and
          f"ports {port} {port + 4} {port + 2} {port + 3}." in out,
          "the others keep theirs", (code, out))


if __name__ == "__main__":
    assert TIMEOUT_S <= EVENT_S
    run_tests(globals())
