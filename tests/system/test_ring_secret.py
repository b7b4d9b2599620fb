"""The ring secret: its forms in a file, and its rotation."""

import pytest

from admin_port import start_with_admin
from harness import wait_for
from releases import LEVEL7, old_server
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


@pytest.mark.parametrize("name, form", [
    ("kula.conf", "ring-secret {}\n"),
    pytest.param("secret", "{}\n", marks=pytest.mark.full)])
def test_rotation(make_ring, make_node, tmp_path, name, form):
    ring = make_ring(3, "--quorum-mode", "strict")
    for node in ring:
        use_file(node, tmp_path, f"ring-secret-file {tmp_path}/secret\n")
    (tmp_path / name).write_text(form.format("of-last-year"))
    ring.start()

    (tmp_path / name).write_text(form.format("of-this-year"))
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


def test_only_a_valid_new_secret_is_kept(make_node, tmp_path):
    node = make_node()
    path = use_file(node, tmp_path, "ring-secret old\n")
    node.start()
    for text, message in (("ring-secret-file absent\n", "secret stays"),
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
def test_the_last_release_connects_but_cannot_rotate(make_ring, tmp_path):
    ring = make_ring(3, "--ring-secret-file", tmp_path / "secret")
    (tmp_path / "secret").write_text("old")
    new = ring[0].server
    for node in ring:
        node.server = old_server(LEVEL7)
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
    assert "has not loaded" in ring[0].ctl("safe-to-stop").stdout
