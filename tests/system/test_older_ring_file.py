"""A ring file that is older than the ring's, or that not all nodes have."""

import json

import pytest

from harness import CTL, run, wait_for
from test_docs import root  # noqa: F401
from test_guide import HOSTS, Reader, install


class Operator(Reader):
    """Copies files into place without `join`, as Ansible or a Secret does."""

    def ctl(self, *words):
        done = run(CTL, *words, cwd=self.root, env=self.env)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def text(self):
        return (self.home / "ring").read_text()

    def copy(self, text, host, verb="reload"):
        run("ssh", self.localize(host),
            f"cat >/etc/kula/ring; systemctl {verb} kula-server", input=text,
            env=self.env, check=True)

    def rotate(self, user):
        for words in [user], ["--finish"]:
            self.ctl("rekey", "shop", *words)
            self.deploy()

    def findings(self, ring="shop/ring"):
        """Return the hosts that each finding of a healthy ring concerns."""
        status = json.loads(
            self.ctl("--ring", ring, "status", "--wait", "--json"))
        hosts = {node["number"]: host
                 for node in status["nodes"] for host in HOSTS
                 if node["address"].startswith(self.localize(host) + ":")}
        return {each["code"]: sorted(hosts[number] for number in each["nodes"])
                for each in status["findings"]}

    def logins(self, passwords):
        return [self.accepts(user, password, host) for host in HOSTS
                for user, password in passwords.items()]


@pytest.fixture
def operator(root, monkeypatch):  # noqa: F811
    # redis-py would parse all the system's CAs for each connection.
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")
    operator = Operator(root)
    install(operator)
    return operator


@pytest.mark.full
def test_it_brings_back_no_login_unless_its_serial_is_raised(operator):
    def passwords():
        return {user: operator.password(user) for user in ("default", "app")}

    older, revoked = operator.text(), passwords()
    for user in revoked:
        operator.rotate(user)
    operator.ctl("adduser", "shop", "billing")
    operator.deploy()
    current = {**passwords(), "billing": operator.password("billing")}
    host = HOSTS[0]
    for verb, code in [("reload", "reload-failed"),
                       ("restart", "ring-file-outdated"),
                       ("restart", "ring-file-outdated")]:
        operator.copy(older, host, verb)
        wait_for(lambda: operator.findings().get(code) == [host])
        assert all(operator.logins(current))
        assert not any(operator.logins(revoked))
    assert operator.findings()["ring-files-differ"] == [host]

    advice = operator.ctl("--ring", "shop/ring", "status")
    line = advice.split("give this one the line '")[1].split("'")[0]
    (operator.home / "ring").write_text(f"{line}\n{older}")
    operator.deploy()
    wait_for(lambda: all(operator.logins(revoked)))
    wait_for(lambda: not any(operator.logins(current)))
    wait_for(lambda: operator.findings() == {})


@pytest.mark.ci
def test_the_status_names_the_nodes_whose_file_differs(operator):
    def differ(*hosts):
        return {"ring-files-differ": list(hosts)}

    operator.copy("# A comment.\r\n" + operator.text().replace("\n", "\r\n"),
                  HOSTS[2], "restart")
    assert operator.findings() == {}
    operator.ctl("rekey", "shop", "app")
    assert operator.findings() == differ(*HOSTS)
    for host in HOSTS[:2]:
        operator.copy(operator.text(), host)
    password = operator.password("app")
    wait_for(lambda: operator.accepts("app", password, HOSTS[2]))
    wait_for(lambda: operator.findings() == differ(HOSTS[2]))
    assert operator.findings("shop/ring.old") == differ(*HOSTS[:2])
    piped = run(CTL, "--ring", "-", "status", cwd=operator.root,
                env=operator.env, input=operator.text())
    assert "from the one on standard input." in piped.stdout

    # Without a ring file to compare with, the majority decides.
    said = operator.ctl(
        "-h", operator.localize(HOSTS[2]), "-p", str(operator.port), "--tls",
        "--cacert", "shop/ca.crt", "-a", operator.password("default"), "status")
    warning, = (line for line in said.splitlines() if "Warning" in line)
    assert f"({operator.localize(HOSTS[2])}:" in warning
    assert "has loaded a ring file that differs from the others'" in warning
    operator.copy(operator.text(), HOSTS[2])
    wait_for(lambda: operator.findings() == {})
