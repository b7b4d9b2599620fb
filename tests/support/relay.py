#!/usr/bin/env python3
"""Carries the bus connections of a ring, and can stall or delay them.

Node i announces an address at which not it but this program listens, and each
connection is passed on to where it does. Who calls is read from the HELLO with
which each connection begins (src/bus/README), so a rule can be given for each
direction between two nodes:

    stall   bytes of FROM don't reach TO, until the rule is lifted: loss of
            packets as TCP shows it
    delay   they come so many seconds later
    lose    1 / `seconds` pieces come 0.2 s later, as if TCP had resent them
    alter   of 1 / `seconds` pieces one bit is wrong
    shorten of 1 / `seconds` pieces the end is missing; then the connection ends

Standard input, a JSON object per line; each is answered by a line, the number
of bytes carried so far:

    {"listen": [HOST, PORT], "to": [HOST, PORT], "node": N}
    {"id": HEX, "node": N}                  this node id calls itself N
    {"rule": "stall", "from": N, "to": N}
    {"rule": "delay", "from": N, "to": N, "seconds": X}     or another rule
    {"rule": "open", "from": N, "to": N}
    {"rule": "delay", "seconds": X}         between any two without a rule, and
                                            for callers that are no nodes
    {}                    nothing to do
    {"cut": N}                              breaks all connections of N
    {"record": PATH}      from now on: writes PATH.N, from 0: what the caller
                          of the next connections says (a JSON line each:
                          seconds, direction, hex)

A piece is what one read returns. Delays are rounded up to a millisecond.

It ends with its standard input."""

import collections
import contextlib
import heapq
import itertools
import json
import os
import random
import select
import socket
import sys
import time

HEAD_BYTES = 48
PIECE_BYTES = 262144
QUEUED_PIECES = 256
RESEND_SECONDS = 0.2
CONNECT_SECONDS = 5
HELLO_SECONDS = 1
NICENESS = -10

ids = {}
EVERYWHERE = (None, None)
rules = {EVERYWHERE: ("open", 0)}  # (from, to) -> (rule, seconds)
connections = set()
carried = 0
dice = random.Random(1)
record = {"path": None, "next": 0}

# One thread serves all sockets. Threads would each wait for the interpreter's
# lock, and all links stand still while its holder waits for a core.
poller = select.epoll()
handlers = {}  # descriptor -> function of its events
timers = []  # a heap of (time, serial, function)
serials = itertools.count()
# recv() would allocate PIECE_BYTES for each small frame.
room = memoryview(bytearray(PIECE_BYTES))


def watch(file, events, handler=None):
    """Without events, the file leaves the poller, which would go on reporting
    its errors."""
    number = file.fileno()
    if events:
        (poller.modify if number in handlers else poller.register)(
            number, events)
        handlers[number] = handler
    elif handlers.pop(number, None):
        poller.unregister(number)


def call_at(due, function):
    heapq.heappush(timers, (due, next(serials), function))


def caller_of(hello):
    """The node id in a HELLO, in hex; None as long as it is not there yet, ""
    if there is none."""
    if hello[:2] != b"Ku"[:len(hello[:2])]:
        return ""
    if len(hello) < HEAD_BYTES + 3:
        return None
    at = HEAD_BYTES + 3 + hello[HEAD_BYTES + 2]
    if len(hello) < at + 16:
        return None
    return hello[at:at + 16].hex()


class Way:
    """One direction of a connection."""

    def __init__(self, connection, source, target, is_forward):
        self.connection, self.is_forward = connection, is_forward
        self.source, self.target = source, target
        self.back = None  # the other direction
        self.kind, self.seconds = "open", 0
        self.pieces = collections.deque()  # of (when it is due, bytes)
        self.unsent = b""  # has passed the rules, but the target is full
        self.events = 0  # that the source is watched for
        self.has_timer = self.has_ended = self.is_shortened = False

    def watch_source(self):
        events = select.EPOLLOUT if self.back.unsent else 0
        if not self.has_ended and len(self.pieces) < QUEUED_PIECES:
            events |= select.EPOLLIN
        if events != self.events:
            self.events = events
            watch(self.source, events, self.on_source)

    def on_source(self, events):
        if events != select.EPOLLIN and self.back.unsent:
            self.back.advance()
        if events != select.EPOLLOUT and self.events & select.EPOLLIN:
            self.read()

    def read(self):
        global carried
        try:
            size = self.source.recv_into(room)
        except BlockingIOError:
            return
        except OSError:
            size = 0
        if size:
            carried += size
            self.take(bytes(room[:size]))
        else:
            self.has_ended = True
        self.advance()

    def take(self, piece):
        connection = self.connection
        if connection.tape:
            connection.note(self.is_forward, piece)
        if connection.caller_id is None and self.is_forward:
            connection.identify(piece)
        due = 0
        if self.kind == "delay" and self.seconds:
            due = time.monotonic() + self.seconds
        elif self.kind == "lose" and not dice.randrange(self.seconds):
            due = time.monotonic() + RESEND_SECONDS
        self.pieces.append((due, piece))

    def on_timer(self):
        self.has_timer = False
        self.advance()

    def advance(self):
        """Send what may go. No rule holds back the end of a connection, but it
        follows the last piece."""
        if self.connection not in connections:
            return
        try:
            while data := self.unsent or self.release():
                self.unsent = data
                sent = self.target.send(data)
                if sent < len(data):
                    self.unsent = memoryview(data)[sent:]
                    break
                self.unsent = b""
        except BlockingIOError:
            pass
        except OSError:
            return self.connection.close()
        if self.has_ended and not self.pieces and not self.unsent:
            return self.connection.close()
        self.watch_source()
        self.back.watch_source()

    def release(self):
        """Return the pieces that the rules let pass now, for one send."""
        pieces = self.pieces
        if (not pieces or self.kind == "stall"
                or self.is_forward and self.connection.awaits_hello):
            return b""
        now, passed, size = time.monotonic(), [], 0
        while pieces and size < PIECE_BYTES:
            due = pieces[0][0]
            if due > now:
                if not self.has_timer:
                    self.has_timer = True
                    call_at(due, self.on_timer)
                break
            if self.is_shortened:
                if size:
                    break
                raise ConnectionError("shortened")
            passed.append(self.hurt(pieces.popleft()[1]))
            size += len(passed[-1])
        return b"".join(passed)

    def hurt(self, piece):
        if (self.kind not in ("alter", "shorten")
                or dice.randrange(self.seconds) > 0):
            return piece
        at = dice.randrange(len(piece))
        if self.kind == "shorten":
            for way in self.connection.ways:
                way.is_shortened = True
            return piece[:at]
        return piece[:at] + bytes([piece[at] ^ 1 << dice.randrange(8)]) + \
            piece[at + 1:]


