"""Each route of the command table charges a command its execution time.

The commands do far more work than the threshold, so a busy machine cannot
fail these tests."""

import pytest

from harness import lasting_ring

THRESHOLD_US = 40
MEMBERS = range(10_000)
# Matching takes many steps, though there are few keys.
NAMES = ["a" * 200 + str(number) for number in range(500)]
PATTERN = "*" + "[a-c]" * 10 + "?b*"
COMMANDS = {
    "one key, read": ["SSCAN", "set", 0, "COUNT", 99999, "MATCH", "*x"],
    "one key, write": ["SORT", "set", "LIMIT", 0, 1, "STORE", "{set}1"],
    "several nodes": ["SINTERCARD", 3, "set", "set2", "set3"],
    "split read": ["EXISTS", *range(5000)],
    "split write": ["UNLINK", *range(5000)],
    "all keys": ["KEYS", PATTERN],
    "scan of all": ["SCAN", 0, "MATCH", PATTERN, "COUNT", 99999],
    "scan of a window": ["SCAN", 0, "MATCH", PATTERN, "COUNT", 200],
}
SCRIPT = "redis.call('exists', 'a', 'b', 'c') redis.call(unpack(ARGV))"


@pytest.fixture(scope="module")
def calls(tmp_path_factory):
    with lasting_ring(tmp_path_factory.mktemp("times"), 5,
                      "--colocation-learning", "no",
                      "--slowlog-log-slower-than", 0) as ring:
        clients = [node.tool() for node in ring.start()]
        clients[0].mset(dict.fromkeys(NAMES, 1))
        for key in "set", "set2", "set3":
            clients[0].sadd(key, *MEMBERS)
        for client in clients:
            client.response_callbacks.clear()
        yield [client.execute_command for client in clients]


def charged(calls, call, name, *commands):
    """Run the commands, and return the times that `name` has in the log."""
    for each in calls:
        each("SLOWLOG", "RESET")
    for command in commands:
        call(*command)
    return logged(calls, name)


def logged(calls, name):
    return [entry[2] for each in calls for entry in each("SLOWLOG", "GET", -1)
            if entry[3][0] == name]


@pytest.mark.parametrize("route", [
    pytest.param(route, marks=[pytest.mark.full] * ("split" in route))
    for route in COMMANDS])
def test_plain_queued_and_scripted(calls, route):
    command = COMMANDS[route]
    for call in calls[:2]:  # at most one of them is the primary
        for commands in [command], [["MULTI"], command, ["EXEC"]]:
            (time,) = charged(calls, call, command[0], *commands)
            assert time >= THRESHOLD_US, commands[0]
        script = ["EVAL", SCRIPT, 0, *command]
        (time,) = charged(calls, call, command[0], script)
        assert logged(calls, "EVAL")[0] >= time >= THRESHOLD_US


def test_blocking_command(calls):
    for call in calls:
        call("ZUNIONSTORE", "{set}z", 1, "set")
        (time,) = charged(calls, call, "BZMPOP",
                          ["BZMPOP", 0, 1, "{set}z", "MIN", "COUNT", 5000])
        assert time >= THRESHOLD_US
        assert len(charged(calls, call, "BLPOP", ["BLPOP", "no", 0.01])) == 1


def test_commands_of_the_connection(calls):
    for call in calls:
        (time,) = charged(calls, call, "WATCH",
                          ["WATCH", *range(2000)], ["UNWATCH"])
        assert time >= THRESHOLD_US
        for command in ["SELECT", 0], ["WAIT", 1, 0], ["RANDOMKEY"], ["DBSIZE"]:
            assert len(charged(calls, call, command[0], command)) == 1


@pytest.mark.parametrize("name", ["FLUSHDB", "FLUSHALL"])
def test_flush(calls, name):
    fill = ["MSET", *range(4000)]
    for command in [name], ["EVAL", SCRIPT, 0, name]:
        (time,) = charged(calls, calls[0], name, fill, command)
        assert time >= THRESHOLD_US
