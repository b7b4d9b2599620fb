"""Hosts with a real sshd and sudo, in the private network of ssh_network."""

import contextlib
import ctypes
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis

from harness import SERVER, TIMEOUT, TOP, run, wait_for

CLONE_NEWNET = 0x40000000


class SshHosts:
    """`root` is the admin's folder, and has a folder for each host's node."""

    def __init__(self, root, count, pid):
        self.root, self.home, self.pid = root, root / "shop", pid
        self.addresses = [f"10.0.0.{n + 1}" for n in range(count)]
        self.env = {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin"}

    def localize(self, text):
        return text

    def sh(self, script, code=0):
        """Run it on the admin host, and return all that it prints."""
        done = run("nsenter", "-t", self.pid, "--net", "--mount", "--pid", "sh",
                   "-ec", f"cd /run/admin; {script}", env=self.env,
                   timeout=10 * TIMEOUT)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def start_ring(self, edit=""):
        """Only the first three hosts are seeds. `edit` is a script for sed."""
        self.sh(f"kula-ctl init shop {' '.join(self.addresses[:3])}; "
                f"sed -i '{edit}' shop/ring")
        for number, host in enumerate(self.addresses):
            self.sh(f"ssh {host} 'kula-ctl join zone-{number} && "
                    "systemctl enable --now kula-server' <shop/ring")
        self.sh("kula-ctl --ring shop/ring status --wait "
                f"--nodes {len(self.addresses)}")

    def enter_network(self):
        """Move the calling thread to the admin host."""
        with open(f"/proc/{self.pid}/ns/net") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(),
                                           CLONE_NEWNET) == 0

    def password(self, user):
        return (self.home / f"{user}.password").read_text().strip()

    def logins(self, user, password):
        """Return how many hosts accept the login."""
        def accepts(host):
            try:
                return redis.Redis(host, username=user, password=password,
                                   ssl=True,
                                   ssl_ca_certs=self.home / "ca.crt").ping()
            except (redis.AuthenticationError, redis.ResponseError):
                return False

        with ThreadPoolExecutor(1, initializer=self.enter_network) as pool:
            return sum(pool.map(accepts, self.addresses))

    def have_file(self):
        wanted = (self.home / "ring").read_text()
        return [host for host in self.addresses
                if self.sh(f"cat /etc/netns/{host}/kula/ring") == wanted]

    def restarts(self):
        files = [self.root / host / "restarts" for host in self.addresses]
        return [len(file.read_text().splitlines()) if file.exists() else 0
                for file in files]

    def await_down(self, host):
        """Ask each other node: one that is cut off declares nobody DOWN."""
        for other in set(self.addresses) - {host}:
            ask = f"kula-ctl --ring shop/ring -h {other} status || true"
            wait_for(lambda: re.search(rf"{host}:6379 +DOWN ", self.sh(ask)))


@contextlib.contextmanager
def ssh_hosts(root, count=3, old_programs=SERVER.parent):
    if not (os.path.exists("/usr/sbin/sshd") and shutil.which("sudo")):
        pytest.skip("needs sshd and sudo")
    if run("unshare", "--net", "--mount", "ip", "link", "add", "type",
           "veth").returncode != 0:
        pytest.skip("needs root and network namespaces")
    with subprocess.Popen(
            ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child",
             "--mount-proc", TOP / "tests/system/ssh_network", root, str(count),
             old_programs, SERVER.parent], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True) as network:
        assert network.stdout.readline() == "ready\n"
        children = Path(f"/proc/{network.pid}/task/{network.pid}/children")
        yield SshHosts(root, count, int(children.read_text()))
