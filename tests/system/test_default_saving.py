"""What the default save rules keep, and what the status says otherwise."""

import contextlib
import json
import os
import signal
import threading
import time

import pytest
import redis

from harness import SERVER, TIMEOUT, TOP, run, wait_for
from releases import LATEST, old_server
from small_disk import MIB, leave_free, small_disks
from steady_load import SteadyLoad
from test_ring_saving import fill, has_log, values
from test_takeover import configure

WAY_OUT = 'save ""'
NO_LINKS = """#include <errno.h>
int linkat(int a, const char *b, int c, const char *d, int e)
{ errno = EPERM; return -1; }"""
DIES_AT_ITS_LOG = """#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int mkdirat(int fd, const char *name, unsigned mode)
{ if (!strcmp(name, "appendonlydir")) raise(SIGKILL);
  return syscall(SYS_mkdirat, fd, name, mode); }"""
full = pytest.mark.full


def findings(node):
    status = json.loads(node.ctl("status", "--json").stdout)
    return {row["code"]: row["text"]
            for row in status.get("findings", []) + status.get("notes", [])}


def await_finding(node, code):
    assert WAY_OUT in wait_for(lambda: findings(node).get(code), code)


def await_logs(ring, is_on=True):
    wait_for(lambda: all(bool(has_log(node)) == is_on for node in ring))


def kill_all(ring):
    for node in ring:
        node.process.kill()
    for node in ring:
        node.wait()
    return ring.start()


def stop_all(ring):
    for node in ring:
        node.process.terminate()
    assert [node.wait() for node in ring] == [0] * len(ring)


def preload(source, folder):
    shim = folder / "shim.so"
    built = run("cc", "-shared", "-fPIC", "-xc", "-o", shim, "-", input=source)
    assert built.returncode == 0, built.stderr
    return dict(os.environ, LD_PRELOAD=str(shim),
                ASAN_OPTIONS="verify_asan_link_order=0")


@contextlib.contextmanager
def read_only(nodes):
    with small_disks(nodes, 1):
        for node in nodes:
            run("mount", "-o", "remount,ro", node.dir, check=True)
        yield


@pytest.mark.parametrize("restarts_first", [
    pytest.param(False, marks=pytest.mark.ci), pytest.param(True, marks=full)])
def test_a_single_node_grows_into_a_ring(make_ring, restarts_first):
    ring = make_ring(1)
    first, seeded = ring[0], ring[0].options
    first.options = []
    fill(first.start(), "alone")
    first.call("SET", "deleted", 1)
    assert not has_log(first.restart())
    ring.add(2)
    if restarts_first:
        first.options = seeded + ring.seeds[1:]
        first.restart(wait=False)
    ring.start()
    ring[1].call("DEL", "deleted")
    for end in stop_all, kill_all:
        end(ring)
        assert values(ring.start()[2]) == {"alone"}
        assert first.call("GET", "deleted") is None
    assert not (first.dir / "snapshot/autoload").exists()


@pytest.mark.parametrize("has_peer", [
    pytest.param(False, marks=pytest.mark.ci), pytest.param(True, marks=full)])
def test_a_crash_while_the_log_fills_keeps_the_snapshot(make_ring, has_peer):
    ring = make_ring(1)
    node = ring[0]
    with small_disks([node], 64):
        client = ring.start()[0].client()
        for key in range(200):
            client.set(key, os.urandom(100_000))
        node.call("SAVE")
        wait_for(lambda: not (node.dir / "snapshot.tmp").exists())
        leave_free(node, 14 * MIB)  # so the log cannot become complete
        if has_peer:
            ring.add(1)
            ring[1].start(wait=False)
        else:
            node.call("CONFIG", "SET", "appendonly", "yes")
        wait_for(lambda: node.info()["aof_last_write_status"] == "err")
        for member in ring:
            member.kill()
        (node.dir / "other").unlink()
        assert ring.start()[-1].call("DBSIZE") == 200


