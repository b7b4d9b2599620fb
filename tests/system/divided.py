"""Find keys in different replica sets of a divided ring, and race on them."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import resp
from harness import lasting_ring, pairs, wait_for

ZONES = 3
_serials = itertools.count()


def in_zones(ring):
    """Put six unstarted nodes into three zones. Others keep a rack each."""
    if len(ring) == 2 * ZONES:
        for index, node in enumerate(ring):
            node.options += ["--rack", f"r{index % ZONES}"]
    return ring


@contextlib.contextmanager
def relayed_ring(folder, count, *options):
    """For a fixture whose tests only delay links."""
    with lasting_ring(folder, count, *options, relay=True) as ring:
        yield in_zones(ring).start()


@contextlib.contextmanager
def delayed(ring, side, other_side, seconds):
    ring.delay(side, other_side, seconds)
    try:
        yield
    finally:
        ring.delay(side, other_side, 0)


def connect(node, timeout=None):
    """Return a client that never resends, and that returns errors as text."""
    return resp.Client(node.connect(timeout))


def multi(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def mset(keys, value):
    return ("MSET", *(word for key in keys for word in (key, value)))


def is_error(reply):
    return isinstance(reply, str) and reply.startswith("-")


def at_once(*jobs):
    """Run the functions side by side, and return their results."""
    start = threading.Barrier(len(jobs))

    def run(job):
        start.wait()
        return job()

    with ThreadPoolExecutor(len(jobs)) as pool:
        return list(pool.map(run, jobs))


@contextlib.contextmanager
def repeating(*steps):
    """Call each function with 1, 2, 3 and so on, in a thread of its own.

    Yield a function that waits until each has been called so much more."""
    counts, done = [0] * len(steps), threading.Event()

    def repeat(index):
        while not done.is_set():
            steps[index](counts[index] + 1)
            counts[index] += 1

    def await_steps(more=5):
        goals = [count + more for count in counts]
        wait_for(lambda: any(thread.done() for thread in threads)
                 or all(map(int.__ge__, counts, goals)), "the load")
        for thread in threads:
            if thread.done():
                thread.result()

    with ThreadPoolExecutor(len(steps)) as pool:
        threads = [pool.submit(repeat, index) for index in range(len(steps))]
        try:
            yield await_steps
        finally:
            done.set()
        for thread in threads:
            thread.result()


# ---- Who has a key ----

def numbered(ring):
    """Return the nodes by their numbers. All must be running."""
    numbers = {member["id"]: member["number"]
               for member in map(pairs, ring[0].call("KULA.NODES"))}
    return {numbers[node.id()]: node for node in ring}


def placed_keys(ring, count=120):
    """Return new keys, each with its primary and its set of owners.

    A name is only a hash tag, so that no co-location rule gathers them."""
    nodes, client = numbered(ring), ring[0].client()

    def place(key):
        slot = pairs(client.execute_command("KULA.RING", "KEY", key))
        return slot["primary"] in nodes and (
            key, nodes[slot["primary"]], {nodes[n] for n in slot["owners"]})

    return [wait_for(lambda: place(key))
            for key in [f"{{{next(_serials)}}}" for _ in range(count)]]


def led_keys(ring):
    """Return {node: a new key whose primary it is}, in different sets."""
    def find():
        keys = {primary: key for key, primary, _ in placed_keys(ring, 60)}
        return len(keys) >= 3 and keys

    # Primaries return a moment after a node's probation.
    return wait_for(find, "three primaries")


def near_and_far(ring, node, count=1):
    """Return new keys that the node has, and as many that it lacks."""
    places = placed_keys(ring, 40 + 10 * count)
    return [[key for key, _, owners in places if (node in owners) == is_near]
            [:count] for is_near in (True, False)]


def ordering_set(ring):
    """Return the primary and the owners of slot 0."""
    nodes = numbered(ring)
    slot = pairs(ring[0].call("KULA.RING", "SLOT", 0))
    return nodes[slot["primary"]], {nodes[n] for n in slot["owners"]}


def ordering_primary(ring):
    return ordering_set(ring)[0]


# ---- INFO ----

def total(nodes, field, section="ring"):
    return sum(node.here("INFO", section)[field] for node in nodes)


def await_no_holds(nodes):
    wait_for(lambda: total(nodes, "held_keys") == 0, "the end of all holds")
