"""Celery, with Kula as broker and result backend.

The producer and two worker processes use different nodes.
"""

import os
import subprocess
import sys

from celery import Celery, Task, chord, group

from common import url, wait_for

NODE = int(os.environ.get("NODE", 0))
app = Celery("celery_tasks", broker=url(NODE), backend=url(NODE + 2))


def _square(number: int) -> int:
    app.backend.client.rpush("seen", number)
    return number * number


def _total(numbers: list[int]) -> int:
    return sum(numbers)


def _flaky(task: Task, failures: int) -> int:
    if task.request.retries < failures:
        raise task.retry(exc=ValueError("not yet"), countdown=0.05)
    return failures


square = app.task(_square, name="square")
total = app.task(_total, name="total")
flaky = app.task(_flaky, name="flaky", bind=True)


def each_task_runs_once() -> None:
    results = [square.apply_async([n], priority=n % 10) for n in range(100)]
    assert [result.get() for result in results] == [n * n for n in range(100)]
    seen = app.backend.client.lrange("seen", 0, -1)
    assert sorted(map(int, seen)) == list(range(100))


def workflows() -> None:
    assert (square.s(2) | square.s() | square.s())().get() == 256
    assert group(square.s(n) for n in range(4))().get() == [0, 1, 4, 9]
    assert chord(square.s(n) for n in range(20))(total.s()).get() == 2470


def retries() -> None:
    assert flaky.delay(2).get() == 2
    assert isinstance(flaky.delay(9).get(propagate=False), ValueError)


def main() -> None:
    workers = [subprocess.Popen(
        [sys.executable, "-m", "celery", "-A", "celery_tasks", "worker",
         "--hostname", f"worker{node}@localhost"],
        cwd=os.path.dirname(os.path.abspath(__file__)),
        env={**os.environ, "NODE": str(node)}) for node in (1, 2)]
    wait_for(lambda: len(app.control.ping(limit=2)) == 2)
    each_task_runs_once()
    workflows()
    retries()
    # A worker that is stopped during a task can take 30 s to exit.
    wait_for(lambda: not any(app.control.inspect(limit=2).active().values()))
    app.control.shutdown()
    assert [worker.wait() for worker in workers] == [0, 0]
    assert app.backend.client.hlen("unacked") == 0


if __name__ == "__main__":
    main()
