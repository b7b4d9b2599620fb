"""Other users of a host see no secret among a program's arguments."""

import socket
import subprocess
from pathlib import Path

from harness import CTL, TIMEOUT, wait_for


def arguments_of(process):
    return Path(f"/proc/{process.pid}/cmdline").read_text()


def test_server(start_node):
    node = start_node("--requirepass", "--hush1",
                      "--ring-secret " + "hush" * 8,
                      "--user", "app", "on", ">hush2", "+ping",
                      "--MasterAuth", "hush3", "--maxclients", 77)
    assert "hush" not in arguments_of(node.process)
    assert arguments_of(node.process).endswith("--maxclients\00077\0")
    wait_for(lambda: node.client(password="--hush1").ping())
    assert node.client(username="app", password="hush2").ping()


def test_ctl():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT)
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        with subprocess.Popen(
                [CTL, "-u", f"redis://:hush@hush@{address}", "--pass=hush2",
                 "-a", "hush3", "--timeout", str(TIMEOUT), "nodes"]) as ctl:
            with listener.accept()[0] as connection:
                shown, request = arguments_of(ctl), connection.recv(100)
    assert "hush" not in shown and address in shown
    assert b"hush3" in request
