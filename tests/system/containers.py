"""Run a container's command lines as plain processes.

Each "container" gets a directory for its files and a loopback address in place
of `*`. Host names come from nss_wrapper, and ports become free ports.
"""

import contextlib
import itertools
import os
import re
import ssl
import subprocess
import urllib.request

import redis

from harness import CRASH, SERVER, TIMEOUT, run
from ports import BUS_ABOVE, free_port
from private_hosts import hosts_preload

# Like a kubelet's probe, this does not verify certificates.
HTTP = urllib.request.build_opener(
    urllib.request.ProxyHandler({}),
    urllib.request.HTTPSHandler(context=ssl._create_unverified_context()))


class Container:
    def __init__(self, engine, names):
        self.engine = engine
        self.address = f"127.0.3.{len(engine.containers) + 1}"
        self.names = names
        self.root = engine.root / self.address
        self.data = self.root / "data"
        self.data.mkdir(parents=True)
        self.log_path = self.root / "log"
        self.log_path.touch()
        self.env = {"KULA_URL": "redis://127.0.0.1"}
        self.command = []
        self.process = None
        self.client_options = {}

    def localize(self, text):
        text = re.sub(r"\b([12]?6379|[789]379)\b",
                      lambda m: str(self.engine.ports[int(m[0])]), text)
        text = re.sub(r"/(etc|run)/kula", lambda m: f"{self.root}{m[0]}", text)
        text = re.sub(r"bind \*( -::\*)?", f"bind {self.address}", text)
        text = text.replace("://127.0.0.1", f"://{self.address}")
        return text.replace("/proc/1/fd/1", str(self.log_path))

    def mount(self, path, text, mode=0o644):
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def options(self):
        own = {name: self.localize(text) for name, text in self.env.items()}
        return {"cwd": self.data, "env": {**self.engine.env, **own}}

    def spawn(self, command):
        with self.log_path.open("a") as log:
            return subprocess.Popen(
                list(map(self.localize, command)), stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, start_new_session=True,
                **self.options())

    def start(self):
        self.process = self.spawn(self.command)

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0

    def run(self, *command):
        return run(*map(self.localize, command), **self.options())

    def answers(self, path, port, headers=None, scheme="http"):
        request = urllib.request.Request(
            f"{scheme}://{self.address}:{self.engine.ports[port]}{path}",
            headers=headers or {})
        try:
            with HTTP.open(request, timeout=TIMEOUT):
                return True
        except OSError:
            return False

    def client(self, **options):
        return redis.Redis(
            self.address, self.engine.ports[6379], socket_timeout=TIMEOUT,
            password=self.env.get("REDISCLI_AUTH"), decode_responses=True,
            **self.client_options, **options)

    def call(self, *command):
        with self.client() as client:
            return client.execute_command(*command)

    def log(self):
        return self.log_path.read_text(errors="replace")


class Engine:
    def __init__(self, root, library):
        port = free_port(5)
        self.root = root
        self.ports = {6379: port, 8379: port + 1, 26379: port + 2,
                      7379: port + 3, 9379: port + 4, 16379: port + BUS_ABOVE}
        self.containers = []
        self.env = {"PATH": f"{SERVER.parent}:{os.environ['PATH']}",
                    "LD_PRELOAD": library,
                    "NSS_WRAPPER_HOSTS": str(root / "hosts")}
        self.versions = itertools.count(1)
        self.publish_names()

    def create(self, *names):
        self.containers.append(Container(self, names))
        return self.containers[-1]

    def publish_names(self):
        new = self.root / "hosts.new"
        new.write_text("".join(
            f"{container.address} {name}\n"
            for container in self.containers for name in container.names))
        # nss_wrapper notices a change by the file's time, in whole seconds.
        version = next(self.versions)
        os.utime(new, (version, version))
        new.replace(self.root / "hosts")


@contextlib.contextmanager
def running_engine(root):
    """Yield an Engine. Afterwards, end its processes and check their logs."""
    engine = Engine(root, hosts_preload(root))
    try:
        yield engine
    finally:
        for container in engine.containers:
            if container.process:
                container.process.kill()
                container.process.wait()
            print(f"--- {container.log_path}",
                  *container.log().splitlines()[-30:], sep="\n")
    for container in engine.containers:
        log = container.log()
        assert not CRASH.search(log) and "can be read by others" not in log
