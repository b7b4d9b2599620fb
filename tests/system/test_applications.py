"""Real applications on five nodes. redis-compat/README describes them."""

import contextlib
import functools
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import pytest
import redis

from divided import await_no_holds, in_zones, ordering_primary
from harness import SERVER, TIMEOUT, TOP, lasting_ring, pairs, run, wait_for

APPS = TOP / "redis-compat/apps"
NPM_FOLDER = SERVER.parents[1] / "redis-compat/node/apps"
INTERPRETERS = {".js": "node", ".php": "php", ".py": "/usr/bin/python3",
                ".rb": "ruby"}
PINNED = 1
FULL = pytest.mark.full

# A program with its arguments, and the Debian package that it needs.
QUICK = [("bullmq.js", "npm"), ("redlock.js", "npm"), ("socket-io.js", "npm"),
         ("rate-limiter.js", "npm"), ("sidekiq.rb", "ruby-sidekiq")]
SLOW = [("sidekiq.rb scheduled", "ruby-sidekiq"), ("rq_jobs.py", "python3-rq"),
        ("celery_tasks.py", "python3-celery"),
        ("django_cache.py", "python3-django-redis"),
        ("laravel.php", "php-laravel-framework"),
        ("bullmq-load.js 1500", "npm")]


@functools.cache
def is_installed(package):
    if package != "npm":
        return shutil.which("dpkg-query") and "installed" == run(
            "dpkg-query", "-Wf", "${db:Status-Status}", package).stdout
    if shutil.which("npm"):
        done = run(APPS / "npm-install", NPM_FOLDER)
        assert done.returncode == 0, done.stderr
    return shutil.which("npm")


def require(package):
    if not is_installed(package):
        give_up = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        give_up(f"{package} is not installed")


@contextlib.contextmanager
def application(command, nodes, db, timeouts=4):
    """Yield the running program. At the end, require that it succeeded."""
    name, *arguments = command.split()
    environment = {
        **os.environ, "PYTHONDONTWRITEBYTECODE": "1",
        "NODE_PATH": str(NPM_FOLDER / "node_modules"),
        "REDIS_URLS": " ".join(f"redis://{node.host}:{node.port}/{db}"
                               for node in nodes)}
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
            [INTERPRETERS[Path(name).suffix], APPS / name, *arguments],
            cwd=folder, env=environment, stdin=subprocess.DEVNULL, text=True,
            stdout=subprocess.PIPE, start_new_session=True) as process:

        def kill_with_workers():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

        watchdog = threading.Timer(timeouts * TIMEOUT, kill_with_workers)
        watchdog.start()
        try:
            yield process
            process.wait()
        finally:
            watchdog.cancel()
            kill_with_workers()
            print(process.stdout.read())
    assert process.returncode == 0


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("applications"), 5,
                      "--pinned-databases", PINNED) as ring:
        yield ring.start()


def cases(programs, db, *marks):
    return [pytest.param(command, package, db, marks=marks,
                         id=command + " pinned" * (db == PINNED))
            for command, package in programs]


@pytest.mark.parametrize("command, package, db", [
    *cases(QUICK, 0), *cases(SLOW, 0, FULL),
    *cases(QUICK, PINNED, FULL), *cases(SLOW, PINNED, pytest.mark.release)])
def test_application(ring, command, package, db):
    require(package)
    ring[0].call("FLUSHALL")
    with application(command, ring, db):
        pass


def primary_of_pinned(ring):
    slot = pairs(ring[0].client(db=PINNED).execute_command(
        "KULA.RING", "KEY", "any"))
    members = map(pairs, ring[0].call("KULA.NODES"))
    wanted = next(m["id"] for m in members if m["number"] == slot["primary"])
    return next(node for node in ring if node.id() == wanted)


def unfinished_jobs(client, total):
    """Describe the first jobs that are not completed, and the queue's lists."""
    def ids(*command):
        return [job.decode() if isinstance(job, bytes) else job
                for job in client.execute_command(*command, 0, -1)]

    done = set(ids("ZRANGE", "bull:load:completed"))
    rest = [job for job in map("job-{}".format, range(total))
            if job not in done]
    return str({
        "unfinished": len(rest),
        "first": {job: client.hgetall(f"bull:load:{job}") for job in rest[:3]},
        "wait": ids("LRANGE", "bull:load:wait")[:10],
        "active": ids("LRANGE", "bull:load:active")[:10],
        "failed": ids("ZRANGE", "bull:load:failed")[:10]})


@FULL
@pytest.mark.parametrize("options, job_options", [
    pytest.param("", "", id="defaults"),
    pytest.param("--quorum-error-disconnect blocking", "--attempts 5",
                 id="attempts")])
def test_bullmq_loses_no_job_when_its_primary_dies(start_ring, options,
                                                   job_options):
    require("npm")
    ring = start_ring(5, "--pinned-databases", PINNED, *options.split())
    primary = primary_of_pinned(ring)
    # The first is the producer's node. The primary serves a worker.
    nodes = sorted(ring, key=lambda node: node is primary)
    completed = functools.partial(nodes[0].client(db=PINNED).zcard,
                                  "bull:load:completed")

    with application(f"bullmq-load.js 10000 --faults {job_options}", nodes,
                     PINNED) as bullmq:
        wait_for(lambda: completed() >= 2000)
        primary.kill()
        before = wait_for(completed)
        wait_for(lambda: completed() >= before + 1000, "jobs after the crash")
        primary.start()
        assert wait_for(completed) < 10000
        line = bullmq.stdout.readline()
        assert line, unfinished_jobs(nodes[0].client(db=PINNED), 10000)
        result = json.loads(line)
        print(result)
    assert result["completed"] == 10000
    assert result["failed"] == 0
    ring.wait_healthy()
    for node in ring:
        assert node.client(db=PINNED).zcard("bull:load:completed") == 10000


