"""What a node serves, and claims to serve, when its peers are gone."""

import contextlib
import json

import pytest
import redis

from harness import TIMEOUT, wait_for
from production_ring import production_ring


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


def in_three_zones(ring):
    for index, node in enumerate(ring):
        node.options += ["--rack", f"zone-{index % 3}"]
    return ring


def codes(node):
    status = json.loads(node.ctl("status", "--json").stdout)
    return [row["code"] for row in status["findings"] + status["notes"]]


@pytest.mark.full
def test_a_cut_off_zone_refuses_commands_with_majority(make_ring):
    keys = [f"key:{i}" for i in range(12)]
    ring = in_three_zones(make_ring(6, relay=True)).start()
    wait_for(lambda: "zone-can-be-stale" in codes(ring[0]))
    offer = "config set sloppy-quorum majority"
    assert ring[0].ctl("status").stdout.count(offer) == 1
    assert ring[0].ctl(*offer.split()).returncode == 0
    wait_for(lambda: "stale" not in ring[0].ctl("status").stdout)
    ring[1].client().mset(dict.fromkeys(keys, "old"))
    ring.partition([ring[0], ring[3]])
    for key in keys:
        wait_for(lambda: ring[1].call("SET", key, "new"))
    wait_for(lambda: ring[3].info("replication")["role"] == "unavailable")
    for key in keys:
        for command in ("GET", key), ("SET", key, "lost"):
            with pytest.raises(redis.ResponseError, match="NOQUORUM"):
                ring[3].call(*command)
    ring.heal()
    ring.wait_healthy()
    assert ring[3].client().mget(keys) == ["new"] * len(keys)
