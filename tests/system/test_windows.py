"""With default settings, writes in a divided ring are in order and whole.

tests/sim/swarms/exact_swarm.c checks whole histories. These tests slow down
one link, so that a write that is out of order stays visible for a while.
"""

import contextlib
import functools
import os
import time

import pytest

import resp
from divided import (at_once, await_no_holds, connect, delayed, in_zones,
                     is_error, led_keys, mset, multi, near_and_far, numbered,
                     ordering_set, placed_keys, relayed_ring, repeating, total)
from fake_clock import FakeClock
from harness import wait_for
from test_backup import succeed
from test_datacenters import start_two
from test_disk_tier import TIER
from test_slow_disk import slow_disk  # noqa: F401

FULL = pytest.mark.full
LARGE = "x" * 20_000
OK = "+OK"


@pytest.fixture(scope="module", params=[pytest.param(4, marks=FULL),
                                        pytest.param(6, marks=pytest.mark.ci)])
def shared_ring(request, tmp_path_factory):
    with relayed_ring(tmp_path_factory.mktemp("windows"),
                      request.param) as ring:
        yield ring


@pytest.fixture
def ring(shared_ring):
    """An earlier test's delays can put nodes on probation. Its end moves
    primaries, which would disturb the counts."""
    wait_for(lambda: not total(shared_ring, "ring_nodes_on_probation"))
    return shared_ring


@pytest.fixture
def start_six(make_ring):
    return lambda *options, **more: in_zones(
        make_ring(6, *options, **more)).start()


def sets_of(keys, value):
    return [("SET", key, value) for key in keys]


def get_each(client, keys):
    return [client("GET", key) for key in keys]


# ---- Order and atomicity ----

def test_rival_msets_leave_equal_values(common_ring):
    keys = list(led_keys(common_ring).values())
    clients = [connect(node) for node in common_ring]
    before = total(common_ring, "windows")
    for _ in range(30):
        assert at_once(*(functools.partial(client, *mset(keys, index))
                         for index, client in enumerate(clients))) == [OK] * 5
        assert len(set(get_each(clients[0], keys))) == 1
    assert total(common_ring, "windows") > before
    await_no_holds(common_ring)


WRITES = {
    "pipeline": lambda keys: sets_of(keys, "new"),
    "large pipeline": lambda keys: sets_of(keys, LARGE),
    "scripts": lambda keys: [
        ("EVAL", "return redis.call('SET', KEYS[1], 'new')", 1, key)
        for key in keys],
    "MSET": lambda keys: [mset(keys, "new")],
    "DEL": lambda keys: [("DEL", *keys)],
    "UNLINK": lambda keys: [("UNLINK", *keys)],
    "MULTI": lambda keys: multi(*sets_of(keys, "new")),
    "WATCH": lambda keys: [("WATCH", *keys), *multi(*sets_of(keys, "new"))],
}


@pytest.mark.parametrize("name", WRITES)
def test_who_sees_the_last_key_finds_the_others(ring, name):
    keys = led_keys(ring)
    home, *others = keys
    names = [keys[node] for node in (*others, home)]
    writer, near = connect(home), connect(home)
    for slow in others:
        far, replies = connect(slow), []

        def write():
            replies.extend(writer.many(WRITES[name](names)))

        def look():
            wait_for(lambda: near("GET", keys[home]) != b"old" or replies)
            return far("GET", keys[slow])

        assert all(writer("SET", key, "old") == OK for key in names)
        with delayed(ring, [home], [slow], 0.08):
            _, seen = at_once(write, look)
        assert None not in replies and not any(map(is_error, replies))
        assert seen == near("GET", keys[home]) != b"old"


