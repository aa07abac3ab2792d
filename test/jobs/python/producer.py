"""The producer's side of failover_run.ts."""

import os
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

THREADS = 8


def produce(enqueue: Callable[[int], object]) -> None:
    def add(number: int) -> None:
        try:
            enqueue(number)
        except Exception as error:
            print(repr(error), file=sys.stderr)
            os.write(1, f"refused {number}\n".encode())
        else:
            os.write(1, f"added {number}\n".encode())

    with ThreadPoolExecutor(THREADS) as threads:
        for line in sys.stdin:
            first, end = map(int, line.split())
            for number in range(first, end):
                threads.submit(add, number)
