"""Rings of real servers: started, hurt, looked at. A library.

A ring lives on loopback, its bus connections through tests/support/relay.py if
it is to be partitioned there; or in network namespaces, one for each node, on
a bridge (root and `ip netns` are needed): then a partition is a neighbour
entry that leads nowhere, so packets vanish in one direction, silently."""

import os
import subprocess
import sys

import resp
import script
import servers
from script import after_case, check, pairs, wait_until

SECRET = "a secret of sixteen bytes or more"
PROBED = 7  # a port between network namespaces
# For rings whose speed is not looked at: a busy machine may keep a node waiting
# for longer than quorum-timeout-ms usually allows.
PATIENT = ["--quorum-timeout-ms", "10000"]
# For rings in which no node fails: a slow node is not declared down.
STEADY = [*PATIENT, "--node-timeout-ms", "60000"]


class Client(resp.Client):
    def sure(self, commands):
        """As many(); what had no quorum in time is asked again. Only for what
        may happen twice."""
        out = self.many(commands)

        def late():
            return [i for i, reply in enumerate(out) if isinstance(reply, str)
                    and reply.startswith(("-NOQUORUM", "-UNCERTAIN"))]

        def again():
            places = late()
            for i, reply in zip(places, self.many([commands[i]
                                                   for i in places])):
                out[i] = reply
            return not late()

        wait_until(again, 60)
        return out


class Node(script.Node):
    client_class = Client
    index = space = None  # its place in a ring, and its network namespace

    def command_line(self):
        prefix = ["ip", "netns", "exec", self.space] if self.space else []
        return prefix + super().command_line()

    def start(self, wait=False):
        """By default, do not wait: a node may need the others to answer."""
        return super().start(wait)

    def facts(self, *args):
        return pairs(self.call(*args))


def ip(*words):
    done = servers.run("ip", *words)
    if done.returncode != 0:
        raise OSError(f"ip {words}: {done.stderr}")


class Spaces:
    """A network namespace for each node, a bridge between them."""
    count = 0

    def __init__(self):
        Spaces.count += 1
        self.tag = f"k{os.getpid() % 100000}{chr(96 + Spaces.count)}"
        self.net = f"10.{200 + os.getpid() % 50}.{Spaces.count}"
        ip("link", "add", self.tag, "type", "bridge")
        after_case.callback(ip, "link", "del", self.tag)
        ip("addr", "add", f"{self.net}.254/24", "dev", self.tag)
        ip("link", "set", self.tag, "up")

    def add(self, index):
        """Return the new namespace and its address."""
        space, veth = f"{self.tag}n{index}", f"{self.tag}v{index}"
        host = f"{self.net}.{index + 1}"
        ip("netns", "add", space)
        after_case.callback(ip, "netns", "del", space)
        ip("link", "add", veth, "type", "veth", "peer", "name", "eth0",
           "netns", space)
        ip("link", "set", veth, "master", self.tag, "up")
        ip("-n", space, "addr", "add", f"{host}/24", "dev", "eth0")
        ip("-n", space, "link", "set", "lo", "up")
        ip("-n", space, "link", "set", "eth0", "up")
        return space, host


def can_have_spaces():
    """Also lets them speak to each other: some hosts filter bridges."""
    try:
        spaces = Spaces()
        (one, _), (other, _) = spaces.add(0), spaces.add(1)
    except OSError:
        return False
    listens = f"import socket; s = socket.create_server(('', {PROBED}));" \
        "print(flush=True); s.settimeout(5); s.accept()"
    calls = f"import socket; socket.create_connection(" \
        f"('{spaces.net}.1', {PROBED}), 5)"
    with subprocess.Popen(["ip", "netns", "exec", one, sys.executable, "-c",
                           listens], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as listener:
        listener.stdout.readline()
        return subprocess.run(
            ["ip", "netns", "exec", other, sys.executable, "-c", calls],
            stderr=subprocess.DEVNULL).returncode == 0


class Ring(servers.Ring):
    """way: "" loopback, "relay" loopback with a relay, "spaces"."""

    # The checks tell a refused write from an uncertain one by its error.
    defaults = ("--quorum-error-disconnect", "blocking")

    def __init__(self, count, *options, way="", name="test-ring"):
        super().__init__(self._make_node, ["--ring-name", name, *options],
                         relay=way == "relay")
        after_case.callback(self.close)
        self.spaces = Spaces() if way == "spaces" else None
        self.add(count)

    def _make_node(self, *options):
        node = Node(*options)
        node.index = len(self)
        if self.spaces:
            node.space, node.host = self.spaces.add(node.index)
            node.options += ["--bus-bind", node.host, "--protected-mode", "no",
                             "--ring-secret", SECRET]
        return node

    def start(self):
        super().start()
        if self.relay:
            for node in self:  # so that all callers are known
                self.reset(node)
            self.check_healthy("it is healthy after all links broke")
        return self

    def check_healthy(self, what, seconds=120):
        """True once every node calls the ring healthy."""
        try:
            self.wait_healthy(seconds)
        except AssertionError as error:
            check(False, what, (error, [node.tail() for node in self]))
            return False
        return True

    def _stall(self, source, target):
        if not self.spaces:
            return super()._stall(source, target)
        ip("-n", self[source].space, "neigh", "replace", self[target].host,
           "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud", "permanent")

    def _open(self, source, target):
        if not self.spaces:
            return super()._open(source, target)
        ip("-n", self[source].space, "neigh", "del", self[target].host,
           "dev", "eth0")

    def copies(self, keys):
        """What each node holds of these keys: {key: [answers]}."""
        columns = []
        for node in self.nodes:
            client = node.client(60)
            columns.append(client.many([("KULA.LOCAL", k) for k in keys]))
            client.close()
        return {key: [column[i] for column in columns]
                for i, key in enumerate(keys)}

    def differing(self, keys):
        """A copy that is not there and a tombstone are the same to a reader,
        so they are here."""
        def seen(copy):
            return None if copy is None or isinstance(copy, str) or \
                copy[0] is None else copy

        return {key: row for key, row in self.copies(keys).items()
                if any(seen(copy) != seen(row[0]) for copy in row)}

    def check_copies(self, keys, what):
        """A follower can still be catching up when the ring is healthy."""
        if not wait_until(lambda: not self.differing(keys)):
            check(False, f"{what}: all copies agree",
                  str(list(self.differing(keys).items())[:3])[:2000])

    def stop(self):
        for node in self:
            if node.is_running():
                node.timeout = 30
                node.stop()
