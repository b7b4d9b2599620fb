#!/usr/bin/env python3
"""Strangers, strays and damage on the bus of a real ring.

Random bytes, handshakes that are cut short, altered or replayed, lengths that
can't be, a node of another ring, one with another secret, a copied data
directory, altered and cut frames between nodes, a peer that doesn't read. No
node crashes or grows or changes what it holds; who is refused is named in the
log, once.

KULA_LONG=1: more of everything. KULA_SEED: of the random bytes. Exit 77 where
kula-ctl was not built."""

import itertools
import json
import os
import random
import re
import shutil
import socket
import sys
import threading

sys.dont_write_bytecode = True

import cases  # noqa: E402
import resp  # noqa: E402
import ring as rings  # noqa: E402
from ports import free_port  # noqa: E402
from ring import PATIENT, Node, Ring  # noqa: E402
from ring_load import Load  # noqa: E402
from script import (MIB, SANITIZED, check,  # noqa: E402
                    new_folder, pairs, run_tests, scaled, wait_until)

dice = random.Random(int(os.environ.get("KULA_SEED", "1")))
HEAD_BYTES = 48
WELCOME, REFUSED = 4, 5
SECRET = ["--ring-secret", rings.SECRET]
HANG = 90  # seconds after which a wait fails


def by_default(runs):
    """Without --full, each case runs in one build."""
    if not runs:
        cases.full_only()


def wait_for_more(nodes, counter, count):
    """Wait until an INFO counter, summed over the nodes, grows by `count`."""
    def total():
        return sum(int(re.search(rf"{counter}:(\d+)",
                                 node.call("INFO", "ring").decode())[1])
                   for node in nodes)

    goal = total() + count
    check(wait_until(lambda: total() >= goal, scaled(HANG, 10 * HANG)),
          f"{counter} grows")


def types_in(data):
    """The types of the frames in what a node sent."""
    out, at = [], 0
    while at + HEAD_BYTES <= len(data):
        out.append(data[at + 3])
        at += HEAD_BYTES + int.from_bytes(data[at + 4:at + 8], "little")
    return out


class Stranger:
    """A connection to a node's bus."""

    def __init__(self, node):
        self.sock = resp.connect((node.host, node.bus_port), HANG)
        self.got = b""

    def send(self, data):
        try:
            self.sock.sendall(data)
        except OSError:
            pass  # thrown out already

    def end(self):
        """Says that nothing more will come."""
        try:
            self.sock.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # thrown out already

    def wait_for(self, size):
        """True if the node sent so much; False if it closed before."""
        try:
            while len(self.got) < size:
                piece = self.sock.recv(65536)
                if not piece:
                    return False
                self.got += piece
        except ConnectionResetError:
            return False
        return True

    def rest(self):
        """What came until the node closed; None if it did not."""
        try:
            while True:
                piece = self.sock.recv(65536)
                if not piece:
                    break
                self.got += piece
        except ConnectionResetError:
            pass
        except TimeoutError:
            return None
        finally:
            self.sock.close()
        return self.got


def state_of(ring, keys):
    """What must not change: members, map, and all copies of some keys."""
    out = []
    for node in ring.nodes:
        facts = node.facts("KULA.STATUS")
        # who was out of sight too often is on probation for a while
        rows = sorted((row["id"], row["number"],
                       row["phase"].replace(b"probation", b"normal"))
                      for row in map(pairs, facts["nodes"]))
        out.append((facts["members"], facts["map_hash"], rows))
    return out, ring.copies(keys)


class Watch:
    """A node before and after an attack."""

    def __init__(self, node):
        self.node = node
        self.memory, self.descriptors = node.resident(), node.descriptors()

    def compare(self, what, mib=16):
        node = self.node
        check(node.is_running(), f"{what}: node {node.index} lives",
              node.tail())
        grown = node.resident() - self.memory
        check(SANITIZED or grown < mib * MIB,
              f"{what}: node {node.index} does not grow", grown)
        check(wait_until(lambda: node.descriptors() <= self.descriptors + 2),
              f"{what}: its descriptors are free again",
              (self.descriptors, node.descriptors()))


def record_handshakes(ring):
    """What callers say, from real connections that node 0 opens anew: a list
    of tapes; a tape is a list of (direction, bytes)."""
    path = os.path.join(new_folder(), "tape")
    ring.relay.order(record=path)
    ring.relay.order(cut=0)
    ring.check_healthy("links come back")
    client = ring.nodes[0].client()
    for i in range(200):  # commands of all workers: links that carry copies
        client("SET", f"tape:{i}", "x")
    client.close()
    ring.relay.order(record=None)
    tapes, i = [], 0
    while os.path.exists(f"{path}.{i}"):
        with open(f"{path}.{i}") as file:
            # the recorder may still be writing the last line
            rows = [json.loads(line) for line in file if line.endswith("\n")]
        tapes.append([(way, bytes.fromhex(data)) for _, way, data in rows])
        i += 1
    tapes = [tape for tape in tapes if len(types_in(b"".join(
        data for way, data in tape if way == ">"))) >= 3]
    check(tapes, "handshakes are recorded", i)
    return tapes


