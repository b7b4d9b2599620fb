"""utils/lint/links must find each kind of broken link."""

from harness import TOP, run

FILES = {
    "README": "See utils/docs/reference/a-b.md and utils/docs/a-b.md.",
    "utils/docs/index.md": "[A](reference/a-b.md) [B](https://a.example/b.md)",
    "utils/docs/reference/a-b.md":
        "# Is it up?\n```\n# Code\n```\n[A](#is-it-up) [B](#code) [C](c.md)",
    "utils/docs/stray.md": "",
    "utils/page.1": r"See \fIreference/a\-b.md\fP and \fIa\-c.md\fP.",
    "utils/message.c": r'"see \"Is it up?\" in a-b.md, \"Gone\" in a-b.md"',
}


def test_only_broken_links_are_reported(tmp_path):
    (tmp_path / "utils/docs/reference").mkdir(parents=True)
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    result = run(TOP / "utils/lint/links", tmp_path)
    assert result.returncode == 1
    assert result.stdout.splitlines() == [
        "README: broken link to utils/docs/a-b.md",
        "utils/docs/reference/a-b.md: broken link to #code",
        "utils/docs/reference/a-b.md: broken link to c.md",
        "utils/docs/stray.md: not in utils/docs/index.md",
        "utils/message.c: broken link to a-b.md#gone",
        "utils/page.1: broken link to a-c.md"]
