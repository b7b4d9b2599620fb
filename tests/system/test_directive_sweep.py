"""Edit every working directive on one node of three, and delete the edit again.
Each time, the file's value must be in force, or the status must name it.

The directives come from the table. A new one needs an entry in special_values()
only if no value follows from its kind."""

import collections
import json
import os
import re
import shutil
import signal
from pathlib import Path

import pytest
import redis

from certificates import Authority, openssl
from directive_table import ROWS
from harness import free_port, wait_for

PASSWORD = "edited"
BATCH = 16
# These cut the node off, so they would hide what happens to others.
ALONE = {"ring-name", "ring-secret", "ring-secret-file", "ring-file",
         "requirepass", "port", "bus-port", "tls-port", "announce-address",
         "datacenter", "daemonize"}
# The file must also have these.
NEEDS = {"cluster-replica-port": ["cluster-client-port"],
         "cluster-announce-port": ["cluster-client-port",
                                   "cluster-replica-port"],
         "tls-client-cert-file": ["tls-client-key-file"],
         "tls-client-key-file": ["tls-client-cert-file"]}
BY_KIND = {"WORDS": "127.0.0.1 127.0.0.2", "ADDRESS": "localhost",
           "OCTAL": "700", "DECIMAL": "7", "REPLICAS": "2", "EVENTS": "gE",
           "OOM_VALUES": "1 200 800", "SAVE": "3600 1000000",
           "PERCENT": "10%", "PERCENTILES": "50 90",
           "SUBNETS": "r0 10.0.0.0/8",
           "OUTPUT_LIMITS": "normal 0 0 0 slave 0 0 0 pubsub 0 0 0",
           **dict.fromkeys(("TEXT", "NAME", "FILE_NAME", "OTHER"), "edited")}


def special_values(folder, authority, ring):
    def written(name, text):
        (folder / name).write_text(text)
        (folder / name).chmod(0o600)
        return folder / name

    openssl("genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt",
            "group:ffdhe2048", "-out", folder / "dh.pem")
    (folder / "link").symlink_to(ring[2].dir)
    cert, key = (shutil.copy(path, folder / f"copy{path.suffix}")
                 for path in authority.node)
    return {
        "aclfile": written("users.acl", ""),
        "bind-source-addr": "127.0.0.1",
        "dir": folder / "link",
        "eviction-policy-database": "1 noeviction",
        "eviction-policy-prefix": "job: noeviction",
        "maxmemory": 1 << 30,
        "rename-command": 'LOLWUT ""',
        "ring-file": written("kula.ring", "ring-name kula\n" +
                             authority.cert.read_text() +
                             authority.key.read_text()),
        "ring-secret-file": written("secret", "0123456789abcdef"),
        "ring-seeds": ring.seeds[0],
        "tls-ca-cert-dir": folder,
        "tls-ca-cert-file": shutil.copy(authority.cert, folder / "ca.pem"),
        "tls-cert-file": cert, "tls-client-cert-file": cert,
        "tls-key-file": key, "tls-client-key-file": key,
        "tls-ciphers": "HIGH", "tls-ciphersuites": "TLS_AES_128_GCM_SHA256",
        "tls-dh-params-file": folder / "dh.pem", "tls-protocols": "TLSv1.3"}


def other_value(row, old):
    """Return a valid value, as CONFIG GET shows it."""
    if row.kind == "INT" and row.name.endswith("port"):
        return free_port()
    if row.kind == "INT":
        return int(old) + (-1 if int(old) > int(row.least) else 1)
    if row.kind == "MEMORY":
        return int(old) * 2 or 1 << 30
    if row.kind == "BOOL":
        return "no" if old == "yes" else "yes"
    if row.choices:
        return [word for word in row.choices if word != old][-1]
    return BY_KIND[row.kind]


