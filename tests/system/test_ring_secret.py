"""The ring secret: its forms in a file, and its rotation."""

import pytest

from admin_port import start_with_admin
from harness import wait_for
from releases import LATEST, old_server
from test_reload import reload, setting, use_file


def test_bom_blanks_and_line_endings_are_ignored(make_ring):
    ring = make_ring(3, "--ring-secret-file", "secret")
    forms = [b"first half\nsecond half", b"first half \rsecond half\t\r\r",
             b"\xef\xbb\xbffirst half\r\nsecond half\r\n"]
    for node, form in zip(ring, forms):
        (node.dir / "secret").write_bytes(form)
    ring.start()
    ring[1].call("SET", "key", "value")
    assert ring[2].call("GET", "key") == "value"


def test_rotation(make_ring, make_node, tmp_path):
    ring = make_ring(3, "--quorum-mode", "strict")
    for node in ring:
        path = use_file(node, tmp_path, "ring-secret of-last-year\n")
    ring.start()

    path.write_text("ring-secret of-this-year\n")
    assert "reload all nodes first" in ring[0].ctl("safe-to-stop").stdout
    for node in ring[:2]:
        log = reload(node)
        assert "changed ring-secret" in log and "needs a restart" not in log
    wait_for(lambda: ring[0].ctl("safe-to-stop").stdout.count(
        "has not loaded the new ring secret") == 1)
    reload(ring[2])
    wait_for(lambda: "still accepted" in ring[0].ctl("status").stdout)
    for count, node in enumerate(ring, 1):
        assert node.ctl("safe-to-stop", "--reserve", "--wait").returncode == 0
        node.restart()
        ring.wait_healthy()
        assert node.call("INCR", "restarts") == count
        assert "wrong secret" not in node.log()
        assert "-year" not in node.log()
    assert "still accepted" not in ring[0].ctl("status").stdout

    late = make_node("--ring-secret", "of-last-year", "--ring-seeds",
                     *ring.seeds).start(wait=False)
    wait_for(lambda: "it has another secret" in late.log())


def test_a_changed_file_needs_no_signal(make_ring):
    """In a rollout, the new pod may get the Secret before the others."""
    ring = make_ring(2, "--ring-secret-file", "secret")
    for node in ring:
        (node.dir / "secret").write_text("old")
    ring.start()
    ring[0].stop()
    (ring[0].dir / "secret").write_text("new")
    ring[0].start(wait=False)
    wait_for(lambda: "wrong secret" in ring[0].log())
    (ring[1].dir / "secret").write_text("new")
    ring.wait_healthy()
    assert ring[1].log().count("loaded a new secret") == 1


@pytest.mark.full
def test_a_node_that_missed_the_rotation_needs_a_reload(make_ring, tmp_path):
    ring = make_ring(3)
    paths = [use_file(node, tmp_path / f"etc{index}", "ring-secret old\n")
             for index, node in enumerate(ring)]
    ring.start()
    ring[2].stop()
    for node, path in zip(ring[:2], paths):
        path.write_text("ring-secret new\n")
        reload(node)
    ring[0].restart()
    ring[2].start()
    wait_for(lambda: "it has another secret" in ring[0].ctl("status").stdout)
    wait_for(lambda: f"(bus {ring.seeds[2]}) has not loaded" in
             ring[1].ctl("safe-to-stop").stdout)
    paths[2].write_text("ring-secret new\n")
    reload(ring[2])
    ring.wait_healthy()
    wait_for(lambda: "another secret" not in ring[0].ctl("status").stdout)


def test_only_a_bad_edit_of_the_secret_fails_a_reload(make_node, tmp_path):
    node, line = make_node(), f"ring-secret-file {tmp_path}/secret\n"
    path = use_file(node, tmp_path, line)
    (tmp_path / "secret").write_text("old")
    node.start()
    path.write_text(f"{line}ring-secret new\ntimeout 100\n")
    log = reload(node)
    assert "both set" in log and "reload failed" in log
    assert setting(node, "timeout") == "0"
    (tmp_path / "secret").unlink()
    path.write_text(f"{line}timeout 100\n")
    assert "secret stays" in reload(node)
    assert setting(node, "timeout") == "100"
    (tmp_path / "secret").write_text("old")
    path.write_text("ring-secret new\n")
    assert "changed ring-secret" in reload(node)
    assert setting(node, "ring-secret-file") == ""


def test_only_a_valid_new_secret_is_kept(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "ring-secret old\n")
    node.start()
    for text, message in (("ring-secret-file absent\n", "reload failed"),
                          (f"ring-secret {'x' * 1025}\n", "1024"),
                          ("", "needs a restart")):
        path.write_text(text)
        assert message in reload(node)
        assert setting(node, "ring-secret") == "old"
    path.write_text("ring-secret new\n")
    reload(node)
    node.call("CONFIG", "REWRITE")
    assert setting(node.restart(), "ring-secret") == "new"


@pytest.mark.full
def test_the_last_release_connects_and_rotates(make_ring, tmp_path):
    ring = make_ring(3, "--ring-secret-file", tmp_path / "secret")
    (tmp_path / "secret").write_text("old")
    new = ring[0].server
    for node in ring:
        node.server = old_server(LATEST)
    admins = start_with_admin(ring)
    assert ring[0].ctl("safe-to-stop", "--wait").returncode == 0
    ring[0].server = new
    ring[0].restart()
    ring.wait_healthy()
    wait_for(lambda: admins[0].api("overview")["health"]["verdict"] ==
             "HEALTHY")
    (tmp_path / "secret").write_text("new")
    for node in ring:
        reload(node)
    for count, node in enumerate(ring[:2], 1):
        assert node.ctl("safe-to-stop", "--reserve", "--wait").returncode == 0
        node.restart()
        ring.wait_healthy()
        assert node.call("INCR", "restarts") == count
