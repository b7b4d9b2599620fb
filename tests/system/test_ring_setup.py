"""What the verbs for a ring file do to files, and what --ring takes from one.

test_guide.py and test_rekey.py use them on running rings."""

import base64
import fcntl
import hashlib
import json
import os
import re
import shutil
import socket

import pytest

from harness import CTL, SERVER, Node, free_port, run

pytestmark = pytest.mark.sanitize
HOSTS = "127.0.3.1", "127.0.3.2", "127.0.3.3"


def ctl(line, code=0, **options):
    done = run(CTL, *line.split(), **options)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def join(text, line="zone-a", code=0):
    return ctl(f"join --into etc --address {HOSTS[0]} {line}", code, input=text)


def contents(folder):
    return {file.name: file.read_bytes() for file in folder.iterdir()}


def value(ring, name):
    return re.findall(rf"^{name} (.*)", ring.read_text(), re.M)[-1]


def rule_of(file):
    return "#" + hashlib.sha256(file.read_bytes()).hexdigest()


@pytest.fixture
def ring(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ctl(f"init shop {' '.join(HOSTS)} --name a.test --name=b.test")
    return tmp_path / "shop/ring"


def test_init_writes_private_files_and_never_overwrites(ring):
    files = contents(ring.parent)
    assert sorted(files) == ["app.password", "backup.password", "ca.crt",
                             "metrics.password", "ring"]
    for path in ring.parent, *ring.parent.iterdir():
        assert path.stat().st_mode & 0o077 == 0
    assert value(ring, "tls-names") == "a.test b.test"
    assert rule_of(ring.with_name("app.password")) in value(ring, "user app")
    assert "never overwrites" in ctl("init shop 127.0.0.1", 6)
    assert contents(ring.parent) == files

    told = json.loads(ctl("init pages ::1 --cache --json"))
    assert told["cache"] and len(told["next"]) == 2 and told["warnings"]
    cache = ring.parents[1] / "pages/ring"
    assert [value(cache, name) for name in (
        "ring-seeds", "bus-bind", "save", "maxmemory-policy")] == \
        ["[::1]:16379", "* ::*", '""', "allkeys-lru"]
    assert "flushdb" not in value(cache, "user app")
    # The settings that it suggests in comments are valid too.
    join(re.sub(r"(?m)^# (?=maxmemory|rack-|sloppy|tls-)", "",
                cache.read_text()))


@pytest.mark.parametrize("service, domain, values", [
    ("kula.prod", "cluster.local", " "),
    ("cache.prod.svc.k8s.test", "k8s.test",
     ",fullnameOverride=cache,clusterDomain=k8s.test ")])
def test_a_ring_for_kubernetes(tmp_path, monkeypatch, service, domain, values):
    monkeypatch.chdir(tmp_path)
    told = ctl(f"init shop --kubernetes {service} --name out.test")
    name, ring = service.split(".")[0], tmp_path / "shop/ring"
    assert f"{name} utils/helm/kula --set ringSecret=shop{values}" in told
    assert "ssh" not in told and "Warning" not in told
    assert value(ring, "ring-seeds") == f"{name}-nodes.prod.svc.{domain}:16379"
    assert value(ring, "tls-names").split() == [
        name, f"{name}.prod", f"{name}.prod.svc", f"{name}.prod.svc.{domain}",
        "out.test"]
    for line, code in (("adduser shop billing", 0), ("rekey shop app", 0),
                       ("rekey shop --finish --force", 0), ("rekey shop", 0),
                       ("deploy shop", 2)):
        told = ctl(line, code)
        assert "kubectl -n prod create secret generic shop" in told
        assert "kula-ctl deploy" not in told
        assert ("rollout restart" in told) == (line == "rekey shop")


def test_mistaken_arguments_create_nothing(ring):
    for line, advice in {
            "init a": "usage",
            "init 10.0.0.1 10.0.0.2": "name comes before",
            "init a/b 10.0.0.1": "letters",
            "init a 10.0.0.1:6379": "without a port",
            "init a 10.0.0.1,10.0.0.2": "one word",
            "init a 10.0.0.1 10.0.0.1": "twice",
            "init a 10.0.0.1 --name https://a.test": "--name takes",
            "init a 10.0.0.1 --dry-run": "no --dry-run",
            "init a --kubernetes kula": "SERVICE.NAMESPACE",
            "init a --kubernetes Kula.prod": "SERVICE.NAMESPACE",
            "init a --kubernetes kula.prod.example.com": "SERVICE.NAMESPACE",
            "init a 10.0.0.1 --kubernetes kula.prod": "no hosts",
            "init My_ring --kubernetes kula.prod": "Secret",
            "join 10.0.0.1 --into etc": "not an address",
            "join a --into etc --address 10.0.0.1:1": "without a port",
            "rekey shop nobody": "no user 'nobody'",
            "rekey shop app --finish": "usage"}.items():
        assert advice in ctl(line, 2)
    assert os.listdir() == ["shop"] and len(os.listdir("shop")) == 5


def test_examples_of_the_help_run(tmp_path):
    for verb in "init", "adduser", "rekey":
        for example in re.findall(r"\$ kula-ctl (.*)", ctl(f"help {verb}")):
            # --finish connects to the seeds, so they must be on loopback.
            ctl(example.replace("'", "").replace("10.0.0.", "127.0.3."),
                cwd=tmp_path)
            ctl("rekey shop --finish --force", cwd=tmp_path)
    ring = (tmp_path / "shop/ring").read_text()
    for example in re.findall(r"\$ kula-ctl (.*) <", ctl("help join")):
        ctl(f"{example} --into etc --address 127.0.3.1", cwd=tmp_path,
            input=ring)


def test_join_keeps_the_hosts_own_files(ring, tmp_path):
    etc, text = tmp_path / "etc", ring.read_text()
    assert "name its zone" in join(text, "", 2)
    assert "--address" in ctl("join a --into etc", 2, input=text)
    (etc / "kula.conf").write_text(f"include {etc}/seeds.conf\n")
    (etc / "seeds.conf").write_text("ring-seeds 127.0.3.9:16379\n")
    (etc / "kula.conf.old").write_text("earlier")
    assert re.search("--force.*empty its data directory", join(text, code=8))
    assert json.loads(join(text, "zone-a --force --json"))["first"]
    assert (etc / "kula.conf.old").read_text() == "earlier"
    assert "include" in (etc / "kula.conf.old2").read_text()
    assert [value(etc / "kula.conf", name)
            for name in ("ring-file", "rack", "bind")] == \
        [f"{etc}/ring", "zone-a", HOSTS[0]]

    # A node that keeps its data in this folder locks it.
    locked = os.open(etc, os.O_RDONLY)
    fcntl.flock(locked, fcntl.LOCK_EX)
    join(text)
    os.close(locked)

    before = contents(etc)
    saved_on_windows = "\ufeff" + text.replace("\n", " \r\n")
    said = join(saved_on_windows, "zone-b")
    assert "Only a first join sets rack" in said and "SIGHUP" not in said
    assert contents(etc) == {**before, "ring": saved_on_windows.encode()}


def test_join_copies_no_file_that_a_link_names(ring, tmp_path):
    # The service's user owns the folder, and root runs join.
    etc, private = tmp_path / "etc", tmp_path / "private"
    etc.mkdir()
    private.write_text("# for root only\n")
    (etc / "kula.conf").symlink_to(private)
    join(ring.read_text())
    assert (etc / "kula.conf.old").readlink() == private
    assert private.read_text() == "# for root only\n"
    assert value(etc / "kula.conf", "rack") == "zone-a"


def test_join_refuses_a_wrong_file_and_shows_no_secret(ring, tmp_path):
    text = ring.read_text()
    join(text)
    before = contents(tmp_path / "etc")
    ctl("init other 127.0.3.1")
    other = (tmp_path / "other/ring").read_text()
    key = text.split("PRIVATE KEY-----\n")[1].split()[:2]
    for code, wrong in (
            (8, other), (7, ""), (7, text[:-40]), (7, text[400:]),
            (7, text.replace("-----BEGIN PRIVATE KEY-----\n", "")),
            (7, text.replace("\nring-seeds", "\n#")),
            (7, text.replace("\nrequirepass ", "\nrequirepass")),
            (7, text.replace("+@all", "+@al")),
            (7, text.replace("role-port 9379", "role-port 6379"))):
        said = join(wrong, code=code)
        for secret in *key, value(ring, "requirepass"):
            assert secret not in said
        assert contents(tmp_path / "etc") == before
    assert "data directory" not in join(text, "--force")
    assert "empty its data directory" in join(other, "--force")


def test_rekey_adds_passwords_and_finish_drops_the_old(ring):
    ring.write_text(ring.read_text() + "user guest on nopass +ping\n"
                    "user a/b on >e +ping\n"
                    'user "jobs" on ">a b" >c (~q* +get) # >d\n')
    first = contents(ring.parent)
    join(ring.read_text())
    said = ctl("rekey shop/")
    assert "guest is unchanged" in said
    for name, data in first.items():
        assert ring.with_name(f"{name}.old").read_bytes() == data
        assert ring.with_name(name).read_bytes() != data
    jobs = rule_of(ring.with_name("jobs.password"))
    assert value(ring, 'user "jobs"') == f'on ">a b" >c {jobs} (~q* +get) # >d'
    for name in "requirepass", "ring-secret":
        assert value(ring, name) not in said + first["ring"].decode()
    assert ring.read_text().count("PRIVATE KEY") == 2
    join(ring.read_text())
    assert "older" in join(first["ring"].decode(), code=8)

    second = contents(ring.parent)
    for line in "rekey shop", "rekey shop app":
        assert "--finish" in ctl(line, 8)
    assert contents(ring.parent) == second

    told = json.loads(ctl("rekey shop --finish --force --json"))
    assert told["finished"] and told["unchanged_users"] == ["a/b"]
    assert "No node has listed its users" in told["warnings"][-1]
    assert sorted(contents(ring.parent)) == sorted([*first, "jobs.password"])
    assert value(ring, 'user "jobs"') == f"on {jobs} (~q* +get) # >d"
    assert re.findall("#.*? ", value(ring, "user app")) == \
        [rule_of(ring.with_name("app.password")) + " "]
    assert ring.read_text().count("BEGIN CERTIFICATE") == 1
    assert second["ca.crt"] in ring.read_bytes()
    join(ring.read_text())
    assert "nothing old" in ctl("rekey shop --finish")


@pytest.mark.parametrize("user, line, files", [
    ("app", "user app", {"ring", "app.password"}),
    ("default", "requirepass", {"ring"})])
def test_rekey_of_a_user_changes_nothing_else(ring, user, line, files):
    before = contents(ring.parent)
    ctl(f"rekey shop {user}")
    ctl(f"rekey shop {user}", 8)
    ctl("rekey shop --finish --force")
    after = contents(ring.parent)
    assert {name for name in after if after[name] != before[name]} == files
    serial, changed = sorted(
        {*after["ring"].splitlines()} - {*before["ring"].splitlines()})
    assert serial.startswith(b"# kula-serial")
    assert changed.decode().startswith(line)


@pytest.mark.parametrize("fate", ["moved", "emptied", "put back"])
def test_finish_needs_no_password_file(ring, fate):
    file = ring.with_name("app.password")
    old = file.read_text()
    ctl("rekey shop app")
    new = rule_of(file)
    for each in ring.parent.glob("*.old"):
        each.unlink()
    file.write_text(old if fate == "put back" else "")
    if fate == "moved":
        file.unlink()
    assert "Dropped" in ctl("rekey shop --finish --force")
    assert re.findall(r"#\w+", value(ring, "user app")) == [new]
    assert "kula-old" not in ring.read_text()


@pytest.mark.parametrize("has_old_file", [True, False])
def test_finish_refuses_a_rotation_without_records(ring, has_old_file):
    ctl("rekey shop app")
    ring.write_text(re.sub("# kula-.*\n", "", ring.read_text()))
    if not has_old_file:
        ring.with_name("ring.old").unlink()
    before = contents(ring.parent)
    assert "does not record which are old" in ctl(
        "rekey shop --finish --force", 6)
    assert contents(ring.parent) == before


def test_finish_spares_a_user_that_is_meant_to_have_two_passwords(ring):
    ring.write_text(ring.read_text() + "user jobs on >a >b +get\n")
    for user in "app", "default":
        ctl(f"rekey shop {user}")
        ctl("rekey shop --finish --force")
    assert value(ring, "user jobs") == "on >a >b +get"


def test_adduser_copies_the_rights_of_app_or_takes_others(ring):
    rights = value(ring, "user app").split(maxsplit=2)[2]
    ctl("rekey shop app")  # its two passwords are not copied
    told = json.loads(ctl("adduser shop/ billing --json"))
    assert (told["user"], told["rules"]) == ("billing", rights)
    ctl("adduser shop reports %R~a:* +@read -@admin -keys")
    for user, rules in (("billing", rights),
                        ("reports", "%R~a:* +@read -@admin -keys")):
        file = ring.with_name(f"{user}.password")
        assert value(ring, f"user {user}") == f"on {rule_of(file)} {rules}"
        assert file.stat().st_mode & 0o077 == 0
    join(ring.read_text())

    before = contents(ring.parent)
    for code, *words in (
            (8, "billing"), (8, "default"), (2, "a/b"), (2, "a b"), (2, ""),
            (2, "x", "+@al"), (2, "x", "nopass +get"), (2, "x", ">secret"),
            (2, "x", "+get\nrequirepass a"), (2, "x", "+get '~a"),
            (2, "x", "+get # +set"), (2, "x", "")):
        assert run(CTL, "adduser", "shop", *words).returncode == code, words
    assert contents(ring.parent) == before


def test_join_refuses_older_secrets_until_the_serial_is_raised(ring):
    older = ring.read_text()
    ctl("adduser shop billing")
    join(ring.read_text() + "maxmemory 1gb\n")
    join(ring.read_text())  # an edit can be undone
    for line in "", "--force":
        advice = re.search("'(# kula-serial .*)'", join(older, line, 8))[1]
    join(re.sub("# kula-serial .*", advice, older))


def test_damage_to_the_file_is_named(ring):
    text = ring.read_text()
    for encode in base64.b64encode, base64.encodebytes:
        assert "base64" in join(encode(text.encode()).decode(), code=7)
    for newline in " ", "", "\\n":
        assert "line breaks" in join(text.replace("\n", newline), code=7)
    assert "Warning" not in join(text)
    shutil.rmtree("etc")
    said = join(re.sub("#.*", "", text))
    assert re.findall(r"The user (\w+) has no password", said) == \
        ["app", "backup", "metrics"]


def test_the_rings_password_is_not_sent_without_tls(ring):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        said = ctl(f"--ring shop/ring -u redis://127.0.0.1:{port} version", 3)
        with listener.accept()[0] as connection:
            assert connection.recv(1000) == b""
    assert "only over TLS" in said


def test_a_failed_write_changes_nothing(ring):
    before = contents(ring.parent)
    (ring.parent / "metrics.password.new").mkdir()
    assert "cannot write shop/metrics.password" in ctl("rekey shop", 6)
    (ring.parent / "metrics.password.new").rmdir()
    assert contents(ring.parent) == before


def test_ring_option_finds_a_seed_and_yields_to_other_options(ring, tmp_path):
    port = free_port()
    ring.write_text(re.sub(r"(?m)^(\w+-port|ring-seeds|.*bind) .*", "",
                           ring.read_text()) +
                    f"tls-port {port}\nbind {HOSTS[1]}\nbus-bind {HOSTS[1]}\n")
    node = Node(tmp_path / "node", [])
    node.command_line = lambda: [SERVER, "--ring-file", tmp_path / "alone",
                                 "--dir", node.dir, "--io-threads", 1,
                                 "--announce-address", HOSTS[1]]
    (tmp_path / "alone").write_text(ring.read_text())
    ring.write_text(ring.read_text() + "ring-seeds " +
                    " ".join(f"{host}:1" for host in HOSTS))
    assert "none of the 3 seeds" in ctl("--ring shop/ring status", 3)
    try:
        node.start(wait=False)
        assert HOSTS[1] in ctl("--ring shop/ring status --wait")
        env = {**os.environ, "KULA_RING": str(ring)}
        for verb in "safe-to-stop", "ready":
            assert "with -h" in ctl(verb, 2, env=env)
        ctl(f"ready --wait -h {HOSTS[1]}", env=env)
        ctl(f"version -h {HOSTS[0]}", 3, env=env)
        ctl(f"version -u redis://{HOSTS[1]}:{port}", 3, env=env)
        ctl("version", 4, env={**env, "REDISCLI_AUTH": "wrong"})
        ctl("version --user metrics", 4, env=env)
        password = ring.with_name("metrics.password").read_text().strip()
        ctl(f"version --user metrics -a {password}", env=env)
        ctl("init other 127.0.3.1")
        ctl("version --cacert other/ca.crt", 3, env=env)
        ctl("rekey shop default")
        assert "CONFIG SET" in ctl("status", 4, env=env)
        # The node has only the previous CA, as a thief would.
        ctl("rekey shop --finish --force")
        ctl("rekey shop")
        said = ctl("status", 3, env=env)
        assert "TLS failed" in said and "use ring.old until" in said
        assert "is a folder" in ctl("status --ring shop", 6)
        assert "Name a node" not in ctl("help rekey")
        ctl("status --ring absent", 6)
        ctl("help --ring absent")
    finally:
        node.close()
