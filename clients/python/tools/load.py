"""The benchmark's load: `driver|redis|redis-cluster URL CALLERS SECONDS CLIENTS`.

The callers are threads, or tasks if the environment has LOAD_STYLE=asyncio.
"""

import asyncio
import json
import os
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event
from time import perf_counter
from typing import Any

import redis
import redis.asyncio

import envelopedb

KEYS = [f"key:{number}" for number in range(10_000)]
VALUE = b"v" * 100
ERRORS = (envelopedb.Error, redis.RedisError, redis.exceptions.RedisClusterException)


@dataclass
class Tally:
    operations: int = 0
    errors: int = 0
    longest: float = 0


def await_start() -> float:
    print("ready", flush=True)
    sys.stdin.readline()
    return perf_counter()


def report(tallies: list[Tally], began: float) -> None:
    figures = {
        "operations": sum(tally.operations for tally in tallies),
        "errors": sum(tally.errors for tally in tallies),
        "seconds": perf_counter() - began,
        "longestMs": max(tally.longest for tally in tallies) * 1000,
    }
    print(json.dumps(figures), flush=True)


def run_threads(kind: str, url: str, callers: int, seconds: float, count: int) -> None:
    connectors: dict[str, Any] = {
        "driver": envelopedb.connect,
        "redis": redis.Redis.from_url,
        "redis-cluster": redis.RedisCluster.from_url,
    }
    clients = [connectors[kind](url) for _ in range(count)]
    start = Event()
    if callers > 1000:
        # A thread that waits for the GIL wakes once an interval.
        # At the default of 5 ms, thousands of threads do little else.
        sys.setswitchinterval(1)

    def call(client: Any) -> Tally:
        tally, put = Tally(), client.put if kind == "driver" else client.set
        start.wait()
        # Of thousands of threads, some wake only after the end. They still make one call.
        while (before := perf_counter()) < began + seconds or not tally.longest:
            try:
                key = random.choice(KEYS)
                _ = client.get(key) if (tally.operations + tally.errors) % 2 else put(key, VALUE)
                tally.operations += 1
            except ERRORS:
                tally.errors += 1
            tally.longest = max(tally.longest, perf_counter() - before)
        return tally

    for client in clients:
        client.get(KEYS[0])
    with ThreadPoolExecutor(callers) as threads:
        futures = [threads.submit(call, clients[caller % count]) for caller in range(callers)]
        began = await_start()
        start.set()
        report([future.result() for future in futures], began)
    for client in clients:
        client.close()


async def run_tasks(kind: str, url: str, callers: int, seconds: float, count: int) -> None:
    connectors: dict[str, Any] = {
        "driver": envelopedb.connect_async,
        "redis": redis.asyncio.Redis.from_url,
        "redis-cluster": redis.asyncio.RedisCluster.from_url,
    }
    clients = [await connectors[kind](url) for _ in range(count)]

    async def call(client: Any) -> Tally:
        tally, put = Tally(), client.put if kind == "driver" else client.set
        while (before := perf_counter()) < began + seconds:
            try:
                key = random.choice(KEYS)
                await (client.get(key) if (tally.operations + tally.errors) % 2 else put(key, VALUE))
                tally.operations += 1
            except ERRORS:
                tally.errors += 1
            tally.longest = max(tally.longest, perf_counter() - before)
        return tally

    for client in clients:
        await client.get(KEYS[0])
    began = await asyncio.to_thread(await_start)
    report(await asyncio.gather(*(call(clients[caller % count]) for caller in range(callers))), began)
    for client in clients:
        await (client.close() if kind == "driver" else client.aclose())


if __name__ == "__main__":
    arguments = (sys.argv[1], sys.argv[2], int(sys.argv[3]), float(sys.argv[4]), int(sys.argv[5]))
    if os.environ.get("LOAD_STYLE") == "asyncio":
        asyncio.run(run_tasks(*arguments))
    else:
        run_threads(*arguments)
