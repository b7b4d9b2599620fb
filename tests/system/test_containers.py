"""Build the Dockerfile, and run the image with real container runtimes.

This needs root and a Debian mirror. `make check-container` runs this file,
and test_kubernetes.py.
KULA_IMAGE names a file from `podman save` to use in place of a build.
KULA_IMAGE_BUILD=profiled builds the profile-guided image.
"""

import itertools
import json
import os
import re
import shutil
import subprocess

import pytest
import redis

import podman
from conda_forge import find_programs
from harness import CRASH, CTL, TIMEOUT, TOP, wait_for
from private_machine import ADDRESS, Machine
from writers import Writers

pytestmark = [pytest.mark.full, pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(shutil.which, ("podman", "debootstrap"))),
    reason="needs root, podman and debootstrap")]
SERVICES = "kula1", "kula2", "kula3"


@pytest.fixture(scope="module")
def docker_host(tmp_path_factory):
    image = podman.image_archive(tmp_path_factory.getbasetemp())
    with Machine(tmp_path_factory.mktemp("host")) as machine:
        podman.configure(machine)
        machine.run("podman", "load", "-i", image)
        machine.run("podman", "tag", podman.IMAGE, *(
            f"localhost/kula-{name}" for name in SERVICES))
        podman.serve_docker_api(machine)
        yield machine


@pytest.fixture
def host(docker_host):
    """The test's 127.0.0.1 is that of the machine with the containers."""
    with docker_host.network():
        yield docker_host
    logs = docker_host.run("sh", "-c", "podman ps --all --quiet | "
                           "xargs -r -n 1 podman logs --names 2>&1")
    print(logs)
    docker_host.run("podman", "rm", "--all", "--force", "--time=0")
    docker_host.run("podman", "volume", "rm", "--all")
    assert not CRASH.search(logs)


def start_one(host, *arguments):
    host.run("podman", "run", "-d", "--name=one", "-p", "127.0.0.1:6379:6379",
             "-v", "kula:/data", "kula", *arguments)


def test_one_container_keeps_its_keys(host):
    client = redis.Redis("127.0.0.1", password="secret", socket_timeout=TIMEOUT)
    for count, program in enumerate([[], ["kula-server"], ["redis-server"]], 1):
        start_one(host, *program, "--requirepass", "secret",
                  "--appendonly", "yes")
        host.run(CTL, "-a", "secret", "status", f"--wait={TIMEOUT}")
        assert client.incr("starts") == count
        client.connection_pool.disconnect()
        host.run("podman", "stop", f"--time={TIMEOUT}", "one")
        assert host.run("podman", "wait", "one") == "0\n"
        host.run("podman", "rm", "one")


def test_without_a_password_the_refusal_names_the_cure(host):
    start_one(host)
    host.run("podman", "exec", "one", "kula-ctl", "status", f"--wait={TIMEOUT}")
    assert re.search("DENIED.*--requirepass", host.run("redis-cli", "PING"))


def test_a_mount_that_root_owns(host, tmp_path):
    tmp_path.chmod(0o755)
    start = "podman", "run", "-v", f"{tmp_path}:/data"
    cause = "user 10001 cannot write /data"
    result = host.attempt(*start, "kula", "--appendonly", "yes",
                          timeout=TIMEOUT)
    assert result.returncode == 2 and cause in result.stderr
    host.run(*start, "-d", "--name=cache", "kula")
    wait_for(lambda: cause in host.run("sh", "-c", "podman logs cache 2>&1"))


class Compose:
    """A copy of utils/container. No variable comes from the environment."""

    def __init__(self, host, folder):
        self.host, self.folder = host, folder / "utils/container"
        shutil.copytree(TOP / "utils/container", self.folder,
                        ignore=shutil.ignore_patterns(".env"))
        host.run(self.folder / "make-env")
        self.file = self.folder / ".env"
        self.password = re.search("PASSWORD=(.*)", self.file.read_text())[1]

    def __call__(self, *words):
        return self.host.run("docker-compose", "--project-directory",
                             self.folder, *words, timeout=5 * TIMEOUT)

    def ctl(self, *words):
        return self.host.run(CTL, "-a", self.password, *words)

    def up(self):
        self("up", "--no-build", "--wait")
        self("exec", "kula1", "kula-ctl", "status", "--nodes", 3,
             f"--wait={TIMEOUT}")

    def address(self, service):
        return self("exec", service, "hostname", "-I").strip()

    def node(self, index):
        return redis.Redis("127.0.0.1", 6379 + index, password=self.password,
                           socket_timeout=TIMEOUT)

    def clients(self):
        """Return a function that connects, for each kind of client."""
        options = {"password": self.password, "socket_timeout": 2}
        sentinel = redis.Sentinel([("127.0.0.1", 26379 + i) for i in range(3)],
                                  socket_timeout=2)
        ports = itertools.cycle(range(6379, 6382))
        seeds = itertools.cycle(range(7379, 7382))
        return {
            "plain": lambda: redis.Redis("127.0.0.1", next(ports), **options),
            "sentinel": lambda: sentinel.master_for("mymaster", **options),
            "cluster": lambda: redis.RedisCluster("127.0.0.1", next(seeds),
                                                  **options)}


@pytest.fixture(scope="module")
def compose_path():
    """Install it before `host` enters a network without a way out."""
    return find_programs("compose", ["docker-compose"], ["docker-compose"])