class Connection:
    def __init__(self, client, server, answerer):
        self.caller_id, self.answerer = None, answerer
        self.hello, self.awaits_hello = b"", True
        self.tape = None
        if record["path"]:
            self.tape = open(f"{record['path']}.{record['next']}", "w")
            record["next"] += 1
        self.start = time.monotonic()
        self.ways = forth, back = (Way(self, client, server, True),
                                   Way(self, server, client, False))
        forth.back, back.back = back, forth
        connections.add(self)
        self.look_up_rules()
        self.advance()

    @property
    def caller(self):
        return ids.get(self.caller_id)

    def look_up_rules(self):
        pair = (self.caller, self.answerer)
        for way, key in zip(self.ways, (pair, pair[::-1])):
            way.kind, way.seconds = rules.get(key, rules[EVERYWHERE])

    def advance(self):
        for way in self.ways:
            way.advance()

    def identify(self, piece):
        """Half a HELLO waits for the rest, or it would slip past a stall."""
        is_first = not self.hello
        self.hello += piece
        self.caller_id = caller_of(self.hello)
        if self.caller_id is not None:
            self.hello, self.awaits_hello = b"", False
            self.look_up_rules()
        elif is_first:
            call_at(time.monotonic() + HELLO_SECONDS, self.give_up_hello)

    def give_up_hello(self):
        self.awaits_hello = False
        self.advance()

    def note(self, is_forward, piece):
        print(json.dumps([time.monotonic() - self.start,
                          ">" if is_forward else "<", piece.hex()]),
              file=self.tape, flush=True)

    def close(self):
        connections.remove(self)
        for way in self.ways:
            way.events = 0
            way.pieces.clear()
            watch(way.source, 0)
            with way.source as end, contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
                # Unread bytes would turn the close into a reset.
                while end.recv_into(room):
                    pass
        if self.tape:
            self.tape.close()


def accept(listener, to, node):
    try:
        client, _ = listener.accept()
    except (BlockingIOError, ConnectionError):
        return
    server, is_pending = socket.socket(), True
    for end in (client, server):
        end.setblocking(False)
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def settle(events=0):
        nonlocal is_pending
        if not is_pending:
            return
        is_pending = False
        watch(server, 0)
        if events == select.EPOLLOUT:
            Connection(client, server, node)
        else:
            client.close()
            server.close()

    server.connect_ex(to)  # a failure shows as EPOLLHUP
    watch(server, select.EPOLLOUT, settle)
    call_at(time.monotonic() + CONNECT_SECONDS, settle)


def obey(order):
    if "listen" in order:
        listener = socket.create_server(tuple(order["listen"]), backlog=64)
        listener.setblocking(False)
        watch(listener, select.EPOLLIN, lambda _: accept(
            listener, tuple(order["to"]), order["node"]))
    elif "id" in order:
        ids[order["id"]] = order["node"]
        apply_rules()
    elif "rule" in order:
        pair = (order.get("from"), order.get("to"))
        rules[pair] = (order["rule"], order.get("seconds", 0))
        apply_rules()
    elif "cut" in order:
        for connection in list(connections):
            if order["cut"] in (connection.caller, connection.answerer):
                connection.close()
    elif "record" in order:
        record["path"], record["next"] = order["record"], 0


def apply_rules():
    for connection in list(connections):
        connection.look_up_rules()
        connection.advance()


def serve_until_input():
    """Handlers are fetched before any runs, because one may close a socket and
    the next reuse its descriptor."""
    has_input = False
    while not has_input:
        while timers and timers[0][0] <= time.monotonic():
            heapq.heappop(timers)[2]()
        wait = max(0, timers[0][0] - time.monotonic()) if timers else None
        for handler, events in [(handlers.get(number), events)
                                for number, events in poller.poll(wait)]:
            if handler:
                handler(events)
            else:
                has_input = True


def main():
    # A network does not wait for a core. If the relay does, the nodes see an
    # outage that no test ordered.
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, NICENESS)
    poller.register(sys.stdin, select.EPOLLIN)
    rest = b""
    while True:
        serve_until_input()
        if not (text := os.read(sys.stdin.fileno(), PIECE_BYTES)):
            return
        *lines, rest = (rest + text).split(b"\n")
        for line in lines:
            obey(json.loads(line))
            print(carried, flush=True)


if __name__ == "__main__":
    main()
