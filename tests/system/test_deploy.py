"""kula-ctl deploy, on hosts with a real sshd."""

import contextlib
import itertools
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import CTL, run
from releases import HIGHEST_LEVEL, LATEST, old_server
from ssh_hosts import ssh_hosts
from test_rekey import Load, is_at_a_restart

DEPLOY = "kula-ctl deploy shop --yes"
STARTED = "echo == kula deploy ==; echo == kula deploy == >&2"


@pytest.fixture(autouse=True)
def no_system_cas(monkeypatch):
    """redis-py would parse them all for each connection."""
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")


class Client(Load):
    """A Sentinel client that keeps the CA and password that it began with."""

    def __init__(self, hosts, user):
        self.hosts = hosts
        ca = hosts.root / f"{id(self)}.crt"
        shutil.copy(hosts.home / "ca.crt", ca)
        super().__init__(hosts, ca, hosts.password(user), user)

    def run(self):
        self.hosts.enter_network()
        super().run()

    def __enter__(self):
        super().__enter__().advance()
        return self


def add_a_user(hosts):
    with Client(hosts, "app") as client:
        said = hosts.sh(f"kula-ctl adduser shop billing; {DEPLOY}")
        client.advance()
    plan = re.search(r"^(.*):\n    adds user billing\n", said, re.MULTILINE)
    assert sorted(plan[1].split(", ")) == hosts.addresses
    assert "changes" not in said
    assert hosts.logins("billing", hosts.password("billing")) == 3
    assert client.errors == []


def rotate_a_password(hosts):
    revoked = hosts.password("app")
    with Client(hosts, "app") as old:
        hosts.sh(f"kula-ctl rekey shop app; {DEPLOY}")
        old.advance()
    with Client(hosts, "app") as new:
        hosts.sh(f"kula-ctl rekey shop --finish; {DEPLOY}")
        new.advance()
    assert old.errors + new.errors == []
    assert hosts.logins("app", revoked) == 0


def is_still_loading(hosts, host, began, _, error):
    """systemctl can return before the node has found its peers. It must have
    done so before the next restart."""
    starts = {file.parent.name: float(file.read_text().split()[0])
              for file in hosts.root.glob("*/restarts")}
    return isinstance(error, redis.BusyLoadingError) and starts[host] == max(
        (start for start in starts.values() if start <= began), default=None)


def restart_under_load(hosts, commands):
    for host in hosts.addresses:
        (hosts.root / host / "restarts").unlink(missing_ok=True)
    with Client(hosts, "app") as client:
        said = hosts.sh(commands)
        client.advance()
    print(f"{client.count} requests, {len(client.errors)} errors at restarts")
    assert hosts.restarts() == [1, 1, 1]
    assert [each for each in client.errors
            if not is_at_a_restart(hosts, *each)
            and not is_still_loading(hosts, *each)] == []
    return said


def rekey(hosts):
    revoked = hosts.password("billing")
    shutil.copytree(hosts.home, hosts.root / "stolen")
    said = restart_under_load(hosts, f"kula-ctl rekey shop; {DEPLOY} --restart")
    assert "changes the CA" in said and "changes requirepass" in said
    assert not re.search("[0-9a-f]{32}", said)
    with Client(hosts, "billing") as new:
        hosts.sh(f"kula-ctl rekey shop --finish; {DEPLOY}")
        new.advance()
    assert new.errors == []
    assert hosts.logins("billing", revoked) == 0
    hosts.sh("kula-ctl --ring stolen/ring status", 3)
    status = hosts.sh("kula-ctl --ring shop/ring status --wait")
    assert "HEALTHY: ring shop, 3" in status and "Warning" not in status


@pytest.mark.full
@pytest.mark.parametrize("user", ["root", "ops"])
def test_adds_a_user_rotates_a_password_and_rekeys(tmp_path, user):
    with ssh_hosts(tmp_path) as hosts:
        hosts.start_ring()
        if user != "root":
            hosts.env["KULA_SSH"] = f"ssh -l {user}"
        for task in add_a_user, rotate_a_password, rekey:
            task(hosts)


