"""`ROLE URL [QUEUE...]`: an RQ application. Its jobs are functions of the standard library.

`serve` is a worker with the default settings. `features` uses it, and prints each feature that works.
`produce` and `work` are RQ's side of failover_run.ts.
"""

import sys
import time
from datetime import timedelta

from producer import produce
from redis import Redis
from rq import Queue, Retry, SimpleWorker, Worker
from rq.command import send_stop_job_command

PATIENCE_SECONDS = 60

role, url, *names = sys.argv[1:]
redis = Redis.from_url(url)
queues = [Queue(name, connection=redis) for name in names]


def reach(job, status):
    end = time.monotonic() + PATIENCE_SECONDS
    while job.get_status() != status:
        assert time.monotonic() < end, f"{job.func_name} is {job.get_status()}, not {status}"
        time.sleep(0.02)
    return job


def check_features(queue):
    later = queue.enqueue_in(timedelta(seconds=1), "operator.neg", 1)
    assert queue.enqueue("operator.add", 1, 2).latest_result(timeout=PATIENCE_SECONDS).return_value == 3
    print("results")
    failing = reach(queue.enqueue("operator.truediv", 1, 0, retry=Retry(max=2)), "failed")
    assert "ZeroDivisionError" in failing.latest_result().exc_string
    assert queue.failed_job_registry.get_job_ids() == [failing.id]
    print("retries")
    assert reach(queue.enqueue("operator.neg", 2, depends_on=later), "finished").return_value() == -2
    print("dependencies")
    assert later.return_value() == -1
    print("delays")
    hanging = reach(queue.enqueue("time.sleep", PATIENCE_SECONDS), "started")
    send_stop_job_command(redis, hanging.id)
    reach(hanging, "stopped")
    assert len(Worker.all(queue=queue)) == 1
    print("commands")


def enqueue(number):
    line = f"done {number}\n".encode()
    queues[number % len(queues)].enqueue("os.write", 1, line, job_id=f"job-{number}")


if role == "features":
    check_features(queues[0])
elif role == "serve":
    Worker(queues, connection=redis).work(with_scheduler=True)
elif role == "produce":
    produce(enqueue)
else:
    # The default worker forks for each job, which takes longer than all its commands.
    SimpleWorker(queues, connection=redis).work(logging_level="WARNING")
