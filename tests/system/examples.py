"""Run a page's `console` blocks as its reader would, and check the output.

test_examples.py runs all such blocks of a page in order, with free ports in
place of the usual ones. A line's beginning says what it is:

    $                 A shell command. It continues on lines that are indented
                      by two spaces or more.
    [10.0.0.1]$       The same, on another host
    127.0.0.1:6380>   A command in redis-cli. Each address has one connection,
                      until the block ends.
    >>>               A line of Python
    anything else     Output, in which ... stands for any text

A block without a prompt is the next message of the previous block's subscriber.

A reply must match in full. A shell command must print every line that is
shown, but may print more, and in any order. If no line is shown, it must exit
with 0. Times, sizes, node numbers and the figures in tables may differ; list
anything else that varies in VARIES of test_examples.py. Reports such as
`kula-ctl status` are repeated until they match, so use one to wait for a state.

Most pages share the ring of utils/start, which is flushed for each page. Such
a page must undo its settings. To stop nodes or pass options, begin the page
with utils/start or kula-server. It then gets its own servers, and runs only
with --full.
"""

import contextlib
import io
import os
import re
import select
import shlex
import shutil
import signal
import subprocess

import pytest

import resp
from harness import SERVER, TIMEOUT, wait_for
from test_docs import PATIENCE, make_built_clone

PROMPT = re.compile(r"^(\$|\[[\d.]+\]\$|>>>|[\d.]+:\d+(?:\[\d+\])?(?:\(TX\))?>)"
                    r" (.*(?:\n  .*)*)\n", re.M)
# These only report a state, which the ring may not have reached yet.
REPORT = re.compile(
    r"(kula-ctl (-[hp] \S+ )?(status|ring|events|hints|repair|disk|latency|top"
    r"|memory|slowlog|autoscale|prefixes|config (get|diff))"
    r"|curl|grep|redis-cli.* INFO|SENTINEL|ROLE|CLUSTER)")
# These differ from run to run.
FIGURE = "|".join((
    r"(?<=[Nn]ode )\d+", r"\bmyhost\b",
    r"\b[\da-f]{8,}\b",  # an id or a timestamp
    r"(?<![\w.])(?:\d+\.\d+|0\.\d+\.\d+)(?![\w.%])",  # a decimal or our version
    r"\b\d[\d.]*(?:%|(?= ms\b)|(?:[mu]?s|[BKMG])\b)"))  # a figure with a unit
CELL = r"(?<!\S)(?:\d[\w.%/]*|-)(?!\S)"


class Mismatch(Exception):
    pass


def sessions(text):
    return re.findall(r"^```console\n(.*?)^```", text, re.M | re.S)


def steps(block):
    """Return (prompt, command, output) triples."""
    first, *rest = PROMPT.split(block)
    return [("", "", first)] * bool(first) + list(zip(*[iter(rest)] * 3))


def as_redis_cli(reply):
    """Format a reply. The real program's subscriber differs by version."""
    if isinstance(reply, list):
        width = len(str(len(reply)))
        return "\n".join(
            f"{number:{width}}) " +
            as_redis_cli(item).replace("\n", "\n" + " " * (width + 2))
            for number, item in enumerate(reply, 1)) or "(empty array)"
    if isinstance(reply, bytes):
        return '"' + re.sub(r'(["\\])', r"\\\1", reply.decode("latin-1")) + '"'
    if reply is None:
        return "(nil)"
    return {"+": "", "-": "(error) ", ":": "(integer) "}[reply[0]] + reply[1:]


