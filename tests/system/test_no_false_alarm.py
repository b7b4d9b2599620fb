"""The rings that we ship have no warning: new, restarted or upgraded.

Compose and the chart are run from their configuration, on loopback."""

import json
import re
import textwrap

import pytest

from conda_forge import find_programs
from harness import SERVER, TIMEOUT, TOP, run, wait_for
from ports import free_port
from production_ring import production_ring
from releases import LATEST, old_server
from test_docs import PATIENCE, Addresses
from test_examples import open_terminal
from test_warnings import let_checks_run

pytestmark = pytest.mark.full
# The test decides where the nodes listen and how they find each other.
PLACED = re.compile(r"(port|tls-port|bus-port|\S*bind|ring-seeds|include) ")
each_origin = pytest.mark.parametrize("is_upgrade", [False, True])


def await_no_alarm(ask):
    """`ask` returns kula-ctl's JSON. A busy machine can make a node sick."""
    def is_quiet():
        status = json.loads(ask())
        print(status["problems"], status["findings"], status["notes"])
        return (status["healthy"] and not status["findings"] and
                not status["notes"])

    wait_for(is_quiet, "a status without warnings")


def check(ring):
    let_checks_run(ring[-1])
    await_no_alarm(lambda: ring[0].ctl("status", "--json").stdout)


def is_upgrade_pending(node):
    return json.loads(node.ctl("status", "--json").stdout)["upgrade_pending"]


def restart_in_turn(ring, is_upgrade):
    for node in ring:
        node.server = old_server(LATEST) if is_upgrade else SERVER
    ring.start()[0].call("SET", "key", "value")
    if not is_upgrade:
        check(ring)
    for node in ring:
        node.stop()
        node.server = SERVER
        ring.start()
    check(ring)
    assert is_upgrade_pending(ring[0]) == is_upgrade
    if is_upgrade:
        assert ring[0].ctl("upgrade", "finalize", "--yes").returncode == 0
        check(ring)
        assert not is_upgrade_pending(ring[0])


def configure(ring, text, folder):
    """Give each node a file with the text, and free ports."""
    for node in ring:
        lines = [re.sub(r"^(\S+-port) \d+", lambda m: f"{m[1]} {free_port()}",
                        line)
                 for line in textwrap.dedent(text).splitlines()
                 if not PLACED.match(line)]
        path = folder / f"{node.dir.name}.conf"
        path.write_text("\n".join(lines) + "\n")
        node.options += ["--include", path]


@each_origin
def test_the_guides_ring(tmp_path, is_upgrade):
    with production_ring(tmp_path) as ring:
        restart_in_turn(ring, is_upgrade)


@each_origin
def test_compose(make_ring, tmp_path, is_upgrade):
    folder = TOP / "utils/container"
    values = {"KULA_PASSWORD": "password", "KULA_RING_SECRET": "s" * 32,
              "KULA_HOST": "127.0.0.1", "KULA_MAXMEMORY_POLICY": "noeviction"}
    text = re.search(r"content: \|\n(.*?)\n\n",
                     (folder / "compose.yaml").read_text(), re.S)[1]
    ring = make_ring(3)
    configure(ring, re.sub(r"\$\{(\w+):.*?\}", lambda m: values[m[1]], text),
              tmp_path)
    for node in ring:
        node.ctl_options = ["-a", "password"]
        node.client_options = {"password": "password"}
    restart_in_turn(ring, is_upgrade)


@each_origin
def test_the_chart_with_tls(make_ring, authority, tmp_path, is_upgrade):
    path = find_programs("helm", ["helm"], ["kubernetes-helm"])
    chart = run("helm", "template", "kula", TOP / "utils/helm/kula", "--set",
                "tls.enabled=true", env={"PATH": path}).stdout
    text = re.search(r"  kula.conf: \|\n(.*?)\n  \S", chart, re.S)[1]
    (tmp_path / "ring-secret").write_text("s" * 32)
    for mounted, own in {"secret/ring-secret": tmp_path / "ring-secret",
                         "tls/tls.crt": authority.node.cert,
                         "tls/tls.key": authority.node.key,
                         "tls/ca.crt": authority.cert}.items():
        text = text.replace(f"/run/kula/{mounted}", str(own))
    ring = make_ring(3)
    configure(ring, text, tmp_path)
    for node in ring:
        authority.secure(node)
    restart_in_turn(ring, is_upgrade)


@each_origin
def test_utils_start(tmp_path, is_upgrade):
    with open_terminal(tmp_path, Addresses(3)) as terminal:
        def shell(command):
            code, output = terminal.in_shell(command)
            assert code == 0, output
            return output

        def check_status():
            wait_for(lambda: all(row["age_s"] > 2 for row in json.loads(
                shell(f"kula-ctl status --json --wait={TIMEOUT}"))["nodes"]))
            await_no_alarm(
                lambda: terminal.in_shell("kula-ctl status --json")[1])

        def use(server):
            terminal.wrap(server, f'set -- {PATIENCE} --bind 127.0.0.1 "$@"')

        use(old_server(LATEST) if is_upgrade else SERVER)
        shell("utils/start")
        if not is_upgrade:
            check_status()
        use(SERVER)
        for number in 1, 2, 3:
            shell(f"kula-ctl status --wait={TIMEOUT} && "
                  f"pid=$(cat build/run/{number}/pid) && kill $pid")
            wait_for(lambda: "Kula is already" not in shell("utils/start"))
        check_status()
