"""The two systems of `operations`, and what differs in operating them."""

import abc
import contextlib
import os
import resource
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import bench

PATIENCE_SECONDS = 24 * 3600


def until(condition: Callable[[], object]) -> None:
    """A server that is starting may refuse, or answer with an error."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, bench.Failure):
            if condition():
                return
        time.sleep(0.05)
    raise bench.Failure("a task did not end")


def children_cpu() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


class System(abc.ABC):
    """Clients use servers[0]. Tasks restart and empty servers[-1]."""

    name: str

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.servers: list[Any] = []
        self.folder = Path(stack.enter_context(
            tempfile.TemporaryDirectory(prefix="kula-bench-")))
        self.uncounted_cpu = 0.0

    def live(self) -> list[Any]:
        return [server for server in self.servers if server.is_running()]

    def cpu_seconds(self) -> float:
        """Of all servers and tools so far, also those that have exited."""
        ticks = 0
        for server in self.live():
            stat = Path(f"/proc/{server.pid}/stat").read_text()
            ticks += sum(map(int, stat.rpartition(")")[2].split()[11:15]))
        return (ticks / os.sysconf("SC_CLK_TCK") + children_cpu()
                - self.uncounted_cpu)

    @contextlib.contextmanager
    def uncounted(self) -> Iterator[None]:
        """For the benchmark's own programs."""
        before = children_cpu()
        yield
        self.uncounted_cpu += children_cpu() - before

    def load(self, count: int, **options: object) -> float:
        """Send so many pipelined requests. Return their seconds."""
        began = time.monotonic()
        with self.uncounted():
            bench.load_without_errors(
                self.servers[:1], core=None, timeout=PATIENCE_SECONDS,
                **{"connections": 4, "pipeline": 200, "order": "sequential",
                   "gets": 0, "keys": count, "requests": count, **options})
        return time.monotonic() - began

    def tool(self, program: str, *words: object) -> None:
        done = subprocess.run(
            [program, "-p", str(self.servers[0].port), *map(str, words)],
            capture_output=True, text=True, check=False,
            preexec_fn=bench.child_setup(None))
        if done.returncode != 0:
            raise bench.Failure(f"{words[0]}: {done.stdout}{done.stderr}")

    def stop(self, server: Any) -> None:
        server.process.terminate()
        server.process.wait()

    def start(self, server: Any) -> None:
        server.start()
        until(lambda: not server.is_running() or not server.stat(
            "loading", "persistence"))
        if not server.is_running():
            raise bench.Failure(f"{self.name} did not start:{server.tail()}")

    def empty(self, server: Any) -> None:
        server.kill()
        shutil.rmtree(server.dir)
        server.dir.mkdir()

    def await_files(self) -> None:
        """A forked child's CPU time counts only once it has ended."""
        until(lambda: not any(
            server.stat(field, "persistence") for server in self.live()
            for field in ("rdb_bgsave_in_progress", "aof_rewrite_in_progress")))

    @abc.abstractmethod
    def await_health(self) -> None:
        """Wait until every copy is complete."""

    @abc.abstractmethod
    def backup(self) -> None:
        """Write one file with all keys."""

    @abc.abstractmethod
    def restore(self) -> None:
        """Load that file into the empty system."""


class Kula(System):
    """Three nodes in three racks, each with a commit log."""

    name = "Kula"

    def __init__(self, stack: contextlib.ExitStack, options: list[str]) -> None:
        super().__init__(stack)
        self.ctl = bench.find_binary("KULA_CTL", "src/kula-ctl")
        # By default, a new node has no log to watch until it has joined.
        self.options = ["--appendonly", "yes", *options]
        self.servers = bench.start_ring(
            stack, None, 2, cores=(), options=self.options,
            options_of=lambda number: ["--rack", f"r{number}"])

    def await_health(self) -> None:
        for server in self.live():
            with self.uncounted():
                self.tool(self.ctl, "-p", server.port, "status", "--nodes",
                          len(self.servers), f"--wait={PATIENCE_SECONDS}")

    def backup(self) -> None:
        self.tool(self.ctl, "backup", self.folder / "backup")

    def restore(self) -> None:
        self.tool(self.ctl, "restore", self.folder / "backup")
        shutil.rmtree(self.folder / "backup")

    def add_node(self) -> Any:
        self.servers.append(self.stack.enter_context(bench.start(
            "kula", ["--ring-seeds", f"127.0.0.1:{self.servers[0].bus_port}",
                     "--datacenter", "dc1", "--rack", "r3", *self.options],
            cores=())))
        return self.servers[-1]

    def remove_node(self) -> None:
        server = self.servers[-1]
        self.tool(self.ctl, "leave", f"127.0.0.1:{server.port}", "--yes")
        server.process.wait()
        self.servers.remove(server)
        shutil.rmtree(server.dir)


class Valkey(System):
    """A primary and two replicas, each with an append-only file."""

    name = "Valkey"

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack)
        program = Path(bench.find_binary("REDIS_SERVER", "redis-server"))
        self.cli = str(program.with_name(program.name.replace("server", "cli")))
        self.servers = bench.start_replicated(
            stack, cores=(), saves=False,
            options=["--appendonly", "yes",
                     "--repl-backlog-size", "64mb"])  # as large as Kula's

    def await_health(self) -> None:
        primary, *replicas = self.servers
        offset = primary.stat("master_repl_offset", "replication")
        until(lambda: all(
            "link_status:up" in replica.call("INFO", "replication")
            and replica.stat("slave_repl_offset", "replication") >= offset
            for replica in replicas))

    def backup(self) -> None:
        self.tool(self.cli, "--rdb", self.folder / "dump.rdb")

    def restore(self) -> None:
        primary, *replicas = self.servers
        for server in self.servers:
            self.empty(server)
        shutil.move(self.folder / "dump.rdb", primary.dir)
        primary.command += ["--appendonly", "no"]  # or it ignores dump.rdb
        self.start(primary)
        del primary.command[-2:]
        for replica in replicas:
            self.start(replica)
        self.await_health()
        primary.call("CONFIG", "SET", "appendonly", "yes")
