#!/usr/bin/env python3
"""Rings of three, for ThreadSanitizer above all: their nodes have several
workers, a log and clients that write the same keys through all of them. How fast
anything is does not matter, and no node may take another for gone: here they are
slow."""

import sys
import threading

sys.dont_write_bytecode = True

import ring as rings  # noqa: E402
from script import check, run_tests, wait_until  # noqa: E402

CLIENTS, ROUNDS = 6, 5
KEYS = 300
DELAY_US = 300  # for each entry of a log: there are some for each slot, too


def commands(client, at):
    """Of all kinds that meet other threads; each may happen twice."""
    shared, own = f"shared:{at % 7}", f"own:{client}:{at}"
    return [("SET", shared, f"{client}:{at}"), ("GET", shared),
            ("SET", own, "x" * (at * 97 % 5000)), ("INCR", "count"),
            ("MSET", own, "a", f"other:{at}", "b"),
            ("MGET", own, shared, f"other:{at}"),
            ("MULTI",), ("SET", "left", at), ("SET", "right", at), ("EXEC",),
            ("EXPIRE", own, 100), ("APPEND", shared, "more"),
            ("DEL", f"own:{client}:{at - 1}"), ("KULA.VERSION", shared),
            ("DBSIZE",), ("SCAN", 0), ("INFO",)]


class Writer(threading.Thread):
    def __init__(self, node, number):
        super().__init__(daemon=True)
        self.node, self.number, self.rounds = node, number, 0
        self.start()

    def run(self):
        client = self.node.client(120)
        for at in range(ROUNDS):
            client.sure(commands(self.number, at))
            self.rounds += 1
        client.close()


def is_serving(node):
    """Its links to the others are open: it takes a moment."""
    try:
        return node.call("GET", "key:0") in (b"old", b"new")
    except OSError:
        return False


def is_loading(node):
    return b"\nloading:1" in node.call("INFO", "persistence")


def one_loads(ring):
    """Clients of a node that reads its log back are served by the others."""
    node, served = ring.nodes[2], 0
    ring.nodes[0].client(120).sure([("SET", f"key:{i}", "old")
                                    for i in range(KEYS)])
    node.kill()
    ring.nodes[0].client(120).sure([("SET", f"key:{i}", "new")
                                    for i in range(0, KEYS, 2)])
    node.options += ["--key-load-delay", DELAY_US]
    node.start()
    check(wait_until(lambda: is_serving(node), 60),
          "it has found the others", node.tail())
    client = node.client(120)
    while is_loading(node):
        at = served % KEYS
        answers = client.many([("GET", f"key:{at}"), ("SET", f"own:{at}", at),
                               ("GET", f"own:{at}"), ("INCR", "loads")])
        if answers != [b"old" if at % 2 else b"new", "+OK", b"%d" % at,
                       f":{served + 1}"]:
            check(False, "what it answers while it loads", answers)
            break
        served += 1
    check(served > 0, "clients are served meanwhile", served)
    check(ring.check_healthy("it has come back", 300), "healthy")
    check(client("GET", "loads") == b"%d" % served, "nothing is lost", served)
    keys = [f"key:{i}" for i in range(0, KEYS, 100)] + ["own:0", "loads"]
    check(wait_until(lambda: not ring.differing(keys), 60),
          "all hold the same copies", ring.differing(keys))
    print(f"{served} rounds while it was loading")


def test_threads_of_a_ring():
    ring = rings.Ring(3, "--appendonly", "yes", "--node-timeout-ms", "60000",
                      *rings.PATIENT)
    for node in ring.nodes:
        node.start()
    if not ring.check_healthy("a ring of three comes up", 300):
        return
    writers = [Writer(ring.nodes[i % 3], i) for i in range(CLIENTS)]
    check(ring.nodes[0].client(120)("SAVE") == "+OK", "SAVE meanwhile")
    for writer in writers:
        writer.join(600)
    check([writer.rounds for writer in writers] == [ROUNDS] * CLIENTS,
          "all is answered", [writer.rounds for writer in writers])
    values = {str(node.client(60)("GET", "shared:3")) for node in ring.nodes}
    check(len(values) == 1, "all nodes answer alike", values)
    one_loads(ring)
    ring.stop()


if __name__ == "__main__":
    run_tests(globals())
