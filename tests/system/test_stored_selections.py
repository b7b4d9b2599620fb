"""Commands that store or count part of a large collection on another node."""

import pytest

from harness import lasting_ring, wait_for

SIZE = 4000
DESTINATIONS = [f"to{i}" for i in range(6)]
LARGE = "zset geo set w0 w1 w2"
SMALL = ["ZINTERSTORE {} 7 few " + LARGE, "ZDIFFSTORE {} 7 few " + LARGE,
         "SINTERSTORE {} set few", "SDIFFSTORE {} few set",
         "ZINTERSTORE {} 3 zset few set WEIGHTS 2 inf 1 AGGREGATE MIN",
         "ZDIFFSTORE {} 2 few zset", "ZRANGESTORE {} zset 3 9 REV",
         "GEOSEARCHSTORE {} geo FROMMEMBER m7 BYRADIUS 3 km STOREDIST",
         "GEORADIUS geo 1 1 3 km STORE {}",
         "GEORADIUSBYMEMBER geo m7 3 km STORE {}"]
OTHER = ["SINTERSTORE {0} set {0}", "SINTERSTORE {} set absent",
         "SINTERSTORE {} set zset", "ZRANGESTORE {} zset a b",
         "SDIFFSTORE {} set few", "SINTERSTORE {} few " + LARGE,
         "SINTERSTORE {} absent " + LARGE, "ZINTERSTORE {0} 7 {0} " + LARGE,
         "ZINTERCARD 7 few " + LARGE, "ZDIFF 7 few " + LARGE,
         # The sum depends on its order, which is that of the sources' sizes.
         "ZINTERSTORE {} 4 few w0 w1 w2 WEIGHTS 0 1 1e30 -1e30"]


def fill(node):
    def words(each):
        return " ".join(each.format(i, i / 100) for i in range(SIZE)).split()

    node.call("SADD", "set", *words("m{0}"))
    node.call("ZADD", "zset", *words("{1} m{0}"))
    node.call("GEOADD", "geo", *words("{1} 1 m{0}"))
    for number in range(3):
        node.call("SADD", f"w{number}", *words("m{0}")[:SIZE - number])
    node.call("SADD", "few", "m1", "m2", "other")


@pytest.fixture(scope="module")
def five(tmp_path_factory):
    """The limit on replies must not apply to results between nodes."""
    with lasting_ring(tmp_path_factory.mktemp("selections"), 5,
                      "--appendonly", "yes",
                      "--client-output-buffer-limit", "normal 16kb 0 0",
                      "--notify-keyspace-events", "KA") as ring:
        fill(ring.start()[0])
        yield ring


def outcome(node, line, key, is_multi):
    pipe = node.client().pipeline(transaction=is_multi)
    pipe.response_callbacks.clear()
    pipe.delete(key).sadd(key, "m3", "old").expire(key, 1000)
    pipe.execute_command(*line.format(key).split())
    pipe.type(key).persist(key)
    pipe.execute_command("ZINTERCARD", 1, key)
    pipe.execute_command("ZINTER", 2, key, "few", "WITHSCORES")
    pipe.zrange(key, 0, 20, withscores=True)
    return [*map(str, pipe.execute(raise_on_error=False)[1:]),
            node.call("ZINTERCARD", 1, key)]


@pytest.mark.ci
@pytest.mark.sanitize
def test_results_equal_those_of_one_node(five, start_node):
    single = start_node()
    fill(single)
    for line in SMALL + OTHER:
        for number, key in enumerate(DESTINATIONS[:4]):
            assert (outcome(five[number], line, key, number % 2)
                    == outcome(single, line, key, number % 2)), line


