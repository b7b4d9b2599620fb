"""redis-py or Celery, working for ever through SENTINELS. See README."""

import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable

from celery import Celery
from redis.sentinel import Sentinel

TIMEOUT = 1
# Celery starts with the first Sentinel for each of its many connections.
SENTINEL_TIMEOUT = 0.1
ADDRESSES = os.environ["SENTINELS"].split()
PASSWORD = os.environ["PASSWORD"]

app = Celery("failover_python", broker=";".join(
    f"sentinel://:{PASSWORD}@{address}" for address in ADDRESSES))
app.conf.broker_transport_options = {
    "master_name": "mymaster", "socket_timeout": TIMEOUT,
    "sentinel_kwargs": {"socket_timeout": SENTINEL_TIMEOUT}}


def report(start: float, word: str = "ok") -> None:
    os.write(1, f"{word} {start} {time.time()}\n".encode())


job = app.task(report, name="report")


def repeat(step: Callable[[float], object]) -> None:
    while True:
        try:
            step(time.time())
        except Exception as error:
            print("error", repr(error), flush=True)
        time.sleep(0.05)


def run_redis_py() -> None:
    sentinels = [(host, int(port)) for host, port in
                 (address.split(":") for address in ADDRESSES)]
    client = Sentinel(sentinels, socket_timeout=TIMEOUT).master_for(
        "mymaster", password=PASSWORD)

    def step(start: float) -> None:
        client.set("redis-py", start)
        assert float(client.get("redis-py")) == start
        report(start)

    repeat(step)


def run_celery() -> None:
    def step(start: float) -> None:
        job.delay(start)
        report(start, "sent")

    threading.Thread(target=repeat, args=[step], daemon=True).start()
    sys.exit(subprocess.call(
        [sys.executable, "-m", "celery", "-A", "failover_python", "worker",
         "--concurrency", "1"], cwd=os.path.dirname(os.path.abspath(__file__))))


if __name__ == "__main__":
    {"redis-py": run_redis_py, "celery": run_celery}[sys.argv[1]]()
