"""Run real kula-server processes on loopback. conftest.py has the fixtures."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import redis

from ports import BUS_ABOVE, free_port
from redis_py import PLAIN

TOP = Path(__file__).resolve().parents[2]
SERVER = Path(os.environ.get("KULA_SERVER", "src/kula-server")).resolve()
CTL = SERVER.with_name("kula-ctl")
# Seconds after which a wait counts as a hang. Not a measure of speed.
TIMEOUT = 90
CRASH = re.compile("Sanitizer|: runtime error: |crash report")


def wait_for(condition, what="the condition", timeout=TIMEOUT):
    """Poll until `condition` returns a true value, and return that value.

    Connection errors and error replies count as "not yet".
    """
    deadline = time.monotonic() + timeout
    while True:
        try:
            last = condition()
            if last:
                return last
        except (ConnectionError, redis.RedisError) as error:
            last = error
        assert time.monotonic() < deadline, \
            f"timed out waiting for {what}; last result: {last!r}"
        time.sleep(0.03)


def run(*command, **options):
    """Run a program to its end and return the CompletedProcess, as text."""
    defaults = {"input": "", "timeout": 2 * TIMEOUT, "errors": "replace"}
    return subprocess.run(list(map(str, command)), capture_output=True,
                          **{**defaults, **options})


def pairs(flat):
    """Turn a flat name, value, ... reply into a dict."""
    return dict(zip(flat[::2], flat[1::2]))


class Node:
    """One server. `options` and `server` may be changed between starts."""

    def __init__(self, directory, options, server=SERVER):
        directory.mkdir()
        self.dir = directory
        self.log_path = directory.with_suffix(".log")
        self.log_path.touch()
        self.host = "127.0.0.1"
        self.port = free_port()
        self.bus_port = self.port + BUS_ABOVE
        self.options = list(options)
        self.server = server
        self.process = None
        self.clients = []
        self.client_options, self.ctl_options = {}, []

    def command_line(self):
        return [self.server, "--port", self.port, "--dir", self.dir,
                "--bind", self.host, "--io-threads", 2,
                "--enable-debug-command", "yes", *self.options]

    def start(self, wait=True, **popen_options):
        """Start the process and, if `wait`, wait until it answers PING."""
        assert not self.is_running()
        command = self.command_line()
        if "--io-threads" in self.options:  # its workers must run in parallel
            popen_options["env"] = {"KULA_THREADS": "all",
                                    **(popen_options.get("env") or os.environ)}
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, **popen_options)
        if wait:
            wait_for(self._answers, f"{self.dir.name} to start")
        return self

    def _answers(self):
        assert self.is_running(), f"the server exited:\n{self.log()}"
        try:
            return self.call("PING")
        except redis.AuthenticationError:
            return True

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def client(self, **options):
        """Return a redis-py client with one connection. Replies are str."""
        defaults = {"socket_timeout": TIMEOUT, "decode_responses": True,
                    "single_connection_client": True, **PLAIN,
                    **self.client_options}
        self.clients.append(
            redis.Redis(self.host, self.port, **{**defaults, **options}))
        return self.clients[-1]

    def call(self, *command):
        """Run one command on a new connection. Error replies raise."""
        client = self.client()
        try:
            return client.execute_command(*command)
        finally:
            self.clients.remove(client)
            client.connection_pool.disconnect()

    def info(self, section="everything"):
        return self.call("INFO", section)

    def id(self):
        members = map(pairs, self.call("KULA.NODES"))
        return next(member["id"] for member in members if member["self"])

    def ctl(self, *arguments):
        """Run kula-ctl against this node and return the CompletedProcess."""
        return run(CTL, "-h", self.host, "-p", self.port, *self.ctl_options,
                   *arguments)

    def log(self):
        return self.log_path.read_text(errors="replace")

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        """Shut down with SIGTERM and require exit code 0."""
        self.process.terminate()
        self.resume()
        assert self.process.wait(TIMEOUT) == 0, self.log()

    def restart(self, wait=True):
        if self.is_running():
            self.stop()
        return self.start(wait)

    def close(self):
        if self.is_running():
            self.kill()
        for client in self.clients:
            client.connection_pool.disconnect()


class Ring:
    """A sequence of nodes, each in its own rack, that form one ring.

    With `relay`, bus traffic passes through tests/support/relay.py, which
    cut(), partition(), delay() and heal() need.
    """

    def __init__(self, make_node, options, relay):
        self.make_node = make_node
        self.options = list(options)
        self.nodes = []
        self.seeds = []
        self.cuts = set()
        self.delays = {}
        self.relay = subprocess.Popen(
            [sys.executable, TOP / "tests/support/relay.py"], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE) if relay else None

    def __getitem__(self, index):
        return self.nodes[index]

    def __len__(self):
        return len(self.nodes)

    def add(self, count=1):
        """Create nodes seeded with the whole ring; return them unstarted."""
        added = [self._create() for _ in range(count)]
        for node in added:
            node.options += ["--ring-seeds", *self.seeds, *self.options]
        return added

    def _create(self):
        index = len(self.nodes)
        node = self.make_node("--rack", f"r{index}",
                              "--quorum-timeout-ms", 10000)
        address = node.host
        if self.relay:
            address = f"127.0.1.{index + 1}"
            node.options += ["--bind", node.host, address,
                             "--bus-bind", node.host,
                             "--announce-address", address]
            self._order({"listen": [address, node.bus_port], "node": index,
                         "to": [node.host, node.bus_port]})
        self.seeds.append(f"{address}:{node.bus_port}")
        self.nodes.append(node)
        return node

    def start(self):
        """Start every node that is not running and wait for HEALTHY."""
        for node in self:
            if not node.is_running():
                node.start(wait=False)
        self.wait_healthy()
        if self.relay:
            for index, node in enumerate(self):
                self._order({"id": node.id(), "node": index})
        return self

    def wait_healthy(self):
        for node in self:
            status = node.ctl("status", "--nodes", len(self),
                              f"--wait={TIMEOUT}")
            assert status.returncode == 0, status.stdout + status.stderr

    def cut(self, source, target, one_way=False):
        """Stall bus traffic between two nodes."""
        link = self.nodes.index(source), self.nodes.index(target)
        self.cuts.add(link)
        self._order({"rule": "stall", "from": link[0], "to": link[1]})
        if not one_way:
            self.cut(target, source, one_way=True)

    def partition(self, side, other_side=None):
        """Cut `side` from `other_side`, by default from all other nodes."""
        for target in other_side or [n for n in self if n not in side]:
            for source in side:
                self.cut(source, target)

    def delay(self, side, other_side, seconds):
        """Delay bus traffic both ways between two sets of nodes."""
        for one in map(self.nodes.index, side):
            for other in map(self.nodes.index, other_side):
                for link in ((one, other), (other, one)):
                    self.delays[link] = seconds
                    self._open(*link)

    def reset(self, node):
        """Break a node's bus connections. It can connect again at once."""
        self._order({"cut": self.nodes.index(node)})

    def heal(self):
        while self.cuts:
            self._open(*self.cuts.pop())

    def _open(self, source, target):
        self._order({"rule": "delay", "from": source, "to": target,
                     "seconds": self.delays.get((source, target), 0)})

    def _order(self, order):
        assert self.relay, "start the ring with relay=True"
        print(json.dumps(order), file=self.relay.stdin, flush=True)
        assert self.relay.stdout.readline(), "the relay exited"

    def close(self):
        if self.relay:
            self.relay.kill()
            self.relay.communicate()


@contextlib.contextmanager
def lasting_ring(folder, count, *options):
    """Yield an unstarted Ring, for a fixture that outlives one test."""
    ring = Ring(lambda *more: Node(folder / f"node{len(ring)}", more), options,
                relay=False)
    ring.add(count)
    try:
        yield ring
    finally:
        for node in ring:
            node.close()
    for node in ring:
        assert not CRASH.search(node.log()), node.log()