@pytest.mark.parametrize("value", ["x", LARGE], ids=["small", "large"])
def test_opposed_pipelines_agree_on_their_order(ring, value):
    keys = led_keys(ring)
    first, *_, last = keys
    appends = [("APPEND", key, value) for key in keys.values()]
    forward, backward = connect(last), connect(first)
    with delayed(ring, ring, ring, 0.005):
        for _ in range(5):
            for replies in at_once(lambda: forward.many(appends),
                                   lambda: backward.many(appends[::-1])):
                # Once behind the other client, a pipeline stays behind.
                lengths = [int(reply[1:]) for reply in replies]
                assert lengths == sorted(lengths)


def test_two_pipelines_cannot_miss_each_others_write(ring):
    (left, x), (right, y), (_, z), *_ = led_keys(ring).items()
    one, other = connect(right), connect(left)
    with delayed(ring, ring, ring, 0.005):
        for value in b"1", b"2", b"3", b"4", b"5":
            replies = at_once(
                lambda: one.many([*sets_of((x, z), value), ("GET", y)]),
                lambda: other.many([*sets_of((y, z), value), ("GET", x)]))
            assert value in (replies[0][-1], replies[1][-1])


@FULL
def test_clients_of_both_protocols_share_one_order(start_six):
    ring = start_six("--io-threads", 1)
    a, b, c, *_ = led_keys(ring).values()
    clients = [connect(ring[0]) for _ in range(3)]
    clients[1].sock.sendall(resp.command("HELLO", 3) + resp.command("PING"))
    assert b"+PONG" in iter(clients[1].line, None)
    for _ in range(10):
        ring[0].pause()  # so that it reads all three in one turn
        time.sleep(0.01)
        clients[0].send(*mset((a + "other", c), 1))
        clients[1].send(*mset((a, b), 2))
        clients[2].send(*mset((a, b), 3))
        ring[0].resume()
        assert [client.reply() for client in clients] == [OK] * 3
        assert len(set(get_each(clients[0], (a, b)))) == 1


def test_a_message_follows_the_writes_before_it(ring):
    keys = led_keys(ring)
    home, slow, *_ = keys
    writer, reader, subscriber = connect(home), connect(slow), connect(home)
    subscriber("SUBSCRIBE", "news")
    script = "redis.call('PUBLISH', 'news', KEYS[1])"

    def listen():
        messages = [subscriber.reply()[2] for _ in range(len(keys) + 1)]
        return messages, reader("GET", keys[slow])

    with delayed(ring, [home], [slow], 0.03):
        _, (messages, value) = at_once(lambda: writer.many([
            *(command for key in keys.values()
              for command in (("SET", key, 1), ("EVAL", script, 1, key))),
            ("PUBLISH", "news", "end")]), listen)
    assert messages == [*map(str.encode, keys.values()), b"end"]
    assert value == b"1"


def test_a_late_piece_keeps_the_field_that_it_persists(ring):
    keys = led_keys(ring)
    home, slow, *_ = keys
    others = [key for node, key in keys.items() if node is not slow]
    client, key = connect(home), keys[slow]
    # Some of these expire between the hold and the run.
    for ms in range(100, 700, 100):
        client("HSET", key, "field", 1, "other", 1)
        client("HPEXPIRE", key, ms, "FIELDS", 1, "field")
        end = time.monotonic() + ms / 1000
        with delayed(ring, [home], [slow], 0.1):
            persisted, *_ = client.many([
                ("HPERSIST", key, "FIELDS", 1, "field"), *sets_of(others, ms)])
        time.sleep(max(0, end + 0.2 - time.monotonic()))
        for node in ring:
            assert node.call("HEXISTS", key, "field") == (persisted == [":1"])


# ---- Costs, as counts ----

@pytest.mark.parametrize("value", ["x", LARGE], ids=["small", "large"])
def test_a_pipeline_takes_few_windows(ring, value):
    keys = [key for key, _, _ in placed_keys(ring, 16)]
    fields = "windows", "window_commands", "window_fallbacks"
    before = [total(ring, field) for field in fields]
    with delayed(ring, ring, ring, 0.01):
        assert connect(ring[0]).many(sets_of(keys, value)) == [OK] * 16
    windows, commands, fallbacks = (
        total(ring, field) - then for field, then in zip(fields, before))
    # The node may read a large pipeline in several parts.
    assert 1 <= windows <= 4 and commands >= 12 and fallbacks == 0


