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
import urllib.request

import pytest
import redis
from redis.sentinel import Sentinel

from harness import SERVER, TIMEOUT, TOP, run, wait_for
from test_docs import DOCS, Addresses, code_blocks, root, shell  # noqa: F401
from test_from_sentinel import start_group  # noqa: F401


def procedures():
    """Yield the heading and text of each sh block, in the index's order."""
    index = (DOCS / "index.md").read_text()
    for page in re.findall(r"^\d\. .*\((.*)\)", index, re.M):
        for section in (DOCS / page).read_text().split("\n## "):
            for block in re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S):
                yield section.split("\n")[0], block


class Reader(Addresses):
    """Follows the guide on the admin host, and can skip no block."""

    def __init__(self, folder):
        super().__init__()
        self.root, self.home = folder, folder / "root/ring"
        self.remaining = list(procedures())
        (folder / "bin").mkdir()
        for name in ("ssh", "scp", "systemctl", "chown"):
            (folder / "bin" / name).symlink_to(TOP / "tests/system/guide_hosts")
        self.env = {
            **os.environ, "GUIDE_ROOT": str(folder),
            "PATH": f"{folder}/bin:{SERVER.parent}:{os.environ['PATH']}"}

    def next_script(self, heading):
        title, block = self.remaining.pop(0)
        assert title == heading
        block = re.sub(r" /(root|backup)\b", rf" {self.root}/\1",
                       self.localize(block))
        # Each block gets a new shell, so repeat what earlier ones left in it.
        if (self.home / "env").exists():
            return f". {self.home}/env\n{block}"
        return f"cd {self.home if self.home.exists() else self.root}\n{block}"

    def follow(self, heading):
        return shell(self.next_script(heading), env=self.env)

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
        return (self.home / f"{user}.password").read_text().strip()

    def client(self, host, user, password):
        """Return a client that checks the name in the host's certificate."""
        return redis.Redis(self.localize(host), self.port, username=user,
                           password=password, ssl=True, ssl_check_hostname=True,
                           ssl_ca_certs=self.home / "kula/ca.crt")

    def accepts(self, user, password):
        try:
            return self.client("10.0.0.2", user, password).ping()
        except (redis.AuthenticationError, redis.ResponseError):
            return False


def install(reader):
    reader.follow("Configure the ring")
    reader.follow("Configure the ring")
    assert "\nHEALTHY: ring shop, 3" in reader.follow("Start the ring")
    assert not reader.accepts(None, None)
    login = base64.b64encode(f"metrics:{reader.password('metrics')}".encode())
    request = urllib.request.Request(
        reader.localize("https://10.0.0.1:8379/metrics"),
        headers={"Authorization": b"Basic " + login})
    context = ssl.create_default_context(cafile=reader.home / "kula/ca.crt")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}),
        urllib.request.HTTPSHandler(context=context))
    with opener.open(request) as metrics:
        assert b"\nkula_available 1" in metrics.read()


def connect(reader):
    names = {"PASSWORD": reader.password("app")}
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
    assert len(re.findall("^HEALTHY", reader.follow("Restart"), re.M)) == 3
    reader.follow("Upgrade")
    assert "\nHEALTHY: ring shop, 6" in reader.follow("Add a node")
    assert greeting_at("10.0.0.4") == b"hello"
    assert "\nHEALTHY: ring shop, 3" in reader.follow("Remove a node")
    assert "\nHEALTHY: ring shop, 3" in reader.follow("Replace a host")
    assert greeting_at("10.0.0.3") == b"hello"


def change_the_configuration(reader):
    admin = reader.client("10.0.0.2", None, reader.password("admin"))
    address = reader.localize("10.0.0.2"), reader.port
    certificate = ssl.get_server_certificate(address)
    reader.follow("Change settings and certificates")
    wait_for(lambda: "1000" in admin.config_get("slowlog-max-len").values())
    wait_for(lambda: ssl.get_server_certificate(address) != certificate)
    old = reader.password("app")
    reader.follow("Rotate a password")
    wait_for(lambda: reader.accepts("app", reader.password("app")))
    assert reader.accepts("app", old)
    reader.follow("Rotate a password")
    wait_for(lambda: not reader.accepts("app", old))
    old = reader.password("admin")
    reader.follow("Rotate a password")
    for host in ("10.0.0.1", "10.0.0.2", "10.0.0.3"):
        wait_for(reader.client(host, None, reader.password("admin")).ping)
    assert not reader.accepts(None, old)
    reader.follow("Rotate the ring secret")
    reader.remaining.insert(0, ("Restart", dict(procedures())["Restart"]))
    assert len(re.findall("^HEALTHY", reader.follow("Restart"), re.M)) == 3


