"""Fixtures that start servers and remove them after each test."""

import contextlib
import re
import shutil
import sys
from pathlib import Path

import pytest

# redis-py uses this parser if it is installed, and then refuses some replies.
sys.modules["hiredis"] = None

from cases import GATES, cpu_seconds  # noqa: E402
from certificates import Authority  # noqa: E402
from harness import CRASH, SERVER, Node, Ring, lasting_ring  # noqa: E402
from redis_peer import REDIS, Redis  # noqa: E402
from redis_py import keep_error_codes  # noqa: E402
from resident import sampling  # noqa: E402

keep_error_codes()


def pytest_addoption(parser):
    parser.addoption("--shard", default="0/1", metavar="INDEX/COUNT",
                     help="run only this part of the cases")
    parser.addoption("--passed", default="/dev/null", metavar="FILE",
                     help="skip the cases that FILE names, for --resume")


def pytest_collection_modifyitems(config, items):
    """A shard has consecutive cases, because those share their fixtures."""
    index, count = map(int, config.getoption("shard").split("/"))
    items[:] = items[len(items) * index // count:
                     len(items) * (index + 1) // count]
    # The common ring then runs no longer than it is needed.
    items.sort(key=lambda item: "common_ring" in item.fixturenames)
    asked = re.findall(r"\w+", config.option.markexpr)[:1]  # as in `-m full`
    passed = Path(config.getoption("passed")).read_text().splitlines()
    for item in items:
        gate = next(filter(item.get_closest_marker, GATES), None)
        if gate and not GATES[gate] and gate not in asked:
            item.add_marker(pytest.mark.skipif(True, reason=f"needs --{gate}"),
                            append=False)
        elif f"system/{item.path.name} {item.name}" in passed:
            item.add_marker(pytest.mark.skip("passed earlier"))


def pytest_runtest_protocol(item):
    item.cpu_before = cpu_seconds()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Report a case's CPU time, and skip it if a program is not in PATH."""
    if call.when == "teardown":
        item.user_properties.append(
            ("cpu", round(cpu_seconds() - item.cpu_before, 2)))
    report = (yield).get_result()
    if (call.excinfo and call.excinfo.type is FileNotFoundError
            and call.excinfo.traceback[-1].name == "_execute_child"
            and "/" not in str(program := call.excinfo.value.filename)):
        report.outcome = "skipped"
        report.longrepr = str(item.path), 0, f"{program} is not installed"


@pytest.fixture
def make_node(tmp_path):
    """make_node(*options) returns a Node that is not started yet."""
    nodes = []

    def make(*options, server=SERVER):
        nodes.append(Node(tmp_path / f"node{len(nodes)}", options, server))
        return nodes[-1]

    yield make
    for node in nodes:
        node.close()
        shutil.rmtree(node.dir, ignore_errors=True)
        print(f"--- {node.log_path}", *node.log().splitlines()[-20:], sep="\n")
    for node in nodes:
        assert not CRASH.search(node.log()), node.log()


@pytest.fixture
def start_node(make_node):
    """start_node(*options) returns a single Node that serves requests."""
    return lambda *options, **more: make_node(*options, **more).start()


@pytest.fixture
def make_ring(make_node):
    """make_ring(count, *options, relay=False) returns an unstarted Ring."""
    rings = []

    def make(count, *options, relay=False):
        rings.append(Ring(make_node, options, relay))
        rings[-1].add(count)
        return rings[-1]

    yield make
    for ring in rings:
        ring.close()


@pytest.fixture
def start_ring(make_ring):
    """start_ring(count, *options, relay=False) returns a healthy Ring."""
    return lambda *arguments, **more: make_ring(*arguments, **more).start()


@pytest.fixture(params=["no-log",
                        pytest.param("defaults", marks=pytest.mark.full)])
def measured_ring(make_ring, request):
    """As make_ring, for tests of peak(). Each of them runs twice, because the
    peak is exact only without a log."""
    if request.param == "no-log":
        yield lambda *arguments: make_ring(*arguments, "--save", "")
        return
    with contextlib.ExitStack() as stack:
        yield lambda *arguments: stack.enter_context(
            sampling(make_ring(*arguments)))


@pytest.fixture(scope="session")
def session_ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("common"), 5) as ring:
        yield ring.start()


@pytest.fixture
def common_ring(session_ring):
    """Five empty nodes with default settings, which other tests use too.

    Change no setting and inject no fault."""
    session_ring[0].call("FLUSHALL")
    for node in session_ring:
        node.call("CONFIG", "RESETSTAT")
    yield session_ring
    for node in session_ring:
        while node.clients:
            node.clients.pop().connection_pool.disconnect()


@pytest.fixture
def start_redis(tmp_path):
    """start_redis(*options, start=True) returns a real Redis server."""
    servers = []

    def make(*options, start=True, **more):
        if not REDIS:
            pytest.skip("redis-server is not installed")
        servers.append(
            Redis(tmp_path / f"redis{len(servers)}", *options, **more))
        return servers[-1].start() if start else servers[-1]

    yield make
    for server in servers:
        server.close()
        shutil.rmtree(server.dir, ignore_errors=True)


@pytest.fixture(scope="session")
def authority(tmp_path_factory):
    """The CA that servers and clients trust."""
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="session")
def stranger(tmp_path_factory):
    """Another CA."""
    return Authority(tmp_path_factory.mktemp("stranger"))