def test_lone_commands_and_one_slot_take_no_window(ring):
    keys = list(led_keys(ring).values())
    client, before = connect(ring[0]), total(ring, "windows")
    for key in keys:
        assert client("SET", key, 1) == OK
        assert client.many([mset((key, key + "a"), 2), ("INCR", key)]) == [
            OK, ":3"]
    assert total(ring, "windows") == before


def test_large_reads_among_writes_are_not_logged(ring):
    large, *keys = led_keys(ring).values()
    client, value = connect(ring[0]), os.urandom(50_000)
    client("SET", large, value)

    def logged():
        return total(ring, "aof_current_size", "persistence")

    before = logged()
    for _ in range(40):
        assert client.many([("SET", keys[0], 1), ("GET", large),
                            *sets_of(keys[::-1], 1)])[1] == value
    assert logged() - before < 40 * len(value)


@pytest.mark.parametrize("declared", [2, 1], ids=["KEYS", "ARGV"])
def test_requests_of_one_set_wait_in_place(ring, declared):
    """BLMOVE and a script of two keys work beside producers' pipelines. As in
    BullMQ, the script may have an undeclared key in the same slot. It is then a
    transaction if it meets a hold, and the producers queue behind that."""
    queue, *others = led_keys(ring).values()
    done, count = queue + "done", queue + "count"
    script = ("redis.call('INCR', KEYS[2] or ARGV[1]) "
              "return redis.call('LLEN', KEYS[1])")
    clients = [connect(node) for node in ring]
    before, moved = total(ring, "window_fallbacks"), []

    def produce(index, number):
        job = ("RPUSH", queue, f"{index} {number}")
        replies = clients[index].many([*sets_of(others, number), job])
        assert not any(map(is_error, replies))

    def move(_):
        moved.append(clients[2]("BLMOVE", queue, done, "LEFT", "RIGHT", 0.1))

    def run_script(number):
        assert not is_error(clients[3]("EVAL", script, declared, queue, count))
        assert clients[3]("GET", count) == b"%d" % number

    with repeating(functools.partial(produce, 0), functools.partial(produce, 1),
                   move, run_script) as await_steps:
        await_steps(20)
    moved = list(filter(None, moved))
    assert moved and clients[0]("LRANGE", done, 0, -1) == moved
    for index in b"0", b"1":
        numbers = [int(job[2:]) for job in moved if job[:1] == index]
        assert numbers == list(range(1, len(numbers) + 1))
    if declared == 2:
        assert total(ring, "window_fallbacks") == before
    await_no_holds(ring)


@FULL
def test_watch_takes_keys_of_several_sets_with_isolation(start_six):
    ring = start_six("--multi-key-isolation", "yes")
    keys = list(led_keys(ring).values())
    client = connect(ring[0])
    assert client("WATCH", *keys) == OK
    assert client.many(multi(mset(keys, 1)))[-1] == [OK]


@FULL
def test_pipeline_order_none_takes_no_window(start_six):
    ring = start_six("--pipeline-order", "none")
    keys = list(led_keys(ring).values())
    replies = connect(ring[0]).many([*sets_of(keys, 1), mset(keys, 2)])
    assert set(replies) == {OK}
    assert total(ring, "windows") == 0


@FULL
def test_an_overload_causes_no_fallback(make_ring, slow_disk):  # noqa: F811
    ring = in_zones(make_ring(6, "--appendonly", "yes",
                              "--appendfsync", "always"))
    for node in ring:
        node.start(wait=False, env=slow_disk)
    ring.start()
    keys = [key for key, _, _ in placed_keys(ring, 200)]

    def flood(client, number):
        assert set(client.many(sets_of(keys, b"%2000d" % number))) == {OK}

    with repeating(*(functools.partial(flood, connect(node))
                     for node in [*ring] * 4)) as await_steps:
        await_steps(3)
    assert total(ring, "windows") > 0
    assert total(ring, "window_fallbacks") == 0


