"""The ring of a trial, and the way that clients find it."""

import contextlib
import random
import re
import shutil
import subprocess
from pathlib import Path

import redis
from redis.sentinel import Sentinel

from admin_port import AdminPort
from certificates import Authority
from harness import SERVER, TIMEOUT, Node, Ring, run
from ports import free_port
from releases import LEVEL6, old_server
from sentinels import Wire, enable_sentinel

MB = 1 << 20
SMALL, ROOMY = 64 * MB, 512 * MB
PROGRAM_DB, CACHE_DB, JOBS_DB, OTHER_DB = range(4)
HAPROXY = shutil.which("haproxy") or "/usr/sbin/haproxy"
HAPROXY_CONFIG = """global
    maxconn 400
    nbthread 1
listen kula
    bind 127.0.0.1:{}
    mode tcp
    balance random(1)
    timeout connect 10s
    timeout check 30s
    timeout client 1h
    timeout server 1h
    option httpchk GET /readyz
    default-server check inter 1s on-marked-down shutdown-sessions
"""


class Deployment:
    def __init__(self, choice, folder):
        self.choice, self.folder = choice, folder
        self.size = int(choice["nodes"])
        self.has_tier = choice["storage"] == "tier"
        self.evicts = choice["memory"] not in ("roomy", "noeviction")
        self.maxmemory = ROOMY if choice["memory"] == "roomy" else SMALL
        events = [choice["event"], choice["then"]]
        self.has_relay = "blip" in events
        self.authority = Authority(folder) if choice["tls"] == "yes" else None
        if self.authority and self.has_relay:
            self.authority.node = self.authority.issue("node", hosts=",".join(
                ["IP:127.0.0.1", *(f"IP:127.0.1.{n}" for n in range(1, 9))]))
        self.tls = self.authority and self.authority.context(
            self.authority.user)
        self.haproxy, self.haproxy_port = None, free_port()
        self.peak_memory = 0

        members = self.size + events.count("leave")
        self.ring = Ring(self._make_node, self._options(), self.has_relay)
        self.ring.add(members)
        self.newcomers = [self.ring.add()[0]
                          for _ in range(events.count("join"))]
        self.nodes = list(self.ring)
        del self.ring.nodes[members:]
        if "upgrade" in events:
            for node in self.ring:
                node.server = old_server(LEVEL6)
                # It refuses `auto`, even if a later value overrides that.
                node.options[node.options.index("--replicas") + 1] = 3

    def _options(self):
        # With a low transfer-rate, a small data set stands for a large one.
        options = ["--maxmemory", self.maxmemory, "--transfer-rate", "8mb",
                   "--planned-moves", "no",
                   "--replicas", self.choice["replicas"]]
        if self.evicts:
            options += ["--maxmemory-policy", self.choice["memory"]]
            for db in PROGRAM_DB, JOBS_DB:
                options += ["--eviction-policy-database", db, "noeviction"]
        if self.choice["storage"] != "memory":
            options += ["--appendonly", "yes"]
        if self.has_tier:
            options += ["--disk-max-bytes", "1gb"]
        if self.tls and not self.has_relay:  # which reads who is calling
            options += ["--tls-cluster", "yes"]
        return options

    def _make_node(self, *options):
        index = len(self.ring)
        node = Node(self.folder / f"node{index}", options, SERVER)
        node.zone = index % 3 if self.size == 6 else index
        node.options += ["--rack", f"zone{node.zone}",
                         "--node-name", node.dir.name]
        node.admin = AdminPort(node)
        if self.choice["entry"] == "sentinel":
            enable_sentinel(node)
        if self.tls:
            self.authority.secure(node)
        node.pooled = node.client(single_connection_client=False)
        return node

    def start(self):
        self.ring.start()
        if self.choice["entry"] == "address":
            config = self.folder / "haproxy.cfg"
            config.write_text(
                HAPROXY_CONFIG.format(self.haproxy_port) + "".join(
                    f"    server {node.dir.name} 127.0.0.1:{node.port} "
                    f"port {node.admin.port}\n" for node in self.nodes))
            with config.with_suffix(".log").open("w") as log:
                self.haproxy = subprocess.Popen([HAPROXY, "-db", "-f", config],
                                                stdout=log, stderr=log)

    def running(self):
        return [node for node in self.ring if node.is_running()]

    def call(self, *command):
        return self.running()[0].pooled.execute_command(*command)

    def ctl(self, *arguments):
        done = self.running()[0].ctl("--timeout", TIMEOUT, *arguments)
        assert done.returncode == 0, \
            f"kula-ctl {arguments[0]}: {done.stdout}{done.stderr}"

    def locate(self):
        """Return the port at which a client on a random host would connect."""
        if self.haproxy:
            return self.haproxy_port
        master = Wire(random.choice(self.running()).sentinel_port,
                      f"127.0.0.{random.randint(1, 250)}", self.tls).call(
            "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        if not isinstance(master, list):
            raise ConnectionError(master)
        return int(master[1])

    def client(self, db):
        """Return a client that fails over as the manual describes."""
        options = {"socket_timeout": TIMEOUT, **self.nodes[0].client_options}
        if self.haproxy:
            return redis.Redis("127.0.0.1", self.haproxy_port, db, **options)
        return Sentinel([(node.host, node.sentinel_port) for node in self.ring],
                        sentinel_kwargs=options, **options).master_for(
            "mymaster", db=db)

    def sample_memory(self):
        """Leave out the log's cached pages, as maxmemory does."""
        for node in self.running():
            with contextlib.suppress(OSError):
                status = Path(f"/proc/{node.process.pid}/status").read_text()
                for size in re.findall(r"RssAnon:\s*(\d+)", status):
                    self.peak_memory = max(self.peak_memory, int(size) * 1024)

    def save_state(self, with_stacks):
        for node in self.running():
            cli = ["redis-cli", "-p", node.port, *node.ctl_options]
            commands = [cli + words.split() for words in (
                "INFO everything", "CLIENT LIST", "KULA.STATUS", "KULA.NODES",
                "KULA.JOBS", "KULA.EVENTS", "KULA.COLOCATE LIST")]
            with node.dir.with_suffix(".state").open("w") as file:
                for command in commands:
                    done = run("timeout", 3, *command)
                    print("$", *command, "\n" + done.stdout, file=file)
        # Stacks come last, because the debugger freezes the node.
        for node in self.running() if with_stacks else []:
            done = run("timeout", 60, "gdb", "-nx", "-batch",
                       "-iex", "set debuginfod enabled off",
                       "-p", node.process.pid, "-ex", "thread apply all bt")
            node.dir.with_suffix(".stacks").write_text(
                done.stdout + done.stderr)

    def close(self):
        if self.haproxy:
            self.haproxy.kill()
            self.haproxy.wait()
        for node in self.nodes:
            node.close()
        self.ring.close()
