"""What an event must leave as it was: values, expiries, settings and memory."""

import random
import time

from harness import TIMEOUT
from trial.deployment import CACHE_DB, MB
from trial.tenants import key_of

SAMPLE = 100  # reading more would undo the ageing
# New connections and the other tenants' data take memory too.
SLACK_BYTES = 6 * MB
# CHANGELOG announces these. An upgrade may change no other setting.
NEW_DEFAULTS = {("save", ""): "3600 1 300 100 60 10000",
                ("server-view", "node"): "ring",
                ("multi-key-isolation", "no"): "yes",
                ("pipeline-order", "loose"): "strict"}


def settings_of(ring):
    """Return each node's directives and users."""
    return {node.dir.name: {**node.pooled.config_get("*"),
                            "users": sorted(node.pooled.acl_list())}
            for node in ring}


def differences(before, after, allowed):
    """Describe what changed. A new node must have what all others had."""
    first, *others = before.values()
    common = {name: value for name, value in first.items()
              if name != "ring-seeds"
              and all(other.get(name) == value for other in others)}
    return "; ".join(
        f"{name} of {node} was {value} and is {settings.get(name)}"
        for node, settings in after.items()
        for name, value in before.get(node, common).items()
        if settings.get(name) not in (
            value, allowed.get((name, str(value)), value)))


class Baseline:
    """Call record() before each event, and check() after it."""

    def __init__(self, site, sessions):
        self.site, self.sessions = site, sessions
        self.used = 0

    def _client(self):
        return random.choice(self.site.ring).app(db=CACHE_DB,
                                                 decode_responses=False)

    def _expiries(self, numbers):
        pipeline = self._client().pipeline(transaction=False)
        for number in numbers:
            pipeline.execute_command("PEXPIRETIME", key_of(number))
        return {number: ms for number, ms in zip(numbers, pipeline.execute())
                if ms != -2}

    def record(self):
        found, written = self.sessions.census()
        numbers = list(found.intersection(written))
        self.expiries = self._expiries(
            random.sample(numbers, min(SAMPLE, len(numbers))))
        self.settings = settings_of(self.site.ring)
        # A restart frees buffers, which the next event may take again.
        self.used = max(self.used, self.site.used_memory())

    def _check_memory(self, fault):
        site = self.site
        # The others take over the keys of a node that has left.
        growth = max(1, len(self.settings) / len(site.ring))
        most = self.used * growth + SLACK_BYTES
        if site.evicts or site.has_tier:  # a cache may use all that it has
            most = max(most, site.maxmemory)
        # Values that were read or copied have to become idle again.
        deadline = time.monotonic() + TIMEOUT
        while (used := site.used_memory()) > most:
            if time.monotonic() > deadline:
                break
            time.sleep(0.5)
        text = f"used_memory was {self.used // MB} MB and is {used // MB} MB"
        if used > most:
            fault("growth", text)
        return text

    def check(self, fault, is_upgrade):
        """Report differences to `fault`, and return a figure."""
        if changed := differences(self.settings, settings_of(self.site.ring),
                                  NEW_DEFAULTS if is_upgrade else {}):
            fault("settings", changed)
        for number, ms in self._expiries(self.expiries).items():
            if ms != self.expiries[number]:
                fault("expiry", f"that of {key_of(number)} was "
                      f"{self.expiries[number]} and is {ms}")
        self.sessions.read(self._client(), self.expiries)
        return self._check_memory(fault)