@FULL
def test_values_on_disk_do_not_cut_a_pipeline(start_six):
    ring = start_six(*TIER)
    keys = [key for key, _, _ in placed_keys(ring, 100)]
    client, value = connect(ring[0]), os.urandom(2000)
    assert set(client.many(sets_of(keys, value))) == {OK}
    await_no_holds(ring)
    ring[0].call("CONFIG", "SET", "maxmemory", "2mb")
    wait_for(lambda: total(ring, "disk_only_keys", "everything")
             >= 2 * len(keys), "values on disk")
    ring[0].call("CONFIG", "SET", "maxmemory", "64mb")
    before = total(ring, "windows")
    assert set(client.many([("APPEND", key, "x") for key in keys])) == {":2001"}
    assert 1 <= total(ring, "windows") - before <= 10
    assert total(ring, "window_fallbacks") == 0


@FULL
def test_a_pipeline_of_short_commands_obeys_maxmemory(start_six):
    limit, size = 48 << 20, 2 << 20
    ring = start_six("--save", "", "--maxmemory", limit,
                     "--maxmemory-policy", "noeviction")
    keys = [key for key, _, _ in placed_keys(ring, 200)]
    client = connect(ring[0])
    replies = client.many([("SETRANGE", key, size - 1, "x") for key in keys])
    assert {reply.split()[0] for reply in replies} == {f":{size}", "-OOM"}
    for key, reply in zip(keys, replies):
        assert client("STRLEN", key) == (":0" if is_error(reply) else reply)
    for node in ring:
        assert node.here("INFO", "memory")["used_memory_dataset"] < 2 * limit


@FULL
def test_a_cache_evicts_for_a_pipeline_of_short_commands(start_six):
    size = 2 << 20
    ring = start_six("--save", "", "--maxmemory", "60mb",
                     "--maxmemory-policy", "allkeys-lru")
    replies = connect(ring[0]).many([("SETRANGE", number, size - 1, "x")
                                     for number in range(400)])
    assert set(replies) == {f":{size}"}


@FULL
@pytest.mark.parametrize("count", [3, 6])
def test_a_cache_waits_when_copies_outrun_its_eviction(start_ring, count):
    size = 2 << 20
    ring = start_ring(count, "--save", "", "--maxmemory", "300mb",
                      "--maxmemory-policy", "allkeys-lru")
    ring[-1].here("CONFIG", "SET", "maxmemory", "60mb")
    for batch, node in enumerate([ring[-1], ring[0]]):
        replies = connect(node).many([
            ("SETRANGE", f"{batch}:{number}", size - 1, "x")
            for number in range(300)])
        assert set(replies) == {f":{size}"}


@FULL
def test_a_pipeline_of_scripts_obeys_maxmemory(start_six):
    limit = 40 << 20
    ring = start_six("--save", "", "--maxmemory", limit,
                     "--maxmemory-policy", "noeviction")
    client = connect(ring[0])
    script = "return redis.call('SET', KEYS[1], ARGV[1])"
    for batch in range(140):
        replies = client.many([
            ("EVAL", script, 1, f"{batch}:{number}", os.urandom(10_000))
            for number in range(100)])
        if any(map(is_error, replies)):
            break
    assert "-OOM" in {reply.split()[0] for reply in replies}
    for node in ring:
        assert node.here("INFO", "memory")["used_memory_dataset"] < 2 * limit


def test_a_slow_script_finishes_in_its_pipeline(ring):
    keys, client = list(led_keys(ring).values()), connect(ring[0])
    script = ("redis.call('RPUSH', KEYS[1], 1) "
              "return #redis.call('LRANGE', KEYS[1], 0, -1)")
    for key in keys:
        client("RPUSH", key, *range(60_000))
    assert client.many([("EVAL", script, 1, key)
                        for key in keys]) == [":60001"] * len(keys)


