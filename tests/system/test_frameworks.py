"""The settings in frameworks.md, as printed, on the ring of `kula-ctl init`.

Each program in frameworks/ reads them from the file that their first line
names. It prints a line after each round of work, and exits at any error.
"""

import contextlib
import os
import re
import shutil
import signal
import struct
import subprocess
from pathlib import Path

import pytest

from harness import wait_for
from production_ring import production_ring
from test_applications import INTERPRETERS, NPM_FOLDER, require
from test_docs import DOCS, code_blocks

# By the page's heading: the program, and the package that it needs.
PROGRAMS = {"Django": ("django_site.py", "python3-django-redis"),
            "Celery": ("celery_site.py", "python3-celery"),
            "Rails": ("rails_site.rb", "ruby-railties"),
            "Sidekiq": ("sidekiq_site.rb", "ruby-sidekiq"),
            "BullMQ": ("bullmq_site.js", "npm"),
            "Laravel": ("laravel_site.php", "php-laravel-framework")}


def write_settings(heading, ring, folder):
    """Only the Sentinels' addresses change."""
    def address(match):
        node = ring[int(match[1]) - 1]
        return f"{node.host}{match[2]}{node.sentinel_port}"

    shutil.copy(ring.files.ca, folder)
    for block in code_blocks("frameworks.md", heading, r"\w+"):
        file = folder / re.search(r"[\w/]+\.(py|rb|js|php)\b", block)[0]
        text = re.sub(r"10\.0\.0\.(\d)(\D+)26379", address, block)
        assert "10.0.0." not in text
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)


class Program:
    def __init__(self, heading, ring, folder):
        source = Path(__file__).with_name("frameworks") / PROGRAMS[heading][0]
        self.heading, self.folder = heading, folder
        folder.mkdir()
        write_settings(heading, ring, folder)
        with open(folder / "rounds", "w") as rounds, \
                open(folder / "errors", "w") as errors:
            self.process = subprocess.Popen(
                [INTERPRETERS[source.suffix], source], cwd=folder,
                stdin=subprocess.DEVNULL, stdout=rounds, stderr=errors,
                start_new_session=True, env={
                    **os.environ, "PYTHONDONTWRITEBYTECODE": "1",
                    "PYTHONPATH": f"{folder}:{source.parent}",
                    "NODE_PATH": str(NPM_FOLDER / "node_modules"),
                    "REDIS_PASSWORD": ring.files.passwords["app"]})

    def rounds(self):
        return (self.folder / "rounds").read_text().count("\n")

    def await_work(self):
        wanted = self.rounds() + 5
        wait_for(lambda: self.rounds() >= wanted
                 or self.process.poll() is not None, self.heading)
        assert self.process.poll() is None, self.heading

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        print(f"{self.heading}: {self.rounds()} rounds",
              (self.folder / "errors").read_text()[-4000:], sep="\n")


def test_each_framework_has_a_program():
    page = (DOCS / "frameworks.md").read_text()
    assert re.findall(r"^## (.*)", page, re.M) == [*PROGRAMS]


@pytest.mark.release
def test_frameworks_work_through_rolling_restarts(tmp_path):
    for _, package in PROGRAMS.values():
        require(package)
    with production_ring(tmp_path) as ring, contextlib.ExitStack() as stack:
        ring.start()
        programs = [
            stack.enter_context(contextlib.closing(
                Program(heading, ring, tmp_path / heading)))
            for heading in PROGRAMS]

        def await_work():
            for program in programs:
                program.await_work()

        await_work()
        # Twice, so that each client has lost each of its Sentinels.
        for node in [*ring] * 2:
            node.stop()
            await_work()
            ring.start()
            await_work()
        # The caches are in database 1, and nothing needed a forbidden command.
        assert sum(key.endswith("page")
                   for key in ring[0].app(db=1).keys()) == 3
        assert not ring[0].app().keys("*page")
        assert ring[0].call("ACL", "LOG") == []


@pytest.mark.ci
def test_a_semantic_cache_leaves_memory_for_a_queue(start_node):
    lines = "".join(code_blocks("applications.md", "Queues", "conf"))
    node = start_node("--maxmemory", "48mb", *(
        word for line in lines.splitlines() for word in f"--{line}".split()))
    client = node.client()
    client.execute_command(
        "FT.CREATE llmcache PREFIX 1 llmcache: SCHEMA vector VECTOR FLAT 6 "
        "TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
    for number in range(1000):
        client.hset(f"llmcache:{number}", mapping={
            "vector": struct.pack("2f", number, 1),
            "response": os.urandom(100_000)})
        assert client.lpush("queue", number) == number + 1
    assert client.info()["evicted_keys"] > 0
