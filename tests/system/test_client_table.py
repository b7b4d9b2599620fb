"""Real clients do the same work through the same events, on Kula and on Valkey
Cluster. `pytest -s -m release` prints the tables of cluster-clients.md.

A cell is a client, a mode, an event and a kind of work. It passes if the work
succeeds again after the event, with the same client object.
"""

import contextlib
import os
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from client_table import CLIENTS, MODES, STORED, Failed, Program, installed
from harness import SERVER, TIMEOUT, Node, lasting_ring, run, wait_for
from ports import free_port
from releases import LATEST, old_server
from sentinels import Wire, enable_sentinel, master_of
from test_cluster_clients import (agree, ask_to_leave, enable, enable_replica,
                                  masters)

pytestmark = pytest.mark.full
IS_RELEASE = os.environ.get("KULA_RELEASE") == "1"
RELEASE = pytest.mark.release
CHOSEN = (os.environ.get("KULA_CLIENTS", "").split()
          or list(CLIENTS)[:None if IS_RELEASE else 3])
EVENTS = ("start", "kill", "restart", "join", "leave", "stop")
NEEDS_MAP = ("multi", "scan")
# Seconds after which a cell that is not required counts as failed.
PATIENCE = 12


class Valkey:
    """Three masters with a replica each. The methods in EVENTS wait until the
    servers have settled."""

    modes = MODES[:2]

    def __init__(self, folder, stack):
        self.folder, self.stack, self.nodes = folder, stack, []
        self.programs = installed("conda") / "bin"
        for _ in range(6):
            self.add()
        self.manage("create", *self.seeds(), "--cluster-replicas", 1)
        self.settle()
        wires = [Wire(node.port) for node in self.nodes]
        for key in STORED:
            assert any(wire.call("SET", key, 1) == "OK" for wire in wires)
        self.victim = self.nodes[0]

    def add(self):
        node = Node(self.folder / f"valkey{len(self.nodes)}", [
            "--cluster-enabled", "yes", "--cluster-node-timeout", 2000,
            "--repl-diskless-sync-delay", 0, "--io-threads", 1, "--save", "",
            "--cluster-allow-replica-migration", "no",
            "--shutdown-on-sigterm", "failover"],
            self.programs / "valkey-server")
        self.stack.callback(node.close)
        self.nodes.append(node.start())

    def manage(self, *words):
        done = run(self.programs / "valkey-cli", "--cluster", *words,
                   "--cluster-yes")
        assert done.returncode == 0, done.stdout + done.stderr

    def running(self):
        return [node for node in self.nodes if node.is_running()]

    def seeds(self, mode=None):
        return [f"{node.host}:{node.port}" for node in self.running()]

    def settle(self, count=3):
        def is_settled(node):
            call = Wire(node.port).call
            ports = {row[2][1] for row in call("CLUSTER", "SLOTS")}
            return (len(ports) == count
                    and ports <= {each.port for each in self.running()}
                    and "cluster_state:ok" in call("CLUSTER", "INFO")
                    and "link_status:down" not in call("INFO", "replication"))
        wait_for(lambda: all(map(is_settled, self.running())), "Valkey")

    def migrate(self, source, target):
        name = Wire(target.port).call("CLUSTER", "MYID")
        wait_for(lambda: Wire(source.port).call(
            "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 5500, 10000, "NODE",
            name) == "OK", "a migration")

    def start(self):
        self.settle()

    def kill(self):
        self.victim.kill()
        self.settle()

    def restart(self):
        self.victim.start()
        self.settle()

    def join(self):
        self.add()
        self.manage("add-node", self.seeds()[-1], self.seeds()[0])
        self.settle()
        self.migrate(self.nodes[1], self.nodes[-1])
        self.settle(4)

    def leave(self):
        leaver = self.nodes[-1]
        self.migrate(leaver, self.nodes[1])
        self.settle()
        self.manage("del-node", self.seeds()[0],
                    Wire(leaver.port).call("CLUSTER", "MYID"))
        leaver.kill()

    def stop(self):
        self.nodes[2].stop()
        self.settle()


