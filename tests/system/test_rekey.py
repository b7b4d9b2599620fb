"""The runbook's rekey of a running ring, and its steps in the wrong order."""

import contextlib
import shutil
import socket
import ssl
import threading
import time

import pytest
import redis
from redis.sentinel import Sentinel

from harness import CTL, TIMEOUT, run, wait_for
from test_docs import root, shell  # noqa: F401
from test_guide import HOSTS, Reader, install
from test_ring_setup import contents


class Load(threading.Thread):
    """Writes on one lasting connection, and on a new one for each request."""

    def __init__(self, reader, ca, password, user="app"):
        super().__init__()
        options = {"ssl": True, "ssl_ca_certs": ca, "ssl_check_hostname": True,
                   "socket_timeout": TIMEOUT}
        self.sentinel = Sentinel(
            [reader.localize(f"{host}:26379").split(":") for host in HOSTS],
            sentinel_kwargs=options, username=user, password=password,
            **options)
        self.count, self.errors, self.is_wanted = 0, [], True

    def run(self):
        lasting, fresh = (self.sentinel.master_for("shop") for _ in range(2))
        while self.is_wanted:
            for client in lasting, fresh:
                self.request(client)
            for client in fresh, *self.sentinel.sentinels:
                client.connection_pool.disconnect()
            time.sleep(0.02)

    def request(self, client):
        began = time.time()
        try:
            client.set(self.name, self.count)
            assert int(client.get(self.name)) == self.count
            self.count += 1
        except Exception as error:
            host = (client.connection_pool.master_address or [None])[0]
            self.errors.append((host, began, time.time(), error))

    def advance(self):
        goal = self.count + 20
        wait_for(lambda: self.count >= goal, f"requests; {self.errors[-1:]}")

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_wanted = False
        self.join()


def is_at_a_restart(reader, host, began, ended, error):
    times = (reader.root / str(host) / "restarts").read_text().split()
    return isinstance(error, redis.ConnectionError) and \
        not isinstance(error, redis.AuthenticationError) and \
        began <= float(times[1]) and float(times[0]) <= ended


def complaint_of_outsider(reader, host, ring):
    """Start a node with this ring file. Return its log once a seed refuses."""
    def systemctl(action):
        run("ssh", host, f"systemctl {action} --now kula-server",
            env=reader.env, check=True)

    host = reader.localize(host)
    log = reader.root / host / "log"
    run("ssh", host, "kula-ctl join zone-a", input=ring, env=reader.env,
        check=True)
    systemctl("enable")
    wait_for(lambda: any(words in log.read_text()
                         for words in ("TLS fails", "another secret")))
    systemctl("disable")
    return log.read_text()


def check_that_nothing_old_works(reader, stolen, passwords):
    for host in HOSTS:
        for user, password in passwords.items():
            wait_for(lambda: not reader.accepts(user, password, host))
            assert reader.accepts(user, reader.password(user), host)
        with pytest.raises(ssl.SSLCertVerificationError), \
                socket.create_connection((reader.localize(host), reader.port)) \
                as link:
            ssl.create_default_context(cafile=stolen / "ca.crt").wrap_socket(
                link, server_hostname=reader.localize(host))

    # Each outsider has one half of the new file, so only the old half can fail.
    old, new = ((folder / "ring").read_text().partition("-----BEGIN")
                for folder in (stolen, reader.home))
    secret = reader.setting("ring-secret")
    old_secret = old[0].split("\nring-secret ")[1].split()[0]
    assert "another secret" in complaint_of_outsider(
        reader, "10.0.0.4", "".join(new).replace(secret, old_secret))
    # It trusts the new CA, so that it is the ring which refuses.
    assert "another secret" not in complaint_of_outsider(
        reader, "10.0.0.5",
        f"{new[0]}tls-ca-cert-file {reader.home}/ca.crt\n{old[1]}{old[2]}")
    assert run(CTL, "--ring", stolen / "ring",
               "status").returncode == 3
    assert reader.look_up("Check the ring").startswith("HEALTHY: ring shop, 3")


@pytest.mark.full
def test_only_restarts_interrupt_and_nothing_old_works(
        root, monkeypatch):  # noqa: F811
    # redis-py would parse all the system's CAs for each connection.
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")
    reader = Reader(root)
    install(reader)
    stolen = shutil.copytree(reader.home, root / "stolen")
    passwords = reader.passwords()
    with contextlib.ExitStack() as later:
        with Load(reader, stolen / "ca.crt", passwords["app"]) as old:
            old.advance()
            shell(reader.script("kula-ctl rekey shop"), env=reader.env)
            reader.deploy()
            old.advance()
            assert old.errors == []
            reader.look_up("Restart")
            shutil.copy(reader.home / "ca.crt", root / "new.crt")
            new = later.enter_context(
                Load(reader, root / "new.crt", reader.password("app")))
            new.advance()
            old.advance()
        reader.look_up("Replace all secrets", 1)
        new.advance()
    print(f"{old.count + new.count} requests, {old.errors + new.errors}")
    assert new.errors == []
    assert [each for each in old.errors
            if not is_at_a_restart(reader, *each)] == []
    check_that_nothing_old_works(reader, stolen, passwords)


@pytest.mark.full
@pytest.mark.parametrize("user", ["", "default", "app"])
def test_finish_refuses_until_all_nodes_have_the_file(
        root, user):  # noqa: F811
    def ctl(line, code=0):
        done = run(CTL, *line.split(), cwd=reader.home.parent, env=reader.env)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def at(host, command):
        run("ssh", reader.localize(host), command, env=reader.env, check=True,
            input=(reader.home / "ring").read_text())

    def refusal():
        before = contents(reader.home)
        said = ctl("rekey shop --finish", 8)
        assert "nothing was changed" in said and "add --force" in said
        assert contents(reader.home) == before
        return said

    reader = Reader(root)
    install(reader)
    ctl(f"rekey shop {user}")
    refusal()
    ctl("--ring shop/ring.old status --wait")
    for host in HOSTS[:2]:
        at(host, "kula-ctl join && systemctl reload kula-server")
    if user != "app":  # a user's password spreads from any node
        assert f"({reader.localize(HOSTS[2])}:" in refusal()
    reader.deploy()
    said = ctl("rekey shop --finish")
    assert "Dropped" in said and ("deploy --restart" in said) == (not user)
    assert "nothing old" in ctl("rekey shop --finish")

    # The finished file is not deployed, and a host is down for the next rekey.
    at(HOSTS[2], "systemctl stop kula-server")
    ctl(f"rekey shop {user}")
    for host in HOSTS[:2]:
        at(host, "kula-ctl join && systemctl reload kula-server")
    assert f"({reader.localize(HOSTS[2])}:" in refusal()
    assert "Dropped" in ctl("rekey shop --finish --force")
    for host in HOSTS[:2]:
        at(host, "kula-ctl join && systemctl reload kula-server")
    at(HOSTS[2], "kula-ctl join --force && systemctl restart kula-server")
    assert "HEALTHY: ring shop, 3" in ctl("--ring shop/ring status --wait")
