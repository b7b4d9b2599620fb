"""What a node serves, and claims to serve, when its peers are gone."""

import contextlib
import json

import pytest
import redis

from harness import TIMEOUT, wait_for
from production_ring import production_ring

KEYS = [f"key:{i}" for i in range(24)]
ERRORS = ("--quorum-error-disconnect", "blocking")


def django_cache(ring):
    """Return django-redis, connected through Sentinel with TLS."""
    settings = pytest.importorskip("django.conf").settings
    if not settings.configured:
        settings.configure(DJANGO_REDIS_CONNECTION_FACTORY="django_redis.pool."
                           "SentinelConnectionFactory")
    backend = pytest.importorskip("django_redis.cache")
    tls = ring[0].tls_options
    return backend.RedisCache("rediss://app@shop/0", {"OPTIONS": {
        "CLIENT_CLASS": "django_redis.client.SentinelClient",
        "SENTINELS": [(node.host, node.sentinel_port) for node in ring],
        "SENTINEL_KWARGS": tls,
        "PASSWORD": ring.files.passwords["app"],
        "SOCKET_TIMEOUT": TIMEOUT,
        "CONNECTION_POOL_KWARGS": {
            **tls,
            "connection_class": redis.sentinel.SentinelManagedSSLConnection}}})


@pytest.mark.full
def test_django_keeps_its_cache_while_two_of_three_nodes_die(tmp_path):
    def visit(name):
        cache.set(name, name)
        cache.set_many({"a": name, "b": name})
        assert cache.delete("a")
        assert cache.get(name) == name
        assert cache.get_many(["a", "b", "old"]) == {"b": name, "old": 1}

    def reconnects():
        with contextlib.suppress(redis.ConnectionError):
            return cache.set("probe", 1) and cache.get("old") == 1

    def is_healthy():
        visit("returning")
        return last.ctl("status").returncode == 0

    with production_ring(tmp_path, directives={"sloppy-quorum": 1}) as ring:
        cache = django_cache(ring.start())
        cache.set_many({"old": 1, "gone": 1})
        wait_for(lambda: all(node.call("EXISTS", ":1:old") for node in ring))
        pool = cache.client.get_client().connection_pool
        *dead, last = sorted(
            ring, key=lambda node: node.port != pool.master_address[1])
        for node in dead:
            node.kill()
            wait_for(reconnects, "Sentinel to name a survivor")
            visit("dying")
        visit("alone")
        cache.delete("gone")
        with pytest.raises(redis.ConnectionError):
            cache.add("session", 1)
        for node in dead:
            node.start(wait=False)
        wait_for(is_healthy, "the others to return")
        assert cache.add("session", 1)
        assert dead[0].call("EXISTS", ":1:alone") == 1
        assert dead[0].call("EXISTS", ":1:gone") == 0


@pytest.mark.ci
def test_a_spare_does_not_hide_an_outage(make_ring):
    ring = make_ring(3, "--replicas", 2)
    ring[2].options += ["--ring-role", "spare"]
    ring.start()[1].kill()
    wait_for(lambda: ring[0].info("replication")["role"] == "unavailable")


def in_zones(ring, count):
    for index, node in enumerate(ring):
        node.options += ["--rack", f"zone-{index % count}"]
    return ring.start()


def codes(node):
    status = json.loads(node.ctl("status", "--json").stdout)
    return [row["code"] for row in status["findings"]]


def serves_get_and_set(node):
    for key in KEYS:
        wait_for(lambda: node.call("SET", key, "new"), f"a SET of {key}")
        assert node.call("GET", key) == "new"
    assert "in-minority" not in str(node.call("KULA.STATUS"))


def kill_and_use_the_rest(ring, dead):
    ring[0].client().mset(dict.fromkeys(KEYS, "old"))
    for key in KEYS:
        wait_for(lambda: "they agree" in
                 ring[0].ctl("ring", "--key", key).stdout)
    for node in dead:
        node.kill()
    rest = [node for node in ring if node not in dead]
    for key in KEYS:
        assert wait_for(lambda: rest[0].call("GET", key)) == "old"
    for node in rest:
        serves_get_and_set(node)


@pytest.mark.ci
def test_a_cut_off_zone_serves_nothing_until_it_is_told_to(make_ring):
    ring = in_zones(make_ring(6, *ERRORS, relay=True), 3)
    ring[1].client().mset(dict.fromkeys(KEYS, "old"))
    ring.partition([ring[0], ring[3]])
    serves_get_and_set(ring[1])
    wait_for(lambda: ring[3].info("replication")["role"] == "unavailable")
    for key in KEYS:
        for command in ("GET", key), ("SET", key, "lost"):
            with pytest.raises(redis.ResponseError, match="NOQUORUM"):
                ring[3].call(*command)
    assert "in-minority" in codes(ring[3])
    offer = "set sloppy-quorum 1"
    assert ring[3].ctl("status").stdout.count(offer) == 1
    ring[3].ctl("config", *offer.split())
    assert wait_for(lambda: ring[3].call("SET", "page", "cached"))
    ring.heal()
    ring.wait_healthy()
    assert ring[3].client().mget(KEYS) == ["new"] * len(KEYS)
    assert ring[1].call("GET", "page") == "cached"


@pytest.mark.full
@pytest.mark.parametrize("dead", [(0, 1), (2, 4)])
def test_five_nodes_serve_without_two(make_ring, dead):
    ring = in_zones(make_ring(5, *ERRORS), 5)
    kill_and_use_the_rest(ring, [ring[index] for index in dead])


@pytest.mark.full
@pytest.mark.parametrize("nodes, zone", [(4, 0), (4, 1), (5, 0), (5, 1)])
def test_two_zones_serve_without_either(make_ring, nodes, zone):
    ring = in_zones(make_ring(nodes, *ERRORS), 2)
    kill_and_use_the_rest(ring, ring[zone::2])


@pytest.mark.full
def test_the_last_node_of_a_data_centre_serves_with_the_other(make_ring):
    ring = make_ring(6, *ERRORS, "--replicas", "east:3 west:3",
                     "--scope", "local")
    for index, node in enumerate(ring):
        node.options += ["--datacenter", "east" if index < 3 else "west"]
    kill_and_use_the_rest(ring.start(), ring[1:3])


@pytest.mark.full
def test_the_last_node_counts_and_claims_if_it_is_told_to(make_ring):
    ring = make_ring(3, *ERRORS, "--sloppy-quorum", 1).start()
    ring[0].call("INCRBY", "visits", 10)
    kill_and_use_the_rest(ring, ring[1:])
    for *command, reply in [
            ("INCR", "visits", 11), ("SADD", "set", "a", 1),
            ("SREM", "set", "a", 1), ("ZADD", "zset", 1, "a", 1),
            ("ZREM", "zset", "a", 1), ("HSET", "hash", "a", 1, 1),
            ("HDEL", "hash", "a", 1), ("DEL", KEYS[0], 1),
            ("DBSIZE", len(KEYS))]:
        assert ring[0].call(*command) == reply