class Kula:
    """A ring in three zones. The node that fails is the Sentinel clients'
    master, in the zone of the master with most slots."""

    def __init__(self, ring, server=SERVER, has_replicas=True):
        self.ring, self.server, self.has_replicas = ring, server, has_replicas
        self.modes = MODES if has_replicas else MODES[:2]
        for node in ring:
            self.configure(node)
        ports = agree(ring.start())
        ring[0].client().mset(dict.fromkeys(STORED, 1))
        zone = max(ring, key=lambda node: ports.count(node.cluster_port)).zone
        for node in ring:
            node.call("CONFIG", "SET", "rack-subnets", f"{zone} 127.0.0.0/8")
        self.victim = wait_for(lambda: [
            node for node in ring if node.zone == zone and all(
                master_of(each) == (node.host, node.port) for each in ring)])[0]

    def configure(self, node):
        node.server = self.server
        node.zone = f"z{self.ring.nodes.index(node) % 3}"
        node.options += ["--rack", node.zone]
        enable(*enable_sentinel(node))
        if self.has_replicas:
            enable_replica(node)

    def running(self):
        return [node for node in self.ring if node.is_running()]

    def seeds(self, mode):
        port = "sentinel_port" if mode == "sentinel" else "cluster_port"
        return [f"{node.host}:{getattr(node, port)}" for node in self.running()]

    def settle(self):
        """Redirections begin two seconds after the last change."""
        def is_stable():
            before = masters(self.running()[0])
            time.sleep(2.5)
            ports = {node.cluster_port for node in self.running()}
            return (set(before) == ports
                    and all(masters(node) == before for node in self.running()))
        wait_for(is_stable, "stable masters")

    def start(self):
        self.settle()

    def kill(self):
        self.victim.kill()
        self.settle()

    def restart(self):
        self.ring.start()
        self.settle()

    def join(self):
        self.configure(*self.ring.add())
        self.restart()

    def leave(self):
        leaver = self.ring[-1]
        ask_to_leave(self.ring, leaver)
        with contextlib.closing(leaver):
            assert leaver.process.wait(2 * TIMEOUT) == 0
        self.settle()

    def stop(self):
        self.victim.stop()
        self.settle()


def is_required(control, cell):
    """Sentinel mode has no control, so all of its cells are required."""
    return control is not None and cell not in control


def run_event(servers, event, programs, control, stale):
    """Return the reason for each failed cell. A program that fails is replaced,
    so that the next event's cells still say something."""
    def take_part(program):
        def patience(work):
            return TIMEOUT if is_required(control, (*cell, work)) else PATIENCE

        cell = program.client, program.mode, event
        is_stale = program.client in stale and event not in ("start", "join")
        later = NEEDS_MAP if is_stale else ()
        program.keep_busy(is_over)
        failures = program.check(
            patience, [work for work in program.work if work not in later])
        if later:
            launch(program, servers)
            failures.update(program.check(patience, later))
        if event == "kill":
            program.recovery = max(0, program.troubled_at - began)
        if failures:
            launch(program, servers)
        return {(*cell, work): why for work, why in failures.items()}

    is_over, began = threading.Event(), time.monotonic()
    with ThreadPoolExecutor(len(programs)) as pool:
        results = pool.map(take_part, programs)
        try:
            getattr(servers, event)()
        finally:
            is_over.set()
        return {cell: why for each in results for cell, why in each.items()}


def launch(program, servers):
    """A program that cannot start fails its next cells."""
    with contextlib.suppress(Failed):
        program.start(servers.seeds(program.mode))


def run_table(title, servers, folder, control=None, clients=CHOSEN, stale=()):
    """The clients in `stale` never reload their map. After an event that closes
    connections, they get a new object for the work in NEEDS_MAP."""
    programs = [Program(client, mode, folder) for client in clients
                for mode in servers.modes if mode not in CLIENTS[client]]
    failures = {}
    print(f"\n{title}")
    with contextlib.ExitStack() as stack:
        for program in programs:
            stack.callback(program.close)
            launch(program, servers)
        for event in EVENTS:
            failed = run_event(servers, event, programs, control, stale)
            failures.update(failed)
            for cell, why in failed.items():
                print("REQUIRED" if is_required(control, cell) else "failed",
                      *cell, why, flush=True)
    print("| Client | Mode | Cells passed | Stale reads | Recovery from kill |")
    for each in programs:
        cells = len(EVENTS) * len(each.work)
        failed = sum(cell[:2] == (each.client, each.mode) for cell in failures)
        print(f"| {each.client} {each.version} | {each.mode} | "
              f"{cells - failed} of {cells} | {each.stale_reads} | "
              f"{each.recovery:.1f} s |")
    assert not [cell for cell in failures if is_required(control, cell)]
    assert control is None or not any(each.stale_reads for each in programs)
    return failures