@FULL
def test_a_shared_connection_serves_the_keys_that_have_a_quorum(start_ring):
    require("npm")
    ring = start_ring(6, "--io-threads", 1)
    keys = {key: set(pairs(ring[0].call("KULA.RING", "KEY", key))["owners"])
            for key in map("key:{}".format, range(100))}
    numbers = {member["id"]: member["number"]
               for member in map(pairs, ring[0].call("KULA.NODES"))}
    down = {numbers[node.id()] for node in ring[4:]}
    lost = next(key for key in keys if down <= keys[key])
    page, jobs = [key for key in keys if not down <= keys[key]][:2]
    for node in ring[4:]:
        node.kill()
    with pytest.raises(redis.ConnectionError):
        ring[0].call("HINCRBY", lost, "n", 1)
    wait_for(lambda: all(ring[0].call("RPUSH", key, 1) for key in (page, jobs)))
    with application(f"shared-connection.js {lost} {page} {jobs}", ring, 0):
        pass
    assert "instead of replying" in ring[0].log()


@FULL
def test_phpredis_does_not_take_an_outage_for_an_answer(start_ring):
    require("php-redis")
    ring = start_ring(3, "--io-threads", 1)
    ring[0].call("SET", "revoked", 1)
    for node in ring[1:]:
        node.kill()
    wait_for(lambda: ring[0].info()["role"] == "unavailable")
    done = run("php", "-r", f"""
        $redis = new Redis();
        $redis->connect('{ring[0].host}', {ring[0].port});
        try {{ var_export($redis->exists('revoked')); }}
        catch (RedisException $error) {{ echo 'thrown'; }}""")
    assert done.stdout == "thrown"


STEADY = {"bullmq": ("steady-bullmq.js", "npm"),
          "sidekiq": ("steady-sidekiq.rb", "ruby-sidekiq"),
          "celery": ("steady_python.py celery", "python3-celery"),
          "rq": ("steady_python.py rq", "python3-rq")}


def await_runs(client, processes):
    for name, process in processes.items():
        before = client.hlen(f"runs:{name}")
        wait_for(lambda: client.hlen(f"runs:{name}") > before + 3
                 or process.poll() is not None, name)
        assert process.poll() is None, name


@FULL
def test_job_queues_do_not_notice_that_other_nodes_fail(start_ring):
    for _, package in STEADY.values():
        require(package)
    ring = start_ring(5)
    client = ring[0].client()

    def quiet_subscribers():
        """Return the ids of the workers' subscribers: Celery's for control
        and events, and RQ's for commands. A reconnection gets a new id."""
        return {each["id"] for each in client.client_list()
                if "P" in each["flags"]
                and each["laddr"].endswith(f":{ring[1].port}")}

    with contextlib.ExitStack() as stack:
        processes = {
            name: stack.enter_context(application(command, ring[:2], 0, 20))
            for name, (command, _) in STEADY.items()}
        await_jobs = functools.partial(await_runs, client, processes)
        await_jobs()
        wait_for(lambda: len(quiet_subscribers()) >= 3)
        subscribers = quiet_subscribers()
        for fault in range(30):
            node = ring[2 + fault % 3]
            await_jobs()
            if fault % 2 == 0:
                node.kill()
                await_jobs()
                node.start()
            else:
                node.pause()
                await_jobs()
                node.resume()
            ring.wait_healthy()
            assert subscribers <= quiet_subscribers()
        client.set("stop", 1)


@FULL
def test_job_queues_lose_no_job_while_six_nodes_fail_and_grow(make_ring):
    """Each program fails unless every job has run exactly once."""
    queues = {name: STEADY[name] for name in ("bullmq", "sidekiq", "celery")}
    for _, package in queues.values():
        require(package)
    ring = in_zones(make_ring(6)).start()
    orderer = ordering_primary(ring)
    served = [node for node in ring if node is not orderer][:2]
    client = served[0].client()

    with contextlib.ExitStack() as stack:
        processes = {
            name: stack.enter_context(application(command, served, 0, 20))
            for name, (command, _) in queues.items()}
        await_jobs = functools.partial(await_runs, client, processes)
        await_jobs()
        for node in ring:
            if node in served:
                continue
            node.pause()
            await_jobs()
            node.resume()
            ring.wait_healthy()
            node.kill()
            await_jobs()
            ring.start()
        ring.add()
        ring.start()
        await_jobs()
        # A short freeze of the programs' own nodes must only delay them.
        for node in served:
            node.pause()
            time.sleep(0.3)
            node.resume()
            await_jobs()
        client.set("stop", 1)
    await_no_holds(ring)


@FULL
@pytest.mark.parametrize("name, command, package", [
    ("cacheops", "steady_cacheops.py", "python3-django-cacheops"),
    ("bottleneck", "steady-bottleneck.js", "npm")])
def test_scripted_application(ring, name, command, package):
    require(package)
    ring[0].call("FLUSHALL")
    with application(command, ring, 0) as process:
        wait_for(lambda: ring[0].call("HLEN", f"runs:{name}") >= 50
                 or process.poll() is not None, name)
        ring[0].call("SET", "stop", 1)