def fill_the_log_in_part(node):
    leave_free(node, 14 * MIB)
    node.call("CONFIG", "SET", "appendonly", "yes")
    wait_for(lambda: node.info()["aof_last_write_status"] == "err")


def turn_the_log_off(node):
    node.call("CONFIG", "SET", "appendonly", "no")


def stop_without_saving(node):
    with contextlib.suppress(redis.ConnectionError):
        node.client().execute_command("SHUTDOWN", "NOSAVE")
    node.wait()


def turn_the_log_off_and_on(node):
    turn_the_log_off(node)
    node.call("CONFIG", "SET", "appendonly", "yes")
    wait_for(lambda: node.info()["aof_last_write_status"] == "err")


def crash_while_the_log_fills(node, last_step=None):
    fill_the_log_in_part(node)
    if last_step:
        last_step(node)
    node.kill()
    (node.dir / "other").unlink()
    return node.start()


def set_large_keys(node, letter):
    """Set all keys in one command, to values that do not compress."""
    node.client().mset({key: letter + os.urandom(100_000)
                        for key in range(200)})


def letters(node):
    return {node.call("GETRANGE", key, 0, 0) for key in range(200)}


@pytest.mark.parametrize("saved, last_step", [
    pytest.param("a", None, marks=pytest.mark.ci),
    pytest.param("a", stop_without_saving, marks=pytest.mark.ci),
    pytest.param("a", turn_the_log_off, marks=full),
    pytest.param("", None, marks=pytest.mark.ci),
    pytest.param("", stop_without_saving, marks=full),
    pytest.param("", turn_the_log_off_and_on, marks=full)])
def test_a_crash_while_the_log_fills_splits_no_command(make_node, saved,
                                                       last_step):
    node = make_node()
    with small_disks([node], 96):
        node.start()
        if saved:
            set_large_keys(node, saved.encode())
            node.call("SAVE")
            wait_for(lambda: not (node.dir / "snapshot.tmp").exists())
        set_large_keys(node, b"b")
        assert letters(crash_while_the_log_fills(node, last_step)) == {saved}
        set_large_keys(node, b"c")
        node.kill()
        assert letters(node.start()) == {"c"}
        assert "damaged" not in node.log()


@full
def test_a_member_that_crashes_while_its_log_fills_is_repaired(make_ring):
    ring = make_ring(3, "--save", "")
    with small_disks([ring[0]], 96):
        set_large_keys(ring.start()[0], b"a")
        wait_for(lambda: ring[0].call("WAIT", 2, 100) == 2)
        ring[0].options += ["--appendonly", "yes"]
        crash_while_the_log_fills(ring[0])
        assert ring[0].ctl("status", "--wait").returncode == 0
        ring[1].kill()
        assert letters(ring[0]) == letters(ring[2]) == {"a"}


@pytest.mark.parametrize("attempts", [
    pytest.param(1, marks=pytest.mark.ci), pytest.param(2, marks=full)])
def test_a_log_that_is_turned_off_and_on_survives_a_crash(make_node, attempts):
    node = make_node()
    with small_disks([node], 128):
        node.start().call("CONFIG", "SET", "appendonly", "yes")
        set_large_keys(node, b"a")
        wait_for(lambda: node.call("WAITAOF", 1, 0, 0) == [1, 0])
        (node.dir / "snapshot.tmp").touch()  # so no save succeeds
        node.call("CONFIG", "SET", "stop-writes-on-bgsave-error", "no")
        node.call("CONFIG", "SET", "appendonly", "no")
        # Deleting that log would otherwise make space for the next one.
        run("cp", "-al", node.dir / "appendonlydir", node.dir / "links",
            check=True)
        set_large_keys(node, b"b")
        for _ in range(attempts - 1):
            fill_the_log_in_part(node)
            turn_the_log_off(node)
            (node.dir / "other").unlink()
        assert letters(crash_while_the_log_fills(node)) == {"a"}
        assert "damaged" not in node.log()


