"""Run the command lines of utils/container with plain processes.

No container is involved. Each "container" gets a directory for its files and a
loopback address in place of `*`. Host names come from nss_wrapper, and ports
become free ports.
"""

import ctypes.util
import json
import os
import re
import shlex
import subprocess
import urllib.request

import pytest
import redis

from admin_port import basic
from harness import CRASH, SERVER, TIMEOUT, TOP, run, wait_for
from ports import BUS_ABOVE, free_port

pytestmark = pytest.mark.full
FOLDER = TOP / "utils/container"
PASSWORD, SECRET = "pass+word/=", "a-secret-of-sixteen-bytes"


def load_yaml(name):
    yaml = pytest.importorskip("yaml")
    return list(yaml.safe_load_all((FOLDER / name).read_text()))


class Container:
    def __init__(self, engine, names):
        self.engine = engine
        self.address = f"127.0.3.{len(engine.containers) + 1}"
        self.names = names
        self.root = engine.root / self.address
        (self.root / "data").mkdir(parents=True)
        self.env = {}
        self.arguments = []
        self.process = None

    def localize(self, text):
        text = re.sub(r"\b(1?6379|8379)\b",
                      lambda m: str(self.engine.ports[int(m[0])]), text)
        text = re.sub(r"/(etc|run)/kula", lambda m: f"{self.root}{m[0]}", text)
        return text.replace("bind *", f"bind {self.address}")

    def mount(self, path, text, mode=0o644):
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.localize(text))
        file.chmod(mode)

    def options(self):
        return {"cwd": self.root / "data", "env": {
            **self.engine.env, **self.env,
            "KULA_URL": f"redis://{self.address}"}}

    def start(self):
        entry = re.search(r"^ENTRYPOINT (.*)",
                          (FOLDER / "Dockerfile").read_text(), re.M)[1]
        command = [*json.loads(entry), *map(self.localize, self.arguments),
                   "--quorum-timeout-ms", "10000", "--io-threads", "2"]
        with (self.root / "log").open("a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log,
                                            **self.options())

    def stop(self):
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0

    def succeeds(self, command):
        result = run(*map(self.localize, command), **self.options())
        return result.returncode == 0

    def answers(self, path, port, headers=None):
        request = urllib.request.Request(
            f"http://{self.address}:{self.engine.ports[port]}{path}",
            headers=headers or {})
        try:
            with urllib.request.urlopen(request, timeout=TIMEOUT):
                return True
        except OSError:
            return False

    def client(self):
        return redis.Redis(self.address, self.engine.ports[6379],
                           password=PASSWORD)


class Engine:
    def __init__(self, root, library):
        port = free_port(2)
        self.root = root
        self.ports = {6379: port, 8379: port + 1, 16379: port + BUS_ABOVE}
        self.containers = []
        self.env = {"PATH": f"{SERVER.parent}:{os.environ['PATH']}",
                    "LD_PRELOAD": library,
                    "NSS_WRAPPER_HOSTS": str(root / "hosts")}
        (root / "hosts").touch()
        os.utime(root / "hosts", (1, 1))

    def create(self, *names):
        self.containers.append(Container(self, names))
        return self.containers[-1]

    def publish_names(self):
        (self.root / "hosts.new").write_text("".join(
            f"{container.address} {name}\n"
            for container in self.containers for name in container.names))
        (self.root / "hosts.new").replace(self.root / "hosts")


@pytest.fixture
def engine(tmp_path):
    library = ctypes.util.find_library("nss_wrapper")
    if not library:
        pytest.skip("nss_wrapper is not installed")
    engine = Engine(tmp_path, library)
    yield engine
    for container in engine.containers:
        container.process.kill()
        container.process.wait()
    for container in engine.containers:
        log = (container.root / "log").read_text()
        print(log)
        assert not CRASH.search(log) and "can be read by others" not in log


def test_compose_file(engine):
    def expand(text):
        return text.replace("${KULA_PASSWORD:?}", PASSWORD).replace(
            "${KULA_RING_SECRET:?}", SECRET)

    compose, = load_yaml("compose.yaml")
    for name, service in compose["services"].items():
        build = service["build"]
        assert (FOLDER / build["context"] / build["dockerfile"]).is_file()
        container = engine.create(name)
        for config in service["configs"]:
            container.mount(config["target"], expand(
                compose["configs"][config["source"]]["content"]))
        container.env = {variable: expand(value) for variable, value
                         in service["environment"].items()}
        container.arguments = shlex.split(service["command"])
    engine.publish_names()
    nodes = engine.containers

    def bring_up():
        for node in nodes:
            node.start()
        for node, service in zip(nodes, compose["services"].values()):
            wait_for(lambda: node.succeeds(service["healthcheck"]["test"][1:]))

    bring_up()
    assert nodes[0].client().set("key", "value")
    assert nodes[0].answers("/", 8379, basic("default", PASSWORD))
    for node in nodes:
        node.stop()
    bring_up()
    assert nodes[2].client().get("key") == b"value"


def create_pod(engine, objects, index):
    stateful_set = objects["StatefulSet", "kula"]["spec"]
    pod = stateful_set["template"]["spec"]
    spec, = pod["containers"]
    name, service = f"kula-{index}", stateful_set["serviceName"]
    assert objects["Service", service]["spec"]["publishNotReadyAddresses"]
    container = engine.create(service, f"{name}.{service}")
    fields = {"metadata.name": name, "spec.nodeName": f"host{index}"}
    container.env = {row["name"]: fields[row["valueFrom"]["fieldRef"][
        "fieldPath"]] for row in spec["env"]}
    container.arguments = [
        re.sub(r"\$\((\w+)\)", lambda m: container.env[m[1]], argument)
        for argument in spec["args"]]
    paths = {row["name"]: row["mountPath"] for row in spec["volumeMounts"]}
    for volume in pod["volumes"]:
        if "secret" in volume:
            mode = volume["secret"]["defaultMode"]
            files = {"ring.secret": SECRET,
                     "password.conf": f"requirepass {PASSWORD}\n"}
        else:
            mode = 0o644
            files = objects["ConfigMap", volume["configMap"]["name"]]["data"]
        for file, text in files.items():
            container.mount(f"{paths[volume['name']]}/{file}", text, mode)
    return container


def test_stateful_set_starts_and_rolls(engine):
    objects = {(row["kind"], row["metadata"]["name"]): row
               for row in load_yaml("kubernetes.yaml")}
    stateful_set = objects["StatefulSet", "kula"]["spec"]
    spec, = stateful_set["template"]["spec"]["containers"]
    ports = {row["name"]: row["containerPort"] for row in spec["ports"]}

    def passes(pod, probe):
        request = spec[probe]["httpGet"]
        return pod.answers(request["path"], ports[request["port"]])

    pods = [create_pod(engine, objects, index)
            for index in range(stateful_set["replicas"])]
    for pod in pods:
        pod.start()
    # Pods start before DNS knows them.
    for pod in pods:
        wait_for(lambda: passes(pod, "livenessProbe"))
        assert not passes(pod, "readinessProbe")
    engine.publish_names()
    wait_for(lambda: all(passes(pod, "readinessProbe") for pod in pods))
    wait_for(lambda: pods[0].client().set("key", "value"))
    for pod in reversed(pods):
        assert pod.succeeds(spec["lifecycle"]["preStop"]["exec"]["command"])
        pod.stop()
        assert all(other.client().get("key") == b"value"
                   for other in pods if other is not pod)
        pod.start()
        wait_for(lambda: passes(pod, "readinessProbe"))
