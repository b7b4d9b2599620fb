"""utils/trial: its plan, a few trials, and that it notices a fault."""

import itertools
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import SERVER, TIMEOUT, TOP, run
from test_applications import require


def trial(words, *more, server=SERVER):
    return run(TOP / "utils/trial", *words.split(), *more, timeout=15 * TIMEOUT,
               env={**os.environ, "KULA_SERVER": str(server)})


@pytest.mark.ci
def test_a_seed_covers_all_pairs():
    plan = trial("--seed 1 --count 190 --list").stdout
    rows = [line.split() for line in plan.splitlines()]
    assert len(rows) == 190
    for one, other in itertools.combinations(zip(*rows), 2):
        assert set(zip(one, other)) == set(itertools.product(one, other))
    again = trial("--seed 1 --count 3 --list").stdout
    assert again.splitlines() == plan.splitlines()[:3]


def test_a_repeated_dimension_is_refused():
    done = trial("--list nodes=3 nodes=5")
    assert done.returncode == 2 and "nodes=3,5" in done.stderr


@pytest.mark.full
def test_a_few_trials_pass(tmp_path):
    for package in "haproxy", "ruby-sidekiq", "python3-django-redis":
        require(package)
    plans = {
        "read-all": "then=backup program=django memory=allkeys-lru "
                    "tls=yes entry=sentinel",
        "clock": "then=reload program=sidekiq memory=roomy "
                 "tls=yes entry=sentinel",
        "restart": "then=join program=sidekiq memory=noeviction "
                   "tls=no entry=address"}
    with ThreadPoolExecutor(len(plans)) as pool:  # they mostly wait
        results = pool.map(
            lambda event: trial(f"event={event} {plans[event]} nodes=3 "
                                "replicas=auto storage=log --dir",
                                tmp_path / event),
            plans)
    failures = [done.stdout + done.stderr for done in results
                if not done.stdout.endswith("\n1 passed, 0 failed\n")]
    assert not failures, "\n".join(failures)


def failed_trial(tmp_path, options):
    """Return the report of a trial whose servers get these further options."""
    for package in "haproxy", "python3-django-redis":
        require(package)
    server = tmp_path / "kula-server"
    options += " --io-threads 2"  # four would leave no memory for data
    server.write_text(f'#!/bin/sh\nexec "{SERVER}" "$@" {options}\n')
    server.chmod(0o755)
    server.with_name("kula-ctl").symlink_to(SERVER.with_name("kula-ctl"))
    done = trial("program=django nodes=3 storage=memory memory=noeviction "
                 "tls=no entry=address event=flushes then=flushes --dir",
                 tmp_path, server=server)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.full
def test_a_ring_that_loses_keys_fails(tmp_path):
    assert "of the keys were kept" in failed_trial(
        tmp_path, "--maxmemory 40mb --eviction-policy-database 1 allkeys-lru")
    assert "evicted_keys" in next(tmp_path.glob("*/node0.state")).read_text()


@pytest.mark.full
@pytest.mark.skipif(os.geteuid() != 0, reason="gdb may need root to attach")
def test_an_early_end_leaves_stacks(tmp_path):
    require("gdb")
    # An empty node takes about 25 MiB. The ring must start, and then fill up.
    assert "maxmemory" in failed_trial(tmp_path, "--maxmemory 28mb")
    assert "in fill" in next(tmp_path.glob("*/trial.state")).read_text()
    assert "\n#1 " in next(tmp_path.glob("*/node0.stacks")).read_text()