@pytest.mark.parametrize("restarts_first", [
    pytest.param(False, marks=pytest.mark.ci), pytest.param(True, marks=full)])
def test_a_crash_at_the_first_join_keeps_the_snapshot(make_ring, tmp_path,
                                                      restarts_first):
    ring, dying = make_ring(1), preload(DIES_AT_ITS_LOG, tmp_path)
    fill(ring[0].start(env=dying), "alone")
    ring[0].call("SAVE")
    wait_for(lambda: "Snapshot saved" in ring[0].log())
    if restarts_first:
        ring[0].kill()
        assert values(ring[0].start(env=dying)) == {"alone"}
    ring.add(1)
    ring[1].start(wait=False)
    assert ring[0].wait() == -signal.SIGKILL
    assert values(ring.start()[1]) == {"alone"}
    assert values(kill_all(ring)[0]) == {"alone"}


@pytest.mark.ci
def test_a_killed_node_keeps_a_write_larger_than_a_segment(start_node):
    """The size of the command does not announce that of its frame."""
    node = start_node("--appendonly", "yes")
    client = node.client()
    client.eval("redis.call('SET', KEYS[1], string.rep(ARGV[1], 500))",
                1, "large", os.urandom(10_000))
    client.set("later", 1)
    node.kill()
    assert node.start().call("EXISTS", "large", "later") == 2


@full
def test_a_value_larger_than_the_disk_fails_the_save(make_node):
    node = make_node()
    with small_disks([node], 32):
        node.start().call("SET", "large", os.urandom(40 * MIB))
        with pytest.raises(redis.ResponseError, match="Errors while saving"):
            node.call("SAVE")
        with pytest.raises(redis.ResponseError, match="trying to SHUTDOWN"):
            node.call("SHUTDOWN")
        node.kill()


@full
def test_two_restarts_undo_no_write(start_ring):
    ring = start_ring(3, "--node-timeout-ms", 1000)
    ring[0].call("SET", "session", "valid")
    wait_for(lambda: ring[2].call("KULA.LOCAL", "session"))
    ring[2].pause()
    wait_for(lambda: "DOWN" in str(ring[0].call("KULA.NODES")).upper())
    assert ring[0].call("DEL", "session") and ring[0].call("SETNX", "lock", 1)
    for node in ring[:2]:
        node.kill()
    ring[2].resume()
    assert ring.start()[0].call("GET", "session") is None
    assert not ring[0].call("SETNX", "lock", 2)


@pytest.mark.ci
def test_a_reload_follows_the_lines_that_are_there(make_ring):
    ring = make_ring(2)
    node = ring[0]
    path = configure(node, "appendonly yes")
    ring.start()
    for count, (text, is_on) in enumerate([
            ("", True), ("appendonly no", False), ("", True),
            ('save ""', False), ("", True)], 1):
        path.write_text(text)
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: node.log().count("configuration reloaded") == count)
        await_logs([node], is_on)
        wait_for(lambda: any(node.dir.glob("appendonlydir/*.log")) == is_on)
    node.here("CONFIG", "SET", "appendonly", "no")
    node.here("CONFIG", "REWRITE")
    assert "appendonly no" in path.read_text()


@full
def test_a_prefix_with_fewer_copies_ends_the_log(start_ring):
    ring = start_ring(3)
    ring[0].call("KULA.PREFIX", "SET", "all:", "N", 3)
    ring[0].call("KULA.PREFIX", "SET", "page:", "N", 1)
    await_logs(ring, False)
    await_finding(ring[1], "prefix-prevents-log")
    fill(ring[0], "kept")
    ring[0].call("KULA.PREFIX", "DEL", "page:")
    await_logs(ring)
    wait_for(lambda: not findings(ring[1]))
    assert values(kill_all(ring)[0]) == {"kept"}


@pytest.mark.ci
def test_a_read_only_node_runs_in_memory(make_node):
    node = make_node()
    with read_only([node]):
        await_finding(node.start(), "cannot-save")
        assert node.call("FLUSHALL") and node.call("SET", "key", 1)
        assert "is not writable" in node.log()
        node.stop()


