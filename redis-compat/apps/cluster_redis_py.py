"""Use redis-py's cluster client until the key "stop" exists."""

import itertools
import logging
import time
from typing import Any

from redis.cluster import RedisCluster
from redis.exceptions import RedisClusterException, RedisError

from common import url

NAME = "redis-py"


def one_round(client: Any, value: str) -> None:
    for index in range(30):
        client.set(f"{NAME}:{index}", value)
        assert client.get(f"{NAME}:{index}") == value
    key = f"{{{NAME}{value}}}"
    pipeline = client.pipeline().set(key, value, ex=60).get(f"{NAME}:0")
    assert pipeline.execute() == [True, value]
    assert client.eval("return redis.call('GET', KEYS[1])", 1, key) == value


def connect() -> Any:
    return RedisCluster.from_url(url(0), decode_responses=True)


def main() -> None:
    logging.disable()  # It logs every MOVED as an exception.
    client, errors = connect(), 0
    for number in itertools.count(1):
        try:
            one_round(client, str(number))
            client.hset("progress", NAME, f"{number} {errors}")
            if client.exists("stop"):
                break
        except (RedisError, RedisClusterException) as error:
            print(repr(error))
            errors += 1
            # Version 4.3 cannot refresh its slots once the first node that it
            # knows has died: it tries to deep-copy a lock.
            if "cannot pickle" in str(error):
                client = connect()
        time.sleep(0.05)


main()
