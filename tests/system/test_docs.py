"""Run the README's demo and the reference's files, and check their lists.

test_guide.py runs the guide, test_examples.py the sessions of the reference,
and utils/lint/links checks the links.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import urllib.request
from pathlib import Path

import pytest
import redis
from redis.sentinel import Sentinel

from directive_table import ROWS
from harness import CTL, SERVER, TOP, run, wait_for
from ports import BUS_ABOVE, free_port

DOCS = TOP / "utils/docs"
HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
# A busy machine must not turn a slow reply into NOQUORUM.
PATIENCE = "--quorum-timeout-ms 30000"


def code_blocks(page, heading, language):
    section = (DOCS / page).read_text().split(f"\n## {heading}\n")[1]
    blocks = re.findall(rf"^```{language}\n(.*?)^```",
                        section.split("\n## ")[0], re.M | re.S)
    assert blocks, f"{page} has no commands under {heading}"
    return blocks


def shell(script, **options):
    result = run("bash", "-ec", script, **options)
    for program in "redis-cli", "openssl":
        if program in script and not shutil.which(program):
            pytest.skip(f"{program} is not installed")
    assert result.returncode == 0, script + result.stdout + result.stderr
    return result.stdout


def remove_with_daemons(folder):
    """Kill the daemons that have pid files in the folder, and delete it."""
    for pid_file in list(folder.rglob("*pid")):
        with contextlib.suppress(OSError):
            pid = int(pid_file.read_text())
            if folder in Path(f"/proc/{pid}/cwd").resolve().parents:
                os.kill(pid, signal.SIGKILL)
    shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture
def root(tmp_path):
    yield tmp_path
    remove_with_daemons(tmp_path)


def make_built_clone(root, addresses):
    """Lay out a clone in which utils/start has nothing to install or build."""
    for folder in ("utils", "src/ctl", "deps", "build/run"):
        (root / folder).mkdir(parents=True)
    for name in ("utils/start", "utils/stop", "utils/common",
                 "src/ctl/local.mk"):
        shutil.copy(TOP / name, root / name)
    start = root / "utils/start"
    start.chmod(0o755)
    start.write_text(addresses.localize(start.read_text()))
    for program in (SERVER, CTL):
        (root / "src" / program.name).symlink_to(program)
    (root / "deps/install").symlink_to(shutil.which("true"))
    (root / "config.status").touch()
    (root / "Makefile").write_text("src/kula-server src/kula-ctl:\n")
    (root / "build/run/arguments").write_text(
        f"--bind 127.0.0.1 {PATIENCE} ".replace(" ", "\n"))


def test_readme_demo(root):
    addresses = Addresses(3)
    make_built_clone(root, addresses)
    text = addresses.localize((TOP / "README").read_text())
    steps = re.findall(r"^    \$ (.*)\n((?:    [^$].*\n)*)", text, re.M)
    assert any(command.startswith("kill ") for command, _ in steps)
    for command, printed in steps:
        # --no-raw formats replies as on a terminal.
        output = shell(command.replace("redis-cli", "redis-cli --no-raw"),
                       cwd=root)
        expected = "".join(
            ".*" if line == "..." else re.escape(line) + "\n"
            for line in map(str.strip, printed.splitlines()))
        assert re.fullmatch(expected, output, re.S), f"{command}\n{output}"
        if command == "utils/start":
            console = re.search(r"http://\S+", output)[0]
            with urllib.request.urlopen(console) as page:
                assert b"<title>Kula" in page.read()
            sentinel = Sentinel([re.search(r"(\S+):(\d+) +a Sentinel",
                                           output).groups()])
            assert wait_for(lambda: sentinel.master_for("mymaster").ping())
            wait_for(lambda: sentinel.slave_for("mymaster").role()[0] ==
                     b"slave")


class Addresses:
    """Maps the manual's hosts and ports to loopback and free ports."""

    def __init__(self, nodes=1, ports=(6379, 8379, 9379, 26379)):
        """Each of `ports` is the first of `nodes` consecutive ones."""
        self.aliases = {}
        for port in ports:
            first = free_port(nodes)
            for i in range(nodes):
                self.aliases[str(port + i)] = first + i
        self.port = self.aliases["6379"]
        self.aliases["16379"] = self.port + BUS_ABOVE

    def localize(self, text):
        text = re.sub(rf"\b({'|'.join(self.aliases)})\b",
                      lambda m: str(self.aliases[m[0]]), text)
        return text.replace("10.0.0.", "127.0.2.")


