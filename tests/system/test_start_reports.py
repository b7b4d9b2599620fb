"""What a starting server tells systemd, the terminal and its log file."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess

import pytest

from harness import (BUS_ABOVE, CRASH, SERVER, TIMEOUT, free_port, run,
                     wait_for)

pytestmark = pytest.mark.sanitize
RDB = b"REDIS0009\x00\x03key\x05value\xff" + bytes(8)


class Systemd:
    """The receiving end of the notification socket."""

    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))
        self.env = {**os.environ, "NOTIFY_SOCKET": str(path)}

    def receive(self, timeout=TIMEOUT):
        self.socket.settimeout(timeout)
        return self.socket.recv(1000).decode()

    def skip_until(self, text):
        while text not in self.receive():
            pass

    def expect_new_extension(self):
        with contextlib.suppress(BlockingIOError):
            while True:
                assert "READY=1" not in self.receive(0)
        assert "EXTEND_TIMEOUT_USEC=60000000\n" in self.receive()


@pytest.fixture
def systemd(tmp_path):
    manager = Systemd(tmp_path / "notify")
    with manager.socket:
        yield manager


@pytest.fixture
def slow_node(start_node):
    """A stopped node that takes minutes to replay its commit log."""
    node = start_node("--appendonly", "yes")
    batch = node.client().pipeline(transaction=False)
    for i in range(4000):
        batch.set(f"key{i}", i)
    batch.execute()
    node.stop()
    node.options += ["--key-load-delay", 200_000]
    return node


def test_timeout_is_extended_while_dump_rdb_is_read(make_node, systemd):
    node = make_node("--supervised", "systemd")
    # The file is read twice: for libraries before the workers run, then for
    # keys. As a pipe, it holds up each pass for as long as the test wants.
    dump = node.dir / "dump.rdb"
    os.mkfifo(dump)
    node.start(wait=False, env=systemd.env)
    systemd.expect_new_extension()
    with dump.open("wb") as first_pass:
        # The second pass gets its own pipe, so that closing this one is not
        # taken for the end of its data.
        dump.unlink()
        os.mkfifo(dump)
        first_pass.write(RDB)
    wait_for(lambda: node.info("persistence")["loading"])
    systemd.expect_new_extension()
    dump.write_bytes(RDB)
    systemd.skip_until("READY=1")
    assert wait_for(lambda: node.call("GET", "key")) == "value"
    node.stop()
    assert systemd.receive() == "STOPPING=1\n"


@pytest.mark.ci
def test_timeout_is_extended_while_the_log_is_replayed(slow_node, systemd):
    node = slow_node.start(wait=False, env=systemd.env)
    systemd.skip_until("STATUS=Loading data: ")
    systemd.expect_new_extension()
    node.stop()
    systemd.skip_until("STOPPING=1")
    with pytest.raises(BlockingIOError):
        while True:
            assert "STATUS" not in systemd.receive(0)


@pytest.mark.ci
def test_timeout_is_extended_during_the_last_snapshot(make_node, systemd):
    node = make_node("--supervised", "systemd", "--save", "3600 1")
    node.start(env=systemd.env).call("SET", "key", "value")
    with subprocess.Popen(
            ["strace", "-f", "-o", os.devnull, "-p", str(node.process.pid),
             "-e", "inject=fsync,fdatasync:delay_enter=3s"],
            stderr=subprocess.PIPE, text=True) as slow_disk:
        try:
            if "attached" not in slow_disk.stderr.readline():
                pytest.skip("ptrace is not allowed")
            node.process.terminate()
            systemd.skip_until("STOPPING=1")
            systemd.expect_new_extension()
        finally:
            slow_disk.kill()
    assert node.process.wait(TIMEOUT) == 0
    assert node.start().call("GET", "key") == "value"


class Daemon:
    """A server that is started with daemonize and is expected to fail."""

    def __init__(self, directory):
        self.dir = directory
        self.port = free_port()

    def command(self, *options):
        return list(map(str, [
            SERVER, "--port", self.port, "--bind", "127.0.0.1", "--dir",
            self.dir, "--daemonize", "yes", "--pidfile", "pid", "--logfile",
            "log", *options]))

    def log(self):
        return (self.dir / "log").read_text()

    def pid(self):
        path = self.dir / "pid"
        return path.exists() and int(path.read_text() or 0)

    def assert_fails(self, cause, *options, code=1, prefix=()):
        result = run(*prefix, *self.command(*options))
        assert result.returncode == code
        assert result.stderr.count(cause) == 1 and cause in self.log()
        assert not CRASH.search(result.stderr + self.log())


@pytest.fixture
def daemon(tmp_path):
    daemon = Daemon(tmp_path)
    yield daemon
    if daemon.pid():
        with contextlib.suppress(ProcessLookupError):
            os.kill(daemon.pid(), signal.SIGKILL)


@pytest.mark.parametrize("mode", ["yes", "no"])
@pytest.mark.parametrize("listener", ["client", "bus", "admin"])
def test_busy_port(daemon, listener, mode):
    ports = {"client": daemon.port, "bus": daemon.port + BUS_ABOVE,
             "admin": free_port()}
    with socket.create_server(("127.0.0.1", ports[listener])):
        daemon.assert_fails(f"127.0.0.1:{ports[listener]}", "--daemonize", mode,
                            "--admin-port", ports["admin"])


@pytest.mark.parametrize("name, content, cause", [
    ("kula.node", b"?", "kula.node is damaged"),
    ("dump.rdb", RDB[:15], "Cannot load dump.rdb"),
], ids=["identity", "dump"])
def test_damaged_file(daemon, name, content, cause):
    (daemon.dir / name).write_bytes(content)
    daemon.assert_fails(cause)


def test_locked_directory(start_node):
    Daemon(start_node().dir).assert_fails("another kula-server runs")


def test_workers_cannot_be_created(daemon):
    if not shutil.which("strace") or run("strace", "true").returncode != 0:
        pytest.skip("strace is not usable")
    daemon.assert_fails(
        "cannot start the workers", "--io-threads", 16, prefix=[
            "env", "LSAN_OPTIONS=detect_leaks=0", "strace", "-f", "-o",
            os.devnull, "-e", "inject=clone,clone3:error=EAGAIN:when=10+"])
    assert "Ready" not in daemon.log()


def test_configuration_error_is_logged_without_the_value(daemon):
    daemon.assert_fails("wrong number of arguments", "--requirepass",
                        "hunter': x", "two", code=2)
    assert "hunter" not in daemon.log() and "two" not in daemon.log()


def test_check_config_writes_no_log(daemon):
    assert run(*daemon.command("--hz", "x", "--check-config")).returncode == 2
    assert not os.listdir(daemon.dir)


@pytest.mark.parametrize("options", [("--logfile", ""),
                                     ("--loglevel", "nothing")])
def test_cause_is_shown_without_a_log(daemon, options):
    (daemon.dir / "dump.rdb").write_bytes(RDB[:15])
    result = run(*daemon.command(*options))
    assert result.returncode == 1 and "Cannot load dump.rdb" in result.stderr


def test_cause_is_shown_once_if_the_log_is_the_terminal(daemon):
    with socket.create_server(("127.0.0.1", daemon.port)):
        result = run("sh", "-c", '"$@" 2>&1', "sh",
                     *daemon.command("--logfile", ""))
    assert result.stdout.count("cannot listen") == 1


def test_successful_start_prints_no_warnings(daemon):
    result = run(*daemon.command("--save", "60 1",
                                 "--appenddirname", "snapshot"))
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")
    wait_for(lambda: "The keys are only in memory" in daemon.log())


@pytest.mark.parametrize("number, cause", [
    (signal.SIGKILL, "killed by signal 9"), (signal.SIGTERM, "stopped before")])
def test_signal_during_the_load(slow_node, number, cause):
    daemon = Daemon(slow_node.dir)
    with subprocess.Popen(daemon.command(*slow_node.options), text=True,
                          stderr=subprocess.PIPE) as parent:
        os.kill(wait_for(daemon.pid), number)
        assert cause in parent.communicate(timeout=TIMEOUT)[1]
    assert parent.returncode == 1 and cause in daemon.log()
