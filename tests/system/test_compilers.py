"""Compilers that are newer than the gates' find nothing to warn about."""

import re

import pytest

from conda_forge import find_programs
from harness import TOP, run

CLANG = 23


@pytest.mark.release
@pytest.mark.alone
def test_a_current_clang_gives_no_warning():
    """Without --enable-checked, as users build. The gates' clang has it."""
    path = find_programs("clang", [f"clang-{CLANG}"], [f"clang={CLANG}"])
    warnings = re.findall(r"\s(-W(?!l,|error)[\w=-]+)",
                          (TOP / "configure.ac").read_text())
    assert "-Wconversion" in warnings
    headers = run("pkg-config", "--cflags", "lua5.1", "liblzf").stdout.split()
    done = run(f"clang-{CLANG}", "--no-default-config", "--sysroot=/",
               "-fsyntax-only", "-std=c23", "-D_GNU_SOURCE", "-DKULA_JEMALLOC",
               '-DKULA_VERSION="0"', "-Isrc", *headers,
               *warnings, "-Wno-unknown-warning-option",
               *sorted(TOP.glob("src/**/*.c")), cwd=TOP, env={"PATH": path},
               timeout=1800)
    assert done.returncode == 0 and not done.stderr, done.stderr
