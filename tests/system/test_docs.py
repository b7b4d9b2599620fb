"""Run the manual's commands and check its references.

Commands are taken from the pages. Addresses become loopback addresses, ports
become free ports, and each host's files go into a temporary directory. Package
installation and systemd are not exercised.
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

from harness import CTL, SERVER, TOP, run, wait_for
from ports import BUS_ABOVE, free_port

DOCS = TOP / "utils/docs"
PAGES = sorted(DOCS.rglob("*.md"))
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
    assert result.returncode == 0, script + result.stdout + result.stderr
    return result.stdout


@pytest.fixture
def root(tmp_path):
    """A directory whose daemons are killed, by pid file, after the test."""
    yield tmp_path
    for pid_file in list(tmp_path.rglob("*pid")):
        with contextlib.suppress(OSError):
            pid = int(pid_file.read_text())
            if tmp_path in Path(f"/proc/{pid}/cwd").resolve().parents:
                os.kill(pid, signal.SIGKILL)
    shutil.rmtree(tmp_path, ignore_errors=True)


def make_built_clone(root, port):
    """Lay out a clone in which utils/start has nothing to install or build."""
    for folder in ("utils", "src/ctl", "deps", "build/run"):
        (root / folder).mkdir(parents=True)
    for name in ("utils/start", "utils/stop", "utils/common",
                 "src/ctl/local.mk"):
        shutil.copy(TOP / name, root / name)
    start = root / "utils/start"
    start.chmod(0o755)
    start.write_text(re.sub(
        "(2?6|8|9)379",
        lambda m: str(port if m[0] == "6379" else free_port(3)),
        start.read_text()))
    for program in (SERVER, CTL):
        (root / "src" / program.name).symlink_to(program)
    (root / "deps/install").symlink_to(shutil.which("true"))
    (root / "config.status").touch()
    (root / "Makefile").write_text("src/kula-server src/kula-ctl:\n")
    (root / "build/run/arguments").write_text(
        f"--bind 127.0.0.1 {PATIENCE} ".replace(" ", "\n"))


def test_readme_demo(root):
    port = free_port(3)
    make_built_clone(root, port)
    text = re.sub(r"\b63(79|80|81)\b", lambda m: str(port + int(m[0]) - 6379),
                  (TOP / "README").read_text())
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


class Hosts:
    """Runs each block on the hosts named by its first line, "# On ..."."""

    def __init__(self, root):
        self.root = root
        self.port = free_port()
        self.aliases = {"6379": self.port, "16379": self.port + BUS_ABOVE,
                        "8379": free_port(), "26379": free_port()}
        self.addresses = ["127.0.2.1", "127.0.2.2", "127.0.2.3"]
        self.env = {**os.environ,
                    "PATH": f"{SERVER.parent}:{os.environ['PATH']}"}

    def localize(self, text):
        text = re.sub(rf"\b({'|'.join(self.aliases)})\b",
                      lambda m: str(self.aliases[m[0]]), text)
        return text.replace("10.0.0.", "127.0.2.")

    def run_on(self, address, block):
        home = self.root / address
        home.mkdir(exist_ok=True)
        # scp copies between the hosts' directories and adjusts paths in files.
        prelude = f"""
            ADDRESS={address}
            kula-server() {{ command kula-server "$@" {PATIENCE}; }}
            scp() {{
                local to={self.root}/${{3%:*}} path=${{3#*:}}
                mkdir -p "$to$path"
                cp "$1" "$2" "$to$path"
                find "$to$path" -type f -exec sed -i "s|{home}|$to|" {{}} +
            }}
        """
        block = re.sub(r"(?<=[ >])/(?!dev/)", f"{home}/", block)
        return shell(prelude + block, env=self.env, cwd=home)

    def follow(self, page, heading):
        """Run a section's commands and return their output."""
        output = ""
        for block in map(self.localize, code_blocks(page, heading, "sh")):
            where = re.match(r"# On (each host|127[\d.]+)\n", block)[1]
            for address in self.addresses if where == "each host" else [where]:
                if address not in self.addresses:
                    self.addresses.append(address)
                output += self.run_on(address, block)
        return output

    def client(self, address):
        return redis.Redis(address, self.port, decode_responses=True,
                           password=self.env["REDISCLI_AUTH"])


@pytest.fixture
def hosts(root):
    """The three-node ring of the deployment page."""
    hosts = Hosts(root)
    output = hosts.follow("reference/deployment.md", "Start a ring")
    assert "HEALTHY: ring shop, 3 nodes" in output
    assert output.endswith("OK\nhello\n")
    password = root / hosts.addresses[0] / "etc/kula/password.conf"
    hosts.env["REDISCLI_AUTH"] = password.read_text().split()[1]
    return hosts


def test_add_node_back_up_and_restore(hosts):
    output = hosts.follow("reference/deployment.md", "Add a node")
    assert "HEALTHY: ring shop, 4 nodes" in output
    assert output.endswith("\nhello\n")
    hosts.follow("reference/persistence.md", "Back up")
    assert hosts.client("127.0.2.2").set("greeting", "after the backup")
    output = hosts.follow("reference/persistence.md", "Restore")
    assert output.endswith("\nhello\n")
    output = hosts.follow("reference/membership.md", "Take a node out")
    assert "HEALTHY: ring shop, 3 nodes" in output


def test_proxy_works_with_tls_and_users(root, make_node, authority):
    haproxy = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
    if not haproxy:
        pytest.skip("haproxy is not installed")
    hosts = Hosts(root)
    directives, = code_blocks("reference/connecting.md", "A proxy", "conf")
    block, = code_blocks("reference/connecting.md", "A proxy", "haproxy")
    node = make_node("--user", "default", "off",
                     "--user", "app", "on", ">secret", "~*", "+@all")
    node.host, node.port = hosts.addresses[0], hosts.port
    for line in hosts.localize(directives).splitlines():
        node.options += f"--{line}".replace("*", node.host).split()
    authority.secure(node).client_options.update(username="app",
                                                 password="secret")
    node.start().call("SET", "greeting", "hello")
    config, log = root / "haproxy.cfg", root / "haproxy.log"
    config.write_text(hosts.localize(block) + "    option log-health-checks\n")
    with log.open("w") as output, subprocess.Popen(
            [haproxy, "-db", "-n", "100", "-f", config],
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


class PackagedHosts(Hosts):
    """Hosts with the package, and an operator who ends the import."""

    def run_on(self, address, block):
        for folder in ("etc/kula", "root", "var/lib/kula"):
            (self.root / address / folder).mkdir(parents=True, exist_ok=True)
        return super().run_on(address, r"""
            chown() { :; }
            systemctl() {
                kula-server /etc/kula/kula.conf --dir /var/lib/kula \
                    --bind $ADDRESS --bus-bind $ADDRESS --io-threads 2 \
                    --daemonize yes --pidfile kula.pid --logfile server.log
            }
            kula-ctl() {
                [[ $* == *--follow ]] || { command kula-ctl "$@"; return; }
                env kula-ctl "$@" 2>import.log &
                until grep -q 'To cut over' import.log; do
                    kill -0 $!
                    sleep 0.05
                done
                kill $!
                wait $!
            }
        """ + block)


@pytest.mark.full
def test_from_a_live_redis_to_a_secured_ring(root, start_redis, monkeypatch):
    page = "from-redis.md"
    source = start_redis()
    source.call("SET", "greeting", "hello")
    hosts = PackagedHosts(root)
    hosts.aliases["10.0.0.9:6379"] = f"127.0.0.1:{source.port}"
    hosts.follow(page, "Start the ring")
    assert "HEALTHY" in hosts.follow(page, "Copy the data")
    names = {"PASSWORD": hosts.follow(page, "Connect the application").strip()}
    monkeypatch.chdir(root / hosts.addresses[0] / "etc/kula")
    example, = code_blocks(page, "Connect the application", "python")
    exec(hosts.localize(example), names)
    cache = names["cache"]
    assert wait_for(lambda: cache.get("greeting")) == b"hello"
    assert cache.role()[0] == b"master"
    with pytest.raises(redis.exceptions.NoPermissionError):
        cache.config_get("ring-secret")
    host, port = names["sentinel"].discover_master("mymaster")
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(host, port, **names["tls"]).ping()
    os.kill(int((root / host / "var/lib/kula/kula.pid").read_text()),
            signal.SIGKILL)
    assert wait_for(lambda: cache.get("greeting")) == b"hello"


def test_pages_are_listed_installed_and_linked():
    assert PAGES
    for page in PAGES:
        assert page.name in (TOP / "README").read_text()
        assert page.name in (DOCS / "local.mk").read_text()
        for name, anchor in re.findall(r"\]\(([^)#:]*)#?([^):]*)\)",
                                       page.read_text()):
            target = (page.parent / name if name else page).read_text(
                errors="replace").lower()
            anchors = [re.sub(r"[^\w -]", "", heading).replace(" ", "-")
                       for heading in re.findall(r"^#+ (.*)", target, re.M)]
            assert anchor in ["", *anchors], f"broken link in {page.name}"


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


def test_man_page_names_every_working_directive():
    names = re.findall(r'^X\(\w+, "([^"]+)", \w+, WORKS,(?!.*F_HIDDEN)',
                       (TOP / "src/config/directives.h").read_text(), re.M)
    manual = (TOP / "utils/kula.conf.5").read_text().replace("\\-", "-")
    assert names
    assert [name for name in names if f"\\fB{name}\\fP" not in manual] == []


def test_sample_configuration_is_valid(tmp_path):
    result = run(SERVER, TOP / "utils/kula.conf", "--check-config",
                 cwd=tmp_path)
    assert result.returncode == 0, result.stdout + result.stderr
