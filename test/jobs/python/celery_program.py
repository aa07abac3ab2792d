"""`ROLE URL`: a Celery application.

`serve` is a worker with the default settings. `features` uses it, and prints each feature that works.
`produce` and `serve` are Celery's side of failover_run.ts.
"""

import os
import sys
import time

from celery import Celery, chord
from producer import produce

PATIENCE_SECONDS = 60

role, url = sys.argv[1:]
app = Celery("jobs", broker=url, backend=url)


@app.task(name="add")
def add(a, b):
    return a + b


@app.task(name="total")
def total(numbers):
    return sum(numbers)


@app.task(name="flaky", bind=True)
def flaky(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0.05)
    return task.request.retries


@app.task(name="count", ignore_result=True)
def count(number):
    os.write(1, f"done {number}\n".encode())


def check_features():
    assert add.delay(1, 2).get(PATIENCE_SECONDS) == 3
    assert isinstance(add.delay(1, "2").get(PATIENCE_SECONDS, propagate=False), TypeError)
    print("results")
    start = time.monotonic()
    assert add.apply_async((2, 3), countdown=0.3).get(PATIENCE_SECONDS) == 5
    assert time.monotonic() - start >= 0.3
    print("delays")
    assert flaky.delay().get(PATIENCE_SECONDS) == 2
    print("retries")
    flow = chord([add.s(n, n) for n in range(5)], total.s()) | add.s(100)
    assert flow.delay().get(PATIENCE_SECONDS) == 120
    print("chords")
    replies = app.control.ping(timeout=PATIENCE_SECONDS, limit=1)
    assert [list(reply.values()) for reply in replies] == [[{"ok": "pong"}]], replies
    print("ping")


if role == "features":
    check_features()
elif role == "serve":
    app.worker_main(["--quiet", "worker", "--concurrency=2", f"--hostname=worker-{os.getpid()}"])
else:
    produce(lambda number: count.apply_async((number,), task_id=f"job-{number}"))