@FULL
def test_a_transaction_that_finds_a_set_full_gets_one_error(start_six):
    ring = start_six("--save", "", "--maxmemory", "60mb",
                     "--maxmemory-policy", "noeviction")
    (near,), (far,) = near_and_far(ring, ring[0])
    client = connect(ring[0])
    client("SET", far, "v" * 2000)
    for number in range(60):
        client("SET", f"{far}{number}", os.urandom(500_000))
    errors = []
    for _ in range(6):
        *commands, last = multi(("GET", far), ("SET", f"{far}q", 1),
                                ("SET", near, 1))
        client.many(commands)
        for node in ring[1:]:
            node.here("CONFIG", "SET", "maxmemory", "25mb")
        errors.append(client(*last))
        assert client("PING") == "+PONG"
        for node in ring:
            node.here("CONFIG", "SET", "maxmemory", "200mb")
        wait_for(lambda: client("SET", f"{far}q", 1) == OK, "free memory")
    assert errors and all("OOM" in error for error in errors)


@FULL
def test_pipelines_follow_keys_that_a_rule_moves(start_six):
    ring = start_six()
    keys = [f"moved:{number}" for number in range(30)]

    def write(client, number):
        assert set(client.many(sets_of(keys, number))) == {OK}

    with repeating(*(functools.partial(write, connect(node))
                     for node in ring[:4])) as await_steps:
        for verb in "add", "del":
            await_steps()
            assert ring[4].ctl("colocate", verb, "moved:").returncode == 0
        await_steps()
    # Commands that keep going to their old sets are retried 100,000s of times.
    assert total(ring, "retries") < 100_000


# ---- Failures ----

@FULL
def test_msets_that_need_a_stand_in_leave_equal_values(start_six):
    ring = start_six()
    keys = [f"w:{number}" for number in range(12)]
    ring[5].kill()
    clients = [connect(node) for node in ring[:5]]
    for client in clients:
        assert client("KULA.QUORUM", "W", 3) == OK
        wait_for(lambda: client(*mset(keys, 0)) == OK, "a stand-in")
    for number in range(30):
        replies = at_once(*(
            functools.partial(client.many, [mset(keys, f"{number} {index} {at}")
                                            for at in range(5)])
            for index, client in enumerate(clients)))
        assert replies == [[OK] * 5] * 5
        assert len(set(get_each(clients[0], keys))) == 1


def read_when_served(node, keys):
    def read():
        with connect(node) as client:
            values = get_each(client, keys)
        return not any(map(is_error, values)) and values

    return wait_for(read, "the held keys")


@FULL
@pytest.mark.parametrize("count", [4, 6])
def test_a_dead_node_leaves_a_prefix_and_no_half_mset(make_ring, count):
    ring = in_zones(make_ring(count, relay=True)).start()
    steps, twins = led_keys(ring), led_keys(ring)
    home, cut, *_ = (node for node in steps if node in twins)
    steps, twins = [steps.pop(cut), *steps.values()], list(twins.values())
    pipeline, lone = connect(home), connect(home)
    for client in pipeline, lone:
        assert client(*mset(steps + twins, 0)) == OK
    ring.cut(home, cut, one_way=True)
    pipeline.sock.sendall(
        b"".join(resp.command(*write) for write in sets_of(steps, 1)))
    lone.send(*mset(twins, 1))
    time.sleep(0.12)
    home.kill()
    values = read_when_served(cut, steps)
    assert values == sorted(values, reverse=True)
    assert len(set(read_when_served(cut, twins))) == 1
    await_no_holds([node for node in ring if node is not home])


