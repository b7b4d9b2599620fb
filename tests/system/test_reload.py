"""SIGHUP applies the changes in the configuration files."""

import os
import signal

import pytest

from certificates import Authority
from harness import SERVER, pairs, wait_for

pytestmark = pytest.mark.sanitize


def use_file(node, directory, text):
    """Make the node read kula.conf, by a name relative to `directory`."""
    directory.mkdir(exist_ok=True)
    (directory / "kula.conf").write_text(text)
    node.server = directory / "server"
    node.server.write_text(
        f'#!/bin/sh\ncd "{directory}" && exec "{SERVER}" kula.conf "$@"\n')
    node.server.chmod(0o755)
    return directory / "kula.conf"


def reload(node):
    """Send SIGHUP and return what the node logs."""
    before = len(node.log())
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: any(text in node.log()[before:] for text in (
        "configuration reloaded", "reload failed")), "the reload")
    return node.log()[before:]


def setting(node, name):
    return node.client().config_get(name)[name]


def test_only_edited_directives_change(make_node, tmp_path):
    node = make_node("--hz", 20)
    path = use_file(node, tmp_path / "a [b]",
                    "timeout 100\nmaxmemory 100mb\ninclude *.more\n")
    node.start().call("CONFIG", "SET", "slowlog-max-len", 7)
    path.write_text("maxmemory 200mb\nhz 30\nrack other\ninclude *.more\n")
    path.with_name("x.more").write_text("maxmemory-policy allkeys-lru\n")
    log = reload(node)
    assert "changed maxmemory\n" in log
    assert "changing rack needs a restart" in log
    assert {name: setting(node, name) for name in (
        "maxmemory", "maxmemory-policy", "timeout", "slowlog-max-len", "hz")
    } == {"maxmemory": str(200 << 20), "maxmemory-policy": "allkeys-lru",
          "timeout": "0", "slowlog-max-len": "7", "hz": "20"}
    node.stop()


def test_bad_file_changes_nothing(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "timeout 100\n")
    node.start()
    os.mkfifo(tmp_path / "pipe")
    for line, cause in (("maxmemroy 1", "kula.conf:2"),
                        ("include pipe", "not a regular file")):
        path.write_text(f"timeout 200\n{line}\n")
        log = reload(node)
        assert cause in log and "no setting was changed" in log
        assert setting(node, "timeout") == "100"
    path.write_text("timeout 200\n")
    reload(node)
    assert setting(node, "timeout") == "200"


def test_edit_can_undo_a_rewrite(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "timeout 100\n")
    node.start().call("CONFIG", "SET", "timeout", 200)
    node.call("CONFIG", "REWRITE")
    assert "changed" not in reload(node)
    path.write_text(path.read_text().replace("timeout 200", "timeout 100"))
    reload(node)
    assert setting(node, "timeout") == "100"


@pytest.mark.full
def test_shared_setting_reaches_the_ring(make_ring, tmp_path):
    ring = make_ring(2)
    path = use_file(ring[0], tmp_path, "")
    ring.start()
    ring[1].call("CONFIG", "SET", "read-quorum", 1)
    wait_for(lambda: setting(ring[0], "read-quorum") == "1")
    path.write_text("quorum-mode strict\n")
    reload(ring[0])
    wait_for(lambda: setting(ring[1], "quorum-mode") == "strict")
    assert setting(ring[0], "read-quorum") == "1"


@pytest.mark.ci
@pytest.mark.parametrize("was_set", [False, True])
def test_a_deleted_line_spreads_nothing(make_ring, tmp_path, was_set):
    ring = make_ring(2)
    paths = [use_file(node, tmp_path / f"files{i}", "quorum-mode strict\n")
             for i, node in enumerate(ring)]
    ring.start()
    if was_set:
        assert ring[1].ctl(
            "config", "set", "quorum-mode", "strict").returncode == 0
    paths[0].write_text("replace-after 7200\n")
    reload(ring[0])
    wait_for(lambda: setting(ring[1], "replace-after") == "7200")
    assert [setting(node, "quorum-mode") for node in ring] == ["strict"] * 2
    paths[0].write_text("quorum-mode sloppy\n")
    reload(ring[0])
    wait_for(lambda: setting(ring[1], "quorum-mode") == "sloppy")


@pytest.mark.parametrize("mode, warns", [(0o440, False), (0o444, True)])
def test_credential_mode(start_node, tmp_path, mode, warns):
    secret = tmp_path / "ring.secret"
    secret.write_text("0123456789abcdef\n")
    secret.chmod(mode)
    node = start_node("--ring-secret-file", secret)
    assert ("can be read by others" in node.log()) == warns


def test_a_quorum_is_set_even_to_its_default(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "read-quorum 3\n")
    node.start()
    path.write_text("write-quorum 2\n")
    log = reload(node)
    assert "write-quorum" in log and "read-quorum needs a restart" in log
    assert setting(node, "read-quorum") == "3"


def test_a_ring_wide_value_wins_until_it_is_unset(make_ring, tmp_path):
    ring, name = make_ring(2), "maxmemory-policy"
    for node in ring:
        path = use_file(node, tmp_path, f"{name} noeviction\n")
    ring.start()
    ring[0].call("CONFIG", "SET", name, "volatile-lru")
    wait_for(lambda: f"config unset {name}" in ring[0].ctl("status").stdout)
    path.write_text(f"{name} allkeys-lru\ntimeout 100\n")
    for node in ring:
        assert f"kula-ctl config unset {name}" in reload(node)
        assert setting(node, name) == "volatile-lru"
        assert setting(node, "timeout") == "100"
    ring[0].restart()
    ring.wait_healthy()
    assert setting(ring[0], name) == "volatile-lru"
    assert ("'volatile-lru' overrides the configured 'allkeys-lru'"
            in ring[0].ctl("status").stdout)

    assert ring[0].ctl("config", "unset", name).returncode == 0
    wait_for(lambda: "It was unset" in ring[0].ctl("status").stdout)
    for node in ring:
        assert f"changed {name}" in reload(node)
        assert setting(node, name) == "allkeys-lru"
    wait_for(lambda: name not in ring[0].ctl("status").stdout)


