"""The producer's side of failover_run.ts."""

import sys
from collections.abc import Callable


def produce(enqueue: Callable[[int], object]) -> None:
    for line in sys.stdin:
        first, end = map(int, line.split())
        for number in range(first, end):
            try:
                enqueue(number)
            except Exception as error:
                print(repr(error), file=sys.stderr)
                print("refused", number, flush=True)
            else:
                print("added", number, flush=True)
