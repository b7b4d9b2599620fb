"""The comparison across three zones for `latency`.

One request is under way at a time, from a random zone. A cycle is a SET, a GET
of that key as soon as the SET is acknowledged, and eight GETs of random keys. A
GET is stale if it misses an acknowledged SET.
"""

import contextlib
import random
import socket
import statistics
import subprocess
import time
from typing import Any

import bench

ZONES = 3
KEYS = 1000
WARM_UP_SECONDS = 0.5


def source_of(zone: int) -> str:
    return f"127.0.2.{zone % ZONES + 1}"


def start_delay(stack: contextlib.ExitStack, round_trip_ms: float, number: int,
                port: int) -> str:
    """Return an address of server `number` that is delayed except from the
    source address of its zone."""
    host = f"127.0.1.{number + 1}"
    proxy = stack.enter_context(subprocess.Popen(
        [bench.find_binary("KULA_DELAY", "utils/bench/kula-delay"), host,
         str(port), str(round(round_trip_ms * 500)), source_of(number)],
        preexec_fn=bench.child_setup(bench.usable_cores([1]))))
    stack.callback(proxy.kill)
    return host


class Connection:
    def __init__(self, stack: contextlib.ExitStack, port: int,
                 host: str = "127.0.0.1") -> None:
        self.socket = stack.enter_context(
            socket.create_connection((host, port), 30))
        self.replies = stack.enter_context(self.socket.makefile("rb"))

    def call(self, line: str, times_ms: list[float]) -> bytes:
        start = time.perf_counter()
        self.socket.sendall(line.encode() + b"\r\n")
        reply = self.replies.readline()
        if reply.startswith(b"$") and reply != b"$-1\r\n":
            reply = self.replies.readline()
        elif not reply.startswith((b"+", b"$")):
            raise bench.Failure(f"{line}: {reply!r}")
        times_ms.append((time.perf_counter() - start) * 1000)
        return reply.strip()


def measure(writers: list[Connection], readers: list[Connection],
            seconds: float) -> list[str]:
    rng = random.Random(1)
    values: dict[int, int] = {}
    gets: list[float] = []
    sets: list[float] = []
    stale: list[bool] = []
    end = time.monotonic() + seconds
    while time.monotonic() < end or len(sets) < 2:
        written = rng.randrange(KEYS)
        values[written] = time.monotonic_ns()
        keys = [written, *rng.choices([*values], k=8)]
        rng.choice(writers).call(
            f"SET key:{written} {values[written]:0100}", sets)
        stale += [rng.choice(readers).call(f"GET key:{key}", gets)
                  != b"%0100d" % values[key] for key in keys]
    cuts = [statistics.quantiles(times, n=100, method="inclusive")
            for times in (gets, sets)]
    return [*(f"{cut[percent - 1]:.2f}" for cut in cuts
              for percent in (50, 99)),
            *(f"{100 * statistics.fmean(part):.1f}"
              for part in (stale, stale[::len(keys)]))]


def compare(sizes: list[int], round_trip_ms: float, seconds: float) -> None:
    def delayed(number: int, port: int) -> str:
        return start_delay(stack, round_trip_ms, number, port)

    def connect(servers: list[Any]) -> list[Connection]:
        return [Connection(stack, server.port) for server in servers]

    def row(name: str, writers: list[Connection],
            readers: list[Connection]) -> list[str]:
        measure(writers, readers, WARM_UP_SECONDS)
        return [name, *measure(writers, readers, seconds)]

    rows = []
    for size in sizes:
        with contextlib.ExitStack() as stack:
            nodes = connect(bench.start_ring(
                stack, None, 2, delayed, size, options_of=lambda number: [
                    "--rack", f"zone{number % ZONES}",
                    "--bind-source-addr", source_of(number)]))
            rows.append(row(f"{size} nodes", nodes, nodes))
    with contextlib.ExitStack() as stack:
        servers = bench.start_replicated(stack, delayed)
        nearest = connect(servers)
        primary = nearest[:1] + [Connection(stack, servers[0].port, "127.0.1.1")
                                 for _ in range(ZONES - 1)]
        rows.append(row("peer's primary", primary, primary))
        rows.append(row("peer's replicas", primary, nearest))
    bench.table([f"ms; {round_trip_ms:g} between zones", "GET p50", "p99",
                 "SET p50", "p99", "stale %", "after SET"], rows)
