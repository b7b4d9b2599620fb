"""kula-ctl says what it waits for, and how to correct a command."""

import contextlib
import subprocess

from harness import CTL, run, wait_for

USAGE, NO_AUTH = 2, 4


def test_waits_give_their_reason(start_node, make_node, tmp_path):
    node, absent = start_node(), make_node()
    waits = [(node, "status --nodes 2", "2"),
             (absent, "status", "Connection refused"),
             (absent, "ready", "Connection refused"),
             (node, "safe-to-stop", "lose their quorum")]
    with contextlib.ExitStack() as stack:
        output = stack.enter_context((tmp_path / "output").open("w"))
        for index, (at, words, _) in enumerate(waits):
            errors = stack.enter_context((tmp_path / str(index)).open("w"))
            stack.callback(stack.enter_context(subprocess.Popen(
                [CTL, "-p", str(at.port), *words.split(), "--wait=3600"],
                stdout=output, stderr=errors)).kill)
        for index, (_, words, reason) in enumerate(waits):
            line = wait_for((tmp_path / str(index)).read_text, words)
            assert line.startswith("kula-ctl: waiting: ") and reason in line
    assert (tmp_path / "output").read_text() == ""


def test_export_does_not_take_a_server_for_a_file(start_node, tmp_path):
    node = start_node()

    def export(word):
        return run(CTL, "-p", node.port, "export", word, cwd=tmp_path)

    for host in "127.0.0.1", "localhost", "[::1]":
        word = f"{host}:{node.port}"
        result = export(word)
        assert result.returncode == USAGE and f"redis://{word}" in result.stderr
        assert not (tmp_path / word).exists()
    for name in "backup-12:30", f"{word}.rdb", f"./{word}":
        assert export(name).returncode == 0 and (tmp_path / name).exists()
    assert export(word).returncode == USAGE


def test_a_missing_password_names_its_option(start_node, tmp_path):
    locked, other = start_node(), start_node()
    backup, url = tmp_path / "backup", f"redis://127.0.0.1:{other.port}"
    assert other.ctl("backup", backup).returncode == 0
    locked.call("CONFIG", "SET", "requirepass", "secret")
    for words in (["status"], ["ready"], ["nodes"], ["jobs"], ["safe-to-stop"],
                  ["upgrade", "status"], ["backup", backup],
                  ["restore", backup], ["export", tmp_path / "file"],
                  ["import", url], ["compare", url], ["export", url]):
        result = locked.ctl(*words)
        assert result.returncode == NO_AUTH, words
        assert "REDISCLI_AUTH or -a" in result.stderr, words
    for verb in "import", "compare", "export":
        result = other.ctl(verb, f"redis://127.0.0.1:{locked.port}")
        assert result.returncode == NO_AUTH, verb
        assert "REDISCLI_AUTH" not in result.stderr, verb
        assert "KULA_SOURCE_AUTH" in result.stderr, verb
