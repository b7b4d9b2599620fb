"""django-cacheops: read and edit a shop's products until the key "stop" exists.

No page may show a stale row. The argument is the time between edits, in ms.
"""

import sys
import time
from typing import Any

import django
import redis
from django.conf import settings
from django.db import connection, models

from common import url

KEY = "runs:cacheops"
PAGES, ROWS = 10, 50


def create_products() -> Any:
    settings.configure(
        INSTALLED_APPS=["cacheops", __name__],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3",
                               "NAME": ":memory:"}},
        CACHEOPS_REDIS=url(0),
        CACHEOPS={"*.*": {"ops": "all", "timeout": 3600}})
    django.setup()
    product: Any = type("Product", (models.Model,), {
        "__module__": __name__, "price": models.IntegerField()})
    with connection.schema_editor() as editor:
        editor.create_model(product)
    product.objects.bulk_create(
        product(id=number, price=0) for number in range(PAGES * ROWS))
    return product.objects


def main() -> None:
    pause = float(sys.argv[1]) / 1000 if sys.argv[1:] else 0
    products, client = create_products(), redis.Redis.from_url(url(0))
    prices, total = [0] * (PAGES * ROWS), 0

    def show(page: int) -> None:
        rows = range(page * ROWS, (page + 1) * ROWS)
        shown = products.filter(id__in=list(rows)).order_by("id")
        assert [row.price for row in shown] == [prices[row] for row in rows]

    while not client.exists("stop"):
        edited = products.get(id=total * 37 % len(prices))
        assert edited.price == prices[edited.id]
        edited.price = prices[edited.id] = total + 1
        edited.save()
        for page in range(PAGES):  # the edited row's page is a miss
            show(page)
        assert client.hincrby(KEY, str(total), 1) == 1
        total += 1
        time.sleep(pause)
    print(KEY, total)


if __name__ == "__main__":
    main()
