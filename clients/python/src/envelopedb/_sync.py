"""The sync API: the asyncio classes' methods, run to their end in the calling thread (see _runtime.py)."""

import inspect
from collections.abc import Callable, Coroutine
from typing import Any, Self

from ._bucket import AsyncBucket
from ._client import AsyncClient, AsyncJsonBucket, open_client, unchanged
from ._facade import _blocking, _Facade, _run, _wrapping
from ._lock import AsyncLock, AsyncObserver
from ._resource import Resource
from ._runtime import ThreadHost
from ._streams import AsyncFeed, AsyncScan, AsyncSubscription
from ._sync_collections import Collections, CollectionsInTransaction
from ._transaction import AsyncTransaction
from ._values import Change, Consistency, Data, Duration, Entry, Message


def _next[T](coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        return _run(coroutine)
    except StopAsyncIteration:
        raise StopIteration from None


class _Closing[R: Resource](_Facade[R]):
    def close(self) -> None:
        """Does what leaving a `with` block does."""
        _run(self._inner.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Scan[T](_Closing[AsyncScan[T]]):
    """Iterates over a range of keys. Closing it, or dropping it, stops the node's work."""

    def __iter__(self) -> Scan[T]:
        return self

    def __next__(self) -> T:
        return _next(self._inner.__anext__())


class Feed(_Closing[AsyncFeed]):
    """Iterates over changes until it is closed, which another thread may do."""

    next = _blocking(AsyncFeed.next)

    @property
    def position(self) -> str:
        """A new feed from here misses no change that this one has not returned yet."""
        return self._inner.position

    def __iter__(self) -> Feed:
        return self

    def __next__(self) -> Change:
        return _next(self._inner.__anext__())


class Subscription(_Closing[AsyncSubscription]):
    """Iterates over messages until it is closed, which another thread may do."""

    next = _blocking(AsyncSubscription.next)

    def __iter__(self) -> Subscription:
        return self

    def __next__(self) -> Message:
        return _next(self._inner.__anext__())


class Observer(_Closing[AsyncObserver]):
    """Iterates over the leaders of an election: the present one, then each new one. None means no leader."""

    next = _blocking(AsyncObserver.next)

    def __iter__(self) -> Observer:
        return self

    def __next__(self) -> bytes | None:
        return _next(self._inner.__anext__())


class Lock(_Closing[AsyncLock]):
    """A lock that was acquired. It is renewed in the background until it is released or lost."""

    wait_lost = _blocking(AsyncLock.wait_lost)
    release = _blocking(AsyncLock.release)

    @property
    def token(self) -> int:
        """The fencing token. Every later holder has a higher one."""
        return self._inner.token

    @property
    def held(self) -> bool:
        """Whether the lock is still held. It sends no request, and once false it stays false."""
        return self._inner.held


class Transaction(_Facade[AsyncTransaction], CollectionsInTransaction):
    """One run of a transaction's callback. Reads see its earlier reads and writes."""

    _inner: AsyncTransaction

    get = _blocking(AsyncTransaction.get)
    put = _wrapping(AsyncTransaction.put, lambda _: None)
    delete = _wrapping(AsyncTransaction.delete, lambda _: None)


class Bucket(_Facade[AsyncBucket], Collections):
    """The keys of one bucket. Timeouts are in seconds, and None stands for the client's."""

    _inner: AsyncBucket

    get = _blocking(AsyncBucket.get)
    entry = _blocking(AsyncBucket.entry)
    has = _blocking(AsyncBucket.has)
    get_many = _blocking(AsyncBucket.get_many)
    put = _blocking(AsyncBucket.put)
    put_if = _blocking(AsyncBucket.put_if)
    delete = _blocking(AsyncBucket.delete)
    increment = _blocking(AsyncBucket.increment)
    expire = _blocking(AsyncBucket.expire)
    persist = _blocking(AsyncBucket.persist)
    ttl = _blocking(AsyncBucket.ttl)
    json_get = _blocking(AsyncBucket.json_get)
    json_set = _blocking(AsyncBucket.json_set)
    json_delete = _blocking(AsyncBucket.json_delete)
    vector_add = _blocking(AsyncBucket.vector_add)
    vector_remove = _blocking(AsyncBucket.vector_remove)
    vector_search = _blocking(AsyncBucket.vector_search)
    command = _blocking(AsyncBucket.command)
    batch = _blocking(AsyncBucket.batch)
    leader = _blocking(AsyncBucket.leader)
    scan = _wrapping(AsyncBucket.scan, lambda scan: Scan(scan))
    keys = _wrapping(AsyncBucket.keys, lambda scan: Scan(scan))
    feed = _wrapping(AsyncBucket.feed, lambda opening: Feed(_run(opening)))
    publish = _blocking(AsyncBucket.publish)
    subscribe = _wrapping(AsyncBucket.subscribe, lambda opening: Subscription(_run(opening)))
    lock = _wrapping(AsyncBucket.lock, lambda opening: Lock(_run(opening)))
    try_lock = _wrapping(AsyncBucket.try_lock, lambda call: Lock(lock) if (lock := _run(call)) else None)
    campaign = _wrapping(AsyncBucket.campaign, lambda opening: Lock(_run(opening)))
    observe = _wrapping(AsyncBucket.observe, lambda opening: Observer(_run(opening)))

    @property
    def name(self) -> str:
        return self._inner.name

    def transaction[T](
        self, callback: Callable[[Transaction], T], *, lock: Lock | None = None, timeout: float | None = None
    ) -> T:
        """Runs the callback until it commits without a conflict, and only while `lock` is held."""
        if inspect.iscoroutinefunction(callback):
            raise TypeError("an async callback needs a client from connect_async")

        async def call(transaction: AsyncTransaction) -> T:
            return callback(Transaction(transaction))

        return _run(self._inner.transaction(call, lock=lock._inner if lock else None, timeout=timeout))


class JsonBucket[T](_Facade[AsyncJsonBucket[T]]):
    """A bucket whose values are JSON documents of one type. `raw` has all other calls."""

    @property
    def raw(self) -> Bucket:
        return Bucket(self._inner.raw)

    def get(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> T | None:
        return _run(self._inner.get(key, consistency=consistency, timeout=timeout))

    def entry(
        self, key: Data, *, consistency: Consistency = "linearizable", timeout: float | None = None
    ) -> Entry[T] | None:
        return _run(self._inner.entry(key, consistency=consistency, timeout=timeout))

    def put(self, key: Data, value: T, *, ttl: Duration | None = None, timeout: float | None = None) -> int:
        return _run(self._inner.put(key, value, ttl=ttl, timeout=timeout))

    def put_if(
        self,
        key: Data,
        value: T,
        *,
        if_revision: int,
        ttl: Duration | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Stores a document if the key has this revision. 0 stands for a missing key."""
        return _run(self._inner.put_if(key, value, if_revision=if_revision, ttl=ttl, timeout=timeout))

    def scan(self, prefix: Data = b"", *, timeout: float | None = None) -> Scan[tuple[bytes, T]]:
        return Scan(self._inner.scan(prefix, timeout=timeout))


class Client(Bucket, _Closing[AsyncClient]):
    """The connections to a cluster, and the URL's bucket. Threads can share it, and it survives a fork."""

    _inner: AsyncClient

    def bucket(self, name: str) -> Bucket:
        """Another bucket, over the same connections."""
        return Bucket(self._inner.bucket(name))

    def json_bucket[T](
        self, name: str, *, decode: Callable[[Any], T] = unchanged, encode: Callable[[T], Any] = unchanged
    ) -> JsonBucket[T]:
        """A bucket of documents. `decode` gets what `json.loads` returns, and `encode` feeds `json.dumps`."""
        return JsonBucket(self._inner.json_bucket(name, decode=decode, encode=encode))


def connect(url: str, *, timeout: float = 30, name: str = "", session_idle: Duration | None = None) -> Client:
    """Connects to `envelopedb://user:password@host1:9001,host2/bucket`, or with TLS to `envelopedbs://...`.

    `timeout` is the default of every call, in seconds. `name` appears in CLIENT LIST. The cluster forgets
    the client's session when it is unused for `session_idle`, ten minutes by default.
    """
    return Client(_run(open_client(url, timeout, name, session_idle, ThreadHost)))
