"""A proxy beside the program, which measures its requests and drains nodes.

A command on a broken connection may run twice or never, with Redis too. So that
results can be exact, connections move between two requests before their node is
stopped. The proxy never resends a command or hides an error."""

import asyncio
import collections
import re
import threading
import time

from harness import TIMEOUT
from ports import free_port

BLOCKING = re.compile(rb"B(L|R|Z)M?(POP|MOVE)")
SUBSCRIBE = re.compile(rb"([PS]?)(UN)?SUBSCRIBE")
PUSH = re.compile(rb"\*\d+\r\n\$\d+\r\n[ps]?(message|(un)?subscribe)\r\n")
BROKEN = (OSError, asyncio.IncompleteReadError)


def encode(*words):
    return b"*%d\r\n" % len(words) + b"".join(
        b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


async def read(reader, strings, errors):
    """Return the bytes of one RESP value. Collect its strings and errors."""
    line = await reader.readuntil(b"\n")
    kind, parts = line[:1], [line]
    if kind == b"-":
        errors.append(line[1:-2].decode(errors="replace"))
    elif kind in b"$=" and int(line[1:]) >= 0:
        parts.append(await reader.readexactly(int(line[1:]) + 2))
        strings.append(parts[1][:-2])
    elif kind in b"*>~%":
        for _ in range(int(line[1:]) * (2 if kind == b"%" else 1)):
            parts.append(await read(reader, strings, errors))
    return b"".join(parts)


class Session:
    """One connection of the program, and its current connection to a node."""

    def __init__(self, sidecar, client):
        self.sidecar, self.client = sidecar, client
        self.server = self.pump = self.port = self.id = None
        self.setup, self.subscriptions = {}, set()
        self.pending = collections.deque()  # (command, time sent, blocks)
        self.last_reply = 0
        self.in_transaction = self.has_subscribed = False
        self.sending = asyncio.Lock()

    async def _dial(self):
        """Connect to a node that is not drained."""
        while True:
            try:
                reader, writer = await asyncio.open_connection(
                    "127.0.0.1", await asyncio.to_thread(self.sidecar.locate),
                    ssl=self.sidecar.tls)
                errors = []
                if login := self.sidecar.login:
                    writer.write(encode(b"AUTH", login["username"].encode(),
                                        login["password"].encode()))
                    await read(reader, [], errors)
                writer.write(encode(b"CLIENT", b"INFO"))
                info = await read(reader, [], errors)
                if errors and errors[0].startswith("LOADING"):
                    writer.close()  # it has just started, and is still drained
                    raise ConnectionError(errors[0])
                assert not errors, errors[0]
                number, port = map(int, re.search(
                    rb"id=(\d+) .*laddr=\S+:(\d+)", info).groups())
                if port != self.port and port not in self.sidecar.drained:
                    return reader, writer, number, port
                writer.close()
            except BROKEN:
                await asyncio.sleep(0.1)

    async def _connect(self):
        reader, writer, number, port = await self._dial()
        for words in [*self.setup.values(), *self.subscriptions]:
            writer.write(encode(*words))
            # The old connection still delivers these messages.
            while b"message\r\n" in (await read(reader, [], []))[:20]:
                pass
        if self.server:
            self.pending.append((None, 0, True))
            self.server.write(encode(b"PING"))
            while self.pending and not self.pump.done():
                await asyncio.sleep(0.01)
            self._disconnect()
        self.server, self.id, self.port = writer, number, port
        self.pump = asyncio.create_task(self._pass_replies(reader))

    def _disconnect(self):
        if self.server:
            self.pump.cancel()
            self.server.close()

    async def move_if_drained(self):
        """Call this with the lock `sending`."""
        if self.port in self.sidecar.drained and not self.in_transaction:
            await self._connect()

    def _note_request(self, words):
        name = words[0].upper()
        if match := SUBSCRIBE.fullmatch(name):
            verb, self.has_subscribed = match[1] + b"SUBSCRIBE", True
            named = {(verb, channel) for channel in words[1:]}
            if match[2]:
                self.subscriptions -= named or {
                    each for each in self.subscriptions if each[0] == verb}
            else:
                self.subscriptions |= named
            return
        if name in (b"HELLO", b"SELECT"):
            self.setup[name] = words
        elif name in (b"WATCH", b"MULTI", b"EXEC", b"DISCARD", b"UNWATCH"):
            self.in_transaction = name in (b"WATCH", b"MULTI")
        self.sidecar.round_trips += not self.pending
        self.pending.append((name.decode(), time.monotonic(),
                             bool(BLOCKING.match(name)) or b"BLOCK" in words))

    async def pass_requests(self, reader):
        try:
            async with self.sending:
                await self._connect()
            while True:
                words = []
                request = await read(reader, words, [])
                async with self.sending:
                    await self.move_if_drained()
                    self._note_request(words)
                    self.server.write(request)
                    await self.server.drain()
        except BROKEN:
            self._disconnect()
            self.client.close()

    async def _pass_replies(self, reader):
        sidecar, name = self.sidecar, None
        while not self.client.is_closing():
            errors = []
            try:
                reply = await read(reader, [], errors)
            except BROKEN:
                if name != "QUIT":
                    sidecar.errors["connection", "closed"] = \
                        f"by port {self.port} at {time.strftime('%T')}"
                return self.client.close()
            if self.pending and not (reply[:1] == b">" or self.has_subscribed
                                     and PUSH.match(reply)):
                name, sent, blocks = self.pending.popleft()
                if name is None:
                    continue
                if blocks:
                    self.last_reply = time.monotonic()
                else:
                    wait = time.monotonic() - max(sent, self.last_reply)
                    sidecar.longest = max(sidecar.longest, (wait, name))
            for error in errors:
                code = error.removeprefix("ERR ").partition(" ")[0]
                sidecar.errors[name, code] = error
            self.client.write(reply)


class Sidecar:
    """`locate` returns the port for a new connection to the servers."""

    def __init__(self, locate, tls=None, login=None):
        self.locate, self.tls, self.port = locate, tls, free_port()
        self.login = login
        self.sessions, self.drained = set(), set()
        self.errors = {}  # (command, error code): the last such error
        self.round_trips, self.longest = 0, (0, "")
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever,
                                       daemon=True)
        self.thread.start()
        self._run(asyncio.start_server(self._serve, "127.0.0.1", self.port))

    def _run(self, task):
        return asyncio.run_coroutine_threadsafe(task, self.loop).result(TIMEOUT)

    async def _serve(self, reader, writer):
        session = Session(self, writer)
        self.sessions.add(session)
        await session.pass_requests(reader)
        self.sessions.remove(session)

    async def _move_off(self, session, node):
        async def move():
            async with session.sending:
                await session.move_if_drained()

        moving = asyncio.create_task(move())
        while session in self.sessions and (session.port == node.port
                                            or not moving.done()):
            if session.port == node.port and session.pending:
                # To the program, its blocking command times out early.
                await asyncio.to_thread(node.call, "CLIENT", "UNBLOCK",
                                        session.id)
            if moving.done():
                moving = asyncio.create_task(move())
            await asyncio.sleep(0.05)
        await moving

    async def _drain(self, node):
        self.drained.add(node.port)
        await asyncio.gather(*(self._move_off(session, node)
                               for session in self.sessions))

    def drain(self, node):
        self._run(self._drain(node))

    def admit(self, node):
        self.drained.discard(node.port)

    def close(self):
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()

    def describe(self):
        now = time.monotonic()
        return "".join(
            f"port {each.port}, client {each.id}: {name}, {now - sent:.1f} s\n"
            for each in list(self.sessions)
            for name, sent, _ in list(each.pending) if name)
