"""Four production workloads for `cores`, and the cache of `production`.

read-mostly, churn and counters follow the statistics of clusters 52, 12 and 23
in Twitter's cache traces of March 2020 (github.com/twitter/cache-trace, CC BY).
A fifth of their SETs get a TTL of five seconds, so that keys expire in a short
run, and read-mostly stores a key after a miss. profiles is YCSB's workload A.
"""

from typing import Any, NamedTuple

import bench

Options = dict[str, Any]  # of kula-load


class Workload(NamedTuple):
    key_bytes: int
    value_bytes: int
    theta: float
    store: str  # the command that creates a key
    read: str
    writes: list[str]
    refills: bool = False

    def named(self, command: str) -> str:
        """Pad the keys to their length. Counters have keys of their own."""
        letter = "n" if "INCR" in command else "v"
        prefix = letter * (self.key_bytes - bench.KEY_BYTES - 1)
        return command.replace("KEY", f"{prefix}:KEY")

    def fill(self, keys: int) -> Options:
        return {"command": self.named(self.store), "order": "sequential",
                "keys": keys, "requests": keys, "value_size": self.value_bytes,
                "pipeline": 64, "connections": 4}

    def mix(self, keys: int) -> Options:
        return {"read": self.named(self.read),
                "command": list(map(self.named, self.writes)),
                "refill": self.refills and self.named(self.store),
                "order": "zipf", "theta": self.theta, "keys": keys,
                "value_size": self.value_bytes}


def sets(weight: int, ttl: int, condition: str = "") -> list[str]:
    return [f"{weight * fifths // 5} SET KEY VALUE {condition} EX {seconds}"
            for fifths, seconds in ((4, ttl), (1, 5))]


FILL = "SET KEY VALUE NX EX 86400"  # outlasts the run, however slow the fill
HMSET = "HMSET KEY" + "".join(f" field{i} VALUE" for i in range(10))
WORKLOADS = {  # weights are in thousandths
    "read-mostly": Workload(
        20, 273, 1.21, FILL, "930 GET KEY",
        sets(40, 86400, "NX") + sets(20, 86400, "IFEQ VALUE"), refills=True),
    "churn": Workload(
        44, 1030, 0.30, FILL, "200 GET KEY", sets(800, 300)),
    "counters": Workload(
        35, 224, 0.27, FILL, "360 GET KEY",
        sets(310, 120) + ["300 INCR KEY", "20 DEL KEY"]),
    "profiles": Workload(
        23, 100, 0.99, HMSET, "500 HGETALL KEY", [f"500 {HMSET}"]),
}

CACHE_SET = "SET KEY VALUE EX 3600"
CACHE_MIX = {"read": "9 GET KEY", "command": f"1 {CACHE_SET}",
             "refill": CACHE_SET, "order": "zipf"}
CACHE_KEYS_PER_MIB = 1250  # about three times what fits


def load_cache(servers: list[Any], **options: Any) -> dict[str, Any]:
    """Run kula-load on production nodes, as their application."""
    files = servers[0].files
    done: dict[str, Any] = bench.load_without_errors(
        servers, core=None, cacert=files.ca, user="app", log_sizes=True,
        value_size="100-10000", **{"pass": files.passwords["app"]}, **options)
    return done
