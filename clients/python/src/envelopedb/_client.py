"""The asyncio client, its typed JSON buckets, and connecting."""

import asyncio
import json
from collections.abc import Callable
from typing import Any

from ._bucket import AsyncBucket
from ._connection import FEATURES
from ._errors import error_of
from ._pool import Settings
from ._resource import Opening, Resource
from ._runtime import Host, Runtime
from ._streams import AsyncScan
from ._url import parse_url, tls_context
from ._values import UINT32_MAX, Consistency, Data, Duration, Entry, to_json, to_ms
from ._version import __version__
from .v1 import envelopedb_pb2 as pb


def unchanged(value: Any) -> Any:
    return value


class AsyncJsonBucket[T]:
    """A bucket whose values are JSON documents of one type. `raw` has all other calls."""

    def __init__(self, raw: AsyncBucket, decode: Callable[[Any], T], encode: Callable[[T], Any]) -> None:
        self.raw = raw
        self._load: Callable[[bytes], T] = lambda data: decode(json.loads(data))
        self._dump: Callable[[T], bytes] = lambda value: to_json(encode(value))

    async def get(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> T | None:
        entry = await self.entry(key, consistency=consistency, timeout=timeout)
        return None if entry is None else entry.value

    async def entry(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> Entry[T] | None:
        entry = await self.raw.entry(key, consistency=consistency, timeout=timeout)
        return None if entry is None else Entry(self._load(entry.value), entry.revision)

    async def put(
        self, key: Data, value: T, *, ttl: Duration | None = None, timeout: float | None = None
    ) -> int:
        return await self.raw.put(key, self._dump(value), ttl=ttl, timeout=timeout)

    async def put_if(
        self,
        key: Data,
        value: T,
        *,
        if_revision: int,
        ttl: Duration | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Stores a document if the key has this revision. 0 stands for a missing key."""
        return await self.raw.put_if(
            key, self._dump(value), if_revision=if_revision, ttl=ttl, timeout=timeout
        )

    def scan(self, prefix: Data = b"", *, timeout: float | None = None) -> AsyncScan[tuple[bytes, T]]:
        request = self.raw._scan_request(prefix, b"", None, False, None, "linearizable")
        return AsyncScan(self.raw._runtime, request, timeout, lambda one: (one.key, self._load(one.value)))


class AsyncClient(AsyncBucket, Resource):
    """The connections to a cluster, and the URL's bucket. The tasks of one event loop can share it."""

    def bucket(self, name: str) -> AsyncBucket:
        """Another bucket, over the same connections."""
        return AsyncBucket(self._runtime, name or "default")

    def json_bucket[T](
        self, name: str, *, decode: Callable[[Any], T] = unchanged, encode: Callable[[T], Any] = unchanged
    ) -> AsyncJsonBucket[T]:
        """A bucket of documents. `decode` gets what `json.loads` returns, and `encode` feeds `json.dumps`."""
        return AsyncJsonBucket(self.bucket(name), decode, encode)

    async def close(self) -> None:
        """Fails the calls in flight with CLOSED. Locks that are still held count as lost, and expire."""
        await self._runtime.close()


def connect_async(
    url: str, *, timeout: float = 30, name: str = "", session_idle: Duration | None = None
) -> Opening[AsyncClient]:
    """Like `connect`, for asyncio. Await it, or use it in `async with`."""

    def start(settings: Settings) -> Host:
        return Host(settings, asyncio.get_running_loop())

    return Opening(open_client(url, timeout, name, session_idle, start))


async def open_client(
    text: str, timeout: float, name: str, session_idle: Duration | None, start: Callable[[Settings], Host]
) -> AsyncClient:
    url = parse_url(text)
    if not timeout > 0:
        raise error_of("INVALID", f"the client's timeout must be above 0, got {timeout}")
    if not all("!" <= character <= "~" for character in name):
        raise error_of("INVALID", "the client's name may hold visible ASCII only")
    idle_ms = 0 if session_idle is None else to_ms("session_idle", session_idle, UINT32_MAX)
    if 0 < idle_ms < 1000:
        raise error_of("INVALID", "session_idle must be at least 1 s")
    hello = pb.Hello(version=1, features=FEATURES, user=url.user, password=url.password, client_name=name)
    hello.library_name, hello.library_version = "envelopedb-python", __version__
    tls = None if url.tls is None else tls_context(url.tls)
    runtime = Runtime(Settings(url, tls, hello, timeout, idle_ms), start)
    try:
        await runtime.call(runtime.deadline(None), pb.Request(ping=pb.Ping()), "pong", None)
    except BaseException:
        await runtime.close()
        raise
    return AsyncClient(runtime, url.bucket)
