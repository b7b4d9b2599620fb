"""django-redis: one cache, reached through five nodes."""

from concurrent.futures import ThreadPoolExecutor

import django
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import caches

from common import url, wait_for

NAMES = ["default", "b", "c", "d", "e"]


def values_are_shared() -> None:
    a, b, c, d, e = (caches[name] for name in NAMES)
    pages = {f"page:{n}": {"body": "é" * n} for n in range(200)}
    a.set_many(pages, timeout=600)
    assert b.get_many(pages) == pages
    assert not c.add("page:1", "other") and 0 < c.ttl("page:1") <= 600
    assert d.persist("page:1") and e.ttl("page:1") is None
    assert a.incr_version("page:2") == 2
    assert b.get("page:2", version=2) == pages.pop("page:2")
    assert sorted(c.keys("page:*")) == sorted(pages)
    assert d.delete_pattern("page:1*") == 111
    assert len(set(e.iter_keys("page:*"))) == len(pages) - 111
    a.set("brief", 1, timeout=0.05)
    wait_for(lambda: not b.has_key("brief"))  # noqa: W601


def count(name: str) -> None:
    cache = caches[name]
    for _ in range(10):
        cache.incr("hits")
        with cache.lock("lock", sleep=0.01):
            cache.set("visitors", cache.get("visitors", []) + [name])


def counters_and_locks_are_exact() -> None:
    caches["b"].set("hits", 0)
    with ThreadPoolExecutor(len(NAMES)) as pool:
        list(pool.map(count, NAMES))
    assert caches["c"].get("hits") == 50
    assert sorted(caches["d"].get("visitors")) == sorted(NAMES * 10)


def sessions_are_shared() -> None:
    session = SessionStore()
    session["user"] = 7
    session.save()
    settings.SESSION_CACHE_ALIAS = "e"
    assert SessionStore(session.session_key)["user"] == 7
    caches["b"].clear()
    assert "user" not in SessionStore(session.session_key)


def main() -> None:
    settings.configure(SECRET_KEY="test", CACHES={
        name: {"BACKEND": "django_redis.cache.RedisCache",
               "LOCATION": url(node)}
        for node, name in enumerate(NAMES)})
    django.setup()
    values_are_shared()
    counters_and_locks_are_exact()
    sessions_are_shared()


if __name__ == "__main__":
    main()
