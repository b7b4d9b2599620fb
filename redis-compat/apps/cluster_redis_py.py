"""Use redis-py's cluster client until the key "stop" exists.

With the argument "patched", apply the remedy for version 4.3 that
utils/docs/reference/cluster-clients.md gives.
"""

import itertools
import logging
import sys
import time
from typing import Any

from redis.cluster import RedisCluster
from redis.exceptions import RedisClusterException, RedisError

from common import url

NAME = " ".join(["redis-py", *sys.argv[1:]])


def one_round(client: Any, value: str) -> None:
    for index in range(30):
        key = f"{NAME}:{value[-2:]}:{index}"
        client.set(key, value)
        assert client.get(key) == value
    other, key = key, f"{{{NAME}{value}}}"
    pipeline = client.pipeline().set(key, value, ex=60).get(other)
    assert pipeline.execute() == [True, value]
    assert client.eval("return redis.call('GET', KEYS[1])", 1, key) == value


def main() -> None:
    logging.disable()  # It logs every MOVED as an exception.
    if "patched" in sys.argv:
        setattr(RedisCluster, "__deepcopy__", lambda self, memo: self)
    client: Any = RedisCluster.from_url(url(0), decode_responses=True)
    errors = 0
    for number in itertools.count(1):
        try:
            one_round(client, str(number))
            client.hset("progress", NAME, f"{number} {errors}")
            if client.exists("stop"):
                break
        except (RedisError, RedisClusterException) as error:
            print(repr(error))
            errors += 1
        time.sleep(0.05)


main()
