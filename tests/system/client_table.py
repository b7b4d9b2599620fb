"""Real clients, and the work that they do in test_client_table.py.

redis-compat/README describes the drivers' protocol.
"""

import collections
import contextlib
import functools
import itertools
import json
import os
import queue
import shutil
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
from redis.crc import key_slot

from harness import TIMEOUT, TOP, run
from test_applications import NPM_FOLDER, require

DRIVERS = TOP / "redis-compat/table"
CACHE = Path(os.environ.get("KULA_TEST_CACHE", Path.home() / ".cache/kula"),
             "clients")
MODES = ("default", "replicas", "sentinel")
WORK = ("keys", "pipeline", "multi", "script", "scan", "pubsub", "sharded")
# What each client lacks. Most drivers cannot interrupt their listener.
CLIENTS = {
    "ioredis": (), "node-redis": (), "glide": ("sentinel",),
    "redis-py": ("sunsubscribe",), "go-redis": ("sunsubscribe",),
    "redis-rb": ("sunsubscribe",), "phpredis": ("pipeline", "sharded"),
    "jedis": ("sunsubscribe", "replicas"),
    "old-phpredis": ("pipeline", "sharded", "sentinel"),
    "old-redis-py": ("multi", "sharded", "sentinel")}
# One hash tag in each twelfth of the slots.
TAGS = list({key_slot(b"%d" % n) * 12 // 16384: n for n in range(200)}.values())
STORED = {f"stored:{index}" for index in range(200)}
REPLY_WAIT = 6


@functools.cache
def installed(part):
    tool = "apt-get" if part == "debian" else "micromamba"
    if not shutil.which(tool):
        pytest.skip(f"needs {tool}")
    done = run(DRIVERS / "install", CACHE, part, timeout=900)
    assert done.returncode == 0, done.stderr
    return CACHE / part


def build_go_driver():
    """Without modules, Go resolves "/v9" only for code within GOPATH."""
    path = installed("debian") / "usr/share/gocode"
    folder = path / "src/driver"
    folder.mkdir(exist_ok=True)
    shutil.copyfile(DRIVERS / "driver.go", folder / "driver.go")
    (folder / "go.mod").write_text("module driver\n")
    done = run(installed("go") / "bin/go", "build", "-gcflags=all=-N -l",
               cwd=folder, timeout=900,
               env={"GO111MODULE": "off", "CGO_ENABLED": "0", "GOPATH": path,
                    "GOCACHE": CACHE / "go/cache"})
    assert done.returncode == 0, done.stderr
    return folder / "driver"


def newest_php():
    """It needs the C library that it came with."""
    usr = installed("debian") / "usr"
    loader, = usr.glob("lib/*-linux-gnu/ld-linux*")
    return [loader, "--library-path", loader.parent, *usr.glob("bin/php[0-9]*"),
            "-n", *(f"-dextension={next(usr.glob(f'lib/php/*/{name}.so'))}"
                    for name in ("posix", "igbinary", "redis"))]


@functools.cache
def command_of(client):
    if client == "go-redis":
        return [build_go_driver()]
    if client == "jedis":
        require("default-jdk-headless")
        return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
                installed("jedis") / "*", DRIVERS / "Driver.java"]
    if client == "redis-rb":
        require("ruby-connection-pool")
        gems = installed("debian").glob("usr/share/rubygems-*/all/gems/*/lib")
        return ["ruby", *(f"-I{gem}" for gem in gems), DRIVERS / "driver.rb"]
    if client.endswith("redis-py"):
        return [installed("conda") / "bin/python" if client == "redis-py"
                else "/usr/bin/python3", DRIVERS / "driver.py"]
    if client.endswith("phpredis"):
        return [*(newest_php() if client == "phpredis" else ["php"]),
                "-ddisplay_errors=stderr", DRIVERS / "driver.php"]
    require("npm")
    return ["env", f"NODE_PATH={NPM_FOLDER}/node_modules", "node",
            DRIVERS / "driver.js", client]


class Failed(Exception):
    pass


def expect(condition, why):
    if not condition:
        raise Failed(why)


class Program:
    """One client object in one mode. Each method in WORK may raise Failed."""

    def __init__(self, client, mode, folder):
        self.client, self.mode = client, mode
        self.command = [*command_of(client), mode]
        self.name = f"{client}:{mode}"
        self.log = folder / f"{self.name}.log"
        self.work = [work for work in WORK if work not in CLIENTS[client]]
        self.names = [f"{self.name}{{{tag}}}" for tag in TAGS]
        self.channels = self.names[::2]
        self.ids = map(str, itertools.count())
        self.heard = collections.Counter()
        self.process, self.version, self.stale_reads = None, None, 0
        self.troubled_at = 0  # when a key last failed or took a second

    def start(self, seeds):
        self.close()
        self.replies = queue.Queue()
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [*self.command, *seeds], stdin=subprocess.PIPE, stderr=log,
                stdout=subprocess.PIPE, start_new_session=True)
        threading.Thread(target=self._read, daemon=True,
                         args=(self.process.stdout, self.replies)).start()
        self.version = self.call("version", wait=TIMEOUT)
        self.call("subscribe", self.name, wait=TIMEOUT)
        for channel in self.channels * ("sharded" in self.work):
            self.call("ssubscribe", channel, wait=TIMEOUT)

    def close(self):
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process.stdin.close()
        self.process = None

    def _read(self, lines, replies):
        with lines:
            # valkey-glide logs to standard output.
            for words in (json.loads(line) for line in lines
                          if line.startswith(b'["') and line.endswith(b"\n")):
                if words[0] == "message":
                    self.heard[words[1]] += 1
                else:
                    replies.put(words)
        replies.put([None, None, "the program exited"])

    def call(self, *words, wait=REPLY_WAIT):
        sent = next(self.ids)
        try:
            os.write(self.process.stdin.fileno(),
                     f"{sent} {' '.join(words)}\n".encode())
            while True:
                number, reply, *error = self.replies.get(timeout=wait)
                if number in (sent, None):
                    expect(not error, error)
                    return reply
        except (BrokenPipeError, queue.Empty) as error:
            raise Failed(f"no reply to {words[0]}: {error!r}") from None

    def write_and_read(self, key, verb="get"):
        began, is_served = time.monotonic(), False
        try:
            count, value = self.call("incr", key), self.call(verb, key)
            is_served = count and value is not False
        finally:
            is_slow = time.monotonic() > began + 1
            if verb == "get" and (is_slow or not is_served):
                self.troubled_at = time.monotonic()
        expect(is_served, "an error reply")
        # An increment that failed earlier may still arrive.
        self.stale_reads += int(value or 0) < count

    def keys(self):
        for key in self.names:
            self.write_and_read(key)

    def script(self):
        for key in self.names:
            self.write_and_read(key, "script")

    def _batches(self, verb):
        """A client may send the two commands of a pipeline to two nodes."""
        is_ordered = verb == "multi" or self.mode != "replicas"
        for key in self.names:
            replies = list(map(str, self.call(verb, key) or []))
            expect(len(replies) == 2 and all(map(str.isdigit, replies))
                   and (replies[0] == replies[1] or not is_ordered), replies)

    def pipeline(self):
        self._batches("pipeline")

    def multi(self):
        self._batches("multi")

    def scan(self):
        keys = set(self.call("scan", "stored:*") or [])
        expect(keys == STORED, f"found {len(keys)} of {len(STORED)} keys")

    def _deliver(self, verb, channels, times=1):
        texts = [next(self.ids) for _ in channels]
        for channel, text in zip(channels, texts):
            self.call(verb, channel, text)
        time.sleep(0.6)  # for duplicates too; the caller tries again
        counts = [self.heard[text] for text in texts]
        expect(set(counts) == {times}, f"heard {counts} times, not {times}")

    def pubsub(self):
        self._deliver("publish", [self.name])

    def sharded(self):
        self._deliver("spublish", self.channels)
        if "sunsubscribe" in CLIENTS[self.client]:
            return
        try:
            for channel in self.channels:
                self.call("sunsubscribe", channel)
            self._deliver("spublish", self.channels, times=0)
        finally:
            for channel in self.channels:
                self.call("ssubscribe", channel)

    def keep_busy(self, is_over):
        for key in itertools.cycle(self.names):
            with contextlib.suppress(Failed):
                self.write_and_read(key)
            if is_over.wait(0.4):
                return

    def check(self, patience, kinds):
        """Try each kind of work until it passes, or for patience(work) seconds.
        Return the reason for each one that still fails."""
        began, failures = time.monotonic(), dict.fromkeys(kinds)
        while True:
            for work in list(failures):
                try:
                    getattr(self, work)()
                    del failures[work]
                except Failed as error:
                    failures[work] = str(error)[:200]
            if all(time.monotonic() > began + patience(work)
                   for work in failures):
                return failures
            time.sleep(1)
