"""Each task runs, and its result arrives."""

import itertools
import subprocess
import sys
import time

from celery import Celery, exceptions

app = Celery("celery_site")
app.config_from_object("celeryconfig")


@app.task(name="square")
def square(number):
    return number * number


def value_of(result):
    while True:
        try:
            return result.get(timeout=5)
        except exceptions.TimeoutError:
            print("no result yet", file=sys.stderr)


if __name__ == "__main__":
    subprocess.Popen([sys.executable, "-m", "celery", "-A", "celery_site",
                      "worker", "--concurrency", "1"], stdout=sys.stderr)
    for number in itertools.count():
        assert value_of(square.delay(number)) == number * number
        print(number, flush=True)
        time.sleep(0.02)
