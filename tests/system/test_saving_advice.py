"""What the status and the log advise about save rules and the directory."""

import json
import os

import pytest

from harness import SERVER, TIMEOUT, run, wait_for
from releases import LATEST, old_server
from test_bus_admission import GUEST
from test_default_saving import (NO_LINKS, await_finding, await_logs, findings,
                                 preload, read_only, stop_all, use)

pytestmark = pytest.mark.full
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def start_as_guest(node):
    """That account may be unable to reach the program and folder by path."""
    node.options += ["--dir", "."]
    with SERVER.open() as program:
        node.server = f"/proc/self/fd/{program.fileno()}"
        return node.start(cwd=node.dir, user=GUEST, group=GUEST,
                          extra_groups=[], pass_fds=[program.fileno()])


def snapshot_files(node):
    return {path.name: (path.stat().st_ino, path.read_bytes())
            for path in (node.dir / "snapshot").iterdir()}


@pytest.mark.parametrize("obstacle", [
    pytest.param("account", marks=needs_root), "links"])
def test_a_snapshot_is_loaded_where_none_can_be_saved(start_node, tmp_path,
                                                      obstacle):
    node = start_node()
    node.call("SET", "key", "saved")
    node.stop()
    before = snapshot_files(node)
    if obstacle == "account":
        run("chmod", "-R", "a+rX", node.dir, check=True)
        start_as_guest(node)
    else:
        node.start(env=preload(NO_LINKS, tmp_path))
    assert node.call("GETSET", "key", "new") == "saved"
    await_finding(node, "cannot-save")
    assert "only in memory" in node.log()
    node.stop()
    assert snapshot_files(node) == before


@needs_root
def test_a_failed_snapshot_names_the_permission(make_node):
    node = make_node()
    run("chown", "-R", GUEST, node.dir, check=True)
    start_as_guest(node).call("SET", "key", 1)
    node.dir.chmod(0o555)
    node.process.terminate()
    text = wait_for(lambda: findings(node).get("log-unwritable"))
    assert "cannot save a snapshot: permission denied" in text
    node.dir.chmod(0o755)
    wait_for(lambda: "log-unwritable" not in findings(node))
    node.stop()


def test_a_log_that_overrides_its_line_needs_no_note(start_ring):
    ring = start_ring(2, "--save", "900 1", "--appendonly", "no")
    await_logs(ring)
    assert "value-changed" not in findings(ring[0])
    ring[0].here("CONFIG", "SET", "save", "800 1")
    assert "one for save." in wait_for(
        lambda: findings(ring[0]).get("value-changed"))


def test_only_settings_differ_and_not_their_effects(make_ring):
    ring = make_ring(3)
    with read_only(ring[2:]):
        await_logs(ring.start()[:2])
        assert "settings-differ" not in findings(ring[0])
        ring[1].here("CONFIG", "SET", "save", "")
        await_logs([ring[1]], False)
        assert findings(ring[0])["settings-differ"] == (
            "The nodes differ in save. Make their files equal.")
        ring[0].here("CONFIG", "SET", "appendonly", "yes")
        assert "appendonly" in findings(ring[0])["settings-differ"]


def test_a_replaced_log_is_not_offered_for_loading(start_ring):
    ring = start_ring(3)
    node = ring[0]
    await_logs(ring)
    node.call("SET", "key", 1)
    node.stop()
    for marker in "kept", "implied":  # as the previous release removes them
        (node.dir / "appendonlydir" / marker).unlink()
    await_logs(ring.start())
    assert "A new one replaces it" in node.log()
    assert "--appendonly yes" not in node.log()


def test_an_upgrade_gives_no_false_advice(make_ring):
    ring, old = make_ring(3), old_server(LATEST)
    use(ring, old)
    ring.start()[0].call("SET", "key", 1)
    for node, server in [(ring[0], SERVER), (ring[0], old), (ring[0], SERVER),
                         (ring[1], SERVER)]:
        node.server = server
        node.restart()
        for asked in ring:
            status = asked.ctl("status", "--json", f"--wait={TIMEOUT}")
            assert status.returncode == 0, status.stdout
            assert json.loads(status.stdout)["findings"] == []
        assert ring[2].ctl("safe-to-stop", ring[2].id(),
                           "--force").returncode == 0
        await_logs([node], server == SERVER)
    assert "--appendonly yes" not in ring[0].log()
    stop_all(ring)
