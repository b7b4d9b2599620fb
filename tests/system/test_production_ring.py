"""The ring that trials and benchmarks share is the one of install.md."""

import json
import os
import zlib

import pytest
import redis

from harness import CTL, SERVER, TOP, run
from production_ring import production_ring
from releases import LATEST, old_server
from values import read_command, value_of, write_commands


@pytest.mark.ci
def test_every_node_serves_applications(tmp_path):
    expected = {"appendonly": "yes", "io-threads": "4", "tls-cluster": "yes",
                "port": "0", "bus-bind": "127.0.0.1", "maxclients": "500"}
    with production_ring(tmp_path, 3, {"maxclients": 500}) as ring:
        apps = [node.app(decode_responses=False) for node in ring.start()]
        for number in range(30):
            key, value = f"key{number}", value_of(number)
            for command in write_commands(key, value, 3600):
                apps[number % 3].execute_command(*command)
            assert apps[number % 2].execute_command(
                *read_command(key, value)) == value
        for node, app in zip(ring, apps):
            assert not node.call("CONFIG", "GET", "tls-cert-file")[1]
            assert node.client().config_get(*expected) == expected
            assert node.admin.status("/readyz") == 200
            assert app.client_list()  # RQ's workers start with this
            with pytest.raises(redis.exceptions.NoPermissionError):
                app.flushall()


@pytest.mark.full
def test_the_previous_release_can_start_it(tmp_path):
    with production_ring(tmp_path, 3, {"tls-names": "cache.test"}) as ring:
        for node in ring:
            node.server = old_server(LATEST)
        ring.start()[0].app().set("key", "value")
        ring[2].server = SERVER
        ring[2].restart()
        assert ring[2].app().get("key") == "value"
        assert all("ring-file" in node.config.read_text() for node in ring)


def test_most_values_compress():
    values = [*map(value_of, range(200))]
    assert values == [*map(value_of, range(200))]
    assert json.loads(values[0])["results"]
    ratios = [len(zlib.compress(value, 1)) / len(value)
              for value in values if isinstance(value, bytes)]
    assert len(ratios) == 160
    assert sum(ratio >= 1 for ratio in ratios) == 20
    assert sum(ratio < 0.5 for ratio in ratios) > 120


@pytest.mark.full
def test_benchmarks_can_start_it():
    done = run("python3", "-Bc", """if True:
        import bench, contextlib, values
        with contextlib.ExitStack() as stack:
            nodes = bench.start_production_ring(stack, 3, {"io-threads": 2})
            nodes[0].call(*values.write_commands("a", b"\\xff\\0", 600)[0])
            print(nodes[1].call("STRLEN", "a"),
                  *(nodes[2].call("CONFIG", "GET", name)[1]
                    for name in ("tls-cluster", "io-threads")))""",
               cwd=TOP / "utils/bench",
               env={**os.environ, "KULA_SERVER": str(SERVER),
                    "KULA_CTL": str(CTL)})
    assert done.stdout == "2 yes 2\n", done.stderr
