"""Count what a ring costs, to compare two rings with the same data.

Every command goes through every node, so it does not matter who is primary."""

import itertools
import os
import time

KEYS = 100  # of each type
FIELDS = [f"field{number}" for number in range(10)]
WRITES = {
    "string": lambda key, turn: ("SET", key, f"value{turn:04}"),
    "counter": lambda key, turn: ("INCR", key),
    "hash": lambda key, turn: (
        "HSET", key, *(word for field in FIELDS
                       for word in (field, f"value{turn:04}"))),
    "set": lambda key, turn: ("SADD", key, *FIELDS, f"brief{turn:04}"),
    "zset": lambda key, turn: (
        "ZADD", key, *(word for field in FIELDS for word in (turn, field))),
    "stream": lambda key, turn: ("XADD", key, "MAXLEN", 1, "*", "turn", turn),
}
REQUESTS = {"GET": ("GET", "string:{}"), "SET": ("SET", "string:{}", "another"),
            "INCR": ("INCRBY", "counter:{}", "0"),
            "HSET": ("HSET", "hash:{}", "field0", "another"),
            "DEL": ("DEL", "{absent}")}
GAUGES = ("used_memory", "used_memory_dataset", "tombstone_bytes",
          "element_stamp_bytes", "hints_pending_bytes", "replica_sets",
          "ring_dirty_slots", "ring_nodes_on_probation")
IDLE_SECONDS = 3
GROWTH = 1.2
# Timing decides how many frames carry a request, and the gossip beside them.
FRAME_BYTES = 40
_serials = itertools.count()


def names(kind):
    return [f"{kind}:{number}" for number in range(KEYS)]


def absent_key():
    """Return a new name each time. A repeated DEL would renew a tombstone."""
    return f"absent:{next(_serials):06}"


def write_keys(node, turn, kinds=WRITES):
    """Change every key. The data keeps its size."""
    pipeline = node.client().pipeline(transaction=False)
    for kind in kinds:
        for key in names(kind):
            pipeline.execute_command(*WRITES[kind](key, turn))
            if kind == "set":
                pipeline.srem(key, f"brief{turn:04}")
    pipeline.execute()


def _traffic(clients, action):
    """Return the bus bytes, log bytes and seconds that pass in the action."""
    def read():
        infos = [client.info("everything") for client in clients]
        return (sum(info["bus_input_bytes"] for info in infos),
                sum(info["aof_current_size"] for info in infos),
                time.monotonic())

    before = read()
    action()
    return [now - then for now, then in zip(read(), before)]


def _request_costs(clients):
    bus, log, seconds = _traffic(clients, lambda: time.sleep(IDLE_SECONDS))
    idle_bus, idle_log = bus / seconds, log / seconds
    costs, count = {"idle bus bytes": idle_bus}, KEYS * len(clients)
    for name, words in REQUESTS.items():
        def send():
            for client in clients:
                for number in range(KEYS):
                    client.execute_command(
                        *(word.format(number, absent=absent_key())
                          for word in words))

        bus, log, seconds = _traffic(clients, send)
        costs[f"{name} bus bytes"] = max(0, bus - idle_bus * seconds) / count
        costs[f"{name} log bytes"] = max(0, log - idle_log * seconds) / count
    return costs


def costs_of(ring):
    """Return figures by name; less is better. It takes a few seconds."""
    clients = [node.client() for node in ring]
    costs = _request_costs(clients)
    infos = [client.info("everything") for client in clients]
    for name in GAUGES:
        costs[name] = sum(info[name] for info in infos)
    for kind in WRITES:
        costs[f"{kind} bytes"] = max(
            client.memory_usage(key) for client in clients
            for key in names(kind))
    costs["rows of kula-ctl nodes"] = ring[0].ctl("nodes").stdout.count("\n")
    for client in clients:
        client.connection_pool.disconnect()
    costs["threads"] = sum(
        len(os.listdir(f"/proc/{node.pid}/task")) for node in ring)
    return costs


def excess(costs, fresh):
    """Return the figures that exceed a fresh ring's, beside the latter."""
    return {name: (round(cost), round(fresh[name]))
            for name, cost in costs.items()
            if cost > GROWTH * fresh[name] + FRAME_BYTES * name.startswith(
                ("GET", "DEL"))}
