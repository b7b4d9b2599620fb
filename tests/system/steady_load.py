"""Pipelining clients that know every reply in advance."""

import itertools
import random
import threading

import redis

from harness import wait_for

KEYS = 500
DEPTH = 10
COMMANDS = ["INCR", "SET NX", "DEL", "SET", "GET"]


class SteadyLoad:
    """Context manager with one client thread per node.

    `errors` collects error replies, `wrong` wrong results, and `counts` the
    acknowledged state of each key. A key is abandoned once its state is in
    doubt. Only nodes in `stopping` may drop connections or answer LOADING.
    """

    def __init__(self, nodes):
        self.errors, self.wrong, self.counts = [], [], {}
        self.stopping = set()
        self.rounds = dict.fromkeys(nodes, 0)
        self.ids = itertools.count()
        self.done = threading.Event()
        self.threads = [threading.Thread(target=self._run, args=[node])
                        for node in nodes]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        for thread in self.threads:
            thread.join()

    def wait_for_progress(self):
        before = dict(self.rounds)
        wait_for(lambda: all(self.rounds[node] > count + 3
                             for node, count in before.items()), "replies")

    def restart(self, node):
        self.wait_for_progress()
        self.stopping.add(node)
        node.restart()
        self.wait_for_progress()
        self.stopping.remove(node)

    def check_data(self, node):
        assert self.counts
        for kind in "cv":
            values = node.call("MGET", *(f"{kind}{k}" for k in self.counts))
            assert values == list(map(str, self.counts.values()))

    def _run(self, node):
        client = node.client(single_connection_client=False)
        keys = list(itertools.islice(self.ids, KEYS))
        while not self.done.is_set():
            places = random.sample(range(KEYS), DEPTH)
            try:
                if self._round(client, [keys[place] for place in places]):
                    self.rounds[node] += 1
                    continue
            except redis.RedisError as error:
                if node not in self.stopping:
                    self.errors.append(repr(error))
                self.done.wait(0.02)
            for place in places:
                self.counts.pop(keys[place], None)
                keys[place] = next(self.ids)

    def _round(self, client, keys):
        pipeline, expected = client.pipeline(transaction=False), []
        for key in keys:
            count = self.counts[key] = self.counts.get(key, 0) + 1
            pipeline.incr(f"c{key}").set(f"l{key}", "x", nx=True)
            pipeline.delete(f"l{key}").set(f"v{key}", count).get(f"v{key}")
            expected += [count, True, 1, True, str(count)]
        replies = pipeline.execute(raise_on_error=False)
        errors = [str(r) for r in replies if isinstance(r, Exception)]
        self.errors += errors
        if replies != expected and not errors:
            self.wrong += [(COMMANDS[i % len(COMMANDS)], reply, expected[i])
                           for i, reply in enumerate(replies)
                           if reply != expected[i]]
        return replies == expected