@pytest.mark.parametrize("line", SMALL)
def test_the_source_does_not_travel(five, line):
    """A prepare logs whatever its commands get from other nodes."""
    def logged():
        return sum(node.info("persistence")["aof_current_size"]
                   for node in five)

    def cost():
        pipe = five[0].client().pipeline()
        pipe.response_callbacks.clear()
        for key in DESTINATIONS:
            pipe.execute_command(*line.format(key).split())
        before = logged()
        assert all(pipe.execute())
        return logged() - before

    # A follower may still be logging earlier writes.
    assert any(cost() < 10 * SIZE for _ in range(10))


@pytest.mark.ci
@pytest.mark.sanitize
def test_limited_counts_equal_those_of_one_node(five, start_node):
    single = start_node()
    fill(single)
    for node in single, five[0]:
        node.call("SADD", "rare", *(f"{'x' if i % 200 else 'm'}{i}"
                                    for i in range(SIZE)))
        node.call("SADD", "limit", *(f"m{i}" for i in range(SIZE)))
        node.call("COPY", "limit", "2")
        node.call("SET", "text", "x" * 100000)
    lines = [f"{command} {len(keys.split())} {keys} {options}"
             for command in ("SINTERCARD", "ZINTERCARD")
             for keys in ("w0 w1", "w1 w2 set", "rare w0", "w1 rare w2", LARGE,
                          "few " + LARGE, "text set", "w0 w1 absent", "limit 2",
                          "w0 w1 limit 2", "zset geo", "w2 w0 w2")
             for options in ("", "LIMIT 1", "LIMIT 15", "LIMIT 30", "LIMIT 0",
                             "LIMIT 0 LIMIT 3", "x LIMIT 3", "LIMIT 9999")]

    def counts(node, is_multi):
        pipe = node.client().pipeline(transaction=is_multi)
        pipe.sadd("rare", "m1")
        for line in lines[::7] if is_multi else lines:
            pipe.execute_command(*line.split())
        pipe.eval("""
            local counts = {}
            for i = 1, 4 do
                redis.call('SREM', 'rare', 'm0')
                counts[i] = redis.call('SINTERCARD', 2, 'rare', 'w' .. i % 3,
                                       'LIMIT', 7 * i)
                redis.call('SADD', 'rare', 'm0')
            end
            return counts""", 1, "rare")
        pipe.srem("rare", "m1")
        return [*map(str, pipe.execute(raise_on_error=False))]

    for is_multi in False, True:
        expected = counts(single, is_multi)
        assert expected[-2] == "[7, 14, 20, 20]"
        assert counts(five[1], is_multi) == expected


def test_a_limited_count_fetches_only_a_part(five):
    def received():
        return sum(node.info("ring")["bus_input_bytes"] for node in five)

    def cost(command, keys):
        before = received()
        assert five[0].call(command, len(keys), *keys, "LIMIT", 2) == 2
        return received() - before

    keys, size = [f"wide{i}" for i in range(4)], 1 << 20
    for key in keys:
        five[0].call("SADD", key, *(f"{i:0512}" for i in range(size // 512)))
    for command in "SINTERCARD", "ZINTERCARD":
        for some in keys[:2], keys[2:], keys:
            # A follower may still be receiving earlier writes.
            wait_for(lambda: cost(command, some) < size / 2)


def test_a_script_selects_from_its_own_writes(five):
    for key in DESTINATIONS:
        assert five[0].call("EVAL", """
            redis.call('ZADD', KEYS[2], -1, 'first')
            redis.call('ZRANGESTORE', KEYS[1], KEYS[2], 0, 1)
            redis.call('ZREM', KEYS[2], 'first')
            return redis.call('ZCARD', KEYS[1])""", 2, key, "zset") == 2
        assert five[1].call("ZRANGE", key, 0, -1) == ["first", "m0"]


def test_events_name_the_command(five):
    events = five[1].client().pubsub()
    events.psubscribe("__keyspace@0__:seen*")
    wait_for(events.get_message)
    for key in DESTINATIONS:
        for other, event in (("few", "sinterstore"), ("absent", "del")):
            five[0].call("SINTERSTORE", f"seen{key}", "set", other)
            assert wait_for(events.get_message)["data"] == event
    events.close()
