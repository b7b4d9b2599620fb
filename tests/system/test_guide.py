"""Run the guide's procedures as printed and in order, on one ring.

Addresses become loopback addresses, ports become free ports, and files go into
a temporary directory. guide_hosts stands in for ssh and systemd.
"""

import base64
import contextlib
import os
import re
import signal
import ssl
import subprocess
import textwrap
import urllib.request

import pytest
import redis
from redis.sentinel import Sentinel

from harness import SERVER, TIMEOUT, TOP, run, wait_for
from test_docs import DOCS, Addresses, code_blocks, root, shell  # noqa: F401
from test_from_sentinel import start_group  # noqa: F401

HOSTS = "10.0.0.1", "10.0.0.2", "10.0.0.3"


def procedures():
    """Yield the heading and text of each sh block, in the index's order."""
    index = (DOCS / "index.md").read_text()
    for page in re.findall(r"^\d\. .*\((.*)\)", index, re.M):
        for section in (DOCS / page).read_text().split("\n## "):
            for block in re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S):
                yield section.split("\n")[0], block


def block_of(heading, index=0):
    return [block for title, block in procedures() if title == heading][index]


class Reader(Addresses):
    """Follows the guide on the admin host, and can skip no block."""

    def __init__(self, folder):
        super().__init__()
        self.root, self.home = folder, folder / "shop"
        self.remaining = list(procedures())
        self.kept = ""  # what earlier blocks left in the reader's shell
        (folder / "bin").mkdir()
        for name in ("ssh", "scp", "sudo", "systemctl", "chown"):
            (folder / "bin" / name).symlink_to(TOP / "tests/system/guide_hosts")
        self.env = {
            **os.environ, "GUIDE_ROOT": str(folder),
            "PATH": f"{folder}/bin:{SERVER.parent}:{os.environ['PATH']}"}

    def script(self, block):
        block = re.sub(r" /(root|backup)\b", rf" {self.root}/\1",
                       self.localize(block))
        block = block.replace("kula-ctl deploy", "kula-ctl --yes deploy")
        script = f"cd {self.root}\n{self.kept}{block}"
        self.kept += "".join(re.findall(
            r"^export KULA_RING.*?\n|^admin\(.*?^}\n", block, re.M | re.S))
        return script

    def next_script(self, heading):
        title, block = self.remaining.pop(0)
        assert title == heading
        return self.script(block)

    def follow(self, heading):
        return shell(self.next_script(heading), env=self.env)

    def look_up(self, heading, index=0):
        """Run a block out of order, as when another one refers to it."""
        return shell(self.script(block_of(heading, index)), env=self.env)

    def edit_ring(self, edit):
        text, begin, pem = (self.home / "ring").read_text().partition("-----")
        (self.home / "ring").write_text(edit(text) + begin + pem)

    def setting(self, name):
        return re.search(rf"^{name} (.*)", (self.home / "ring").read_text(),
                         re.M)[1]

    def passwords(self):
        return {user: self.password(user)
                for user in ("default", "app", "backup", "metrics")}

    def deploy(self):
        assert self.look_up("Change settings").count(": loaded\n") == 3

    @contextlib.contextmanager
    def following(self, heading):
        """Start a copy with --follow, and press Ctrl-C after the body."""
        script = self.next_script(heading).replace("\nkula", "\nexec kula")
        log = self.root / "follow.log"
        with log.open("w") as output, subprocess.Popen(
                ["bash", "-ec", script], env=self.env, stderr=output) as copy:
            try:
                wait_for(lambda: "To cut over" in log.read_text() or
                         copy.poll() is not None)
                yield
                copy.send_signal(signal.SIGINT)
                assert copy.wait(TIMEOUT) == 0, log.read_text()
            finally:
                copy.kill()

    def password(self, user):
        if user == "default":
            return self.setting("requirepass")
        return (self.home / f"{user}.password").read_text().strip()

    def client(self, host, user, password):
        """Return a client that checks the name in the host's certificate."""
        return redis.Redis(self.localize(host), self.port, username=user,
                           password=password, ssl=True, ssl_check_hostname=True,
                           ssl_ca_certs=self.home / "ca.crt")

    def accepts(self, user, password, host="10.0.0.2"):
        try:
            return self.client(host, user, password).ping()
        except redis.exceptions.NoPermissionError:
            return True
        except (redis.AuthenticationError, redis.ResponseError):
            return False


def install(reader, edit=str):
    reader.follow("Configure the ring")
    reader.edit_ring(lambda text: edit(reader.localize(text)))
    assert "\nHEALTHY: ring shop, 3" in reader.follow("Start the ring")
    reader.follow("Start the ring")


def check_logins(reader):
    assert not reader.accepts(None, None)
    login = base64.b64encode(f"metrics:{reader.password('metrics')}".encode())
    request = urllib.request.Request(
        reader.localize("https://10.0.0.1:8379/metrics"),
        headers={"Authorization": b"Basic " + login})
    context = ssl.create_default_context(cafile=reader.home / "ca.crt")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}),
        urllib.request.HTTPSHandler(context=context))
    with opener.open(request) as metrics:
        assert b"\nkula_available 1" in metrics.read()


