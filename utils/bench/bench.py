"""What the benchmarks share: servers, the load generator, tables.

A server runs in a folder of its own on a free port, pinned to its cores, and
ends with the script, however that ends. Standard library only.
"""

import argparse
import contextlib
import ctypes
import json
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import guide_ring

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path.append(os.path.join(ROOT, "tests", "process"))

import resp  # noqa: E402
from ports import BUS_ABOVE, free_port  # noqa: E402
from servers import Relay, Server as TestServer  # noqa: E402,F401

KEY_BYTES = 16

ENVIRONMENT = """
environment:
  KULA_LOAD, KULA_SERVER     our binaries (default: in the folder the script is
                             called from, in ./build, or in the source tree)
  REDIS_SERVER, MEMCACHED    the peers' binaries (default: from PATH)
  KULA_TEST_PORTS            FIRST-LAST, the ports to use (default: 13000-19999)
"""


UNAVAILABLE = 77  # exit status of a test that cannot be run here


class Missing(Exception):
    """A program that is needed is not there."""


class Failure(Exception):
    """Something the user must see as one line."""


def find_binary(variable, place):
    """`place` is a path in our build tree, or a name in PATH."""
    given = os.environ.get(variable)
    if given:
        candidates = [given, shutil.which(given)]
    elif "/" in place:
        candidates = [os.path.join(base, place)
                      for base in (os.environ.get("KULA_TOP_BUILDDIR"),
                                   os.getcwd(), "build", ROOT,
                                   os.path.join(ROOT, "build")) if base]
    else:
        candidates = [shutil.which(place), "/usr/sbin/" + place]
    for path in candidates:
        if path and os.access(path, os.X_OK) and os.path.isfile(path):
            return os.path.abspath(path)
    raise Missing(f"no {place}: build or install it, or set {variable}")


LIBC = ctypes.CDLL(None)


def child_setup(cores):
    """The child dies with us, even if we are killed."""
    def setup():
        LIBC.prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG
        if cores:
            os.sched_setaffinity(0, cores)
    return setup


def usable_cores(wanted):
    """`wanted` as far as this machine has them; None when it has not."""
    return wanted if set(wanted) <= os.sched_getaffinity(0) else None


class Client(resp.Client):
    """Replies are str or int. An error reply raises Failure."""

    def from_line(self, line):
        text = line.decode()
        if text[0] == "-":
            raise Failure(text)
        return int(text[1:]) if text[0] == ":" else text[1:]

    def from_bulk(self, data):
        return data.decode()


class Server(TestServer):
    """A running server; use it in a `with` statement."""

    protocol = "resp"
    client_class = Client
    start_errors = OSError

    def __init__(self, name, command, port, folder, cores=(0,)):
        super().__init__(Path(folder), (), port=port,
                         log_path=Path(folder, "log"))
        self.name, self.command, self.cores = name, command, cores
        self.start()

    def command_line(self):
        return self.command

    def start(self, wait=False):
        return super().start(wait, cwd=self.dir,
                             preexec_fn=child_setup(usable_cores(self.cores)))

    def __enter__(self):
        try:
            self.wait_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(5)
        self.close()
        shutil.rmtree(self.dir, ignore_errors=True)

    def wait_ready(self):
        try:
            super().wait_ready()
        except AssertionError:
            raise Failure(f"{self.name} did not start:{self.tail()}") from None

    def settled_rss_bytes(self, least_seconds=1.0, most_seconds=6.0):
        """RSS once it has stopped moving."""
        start = time.monotonic()
        history = []
        while True:
            history.append(self.memory())
            waited = time.monotonic() - start
            still = history[-6:]
            if waited >= least_seconds and max(still) - min(still) < 65536:
                return history[-1]
            if waited >= most_seconds:
                return history[-1]
            time.sleep(0.2)

    def stat(self, field: str, section: str = "everything") -> int:
        return int(self.call("INFO", section).split(f"\n{field}:")[1]
                   .split()[0])

    def key_count(self):
        return self.call("DBSIZE")


