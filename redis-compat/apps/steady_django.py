"""django-redis: pages that are cached, locked, and deleted by pattern."""

from django.conf import settings
from django.core.cache import caches

from common import url
from steady import repeat


def visit(number: int) -> object:
    here, there = caches[str(number % 2)], caches[str(1 - number % 2)]
    pages = {f"page:{(number * 7 + n) % 50}": number for n in range(5)}
    with here.lock("render"):
        before = here.get_many(pages)
        here.set_many(pages, timeout=86400)
    assert there.get_many(pages) == pages
    assert there.incr("visits", ignore_key_check=True) == number + 1
    if number % 20 == 0:
        there.delete_pattern("page:1*", itersize=1000)
    return before


if __name__ == "__main__":
    settings.configure(CACHES={
        str(node): {"BACKEND": "django_redis.cache.RedisCache",
                    "LOCATION": url(node)} for node in range(2)})
    repeat("django", visit)
