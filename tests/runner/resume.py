"""Remember passes by the digest of their inputs, for --resume."""

import functools
import hashlib
import json
import os
import re
from pathlib import Path

from .results import Case

GENERATED = {".git", "build", "autom4te.cache", "node_modules", "__pycache__",
             "logs", ".cache", ".mypy_cache", ".pytest_cache"}
# A script depends on the whole source tree, except for these paths. Each counts
# only if the script, or a module that it imports, matches the second pattern.
RARE_INPUTS = {
    r"src/(?!.*\.mk$)": r'"src/(?!kula-)|src/redis/command|tests/sim',
    r"tests/(sim/|unit/|support/.*\.h$)": r"tests/sim",
    r"tests/trial/|utils/(trial|bench/)": r"trial|bench\b",
    r"utils/docs/|.*README$": r'docs|README"|trial|bench\b',
    r"tests/(system/test_\w+|process/\w+)\.py$": r"utils/trial|^#!/bin/",
}
IMPORT = re.compile(r"^\s*(?:from|import) (\w+)", re.M)
READS_GATE = re.compile(r"KULA_(FULL|RELEASE)|cases\.FULL|cases import.*FULL")
GATE = ("KULA_QUICK", "KULA_FULL", "KULA_RELEASE")
# These select tests or give them resources, and do not change what they check.
NEUTRAL = re.compile(r"KULA_(ONLY|TEST_|PORTS)")


def digest(*parts):
    return hashlib.sha256(repr(parts).encode()).hexdigest()


@functools.cache
def file_digest(path):
    return path.is_file() and hashlib.sha256(path.read_bytes()).hexdigest()


class Passes:
    def __init__(self, source, build):
        self.source, self.build = source, build
        self.folder = build / "tests/logs/passes"
        self.folder.mkdir(parents=True, exist_ok=True)
        self.tree = []
        for folder, folders, files in os.walk(source):
            folders[:] = sorted(set(folders) - GENERATED)
            self.tree += (str(Path(folder, file).relative_to(source))
                          for file in sorted(files))

    @functools.cache
    def tree_digest(self, pattern):
        return digest([(name, file_digest(self.source / name)) for name in
                       filter(re.compile(pattern).match, self.tree)])

    def modules(self, script):
        """Return the text of a script and of the test modules it imports."""
        texts, pending = {}, [script, script.with_name("conftest.py")]
        while pending:
            path = pending.pop()
            if path not in texts and path.is_file():
                texts[path] = path.read_text(errors="replace")
                pending += (self.source / "tests" / folder / f"{name}.py"
                            for name in IMPORT.findall(texts[path])
                            for folder in ("system", "process"))
        return texts

    def script_inputs(self, test, environment):
        """Return the inputs, and whether the gate changes what a case does."""
        texts = self.modules(self.source / test)
        text = "".join(texts.values())
        unused = [paths for paths, use in RARE_INPUTS.items()
                  if not re.search(use, text)
                  and not test.startswith("utils/lint/")]
        server = Path(environment["KULA_SERVER"])
        programs = [server, server.with_name("kula-ctl"),
                    self.build / "utils/bench/kula-load"]
        inputs = [text, list(map(file_digest, programs)),
                  self.tree_digest("".join(f"(?!{one})" for one in unused))]
        return inputs, not test.startswith("tests/system/") or any(
            READS_GATE.search(text) for path, text in texts.items()
            if path.name not in ("cases.py", "conftest.py"))

    def key_of(self, test, environment):
        """Return the digest of all that can change the result of a case."""
        program = self.build / test
        code = program.read_bytes() if program.is_file() else b""
        if code.startswith(b"\x7fELF"):
            inputs = [file_digest(program), self.tree_digest(
                r"tests/(golden|fuzz/corpus)/|redis-compat/|utils/kula"
                r"|tests/runner/")]
            is_scaled = b"KULA_FULL" in code
        else:
            inputs, is_scaled = self.script_inputs(test, environment)
        settings = [(name, value, file_digest(Path(value[:255])))
                    for name, value in sorted(environment.items())
                    if name.startswith(("KULA_", "SIM_", "ASAN_", "TSAN_"))
                    and name not in GATE and not NEUTRAL.match(name)]
        scale = [is_scaled and environment.get(name) == "1"
                 for name in ("KULA_FULL", "KULA_RELEASE")]
        return digest(test, inputs, settings, scale)

    def load(self, key):
        """Return the saved cases. A torn or missing file has none."""
        try:
            rows = json.loads((self.folder / key).read_text())
            return [Case(*row) for row in rows]
        except (OSError, ValueError, TypeError):
            return []

    def save(self, key, cases):
        (self.folder / key).write_text(json.dumps(cases))
