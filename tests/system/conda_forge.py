"""Programs that Debian lacks, or has only in old versions."""

import os
import shutil
from pathlib import Path

import pytest

from harness import SERVER, run


def find_programs(folder, programs, packages):
    """Return a PATH with `programs`, which micromamba installs if necessary."""
    prefix = Path(os.environ.get("KULA_TOP_BUILDDIR", SERVER.parents[1]),
                  "tests/logs", folder).resolve()
    path = f"{os.environ['PATH']}:{prefix}/bin"

    def find_missing():
        return [name for name in programs if not shutil.which(name, path=path)]

    if find_missing() and shutil.which("micromamba"):
        why = run("micromamba", "create", "-y", "-q", "-p", prefix, "-c",
                  "conda-forge", *packages, timeout=600).stderr[-200:]
        assert not find_missing(), why
    if find_missing():
        pytest.skip(f"needs {', '.join(find_missing())}, or micromamba")
    return path
