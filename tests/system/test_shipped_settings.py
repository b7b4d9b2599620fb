"""Each way to start a new ring gives the settings of `kula-ctl init`, except
where this file gives a reason. The settings are read from running nodes."""

import json
import re
import shutil

import pytest
import redis

from conda_forge import find_programs
from harness import TOP, run
from production_ring import production_ring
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
NO_RING_FILE = "TLS and users need a ring file, or values that the user sets."
A_CACHE = "It has always been a cache, and says so."
A_TRIAL = "It is for trials on one machine, and shows the server's defaults."
NO_ROUTE = "Clients of one name may have no route to the other nodes."
WITHOUT_RING_FILE = {
    "admin-tls": ("no", NO_RING_FILE),
    "auth-fallback-user": ("", NO_RING_FILE),
    "tls-auth-clients": ("yes", NO_RING_FILE),
    "tls-cluster": ("no", NO_RING_FILE)}
DIFFERENCES = {
    "the chart with ringSecret": {
        "planned-moves": ("no", NO_ROUTE),
        "ring-file-auto-reload": ("yes", "Kubernetes sends no signal.")},
    "the chart": {
        **WITHOUT_RING_FILE,
        "maxmemory-policy": ("allkeys-lru", A_CACHE),
        "planned-moves": ("no", NO_ROUTE)},
    "Compose": {
        **WITHOUT_RING_FILE,
        "maxmemory-policy": ("allkeys-lru", A_CACHE),
        "planned-moves": ("no", NO_ROUTE)},
    "utils/start": {
        **WITHOUT_RING_FILE,
        "appendonly": ("no", A_TRIAL),
        "quorum-error-disconnect": ("blocking", A_TRIAL),
        "replicas": ("3", A_TRIAL)}}


def read(client):
    return {name: value for name, value in client.config_get("*").items()
            if not PLACEMENT.fullmatch(name) and name not in OF_THE_TESTS}


def check(name, settings, recommended):
    assert settings.keys() == recommended.keys()
    assert dict(settings.items() - recommended.items()) == {
        setting: value for setting, (value, _) in DIFFERENCES[name].items()}


@pytest.fixture(scope="module")
def recommended(tmp_path_factory):
    with production_ring(tmp_path_factory.mktemp("init"), 1) as ring:
        return read(ring.start()[0].client())


@pytest.mark.parametrize("name", ["the chart", "the chart with ringSecret"])
def test_the_chart(release, recommended, name):  # noqa: F811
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
    check(name, read(pod.client(**options)), recommended)


def test_compose(make_ring, recommended, tmp_path):
    path = find_programs("compose", ["docker-compose"], ["docker-compose"])
    folder = shutil.copytree(TOP / "utils/container", tmp_path / "container",
                             ignore=shutil.ignore_patterns(".env"))
    run(folder / "make-env", env={"PATH": path}, check=True)
    project = json.loads(run("docker-compose", "config", "--format=json",
                             cwd=folder, env={"PATH": path}).stdout)
    ring = make_ring(1)
    configure(ring, project["configs"]["kula"]["content"], tmp_path)
    ring[0].client_options = {"password": project["services"]["kula1"][
        "environment"]["REDISCLI_AUTH"]}
    check("Compose", read(ring[0].start().client()), recommended)


def test_utils_start(recommended, tmp_path):
    addresses = Addresses(3)
    with open_terminal(tmp_path, addresses) as terminal:
        code, output = terminal.in_shell("utils/start")
        assert code == 0, output
        with redis.Redis(port=addresses.port, decode_responses=True) as client:
            check("utils/start", read(client), recommended)
