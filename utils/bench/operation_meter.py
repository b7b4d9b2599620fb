"""What a task of `operations` costs, and what a client notices meanwhile."""

import contextlib
import dataclasses
import os
import threading
import time
from pathlib import Path
from typing import Any, Iterator

import bench
from operation_systems import System


@dataclasses.dataclass
class Cost:
    seconds: float = 0
    cpu_seconds: float = 0
    longest_wait_ms: float = 0
    errors: list[str] = dataclasses.field(default_factory=list)


def probe(system: System, strings: int, cost: Cost,
          ended: threading.Event) -> None:
    """Send up to 500 SETs and GETs a second, one at a time."""
    client, turn = None, 0
    while not ended.wait(0.002):
        turn, began = turn + 1, time.monotonic()
        try:
            client = client or system.servers[0].client()
            if turn % 2:
                client("SET", f"probe:{turn % 1000}", turn)
            else:
                client("GET", f"key:{turn * 7919 % strings:012}")
        except (OSError, bench.Failure) as error:
            client = None
            cost.errors.append(str(error))
        cost.longest_wait_ms = max(cost.longest_wait_ms,
                                   1000 * (time.monotonic() - began))


@contextlib.contextmanager
def measure(system: System, strings: int) -> Iterator[Cost]:
    """With no `strings` to read, there is no client."""
    cost, ended = Cost(), threading.Event()
    client = threading.Thread(target=probe, daemon=True,
                              args=(system, strings, cost, ended))
    began, cpu = time.monotonic(), system.cpu_seconds()
    if strings:
        client.start()
    try:
        yield cost
        cost.seconds = time.monotonic() - began
        system.await_files()
        cost.cpu_seconds = system.cpu_seconds() - cpu
    finally:
        ended.set()
    if strings:
        client.join()


def bytes_read(system: System) -> int:
    """From the disk, by the servers that are running."""
    return sum(int(Path(f"/proc/{server.pid}/io").read_text()
                   .split("read_bytes:")[1].split()[0])
               for server in system.live())


def drop_page_cache(servers: list[Any]) -> None:
    """As if the servers' files were far larger than RAM."""
    for server in servers:
        for path in server.dir.glob("appendonlydir/*"):
            with contextlib.suppress(OSError), path.open() as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