# ---- before a handshake ends ------------------------------------------------

def noise(ring, tapes):
    node = ring.nodes[1]
    for i in range(scaled(100, 5000)):
        stranger = Stranger(node)
        head = dice.choice((b"", b"K", b"Ku", b"Ku\x01", b"Ku\x01\x01"))
        stranger.send(head + dice.randbytes(dice.randrange(1, 3000)))
        stranger.end()
        got = stranger.rest()
        if got is None or WELCOME in types_in(got):
            check(False, "random bytes are thrown out", (i, got))
    check(True, "random bytes")


def lengths(ring, tapes):
    """Lengths that can't be: refused at the head."""
    node = ring.nodes[1]
    for kind in (1, 2, 3, 4, 5, 6, 8, 9, 16, 18, 32, 48, 255):
        for size in (4097, 65536, 1 << 30, 1_153_433_601, 0xffffffff):
            stranger = Stranger(node)
            stranger.send(b"Ku\x01" + bytes([kind]) + size.to_bytes(4, "little")
                          + dice.randbytes(40))
            got = stranger.rest()
            check(got is not None and WELCOME not in types_in(got),
                  f"type {kind} of {size} bytes is refused at once", got)
    held = [Stranger(node) for _ in range(scaled(50, 1000))]
    for stranger in held:  # and waits for the rest of a HELLO, not for ever
        stranger.send(b"Ku\x01\x01" + (4096).to_bytes(4, "little"))
    check(all(stranger.rest() is not None for stranger in held),
          "who does not go on is thrown out")


def replays(ring, tapes):
    """A recorded HELLO is answered by a fresh challenge, so the recorded PROOF
    is worth nothing; the frames behind it are never looked at."""
    for tape in tapes[:scaled(10, 100)]:
        said = [data for way, data in tape if way == ">"]
        whole = b"".join(said)
        for node in ring.nodes[1:]:
            stranger = Stranger(node)
            hello = HEAD_BYTES + int.from_bytes(whole[4:8], "little")
            stranger.send(whole[:hello])
            stranger.wait_for(HEAD_BYTES)
            stranger.send(whole[hello:])
            got = stranger.rest()
            check(got is not None and WELCOME not in types_in(got) and
                  REFUSED in types_in(got), "a replay is refused",
                  got and types_in(got))


def cut_short(ring, tapes):
    node = ring.nodes[2]
    whole = b"".join(data for way, data in tapes[0] if way == ">")
    sizes = range(1, min(len(whole), scaled(260, 1000)), scaled(7, 1))
    for size in sizes:
        stranger = Stranger(node)
        stranger.send(whole[:size])
        stranger.end()
        got = stranger.rest()
        if got is None or WELCOME in types_in(got):
            check(False, "half a handshake", (size, got))
    check(True, "half a handshake")


def altered(ring, tapes):
    """One bit of the HELLO or of the PROOF is another."""
    node = ring.nodes[2]
    whole = b"".join(data for way, data in tapes[0] if way == ">")
    hello = HEAD_BYTES + int.from_bytes(whole[4:8], "little")
    wrong = []
    for at in range(0, min(len(whole), hello + 80), scaled(3, 1)):
        bad = bytearray(whole)
        bad[at] ^= 1 << dice.randrange(8)
        stranger = Stranger(node)
        stranger.send(bytes(bad))
        stranger.end()
        got = stranger.rest()
        if got is None or WELCOME in types_in(got):
            wrong.append((at, got))
    check(not wrong, "an altered handshake", wrong[:3])


def crowd(ring, tapes):
    """More connections than a node keeps, which say nothing."""
    node = ring.nodes[1]
    held = []
    for _ in range(scaled(500, 6000)):
        try:
            held.append(Stranger(node))
        except OSError:
            break
    check(node.call("PING") == "+PONG", "clients are served meanwhile")
    check(ring.nodes[0].call("SET", "crowd", "x") == "+OK", "writes go on")
    ended = [stranger.rest() is not None for stranger in held]
    check(all(ended), "the silent are thrown out", ended.count(False))


