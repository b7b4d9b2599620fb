"""RQ: a producer and two worker processes on different nodes."""

import subprocess
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry, Worker
from rq.command import send_shutdown_command

from common import url, wait_for


def each_job_runs_once(queues: list[Queue]) -> None:
    jobs = [queues[n % 2].enqueue("operator.mul", n, n) for n in range(10)]
    jobs += queues[0].enqueue_many(
        [Queue.prepare_data("operator.mul", (n, n)) for n in range(10, 20)])
    wait_for(lambda: all(job.is_finished for job in jobs))
    assert [[result.return_value for result in job.results()]
            for job in jobs] == [[n * n] for n in range(20)]
    assert [queue.finished_job_registry.count for queue in queues] == [15, 5]


def dependencies_come_first(queue: Queue) -> None:
    parents = [queue.enqueue_in(timedelta(0), "time.time") for _ in range(2)]
    child = queue.enqueue("time.time", depends_on=parents)
    wait_for(lambda: child.is_finished)
    assert all(job.return_value() <= child.return_value() for job in parents)


def failed_jobs_are_kept(queue: Queue) -> None:
    job = queue.enqueue("operator.truediv", 1, 0, retry=Retry(max=2))
    wait_for(lambda: job in queue.failed_job_registry)
    job.refresh()
    assert job.retries_left == 0
    assert "ZeroDivisionError" in job.latest_result().exc_string


def main() -> None:
    redis = Redis.from_url(url(0))
    queues = [Queue(name, connection=redis) for name in ("default", "mail")]
    workers = [subprocess.Popen(["rq", "worker", "--url", url(node),
                                 "--with-scheduler", "default", "mail"])
               for node in (1, 2)]
    each_job_runs_once(queues)
    dependencies_come_first(queues[0])
    failed_jobs_are_kept(queues[1])
    wait_for(lambda: len(redis.pubsub_channels("rq:pubsub:*")) == 2)
    for worker in Worker.all(redis):
        send_shutdown_command(redis, worker.name)
    assert [worker.wait() for worker in workers] == [0, 0]
    assert Worker.count(redis) == 0


if __name__ == "__main__":
    main()
