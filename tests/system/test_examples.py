"""Run the manual's sessions against real servers, and compare their output."""

import contextlib
import re
import shlex

import pytest

from conda_forge import find_programs
from examples import Mismatch, Terminal, sessions, steps
from harness import SERVER, TOP, run
from test_docs import DOCS, Addresses, remove_with_daemons

PAGES = {path.name: path.read_text() for path in (
    DOCS / "first-ring.md", DOCS / "install.md", DOCS / "runbook.md",
    *sorted(DOCS.glob("reference/*.md")))}
# Output that depends on chance, besides times and sizes.
VARIES = {
    "autoscaling.md": ["no change is needed"],
    "commands.md": ["primary|owner"],
    "connecting.md": ['"6379"'],
    "latency.md": [r"127.0.0.1:\d{5}", r"on \d'"],
    "server-view.md": [r"fd=\d+"]}
# By default, a page with its own servers waits for --full.
MARKS = {"first-ring.md": [pytest.mark.ci], "consistency.md": [pytest.mark.ci],
         "kubernetes.md": [pytest.mark.full],  # needs helm
         "monitoring.md": [pytest.mark.full]}  # needs curl and jq


def starts_servers(text):
    return any(re.search(r"utils/start|kula-server --port", block)
               for block in sessions(text))


def pages(with_servers):
    default = [pytest.mark.full] * with_servers
    return [pytest.param(name, marks=MARKS.get(name, default))
            for name, text in PAGES.items()
            if sessions(text) and starts_servers(text) == with_servers]


@contextlib.contextmanager
def open_terminal(folder, addresses):
    terminal = Terminal(folder, addresses)
    try:
        yield terminal
    finally:
        terminal.close()
        remove_with_daemons(folder)


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    """The ring of utils/start. A page must undo its changes of settings."""
    folder = tmp_path_factory.mktemp("clone")
    with open_terminal(folder, Addresses(3)) as shared:
        shared.check("$", "utils/start", "")
        yield shared


@pytest.mark.parametrize("page", pages(with_servers=True))
def test_page_with_its_own_servers(page, tmp_path):
    addresses = Addresses(6, (6379, 7379, 8379, 9379, 26379))
    with open_terminal(tmp_path, addresses) as terminal:
        terminal.follow(PAGES[page], VARIES.get(page, ()))


@pytest.mark.parametrize("page", pages(with_servers=False))
def test_page_on_the_example_ring(page, started):
    if page == "kubernetes.md":
        path = find_programs("helm", ["helm"], ["kubernetes-helm"])
        started.check("$", f"PATH=$PWD/src:{shlex.quote(path)}; "
                           f"ln -s {TOP}/utils/helm utils", "")
    started.check("$", "redis-cli FLUSHALL", "OK")
    started.follow(PAGES[page], VARIES.get(page, ()))


def test_every_reference_page_has_an_example():
    lacking = [name for name, text in PAGES.items() if not any(
        output.strip(".\n") for block in sessions(text)
        for _, _, output in steps(block))]
    assert lacking == ["glossary.md"]


@pytest.mark.parametrize("example", [
    "127.0.0.1:6379> INCR counter\n(integer) 2\n",
    "127.0.0.1:6379> MGET a b\n1) (nil)\n",
    "$ kula-ctl version\nserver 2.0.0\nserver 2.0.0\n",
    "$ echo 3 copies\n2 copies\n",
    "$ echo '1  DOWN  5%'\n1  UP  5%\n",
    "$ kula-ctl no-such-verb\n...\n"],
    ids=["reply", "part", "line", "number", "table", "exit"])
def test_a_wrong_example_fails(example, started):
    started.check("$", "redis-cli FLUSHALL", "OK")
    with pytest.raises(Mismatch):
        started.follow(f"```console\n{example}```")


def test_help_starts_the_first_ring():
    lines = re.findall(r"^  (mkdir.*|.*--ring-seeds.*|kula-ctl.*)",
                       run(SERVER, "--help").stdout, re.M)
    commands = [command for block in sessions(PAGES["first-ring.md"])
                for _, command, _ in steps(block)]
    assert len(lines) == 5 and lines == commands[:5]
