"""Commands that store part of a large collection on another node."""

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
