"""The rings and clusters that `scale` compares, on virtual cores."""

import argparse
import contextlib
import copy
import re
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import bench
from virtual_cores import SET, Load, Machine, Run, Servers

SLOTS = 16384
PEER_COPIES = {"peer": 3, "shards": 1}
KINDS = ["auto", "cluster", "baseline", *PEER_COPIES]
FORMING_SECONDS = 60
LEASE_SECONDS = 0.1


class Shape(NamedTuple):
    name: str
    rings: int  # independent ones, whose capacities add up
    nodes: int  # of each
    kind: str


class Route(NamedTuple):
    access: str  # "r" or "w"
    first_slot: int
    last_slot: int
    server: Any


def parse_shape(text: str) -> Shape:
    match = re.fullmatch(
        rf"(?:([1-9]\d*)x)?([1-9]\d*)(?::({'|'.join(KINDS)}))?", text)
    if match is None:
        raise argparse.ArgumentTypeError(f"not a system: {text!r}")
    shape = Shape(text, int(match[1] or 1), int(match[2]), match[3] or "")
    if shape.nodes % PEER_COPIES.get(shape.kind, 1):
        raise argparse.ArgumentTypeError(f"{text}: a shard has three nodes")
    return shape


def fields(node: Any, command: str) -> dict[str, Any]:
    reply = node.call(command)
    return dict(zip(reply[::2], reply[1::2]))


def is_choosing(node: Any) -> bool:
    return "waiting to change" in fields(node, "KULA.STATUS")["replicas_note"]


def ring_routes(ring: Servers) -> Iterator[Route]:
    """A slot's master is not always its primary, so ask as clients do."""
    masters = {int(node.call("CONFIG", "GET", "cluster-client-port")[1]): node
               for node in ring}
    seed = copy.copy(ring[0])
    seed.port = next(iter(masters))
    for first, last, (_, port, *_), *_ in seed.call("CLUSTER", "SLOTS"):
        yield Route("w", first, last, masters[port])
    nodes = {fields(node, "KULA.STATUS")["number"]: node for node in ring}
    for first, last, owners, *_ in fields(ring[0], "KULA.RING")["ranges"]:
        yield from (Route("r", first, last, nodes[each]) for each in owners)


def wait_for(text: str, server: Any, *command: str) -> None:
    deadline = time.monotonic() + FORMING_SECONDS
    while text not in server.call(*command):
        if time.monotonic() > deadline:
            raise bench.Failure(f"{' '.join(command)} never showed {text}")
        time.sleep(0.1)


def form_cluster(servers: Servers, copies: int) -> list[Route]:
    shards = [servers[at:at + copies] for at in range(0, len(servers), copies)]
    routes = []
    for server in servers:
        server.call("CLUSTER", "MEET", "127.0.0.1", servers[0].port)
    for number, (primary, *replicas) in enumerate(shards):
        first = SLOTS * number // len(shards)
        last = SLOTS * (number + 1) // len(shards) - 1
        primary.call("CLUSTER", "ADDSLOTSRANGE", first, last)
        routes.append(Route("w", first, last, primary))
        routes += [Route("r", first, last, each) for each in shards[number]]
        name = primary.call("CLUSTER", "MYID")
        for replica in replicas:
            wait_for(name, replica, "CLUSTER", "NODES")
            replica.call("CLUSTER", "REPLICATE", name)
    for primary, *replicas in shards:
        bench.wait_for_replicas(primary, len(replicas))
    for server in servers:
        wait_for("cluster_state:ok", server, "CLUSTER", "INFO")
    return routes


