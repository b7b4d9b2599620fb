"""utils/lint/levels must find what names a feature level below the floor."""

import shutil

import pytest

from harness import TOP, run

OLD = 11  # so that this file names no such level itself


@pytest.mark.parametrize("name, text, is_fault", [
    ("src/node/a.c", f"cmd_has_level(shared, FEATURE_LEVEL_{OLD})", True),
    ("src/node/a.h", f"/* From feature level\n * {OLD}, it is sent. */", True),
    ("utils/docs/index.md", f"Release {0.9} refuses it.", True),
    ("src/node/a.c", "cmd_has_level(shared, FEATURE_LEVEL_13)", False),
    ("utils/docs/index.md", "Release 1.0 has level 12.", False),
    ("src/storage/decoder.c", f"/* Level {OLD} wrote this. */", False),
    ("utils/CHANGELOG", f"0.9 (feature level {OLD})", False)])
def test_levels(tmp_path, name, text, is_fault):
    header = "src/base/feature_level.h"
    files = {name: text, header: "",
             "src/system/server/upgrade/README": "See storage/decoder.c."}
    for path, content in files.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(content)
    shutil.copy(TOP / header, tmp_path / header)
    result = run(TOP / "utils/lint/levels", tmp_path)
    assert result.returncode == is_fault
    assert (f"{name}:1: " in result.stdout) == is_fault