@pytest.mark.full
def test_upgrades_a_ring_of_the_previous_release(tmp_path):
    with ssh_hosts(tmp_path, old_programs=old_server(LATEST).parent) as hosts:
        hosts.sh("ln -sfn old /run/release")
        hosts.start_ring()
        revoked = hosts.password("backup")
        # The admin host may get the new release first.
        hosts.sh("kula-ctl rekey shop backup; "
                 "/run/new/kula-ctl deploy shop --yes")
        hosts.sh("ln -sfn new /run/release")
        restart_under_load(hosts, f"{DEPLOY} --restart")
        hosts.sh("kula-ctl --ring shop/ring upgrade finalize --yes")
        hosts.sh(f"kula-ctl rekey shop --finish; {DEPLOY}")
        assert hosts.logins("backup", revoked) == 0
        for task in add_a_user, rotate_a_password, rekey:
            task(hosts)


class Writer(Client):
    """It writes each key once, and remembers those that were acknowledged."""

    def __init__(self, hosts):
        super().__init__(hosts, "app")
        self.keys, self.written = map("key{}".format, itertools.count()), []

    def request(self, client):
        key = next(self.keys)
        with contextlib.suppress(redis.RedisError):
            client.set(key, key)
            self.written.append(key)
            self.count += 1

    def read_all(self):
        return self.sentinel.master_for("shop").mget(self.written)


@pytest.mark.full
def test_a_rollback_of_the_guides_ring_loses_no_write(tmp_path):
    with ssh_hosts(tmp_path, old_programs=old_server(LATEST).parent) as hosts:
        hosts.sh("ln -sfn old /run/release")
        hosts.start_ring()
        with Writer(hosts) as writer:
            for release in "new", "old", "new":
                hosts.sh(f"ln -sfn {release} /run/release; {DEPLOY} --restart")
                writer.advance()
            assert hosts.restarts() == [3, 3, 3]
            said = hosts.sh("kula-ctl --ring shop/ring upgrade finalize --yes")
            assert str(HIGHEST_LEVEL) in said
            writer.advance()
        with ThreadPoolExecutor(1, initializer=hosts.enter_network) as pool:
            assert pool.submit(writer.read_all).result() == [
                key.encode() for key in writer.written]


@pytest.mark.full
def test_a_host_that_is_cut_off_gets_no_secret_unless_named(tmp_path):
    """It is the first seed, and believes that the others are down."""
    with ssh_hosts(tmp_path) as hosts:
        stolen, *others = hosts.addresses
        hosts.start_ring()
        for host in others:
            hosts.sh(f"ip -n {stolen} route add blackhole {host}")
        hosts.await_down(stolen)
        hosts.sh("kula-ctl rekey shop")
        said = hosts.sh(f"{DEPLOY} --restart", 5)
        assert f"{stolen}: skipped" in said and "nothing was restarted" in said
        assert hosts.have_file() == others and hosts.restarts() == [0, 0, 0]

        for host in others:
            hosts.sh(f"ip -n {stolen} route del blackhole {host}")
        hosts.sh(f"{DEPLOY} ops@{stolen} || kula-ctl --ring shop/ring status "
                 "--wait")
        assert hosts.have_file() == hosts.addresses
        hosts.sh(f"{DEPLOY} --restart")


@pytest.mark.full
def test_failures_are_named_and_a_repetition_completes(tmp_path):
    with ssh_hosts(tmp_path) as hosts:
        hosts.start_ring()
        hosts.sh("cp -a shop older; kula-ctl adduser shop billing")
        assert "confirm with --yes" in hosts.sh("kula-ctl deploy shop", 2)
        assert "adds user billing" in hosts.sh("kula-ctl deploy shop --dry-run")
        assert "cannot give sudo a password" in hosts.sh(
            f"KULA_SSH='ssh -l guest' {DEPLOY}", 3)
        assert hosts.have_file() == []

        hosts.sh("ip route add unreachable 10.0.0.3")
        told = json.loads(hosts.sh(f"{DEPLOY} --restart --json 2>/dev/null", 5))
        assert not told["ok"] and "(10.0.0.3)" in told["error"]
        assert {host["destination"]: (host["changes"], "error" in host)
                for host in told["hosts"]} == {
            "10.0.0.1": (["adds user billing"], False),
            "10.0.0.2": (["adds user billing"], False), "10.0.0.3": ([], True)}
        hosts.sh("ip route del unreachable 10.0.0.3")
        assert "is older" in hosts.sh("kula-ctl deploy older --yes", 8)
        # The members decide the outcome, not the names.
        assert "(10.0.0.3)" in hosts.sh(f"{DEPLOY} 10.0.0.1", 5)
        hosts.sh(f"{DEPLOY} third")
        assert hosts.have_file() == hosts.addresses

        hosts.sh("echo ring-name other >>/etc/netns/10.0.0.2/kula/kula.conf")
        said = hosts.sh(f"{DEPLOY} --restart", 1)
        assert "NOT SAFE" in said and "stopped at 10.0.0.2" in said
        assert hosts.restarts() == [1, 0, 0]


