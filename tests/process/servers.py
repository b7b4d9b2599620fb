"""Run servers and rings on loopback, for all tests and measurements.

Needs only the standard library. tests/system/harness.py adds redis-py."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import resp
from ports import BUS_ABOVE, free_port

TOP = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("KULA_TOP_BUILDDIR", "."))
SERVER = Path(os.environ.get("KULA_SERVER")
              or BUILD / "src/kula-server").resolve()
CTL = SERVER.with_name("kula-ctl")
# Seconds after which a wait counts as a hang. Not a measure of speed.
TIMEOUT = 90
MAPPING = re.compile(r"^[0-9a-f]+-[0-9a-f]+ (.*)\n(?:.*\n)*?Rss: +(\d+)", re.M)


def wait_for(condition, what="the condition", timeout=TIMEOUT,
             errors=ConnectionError):
    """Poll until `condition` returns a true value, and return that value.

    The exceptions in `errors` count as "not yet".
    """
    deadline = time.monotonic() + timeout
    while True:
        try:
            last = condition()
            if last:
                return last
        except errors as error:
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


class Server:
    """One server. `options` and `server` may be changed between starts."""

    timeout = TIMEOUT
    client_class = resp.Client
    start_errors = ConnectionError  # of a client, while the server starts

    def __init__(self, directory, options, server=SERVER, port=None,
                 log_path=None):
        directory.mkdir(exist_ok=True)
        self.dir = directory
        self.log_path = log_path or directory.with_suffix(".log")
        self.log_path.touch()
        self.host = "127.0.0.1"
        self.port = free_port() if port is None else port
        self.bus_port = self.port + BUS_ABOVE
        self.options = list(options)
        self.server = server
        self.process = None
        self.ctl_options = []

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
        popen_options.setdefault("stdin", subprocess.DEVNULL)
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(list(map(str, command)), stdout=log,
                                            stderr=log, **popen_options)
        self.pid = self.process.pid
        if wait:
            self.wait_ready()
        return self

    def wait_ready(self):
        wait_for(self._answers, f"{self.dir.name} to start", self.timeout,
                 self.start_errors)

    def _answers(self):
        assert self.is_running(), f"the server exited:\n{self.log()}"
        with resp.Client(self.connect()) as client:
            reply = client("PING")
            client("QUIT")
            client.is_closed()  # so that the server no longer counts it
        return not reply.startswith("-LOADING")

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def connect(self, timeout=None, **options):
        return resp.connect((self.host, self.port), timeout or self.timeout,
                            **options)

    def client(self, timeout=None, **options):
        return self.client_class(self.connect(timeout, **options))

    def call(self, *command):
        """Run one command on a new connection."""
        with self.client() as client:
            return client(*command)

    def here(self, *command):
        """As call(), but a server command covers only this node."""
        with self.client() as client:
            client("KULA.VIEW", "NODE")
            return client(*command)

    def id(self):
        members = map(pairs, self.call("KULA.NODES"))
        return next(member[b"id"].decode() for member in members
                    if member[b"self"] == ":1")

    def ctl(self, *arguments, **options):
        """Run kula-ctl against this node and return the CompletedProcess."""
        return run(CTL, "-h", self.host, "-p", self.port, *self.ctl_options,
                   *arguments, **options)

    def log(self):
        return self.log_path.read_text(errors="replace")

    def tail(self):
        return "\n" + "".join(self.log().splitlines(True)[-15:])

    def memory(self, field="VmRSS"):
        """Return a size from /proc/PID/status, in bytes."""
        status = Path(f"/proc/{self.pid}/status").read_text()
        if not (found := re.search(rf"{field}:\s+(\d+)", status)):
            raise ProcessLookupError(f"the server exited:{self.tail()}")
        return int(found[1]) * 1024

    def resident(self):
        """Leave out the cached pages of the commit log, as maxmemory does."""
        text = Path(f"/proc/{self.pid}/smaps").read_text()
        return 1024 * sum(int(size) for mapping, size in MAPPING.findall(text)
                          if str(self.dir) not in mapping)

    def descriptors(self):
        """Count open files, but not those that are open only for a moment."""
        return min(len(os.listdir(f"/proc/{self.pid}/fd")) for _ in range(4))

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def wait(self):
        return self.process.wait(self.timeout)

    def end(self, number=signal.SIGTERM):
        """Send a signal and return the exit code."""
        self.process.send_signal(number)
        self.resume()
        return self.wait()

    def stop(self):
        """Shut down with SIGTERM and require exit code 0."""
        assert self.end() == 0, self.log()

    def restart(self, wait=True):
        if self.is_running():
            self.stop()
        return self.start(wait)

    def close(self):
        if self.is_running():
            self.kill()


class Relay(subprocess.Popen):
    """tests/support/relay.py, which describes the orders."""

    def __init__(self):
        super().__init__([sys.executable, TOP / "tests/support/relay.py"],
                         text=True, stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE)

    def order(self, **order):
        """Return the number of bytes that it has carried so far."""
        print(json.dumps(order), file=self.stdin, flush=True)
        answer = self.stdout.readline()
        assert answer, "the relay exited"
        return int(answer)

    def rule(self, rule, source, target, seconds=0):
        self.order(rule=rule, seconds=seconds, to=target, **{"from": source})

    def stand_before(self, index, bus_port):
        """Return the address that a node must announce to be relayed."""
        address = f"127.0.1.{index + 1}"
        self.order(listen=[address, bus_port], to=["127.0.0.1", bus_port],
                   node=index)
        return address


class Ring:
    """A sequence of nodes, each in its own rack, that form one ring.

    With `relay`, bus traffic passes through tests/support/relay.py, which
    cut(), partition(), delay() and heal() need.
    """

    # A busy machine can keep a node waiting for longer than the default.
    defaults = ("--quorum-timeout-ms", 10000)

    def __init__(self, make_node, options, relay):
        self.make_node = make_node
        self.options = list(options)
        self.nodes = []
        self.seeds = []
        self.cuts = set()
        self.delays = {}
        self.relay = Relay() if relay else None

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
        node = self.make_node("--rack", f"r{index}", *self.defaults)
        address = node.host
        if self.relay:
            address = self.relay.stand_before(index, node.bus_port)
            node.options += ["--bind", node.host, address,
                             "--bus-bind", node.host,
                             "--announce-address", address]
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
                self.relay.order(id=node.id(), node=index)
        return self

    def wait_healthy(self, timeout=None):
        for node in self:
            seconds = timeout or node.timeout
            status = node.ctl("status", "--nodes", len(self),
                              f"--wait={seconds}", timeout=2 * seconds)
            assert status.returncode == 0, status.stdout + status.stderr

    def cut(self, source, target, one_way=False):
        """Stall bus traffic between two nodes."""
        link = self.nodes.index(source), self.nodes.index(target)
        self.cuts.add(link)
        self._stall(*link)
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
        self.relay.order(cut=self.nodes.index(node))

    def heal(self):
        while self.cuts:
            self._open(*self.cuts.pop())

    def _stall(self, source, target):
        assert self.relay, "start the ring with relay=True"
        self.relay.rule("stall", source, target)

    def _open(self, source, target):
        self.relay.rule("delay", source, target,
                        self.delays.get((source, target), 0))

    def close(self):
        if self.relay:
            self.relay.kill()
            self.relay.communicate()