def connect(reader, password=None):
    names = {"PASSWORD": password or reader.password("app")}
    example, = code_blocks("applications.md", "Connect", "python")
    exec(reader.localize(example), names)
    for command in ("FLUSHALL", "FLUSHDB", "CONFIG GET ring-secret"):
        with pytest.raises(redis.exceptions.NoPermissionError):
            names["cache"].execute_command(command)
    return names["cache"]


def move_from_sentinel(reader, group, cache):
    reader.aliases = {"10.0.0.9:26379": f"127.0.0.1:{group.sentinels[0].port}",
                      "10.0.0.9:6379": f"127.0.0.1:{group.master.port}",
                      **reader.aliases}
    group.master.call("SET", "greeting", "before")
    assert "sentinel-requirepass" in reader.follow("Check the source")
    with reader.following("Copy and cut over"):
        group.master.call("SET", "greeting", "hello")
    assert reader.follow("Copy and cut over").startswith("EQUAL")
    assert cache.get("greeting") == b"hello"
    with reader.following("Go back"):
        cache.set("order", "7")
    assert group.master.call("GET", "order") == b"7"


def change_the_nodes(reader):
    def greeting_at(host):
        client = reader.client(host, "app", reader.password("app"))
        return client.get("greeting")

    assert reader.follow("Check the ring").startswith("HEALTHY")
    assert "\nuser metrics on" in reader.follow("Send a command")
    assert reader.follow("Restart").count(": restarting\n") == 3
    reader.follow("Upgrade")
    assert "\nHEALTHY: ring shop, 6" in reader.follow("Add a node")
    assert greeting_at("10.0.0.4") == b"hello"
    assert "\nHEALTHY: ring shop, 3" in reader.follow("Remove a node")
    reader.follow("Remove a node")
    assert not list(reader.root.glob(reader.localize("10.0.0.4/etc/kula/*")))
    assert "\nHEALTHY: ring shop, 3" in reader.follow("Replace a host")
    assert greeting_at("10.0.0.3") == b"hello"

    # The third host is stolen. Later blocks get its successor's address.
    shell(reader.script("ssh 10.0.0.3 systemctl stop kula-server"),
          env=reader.env)
    wait_for(lambda: " is DOWN" in run(
        "sh", "-c", reader.script("kula-ctl status"), env=reader.env).stdout)
    assert "Finished" in reader.follow("Replace a host")
    assert greeting_at("10.0.0.7") == b"hello"
    reader.aliases["10.0.0.3"] = "10.0.0.7"
    reader.edit_ring(lambda text: text.replace("127.0.2.3:", "127.0.2.7:"))


def change_the_configuration(reader):
    admin = reader.client("10.0.0.2", None, reader.password("default"))
    with (reader.home / "ring").open("a") as ring:
        ring.write("slowlog-max-len 1000\n")
    reader.follow("Change settings")
    wait_for(lambda: "1000" in admin.config_get("slowlog-max-len").values())
    reader.follow("Add a user")
    assert reader.accepts("billing", reader.password("billing"))
    old = reader.password("app")
    reader.follow("Rotate a password")
    wait_for(lambda: reader.accepts("app", reader.password("app")))
    assert reader.accepts("app", old)
    reader.follow("Rotate a password")
    wait_for(lambda: not reader.accepts("app", old))
    stolen = reader.password("default")  # the replaced host's file has it
    reader.follow("Replace all secrets")
    reader.follow("Replace all secrets")
    assert not any(reader.accepts(None, stolen, host) for host in HOSTS)


@pytest.mark.full
def test_procedures_work_in_order(root, start_group, monkeypatch):  # noqa: F811
    group = start_group(password="of-the-sentinels")
    reader = Reader(root)
    install(reader)
    monkeypatch.chdir(reader.home)
    cache = connect(reader)
    move_from_sentinel(reader, group, cache)
    change_the_nodes(reader)
    reader.follow("Back up")
    wait_for(lambda: cache.set("greeting", "after the backup"))
    reader.follow("Restore")
    assert cache.mget("greeting", "order") == [b"hello", b"7"]
    change_the_configuration(reader)
    del reader.remaining[:2]  # the next test follows "Adopt a ring file"
    assert "PRIMARY" in reader.follow("Latency is up")
    assert reader.follow("Sloppy or strict") == "OK\n"
    assert reader.remaining == []

    cache = connect(reader)
    master, _ = cache.connection_pool.get_master_address()
    os.kill(int((root / master / "pid").read_text()), signal.SIGKILL)
    assert wait_for(lambda: cache.get("greeting")) == b"hello"