@pytest.mark.full
def test_procedures_work_in_order(root, start_group, monkeypatch):  # noqa: F811
    group = start_group(password="of-the-sentinels")
    reader = Reader(root)
    install(reader)
    monkeypatch.chdir(reader.home / "kula")
    cache = connect(reader)
    move_from_sentinel(reader, group, cache)
    change_the_nodes(reader)
    reader.follow("Back up")
    wait_for(lambda: cache.set("greeting", "after the backup"))
    reader.follow("Restore")
    assert cache.mget("greeting", "order") == [b"hello", b"7"]
    change_the_configuration(reader)
    assert "PRIMARY" in reader.follow("Latency is up")
    assert reader.follow("Sloppy or strict") == "OK\n"
    assert reader.remaining == []

    cache = connect(reader)
    master, _ = cache.connection_pool.get_master_address()
    os.kill(int((root / master / "pid").read_text()), signal.SIGKILL)
    assert wait_for(lambda: cache.get("greeting")) == b"hello"


def test_configuration_starts_a_secured_ring(root, monkeypatch):  # noqa: F811
    reader = Reader(root)
    install(reader)
    monkeypatch.chdir(reader.home / "kula")
    assert connect(reader).set("greeting", "hello")

    with (reader.home / "kula/kula.conf").open("a") as config:
        config.write("slowlog-maxlen 5\n")
    deployed = run("sh", "deploy", cwd=reader.home, env=reader.env)
    assert deployed.returncode == 1 and "slowlog-maxlen" in deployed.stderr
    assert ["slowlog-maxlen" in path.read_text()
            for path in root.glob("*/etc/kula/kula.conf")] == [False] * 3


def test_deploy_reports_a_failed_reload(root):  # noqa: F811
    reader = Reader(root)
    reader.follow("Configure the ring")
    reader.follow("Configure the ring")
    (reader.home / "hosts").write_text("localhost zone-a\n")
    (reader.home / "systemctl").symlink_to("/bin/false")
    done = run("sh", "-c", "PATH=$PWD:$PATH sh deploy", cwd=reader.home,
               env=reader.env)
    assert done.returncode == 1 and "Failed: localhost" in done.stdout
    assert (root / "localhost/etc/kula/kula.conf").exists()


def test_deploy_takes_names_and_an_untidy_list(root):  # noqa: F811
    reader = Reader(root)
    reader.follow("Configure the ring")
    reader.follow("Configure the ring")
    (reader.home / "hosts").write_text(
        "# The ring\r\n127.0.2.1 zone-a\r\n\r\nlocalhost\tzone-b")
    assert shell(". ./env; sh deploy; echo $HOSTS", cwd=reader.home,
                 env=reader.env).endswith("\n127.0.2.1 localhost\n")
    folder = root / "localhost/etc/kula"
    assert (folder / "host.conf").read_text().endswith("rack zone-b\n")
    assert "DNS:localhost" in shell("openssl x509 -in node.crt -text",
                                    cwd=folder)


@pytest.mark.full
def test_variant_serves_unchanged_clients(root):  # noqa: F811
    """The changes that from-redis.md gives for clients without TLS."""
    reader = Reader(root)
    reader.remaining = [
        (heading, block.replace("port 0\ntls-port", "port")
         .replace("rediss:", "redis:")) for heading, block in reader.remaining]
    reader.follow("Configure the ring")
    reader.follow("Configure the ring")
    assert "\nHEALTHY" in reader.follow("Start the ring")
    sentinel = Sentinel([reader.localize("10.0.0.2:26379").split(":")])
    login = {"password": reader.password("admin")}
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
        path.read_text() for path in (TOP / "src").rglob("*.c")))
    assert [text for text in quoted - alerts if text not in source] == []
