"""What happens to a ring during a trial. Each function takes the Trial."""

import contextlib
import functools
import time

from fake_clock import FakeClock
from harness import SERVER, TIMEOUT, Node, run, wait_for
from trial.baseline import differences, settings_of
from trial.deployment import CACHE_DB, JOBS_DB, OTHER_DB
from trial.tenants import NOISE, Counters, Loop, read_sessions

BLIP_SECONDS = (0.5, 1, 1.5, 2)
AHEAD_SECONDS = 7 * 86400  # beyond the sessions' TTL, but not a certificate's
KEPT_BY_READS = 0.95  # in a full cache, the readers' buffers displace keys


def await_ready(trial, node):
    wait_for(lambda: time.sleep(0.1) or node.admin.status("/readyz") == 200,
             f"{node.dir.name} to be ready")
    trial.sidecar.admit(node)


def restart_node(trial, node, **popen_options):
    trial.sidecar.drain(node)
    node.stop()
    node.start(wait=False, **popen_options)
    await_ready(trial, node)


def restart(trial):
    for node in trial.site.ring:
        restart_node(trial, node)


def upgrade(trial):
    for node in trial.site.ring:
        trial.site.ctl("safe-to-stop", node.dir.name, "--reserve",
                       f"--wait={TIMEOUT}")
        node.server = SERVER
        restart_node(trial, node)
        trial.site.ctl("status", f"--wait={TIMEOUT}")
    trial.site.ctl("upgrade", "finalize", "--yes")


def lose_zone(trial):
    """While the zone is down, a rate limiter writes short-lived keys."""
    zone = trial.dice.choice(trial.site.ring).zone
    lost = [node for node in trial.site.ring if node.zone == zone]
    for node in lost:
        trial.sidecar.drain(node)
    for node in lost:
        assert node.is_running(), f"{node.dir.name} has exited"
        node.kill()
    trial.advance()
    pipeline = trial.site.running()[0].client(db=OTHER_DB).pipeline(False)
    for turn in range(300):
        for number in range(100):
            pipeline.set(f"{turn}:{number}:{NOISE[:700].hex()}", 1, px=100)
        pipeline.execute()
        time.sleep(0.1)
    trial.check_cache()
    for node in lost:
        node.start(wait=False)
    for node in lost:
        await_ready(trial, node)


def blip(trial):
    """The zone of one of the program's nodes is cut off, three times.
    The longest cut parts all zones, so that it meets every connection."""
    ring = trial.site.ring.start()  # the relay learns the ids of new nodes
    ports = {each.port for each in list(trial.sidecar.sessions)}
    zone = trial.dice.choice(
        [node for node in ring if node.port in ports] or ring).zone
    lost = [node for node in ring if node.zone == zone]
    counters = Counters(list(ring))
    loops = [Loop(functools.partial(counters.step, client), 0.02, trial.fault,
                  "Counters.step") for client in counters.clients]
    try:
        for seconds in BLIP_SECONDS:
            time.sleep(3)
            began = time.monotonic()
            ring.partition(lost)
            for one in ring if seconds == max(BLIP_SECONDS) else []:
                ring.partition([node for node in ring if node.zone == one.zone])
            time.sleep(max(0, began + seconds - time.monotonic()))
            ring.heal()
            # A busy machine stretches a cut, maybe past sloppy-after-ms.
            trial.figures.append(f"blip: a cut of {seconds} s lasted "
                                 f"{time.monotonic() - began:.1f} s")
            trial.advance()
    finally:
        for loop in loops:
            loop.close()
    for loop in loops:
        loop.join()
    counters.check()


def slow_node(trial):
    """A node runs half of the time, as under a CPU quota, in a busy hour."""
    node = trial.dice.choice(trial.site.ring)
    if trial.choice["entry"] == "sentinel":
        # A sick node moves Sentinel clients by closing their connections.
        trial.sidecar.drain(node)
    for loop in trial.loops:
        loop.pause /= 10
    for _ in range(40):
        node.pause()
        time.sleep(0.2)
        node.resume()
        time.sleep(0.2)
    for loop in trial.loops:
        loop.pause *= 10
    trial.sidecar.admit(node)


def join(trial):
    node = trial.site.newcomers.pop(0)
    trial.sidecar.drain(node)
    trial.site.ring.nodes.append(node.start())
    await_ready(trial, node)


def leave(trial):
    ring = trial.site.ring
    node = ring[-1]
    trial.sidecar.drain(node)
    trial.site.ctl("leave", node.dir.name, "--yes", f"--wait={TIMEOUT}")
    ring.nodes.remove(node)
    wait_for(lambda: not node.is_running(), "the node that left to exit")
    trial.least_kept *= len(ring) / (len(ring) + 1)