def test_config_set_outlasts_a_former_ring_wide_value(make_node, tmp_path):
    node = make_node()
    use_file(node, tmp_path, "timeout 100\n")
    assert node.start().ctl("config", "set", "timeout", 200).returncode == 0
    assert node.ctl("config", "unset", "timeout").returncode == 0
    node.call("CONFIG", "SET", "timeout", 300)
    reload(node)
    assert setting(node, "timeout") == "300"


def test_an_overridden_edit_is_applied_later(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "timeout 100\n")
    assert node.start().ctl("config", "set", "timeout", 200).returncode == 0
    node.call("CONFIG", "SET", "timeout", 300)
    path.write_text("timeout 400\n")
    for _ in range(2):
        assert "config unset timeout" in reload(node)
    assert node.ctl("config", "unset", "timeout").returncode == 0
    reload(node)
    assert setting(node, "timeout") == "400"
    node.call("CONFIG", "SET", "timeout", 500)
    reload(node)
    assert setting(node, "timeout") == "500"


@pytest.mark.parametrize("name, first, second, third", [
    ("notify-keyspace-events", "gE", "xE", "lE"),
    ("node-timeout-ms", "7000", "8000", "9000")])
def test_an_edit_of_a_shared_setting_outlasts_a_restart(
        make_node, tmp_path, name, first, second, third):
    node = make_node()
    path = use_file(node, tmp_path, f"{name} {first}\n")
    assert node.start().ctl("config", "set", name, second).returncode == 0
    assert f"overrides the configured '{first}'" in reload(node)
    path.write_text(f"{name} {third}\n")
    assert "overrides" not in reload(node).split("changed")[1]
    node.restart().ctl("status", "--wait")
    assert setting(node, name) == third


def test_the_log_names_changed_users(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "".join(
        f"user {name} on >first\n" for name in ("same", "app", "job", "old")))
    node.start().call("ACL", "SETUSER", "job", "+get")
    path.write_text("user same on >first\n" + "".join(
        f"user {name} on >second\n" for name in ("app", "job", "new")))
    log = reload(node)
    for text in ("changed user app\n", "changed user job; this discards",
                 "added user new\n", "removed user old\n"):
        assert text in log
    assert "same" not in log and "second" not in log


def test_safe_to_stop_reads_the_files(make_ring, tmp_path):
    ring = make_ring(3)
    node = ring[0]
    path = use_file(node, tmp_path, "")
    node.options += ["--dir", os.path.relpath(node.dir, tmp_path)]
    ring.start()
    for line, cause in (("maxmemroy 1", "kula.conf:1"),
                        ("requirepass hidden words", "kula.conf:1"),
                        ("user app on >hidden +nothing", "kula.conf:1"),
                        ("aclfile absent", "No such file"),
                        ("tls-cluster yes", "tls-cert-file"),
                        ("ring-secret hidden", "all nodes together"),
                        ("ring-name other", "ring-name")):
        path.write_text(line)
        done = node.ctl("safe-to-stop", "--reserve", "--wait")
        assert done.returncode == 1 and done.stdout.startswith("NOT SAFE")
        assert cause in done.stdout and "hidden" not in done.stdout
    assert node.ctl("safe-to-stop", "--force", "--wait").returncode == 0
    path.write_text("timeout 100\n")
    assert node.ctl("safe-to-stop", "--wait").returncode == 0
    assert setting(node, "timeout") == "0"


def obstacles(node):
    return " ".join(pairs(node.call("KULA.SAFETOSTOP", "FILES"))["reasons"])


def test_another_directory_is_an_obstacle_to_a_restart(make_node, tmp_path):
    link = tmp_path / "link"
    node = make_node("--dir", link)
    link.symlink_to(node.dir)
    assert obstacles(node.start()) == ""
    link.unlink()
    link.symlink_to(tmp_path)
    assert "identity and data" in obstacles(node)


def test_tls_cluster_must_change_by_way_of_optional(make_node, tmp_path):
    node = make_node(*Authority(tmp_path).server_options())
    path = use_file(node, tmp_path, "")
    node.start()
    for mode in ("yes", "no"):
        path.write_text("tls-cluster optional\n")
        assert obstacles(node) == ""
        path.write_text(f"tls-cluster {mode}\n")
        assert "tls-cluster has changed" in obstacles(node)
        reload(node)
        assert obstacles(node) == ""


def test_standard_input_is_no_obstacle_to_a_restart(start_node):
    node = start_node("--include", "/dev/stdin")
    assert pairs(node.call("KULA.SAFETOSTOP", "FILES"))["safe"]


def test_a_restart_without_a_log_applies_an_edited_user(make_ring, tmp_path):
    """One of the nodes is not the founder. Its return is not a join."""
    ring = make_ring(2, "--save", "")
    for node in ring:
        path = use_file(node, tmp_path, "user app on >first\n")
    ring.start()
    for index, node in enumerate(ring):
        path.write_text(f"user app on >password{index}\n")
        node.restart()
        ring.wait_healthy()
        wait_for(lambda: ring[1 - index].call(
            "AUTH", "app", f"password{index}"))
