"""Make jobs of similar length from the tests, and order them."""

import os
import string
from typing import NamedTuple

# The long tests, longest first, and the number of shards of each under --full.
# Stories always have shards. Only Criterion programs and pytest files can.
LONG = {
    "tests/sim/age_swarm": 1,
    "tests/model/check": 1,
    "tests/sim/ring_swarm": 1,
    "tests/sim/fresh-seeds": 1,
    "tests/sim/ring_stories": 4,
    "tests/sim/ordered_swarm": 1,
    "tests/fuzz/replay_commands": 1,
    "tests/unit/store/test_store": 2,
    "tests/system/test_migration_memory.py": 2,
    "tests/system/test_big_data.py": 2,
    "tests/system/test_trial.py": 1,
    "tests/system/test_standby.py": 1,
    "tests/system/test_backup.py": 1,
    "tests/system/test_replication.py": 1,
    "tests/system/test_cluster_clients.py": 1,
    "tests/system/test_rolling_upgrade.py": 1,
    "tests/system/test_helm.py": 1,
    "tests/system/test_applications.py": 3,
    "tests/system/test_failover.py": 2,
    "tests/system/test_released_files.py": 1,
    "tests/system/test_upgrade.py": 1,
    "tests/system/test_autoscale.py": 2,
    "tests/system/test_follow.py": 2,
    "tests/system/test_migration.py": 1,
    "tests/system/test_log_loss.py": 1,
    "tests/process/test_ctl.py": 1,
    "tests/process/ring_repair.py": 1,
    "tests/process/hostile.py": 1,
    "redis-compat/run-clients-ring": 1,
    "redis-compat/run-differ": 1,
}
# These run by themselves in the long gates. A busy machine changes what the
# first measures. The second runs dozens of busy clients, which would starve the
# servers of other tests.
ALONE = ("tests/process/ring_repair.py", "tests/system/test_client_table.py")
NAME_ENDINGS = string.ascii_letters + string.digits + "_"
# pytest takes as long to start as a short file takes to run.
FILES_PER_JOB = 6
FULL_FILES_PER_JOB = 2


def is_pytest(test):
    return test.startswith("tests/system/")


class Job(NamedTuple):
    tests: list[str]  # several only for pytest
    shard: int = 0
    shards: int = 1
    marker: str = ""  # selects pytest cases

    @property
    def suffix(self):
        if self.marker == "alone":
            return ".alone"
        if len(self.tests) > 1:
            return f"+{len(self.tests) - 1}"
        return f".{self.shard + 1}" if self.shards > 1 else ""

    @property
    def endings(self):
        """A Criterion case is in a shard by the last character of its name."""
        return NAME_ENDINGS[self.shard::self.shards]

    @property
    def options(self):
        if self.shards == 1:
            return []
        return [f"--shard={self.shard}/{self.shards}"
                if is_pytest(self.tests[0]) else f"--filter=*[{self.endings}]"]

    def owns(self, case):
        """Criterion reports the cases of other shards as skipped."""
        return (self.shards == 1 or is_pytest(self.tests[0])
                or case.outcome != "skipped" or case.name[-1] in self.endings)


def jobs_of(tests, source):
    """Return the jobs that share the machine, and those that run alone."""
    if os.environ.get("KULA_FULL") != "1":
        return list(shared_jobs(tests, source, is_full=False)), []
    measuring = [test for test in filter(is_pytest, tests)
                 if "mark.alone" in (source / test).read_text()]
    others = [test for test in tests if test not in ALONE]
    shared = [job._replace(marker="not alone") if is_pytest(job.tests[0])
              else job for job in shared_jobs(others, source, is_full=True)]
    return shared, ([Job([test], marker="alone") for test in measuring]
                    + [Job([test]) for test in tests if test in ALONE])


def shared_jobs(tests, source, is_full):
    long = [test for test in LONG
            if test in tests and (is_full or not is_pytest(test))]
    others = [test for test in tests if test not in long]
    sharing = [test for test in filter(is_pytest, others)
               if "common_ring" in (source / test).read_text()]
    short = [test for test in filter(is_pytest, others) if test not in sharing]
    if sharing:
        yield Job(sharing)
    for test in long:
        shards = LONG[test] if is_full or test.endswith("_stories") else 1
        yield from (Job([test], shard, shards) for shard in range(shards))
    size = FULL_FILES_PER_JOB if is_full else FILES_PER_JOB
    groups = [short[at:at + size] for at in range(0, len(short), size)]
    # A long job that starts last leaves the cores idle at the end.
    yield from map(Job, sorted(groups, key=LONG.keys().isdisjoint))
    yield from (Job([test]) for test in others if not is_pytest(test))