def has_ended(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().split()[2] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


class Sweep:
    """A ring whose nodes have all their directives in files."""

    def __init__(self, ring, folder, how):
        self.ring, self.node, self.how = ring, ring[2], how
        self.counts, self.round = collections.Counter(), 10
        self.daemon = None
        authority = Authority(folder)
        self.special = special_values(folder, authority, ring)
        self.base = {}
        for index, node in enumerate(ring):
            self.base[node] = {
                "port": node.port, "bus-port": node.bus_port, "dir": node.dir,
                "bind": node.host, "io-threads": 1, "rack": f"r{index}",
                "ring-seeds": " ".join(ring.seeds), "appendonly": "no",
                "quorum-timeout-ms": 10000, "tls-ca-cert-file": authority.cert,
                "tls-cert-file": authority.node[0],
                "tls-key-file": authority.node[1]}
            path = node.dir.with_suffix(".conf")
            node.command_line = lambda node=node, path=path: [node.server, path]
            self.write(node, {})
        ring.start()
        self.old = {row.name: self.value(self.node, row) for row in ROWS}

    def write(self, node, edits):
        """hz has no effect, and shows that the node has read the file."""
        self.round += 1
        lines = {**self.base[node], **edits, "hz": self.round}
        node.dir.with_suffix(".conf").write_text(
            "".join("{} {}\n".format(name, str(value) or '""')
                    for name, value in lines.items()))
        return lines

    def call(self, node, *command):
        try:
            return node.call(*command)
        except redis.AuthenticationError:
            return node.client(password=PASSWORD).execute_command(*command)

    def value(self, node, row):
        if row.name == "rename-command":
            try:
                return self.call(node, "LOLWUT") and ""
            except redis.ResponseError:
                return self.special[row.name]
        reply = self.call(node, "CONFIG", "GET", row.name)
        return reply[1] if reply else row.default

    def stop(self):
        if self.daemon:
            os.kill(self.daemon, signal.SIGTERM)
            wait_for(lambda: has_ended(self.daemon))
            self.daemon = None
        elif self.node.is_running():
            self.node.stop()

    def deploy(self, edits):
        """Return False if the node refuses to start with them."""
        node, lines = self.node, self.write(self.node, edits)
        if self.how == "reload":
            node.process.send_signal(signal.SIGHUP)
        else:
            self.stop()
            node.port = lines["port"]
            node.start(wait=False)
        is_daemon = self.how == "restart" and "daemonize" in edits
        wait_for(lambda: not (is_daemon or node.is_running()) or self.call(
            node, "CONFIG", "GET", "hz")[1] == str(self.round),
            f"the {self.how} with {edits}")
        if is_daemon:
            self.daemon = node.info()["process_id"]
            node.wait()
        if self.how == "restart" and not ALONE & set(edits):
            self.ring[0].ctl("status", "--wait=3")
        return is_daemon or node.is_running()

    def status(self, *fields):
        status = json.loads(self.ring[0].ctl("status", "--json").stdout)
        return json.dumps([status[field] for field in fields])

    def is_in_force(self, row, value):
        """CONFIG GET shows the file's value of a JOIN directive anyway."""
        if row.moment == "JOIN":
            return value == self.old[row.name]
        if row.name == "dir":
            value = os.path.realpath(value)
        nodes = self.ring if row.scope in ("RING", "EQUAL") else [self.node]
        return all(self.value(node, row) == str(value) for node in nodes)

    def judge(self, step, values):
        rest = dict(values)

        def find_unexplained():
            for row in [row for row in rest
                        if self.is_in_force(row, rest[row])]:
                self.counts[step, "in force"] += 1
                del rest[row]
            text = self.status("problems", "findings", "notes") if rest else ""
            for row in [row for row in rest if names(text, row)]:
                self.counts[step, "named"] += 1
                del rest[row]
            assert not rest, f"{[row.name for row in rest]} in {text}"
            return True

        wait_for(find_unexplained, timeout=30,
                 errors=(AssertionError, ConnectionError, redis.RedisError))

    def run(self, rows):
        by_name = {row.name: row._replace(choices=None) for row in rows}
        wanted = {*by_name, *(name for row in rows
                              for name in NEEDS.get(row.name, []))}
        edits = {row.name: self.special.get(row.name) or
                 other_value(row, self.old[row.name])
                 for row in ROWS if row.name in wanted}
        if self.deploy(edits):
            self.judge("edit", {row: edits[name]
                                for name, row in by_name.items()})
        else:
            assert len(rows) == 1 and names(self.node.tail(), rows[0]), \
                self.node.tail()
            self.counts["edit", "start refused"] += 1
        assert self.deploy({})
        self.judge("delete", {row: self.old[name]
                              for name, row in by_name.items()})
        # A deleted line of the whole ring leaves its value in force.
        kept = {row.name: self.old[row.name] for row in ROWS
                if row.name in edits and row.scope == "RING"
                and not self.is_in_force(row, self.old[row.name])}
        if kept and self.how == "reload":
            assert self.deploy(kept) and self.deploy({})
        # The others adopt a password a moment later, and so drop it later.
        wait_for(lambda: not self.ring.wait_healthy(), errors=AssertionError)
        wait_for(lambda: not [row.name for row in rows
                              if names(self.status("findings"), row)],
                 "the end of the warnings")


def names(text, row):
    return re.search(rf"(?<![\w-]){row.name}(?![\w-])", text)


def sweep(ring, folder, how, batches):
    state = Sweep(ring, folder, how)
    try:
        for rows in batches:
            state.run(rows)
    finally:
        state.stop()
    assert sum(state.counts.values()) == 2 * sum(map(len, batches))
    print(f"sweep by {how}: {dict(state.counts)}")


@pytest.mark.parametrize("how", ["reload", "restart"])
def test_one_directive_of_each_class(make_ring, tmp_path, how):
    sample = {(row.scope, row.moment, "F_SHARED" in row.flags): row
              for row in ROWS if row.name not in ALONE}
    sweep(make_ring(3), tmp_path, how, [list(sample.values())])


@pytest.mark.full
@pytest.mark.parametrize("how", ["reload", "restart"])
def test_every_directive(make_ring, tmp_path, how):
    rows = [row for row in ROWS if row.name not in ALONE]
    count = len(rows) // BATCH + 1
    sweep(make_ring(3), tmp_path, how,
          [rows[index::count] for index in range(count)] +
          [[row] for row in ROWS if row.name in ALONE])