def test_strangers():
    by_default(SANITIZED)
    ring = Ring(3, *SECRET, *PATIENT, way="relay", name="abused")
    ring.start()
    keys = [f"kept:{i}" for i in range(200)]
    client = ring.nodes[0].client()
    for key in keys:
        check(client("SET", key, key) == "+OK", "SET")
    client.close()
    tapes = record_handshakes(ring)
    ring.check_healthy("healthy before")
    before = state_of(ring, keys)
    for attack in (noise, lengths, replays, cut_short, altered, crowd):
        name = attack.__name__
        watches = [Watch(node) for node in ring.nodes]
        lines = [len(node.log().splitlines()) for node in ring.nodes]
        attack(ring, tapes)
        for watch, count in zip(watches, lines):
            watch.compare(name)
            new = watch.node.log().splitlines()[count:]
            check(len(new) < 30, f"{name}: the log does not fill",
                  (len(new), new[:10]))
    check(state_of(ring, keys) == before, "nothing has changed")
    ring.check_healthy("healthy afterwards")
    ring.stop()


# ---- nodes that don't belong ------------------------------------------------

def outsider(ring, *options, dir=None):
    return Node("--rack", "r9", "--ring-seeds", *ring.seeds, *options, dir=dir)


def stray(ring, what, words, options, name="refused"):
    """A real server that wants to join and may not."""
    node = outsider(ring, "--ring-name", name, *options)
    lines = [len(n.log().splitlines()) for n in ring.nodes]
    node.start()

    def named():
        return any(word in line for word in words for n, count in
                   zip(ring.nodes + [node], lines + [0])
                   for line in n.log().splitlines()[count:])

    check(wait_until(named, HANG), f"{what}: refused by name",
          [n.tail() for n in ring.nodes + [node]])
    wait_until(lambda: "Ready to accept" in node.log(), HANG)
    wait_for_more([node], "bus_refusals", scaled(9, 60))  # it retries
    for n, count in zip(ring.nodes, lines):
        new = [line for line in n.log().splitlines()[count:]
               if any(word in line for word in words)]
        check(len(new) <= 1, f"{what}: logged once", new)
    refusals = [line for line in node.log().splitlines()
                if "refused" in line or "itself" in line]
    print(f"{what}:", [line for n, count in zip(ring.nodes, lines)
                       for line in n.log().splitlines()[count:]][:1],
          refusals[:1], flush=True)
    check(node.is_running(), f"{what}: it goes on trying", node.tail())
    reply = node.call("SET", "stray", "x")
    check(isinstance(reply, str) and reply.startswith("-"),
          f"{what}: it serves nobody", reply)
    node.kill()


def test_strays():
    by_default(not SANITIZED)
    ring = Ring(3, *SECRET, *PATIENT, name="refused")
    ring.start()
    client = ring.nodes[0].client()
    keys = [f"kept:{i}" for i in range(100)]
    for key in keys:
        client("SET", key, key)
    client.close()
    ring.check_healthy("healthy before")
    before = state_of(ring, keys)
    watches = [Watch(node) for node in ring.nodes]
    stray(ring, "another ring", ["another ring"], SECRET, "elsewhere")
    stray(ring, "another secret", ["secret", "proof"],
          ["--ring-secret", "this is not the secret"])
    stray(ring, "no secret", ["secret", "proof"], [])
    copied(ring)
    for watch in watches:
        watch.compare("strays")
    ring.check_healthy("healthy afterwards", HANG)
    after = state_of(ring, keys)
    check(after == before, "nothing has changed",
          (before[0], after[0]))
    ring.stop()


def copied(ring):
    """A second process with the id of a node that runs: it is refused by name
    and serves nobody; the first one goes on. Its start at another address
    later is not taken for one."""
    first = ring.nodes[0]
    copy = os.path.join(new_folder(), "copied")
    shutil.copytree(first.dir, copy)
    node = outsider(ring, *SECRET, "--ring-name", "refused", dir=copy)
    lines = [len(n.log().splitlines()) for n in ring.nodes]
    node.start()

    def named(n, count):
        return [line for line in n.log().splitlines()[count:]
                if "a copied data directory" in line]

    check(wait_until(lambda: "IN USE" in node.log() and
                     any(map(named, ring.nodes, lines)), HANG),
          "a copied data directory is named by both sides",
          [n.tail() for n in ring.nodes + [node]])
    wait_for_more(ring.nodes, "gossip_frames_sent", scaled(20, 300))
    for n, count in zip(ring.nodes, lines):
        check(len(named(n, count)) <= 1, "it is logged once",
              named(n, count))
    own = [line for line in node.log().splitlines() if "IN USE" in line]
    check(len(own) == 1, "and by the copy", own)
    print("a copied data directory:", own[0],
          [named(n, count) for n, count in zip(ring.nodes, lines)],
          flush=True)
    wait_until(lambda: "-LOADING" not in str(node.call("GET", "kept:1")))
    reply = node.call("GET", "kept:1")
    check(isinstance(reply, str) and reply.startswith("-DUPLICATE "),
          "the copy serves nobody", reply)
    for n in ring.nodes:
        check(n.call("GET", "kept:1") == b"kept:1", "the others do")
    node.kill()