@pytest.fixture
def compose(compose_path, host, tmp_path):
    host.env["PATH"] = compose_path
    return Compose(host, tmp_path)


def test_make_env_keeps_an_existing_ring(tmp_path):
    subprocess.run(shutil.copy(TOP / "utils/container/make-env", tmp_path),
                   env={"KULA_PASSWORD": "a $b", "KULA_RING_SECRET": "old"},
                   check=True)
    assert {"KULA_PASSWORD='a $b'", "KULA_RING_SECRET='old'", "KULA_HOST=",
            "KULA_MAXMEMORY_POLICY=allkeys-lru"} < {
                *(tmp_path / ".env").read_text().splitlines()}


def test_compose_serves_the_host(compose, host, tmp_path):
    variables = compose.file.read_text()
    host.run(compose.folder / "make-env")
    assert compose.file.read_text() == variables
    assert compose.file.stat().st_mode & 0o077 == 0
    config = json.loads(compose("config", "--format=json"))
    for build in (service["build"] for service in config["services"].values()):
        assert os.path.isfile(f"{build['context']}/{build['dockerfile']}")
    compose.up()
    for kind, connect in compose.clients().items():
        assert connect().set(kind, "value")
    reader = redis.RedisCluster("127.0.0.1", 7379, password=compose.password,
                                read_from_replicas=True)
    assert len(reader.get_replicas()) >= 2
    assert all(reader.get("cluster") for _ in range(6))
    sentinel = redis.Sentinel([("127.0.0.1", 26380)])
    wait_for(lambda: len({*sentinel.discover_slaves("mymaster")}) == 2)
    for address in sentinel.discover_slaves("mymaster"):
        assert redis.Redis(*address, password=compose.password).get("plain")
    for i in range(3):
        status = json.loads(compose.ctl("-p", 6379 + i, "status", "--json",
                                        f"--wait={TIMEOUT}"))
        assert not status["single_view"] and not status["findings"]
        assert status["replicas_mode"] == "auto"
        assert "Backed up 3 keys" in compose.ctl("-p", 6379 + i, "backup",
                                                 tmp_path / f"backup{i}")
        assert "<title>" in host.run("curl", f"127.0.0.1:{8379 + i}",
                                     "-fu", f"default:{compose.password}")
    assert [*compose.node(0).config_get("quorum-error-*").values()] == ["all"]
    assert round(compose.node(0).info()["maxmemory"] / 2**30, 2) == 0.8


@pytest.mark.parametrize("address", ["", ADDRESS])
def test_compose_serves_other_containers(compose, host, address):
    def cli(*words):
        return host.run("podman", "run", "--rm", "--network=kula_default",
                        "kula", "redis-cli", *words).split()

    compose.file.write_text(
        compose.file.read_text().replace("127.0.0.1", address))
    compose.up()
    name, port = cli("-h", "kula2", "-p", 26379, "SENTINEL",
                     "get-master-addr-by-name", "mymaster")
    assert name in ([address] if address else SERVICES)
    login = "-a", compose.password
    assert cli(*login, "-h", name, "-p", port, "SET", "key", "value") == ["OK"]
    for name in *SERVICES, "kula":
        assert cli(*login, "-c", "-h", name, "-p", 7379, "GET", "key") == [
            "value"]
    compose.ctl("-h", address or "127.0.0.1", "status", f"--wait={TIMEOUT}")


def test_status_names_a_firewall_in_either_direction(compose, host):
    compose.up()
    pid = host.run("podman", "inspect", "-f", "{{.State.Pid}}", "kula-kula3-1")
    iptables = "nsenter", "--net", "--target", int(pid), "iptables"
    for chain, text in (("INPUT", "Cannot connect to kula3"),
                        ("OUTPUT", "At kula3: Cannot connect to kula1")):
        host.run(*iptables, "-A", chain, "-p", "tcp", "--dport", 16379,
                 "-j", "DROP")
        wait_for(lambda: re.search(
            f"(?s:NOT HEALTHY.*){text}.*\n.*in the other direction",
            host.attempt(CTL, "-a", compose.password, "status").stdout))
        host.run(*iptables, "--flush")
        compose.ctl("status", f"--wait={TIMEOUT}")


def test_compose_loses_no_write(compose, host):
    compose.up()
    with Writers(compose.clients()).running() as writers:
        compose("kill", "kula1")
        writers.wait_for_progress()
        compose.up()

        old = compose.address("kula2")
        compose("rm", "--stop", "--force", "kula2")
        host.run("podman", "run", "-d", "--name=squatter", f"--ip={old}",
                 "--network=kula_default", "kula", "sleep", "infinity")
        writers.wait_for_progress()
        compose.up()
        assert compose.address("kula2") != old
        host.run("podman", "rm", "--force", "--time=0", "squatter")

        compose("kill", "kula3")
        compose("rm", "--force", "kula3")
        host.run("podman", "volume", "rm", "kula_data3")
        writers.wait_for_progress()
        compose.up()
    assert not CRASH.search(compose("logs"))
    compose("down")
    compose.up()
    total = sum(map(len, writers.acknowledged.values()))
    for i in range(3):
        writers.check(compose.node(i))
    wait_for(lambda: all(row["keys"] >= total for row in json.loads(
        compose.ctl("nodes", "--json"))["nodes"] if row["health"] == "up"))
