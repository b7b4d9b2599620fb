"""Each way to start a new ring gives the settings of a plain kula-server,
except where this file gives a reason. They are read from running nodes."""

import json
import re
import shutil

import pytest
import redis

from conda_forge import find_programs
from harness import SERVER, TOP, lasting_ring, run
from production_ring import production_ring
from releases import LATEST, old_server
from test_docs import Addresses
from test_examples import open_terminal
from test_helm import plane, release  # noqa: F401
from test_no_false_alarm import configure

pytestmark = pytest.mark.full
# Names, addresses, paths, secrets and what is computed from the machine.
PLACEMENT = re.compile(
    r"(.*-)?(port|bind|address|ip|file|names?|secret)|requirepass|dir|logfile|"
    r"pidfile|daemonize|rack|ring-seeds|bootstrap-expect|maxmemory|io-threads")
OF_THE_TESTS = "enable-debug-command", "quorum-timeout-ms"
AUTO = {"replicas": "auto"}
TLS_AND_USERS = {"admin-tls": "yes", "auth-fallback-user": "app",
                 "tls-auth-clients": "no", "tls-cluster": "yes"}
# Clients of one name may have no route to the other nodes.
ONE_ADDRESS = {"planned-moves": "no"}
DIFFERENCES = {
    "the package": {},
    # A person reads its errors.
    "utils/start": {"quorum-error-disconnect": "blocking"},
    "init": {**AUTO, **TLS_AND_USERS},
    "Compose": {**AUTO, **ONE_ADDRESS},
    "the chart": {**AUTO, **ONE_ADDRESS},
    # Kubernetes sends no signal when a Secret changes.
    "the chart with ringSecret": {**AUTO, **ONE_ADDRESS, **TLS_AND_USERS,
                                  "ring-file-auto-reload": "yes"}}


def read(client):
    return {name: value for name, value in client.config_get("*").items()
            if not PLACEMENT.fullmatch(name) and name not in OF_THE_TESTS}


def check(name, settings, plain):
    assert settings.keys() == plain.keys()
    assert dict(settings.items() - plain.items()) == DIFFERENCES[name]


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("plain"), 3) as ring:
        return read(ring.start()[0].client())


def test_the_plain_server(plain):
    assert plain.items() >= {
        "appendonly": "yes", "maxmemory-policy": "noeviction",
        "quorum-error-disconnect": "all", "server-view": "ring"}.items()


def test_the_package(start_ring, plain):
    ring = start_ring(3, "--include", TOP / "utils/kula.conf")
    check("the package", read(ring[0].client()), plain)


def test_init(plain, tmp_path):
    with production_ring(tmp_path) as ring:
        check("init", read(ring.start()[0].client()), plain)


@pytest.mark.parametrize("name", ["the chart", "the chart with ringSecret"])
def test_the_chart(release, plain, name):  # noqa: F811
    values, options = {}, {}
    if "ringSecret" in name:
        folder = release.add_ring_file()
        values = {"ringSecret": "shop"}
        options = {"ssl": True, "ssl_ca_certs": folder / "ca.crt"}
    release.apply(**values)
    pod = release.wait_healthy(3)[0]
    if values:
        pod.env["REDISCLI_AUTH"] = re.search(
            "requirepass (.*)", (folder / "ring").read_text())[1]
    check(name, read(pod.client(**options)), plain)


def compose_ring(make_ring, tmp_path, variables=None):
    """Return an unstarted ring. Without `variables`, make-env writes .env."""
    path = find_programs("compose", ["docker-compose"], ["docker-compose"])
    folder = shutil.copytree(TOP / "utils/container", tmp_path / "container",
                             ignore=shutil.ignore_patterns(".env"))
    if variables:
        (folder / ".env").write_text(variables)
    run(folder / "make-env", env={"PATH": path}, check=True)
    project = json.loads(run("docker-compose", "config", "--format=json",
                             cwd=folder, env={"PATH": path}).stdout)
    password = project["services"]["kula1"]["environment"]["REDISCLI_AUTH"]
    ring = make_ring(3)
    configure(ring, project["configs"]["kula"]["content"], tmp_path)
    for node in ring:
        node.client_options = {"password": password}
        node.ctl_options = ["-a", password]
    return ring


def test_compose(make_ring, plain, tmp_path):
    ring = compose_ring(make_ring, tmp_path).start()
    check("Compose", read(ring[0].client()), plain)


def test_an_old_compose_ring_keeps_its_keys_and_its_policy(make_ring, tmp_path):
    """Compose restarts all nodes at once: for its file, and for each image."""
    ring = compose_ring(make_ring, tmp_path, "KULA_PASSWORD=old\n"
                        f"KULA_RING_SECRET={'s' * 32}\nKULA_REPLICAS=3\n")
    old, new_file = old_server(LATEST), []
    old_file = "--replicas 3 --appendonly yes --server-view ring".split()
    options = {node: node.options for node in ring}
    for count, (server, more) in enumerate([
            (old, old_file), (old, new_file), (SERVER, new_file),
            (old, new_file), (SERVER, new_file), (old, old_file)], 1):
        for node in ring:
            node.server, node.options = server, options[node] + more
        assert ring.start()[0].call("RPUSH", "starts", count) == count
        assert ring[0].info()["maxmemory_policy"] == "allkeys-lru"
        for node in ring:
            node.process.terminate()
        for node in ring:
            node.wait()


def test_utils_start(plain, tmp_path):
    addresses = Addresses(3)
    with open_terminal(tmp_path, addresses) as terminal:
        code, output = terminal.in_shell("utils/start")
        assert code == 0, output
        with redis.Redis(port=addresses.port, decode_responses=True) as client:
            check("utils/start", read(client), plain)
