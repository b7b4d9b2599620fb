"""`memory --real`: what the values of values.py take, beside REDIS_SERVER."""

import contextlib
import time

import bench
import values

MOST_RAM, LEAST_KEYS = 0.47, 2.0
BATCH = 50


def write(servers: list[bench.Server], number: int, size: int) -> int:
    """Give each server `size` bytes of new values. Return the next number."""
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(server.client()) for server in servers]
        while size > 0:
            commands = []
            for _ in range(BATCH):
                value = values.value_of(number)
                commands += values.write_commands(f"key:{number}", value, 3600)
                size -= values.size_of(value)
                number += 1
            for link in links:
                link.many(commands)
    return number


def measure_ram(size: int, wait: int) -> list[int]:
    """Return the growth in MiB of three nodes, and of three peers."""
    with contextlib.ExitStack() as stack:
        groups = [bench.start_ring(stack, None, 2),
                  bench.start_replicated(stack)]
        empty = [sum(server.settled_rss_bytes() for server in group)
                 for group in groups]
        write([group[0] for group in groups], 0, size)
        time.sleep(wait)
        full = [sum(server.memory() for server in group) for group in groups]
    return [(after - before) >> 20 for before, after in zip(empty, full)]


def measure_keys(size: int) -> list[int]:
    """Return the keys in a full node, and in a full peer."""
    options = ["--maxmemory", size, "--maxmemory-policy", "allkeys-lru"]
    with bench.start("kula", options) as kula, \
            bench.start("redis", options) as peer:
        number = 0
        while kula.stat("evicted_keys") < number / 4 + 1:
            number = write([kula, peer], number, size // 4)
        return [kula.key_count(), peer.key_count()]


def report(size: int, wait: int) -> bool:
    """Print both measures. Return True if they meet their targets."""
    ram, keys = measure_ram(size, wait), measure_keys(size)
    cost, gain = (ours / max(theirs, 1) for ours, theirs in (ram, keys))
    bench.table(["", "kula", "redis", "kula/redis", "wanted", ""], [
        ["MiB of three copies", *ram, f"{cost:.2f}",
         f"<= {MOST_RAM}", bench.mark(cost <= MOST_RAM)],
        ["keys in a full cache", *keys, f"{gain:.2f}",
         f">= {LEAST_KEYS}", bench.mark(gain >= LEAST_KEYS)]])
    return cost <= MOST_RAM and gain >= LEAST_KEYS