@full
@pytest.mark.parametrize("count", [1, 3])
def test_no_write_is_taken_beside_a_read_only_log(make_ring, count):
    ring = make_ring(3, "--quorum-timeout-ms", 1000)

    def remount(mode):
        for node in ring[:count]:
            run("mount", "-o", f"remount,{mode}", node.dir, check=True)

    with small_disks(ring, 256):
        await_logs(ring.start())
        ring[0].call("SET", "key", "old")
        stop_all(ring)
        remount("ro")
        for node in ring:
            node.start(wait=False)
        wait_for(lambda: "copy-unwritable" in findings(ring[0]),
                 errors=ValueError)
        if count == 1:
            wait_for(lambda: ring[0].call("SET", "key", "new"))
        else:
            time.sleep(2)  # it must not give up its log meanwhile
            with pytest.raises(redis.RedisError):
                ring[0].call("SET", "key", "new")
        for node in ring:
            node.kill()
        remount("rw")
        value = ring.start()[0].call("GET", "key")
        assert value == ("new" if count == 1 else "old")


@pytest.mark.ci
def test_a_node_without_hard_links_runs_in_memory(make_node, tmp_path):
    node, env = make_node(), preload(NO_LINKS, tmp_path)
    await_finding(node.start(env=env), "cannot-save")
    assert node.call("FLUSHALL") and node.call("SET", "key", 1)
    assert "no hard links" in node.log()
    node.stop()
    node.options = ["--appendonly", "yes"]  # as the finding says
    node.start(env=env).call("SET", "key", 2)
    node.stop()
    assert node.start(env=env).call("GET", "key") == "2"


@full
def test_a_small_disk_names_the_way_out(make_node):
    node = make_node()
    with small_disks([node], 8):
        node.start().client().mset(
            {key: os.urandom(100_000) for key in range(100)})
        await_finding(node, "disk-space-low")
        with pytest.raises(redis.ResponseError, match="Errors while saving"):
            node.call("SAVE")
        with pytest.raises(redis.ResponseError, match=f"MISCONF.*{WAY_OUT}"):
            node.call("SET", "key", 1)
        node.call("CONFIG", "SET", "save", "")
        assert node.call("SET", "key", 1)
        node.stop()


@full
def test_a_slow_disk_names_the_way_out(make_ring, tmp_path):
    ring, done = make_ring(2), threading.Event()
    env = preload((TOP / "utils/bench/stall_disk.c").read_text(), tmp_path)
    for node in ring:
        node.start(wait=False, env=env)
    ring.start()

    def write():
        client, value = ring[0].client(), os.urandom(1 << 20)
        while not done.is_set():
            with contextlib.suppress(redis.RedisError):
                client.set("key", value)

    for node in ring:
        (node.dir / "stall").touch()
    writer = threading.Thread(target=write)
    writer.start()
    try:
        slow = wait_for(lambda: next(
            (node for node in ring if "too slow" in node.log()), None))
        await_finding(slow, "disk-too-slow")
    finally:
        done.set()
        for node in ring:
            (node.dir / "stall").unlink()
        writer.join()
    wait_for(lambda: "disk-too-slow" not in findings(slow))


# ---- the previous release, which saved nothing by default ----

def use(nodes, server):
    for node in nodes:
        node.server = server


def roll(ring, load, server):
    """Restart each node in turn as the manual says, and delete a key each."""
    for node in ring:
        permit = node.ctl("safe-to-stop", node.id(), f"--wait={TIMEOUT}")
        assert permit.returncode == 0, permit.stdout + permit.stderr
        assert node.call("SPOP", "doomed")
        assert node.call("DEL", f"doomed:{node.call('SCARD', 'doomed')}")
        node.server = server
        load.restart(node)
        ring.wait_healthy()


