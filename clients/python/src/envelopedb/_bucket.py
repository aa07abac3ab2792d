"""The calls on a bucket. Each method builds a request and reads its answer; _sync.py makes them blocking."""

import json
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from . import _lock
from ._collection_key import CollectionKey
from ._collections import AsyncCollections
from ._errors import error_of
from ._lock import AsyncLock, AsyncObserver
from ._resource import Opening
from ._runtime import Runtime
from ._streams import AsyncFeed, AsyncScan, AsyncSubscription, open_stream
from ._transaction import AsyncTransaction, commit, transact
from ._values import (
    UINT32_MAX,
    UINT64_MAX,
    Check,
    Consistency,
    Data,
    Delete,
    Duration,
    Entry,
    Hit,
    Put,
    decode_reply,
    encode_check,
    encode_write,
    in_range,
    read_request,
    to_bytes,
    to_json,
    to_ms,
)
from .v1 import envelopedb_pb2 as pb


class AsyncBucket(AsyncCollections):
    """The keys of one bucket. Timeouts are in seconds, and None stands for the client's."""

    def __init__(self, runtime: Runtime, name: str) -> None:
        self._runtime = runtime
        self.name = name

    async def get(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> bytes | None:
        """The key's value, or None."""
        result = await self._get(key, consistency, timeout)
        return result.value if result.ok else None

    async def entry(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> Entry[bytes] | None:
        """The key's value and revision, or None."""
        result = await self._get(key, consistency, timeout)
        return Entry(result.value, result.revision) if result.ok else None

    async def has(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> bool:
        """Whether the key exists."""
        request = read_request(consistency)
        request.operation.exists.SetInParent()
        return (await self._run(request, key, timeout)).ok

    async def get_many(
        self, keys: Iterable[Data], *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> list[bytes | None]:
        """The values of the keys at one moment, in their order."""
        if isinstance(keys, str):
            raise TypeError("expected a list of keys, got one str")
        names = [to_bytes(key) for key in keys]
        if not names:
            return []
        request = read_request(consistency)
        request.get_many.bucket = self.name
        request.get_many.keys.extend(names)
        response = await self._runtime.call(self._runtime.deadline(timeout), request, "page", names[0])
        return [_value_of(entry) for entry in response.page.entries]

    async def put(
        self, key: Data, value: Data, *, ttl: Duration | None = None, timeout: float | None = None
    ) -> int:
        """Stores a value, which expires after `ttl` if that is given. Returns the key's new revision."""
        return (await self._run(_put_request(value, ttl), key, timeout, writes=True)).revision

    async def put_if(
        self,
        key: Data,
        value: Data,
        *,
        if_revision: int | None = None,
        if_value: Data | None = None,
        if_exists: bool | None = None,
        ttl: Duration | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Stores a value if the one condition given holds. Revision 0 stands for a missing key."""
        request = _put_request(value, ttl)
        put = request.operation.put
        match if_revision, if_value, if_exists:
            case revision, None, None if revision is not None:
                put.if_revision = in_range("if_revision", revision, 0, UINT64_MAX)
            case None, expected, None if expected is not None:
                put.if_value = to_bytes(expected)
            case None, None, exists if exists is not None:
                put.if_exists = exists
            case _:
                raise error_of("INVALID", "put_if needs exactly one of if_revision, if_value and if_exists")
        return (await self._run(request, key, timeout, writes=True)).ok

    async def delete(self, key: Data, *, timeout: float | None = None) -> bool:
        """Returns whether the key existed."""
        return (await self._write(key, timeout, delete=pb.Delete())).ok

    async def increment(self, key: Data, by: int = 1, *, timeout: float | None = None) -> int:
        """Adds to a decimal number, exactly once, and returns the sum. A missing key counts as 0."""
        increment = pb.Increment(by=in_range("by", by, -(2**63), 2**63 - 1))
        return (await self._write(key, timeout, increment=increment)).number

    async def expire(self, key: Data, ttl: Duration, *, timeout: float | None = None) -> bool:
        """Lets the key expire after `ttl`. Returns whether it exists."""
        return (await self._write(key, timeout, expire=pb.Expire(ttl_ms=to_ms("ttl", ttl)))).ok

    async def persist(self, key: Data, *, timeout: float | None = None) -> bool:
        """Removes the key's expiry. Returns whether it had one."""
        return (await self._write(key, timeout, expire=pb.Expire())).ok

    async def ttl(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> float | None:
        """The seconds until the key expires: `math.inf` if it never does, None if it is missing."""
        request = read_request(consistency)
        request.operation.time_to_live.SetInParent()
        result = await self._run(request, key, timeout)
        if not result.ok:
            return None
        return float("inf") if result.number < 0 else result.number / 1000

    async def json_get(
        self,
        key: Data,
        path: str = "$",
        *,
        default: Any = None,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> Any:
        """The parsed part of a JSON document, or `default` if the key is missing."""
        request = read_request(consistency)
        request.operation.json_get.path = path
        result = await self._run(request, key, timeout)
        return json.loads(result.value) if result.ok else default

    async def json_set(self, key: Data, path: str, value: object, *, timeout: float | None = None) -> None:
        """Replaces or adds a part of a JSON document."""
        await self._write(key, timeout, json_set=pb.JsonSet(path=path, json=to_json(value)))

    async def json_delete(self, key: Data, path: str, *, timeout: float | None = None) -> bool:
        """Removes a part of a JSON document. Returns whether it existed."""
        return (await self._write(key, timeout, json_delete=pb.JsonDelete(path=path))).ok

    async def vector_add(
        self,
        key: Data,
        element: Data,
        vector: Iterable[float],
        *,
        attributes: dict[str, Any] | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Adds an element to the vector set at the key. Returns whether it is new."""
        text = None if attributes is None else to_json(attributes)
        add = pb.VectorAdd(element=to_bytes(element), vector=vector, attributes=text)
        return (await self._write(key, timeout, vector_add=add)).ok

    async def vector_remove(self, key: Data, element: Data, *, timeout: float | None = None) -> bool:
        """Returns whether the element existed."""
        return (await self._write(key, timeout, vector_remove=pb.VectorRemove(element=to_bytes(element)))).ok

    async def vector_search(
        self,
        vector: Iterable[float],
        *,
        key: Data | None = None,
        index: str | None = None,
        count: int = 10,
        filter: str = "",
        effort: int = 0,
        exact: bool = False,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> list[Hit]:
        """The nearest elements of the vector set at `key`, or the nearest keys of an `index`."""
        if (key is None) == (index is None):
            raise error_of("INVALID", "vector_search needs either a key or an index")
        name = None if key is None else to_bytes(key)
        search = pb.VectorSearch(bucket=self.name, key=name, index=index, vector=vector, filter=filter)
        search.count = in_range("count", count, 1, UINT32_MAX)
        search.effort = in_range("effort", effort, 0, UINT32_MAX)
        search.exact = exact
        request = read_request(consistency)
        request.vector_search.CopyFrom(search)
        response = await self._runtime.call(self._runtime.deadline(timeout), request, "hits", name)
        return [Hit(hit.name, hit.score, hit.value) for hit in response.hits.hits]

    async def command(
        self, *words: Data | float, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> Any:
        """Runs any command. The reply is None, bytes, str, int, float, bool, or a list or dict of these."""
        encoded = [to_bytes(str(word) if isinstance(word, int | float) else word) for word in words]
        request = read_request(consistency)
        request.command.CopyFrom(pb.Command(bucket=self.name, words=encoded))
        key = encoded[1] if len(encoded) > 1 else None
        deadline = self._runtime.deadline(timeout)
        return decode_reply((await self._runtime.call(deadline, request, "reply", key, writes=True)).reply)

    async def batch(
        self, writes: Iterable[Put | Delete], *, checks: Iterable[Check] = (), timeout: float | None = None
    ) -> bool:
        """Applies all the writes atomically if all the checks hold, and returns whether they did."""
        guards = [encode_check(check, self.name) for check in checks]
        transaction = pb.Transaction(guards=guards, success=[encode_write(one, self.name) for one in writes])
        return (await commit(self._runtime, transaction, self._runtime.deadline(timeout))).succeeded

    async def transaction[T](
        self,
        callback: Callable[[AsyncTransaction], Awaitable[T]],
        *,
        lock: AsyncLock | None = None,
        timeout: float | None = None,
    ) -> T:
        """Runs the callback until it commits without a conflict, and only while `lock` is held."""
        return await transact(self._runtime, self.name, callback, lock, self._runtime.deadline(timeout))

    def scan(
        self,
        prefix: Data = b"",
        *,
        start: Data = b"",
        end: Data | None = None,
        reverse: bool = False,
        limit: int | None = None,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> AsyncScan[tuple[bytes, bytes | None]]:
        """The keys in [start, end) with the prefix, in byte order, with values (None for a collection)."""
        request = self._scan_request(prefix, start, end, reverse, limit, consistency)
        return AsyncScan(self._runtime, request, timeout, lambda entry: (entry.key, _value_of(entry)))

    def keys(
        self,
        prefix: Data = b"",
        *,
        start: Data = b"",
        end: Data | None = None,
        reverse: bool = False,
        limit: int | None = None,
        consistency: Consistency = "linearizable",
        timeout: float | None = None,
    ) -> AsyncScan[bytes]:
        """Like `scan`, without the values."""
        request = self._scan_request(prefix, start, end, reverse, limit, consistency)
        request.scan.keys_only = True
        return AsyncScan(self._runtime, request, timeout, lambda entry: entry.key)

    def feed(
        self, prefix: Data = b"", *, position: str = "", timeout: float | None = None
    ) -> Opening[AsyncFeed]:
        """Follows the changes of the keys with the prefix, from now or from an earlier position."""
        request = pb.Request(feed=pb.Feed(bucket=self.name, prefix=to_bytes(prefix), position=position))
        return Opening(open_stream(AsyncFeed, self._runtime, request, timeout))

    async def publish(self, channel: Data, payload: Data, *, timeout: float | None = None) -> int:
        """Sends a message to the channel's subscribers, and returns their number. Buckets share channels."""
        return int(await self.command("PUBLISH", channel, payload, timeout=timeout))

    def subscribe(
        self, *channels: Data, patterns: bool = False, timeout: float | None = None
    ) -> Opening[AsyncSubscription]:
        """Follows the messages of these channels, or of those that match these glob patterns."""
        request = pb.Request(subscribe=pb.Subscribe(channels=map(to_bytes, channels), patterns=patterns))
        return Opening(open_stream(AsyncSubscription, self._runtime, request, timeout))

    def lock(self, name: Data, *, ttl: Duration = 10, timeout: float | None = None) -> Opening[AsyncLock]:
        """Waits for a lock, by default without limit. If its holder dies, it is free after `ttl`."""
        return self.campaign(name, b"", ttl=ttl, timeout=timeout)

    async def try_lock(
        self, name: Data, *, ttl: Duration = 10, timeout: float | None = None
    ) -> AsyncLock | None:
        """Acquires a lock, or returns None if another holds it or waits for it."""
        ttl_ms, deadline = to_ms("ttl", ttl), self._runtime.deadline(timeout)
        return await _lock.try_lock(self._runtime, self.name, to_bytes(name), b"", ttl_ms, deadline)

    def campaign(
        self, name: Data, value: Data, *, ttl: Duration = 10, timeout: float | None = None
    ) -> Opening[AsyncLock]:
        """Waits to be elected, by default without limit. Releasing the lock resigns."""
        ttl_ms = to_ms("ttl", ttl)
        return Opening(_lock.lock(self._runtime, self.name, to_bytes(name), to_bytes(value), ttl_ms, timeout))

    async def leader(
        self, name: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> bytes | None:
        """The value of the election's leader, or None."""
        return _lock.label_of(await self._get(name, consistency, timeout))

    def observe(self, name: Data, *, timeout: float | None = None) -> Opening[AsyncObserver]:
        """Follows the leaders of an election."""
        return Opening(_lock.observe(self._runtime, self.name, to_bytes(name), timeout))

    def _collection(self, key: Data) -> CollectionKey:
        return CollectionKey(self._runtime, self.name, to_bytes(key))

    def _get(self, key: Data, consistency: Consistency, timeout: float | None) -> Awaitable[pb.Result]:
        request = read_request(consistency)
        request.operation.get.SetInParent()
        return self._run(request, key, timeout)

    def _write(self, key: Data, timeout: float | None, **kind: Any) -> Awaitable[pb.Result]:
        return self._run(pb.Request(operation=pb.Operation(**kind)), key, timeout, writes=True)

    async def _run(
        self, request: pb.Request, key: Data, timeout: float | None, *, writes: bool = False
    ) -> pb.Result:
        operation, runtime = request.operation, self._runtime
        operation.bucket = self.name
        operation.key = name = to_bytes(key)
        return (await runtime.call(runtime.deadline(timeout), request, "result", name, writes=writes)).result

    def _scan_request(
        self,
        prefix: Data,
        start: Data,
        end: Data | None,
        reverse: bool,
        limit: int | None,
        level: Consistency,
    ) -> pb.Request:
        scan = pb.Scan(bucket=self.name, prefix=to_bytes(prefix), start=to_bytes(start), reverse=reverse)
        if end is not None:
            scan.end = to_bytes(end)
        if limit is not None:
            scan.limit = in_range("limit", limit, 1, UINT32_MAX)
        request = read_request(level)
        request.scan.CopyFrom(scan)
        return request


def _put_request(value: Data, ttl: Duration | None) -> pb.Request:
    request = pb.Request()
    put = request.operation.put
    put.value = to_bytes(value)
    if ttl is not None:
        put.ttl_ms = to_ms("ttl", ttl)
    return request


def _value_of(entry: pb.Entry) -> bytes | None:
    return entry.value if entry.HasField("value") else None
