"""Configuration as users bring it, and the environment of the process."""

import codecs
import os
import re
import resource

import pytest
import redis

from harness import SERVER, free_port, run, wait_for

pytestmark = pytest.mark.sanitize


@pytest.mark.parametrize("ending", [b"\n", b"\r\n", b"\r"])
def test_bom_line_endings_and_blanks(start_node, tmp_path, ending):
    path = tmp_path / "kula.conf"
    path.write_bytes(ending.join([
        codecs.BOM_UTF8 + b"timeout 900 \t", b"# a cache",
        codecs.BOM_UTF8 + b"maxmemory 900mb "]))
    config = start_node("--include", path).client().config_get()
    assert (config["timeout"], config["maxmemory"]) == ("900", str(900 << 20))


@pytest.mark.parametrize("text, cause", [
    ("hz 1\n".encode("utf-16"), "UTF-16"),
    ("hz 1\n".encode("utf-16-be"), "UTF-16"),
    ("hz\u00a01\n".encode(), "non-breaking space"),
    ("save \u201c\u201d\n".encode(), "typographic quote"),
    (b"hz 1 # slow\n", "comment needs a line"),
    (b"#\r\n#\rhz x\n", "kula.conf:3:"),
    (b"#\nuser app on +nosuch\n", "kula.conf:2: '+nosuch': Unknown command"),
    (b"user app on\nuser app off\n", "Duplicate user"),
    (b"user app on\naclfile users.acl\n", "cannot be combined"),
    (b"aclfile missing.acl\n", "No such file"),
])
def test_error_names_the_cause(tmp_path, text, cause):
    (tmp_path / "kula.conf").write_bytes(text)
    result = run(SERVER, tmp_path / "kula.conf", "--check-config")
    assert result.returncode == 2 and cause in result.stderr


def test_command_line_of_a_container(start_node):
    node = start_node(
        "--maxmemory 900mb", '--save "1 2"', "--save", "''",
        "--requirepass", "--word", "--masterauth", "a b", "--hz ", 20,
        "--array-slice-size", 4096, "--server-cpulist", "0-1",
        "--user default on nopass sanitize-payload ~* &* +@all")
    config = node.client(password="--word").config_get()
    assert config.items() >= {"maxmemory": str(900 << 20), "save": "",
                              "masterauth": "a b", "hz": "20"}.items()


def test_warnings_from_standard_input_are_shown():
    result = run(SERVER, "--check-config", "--hz", 5, "-",
                 input="unknown-directive warn\nfoo 1\nrename-command x ''\n")
    assert result.returncode == 0
    assert "stdin:2: unknown directive" in result.stderr
    assert "'x' has no effect" in result.stderr


@pytest.mark.ci
@pytest.mark.parametrize("options, code, cause", [
    (["--dir missing"], 2, "No such file"),
    (["--logfile missing/log"], 2, "No such file"),
    (["--logfile ."], 2, "Is a directory"),
    (["--unixsocket missing/s"], 2, "No such file"),
    (["--unixsocket", "s" * 200], 2, "too long"),
    (["--appendonly yes", "--appenddirname empty"], 2, "Not a directory"),
    (["--ring-secret-file missing"], 2, "No such file"),
    (["--ring-secret-file empty"], 2, "is empty"),
    (["--ring-secret-file empty", "--ring-secret x"], 2, "both set"),
    (["--ring-secret", "x" * 1025], 2, "1024 bytes"),
    (["--bus-bind *"], 2, "no secret"),
    (["--bus-port {port}"], 2, "must differ"),
    (["--bind ''"], 2, "at least one"),
    (["--rename-command GET set"], 2, "already exists"),
    (["--hz 5\ntimeout 1"], 2, "wrong number"),
    (["--hz '5"], 2, "Unbalanced"),
    (["--unixsocket empty"], 1, "File exists"),
    (["--bind 192.0.2.1"], 1, "Cannot assign"),
])
def test_check_and_start_agree(tmp_path, options, code, cause):
    (tmp_path / "empty").touch()
    port = free_port()
    options = [option.format(port=port) for option in options]
    for task in (["--check-config"], []):
        assert os.listdir(tmp_path) == ["empty"]
        result = run(SERVER, *task, "--port", port, "--bind", "127.0.0.1",
                     *options, cwd=tmp_path)
        assert result.returncode == code
        assert cause in result.stdout + result.stderr


def test_check_passes_beside_the_running_server(start_node):
    node = start_node("--appendonly yes", "--unixsocket s")
    assert run(*node.process.args, "--check-config").returncode == 0
    assert node.call("PING")


def test_secret_from_a_pipe_is_read_once(make_node):
    reader, writer = os.pipe()
    os.write(writer, b"a secret of some length\n")
    os.close(writer)
    node = make_node("--ring-secret-file", f"/dev/fd/{reader}")
    assert node.start(pass_fds=[reader]).call("PING")
    os.close(reader)


@pytest.mark.ci
def test_renamed_commands_in_a_ring(start_ring):
    ring = start_ring(
        3, "--rename-command", "FLUSHALL", "", "--rename-command SET tmp",
        "--rename-command tmp Put", "--rename-command CONFIG settings",
        "--rename-command MGET many")
    client = ring[0].client()
    keys = [f"key{i}" for i in range(30)]
    for key in keys:
        client.execute_command("PUT", key, key)
    for name in ("flushAll", "SET", "tmp", "CONFIG"):
        with pytest.raises(redis.ResponseError, match="unknown command"):
            client.execute_command(name)
    with pytest.raises(redis.ResponseError, match="unknown command"):
        client.pipeline().flushall().execute()
    with pytest.raises(redis.ResponseError, match="unknown command"):
        client.execute_command("KULA.FLUSH", 0, 0)
    assert ring[1].call("many", *keys) == keys
    assert ring[2].call("settings", "GET", "hz") == ["hz", "10"]
    for key in keys:
        batch = client.pipeline().execute_command("put", key, "new").get(key)
        assert batch.execute() == ["OK", "new"]


def test_closed_standard_descriptors(make_node):
    node = make_node().start(preexec_fn=lambda: os.closerange(0, 3))
    for fd in range(3):
        assert os.readlink(f"/proc/{node.process.pid}/fd/{fd}") == "/dev/null"
    node.stop()


@pytest.mark.ci
def test_file_size_limit_is_reported(start_node):
    node = start_node("--appendonly yes")
    client = node.client()
    client.set("kept", "value")
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (1 << 16,) * 2)

    def is_refused():
        assert node.is_running()
        try:
            client.set("large", os.urandom(4 << 20))
        except redis.ResponseError as error:
            return str(error)

    assert re.match("MISCONF.*File too large", wait_for(is_refused, "MISCONF"))
    wait_for(lambda: "File too large" in node.log(), "the cause in the log")
    assert client.get("kept") == "value"
