"""Run servers as if each had a core of its own, 50 us from the others.

The library in virtual/ gives them turns on one real core, and a clock each.
README describes the method and its limits.
"""

import contextlib
import ctypes
import os
import resource
import select
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import bench

Servers = list[Any]  # of bench.Server
RACKS = 3
CONNECTIONS_PER_USER = 3  # so that the busiest node has enough
STEP_SECONDS = 0.02
# At a higher speed, a node's watchdog thread would suspect a suspension.
IDLE_SPEED = 4


class Load(NamedTuple):
    title: str
    keys: int  # per request
    pipeline: int
    options: dict[str, Any]  # of kula-load


GET, SET = "GET KEY", "SET KEY VALUE"
MGET = "MGET KEY" + " OTHER" * 19
LOADS = {
    "get": Load("GET, pipeline 16", 1, 16, {"read": GET}),
    "get256": Load("GET, pipeline 256", 1, 256, {"read": GET}),
    "get1": Load("Lone GET", 1, 1, {"read": GET}),
    "mget": Load("MGET of 20", 20, 1, {"read": MGET}),
    "mset": Load("MSET of 5", 5, 1,
                 {"command": "MSET KEY VALUE" + " OTHER VALUE" * 4}),
    "hot": Load("GET, half on one key", 1, 16, {"read": GET, "hot": 50}),
    "mix": Load("Lone, 90 % GET", 1, 1, {"read": f"9 {GET}", "command": SET}),
    "mix16": Load("90 % GET, pipeline 16", 1, 16,
                  {"read": f"9 {GET}", "command": SET}),
    "zipf": Load("Zipf, 90 % GET, pipeline 16", 1, 16,
                 {"read": f"9 {GET}", "command": SET, "order": "zipf"}),
    "zipf-mget": Load("Zipf, 90 % MGET of 20", 18, 1,
                      {"read": f"9 {MGET}", "command": SET, "order": "zipf"}),
    "multi": Load("MULTI of five SETs", 5, 1, {
        "command": "MULTI ; " + "SET OTHER VALUE ; " * 5 + "EXEC"}),
    "set": Load("SET, pipeline 16", 1, 16, {"command": SET}),
    "set1": Load("Lone SET", 1, 1, {"command": SET}),
    "incr": Load("INCR, pipeline 16", 1, 16, {"command": "INCR n:KEY"}),
    "incr1": Load("Lone INCR", 1, 1, {"command": "INCR n:KEY"}),
    "lpush": Load("LPUSH, pipeline 16", 1, 16,
                  {"command": "LPUSH l:KEY VALUE"}),
}


class Run(NamedTuple):
    keys: int
    seconds: float  # virtual
    packets: int  # between servers
    busy_seconds: list[float]  # of each server


@contextlib.contextmanager
def built_library() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="kula-bench-") as folder:
        library = Path(folder, "virtual.so")
        subprocess.run(
            [bench.find_binary("CC", "cc"), "-O2", "-D_GNU_SOURCE", "-shared",
             "-U_FORTIFY_SOURCE", "-fPIC", "-ftls-model=initial-exec",
             "-fno-semantic-interposition", "-Wl,-Bsymbolic", "-o", library,
             *Path(__file__).with_name("virtual").glob("*.c")], check=True)
        yield library


def bind(library: Path) -> ctypes.CDLL:
    """Return the functions of virtual/machine.h."""
    calls = ctypes.CDLL(str(library))
    calls.machine_open.restype = ctypes.c_void_p
    calls.machine_init.restype = calls.machine_pass.restype = ctypes.c_bool
    calls.machine_is_complete.restype = ctypes.c_bool
    calls.machine_packets.restype = calls.machine_busy.restype = ctypes.c_int64
    return calls