class Groups:
    """Write groups of keys whole, and check that they are read whole.

    Clients reconnect, and repeat a step until it succeeds."""

    def __init__(self, keys, tolerates_errors=False):
        self.twins, self.steps = keys[::2], keys[1::2]
        self.tolerates_errors = tolerates_errors
        self.may_vanish = False
        self.acknowledged = 0

    def _repeat(self, node, step):
        clients = []

        def attempt(number):
            if not clients:
                clients.append(connect(node))
            try:
                is_done = step(clients[0], number)
            except ConnectionError:
                clients.pop().close()
                is_done = False
            assert is_done or self.tolerates_errors
            return is_done

        return lambda number: wait_for(lambda: attempt(number))

    def _write(self, client, number):
        replies = client.many([mset(self.twins, number),
                               *sets_of(self.steps, number)])
        if set(replies) == {OK}:
            self.acknowledged = number
        return set(replies) == {OK}

    def _rival(self, client, number):
        return client(*mset(self.twins, -number)) == OK

    def check(self, client, _=None):
        least = self.acknowledged
        twins, steps = client.many([("MGET", *self.twins),
                                    ("MGET", *self.steps)])
        if is_error(twins) or is_error(steps):
            return False
        assert len(set(twins)) == 1
        numbers = [int(value or 0) for value in steps]
        assert self.may_vanish or min(numbers) >= least
        # A command that got an error does not stop those behind it.
        assert (self.may_vanish or self.tolerates_errors
                or numbers == sorted(numbers, reverse=True))
        return True

    def running(self, writer, rival, reader):
        return repeating(self._repeat(writer, self._write),
                         self._repeat(rival, self._rival),
                         self._repeat(reader, self.check))


def new_groups(ring, **options):
    return Groups([key for key, _, _ in placed_keys(ring, 16)], **options)


@FULL
@pytest.mark.parametrize("fault", ["pause", "kill"])
def test_the_ordering_primary_costs_only_a_delay(start_six, fault):
    ring = start_six()
    orderer, _ = ordering_set(ring)
    others = [node for node in ring if node is not orderer]
    groups = new_groups(ring)
    with groups.running(*others[:3]) as await_steps:
        await_steps()
        getattr(orderer, fault)()
        start = time.monotonic()
        await_steps(2)
        print(f"served again after {time.monotonic() - start:.2f} s")
        await_steps(20)
        orderer.resume()
        ring.start()
        await_steps(20)
    await_no_holds(ring)


@FULL
def test_other_sets_work_while_the_ordering_set_has_no_quorum(start_six):
    ring = start_six()
    orderer, owners = ordering_set(ring)
    frozen = {orderer, next(iter(owners - {orderer}))}
    others = [node for node in ring if node not in frozen]
    keys = [key for key, _, owners in placed_keys(ring) if not frozen <= owners]
    groups, doomed = Groups(keys[:12]), keys[12:20]
    writer, remover = connect(others[0]), connect(others[1])
    for node in frozen:
        node.pause()
    # This window may stay in doubt. Its SETs must not return after the DELs.
    with contextlib.suppress(ConnectionError):
        writer(*mset(doomed, 1))
    with groups.running(*others[:3]) as await_steps:
        await_steps(20)
    deleted = [key for key in doomed if remover("DEL", key) == ":1"]
    for node in frozen:
        node.resume()
    ring.wait_healthy()
    await_no_holds(ring)
    assert get_each(remover, deleted) == [None] * len(deleted)
    assert groups.check(connect(orderer))


def kill_under_load(ring, lost, command_of):
    def write(client, index, _):
        with contextlib.suppress(OSError, EOFError):
            client(*command_of(index))

    with repeating(*(functools.partial(write, connect(node, 3), index)
                     for index, node in enumerate([*ring] * 4))) as await_steps:
        await_steps(20)
        for node in lost:
            node.kill()


