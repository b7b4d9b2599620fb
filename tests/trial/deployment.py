"""The ring of a trial, and the way that clients find it."""

import contextlib
import random
import re
import shutil
import subprocess
import time
from pathlib import Path

import redis
from redis.sentinel import Sentinel

from harness import TIMEOUT, run
from ports import free_port
from production_ring import ProductionRing
from releases import LATEST, old_server
from sentinels import Wire

MB = 1 << 20
SMALL, ROOMY = 80 * MB, 512 * MB
PROGRAM_DB, CACHE_DB, JOBS_DB, OTHER_DB = range(4)
# A node looks at each of a trial's keys about this often, to compress it.
LAP_SECONDS = 15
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
        self.haproxy, self.haproxy_port = None, free_port()
        self.peak_memory = 0

        self.ring = ProductionRing(folder, self._directives(),
                                   choice["tls"] == "yes", "blip" in events)
        self.files, self.tls = self.ring.files, self.ring.files.tls
        self.login = {"username": "app",
                      "password": self.files.passwords["app"]}
        members = self.size + events.count("leave")
        self.ring.add(members)
        self.newcomers = [self.ring.add()[0]
                          for _ in range(events.count("join"))]
        self.nodes = list(self.ring)
        del self.ring.nodes[members:]
        for index, node in enumerate(self.nodes):
            node.zone = index % 3 if self.size == 6 else index
            node.options += ["--rack", f"zone{node.zone}",
                             "--node-name", node.dir.name]
            node.pooled = node.client(single_connection_client=False)
            if "upgrade" in events and index < members:
                node.server = old_server(LATEST)

    def _directives(self):
        """Return what differs from the guide."""
        # With a low transfer-rate, a small data set stands for a large one.
        changes = {"maxmemory": self.maxmemory, "transfer-rate": "8mb",
                   "planned-moves": "no", "replicas": self.choice["replicas"]}
        # With `all`, a NOQUORUM would look like the stop of a tenant's node.
        changes["quorum-error-disconnect"] = "blocking"
        if self.evicts:
            changes["maxmemory-policy"] = self.choice["memory"]
            changes["eviction-policy-database"] = [
                f"{db} noeviction" for db in (PROGRAM_DB, JOBS_DB)]
        if self.choice["storage"] == "memory":
            changes["appendonly"], changes["save"] = "no", '""'
        if self.has_tier:
            changes["disk-max-bytes"] = "1gb"
        if self.choice["entry"] == "address":
            changes["sentinel-port"] = changes["role-port"] = []
        return changes

    def start(self):
        self.ring.start()
        for node in self.ring[:2]:  # few rings are as they were founded
            node.kill()
            shutil.rmtree(node.dir)
            node.dir.mkdir()
            self.ring.start()
        if self.choice["entry"] == "address":
            config = self.folder / "haproxy.cfg"
            check = f' check-ssl ca-file "{self.files.ca}"' if self.tls else ""
            config.write_text(
                HAPROXY_CONFIG.format(self.haproxy_port) + "".join(
                    f"    server {node.dir.name} 127.0.0.1:{node.port} "
                    f"port {node.admin.port}{check}\n" for node in self.nodes))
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
            "SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.files.name)
        if not isinstance(master, list):
            raise ConnectionError(master)
        return int(master[1])

    def client(self, db):
        """Return a client that fails over as the manual describes."""
        options = {"socket_timeout": TIMEOUT, **self.nodes[0].tls_options}
        if self.haproxy:
            return redis.Redis("127.0.0.1", self.haproxy_port, db, **options,
                               **self.login)
        return Sentinel([(node.host, node.sentinel_port) for node in self.ring],
                        sentinel_kwargs=options, **options).master_for(
            self.files.name, db=db, **self.login)

    def used_memory(self):
        """Return that of the fullest node, as every release counts it."""
        infos = [node.pooled.info("memory") for node in self.ring]
        return max(info["used_memory"] - info.get("used_memory_program", 0)
                   for info in infos)

    def age(self, enough=0):
        """Wait while idle values shrink, or until `enough` bytes are reached.

        Return whether they were reached."""
        least, since = self.used_memory(), time.monotonic()
        while (used := self.used_memory()) > enough:
            if used < least - MB:
                least, since = used, time.monotonic()
            if time.monotonic() > since + LAP_SECONDS:
                return False
            time.sleep(0.5)
        return True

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