@pytest.fixture(scope="module")
def control(tmp_path_factory):
    folder = tmp_path_factory.mktemp("valkey")
    with contextlib.ExitStack() as stack:
        failures = run_table("Valkey Cluster", Valkey(folder, stack), folder)
    assert not [cell for cell in failures if "start" in cell], "a broken driver"
    return failures


@pytest.mark.release
@pytest.mark.parametrize("count, replicas", [
    (3, 3), (6, 3), (3, "auto"), (6, "auto")])
def test_what_works_on_valkey_works_on_kula(control, tmp_path, count, replicas):
    with lasting_ring(tmp_path, count, "--replicas", replicas,
                      "--maxmemory", "256mb") as ring:
        run_table(f"Kula, {count} nodes, replicas {replicas}", Kula(ring),
                  tmp_path, control)


@RELEASE
@pytest.mark.parametrize("aliases", ["no", "yes"])
def test_what_worked_in_the_last_release_still_works(tmp_path_factory, aliases):
    """Aliases are only for phpredis. Without them it never reloads its map, on
    either release. After the loss of a node, MULTI and SCAN then need a new
    client object. All other work must succeed with the old one."""
    php = [client for client in CHOSEN if client.endswith("phpredis")]
    clients, stale = (php, []) if aliases == "yes" else (CHOSEN, php)
    if not clients:
        pytest.skip("KULA_CLIENTS names no such client")
    failures = None
    for server in old_server(LATEST), SERVER:
        folder = tmp_path_factory.mktemp("release")
        with lasting_ring(folder, 3, "--cluster-aliases", aliases) as ring:
            kula = Kula(ring, server, has_replicas=False)
            if aliases == "yes":
                # A SCAN at a random replica may reach another master's alias.
                kula.modes = ["default"]
            failures = run_table(server, kula, folder, failures, clients, stale)
        assert ("default", "start") not in [cell[1:3] for cell in failures]
        assert not [cell for cell in failures
                    if cell[0] in stale and cell[3] in NEEDS_MAP]


def publish_port(stack, host, port, delay):
    """Return a port of `host` that leads to `port`, with delayed replies."""
    def copy(source, target, seconds):
        with source, contextlib.suppress(OSError):
            while data := source.recv(65536):
                time.sleep(seconds)
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                near = listener.accept()[0]
                far = socket.create_connection(("127.0.0.1", port))
                for way in (near, far, 0), (far, near, delay):
                    threading.Thread(target=copy, args=way, daemon=True).start()

    listener = stack.enter_context(socket.create_server((host, free_port())))
    stack.callback(listener.shutdown, socket.SHUT_RDWR)
    threading.Thread(target=accept, daemon=True).start()
    return listener.getsockname()[1]


@pytest.mark.parametrize("count", [3, pytest.param(6, marks=RELEASE)])
def test_clients_read_in_their_zone_through_mapped_ports(make_ring, tmp_path,
                                                         count):
    """glide goes by zone, ioredis by address and go-redis by latency."""
    def gets(node):
        return node.info("commandstats").get("cmdstat_get", {}).get("calls", 0)

    def reads_in_zone(program):
        before = [*map(gets, ring)]
        program.keys()
        return {node.zone for node, old in zip(ring, before)
                if gets(node) > old} == {"z0"}

    ring = make_ring(count)
    with contextlib.ExitStack() as stack:
        for index, node in enumerate(ring):
            enable_replica(enable(node))
            node.zone, host = f"z{index % 3}", f"127.0.0.{10 + index % 3}"
            master, replica = (
                publish_port(stack, host, port, 0.05 * (node.zone != "z0"))
                for port in (node.cluster_port, node.replica_port))
            node.seed = f"{host}:{master}"
            node.options += [
                "--rack", node.zone, "--client-announce-address", host,
                "--cluster-announce-port", master,
                "--cluster-replica-announce-port", replica]
        for node in ring.start():
            wait_for(lambda: all(
                len({each[0] for each in row[3:]}) == 3
                for row in Wire(node.cluster_port).call("CLUSTER", "SLOTS")))
        for client in ["glide", "ioredis"] + ["go-redis"] * IS_RELEASE:
            program = Program(client, "zone", tmp_path)
            with contextlib.closing(program):
                program.start([ring[0].seed])
                wait_for(lambda: all(reads_in_zone(program) for _ in range(3)),
                         f"{client} to read in its zone")
                assert program.stale_reads == 0