class Terminal:
    """Shells, redis-cli and Python, in a clone that has been built."""

    def __init__(self, folder, addresses):
        self.folder, self.addresses = folder, addresses
        self.shells, self.connections, self.names = {}, {}, {}
        self.subscriber, self.varies = None, ()
        make_built_clone(folder, self.addresses)
        # No program may use its default port, which is not ours.
        port = self.addresses.port
        (folder / "build/run/arguments").unlink()
        self.wrap(SERVER, f'case $1 in --*) set -- --port {port} {PATIENCE} '
                          '--bind 127.0.0.1 "$@"; esac')
        if program := shutil.which("redis-cli"):
            self.wrap(program, f'set -- -p {port} "$@"')
        self.env = {**os.environ, "KULA_URL": f"redis://127.0.0.1:{port}",
                    "PATH": f"{folder}/src:{os.environ['PATH']}",
                    "no_proxy": "*"}

    def wrap(self, program, line):
        path = self.folder / "src" / os.path.basename(program)
        path.unlink(missing_ok=True)
        path.write_text(f'#!/bin/sh\n{line}\nexec {program} "$@"\n')
        path.chmod(0o755)

    def in_shell(self, command, prompt="$"):
        """Return the exit code and output. Each host's prompt has a folder."""
        if prompt not in self.shells:
            home = self.folder / prompt.strip("[]$")
            home.mkdir(exist_ok=True)
            self.shells[prompt] = subprocess.Popen(
                "bash", cwd=home, env=self.env, start_new_session=True,
                text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        shell, output = self.shells[prompt], self.folder / "output"
        output.unlink(missing_ok=True)  # a background job may have it open
        print(f"{{ {command}\n}} >{output} 2>&1 </dev/null; echo $?",
              file=shell.stdin, flush=True)
        assert select.select([shell.stdout], [], [], 2 * TIMEOUT)[0], command
        code, text = int(shell.stdout.readline()), output.read_text()
        if missing := re.search(r"(\S+): command not found", text):
            pytest.skip(f"{missing[1]} is not installed")
        return code, text

    def in_redis_cli(self, command, prompt):
        address = re.match(r"(.*):(\d+)", prompt).groups()
        if address not in self.connections:
            self.connections[address] = resp.Client(
                resp.connect((address[0], int(address[1])), TIMEOUT))
        if "SUBSCRIBE " in command:
            self.subscriber = self.connections[address]
        return as_redis_cli(self.connections[address](*shlex.split(command)))

    def in_python(self, command):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            exec(compile(command, "example", "single"), self.names)
        return output.getvalue()

    def enter(self, prompt, command):
        """Return the exit code and the output of one command."""
        prompt, command = map(self.addresses.localize, (prompt, command))
        if prompt.endswith("$"):
            # --no-raw formats replies as on a terminal.
            return self.in_shell(
                re.sub("^redis-cli", "redis-cli --no-raw", command), prompt)
        if prompt == ">>>":
            return 0, self.in_python(command)
        if prompt:
            return 0, self.in_redis_cli(command, prompt)
        return 0, as_redis_cli(self.subscriber.reply())

    def pattern(self, line, is_table=False):
        varying = (r"\.\.\.", *self.varies, *[CELL] * is_table, FIGURE)
        pieces = re.split(f"({'|'.join(varying)})", " ".join(line.split()))
        return "".join(
            re.escape(self.addresses.localize(piece)) if index % 2 == 0 else
            ".*" if piece == "..." or " " in piece else r"\S+"
            for index, piece in enumerate(pieces))

    def agrees(self, prompt, shown, code, output):
        printed = [" ".join(line.split()) for line in output.splitlines()]
        if not prompt.endswith("$"):
            return bool(re.fullmatch(
                "\n".join(map(self.pattern, shown.splitlines())),
                "\n".join(printed), re.S))
        # A busy machine adds lines, and nodes get their numbers by chance.
        wanted = [line for line in shown.splitlines() if line.strip(". ")]
        for line in wanted:
            pattern = self.pattern(line, is_table="  " in line.strip())
            found = [text for text in printed if re.fullmatch(pattern, text)]
            if not found:
                return False
            printed.remove(found[0])
        return bool(wanted) or code == 0

    def check(self, prompt, command, shown):
        def attempt():
            code, output = self.enter(prompt, command)
            if not self.agrees(prompt, shown, code, output):
                raise Mismatch(f"{prompt} {command}\n{output}\n"
                               f"exited with {code}; the page has:\n{shown}")
            return True

        if REPORT.match(command):
            with contextlib.suppress(AssertionError):
                return wait_for(attempt, errors=Mismatch)
        attempt()
        # On a busy machine, the script returns before the ring has settled.
        if command.startswith("utils/start"):
            self.check("$", f"kula-ctl status --wait={TIMEOUT}", "")

    def follow(self, text, varies=()):
        """`varies` has patterns for further parts of the output to ignore."""
        self.varies = varies
        for block in sessions(text):
            if PROMPT.match(block):
                self.disconnect()
            for step in steps(block):
                self.check(*step)

    def disconnect(self):
        while self.connections:
            self.connections.popitem()[1].close()

    def close(self):
        self.disconnect()
        for shell in self.shells.values():
            os.killpg(shell.pid, signal.SIGKILL)
            shell.communicate()
