"""RQ or Celery: produce jobs until the key "stop" exists.

Usage: steady_python.py rq|celery [PAUSE_MS]

Each job must run once, and the worker must stay up. The producer uses the first
node, and the worker the second. It adds BURST jobs at a time (default: 1).
"""

import os
import subprocess
import sys
import time
from collections.abc import Callable

from celery import Celery
from redis import Redis
from rq import Queue

from common import url, wait_for

NODE = int(os.environ.get("NODE", 0))
BURST = int(os.environ.get("BURST", 1))
redis = Redis.from_url(url(NODE))
app = Celery("steady_python", broker=url(NODE), backend=url(NODE))


def count_run(key: str, number: int) -> None:
    redis.hincrby(key, str(number), 1)


count_task = app.task(count_run, name="count_run")


def run(key: str, command: list[str], submit: Callable[[int], object]) -> None:
    worker = subprocess.Popen(
        command, cwd=os.path.dirname(os.path.abspath(__file__)),
        env={**os.environ, "NODE": "1"}, stdout=subprocess.DEVNULL)
    total = 0
    while not redis.exists("stop"):
        assert worker.poll() is None, "the worker has exited"
        if total - redis.hlen(key) < max(20, 2 * BURST):
            for _ in range(BURST):
                submit(total)
                total += 1
        time.sleep(float(sys.argv[2]) / 1000 if sys.argv[2:] else 0.02)
    wait_for(lambda: redis.hlen(key) == total or worker.poll() is not None)
    assert worker.poll() is None, "the worker has exited"
    assert set(redis.hvals(key)) == {b"1"}
    print(key, total)


def main() -> None:
    if sys.argv[1] == "celery":
        run("runs:celery",
            [sys.executable, "-m", "celery", "-A", "steady_python", "worker"],
            lambda number: count_task.delay("runs:celery", number))
        return
    queue = Queue(connection=redis)
    run("runs:rq", ["rq", "worker", "--quiet", "--url", url(1),
                    "--worker-class", "rq.SimpleWorker"],
        lambda number: queue.enqueue("steady_python.count_run", "runs:rq",
                                     number))
    assert queue.failed_job_registry.count == 0


if __name__ == "__main__":
    main()
