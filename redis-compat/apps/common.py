"""What the Python programs share. See README."""

import os
import time
from collections.abc import Callable


def url(node: int) -> str:
    urls = os.environ["REDIS_URLS"].split()
    return urls[node % len(urls)]


def wait_for(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.02)
