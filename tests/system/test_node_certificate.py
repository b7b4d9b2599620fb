"""The server's side of a ring file: its directives, and the certificates that
nodes sign with its CA."""

import json
import os
import re
import signal
import socket
import ssl
import time

import pytest

from fake_clock import FakeClock
from harness import CTL, SERVER, TIMEOUT, free_port, run, wait_for
from test_discovery import Hosts

DAY = 24 * 3600
NAME = "cache.shop.test"
NO_CHECK_TIME = 0x200000  # of OpenSSL's verification flags


class RingFile:
    """A file from `kula-ctl init`, without its ports."""

    def __init__(self, folder):
        self.folder = folder / "shop"
        self.path, self.ca = self.folder / "ring", self.folder / "ca.crt"
        self.ctl("init", "shop", "127.0.0.1", "--name", NAME, "--cache")
        self.edit(r"\S+-(port|bind) .*\n", "")

    def ctl(self, *arguments):
        result = run(CTL, *arguments, cwd=self.folder.parent)
        assert result.returncode == 0, result.stdout + result.stderr

    def edit(self, pattern, replacement):
        text, count = re.subn("(?m)^" + pattern, replacement,
                              self.path.read_text())
        assert count > 0, pattern
        self.path.write_text(text)

    def value(self, name):
        return re.search(f"(?m)^{name} (.*)", self.path.read_text())[1]

    def log_in(self, node):
        password = self.value("requirepass")
        node.client_options = {"ssl": True, "ssl_cert_reqs": "none",
                               "password": password}
        node.ctl_options = ["--tls", "--cacert", self.ca, "-a", password]
        return node

    def equip(self, node):
        node.options[:0] = ["--ring-file", self.path, "--tls-port", node.port,
                            "--ring-seeds", ""]
        return self.log_in(node)

    def check(self, text):
        path = self.folder / "other"
        path.write_bytes(text.encode())
        return run(SERVER, "--ring-file", path, "--tls-port", free_port(),
                   "--check-config")


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)  # redis-py would read all
    return RingFile(tmp_path)


def certificate(port, ca, name="127.0.0.1", flags=0):
    context = ssl.create_default_context(cafile=ca)
    context.verify_flags |= ssl.VERIFY_X509_STRICT | flags
    with context.wrap_socket(
            socket.create_connection(("127.0.0.1", port), TIMEOUT),
            server_hostname=name) as connection:
        return connection.getpeercert()


def names(node, ca):
    return {name for _, name in certificate(node.port, ca)["subjectAltName"]}


def reload(node):
    """A changed TLS directive loads the certificates too, but earlier."""
    before = len(node.log())
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: re.search(
        "(?s)(configuration reloaded|reload failed).*TLS certificates loaded",
        node.log()[before:]))


def warnings(node):
    status = json.loads(node.ctl("status", "--json").stdout)
    return json.dumps(status["findings"])


def test_a_certificate_has_the_permitted_names(file, make_node):
    file.edit("tls-names .*",
              f"tls-names {NAME} *.{NAME} bank.example 10.9.8.7")
    node = make_node("--client-announce-address", "10.1.1.1")
    file.equip(node).start()
    assert names(node, file.ca) == {
        "127.0.0.1", "0:0:0:0:0:0:0:1", "localhost", "10.1.1.1", NAME,
        f"*.{NAME}", "10.9.8.7"}
    certificate(node.port, file.ca, f"a.{NAME}")
    wait_for(lambda: "omits bank.example, which a CA" in warnings(node))

    node.call("CONFIG", "SET", "tls-names", f"{NAME} a,b")
    assert "10.9.8.7" not in names(node, file.ca)
    wait_for(lambda: "omits a,b, which is not a host name" in warnings(node))
    node.call("CONFIG", "SET", "tls-names", NAME)
    wait_for(lambda: "omits" not in warnings(node))


def test_a_certificate_has_the_seeds_names(file, make_node):
    node = file.equip(make_node())
    hosts = Hosts(node, NAME).publish(["127.0.0.1"])
    node.options += ["--ring-seeds", f"{NAME}:{node.bus_port}",
                     "--tls-names", ""]
    assert NAME in names(node.start(env=hosts.env), file.ca)


