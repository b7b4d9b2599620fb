"""A WAN on loopback for `sites`: it delays, limits and counts bytes.

A server is reached at address_of(number), and calls from source_of(its site).
Each direction has one bottleneck, which all connections share.
"""

import asyncio
import contextlib
import multiprocessing
import signal
import time
from typing import NamedTuple

CHUNK_BYTES = 16384
QUEUED_CHUNKS = 256  # of one connection, like a TCP window


class Route(NamedTuple):
    host: str
    port: int  # the same on 127.0.0.1
    site: int


def address_of(number: int) -> str:
    return f"127.0.1.{number + 1}"


def source_of(site: int) -> str:
    return f"127.0.2.{site + 1}"


class Wan:
    def __init__(self, stack: contextlib.ExitStack, routes: list[Route],
                 round_trip_ms: float) -> None:
        context = multiprocessing.get_context("fork")
        self.delay = round_trip_ms / 2000
        self.carried = context.RawValue("q", 0)
        self.bytes_per_second = context.RawValue("d", 0)  # 0: no limit
        self.free_at = [0.0, 0.0]
        self.is_listening = context.Event()
        process = context.Process(
            target=lambda: asyncio.run(self.serve(routes)), daemon=True)
        process.start()
        stack.callback(process.kill)
        self.is_listening.wait(30)

    async def serve(self, routes: list[Route]) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        for route in routes:
            await self.listen(route)
        self.is_listening.set()
        await asyncio.Event().wait()

    async def listen(self, route: Route) -> None:
        async def accept(reader: asyncio.StreamReader,
                         writer: asyncio.StreamWriter) -> None:
            source = writer.get_extra_info("peername")[0]
            with contextlib.suppress(OSError), contextlib.closing(writer):
                back, on = await asyncio.open_connection("127.0.0.1",
                                                         route.port)
                if source == source_of(1 - route.site):
                    await asyncio.gather(
                        self.cross(reader, on, route.site),
                        self.cross(back, writer, 1 - route.site))
                else:
                    await asyncio.gather(copy(reader, on), copy(back, writer))

        await asyncio.start_server(accept, route.host, route.port)

    async def cross(self, reader: asyncio.StreamReader,
                    writer: asyncio.StreamWriter, to_site: int) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(QUEUED_CHUNKS)
        delivery = asyncio.create_task(deliver(queue, writer))
        with contextlib.suppress(OSError):
            while chunk := await reader.read(CHUNK_BYTES):
                self.carried.value += len(chunk)
                leaves = time.monotonic()
                if rate := self.bytes_per_second.value:
                    leaves = max(leaves, self.free_at[to_site])
                    leaves += len(chunk) / rate
                    self.free_at[to_site] = leaves
                await queue.put((leaves + self.delay, chunk))
                if rate:
                    await asyncio.sleep(leaves - time.monotonic())
        await queue.put((0, b""))
        await delivery


async def deliver(queue: asyncio.Queue[tuple[float, bytes]],
                  writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer):
        while (item := await queue.get())[1]:
            if (wait := item[0] - time.monotonic()) > 0:
                await asyncio.sleep(wait)
            if not writer.is_closing():
                writer.write(item[1])


async def copy(reader: asyncio.StreamReader,
               writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while chunk := await reader.read(1 << 18):
            writer.write(chunk)
            await writer.drain()