def backup(trial):
    """Back up twice to one file, with less data the second time. Restore it."""
    node = trial.dice.choice(trial.site.ring)
    file, client = trial.folder / "nightly.rdb", node.client(db=JOBS_DB)
    reports = [f"report{number}" for number in range(100)]

    def fetch():
        done = run("redis-cli", "-p", node.port, *node.ctl_options,
                   "--rdb", file)
        assert done.returncode == 0, f"the backup failed: {done.stderr}"

    for key in reports:
        client.set(key, NOISE[:20000])
    fetch()
    client.delete(*reports)
    results, cached = trial.program.results(), trial.sessions.census()[0]
    fetch()
    cached &= trial.sessions.census()[0]
    with contextlib.closing(
            Node(trial.folder / f"restored{time.time_ns()}", [])) as copy:
        done = copy.start().ctl("restore", file, "--yes", "--timeout", TIMEOUT)
        assert done.returncode == 0, f"the restore failed: {done.stderr}"
        assert copy.call("HMGET", trial.program.key, *results) == \
            list(map(str, results.values())), "the backup lacks results"
        assert not copy.client(db=JOBS_DB).exists(*reports), \
            "the backup has deleted keys"
        reader = copy.client(db=CACHE_DB, decode_responses=False)
        assert not read_sessions(reader, cached), "the backup lacks sessions"


def flushes(trial):
    clients = [node.client(db=OTHER_DB) for node in trial.site.ring]
    for _ in range(60):
        writer, flusher, reader = trial.dice.sample(clients, 3)
        writer.set("page", 1)
        flusher.flushdb()
        assert not reader.exists("page"), "a key survived FLUSHDB"
        time.sleep(0.2)


def large_values(trial):
    """A hundred clients read a value of 1 MB at once."""
    ring = trial.site.ring
    clients = [ring[number % len(ring)].client(db=JOBS_DB,
                                               decode_responses=False)
               for number in range(100)]
    for turn in range(2):
        value = NOISE[turn:]
        clients[turn].set("options", value)
        for client in clients:
            client.connection.send_command("GET", "options")
        for client in clients:
            assert client.connection.read_response() == value, \
                "a large value is wrong"
            time.sleep(0.02)
        trial.advance()
    clients[0].delete("options")
    for client in clients:
        client.connection_pool.disconnect()


def wrong_clock(trial):
    """A host boots with its clock ahead. It is corrected, and jumps again."""
    node = max(trial.site.ring,
               key=lambda node: node.pooled.info("ring")["replica_sets_led"])
    clock = FakeClock(trial.folder, node.dir.name)
    clock.set(AHEAD_SECONDS)
    logged = len(node.log())
    restart_node(trial, node, env=clock.env)
    wait_for(lambda: "clock-skew-max-ms" in node.log()[logged:],
             f"{node.dir.name} to notice its clock")
    for seconds in 0, AHEAD_SECONDS, 0:
        time.sleep(5)
        trial.check_cache()
        trial.advance()
        clock.set(seconds)


def read_all(trial):
    """A crawler reads every session once, at one node."""
    node = trial.dice.choice(trial.site.ring)
    before = trial.sessions.census()[0]
    trial.sessions.read(node.app(db=CACHE_DB, decode_responses=False), before)
    after = trial.sessions.census()[0]
    if len(after) < KEPT_BY_READS * len(before):
        trial.fault("reads", f"reading {len(before)} keys left {len(after)}")


def deploy(ring, directives):
    """Edit every node's file, and reload it."""
    ring.files.directives.update(directives)
    for node in ring:
        logged = len(node.log())
        node.reload()
        wait_for(lambda: "configuration reloaded" in node.log()[logged:],
                 f"{node.dir.name} to reload")


def reload(trial):
    """An operator edits two directives, restarts a node, and undoes the edit.

    One also has a ring-wide value, as after an import. That must win, both
    before and after the restart."""
    ring, policy, length = trial.site.ring, "maxmemory-policy", "acllog-max-len"
    old = ring[0].pooled.config_get(policy, length)
    trial.site.ctl("config", "set", policy, old[policy])
    deploy(ring, {policy: "volatile-lfu", length: 500})
    trial.advance()
    reloaded = settings_of(ring)
    assert {each[length] for each in reloaded.values()} == {"500"}, \
        f"the reload did not change {length}"
    if {each[policy] for each in reloaded.values()} != {old[policy]}:
        trial.fault("reload", f"the file replaced the ring-wide {policy}")
    restart_node(trial, trial.dice.choice(ring))
    trial.advance()
    if changed := differences(reloaded, settings_of(ring), {}):
        trial.fault("reverted by a restart", changed)
    deploy(ring, old)
    trial.site.ctl("config", "unset", policy)


EVENTS = {"restart": restart, "upgrade": upgrade, "zone": lose_zone,
          "blip": blip, "slow": slow_node, "join": join, "leave": leave,
          "backup": backup, "flushes": flushes, "large": large_values,
          "clock": wrong_clock, "read-all": read_all, "reload": reload}