def test_a_core_dump_would_not_have_the_cas_key(file, make_node):
    node = file.equip(make_node()).start()
    with open(f"/proc/{node.process.pid}/coredump_filter") as kinds:
        assert int(kinds.read(), 16) == 0


def test_a_certificate_has_the_address_that_the_node_chose(file, make_node):
    node = make_node("--bus-bind", "127.0.0.7", "--bind", "127.0.0.1",
                     "127.0.0.7")
    assert "127.0.0.7" in names(file.equip(node).start(), file.ca)


def test_a_reload_takes_the_new_ca_unless_it_is_damaged(file, make_node):
    node = file.equip(make_node()).start()
    old, new_name = file.folder / "ca.crt.old", "cache.other.test"
    file.edit("tls-names .*", f"tls-names {NAME} {new_name}")
    file.ctl("rekey", "shop")
    reload(node)
    # Clients of the old CA would refuse a certificate with the new name.
    for ca in file.ca, old:
        assert new_name not in names(node, ca)

    file.ctl("rekey", "shop", "--finish", "--force")
    whole = file.path.read_text()
    file.path.write_text(whole[:-100])
    reload(node)
    assert "cut short" in node.log() and new_name not in names(node, file.ca)
    file.path.write_text(whole)
    reload(node)
    assert new_name in names(node, file.ca)


def test_given_files_replace_signing_and_add_trust(file, make_node, authority):
    node = file.equip(make_node("--tls-auth-clients", "yes",
                                "--tls-ca-cert-file", authority.cert))
    node.client_options.update(ssl_certfile=authority.user.cert,
                               ssl_keyfile=authority.user.key)
    assert node.start().call("PING")
    node.call("CONFIG", "SET", "tls-cluster", "no", "tls-auth-clients", "no",
              "tls-cert-file", str(authority.user.cert),
              "tls-key-file", str(authority.user.key))
    with pytest.raises(ssl.SSLCertVerificationError):
        certificate(node.port, file.ca)


def test_rewrite_copies_nothing_from_the_ring_file(file, make_node, tmp_path):
    node, conf = file.log_in(make_node()), tmp_path / "kula.conf"
    own = (f"ring-file {file.path}\ntls-port {node.port}\ndir {node.dir}\n"
           'ring-seeds ""\n')
    conf.write_text(own + "auth-fallback-user backup\n")
    node.command_line = lambda: [SERVER, conf]
    node.start()
    assert node.client().config_get("auth-fallback-user") == {
        "auth-fallback-user": "backup"}

    # These edits are in force, or await a restart.
    file.edit("# maxmemory .*", "maxmemory-policy allkeys-lfu")
    file.edit("admin-tls .*\n", "")
    file.edit("requirepass .*", "requirepass reloaded")
    reload(node)
    client = file.log_in(node).client()
    client.config_set("auth-fallback-user", "app")
    client.config_set("requirepass", "by-command")
    client.config_rewrite()
    assert conf.read_text() == own

    client.config_set("maxmemory-policy", "noeviction")
    client.config_rewrite()
    assert conf.read_text().endswith("\nmaxmemory-policy noeviction\n")


@pytest.mark.sanitize
def test_editors_files_work_and_damaged_ones_show_no_secret(file):
    text = file.path.read_text()
    password, secret = file.value("requirepass"), file.value("ring-secret")
    key = re.search(r"PRIVATE KEY-----\n(.*?)\n-", text, re.S)[1].split()
    for variant in (text.replace("\n", "\r\n"), "\ufeff" + text, text.rstrip(),
                    text.replace("\n", " \t\n")):
        assert file.check(variant).returncode == 0
    results = [file.check(damaged) for damaged in (
        "", text[:text.index(key[-1])], text[text.index("requirepass"):],
        text.replace("-----BEGIN PRIVATE KEY-----\n", ""),
        text.replace(key[1] + "\n", ""), text + key[1],
        text.replace(password, password[:9] + "\n" + password[9:]),
        text.replace("\nrequirepass ", "\nmaxmemory "),
        text.replace("\nring-secret ", "\nring-seeds "))]
    results.append(run(SERVER, file.path, "--check-config"))
    assert "load it with ring-file" in results[-1].stdout + results[-1].stderr
    for result in results:
        said = result.stdout + result.stderr
        assert result.returncode == 2, said
        assert not any(word in said for word in (password[9:], secret, *key))


