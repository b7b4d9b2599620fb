"""One trial: run it, check it, and compare it with Redis."""

import contextlib
import os
import random
import time
import traceback

from harness import CRASH, pairs, wait_for
from redis_peer import Redis
from trial.baseline import Baseline
from trial.deployment import MB, Deployment
from trial.events import EVENTS
from trial.programs import Program
from trial.sidecar import Sidecar
from trial.tenants import Jobs, Loop, Sessions, Visitors

PAUSE_MS = 500
LEAST_KEPT, LEAST_RECENT = 0.75, 0.9
LEAST_FILLED = 0.4  # an empty node already uses 34 of its 80 MB
RECENCY_POLICIES = ("allkeys-lru", "volatile-lru", "volatile-ttl")
# Redis gives these too: after a restart, and when Bottleneck is a second late.
RETRIED = ("NOSCRIPT", "UNKNOWN_CLIENT")
# Both refuse CLIENT MAINT_NOTIFICATIONS by default, but in different words.
ON_REDIS = {("CLIENT", "maintenance"): ("CLIENT", "unknown")}
# Buffers that may exceed maxmemory; see utils/docs/runbook.md.
BUFFER_BYTES = 34 * MB


class Trial:
    def __init__(self, choice, folder, tools):
        self.choice, self.folder, self.tools = choice, folder, tools
        self.dice = random.Random(str(choice))
        self.phase, self.faults, self.figures = "start", {}, []
        self.site = Deployment(choice, folder)
        self.sidecar = Sidecar(self.site.locate, self.site.tls, self.site.login)
        self.cleanup = contextlib.ExitStack()
        self.loops, self.kept, self.least_kept = [], 1, LEAST_KEPT

    def fault(self, kind, text):
        """Record the first fault of each kind. The trial goes on."""
        # redis-py quotes a pipeline's failed command with its whole value.
        text = str(text).rpartition("of pipeline caused error: ")[2][:2000]
        self.faults.setdefault(
            kind, f"{time.strftime('%T')} {self.phase}: {kind}: {text}")

    def _own(self, resource):
        self.cleanup.callback(resource.close)
        return resource

    def _start_program(self, label, pause_ms, sidecar, call):
        return self._own(Program(self.choice["program"], pause_ms, sidecar.port,
                                 call, self.folder / label, self.tools))

    def advance(self):
        """Wait until every client has made progress."""
        for client in self.program, *self.loops:
            client.advance()

    def check_cache(self):
        found, written = self.sessions.census()
        if self.sessions.may_evict:
            share, least = len(found) / self.cached, self.least_kept
        else:
            share, least = len(found.intersection(written)) / len(written), 1
        self.kept = min(self.kept, share)
        if share < least:
            self.fault("cache", f"{share:.2%} of the keys were kept")

    def _check_capacity(self):
        site, sessions = self.site, self.sessions
        each = sessions.bytes / sessions.end / sessions.compression
        share = 3 * self.cached * each / (site.maxmemory * len(site.ring))
        text = f"sessions filled {share:.0%} of the memory"
        self.figures.append(text)
        # Before an upgrade, this measures the previous release.
        if share < LEAST_FILLED and self.choice["event"] != "upgrade":
            self.fault("capacity", text)

    def _await_compression(self):
        plain = self.cached * self.sessions.bytes / self.sessions.end
        wait_for(lambda: time.sleep(0.5) or all(
            node.pooled.info("memory")["used_memory_dataset"] < 0.7 * plain
            for node in self.site.ring), "idle sessions to be compressed")

    def _check_recency(self):
        found, written = self.sessions.census()
        newest = written[-len(found) // 4:]
        share = len(found.intersection(newest)) / len(newest)
        if share < LEAST_RECENT:
            self.fault("eviction", f"{share:.0%} of the newest keys were kept")

    def _count_round_trips(self):
        """The program must be the ring's only client."""
        def counters():
            infos = [node.info("ring") for node in self.site.ring]
            return (self.program.count(), self.sidecar.round_trips,
                    sum(info["coordinator_remote"] for info in infos),
                    sum(info["transaction_restarts"] for info in infos))

        before = counters()
        time.sleep(2)
        self.program.advance(1)
        done, *counts = (b - a for a, b in zip(before, counters()))
        self.figures.append(
            "per operation: {:.1f} client round trips, {:.1f} forwarded "
            "requests, {:.1f} restarts".format(*(n / done for n in counts)))

    def _run_on_ring(self):
        site, choice = self._own(self.site), self.choice
        site.start()
        self._own(Loop(site.sample_memory, 0.5, self.fault))
        self.program = self._start_program("program", PAUSE_MS, self.sidecar,
                                           site.call)
        self.sessions = Sessions(site)
        self.sessions.fill()
        if choice["memory"] in RECENCY_POLICIES:
            self._check_recency()
        self.program.advance(1)
        self._count_round_trips()
        self.cached = max(1, len(self.sessions.census()[0]))
        if self.sessions.may_evict:
            self._check_capacity()
        self.loops.append(self._own(Loop(self.sessions.step, 1, self.fault)))
        self.loops += [self._own(Loop(Jobs(site).step, 1, self.fault))
                       for _ in range(2)]
        self.loops.append(self._own(Loop(
            Visitors(site, self.sidecar.drained).step, 1, self.fault)))
        if not site.has_tier:
            self._await_compression()
        baseline = Baseline(site, self.sessions)
        for self.phase in choice["event"], choice["then"]:
            site.age()
            baseline.record()
            EVENTS[self.phase](self)
            site.ring.wait_healthy()
            self.advance()
            self.check_cache()
            figure = baseline.check(self.fault, self.phase == "upgrade")
            self.figures.append(f"{self.phase}: {figure}")
        self.phase = "end"
        results = self.program.finish()
        for loop in self.loops:
            loop.close()
        for loop in self.loops:
            loop.join()
        site.save_state(with_stacks=False)
        # Stopping the ring under the program's workers would count as an error.
        self.program.close()
        self.sidecar.close()
        site.close()
        return results

    def _compare_with_redis(self, results):
        self.phase = "comparison"
        peer = self._own(Redis(self.folder / "redis")).start()
        peer.clients[0].set_response_callback("HGETALL", pairs)
        sidecar = Sidecar(lambda: peer.port)
        program = self._start_program("reference", PAUSE_MS // 10, sidecar,
                                      peer.call)
        program.advance(len(results))
        expected = program.finish()
        for number, result in sorted(results.items()):
            if result != expected.get(number):
                self.fault("result", f"operation {number} gave {result}, "
                           f"but {expected.get(number)} on Redis")
        self.figures.append(f"{len(results)} results compared; longest wait on "
                            f"Redis {sidecar.longest[0]:.2f} s")
        return sidecar.errors

    def _check_servers(self, expected_errors):
        for (command, code), text in list(self.sidecar.errors.items()):
            kind = ON_REDIS.get((command, code), (command, code))
            if kind not in expected_errors and code not in RETRIED:
                self.fault(f"{command} {code}", text)
        site = self.site
        memory = f"{site.peak_memory // MB} of {site.maxmemory // MB} MB"
        most = site.maxmemory * 9 // 8
        if site.has_tier or {"large", "backup"} & set(self.choice.values()):
            most += BUFFER_BYTES
        if site.peak_memory > most:
            self.fault("memory", f"a node used {memory}")
        for node in site.nodes:
            if CRASH.search(node.log()):
                self.fault("crash", node.log_path)
        self.figures.append(
            "longest wait {:.2f} s ({}), {:.2f} s for other tenants".format(
                *self.sidecar.longest,
                max((loop.longest for loop in self.loops), default=0)))
        self.figures.append(f"cache kept {self.kept:.0%}; peak memory {memory}")

    def run(self):
        """Return the faults, and fill in `figures`."""
        began, expected_errors = time.monotonic(), {}
        with self.cleanup:
            try:
                expected_errors = self._compare_with_redis(self._run_on_ring())
            except Exception as error:
                self.fault(type(error).__name__, error)
                (self.folder / "trial.state").write_text(
                    traceback.format_exc() + self.sidecar.describe())
            self.phase = "whole trial"
            self._check_servers(expected_errors)
            faults = list(self.faults.values())
            # Nodes still run only if the trial ended early.
            self.site.save_state(with_stacks=True)
        self.figures.append(f"{time.monotonic() - began:.0f} s, "
                            f"{sum(os.times()[:4]):.0f} s of CPU")
        return faults
