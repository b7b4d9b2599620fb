"""A RESP2 client that shows replies as they are and exposes its socket."""

import contextlib
import socket
import struct


def command(*words):
    """Encode one request."""
    out = [b"*%d\r\n" % len(words)]
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode()
        out.append(b"$%d\r\n%b\r\n" % (len(data), data))
    return b"".join(out)


def connect(address, timeout, receive_room=None):
    """Return a socket for (host, port), or for the path of a Unix socket."""
    family = (socket.AF_UNIX if isinstance(address, str) else
              socket.AF_INET6 if ":" in address[0] else socket.AF_INET)
    sock = socket.socket(family)
    sock.settimeout(timeout)
    if receive_room:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_room)
    if family != socket.AF_UNIX:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.connect(address)
    return sock


class Client(contextlib.AbstractContextManager):
    """Bulk strings are bytes. Other scalars are str: "+OK", ":1", "-ERR ...".

    A connection that ends before or within a reply raises ConnectionError."""

    def __init__(self, sock):
        self.sock, self.file = sock, sock.makefile("rb")

    def from_line(self, line):
        return line.decode(errors="replace")

    def from_bulk(self, data):
        return data

    def send(self, *words):
        self.sock.sendall(command(*words))

    def line(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError(f"closed after {line[:80]!r}")
        return line[:-2]

    def reply(self):
        line = self.line()
        kind = line[:1]
        if kind not in b"$*":
            return self.from_line(line)
        size = int(line[1:])
        if size == -1:
            return None
        if kind == b"*":
            return [self.reply() for _ in range(size)]
        data = self.file.read(size + 2)
        if len(data) != size + 2:
            raise ConnectionError("closed within a bulk string")
        return self.from_bulk(data[:-2])

    def __call__(self, *words):
        self.send(*words)
        return self.reply()

    def many(self, commands, batch=200):
        """Send the commands in pipelines of `batch`. Return their replies."""
        replies = []
        for at in range(0, len(commands), batch):
            some = commands[at:at + batch]
            self.sock.sendall(b"".join(command(*words) for words in some))
            replies += [self.reply() for _ in some]
        return replies

    def rest(self):
        """Read until the server closes the connection."""
        try:
            return self.file.read()
        except ConnectionError:
            return b""

    def is_closed(self):
        """Return true if the connection ends before another byte arrives."""
        try:
            return self.sock.recv(1) == b""
        except ConnectionResetError:
            return True

    def drop(self):
        """Close with a reset, which leaves nothing in TIME_WAIT."""
        with contextlib.suppress(OSError):
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                                 struct.pack("ii", 1, 0))
        self.close()

    def close(self):
        self.file.close()
        self.sock.close()

    def __exit__(self, *_):
        self.close()