@pytest.mark.ci
def test_status_warns_of_users_and_seeds_that_left_the_file(
        file, make_ring, tmp_path):
    ring = make_ring(2)
    ring.add(1)[0].options += ["--ring-seeds", "", "--ring-seeds",
                               *ring.seeds[:2]]
    for node in ring:
        file.equip(node)
    first, second, third = ring.start()
    backup = tmp_path / "backup.rdb"
    assert first.ctl("backup", backup).returncode == 0
    assert warnings(third) == "[]"

    file.ctl("rekey", "shop", "app")
    for node in ring:
        reload(node)
    result = first.ctl("restore", backup, "--replace-users")
    assert result.returncode == 0, result.stdout + result.stderr
    wait_for(lambda: "ring file defines them: app." in warnings(third))
    file.ctl("rekey", "shop", "--finish", "--force")
    for node in ring:
        reload(node)
    wait_for(lambda: "defines them" not in warnings(third))

    assert first.ctl("leave", second.id(), "--yes", "--force",
                     "--wait").returncode == 0
    wait_for(lambda: "Only one member is in ring-seeds" in warnings(third))


@pytest.mark.ci
def test_stale_dns_does_not_make_a_services_seed_outdated(file, make_ring):
    ring = make_ring(2)
    hosts = Hosts(ring[0], NAME)
    seeds = [f"{NAME}:{node.bus_port}" for node in ring]
    for index, node in enumerate(ring):
        file.equip(node).options += ["--ring-seeds", "", "--ring-seeds", *seeds,
                                     "--announce-address", f"p{index}.{NAME}"]
    for address in "127.0.0.1", "127.0.0.9":
        hosts.path.write_text(f"{address} {NAME}\n127.0.0.1 p0.{NAME}\n"
                              f"127.0.0.1 p1.{NAME}\n")
        for node in ring:
            node.start(wait=False, env=hosts.env)
        status = run(CTL, "-p", ring[0].port, *ring[0].ctl_options, "status",
                     "--nodes", 2, f"--wait={TIMEOUT}", env=hosts.env)
        assert status.returncode == 0, status.stdout + status.stderr
        # This finding shows that the node has looked for mistakes again.
        ring[0].here("CONFIG", "SET", "tls-names", f"{NAME} a,{address}")
        wait_for(lambda: f"omits a,{address}" in ring[0].log())
        assert "is in ring-seeds" not in ring[0].log()
        for node in ring:
            node.stop()


@pytest.mark.parametrize("step", [
    pytest.param(50, marks=pytest.mark.ci),
    pytest.param(1, marks=pytest.mark.release)])
def test_certificates_stay_valid_for_400_days(file, make_ring, tmp_path, step):
    clock, ring = FakeClock(tmp_path), make_ring(2)
    for node in ring:
        file.equip(node).start(wait=False, env=clock.env)
    ring.wait_healthy()
    file.path.unlink()  # a renewal needs no file
    clients = [node.client() for node in ring]
    ids = [client.client_id() for client in clients]

    def links():
        return {line for node in ring for line in
                run("ss", "-Htn", "state", "established", "dport", "=",
                    node.bus_port, check=True).stdout.split() if ":" in line}

    def days_left(node, day):
        own = certificate(node.port, file.ca, flags=NO_CHECK_TIME)
        start, end = (ssl.cert_time_to_seconds(own[field]) - time.time()
                      for field in ("notBefore", "notAfter"))
        return end / DAY - day if start / DAY <= day else -1

    def wait_for_renewal(day):
        for node in ring:
            wait_for(lambda: 89.5 < days_left(node, day) < 90.5)

    before = links()
    assert before
    for day in range(step, 401, step):
        assert all(days_left(node, day) > 30 for node in ring)
        clock.set(day * DAY + day)
        wait_for_renewal(day)
        assert clients[day % 2].incr("days", step) == day
    for day in 1000, 5:  # jumps past the end, and before the start
        clock.set(day * DAY)
        wait_for_renewal(day)
    assert [client.client_id() for client in clients] == ids
    assert links() >= before
    assert {client.info("tls")["tls_failures"]
            for client in clients} == {0}


