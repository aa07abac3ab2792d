"""Optimistic transactions: read and remember revisions, buffer the writes, and commit if nothing changed."""

from collections.abc import Awaitable, Callable
from itertools import count
from time import monotonic

from ._collection_key import CollectionKey, KeyInTransaction, Words
from ._collections import AsyncCollectionsInTransaction
from ._errors import Error, error_of
from ._lock import AsyncLock, get_request
from ._pool import backoff
from ._runtime import Runtime
from ._values import Data, Delete, Duration, Put, encode_write, to_bytes
from .v1 import envelopedb_pb2 as pb

_READ_AFTER_WRITE = "a transaction cannot read a collection that it has written: read it first"


class AsyncTransaction(AsyncCollectionsInTransaction):
    """One run of a transaction's callback. Reads see its earlier reads and writes."""

    def __init__(self, runtime: Runtime, bucket: str, deadline: float) -> None:
        self._runtime = runtime
        self._bucket = bucket
        self._deadline = deadline
        self._reads: dict[tuple[str, bytes], pb.Result] = {}
        self._writes: dict[tuple[str, bytes], pb.Operation] = {}
        self._edits: dict[tuple[str, bytes], list[pb.Operation]] = {}  # A key's edits follow its write.
        self._collection_guards: list[pb.Guard] = []  # One for each read.
        self._is_over = False

    async def get(self, key: Data, *, bucket: str | None = None) -> bytes | None:
        """Reads a key. The transaction commits only if the key is still the same then."""
        place = self._place(key, bucket)
        if place in self._edits:
            raise error_of("INVALID", _READ_AFTER_WRITE)
        if write := self._writes.get(place):
            return write.put.value if write.HasField("put") else None
        if place not in self._reads:
            response = await self._runtime.call(self._deadline, get_request(*place), "result", place[1])
            self._reads.setdefault(place, response.result)
        result = self._reads[place]
        return result.value if result.ok else None

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None, bucket: str | None = None) -> None:
        """Buffers a write."""
        self._write(Put(key, value, ttl, bucket))

    def delete(self, key: Data, *, bucket: str | None = None) -> None:
        """Buffers a deletion."""
        self._write(Delete(key, bucket))

    def _write(self, write: Put | Delete) -> None:
        place = self._place(write.key, write.bucket)
        self._writes[place] = encode_write(write, self._bucket)
        self._edits.pop(place, None)

    def _collection(self, key: Data, bucket: str | None) -> KeyInTransaction:
        at = CollectionKey(self._runtime, *self._place(key, bucket))

        def write(words: Words) -> None:
            edit = pb.Operation(bucket=at.bucket, key=at.key, edit=pb.Edit(words=words.list))
            self._edits.setdefault(self._place(at.key, at.bucket), []).append(edit)

        return KeyInTransaction(at.words, lambda words: self._read_collection(at, words), write)

    async def _read_collection(self, at: CollectionKey, words: Words) -> pb.Value:
        place = self._place(at.key, at.bucket)
        if place in self._writes or place in self._edits:
            raise error_of("INVALID", _READ_AFTER_WRITE)
        request = pb.Request(operation=pb.Operation(bucket=at.bucket, key=at.key, revision=pb.Revision()))
        result = (await self._runtime.call(self._deadline, request, "result", at.key)).result
        guard = pb.Guard(bucket=at.bucket, key=at.key, revision=result.revision, until_ms=result.number)
        self._collection_guards.append(guard)
        # A missing key is not read: it could be created and deleted again, which its guard would not notice.
        return await at.send(words, pb.Request(), self._deadline, writes=False) if result.ok else pb.Value()

    def _place(self, key: Data, bucket: str | None) -> tuple[str, bytes]:
        if self._is_over:
            raise error_of("INVALID", "the transaction is over: use it only inside its callback")
        return bucket or self._bucket, to_bytes(key)

    def _guards(self) -> pb.Transaction:
        return pb.Transaction(
            guards=[
                pb.Guard(bucket=bucket, key=key, revision=result.revision if result.ok else 0)
                for (bucket, key), result in self._reads.items()
            ]
            + self._collection_guards
        )

    async def _commit(self, lock: AsyncLock | None) -> bool:
        transaction = self._guards()
        transaction.success.extend(self._writes.values())
        transaction.success.extend(edit for edits in self._edits.values() for edit in edits)
        if lock is None:
            return (await commit(self._runtime, transaction, self._deadline)).succeeded
        _require(lock)
        guard = lock._guard()
        transaction.guards.append(guard)
        transaction.failure.add(bucket=guard.bucket, key=guard.key, get=pb.Get())
        result = await commit(self._runtime, transaction, self._deadline)
        if not result.succeeded and result.results[0].value != guard.value:
            lock._end()
            _require(lock)
        return result.succeeded

    async def _read_a_mix(self) -> bool:
        """Whether the reads may be from different moments, which would explain a failed callback."""
        if len(self._reads) + len(self._collection_guards) < 2:
            return False
        try:
            return not (await commit(self._runtime, self._guards(), self._deadline)).succeeded
        except Error:
            return False


async def commit(runtime: Runtime, transaction: pb.Transaction, deadline: float) -> pb.TransactionResult:
    first = transaction.guards or transaction.success
    request = pb.Request(transaction=transaction)
    key = first[0].key if first else None
    return (await runtime.call(deadline, request, "transaction", key, writes=True)).transaction


async def transact[T](
    runtime: Runtime,
    bucket: str,
    callback: Callable[[AsyncTransaction], Awaitable[T]],
    lock: AsyncLock | None,
    deadline: float,
) -> T:
    for conflicts in count(1):
        if lock is not None:
            _require(lock)
        transaction = AsyncTransaction(runtime, bucket, deadline)
        try:
            try:
                value = await callback(transaction)
            finally:
                transaction._is_over = True
        except Exception:
            if not await transaction._read_a_mix():
                raise
        else:
            if await transaction._commit(lock):
                return value
        pause = backoff(conflicts, 0.002, 0.2)
        if monotonic() + pause >= deadline:
            break
        await runtime.host().sleep(pause)
    raise error_of("TIMEOUT", f"the transaction conflicted with other writes {conflicts} times")


def _require(lock: AsyncLock) -> None:
    if not lock.held:
        raise error_of("LOCK_LOST", f"the lock {lock._name!r} is no longer held")
