"""A ring passes large values on by reference, and they arrive intact."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wait_for
from production_ring import production_ring

NOISE = random.Random(1).randbytes(3_000_000)
# Around the smallest block, one receive, one frame, and a socket's capacity.
SIZES = 10, 16_300, 16_384, 70_000, 159_700, 400_000, 2_500_000


def used_memory(node):
    return node.info("memory")["used_memory"]


def write_and_read(client, number):
    """Each GET's value is replaced while its reply may still be unsent."""
    dice, key = random.Random(number), f"key{number}"
    for size in dice.sample(SIZES, len(SIZES)):
        first, second = (NOISE[at:at + size]
                         for at in dice.sample(range(1000), 2))
        assert client.setex(key, 1000, first)
        batch = client.pipeline(transaction=False)
        batch.get(key).set(key, second, get=True, px=10**6).mget(key, key)
        batch.append(key, "!").get(key)
        batch.execute_command("SET", key, first, *["XX"] * 20)
        assert batch.execute() == [first, first, [second] * 2, size + 1,
                                   second + b"!", True]
    assert client.pipeline().set(key, second).get(key).execute()[1] == second
    return key, second


@pytest.mark.sanitize
@pytest.mark.parametrize("count, tls", [
    pytest.param(3, True, marks=pytest.mark.ci),
    pytest.param(5, False, marks=pytest.mark.full)])
def test_values_survive_replacement_and_restart(tmp_path, count, tls):
    directives = {"maxmemory": "4gb", "replicas": 3}
    with production_ring(tmp_path, count, directives, tls=tls) as ring:
        apps = [node.app(decode_responses=False) for node in ring.start()]
        with ThreadPoolExecutor(count) as pool:
            values = dict(pool.map(write_and_read, apps, range(count)))
        ring[0].kill()
        values.update([write_and_read(apps[1], count)])
        ring[0].start()
        for node in ring:
            app = node.app(decode_responses=False)
            assert wait_for(lambda: app.mget(values)) == list(values.values())


@pytest.mark.ci
@pytest.mark.sanitize
def test_slow_readers_of_a_ring_share_a_value(start_ring):
    node = start_ring(3, "--io-threads", 1)[0]
    value, empty = 3 * NOISE, used_memory(node)
    node.call("SET", "{k}large", value)
    clients = [node.client(decode_responses=False) for _ in range(4)]

    def read_without_copies():
        """It takes a read lease, which a busy machine may lose."""
        for _ in range(100):
            node.call("GET", "{k}small")
        before = used_memory(node)
        for client in clients:
            client.connection.send_command("GET", "{k}large")
        wait_for(lambda: all(each.connection.can_read() for each in clients))
        is_shared = used_memory(node) < before + 2 * len(value)
        node.call("SET", "{k}large", bytes(len(value)))
        assert all(each.connection.read_response() == value for each in clients)
        return node.call("SET", "{k}large", value) and is_shared

    wait_for(read_without_copies)
    node.call("FLUSHALL")
    wait_for(lambda: used_memory(node) < empty + len(value))


@pytest.mark.ci
@pytest.mark.sanitize
def test_a_follower_passes_on_values_that_it_has_replaced(start_ring):
    """Its backlog refers to its objects while a node lacks them."""
    primary, follower, late = sorted(
        start_ring(3, "--io-threads", 1, "--sloppy-quorum", 1),
        key=lambda node: -node.info()["replica_sets_led"])
    values = {f"key{at}": NOISE[at:at + 100_000] for at in range(30)}
    client = primary.client(decode_responses=False)
    late.pause()
    for key, value in values.items():
        assert wait_for(lambda: client.set(key, value))
    assert client.expire("key0", 1000) and client.delete("key1")
    values["key1"] = None
    values["key2"] = values["key3"]
    assert client.set("key2", values["key2"])
    values["key4"] = b"!" + values["key4"][1:]
    assert client.setrange("key4", 0, "!")
    primary.kill()
    late.resume()
    client = follower.client()
    wait_for(lambda: client.set("last", 1) and client.wait(1, 100))
    follower.kill()
    client = late.client(decode_responses=False)
    assert wait_for(lambda: client.mget(values)) == list(values.values())


@pytest.mark.full
def test_compressed_and_plain_values_share_a_reply(start_ring):
    """The values exceed maxmemory unless most are compressed."""
    nodes = start_ring(3, "--maxmemory", "64mb", "--io-threads", 2)
    clients = [node.client(decode_responses=False) for node in nodes]
    plain = NOISE[:100_000]
    values = [NOISE[at:at + 30_000].ljust(500_000) for at in range(150)]
    clients[0].set("plain", plain)
    for key, value in enumerate(values):
        wait_for(lambda: clients[key % 3].set(key, value))
    for key, value in enumerate(values):
        assert clients[key % 2].mget("plain", key) == [plain, value]