@FULL
def test_a_stuck_del_spares_later_writes(start_six):
    ring = start_six("--appendonly", "yes")
    lost = list(ordering_set(ring)[1])[:2]
    left = [node for node in ring if node not in lost]
    keys = [key for key, _, owners in placed_keys(ring, 300)
            if not owners >= set(lost)]
    kill_under_load(ring, lost, lambda index: ("DEL", *keys[index::24]))
    assert total(left, "held_keys") > 0
    client = connect(left[0])
    for key in keys:
        wait_for(lambda: client("SET", key, "new") == OK, "a sloppy write")
    ring.start()
    await_no_holds(ring)
    assert get_each(client, keys) == [b"new"] * len(keys)


@FULL
def test_no_command_misses_a_write_that_is_stuck(start_six):
    """Its primary cannot know that the client has had no OK."""
    ring = start_six("--quorum-timeout-ms", 1000,
                     "--quorum-error-disconnect", "blocking")
    orderer, owners = ordering_set(ring)
    frozen = {orderer, next(iter(owners - {orderer}))}
    keys = list({primary: key for key, primary, owners in placed_keys(ring)
                 if primary not in frozen and not frozen <= owners}.values())
    client = connect(next(node for node in ring if node not in frozen))
    assert client(*mset(keys, "old")) == OK
    await_no_holds(ring)
    for node in frozen:
        node.pause()
    assert client(*mset(keys, "stuck")).startswith("-UNCERTAIN")
    assert client("GET", keys[0]).startswith("-NOQUORUM")
    assert client("SET", keys[0], "new", "EX", 0).startswith("-ERR")
    # This would keep the old value, and the piece would then skip its own.
    assert client("EXPIRE", keys[0], 1000).startswith("-NOQUORUM")
    assert client("SET", keys[0], "new") == OK
    assert client("EXPIRE", keys[0], 1000) == ":1"
    assert client("GET", keys[0]) == b"new"
    for node in frozen:
        node.resume()
    await_no_holds(ring)
    assert client("GET", keys[0]) == b"new"


@FULL
def test_a_killed_worker_takes_no_job(start_six):
    ring = start_six()
    high, low = list(led_keys(ring).values())[:2]
    worker, client = connect(ring[0]), connect(ring[1])
    worker_id = worker("CLIENT", "ID")[1:]
    client("RPUSH", low, "first", "second")
    assert worker("BLPOP", high, low, 0) == [low.encode(), b"first"]
    # A backup takes no new holds, so the next pop keeps trying.
    operators = [connect(node) for node in ring]
    for step in "BEGIN", "DRAIN", "PAUSE":
        for operator in operators:
            assert not is_error(operator("KULA.BACKUP", step))
    windows = total(ring, "windows")
    worker.send("BLPOP", high, low, 0)
    wait_for(lambda: total(ring, "windows") > windows + 2, "the attempts")
    assert ring[0].call("CLIENT", "KILL", "ID", worker_id) == 1
    for step in "RESUME", "END":
        for operator in operators:
            assert not is_error(operator("KULA.BACKUP", step))
    assert client(*mset(["a", "b", "c", "d"], 1)) == OK
    await_no_holds(ring)
    assert client("LRANGE", low, 0, -1) == [b"second"]


@FULL
def test_the_ordering_set_can_be_given_up(start_six):
    ring = start_six("--appendonly", "yes")
    lost = list(ordering_set(ring)[1])[:2]
    left = [node for node in ring if node not in lost]
    names = [number for number, node in numbered(ring).items() if node in lost]
    keys = [f"w:{number}" for number in range(12)]
    kill_under_load(ring, lost, lambda index: mset(keys, index))
    wait_for(lambda: "is up" not in left[0].ctl(
        "remove", *names, "--force", "--yes", "--wait").stderr, "the removal")
    await_no_holds(left)
    client = connect(left[0])
    wait_for(lambda: client(*mset(keys, "last")) == OK, "a new ordering set")
    assert get_each(client, keys) == [b"last"] * len(keys)


