"""Run the command lines of the compose file with plain processes."""

import json
import re
import shlex

import pytest

from admin_port import basic
from containers import running_engine
from harness import TOP, wait_for

pytestmark = pytest.mark.full
FOLDER = TOP / "utils/container"
PASSWORD, SECRET = "pass+word/=", "a-secret-of-sixteen-bytes"


@pytest.fixture
def engine(tmp_path):
    with running_engine(tmp_path) as running:
        yield running


def test_compose_file(engine):
    def expand(text):
        return text.replace("${KULA_PASSWORD:?}", PASSWORD).replace(
            "${KULA_RING_SECRET:?}", SECRET)

    compose = pytest.importorskip("yaml").safe_load(
        (FOLDER / "compose.yaml").read_text())
    entry = re.search(r"^ENTRYPOINT (.*)",
                      (FOLDER / "Dockerfile").read_text(), re.M)[1]
    checks = {}
    for name, service in compose["services"].items():
        build = service["build"]
        assert (FOLDER / build["context"] / build["dockerfile"]).is_file()
        container = engine.create(name)
        for config in service["configs"]:
            container.mount(config["target"], container.localize(expand(
                compose["configs"][config["source"]]["content"])))
        container.env.update({variable: expand(value) for variable, value
                              in service["environment"].items()})
        container.command = [
            str(FOLDER / json.loads(entry)[0]),
            *shlex.split(service["command"]),
            "--quorum-timeout-ms", "10000", "--io-threads", "2"]
        checks[container] = service["healthcheck"]["test"][1:]
    engine.publish_names()
    nodes = engine.containers

    def is_healthy(node):
        return node.run(*checks[node]).returncode == 0

    def bring_up():
        for node in nodes:
            node.start()
        wait_for(lambda: all(map(is_healthy, nodes)))
        wait_for(lambda: nodes[0].run(
            "kula-ctl", "-p", "6379", "status", "--nodes", "3").returncode == 0)

    bring_up()
    assert nodes[0].client().set("key", "value")
    assert nodes[0].answers("/", 8379, basic("default", PASSWORD))
    nodes[2].stop()
    assert is_healthy(nodes[0]) and not is_healthy(nodes[2])
    for node in nodes[:2]:
        node.stop()
    bring_up()
    assert nodes[2].client().get("key") == "value"