def test_a_node_whose_clock_is_ahead_is_trusted(file, make_node, tmp_path):
    clock, node = FakeClock(tmp_path), make_node()
    clock.set(30 * DAY)
    file.equip(node).start(env=clock.env)
    end = ssl.cert_time_to_seconds(certificate(node.port, file.ca)["notAfter"])
    assert end > time.time() + 119 * DAY


NODE = """
const [ca, port, servername] = process.argv.slice(1);
const socket = require("tls").connect({
    host: "127.0.0.1", port: Number(port), ca: require("fs").readFileSync(ca),
    servername: require("net").isIP(servername) ? undefined : servername,
}, () => socket.end());
"""
JAVA = """
import java.io.FileInputStream;
import java.net.Socket;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.*;

public class Visit {
    public static void main(String[] args) throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509")
            .generateCertificate(new FileInputStream(args[0])));
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        int port = Integer.parseInt(args[1]);
        SSLSocket socket = (SSLSocket) context.getSocketFactory().createSocket(
            new Socket("127.0.0.1", port), args[2], port, true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        socket.setSSLParameters(parameters);
        socket.startHandshake();
    }
}
"""


def python_accepts(ca, port, name):
    try:
        return bool(certificate(port, ca, name))
    except ssl.SSLCertVerificationError:
        return False


def node_accepts(ca, port, name):
    return run("node", "-e", NODE, ca, port, name).returncode == 0


def java_accepts(ca, port, name):
    if not (ca.parent / "Visit.class").exists():
        (ca.parent / "Visit.java").write_text(JAVA)
        run("javac", ca.parent / "Visit.java", check=True)
    return run("java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-cp",
               ca.parent, "Visit", ca, port, name).returncode == 0


def curl_accepts(ca, port, name):
    return run("curl", "-sS", "--noproxy", "*", "--cacert", ca, "--resolve",
               f"{name}:{port}:127.0.0.1",
               f"https://{name}:{port}/readyz").returncode == 0


def chromium_accepts(ca, port, name):
    home = ca.parent / f"home-{ca.name}-{hash(ca.read_text())}"
    if not home.exists():
        (home / ".pki/nssdb").mkdir(parents=True)
        certutil = "certutil", "-d", f"sql:{home}/.pki/nssdb"
        run(*certutil, "-N", "--empty-password", check=True)
        run(*certutil, "-A", "-n", "ring", "-t", "C,,", "-i", ca, check=True)
    page = run("chromium", "--headless", "--disable-gpu", "--no-first-run",
               "--disable-background-networking", "--disable-component-update",
               "--no-proxy-server", *["--no-sandbox"] * (os.geteuid() == 0),
               "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, "
               "EXCLUDE 127.0.0.1", "--dump-dom",
               f"https://{name}:{port}/readyz",
               env={**os.environ, "HOME": str(home)}).stdout
    return "<pre" in page and "ERR_" not in page


@pytest.mark.parametrize("accepts", [
    python_accepts, pytest.param(node_accepts, marks=pytest.mark.full),
    pytest.param(curl_accepts, marks=pytest.mark.full),
    pytest.param(java_accepts, marks=pytest.mark.release),
    pytest.param(chromium_accepts, marks=pytest.mark.release)])
def test_clients_accept_the_certificates(file, make_node, accepts):
    port, old = free_port(), file.folder / "first.crt"
    node = file.equip(make_node("--admin-port", port)).start()
    old.write_text(file.ca.read_text())

    def accepts_both(ca):
        return accepts(ca, port, "127.0.0.1") and accepts(ca, port, NAME)

    assert accepts_both(old) and not accepts(old, port, "another.test")
    file.ctl("rekey", "shop")
    reload(node)
    assert accepts_both(old) and accepts_both(file.ca)
    file.ctl("rekey", "shop", "--finish", "--force")
    reload(node)
    assert accepts(file.ca, port, NAME) and not accepts(old, port, NAME)
