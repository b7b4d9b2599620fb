"""ring-file-auto-reload: a node loads a changed ring file without a signal."""

import pytest

from harness import CTL, run, wait_for

pytestmark = pytest.mark.ci


def test_only_a_node_with_the_directive_reloads(make_node, tmp_path):
    def replace(text):
        ring.with_name("next").write_text(text)
        ring.with_name("next").replace(ring)

    def start(*options):
        node = make_node()
        node.options[:0] = ["--ring-file", ring, *options]
        return node.start()

    run(CTL, "init", "shop", "127.0.0.1", cwd=tmp_path, check=True)
    ring = tmp_path / "shop/ring"
    whole = ring.read_text()
    text = "ring-name shop\n" + whole[whole.index("-----BEGIN"):]
    replace(text)
    watching, other = start("--ring-file-auto-reload", "yes"), start()

    replace(text[:-40])
    wait_for(lambda: "cut short" in watching.log())
    replace("maxclients 77\n" + text)
    wait_for(lambda: watching.client().config_get("maxclients") == {
        "maxclients": "77"})
    replace("maxclients 78\n" + text)
    wait_for(lambda: watching.log().count("configuration reloaded") == 2)
    assert watching.log().count("has changed: reloading") == 3
    assert "reload" not in other.log().replace(str(tmp_path), "")
