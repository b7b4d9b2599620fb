"""A request that a node does not know gets an error, and harms nobody else.

One node runs a copy of the server in which three commands have other names.
"""

import pytest
import redis

from harness import SERVER, lasting_ring, pairs

UNKNOWN = "another node does not support this request"
RENAMED = {b"hsetnx": b"ysetnx", b"zcard": b"ycard", b"bzpopmin": b"yzpopmin"}


def members(node):
    return map(pairs, node.call("KULA.NODES"))


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    folder = tmp_path_factory.mktemp("unknown")
    program = SERVER.read_bytes()
    for name, other in RENAMED.items():
        program = program.replace(name + b"\0", other + b"\0")
    with lasting_ring(folder, 4, "--replicas", 2) as ring:
        ring[0].server = folder / "kula-server"
        ring[0].server.write_bytes(program)
        ring[0].server.chmod(0o755)
        yield ring.start()
        ring[0].server.unlink()
        assert not any("malformed" in node.log() for node in ring)


@pytest.fixture
def client(ring):
    return ring[0].client()


@pytest.fixture
def keys(ring, client, request):
    """Two new keys of different sets, of which the first node has no copy."""
    own = next(each["number"] for each in members(ring[0]) if each["self"])
    found = {}
    for index in range(1000):
        key = f"{index}{request.node.name}"
        place = pairs(client.execute_command("KULA.RING", "KEY", key))
        if own not in place["owners"]:
            found[frozenset(place["owners"])] = key
        if len(found) == 2:
            return list(found.values())


def send(client, *commands):
    """Return a pipeline's replies, with UNKNOWN in place of that error."""
    pipeline = client.pipeline(transaction=False)
    for command in commands:
        pipeline.execute_command(*command.split())
    return [UNKNOWN if isinstance(reply, redis.ResponseError)
            and str(reply).startswith(UNKNOWN) else reply
            for reply in pipeline.execute(raise_on_error=False)]


@pytest.mark.ci
@pytest.mark.parametrize("count", [1, 5], ids=["alone", "batch"])
@pytest.mark.parametrize("command", [
    "YCARD {}", "YSETNX {} field 1", "YZPOPMIN {} 0"],
    ids=["read", "write", "blocking"])
def test_the_rest_of_a_pipeline_runs_in_order(client, keys, command, count):
    known = [f"HINCRBY {keys[0]} count 1"] * count
    assert send(client, *known, command.format(keys[0]), *known) == [
        *range(1, count + 1), UNKNOWN, *range(count + 1, 2 * count + 1)]
    assert client.hgetall(keys[0]) == {"count": str(2 * count)}


@pytest.mark.parametrize("commands", [
    pytest.param(["HSET {0} a 1", "YSETNX {0} b 1"], id="one-set"),
    pytest.param(["HSET {0} a 1", "EVAL return 0", "YSETNX {0} b 1"],
                 id="with-script"),
    pytest.param(["HSET {0} a 1 b 2 c 3", "YSETNX {1} a 1"], id="prepare"),
    pytest.param(["HSET {0} a 1", "YSETNX {1} longer 1"], id="decision"),
    pytest.param(["HSET {0} a 1", "YCARD {1}"], id="read"),
    pytest.param(["GET {0}", "YCARD {1}"], id="only-reads")])
def test_a_transaction_applies_nothing(client, keys, commands):
    replies = send(client, "MULTI", *(each.format(*keys) for each in commands),
                   "EXEC", *(f"INCR {key}" for key in keys))
    assert replies[-3:] == [UNKNOWN, 1, 1]


def test_a_script_across_sets_applies_nothing(client, keys):
    with pytest.raises(redis.ResponseError, match=UNKNOWN):
        client.eval("redis.call('INCR', KEYS[1]) "
                    "return redis.call('YSETNX', KEYS[2], 'a', 1)", 2, *keys)
    assert [client.incr(key) for key in keys] == [1, 1]