class System:
    """A shape with its keys, repeated to fill about `args.crowd` cores."""

    def __init__(self, stack: contextlib.ExitStack, library: Path, shape: Shape,
                 args: argparse.Namespace) -> None:
        self.shape, self.args = shape, args
        self.repeats = max(1, round(args.crowd / shape.nodes / shape.rings))
        size = self.repeats * shape.rings * shape.nodes
        self.machine = Machine(stack, library, size)
        self.options: dict[str, Any] = {"keys": args.keys}  # of kula-load
        ports = sorted(bench.free_pairs(2 * size))
        groups = [ports[at:at + shape.nodes]
                  for at in range(0, len(ports), shape.nodes)]
        if shape.kind in PEER_COPIES:
            self.rings = self.start_clusters(groups[::2])
        else:
            self.rings = self.start_rings(groups[::2], groups[1::2])
        self.machine.signal(signal.SIGSTOP)

    def start_rings(self, ports: list[list[int]],
                    cluster_ports: list[list[int]]) -> list[Servers]:
        kind = self.shape.kind
        command = [self.args.baseline if kind == "baseline" else
                   bench.find_binary("KULA_SERVER", "src/kula-server"),
                   "--replicas", "auto" if kind == "auto" else "3",
                   *self.args.options]
        rings = [self.machine.spawn_ring(command, own,
                                         others if kind == "cluster" else ())
                 for own, others in zip(ports, cluster_ports)]
        with self.machine.running():
            for ring in rings:
                bench.wait_for_ring(ring)
        for ring in rings:
            self.machine.generate(ring, keys=self.args.keys, preload=True,
                                  requests=0, pipeline=64)
        if kind == "cluster":
            self.options["port"] = ",".join(
                str(port) for group in cluster_ports for port in group)
        return rings

    def start_clusters(self, ports: list[list[int]]) -> list[Servers]:
        command = [bench.find_binary("REDIS_SERVER", "redis-server"),
                   "--cluster-enabled", "yes", "--repl-diskless-sync-delay", 0]
        clusters = [[self.machine.spawn("redis", port, command)
                     for port in group] for group in ports]
        with self.machine.running():
            routes = [route for servers in clusters for route in
                      form_cluster(servers, PEER_COPIES[self.shape.kind])]
        for access, first, last, server in routes:
            if access == "w":
                self.machine.generate(
                    [server], command=SET, slots=f"{first}-{last}", pipeline=64,
                    order="sequential", keys=self.args.keys,
                    requests=self.args.keys)
        with self.machine.running():
            for access, _, _, server in routes:
                if access == "w":  # a shard's first route
                    count = server.key_count()
                wait_for(f":keys={count},", server, "INFO", "keyspace")
        self.use_routes(routes)
        return clusters

    def use_routes(self, routes: list[Route]) -> None:
        servers = self.machine.servers
        self.options["routes"] = path = Path(servers[0].dir, "routes")
        path.write_text("".join(
            f"{access} {first} {last} {servers.index(server)}\n"
            for access, first, last, server in routes))

    def serves(self, load: Load) -> bool:
        """A cluster client's requests have one slot."""
        return (load.keys == 1 or
                self.shape.kind not in ("cluster", *PEER_COPIES))

    @contextlib.contextmanager
    def awake(self) -> Iterator[None]:
        """Background threads would disturb another system's run."""
        self.machine.signal(signal.SIGCONT)
        yield
        self.machine.signal(signal.SIGSTOP)

    def await_choice(self) -> None:
        deadline = time.monotonic() + FORMING_SECONDS
        while any(map(is_choosing, self.machine.servers)):
            if time.monotonic() > deadline:
                raise bench.Failure(
                    f"{self.shape.name} has not chosen its copies")
            time.sleep(0.1)

    def prepare(self) -> str:
        """Let the rings settle. Return their copies of a key."""
        if self.shape.kind in PEER_COPIES:
            return str(PEER_COPIES[self.shape.kind])
        with self.awake():
            with self.machine.running():
                if self.shape.kind == "auto":
                    self.await_choice()
                for ring in self.rings:
                    bench.wait_for_ring(ring)
                if self.shape.kind == "cluster":
                    self.use_routes([route for ring in self.rings
                                     for route in ring_routes(ring)])
                copies = {str(fields(ring[0], "KULA.RING")["replicas"])
                          for ring in self.rings}
        return "/".join(sorted(copies))

    def run(self, load: Load, batches: int, seed: int) -> Run:
        """Have each user send about so many batches."""
        users = self.args.users
        with self.awake():
            run = self.machine.load(
                load, users, seed=seed, warmup=0.001, **self.options,
                requests=(batches * load.pipeline * users
                          * len(self.machine.servers)))
            self.machine.idle(LEASE_SECONDS)
        return run