@pytest.mark.full
def test_serves_a_stopped_node_and_moves_the_client_port(tmp_path):
    with ssh_hosts(tmp_path) as hosts:
        hosts.start_ring()
        hosts.sh("ssh 10.0.0.3 systemctl stop kula-server")
        hosts.await_down("10.0.0.3")
        hosts.sh(f"kula-ctl adduser shop billing; {DEPLOY}", 5)
        said = hosts.sh(f"{DEPLOY} 10.0.0.3", 5)
        assert "its node does not run" in said
        assert re.findall(r"node \d \((.*?)\)", said) == ["10.0.0.3"]
        hosts.sh("ssh 10.0.0.3 systemctl enable --now kula-server; "
                 "kula-ctl --ring shop/ring status --wait")

        for old, new in (6379, 6380), (6380, 6381):
            hosts.sh(f"sed -i 's/^tls-port {old}/tls-port {new}/' shop/ring; "
                     f"{DEPLOY}")
        hosts.sh(f"{DEPLOY} --restart")
        # The other nodes learn of the last one's port by gossip.
        status = hosts.sh("kula-ctl --ring shop/ring status --wait")
        assert all(f"{host}:6381 " in status for host in hosts.addresses)
        assert "running" not in hosts.sh("ls /etc/netns/*/kula")


@pytest.mark.full
def test_adds_tls_beside_a_plain_port(tmp_path):
    with ssh_hosts(tmp_path) as hosts:
        hosts.start_ring("s/^port 0/port 6390/; /^tls-port/d")
        hosts.sh(f"echo tls-port 6379 >>shop/ring; "
                 f"{DEPLOY} --restart --wait=90")
        assert hosts.logins("app", hosts.password("app")) == 3


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 2])
def test_restarts_a_small_ring_with_an_announced_outage(tmp_path, count):
    def logins():
        return hosts.logins("app", hosts.password("app"))

    with ssh_hosts(tmp_path, count) as hosts:
        hosts.start_ring()
        cli = ("redis-cli --tls --cacert shop/ca.crt -h 10.0.0.1 --user app "
               f"--no-auth-warning --pass {hosts.password('app')}")
        assert hosts.sh(f"{cli} SET key kept") == "OK\n"
        assert "an outage" in hosts.sh("kula-ctl deploy shop --restart", 2)
        assert "an outage" in hosts.sh(f"{DEPLOY} --restart")
        assert hosts.restarts() == [1] * count and logins() == count
        assert hosts.sh(f"{cli} GET key") == "kept\n"

        hosts.sh("cp shop/ring whole; echo appendonly no >>shop/ring")
        assert "without a commit log" in hosts.sh(f"{DEPLOY} --restart", 8)
        assert hosts.have_file() == []

        # The outage is accepted, but not a node that could not return.
        hosts.sh("cp whole shop/ring; echo ring-name other "
                 ">>/etc/netns/10.0.0.1/kula/kula.conf")
        assert "could not return" in hosts.sh(f"{DEPLOY} --restart", 1)
        assert hosts.restarts() == [1] * count


@pytest.mark.full
@pytest.mark.parametrize("write_quorum, code", [(2, 8), (1, 0)])
def test_two_hosts_without_a_log_restart_only_with_permits(
        tmp_path, write_quorum, code):
    with ssh_hosts(tmp_path, 2) as hosts:
        hosts.start_ring(f"s/^appendonly.*/write-quorum {write_quorum}\\n"
                         f"read-quorum {write_quorum}\\nappendonly no/")
        assert "an outage" not in hosts.sh(f"{DEPLOY} --restart", code)
        assert hosts.restarts() == [int(code == 0)] * 2


