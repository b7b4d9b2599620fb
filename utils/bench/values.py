"""Values like those that programs cache. A number determines its value.

Of ten values, three are JSON, one is PHP's serialize(), three are HTML, two are
small hashes, and one is already compressed.
"""

import json
import random
from collections.abc import Callable

Value = bytes | dict[bytes, bytes]
Record = dict[str, int | str]

WORDS = """black blue cotton desk garden glass green kettle lamp large leather
light linen oak outdoor pillow red round shelf small steel table travel white
winter wool""".split()
CARD = """<li class="product-card col-6 col-md-4" data-product-id="{id}">
  <a class="product-card__link" href="/catalog/products/{id}">
    <h3 class="product-card__title">{title}</h3></a>
  <span class="price" data-currency="{currency}">{price_cents}</span>
  <button type="submit" class="btn btn-primary {status}">Add to cart</button>
</li>
"""


def make_record(dice: random.Random) -> Record:
    return {"id": dice.randrange(10**6),
            "title": " ".join(dice.sample(WORDS, 3)),
            "status": dice.choice(["available", "reserved", "sold_out"]),
            "price_cents": dice.randrange(200) * 100 + 99, "currency": "EUR",
            "shipping_method": dice.choice(["standard", "express"]),
            "updated_at": f"2024-05-{dice.randint(10, 31)}T00:00:00Z"}


def serialize(item: Record | int | str) -> str:
    if isinstance(item, dict):
        return f"a:{len(item)}:{{" + "".join(
            serialize(part) for pair in item.items() for part in pair) + "}"
    return f"i:{item};" if isinstance(item, int) else f's:{len(item)}:"{item}";'


# Rendered once, so that making a value costs less than storing it.
RECORDS = [make_record(random.Random(number)) for number in range(4000)]
JSON_ROWS = [json.dumps(record).encode() for record in RECORDS]
PHP_ROWS = [serialize(record).encode() for record in RECORDS]
CARDS = [CARD.format_map(record).encode() for record in RECORDS]


def api_reply(dice: random.Random) -> Value:
    rows = dice.choices(JSON_ROWS, k=dice.randint(1, 70))
    return b'{"count": %d, "results": [%s]}' % (len(rows), b", ".join(rows))


def query_result(dice: random.Random) -> Value:
    rows = dice.choices(PHP_ROWS, k=dice.randint(1, 30))
    return b"a:%d:{%s}" % (len(rows), b"".join(
        b"i:%d;%s" % row for row in enumerate(rows)))


def page(dice: random.Random) -> Value:
    return b'<ul class="row">\n%s</ul>\n' % b"".join(
        dice.choices(CARDS, k=dice.randint(4, 60)))


def profile(dice: random.Random) -> Value:
    return {b"user_id": b"%d" % dice.randrange(10**7),
            b"csrf_token": dice.randbytes(20).hex().encode(),
            **{b"cart:%d" % index: dice.choice(JSON_ROWS)
               for index in range(dice.randint(0, 6))}}


def compressed(dice: random.Random) -> Value:
    return dice.randbytes(dice.randint(500, 12000))


KINDS: list[Callable[[random.Random], Value]] = [
    api_reply, page, profile, api_reply, page,
    query_result, api_reply, profile, page, compressed]


def value_of(number: int) -> Value:
    return KINDS[number % len(KINDS)](random.Random(number))


def size_of(value: Value) -> int:
    if isinstance(value, bytes):
        return len(value)
    return sum(len(field) + len(text) for field, text in value.items())


def write_commands(key: str, value: Value, ttl: int) -> list[list[object]]:
    if isinstance(value, bytes):
        return [["SET", key, value, "EX", ttl]]
    return [["HSET", key, *(part for pair in value.items() for part in pair)],
            ["EXPIRE", key, ttl]]


def read_command(key: str, value: Value) -> list[object]:
    return ["GET" if isinstance(value, bytes) else "HGETALL", key]
