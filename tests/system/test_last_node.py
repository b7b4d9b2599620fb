"""What a node serves, and claims to serve, when its peers are gone."""

import contextlib

import pytest
import redis

from harness import TIMEOUT, wait_for
from production_ring import production_ring


def django_cache(ring):
    """Return django-redis, connected as in applications.md."""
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