@FULL
def test_windows_survive_the_kill_of_all_nodes(start_six):
    ring = start_six("--appendonly", "yes", "--quorum-mode", "strict")
    groups = new_groups(ring, tolerates_errors=True)
    with groups.running(*ring[:3]) as await_steps:
        for victims in ring[:1], ring, ring:
            await_steps(20)
            for node in victims:
                node.kill()
            ring.start()
        await_steps(20)
    await_no_holds(ring)


# ---- What meets a hold ----

@FULL
@pytest.mark.parametrize("threads", [1, 4])
def test_a_backup_a_rule_and_a_join_tear_nothing(start_six, start_node,
                                                 tmp_path, threads):
    ring = start_six("--io-threads", threads)
    groups = Groups([f"{name}:{number}" for name in ("moved", "other")
                     for number in range(8)])
    with groups.running(*ring[:3]) as await_steps:
        await_steps()
        succeed(ring[3], "backup", tmp_path / "backup")
        for verb in "add", "del":
            await_steps()
            assert ring[4].ctl("colocate", verb, "moved:").returncode == 0
        ring.add()
        ring.start()
        await_steps()
    await_no_holds(ring)
    restored = start_node()
    succeed(restored, "restore", tmp_path / "backup")
    groups.acknowledged = 1
    assert groups.check(connect(restored))


@FULL
def test_a_flush_removes_no_half_mset(start_six):
    ring = start_six()
    keys = [key for key, _, _ in placed_keys(ring, 12)]
    writer, flusher = connect(ring[0]), connect(ring[1])

    def write(delay):
        time.sleep(delay)
        return writer(*mset(keys, 1))

    for number in range(60):
        assert at_once(lambda: write(number % 20 / 2000),
                       lambda: flusher("FLUSHALL")) == [OK, OK]
        assert len(set(get_each(writer, keys))) == 1


@FULL
def test_a_window_after_a_flush_stays_although_clocks_differ(make_ring,
                                                             tmp_path):
    ring = in_zones(make_ring(6))
    clocks = {node: FakeClock(tmp_path, node.dir.name) for node in ring}
    for node in ring:
        node.start(wait=False, env=clocks[node].env)
    ring.start()
    keys = list(led_keys(ring).values())
    clocks[ordering_set(ring)[0]].set(-1)
    for node in [*ring] * 3:
        client = connect(node)
        assert set(client.many([("FLUSHDB",), *sets_of(keys, 1)])) == {OK}
        assert get_each(client, keys) == [b"1"] * len(keys)


@FULL
def test_the_home_reads_whole_what_another_data_centre_writes(make_ring):
    ring, east, west = start_two(make_ring, 4, "--replicas", "east:3", "west:3",
                                 "--home-datacenter", "east", relay=True)
    ring.start()
    groups = new_groups(ring)
    with delayed(ring, east, west, 0.02), \
            groups.running(west[0], west[1], east[0]) as await_steps:
        await_steps(10)
    await_no_holds(ring)


@FULL
def test_the_home_does_not_wait_for_a_window_from_abroad(make_ring):
    ring, east, west = start_two(make_ring, 4, "--replicas", "east:3", "west:3",
                                 "--home-datacenter", "east", relay=True)
    ring.start()
    keys = list(led_keys(ring).values())
    writer, reader = connect(west[0]), connect(east[0])

    def reads_past_holds():
        assert reader(*mset(keys, "old")) == OK
        await_no_holds(east)
        denials = total(east, "window_denials")
        writer.send(*mset(keys, "new"))
        wait_for(lambda: total(east, "held_keys") > 0, "the holds")
        value = reader("GET", keys[0])
        assert writer.reply() == OK
        assert get_each(reader, keys) == [b"new"] * len(keys)
        # Had it waited, it would have seen the new value or caused a denial.
        return value == b"old" and total(east, "window_denials") == denials

    with delayed(ring, east, west, 0.1):
        wait_for(reads_past_holds, "a read that does not wait")