@pytest.mark.full
def test_a_host_that_is_not_ready_says_what_it_lacks(tmp_path):
    with ssh_hosts(tmp_path, 1) as hosts:
        hosts.sh("kula-ctl init shop 10.0.0.1")
        assert "has no /etc/kula/ring" in hosts.sh(DEPLOY, 3)
        hosts.sh("ssh 10.0.0.1 kula-ctl join zone-a <shop/ring")
        assert re.search("does not answer: .*refused", hosts.sh(DEPLOY, 3))
        hosts.sh("rm /run/bin/kula-ctl")
        said = hosts.sh(f"/run/new/{DEPLOY}", 3)
        assert "kula-ctl is not installed" in said and "are down" not in said


@pytest.mark.parametrize("host, cause", [
    ("echo Log in as ops.; exit 142", "Log in as ops."),
    ("echo Log in as ops.", "the login runs no commands. Log in as ops."),
    ("echo Use sudo wisely. >&2; echo Permission denied >&2; exit 255",
     "Use sudo wisely. Permission denied"),
    (f"echo sudo: cannot resolve >&2; {STARTED}; cat shop/ring; "
     "echo No space >&2; exit 1", "No space"),
    (f"{STARTED}; cat shop/ring; exit 9", "exit status 9"),
    ("seq 9999 >&2; exit 255", None)])
def test_an_error_has_the_cause_and_nothing_else(tmp_path, host, cause):
    run(CTL, "init", "shop", "127.0.0.1", cwd=tmp_path, check=True)
    done = run(CTL, "deploy", "shop", "--json", cwd=tmp_path,
               env={"KULA_SSH": f"{host}; :"})
    error = json.loads(done.stdout)["hosts"][0]["error"]
    assert done.returncode == 3
    assert error == cause if cause else (
        error.endswith("9998 9999") and len(error) < 2000)


@pytest.mark.parametrize("config, has_limit", [
    ("", True), ("ConnectTimeout 60", False), ("ProxyJump gate", False),
    ("ProxyCommand login-first %h", False)])
def test_the_users_timeout_and_proxy_win(tmp_path, config, has_limit):
    """The real ssh only evaluates its configuration."""
    ssh = shutil.which("ssh") or pytest.skip("needs ssh")
    (tmp_path / "config").write_text(config)
    (tmp_path / "ssh").write_text(f"""#!/bin/sh
        [ "$1" != -G ] || exec {ssh} -F config "$@"
        echo "$@" >arguments""")
    (tmp_path / "ssh").chmod(0o755)
    run(CTL, "init", "shop", "127.0.0.1", cwd=tmp_path, check=True)
    run(CTL, "deploy", "shop", cwd=tmp_path,
        env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    line, = (tmp_path / "arguments").read_text().splitlines()
    assert ("ConnectTimeout" in line) == has_limit
    assert not set(line) & set("!\\"), "csh and fish would change these"


@pytest.mark.full
@pytest.mark.parametrize("option", ["", "--force"])
def test_a_rekey_names_the_users_that_keep_a_password(tmp_path, option):
    with ssh_hosts(tmp_path, 1) as hosts:
        hosts.start_ring()
        for user in "ledger on '>imported'", "\"it's\" on '>a'", "guest nopass":
            assert "OK" in hosts.sh(
                "redis-cli --tls --cacert shop/ca.crt -h 10.0.0.1 -a "
                f"$(sed -n 's/^requirepass //p' shop/ring) ACL SETUSER {user}")
        hosts.sh(f"kula-ctl rekey shop; {DEPLOY}")
        told = json.loads(hosts.sh(
            f"kula-ctl rekey shop --finish {option} --json"))
        assert sorted(told["unchanged_users"]) == ["it's", "ledger"]
        assert len(told["warnings"]) == 2


def test_a_named_host_with_another_ca_gets_only_that_advice(tmp_path):
    for name in "shop", "other":
        run(CTL, "init", name, "127.0.0.1", cwd=tmp_path, check=True)
    done = run(CTL, "deploy", "shop", "127.0.0.1", cwd=tmp_path, env={
        "KULA_SSH": f"{STARTED}; echo == ring file ==; cat other/ring; :"})
    assert done.returncode == 3 and "join --force" in done.stdout
    assert done.stderr.endswith("each named host has failed\n")


def test_a_destination_cannot_be_an_option_or_a_command(tmp_path):
    run(CTL, "init", "shop", "127.0.0.1", cwd=tmp_path, check=True)
    for word in "-oProxyCommand=x", "a;b", "a b", "$(a)", "":
        done = run(CTL, "deploy", "shop", "--", word, cwd=tmp_path,
                   env={"KULA_SSH": "false"})
        assert done.returncode == 2 and "no destination" in done.stderr
