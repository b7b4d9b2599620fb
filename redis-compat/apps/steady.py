"""The loop of the steady Python programs. See README."""

import sys
import time
import zlib
from collections.abc import Callable

from redis import Redis

from common import url


def repeat(name: str, operation: Callable[[int], object]) -> None:
    """Record a checksum of each result, until the key "stop" exists.

    The program's argument is the time between operations, in ms."""
    redis, number = Redis.from_url(url(0)), 0
    while not redis.exists("stop"):
        result = repr(operation(number)).encode()
        redis.hincrby(f"runs:{name}", str(number), zlib.crc32(result))
        number += 1
        time.sleep(float(sys.argv[1]) / 1000)
    print(f"runs:{name}", number)