class ProductionNode(Server):
    """call() logs in as the administrator. `ports` are by directive."""

    def __init__(self, files: guide_ring.Files, program: str, port: int,
                 own: guide_ring.Directives, cores: tuple[int, ...]) -> None:
        self.files = files
        self.ports = files.ports(port, free_port)
        folder = tempfile.mkdtemp(dir=files.folder)
        config = Path(folder, "kula.conf")
        files.write(config, program, {**self.ports, "dir": f'"{folder}"',
                                      "bus-port": port + BUS_ABOVE, **own})
        super().__init__("kula", [program, config], port, folder, cores)
        self.ctl_options = files.cli_options()

    def connect(self, timeout=None) -> socket.socket:
        link = self.files.tls.wrap_socket(super().connect(timeout),
                                          server_hostname=self.host)
        Client(link)("AUTH", self.files.passwords["admin"])
        return link


class Memcached(Server):
    protocol = "memcache"

    def _answers(self):
        assert self.is_running()
        with self.connect() as link:
            link.sendall(b"version\r\n")
            return link.recv(64).startswith(b"VERSION")


def save_options(saves: bool) -> list[str]:
    """With `saves`, a server keeps its default persistence."""
    return [] if saves else ["--save", ""]


def start(name, options=(), threads=1, cores=(0,), memory_mib=16384,
          program=None, saves=False):
    """Starts `kula`, `redis` or `memcached` with further options. `program`
    is a command line that replaces the binary of the first two."""
    port, folder = free_port(), tempfile.mkdtemp(prefix="kula-bench-")
    try:
        if name == "memcached":
            command = [find_binary("MEMCACHED", "memcached"), "-p", str(port),
                       "-l", "127.0.0.1", "-U", "0", "-m", str(memory_mib),
                       "-c", "2048", "-t", str(threads)]
            if os.geteuid() == 0:
                command += ["-u", "root"]
            return Memcached(name, command, port, folder, cores)
        program = program or [find_binary("REDIS_SERVER", "redis-server")
                              if name == "redis" else
                              find_binary("KULA_SERVER", "src/kula-server")]
        command = [*program, "--port", str(port), "--bind", "127.0.0.1",
                   "--dir", folder, *save_options(saves),
                   "--io-threads", str(threads), *map(str, options)]
        return Server(name, command, port, folder, cores)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise


def free_pairs(count):
    """Ports whose bus ports are free as well."""
    return [free_port() for _ in range(count)]


def start_ring(stack, read, write, address_of=None, count=3, options=(),
               cores=(0,), datacenters=1, program=None,
               options_of=lambda number: (), saves=True):
    """`count` nodes, healthy, that end with the stack. address_of gives
    each, by its number and bus port, an address that others know it by.
    Node i is in data centre i % datacenters, and each has three copies.
    options_of adds to one node's options. A `read` of None is the default."""
    ports = free_pairs(count)
    hosts = [address_of(number, port + BUS_ABOVE) if address_of
             else "127.0.0.1" for number, port in enumerate(ports)]
    seeds = [f"{host}:{port + BUS_ABOVE}" for host, port in zip(hosts, ports)]
    replicas = ([f"dc{i + 1}:3" for i in range(datacenters)]
                if datacenters > 1 else ["3"])
    program = program or [find_binary("KULA_SERVER", "src/kula-server")]
    nodes = []
    for host, port in zip(hosts, ports):
        folder = tempfile.mkdtemp(prefix="kula-bench-")
        command = [*program, "--port", str(port),
                   "--bind", *{"127.0.0.1", host},
                   "--bus-bind", "127.0.0.1", "--announce-address", host,
                   "--dir", folder, "--io-threads", "1", "--maxmemory", "2gb",
                   *save_options(saves),
                   "--ring-seeds", *seeds, "--replicas", *replicas,
                   "--datacenter", f"dc{len(nodes) % datacenters + 1}",
                   *(["--read-quorum", str(read)] if read else []),
                   "--write-quorum", str(write),
                   *options, *options_of(len(nodes))]
        nodes.append(Server("kula", command, port, folder, cores))
        stack.callback(nodes[-1].__exit__)
    wait_for_ring(nodes)
    return nodes