def go_through(ring, *servers):
    """Return a check of all data, after rolling to each server under load."""
    count = len(ring) * len(servers)
    doomed = [f"doomed:{number}" for number in range(count)]
    ring[0].call("SADD", "doomed", *range(count))
    ring[0].client().mset(dict.fromkeys(doomed, 1))
    with SteadyLoad(ring) as load:
        for server in servers:
            roll(ring, load, server)
    assert load.errors == load.wrong == []

    def check():
        for node in ring:
            load.check_data(node)
            assert node.call("EXISTS", "doomed", *doomed) == 0

    check()
    return check


@full
def test_upgrade_and_rollback_of_a_cache(make_ring):
    """These are the lines of the previous release's `init --cache`."""
    ring = make_ring(3, "--appendonly", "no",
                     "--maxmemory-policy", "allkeys-lru")
    use(ring, old_server(LATEST))
    go_through(ring.start(), SERVER)
    await_finding(ring[0], "memory-only")
    assert not any((node.dir / "appendonlydir").exists() for node in ring)
    ring[0].call("FLUSHALL")
    go_through(ring, old_server(LATEST))


@full
def test_upgrade_and_rollback_in_read_only_directories(make_ring):
    ring = make_ring(3)
    use(ring, old_server(LATEST))
    for node in ring:  # such a node is new at each start, and replaces itself
        node.options += ["--node-name", node.dir.name]
    with read_only(ring):
        go_through(ring.start(), SERVER)
        await_finding(ring[0], "cannot-save")
        ring[0].call("FLUSHALL")
        go_through(ring, old_server(LATEST))


@full
@pytest.mark.parametrize("mib", [2, 32])
def test_a_small_disk_stops_the_upgrade_without_a_loss(make_ring, mib):
    ring, old = make_ring(3), old_server(LATEST)
    data = {f"key:{number}": os.urandom(20_000) for number in range(2000)}
    node = ring[0]

    def upgrade_in_vain():
        node.server = SERVER
        load.stopping.add(node)
        node.restart(wait=False)
        await_finding(node, "disk-space-low")
        assert ring[1].ctl("safe-to-stop", ring[1].id()).returncode != 0

    use(ring, old)
    with small_disks(ring, mib):
        client = ring.start()[1].client(decode_responses=False)
        for key, value in data.items():
            client.set(key, value)
        with SteadyLoad(ring[1:]) as load:
            upgrade_in_vain()
            node.server = old
            node.restart()
            ring.wait_healthy()
            upgrade_in_vain()
            node.options += ["--save", ""]
            node.restart()
            ring.wait_healthy()
        assert load.errors == load.wrong == []
        ring[1].kill()
        load.check_data(node)
        assert node.client(decode_responses=False).mget(list(data)) == list(
            data.values())


@full
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("is_abandoned", [False, True])
def test_an_old_log_is_loaded_only_if_it_is_current(make_ring, count,
                                                    is_abandoned):
    """The upgrade also drops the line `appendonly yes`."""
    ring = make_ring(count, "--appendonly", "yes")
    use(ring, old_server(LATEST))
    fill(ring.start()[0], "logged")
    stop_all(ring)
    for node in ring:
        del node.options[-2:]
    if is_abandoned:
        stop_all(ring.start())
    use(ring, SERVER)
    for _ in range(2):
        assert values(ring.start()[0]) == {None if is_abandoned else "logged"}
        stop_all(ring)


@full
def test_a_snapshot_from_before_an_old_ring_is_not_loaded(make_ring):
    """Release 1.0 leaves the snapshot's marker when its node joins a ring."""
    ring, old = make_ring(1), old_server(LATEST)
    use(ring, old)
    stop_all(ring.start())
    use(ring, SERVER)
    fill(ring.start()[0], "deleted")
    stop_all(ring)
    ring.add(2)
    use(ring, old)
    ring.start()[0].call("FLUSHALL")
    stop_all(ring)
    use(ring, SERVER)
    assert values(ring.start()[0]) == {None}