def test_proxy_works_with_tls_and_users(root, make_node, authority):
    if not HAPROXY:
        pytest.skip("haproxy is not installed")
    hosts = Addresses()
    directives, = code_blocks("reference/connecting.md", "A proxy", "conf")
    block, = code_blocks("reference/connecting.md", "A proxy", "haproxy")
    node = make_node("--user", "default", "off",
                     "--user", "app", "on", ">secret", "~*", "+@all")
    node.host, node.port = hosts.localize("10.0.0.1"), hosts.port
    for line in hosts.localize(directives).splitlines():
        node.options += f"--{line}".replace("*", node.host).split()
    authority.secure(node).client_options.update(
        username="app", password="secret", ssl_check_hostname=True)
    node.options += authority.server_options(
        authority.issue("proxied", hosts=f"IP:{node.host},IP:127.0.2.9"))
    node.start().call("SET", "greeting", "hello")
    config, log = root / "haproxy.cfg", root / "haproxy.log"
    config.write_text(hosts.localize(block) + "    option log-health-checks\n")
    with log.open("w") as output, subprocess.Popen(
            [HAPROXY, "-db", "-n", "100", "-f", config],
            stderr=output) as proxy:
        try:
            wait_for(lambda: "kula1 succeeded" in log.read_text(),
                     "the health check to pass")
            wait_for(lambda: log.read_text().count("is DOWN") == 2,
                     "the absent nodes to be avoided")
            assert redis.Redis("127.0.2.9", hosts.port, **node.client_options
                               ).get("greeting") == b"hello"
        finally:
            proxy.kill()


def test_proxy_avoids_a_node_before_its_check_fails(root, make_node):
    if not HAPROXY:
        pytest.skip("haproxy is not installed")
    hosts = Addresses()
    block, = code_blocks("reference/connecting.md", "A proxy", "haproxy")
    for host in "10.0.0.1", "10.0.0.2":
        node = make_node("--bus-bind", hosts.localize(host))
        node.host, node.port = hosts.localize(host), hosts.port
        node.start()
    config = root / "haproxy.cfg"
    # Without checks, the absent third node always counts as up.
    config.write_text(re.sub("default-server.*", "", hosts.localize(block)))
    with subprocess.Popen([HAPROXY, "-db", "-n", "100", "-f", config]) as proxy:
        try:
            wait_for(redis.Redis("127.0.2.9", hosts.port).ping)
            for _ in range(30):
                assert redis.Redis("127.0.2.9", hosts.port).ping()
        finally:
            proxy.kill()


def test_reference_has_every_kula_command(start_node):
    client = start_node().client()
    client.response_callbacks.clear()
    page = (DOCS / "reference/commands.md").read_text()
    names = {name.upper() for name in client.execute_command("COMMAND", "LIST")
             if name.startswith("kula.")}
    assert names == set(re.findall(r"^\| `(KULA\.\w+)", page, re.M))
    # Subcommands and options are those that a usage message names.
    usage = [line for name in ("KULA.PREFIX", "KULA.DATABASE")
             for line in client.execute_command(name, "HELP")]
    for source in (TOP / "src").rglob("*.c"):
        usage += re.findall(
            r'"ERR ((?:usage: |syntax: )?KULA\.(?:[^"]|"\s+")*)"',
            source.read_text())
    words = re.compile(r"\b[A-Z][A-Z-]+\b").findall
    assert set(words(" ".join(usage))) - set(words(page)) == set()


def test_man_page_marks_each_directive_as_the_table_does():
    manual = (TOP / "utils/kula.conf.5").read_text().replace("\\-", "-")
    heads = re.findall(r"^\.T[PQ]\n(.*)", manual, re.M)
    moments = {"RELOAD": "reload", "RESTART": "fixed", "JOIN": "join"}
    wrong = {}
    for row in ROWS:
        mark = ("guarded" if "F_GUARDED" in row.flags else
                "ring-wide" if row.scope == "RING" else moments.get(row.moment))
        found = [re.findall(r"\(([a-z-]+)\)\\fP", head) for head in heads
                 if f"\\fB{row.name}\\fP" in head]
        if found != [[mark] if mark else []]:
            wrong[row.name] = mark, found
    assert ROWS and wrong == {}


def test_quorum_table_is_the_one_that_the_simulator_checks():
    story = TOP / "tests/sim/stories/ring_stories_quorum_table.c"
    checked = re.findall(r'^ +"(\|.*\|)",$', story.read_text(), re.M)
    manual = (DOCS / "reference/consistency.md").read_text()
    assert len(checked) == 10
    # The manual gives the primary and a follower a column each.
    rows = re.sub(r"(\d), (\d)", r"\1 | \2", "\n".join(checked))
    assert f"--|\n{rows}\n\n" in manual


def test_sample_configuration_is_valid(tmp_path):
    """It sets nothing, so that a later release can change a default."""
    text = (TOP / "utils/kula.conf").read_text()
    assert not re.search(r"^[^#\n]", text, re.M)
    (tmp_path / "kula.conf").write_text(re.sub(r"(?m)^#\b", "", text))
    result = run(SERVER, "kula.conf", "--check-config", cwd=tmp_path)
    assert result.returncode == 0, result.stdout + result.stderr
