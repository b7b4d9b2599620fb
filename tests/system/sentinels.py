"""What the tests of sentinel-port and planned moves share."""

import socket

from harness import TIMEOUT, pairs, wait_for
from ports import free_port


class Wire:
    """A RESP connection that shows pushes. Maps are flat lists, and errors are
    strings that start with "-"."""

    def __init__(self, port, source="127.0.0.1", tls=None):
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT,
                                               (source, 0))
        if tls:
            self.socket = tls.wrap_socket(self.socket,
                                          server_hostname="127.0.0.1")
        self.file = self.socket.makefile("rb")

    def call(self, *words):
        self.socket.sendall(f"*{len(words)}\r\n".encode() + "".join(
            f"${len(word)}\r\n{word}\r\n" for word in map(str, words)).encode())
        return self.read()

    def read(self):
        line = self.file.readline().decode()
        if not line:
            raise ConnectionError("closed")
        kind, text = line[0], line[1:-2]
        if kind == "_" or (kind in "$*" and text == "-1"):
            return None
        if kind in "*>%":
            return [self.read() for _ in range(int(text) * (1 + (kind == "%")))]
        if kind in "$=":
            return self.file.read(int(text) + 2)[:-2].decode()
        return int(text) if kind == ":" else "-" * (kind == "-") + text

    def is_closed(self):
        """Wait for the end of the connection, or for a byte."""
        return self.file.read(1) == b""

    def close(self):
        self.file.close()
        self.socket.close()

    def __del__(self):
        if hasattr(self, "file"):  # not if connecting failed
            self.close()


def enable_sentinel(*nodes):
    """Give each unstarted node a `sentinel_port`."""
    for node in nodes:
        node.sentinel_port = free_port()
        node.options += ["--sentinel-port", node.sentinel_port]
    return nodes


def enable_roles(*nodes):
    """Give each unstarted node a `role_port`."""
    for node in nodes:
        node.role_port = free_port()
        node.options += ["--role-port", node.role_port]
    return nodes


def master_of(node, source="127.0.0.1", name="mymaster"):
    """Return the (host, port) that a client at `source` is given, or None."""
    reply = Wire(node.sentinel_port, source).call(
        "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
    return reply and (reply[0], int(reply[1]))


def wait_agreed(nodes):
    """Wait until each of the nodes takes them all, and no other, for ready."""
    def sees_all(node):
        master = Wire(node.sentinel_port).call("SENTINEL", "MASTER", "mymaster")
        return isinstance(master, list) and \
            pairs(master)["num-slaves"] == str(len(nodes) - 1)

    wait_for(lambda: all(map(sees_all, nodes)), "the Sentinels to agree")
