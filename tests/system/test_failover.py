"""Real clients on five nodes, while the node that they use fails or stops.

The programs print "ok START END" for each operation, and "error TEXT". Celery's
producer also prints "sent START END". Run with -s to see how long each program
was interrupted.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from harness import Node, wait_for
from sentinels import enable_roles, enable_sentinel, master_of, wait_agreed
from test_applications import APPS, INTERPRETERS, NPM_FOLDER, require

pytestmark = pytest.mark.full
SENTINEL_CLIENTS = {
    "failover_python.py redis-py": "python3-redis",
    "failover_python.py celery": "python3-celery",
    "failover-node.js ioredis": "npm",
    "failover-node.js node-redis": "npm",
    "failover-sidekiq.rb": "ruby-sidekiq"}


class Program:
    def __init__(self, command, folder, **variables):
        name, *arguments = command.split()
        self.command = command
        self.path = folder / f"{command}.out"
        with self.path.open("a") as output:
            self.process = subprocess.Popen(
                [INTERPRETERS[Path(name).suffix], APPS / name, *arguments],
                cwd=folder, stdin=subprocess.DEVNULL, stdout=output,
                stderr=output, start_new_session=True,
                env={**os.environ, **variables, "PYTHONDONTWRITEBYTECODE": "1",
                     "NODE_PATH": str(NPM_FOLDER / "node_modules")})

    def lines(self, word):
        return [line.split()[1:] for line in
                self.path.read_text().split("\n")[:-1]
                if line.startswith(word + " ")]

    def first_success(self, since, word="ok"):
        """Wait for an operation that began after `since`; return its end."""
        def find():
            assert self.process.poll() is None, f"{self.command} exited"
            return min((float(end) for start, end in self.lines(word)
                        if float(start) > since), default=None)
        return wait_for(find, f"{self.command} to work")

    def longest_pause(self, since, word="ok"):
        ends = sorted(float(end) for _, end in self.lines(word))
        return max(b - a for a, b in zip(ends, ends[1:]) if b > since)

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        rest = [line for line in self.path.read_text().splitlines()
                if not line.startswith(("ok ", "sent "))]
        print(f"--- {self.command}", *dict.fromkeys(rest[-60:]), sep="\n")


@pytest.fixture
def start_program(tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda command, **variables: stack.enter_context(
            contextlib.closing(Program(command, tmp_path, **variables)))


def all_work(programs):
    now = time.time()
    for program in programs:
        program.first_success(now)


def leave(ring, node):
    other = next(other for other in ring if other is not node)
    result = other.ctl("leave", node.id(), "--yes", "--wait")
    assert result.returncode == 0, result.stdout + result.stderr
    wait_for(lambda: not node.is_running(), "the node to exit")


def test_sentinel_clients_outlive_their_node(make_ring, start_program):
    for package in SENTINEL_CLIENTS.values():
        require(package)
    ring = make_ring(5, "--requirepass", "secret", relay=True)
    for node in enable_sentinel(*ring):
        node.client_options = {"password": "secret"}
        node.ctl_options = ["-a", "secret"]
    wait_agreed(ring.start())
    assert len({master_of(ring[0], f"127.0.3.{n}") for n in range(1, 31)}) == 5

    def own_node():
        port = master_of(ring[0])[1]
        return next(node for node in ring if node.port == port)

    def rejoin(node):
        shutil.rmtree(node.dir)
        node.dir.mkdir()

    # The worst case: the clients' node is also the first of their Sentinels.
    sentinels = " ".join(f"{node.host}:{node.sentinel_port}" for node in
                         sorted(ring, key=lambda node: node is not own_node()))
    programs = [start_program(command, SENTINELS=sentinels, PASSWORD="secret")
                for command in SENTINEL_CLIENTS]
    for fault, begin, end in [
            ("frozen", Node.pause, Node.resume),
            ("cut off", lambda n: ring.partition([n]), lambda n: ring.heal()),
            ("removed", lambda n: leave(ring, n), rejoin),
            ("killed", Node.kill, None)]:
        victim = own_node()
        # Some clients stay where they are until their connection breaks.
        for node in set(ring) - {victim}:
            node.here("CLIENT", "KILL", "TYPE", "normal")
        all_work(programs)
        began = time.time()
        begin(victim)
        begun = time.time()
        for program in programs:
            # Celery's worker awaits BRPOP without any timeout. It works again
            # once the node does, which the next round checks.
            word = "sent" if fault == "frozen" and "celery" in program.command \
                else "ok"
            program.first_success(begun, word)
            print(f"{fault}: {program.command} paused for "
                  f"{program.longest_pause(began, word):.1f} s")
        if end:
            end(victim)
            wait_agreed(ring.start())


def test_clients_that_check_roles_outlive_their_node(make_ring, start_program):
    require("npm"), require("php-predis")
    ring = make_ring(3)
    enable_roles(*enable_sentinel(*ring))
    wait_agreed(ring.start())
    programs = [start_program(
        command, ROLE_PORTS=" ".join(f"{n.host}:{n.role_port}" for n in ring),
        SENTINELS=" ".join(f"{n.host}:{n.sentinel_port}" for n in ring))
        for command in ("failover-glide.js", "failover-predis.php")]
    all_work(programs)
    port = master_of(ring[0])[1]
    next(node for node in ring if node.port == port).kill()
    all_work(programs)
    wait_agreed(ring.start())
    all_work(programs)
    for program in programs:
        print(f"{program.command} paused for {program.longest_pause(0):.1f} s")


def test_node_redis_sees_no_rolling_restart_or_leave(make_ring, start_program):
    require("npm")
    ring = make_ring(5, "--planned-moves", "yes")
    ring.start()
    program = start_program(
        "failover-node.js direct",
        REDIS_URLS=" ".join(f"redis://{n.host}:{n.port}" for n in ring))
    for node in ring:
        all_work([program])
        node.restart()
        ring.wait_healthy()
    busiest = max(ring, key=lambda node: node.info()["connected_clients"])
    leave(ring, busiest)
    all_work([program])
    assert program.lines("error") == []
    print(f"longest pause: {program.longest_pause(0):.2f} s")