@pytest.mark.full
def test_a_ring_with_its_own_ca_adopts_a_ring_file(
        root, monkeypatch):  # noqa: F811
    reader, own = Reader(root), root / "root/ring"
    commands = (TOP / "tests/system/own_ca_ring.txt").read_text()
    made = shell(reader.script(commands), env=reader.env)
    assert made.startswith("HEALTHY: ring shop, 3")
    monkeypatch.chdir(own)
    cache = connect(reader, (own / "app.password").read_text().strip())
    cache.set("greeting", "hello")

    reader.look_up("Adopt a ring file")
    reader.look_up("Start the ring", 1)
    for host, zone in zip(HOSTS, "abc"):
        block = block_of("Adopt a ring file", 1).replace("10.0.0.1", host)
        assert "\nHEALTHY: ring shop, 3" in shell(
            reader.script(block.replace("zone-a", f"zone-{zone}")),
            env=reader.env)
        assert wait_for(lambda: cache.get("greeting")) == b"hello"
    check_logins(reader)

    old = reader.password("app")
    reader.look_up("Replace all secrets")
    assert wait_for(lambda: cache.get("greeting")) == b"hello"
    assert reader.accepts("app", old)
    reader.look_up("Replace all secrets", 1)
    wait_for(lambda: not reader.accepts("app", old))


def test_configuration_starts_a_secured_ring(root, monkeypatch):  # noqa: F811
    reader = Reader(root)
    install(reader)
    check_logins(reader)
    monkeypatch.chdir(reader.home)
    assert connect(reader).set("greeting", "hello")

    # A file with an error reaches no host.
    reader.edit_ring(lambda text: text + "slowlog-maxlen 5\n")
    for heading in "Change settings", "Restart":
        done = run("sh", "-c", reader.script(block_of(heading)), env=reader.env)
        assert done.returncode == 7
        assert done.stderr.count("slowlog-max-len") == 1
    assert ["slowlog-maxlen" in path.read_text()
            for path in root.glob("*/etc/kula/ring")] == [False] * 3


@pytest.mark.ci
def test_five_unedited_commands_on_hosts_of_their_own():
    if run("unshare", "--net", "--mount", "ip", "link", "add", "type",
           "veth").returncode != 0:
        pytest.skip("needs root and network namespaces")
    five = block_of("Configure the ring") + block_of("Start the ring")
    assert five.count("\n") == 5
    assert textwrap.indent(five, "    ") in (TOP / "README").read_text()
    done = run("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child",
               "--mount-proc", TOP / "tests/system/guide_network",
               SERVER.parent, five + """
        ssh root@10.0.0.2 kula-ctl safe-to-stop --wait
        ssh root@10.0.0.4 'kula-ctl join zone-a && cat /etc/kula/kula.conf &&
            stat -c "%n %u %a" /etc/kula/*' <shop/ring""")
    assert done.returncode == 0, done.stdout + done.stderr
    for expected in ("\nHEALTHY: ring shop, 3 nodes", "(10.0.0.2:6379)\n",
                     "\nannounce-address 10.0.0.4\nrack zone-a\n/etc/kula/",
                     "/ring 10001 600\n", "/kula.conf.old 10001 600\n"):
        assert expected in done.stdout
    assert "Warning" not in done.stdout


@pytest.mark.ci
def test_own_certificates_replace_those_of_the_ring_file(root):  # noqa: F811
    page = "reference/security.md", "Use your own CA"
    reader = Reader(root)
    install(reader)
    home = root / reader.localize("10.0.0.1/etc/kula")
    shell(reader.localize(*code_blocks(*page, "sh")), cwd=home)
    with (home / "kula.conf").open("a") as config:
        lines, = code_blocks(*page, "conf")
        config.write(lines.replace("/etc/kula", str(home)))
    shell(reader.script("ssh 10.0.0.1 systemctl reload kula-server"),
          env=reader.env)
    ready = reader.script("kula-ctl -h 10.0.0.1 ready --wait --cacert ")
    assert shell(f"{ready}{home}/ca.crt", env=reader.env) == "READY\n"


@pytest.mark.full
def test_variant_serves_unchanged_clients(root):  # noqa: F811
    """The changes that from-redis.md gives for clients without TLS."""
    reader = Reader(root)
    install(reader, lambda text: text.replace("port 0\ntls-port", "port"))
    sentinel = Sentinel([reader.localize("10.0.0.2:26379").split(":")])
    login = {"password": reader.password("default")}
    assert sentinel.master_for("shop", **login).set("greeting", "hello")
    assert sentinel.slave_for("shop", **login).get("greeting") == b"hello"


def test_troubleshooting_quotes_real_messages_and_every_alert():
    page = (DOCS / "troubleshooting.md").read_text()
    quoted = set(re.findall("`(.*?)`", " ".join(
        re.findall(r"^\|(.*?)\|", page, re.M))))
    alerts = set(re.findall(r"alert: (\w+)", (
        TOP / "utils/monitoring/alerts.yml").read_text()))
    assert alerts and alerts <= quoted
    source = re.sub(r'"\s+"', "", "".join(
        path.read_text() for path in (TOP / "src").rglob("*.[ch]")))
    assert [text for text in quoted - alerts if text not in source] == []