def start_production_ring(
        stack: contextlib.ExitStack, count: int = 3,
        directives: guide_ring.Directives | None = None,
        cores: tuple[int, ...] = (0,),
        program: str | None = None) -> list[ProductionNode]:
    """The guide's ring in three zones, healthy, which ends with the stack."""
    program = program or find_binary("KULA_SERVER", "src/kula-server")
    folder = stack.enter_context(
        tempfile.TemporaryDirectory(prefix="kula-bench-"))
    files = guide_ring.Files(Path(folder),
                             find_binary("KULA_CTL", "src/kula-ctl"))
    ports, nodes = free_pairs(count), []
    seeds = " ".join(f"127.0.0.1:{port + BUS_ABOVE}" for port in ports)
    for number, port in enumerate(ports):
        nodes.append(ProductionNode(
            files, program, port, {"ring-seeds": seeds, "maxmemory": "2gb",
                                   "rack": f"zone{number % 3}",
                                   **(directives or {})}, cores))
        stack.callback(nodes[-1].__exit__)
    wait_for_ring(nodes)
    return nodes


def wait_for_ring(nodes: list[Server]) -> None:
    done = subprocess.run(
        [find_binary("KULA_CTL", "src/kula-ctl"), "-p", str(nodes[0].port),
         *nodes[0].ctl_options,
         "status", "--nodes", str(len(nodes)), "--wait=120"],
        capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure("the ring did not come up: " + done.stdout)


def start_replicated(stack, address_of=None, cores=(0,), saves=True,
                     options=()):
    """A Redis and two replicas of it. address_of is as for start_ring."""
    servers = [stack.enter_context(
        start("redis", ["--repl-diskless-sync-delay", 0, *options],
              cores=cores, saves=saves))]
    host = address_of(0, servers[0].port) if address_of else "127.0.0.1"
    primary = f"{host} {servers[0].port}"
    while len(servers) < 3:
        servers.append(stack.enter_context(
            start("redis", ["--replicaof", primary, *options], cores=cores,
                  saves=saves)))
    wait_for_replicas(servers[0], 2)
    return servers


def wait_for_replicas(primary: Server, count: int) -> None:
    deadline = time.monotonic() + 30
    while primary.call("INFO", "replication").count("state=online") < count:
        if time.monotonic() > deadline:
            raise Failure("the replicas did not come up")
        time.sleep(0.05)


def cpu_us(servers):
    """The CPU time that the servers have used so far."""
    return sum(int(path.read_text().split()[0]) for server in servers for path
               in Path(f"/proc/{server.pid}/task").glob("*/schedstat")) / 1000


def settled_cpu_us(servers: list[Server]) -> float:
    """As cpu_us(), once the followers and other threads have come to rest."""
    deadline = time.monotonic() + 2
    while time.monotonic() < deadline and any(
            ") R " in path.read_text() for server in servers
            for path in Path(f"/proc/{server.pid}/task").glob("*/stat")):
        time.sleep(0.002)
    return cpu_us(servers)


def load(server, core=1, timeout=900, others=(), launcher=(), **options):
    """Runs the generator; gives its figures as a dictionary. The servers in
    `others` get equal shares of the connections. A list repeats its option.
    `launcher` has words to put before the command.
    """
    ports = ",".join(str(each.port) for each in (server, *others))
    command = [find_binary("KULA_LOAD", "utils/bench/kula-load"), "--json",
               "--port", ports, "--pid", str(server.pid),
               "--protocol", server.protocol]
    if core is not None and usable_cores([core]):
        command += ["--cpu", str(core)]
    for option, value in options.items():
        name = "--" + option.replace("_", "-")
        if value is True:
            command.append(name)
        elif isinstance(value, list):
            command += [f"{name}={each}" for each in value]
        elif value is not None and value is not False:
            command += [name, str(value)]
    try:
        done = subprocess.run([*launcher, *command], capture_output=True,
                              timeout=timeout, text=True, check=False,
                              preexec_fn=child_setup(None))
    except subprocess.TimeoutExpired:
        raise Failure(f"{server.name}: the load did not end") from None
    if done.returncode != 0:
        raise Failure(f"{server.name}: {done.stderr.strip() or done.stdout}"
                      f"{server.tail()}")
    return json.loads(done.stdout)


class Sampler:
    """Calls `read` every `seconds` in a thread, keeps what it gives."""

    def __init__(self, read, seconds):
        self.read, self.seconds, self.values = read, seconds, []
        self.failure = None
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)

    def work(self):
        due = time.monotonic()
        while not self.ended.is_set():
            try:
                self.values.append(self.read())
            except (Failure, OSError) as failure:
                self.failure = failure
                return
            due += self.seconds
            self.ended.wait(max(0.0, due - time.monotonic()))

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()

    def mean(self):
        return statistics.fmean(self.values)


