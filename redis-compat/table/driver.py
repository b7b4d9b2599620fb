"""redis-py in the table of clients. See ../README."""

import json
import os
import sys
import threading
import time
from typing import Any, Callable

import redis

MODE = sys.argv[1]
SEEDS = [(seed.split(":")[0], int(seed.split(":")[1])) for seed in sys.argv[2:]]


def say(*words: object) -> None:
    os.write(1, json.dumps(words).encode() + b"\n")


def connect() -> Any:
    if MODE == "sentinel":
        return redis.Sentinel(SEEDS).master_for("mymaster",
                                                decode_responses=True)
    # After one MOVED, version 4 can index past the slot's shortened list of
    # nodes. Valkey's control escapes that only by the count of its MOVEDs.
    options: dict[str, Any] = {}
    if MODE == "replicas" and redis.__version__.startswith("4."):
        options["reinitialize_steps"] = 1
    return redis.RedisCluster(
        startup_nodes=[redis.cluster.ClusterNode(*seed) for seed in SEEDS],
        read_from_replicas=MODE == "replicas", decode_responses=True,
        **options)


def listen(verb: str, channel: str) -> None:
    """The application must subscribe again after an error."""
    while True:
        try:
            with client.pubsub() as listener:
                getattr(listener, verb)(channel)
                read = (listener.get_sharded_message if verb == "ssubscribe"
                        else listener.get_message)
                while True:
                    message = read(timeout=1)
                    if not message:
                        time.sleep(0.2)
                    elif message["type"].endswith("message"):
                        say("message", message["data"])
        except Exception as error:
            print(repr(error), file=sys.stderr)
            time.sleep(0.5)


def subscriber(verb: str) -> Callable[[str], None]:
    return lambda channel: threading.Thread(
        target=listen, args=(verb, channel), daemon=True).start()


def batch(is_atomic: bool) -> Callable[[str], object]:
    return lambda key: client.pipeline(is_atomic).incr(key).get(key).execute()


if redis.VERSION < (5,):  # the remedy that cluster-clients.md gives
    redis.RedisCluster.__deepcopy__ = lambda self, memo: self
client = connect()
VERBS: dict[str, Callable[..., object]] = {
    "version": lambda: redis.__version__,
    "pipeline": batch(False),
    "multi": batch(True),
    "script": lambda key: client.eval("return redis.call('GET', KEYS[1])", 1,
                                      key),
    "scan": lambda match: list(client.scan_iter(match, 100)),
    "subscribe": subscriber("subscribe"),
    "ssubscribe": subscriber("ssubscribe"),
}
for number, name, *arguments in map(str.split, sys.stdin):
    try:
        say(number, (VERBS.get(name) or getattr(client, name))(*arguments))
    except Exception as failure:
        say(number, None, repr(failure))