class Machine:
    """Virtual cores for `size` servers, which end with the stack. No server
    runs until all have started, and then only in running() and load().

    A clock advances by its server's CPU time. With `fixed_costs`, it advances
    by a price for each system call and byte, which suits callgrind."""

    def __init__(self, stack: contextlib.ExitStack, library: Path, size: int,
                 fixed_costs: bool = False) -> None:
        self.stack, self.library, self.calls = stack, library, bind(library)
        self.servers: Servers = []
        self.real_core = max(os.sched_getaffinity(0))
        # A file on disk would charge the servers for faults after writeback.
        memory = os.memfd_create("machine")
        stack.callback(os.close, memory)
        self.path = f"/proc/{os.getpid()}/fd/{memory}"
        self.state = ctypes.c_void_p(
            self.calls.machine_open(self.path.encode()))
        if not (self.state and
                self.calls.machine_init(self.state, size, fixed_costs)):
            raise bench.Failure(f"cannot provide {size} virtual cores")
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def launcher(self, core: int) -> list[str]:
        """Return the words that put a command on a core."""
        return ["env", f"LD_PRELOAD={self.library}", "KULA_LOOP=epoll",
                f"VIRTUAL_MACHINE={self.path}", f"VIRTUAL_CORE={core}"]

    def spawn(self, name: str, port: int, command: Sequence[object]) -> Any:
        """Start a Kula or Redis on the next core."""
        folder = tempfile.mkdtemp(prefix="kula-bench-")
        words = [*self.launcher(len(self.servers) + 1), *map(str, command),
                 "--port", str(port), "--bind", "127.0.0.1", "--dir", folder,
                 "--save", "", "--io-threads", "1"]
        server = bench.Server(name, words, port, folder, [self.real_core])
        self.servers.append(server)
        self.stack.push(server)
        self.stack.callback(server.process.kill)  # it gets no turn to stop in
        return server

    def spawn_ring(self, command: Sequence[str], ports: list[int],
                   cluster_ports: Sequence[int] = (),
                   tracer: Sequence[str] = (), trace_every: int = 1) -> Servers:
        """Start a node for each port, in three racks. One in `trace_every`
        runs under `tracer`."""
        seeds = [f"127.0.0.1:{port + bench.BUS_ABOVE}" for port in ports]
        nodes = []
        for number, port in enumerate(ports):
            words = [*(() if number % trace_every else tracer), *command,
                     "--maxmemory", "1gb"]
            if len(ports) > 1:
                words += ["--rack", f"r{number % RACKS}",
                          "--ring-seeds", *seeds]
            if cluster_ports:
                words += ["--cluster-client-port", str(cluster_ports[number])]
            nodes.append(self.spawn("kula", port, words))
        return nodes

    def check_servers(self) -> None:
        for server in self.servers:
            if server.process.poll() is not None:
                raise bench.Failure(
                    f"{server.name} has ended:{server.tail()}")

    def signal(self, number: signal.Signals) -> None:
        for server in self.servers:
            server.process.send_signal(number)

    def step(self, seconds: float) -> None:
        self.check_servers()
        if not self.calls.machine_pass(self.state,
                                       ctypes.c_int64(int(seconds * 1e9))):
            self.check_servers()
            raise bench.Failure("a server hangs")

    def idle(self, seconds: float) -> None:
        """Let virtual time pass, once all servers have started."""
        while not self.calls.machine_is_complete(self.state):
            self.check_servers()
            time.sleep(STEP_SECONDS)
        for _ in range(round(seconds / STEP_SECONDS)):
            due = time.monotonic() + STEP_SECONDS / IDLE_SPEED
            self.step(STEP_SECONDS)
            time.sleep(max(0, due - time.monotonic()))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Let time pass, so that ordinary clients get answers."""
        self.idle(0)
        with bench.Sampler(lambda: self.idle(STEP_SECONDS), 0) as driver:
            try:
                yield
            finally:
                if driver.failure:
                    raise driver.failure

    def info(self, section: str) -> Iterator[str]:
        """Ask each server for INFO, in so little time that no lease ends."""
        for server in self.servers:
            with socket.create_connection(("127.0.0.1", server.port)) as link:
                link.sendall(f"INFO {section}\r\n".encode())
                while not select.select([link], [], [], 0)[0]:
                    self.step(0.0001)
                with link.makefile("rb") as reply:
                    yield reply.read(int(reply.readline()[1:])).decode()

    def generate(self, servers: Servers | None = None,
                 **options: Any) -> dict[str, Any]:
        """Run kula-load on some servers, or on all."""
        done: dict[str, Any] = bench.load_without_errors(
            servers or self.servers, core=self.real_core,
            launcher=self.launcher(0), **options)
        self.step(0.002)  # the servers close its connections
        if done["hits"] < done["gets"]:
            raise bench.Failure("a stored key was not found")
        return done

    def load(self, load: Load, users: int, **options: Any) -> Run:
        """Keep `users` requests or pipelines under way for each server."""
        users *= len(self.servers)
        done = self.generate(
            users=users, connections=CONNECTIONS_PER_USER * users,
            pipeline=load.pipeline, **load.options, **options)
        return Run(done["requests"] * load.keys, done["seconds"],
                   self.calls.machine_packets(self.state),
                   [self.calls.machine_busy(self.state, core + 1) / 1e9
                    for core in range(len(self.servers))])