def load_without_errors(servers: list[Server], **options) -> dict:
    """As load(), on all the servers. An error reply is a failure."""
    done = load(servers[0], others=servers[1:], **options)
    if done["errors"] or done["preload_errors"]:
        raise Failure(f"{servers[0].name}: "
                      f"{done['first_error'] or 'the preload had errors'}")
    return done


def medians(runs):
    """The median of each figure over several runs."""
    return {name: statistics.median(run[name] for run in runs)
            for name, value in runs[0].items()
            if not isinstance(value, (str, list))}


def table(head, rows):
    """Prints columns: the first to the left, the others to the right."""
    lines = [head, *[[str(cell) for cell in row] for row in rows]]
    widths = [max(len(line[i]) for line in lines) for i in range(len(head))]
    for number, line in enumerate(lines):
        cells = [line[0].ljust(widths[0])]
        cells += [cell.rjust(width)
                  for cell, width in zip(line[1:], widths[1:])]
        print("  ".join(cells).rstrip())
        if number == 0:
            print("  ".join("-" * width for width in widths))
    sys.stdout.flush()


def mark(is_met):
    return "met" if is_met else "MISSED"


def say(text):
    """Progress, beside the results."""
    print(text, file=sys.stderr, flush=True)


def machine():
    model = "unknown processor"
    try:
        with open("/proc/cpuinfo", encoding="utf-8", errors="replace") as file:
            names = [line.split(":", 1)[1].strip() for line in file
                     if line.startswith("model name")]
        model = names[0] if names else model
    except OSError:
        pass
    return (f"{model}, {os.cpu_count()} cores, Linux {os.uname().release}; "
            f"load {os.getloadavg()[0]:.2f} at the start")


def version(name):
    try:
        if name == "kula":
            path = find_binary("KULA_SERVER", "src/kula-server")
        elif name == "redis":
            path = find_binary("REDIS_SERVER", "redis-server")
        else:
            path = find_binary("MEMCACHED", "memcached")
        text = subprocess.run([path, "--version"], capture_output=True,
                              text=True, timeout=10, check=False).stdout
    except (Missing, subprocess.TimeoutExpired):
        return name
    return text.strip().split("\n")[0] or name


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"not a positive integer: {text!r}")
    return int(text)


def positives(text: str) -> list[int]:
    return [positive(word) for word in text.split(",")]


def executable(text: str) -> str:
    if not (path := shutil.which(text)):
        raise argparse.ArgumentTypeError(f"not a program: {text!r}")
    return os.path.abspath(path)


def parser(description: str) -> argparse.ArgumentParser:
    """A parser whose --help shows the defaults and the environment."""
    class Formatter(argparse.RawDescriptionHelpFormatter,
                    argparse.ArgumentDefaultsHelpFormatter):
        pass

    return argparse.ArgumentParser(description=description, epilog=ENVIRONMENT,
                                   formatter_class=Formatter)


def server_list(text):
    names = text.split(",")
    for name in names:
        if name not in ("kula", "redis", "memcached"):
            raise Failure(f"unknown server: {name}")
    return names


def run(main):
    """Calls `main`, turns failures into one line and an exit code of 1."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        sys.exit(main())
    except (Failure, Missing, ProcessLookupError) as failure:
        say(f"{os.path.basename(sys.argv[0])}: {failure}")
        sys.exit(UNAVAILABLE if isinstance(failure, Missing) else 1)
    except KeyboardInterrupt:
        sys.exit(130)
