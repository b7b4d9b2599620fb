"""utils/lint/texts must find code that decides by a finding's text."""

import pytest

from harness import TOP, run


@pytest.mark.parametrize("name, expression, is_fault", [
    ("cluster/diagnosis/verdict.c", 'strstr(text, "TLS fails")', True),
    ("system/server/edits.c", "strchr(error, 39)", True),
    ("node/other.c", 'strncmp(finding->text, "No", 2)', True),
    ("node/other.c", 'strncmp(name, "tls-", 4)', False),
    ("cluster/diagnosis/matcher.c", 'strstr(text, "TLS fails")', False),
])
def test_only_the_matcher_may_search(tmp_path, name, expression, is_fault):
    path = tmp_path / "src" / name
    path.parent.mkdir(parents=True)
    path.write_text(f"bool\ndecide(void)\n{{\n    return {expression};\n}}\n")
    result = run(TOP / "utils/lint/texts", tmp_path)
    assert result.returncode == is_fault
    assert (f"{name}:4: decide calls" in result.stdout) == is_fault