def writes(node, value):
    try:
        return node.call("SET", "k", value) == "+OK"
    except OSError:
        return False


def test_quick_starts():
    """Killed and started at once, again and again, also elsewhere, while the
    others may still believe that it is up: nobody takes it for a copy."""
    by_default(not SANITIZED)
    ring = Ring(3, *SECRET, *PATIENT, name="quick")
    ring.start()
    node = ring.nodes[2]
    for i in range(scaled(6, 60)):
        node.kill()
        if i % 2:
            node.port = free_port()
        node.start()
        if i % 3 == 2:
            check(wait_until(lambda: writes(node, i), HANG),
                  "it serves again", node.tail())
    ring.check_healthy("healthy after quick starts")
    for n in ring.nodes:
        check("a copied data directory" not in n.log(), "no copy is seen",
              n.tail())
    ring.stop()


# ---- damage between nodes ---------------------------------------------------

def hurt_links(ring, rule, rarity, breaks):
    links = list(itertools.permutations(range(len(ring)), 2))
    for link in links:
        ring.relay.rule(rule, *link, rarity)
    wait_for_more(ring.nodes, "bus_links_lost", breaks)
    for link in links:
        ring.relay.rule("open", *link)


def test_damage():
    """Bits turn over and connections end in the middle of frames, under load:
    nothing is lost, nothing wrong is taken in."""
    by_default(SANITIZED)
    ring = Ring(3, *SECRET, way="relay", name="damaged")
    ring.start()
    load = Load(ring, 10, 200).start()
    load.settle()
    watches = [Watch(node) for node in ring.nodes]
    for rule in ("alter", "shorten"):
        hurt_links(ring, rule, 50, scaled(20, 300))
    load.stop()
    ring.check_healthy("healthy after damage")
    for watch in watches:
        watch.compare("damage", 64)
    check(not load.wrong, "reads", load.wrong[:3])
    for node in ring.nodes:
        load.verify(node, "damage")
    differing = ring.differing(load.keys())
    check(not differing, "all copies agree", list(differing.items())[:3])
    ring.stop()


def test_peer_that_does_not_read():
    """Two nodes take 60 MB of writes while the third reads nothing of what they
    send to it, but still speaks to them: the memory they need beyond the values
    is bounded, and every write succeeds, if need be after retries."""
    by_default(not SANITIZED)
    limit = "800mb" if SANITIZED else "400mb"  # freed memory is quarantined
    ring = Ring(3, *SECRET, "--maxmemory", limit, way="relay", name="deaf")
    ring.start()
    a, b, c = ring.nodes
    for node in ring.nodes:  # the links broke: all tenures are taken anew
        client = node.client(60)
        for i in range(400):
            key = f"deaf:{i // 100}:{i % 100}"
            check(wait_until(lambda: client("SET", key, "x") == "+OK"),
                  "SET")
        client.close()
    watches = [Watch(node) for node in (a, b)]
    ring.cut(a, c, one_way=True)
    ring.cut(b, c, one_way=True)
    value = b"x" * 100_000
    failed, finished, count = [], [], scaled(150, 600)

    def write(node, number):
        client = node.client(60)

        def is_stored(i):
            reply = client("SET", f"deaf:{number}:{i % 100}", value)
            if reply != "+OK":
                failed.append((i, reply))
            return reply == "+OK"

        if all(wait_until(lambda: is_stored(i), HANG)
               for i in range(count)):
            finished.append(number)
        client.close()

    threads = [threading.Thread(target=write, args=(node, number))
               for number, node in enumerate((a, b, a, b))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    check(len(finished) == 4 and len(failed) < count, "writes go on",
          (finished, len(failed), failed[-3:]))
    # 400 values of 100 KB on each; queues of 64 MB a link
    for watch in watches:
        watch.compare("a deaf peer", 40 + 2 * 2 * 64 + 64)
    grown = [(w.node.resident() - w.memory) // MIB for w in watches]
    print(f"a deaf peer: {grown} MiB more, {len(failed)} writes failed")
    ring.heal()
    ring.check_healthy("it reads again")
    keys = [f"deaf:{n}:{i}" for n in range(4) for i in range(100)]
    ring.check_copies(keys, "a deaf peer")
    ring.stop()


if __name__ == "__main__":
    run_tests(globals())
