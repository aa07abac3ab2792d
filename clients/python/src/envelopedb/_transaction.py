"""Optimistic transactions: read and remember revisions, buffer the writes, and commit if nothing changed."""

from collections.abc import Awaitable, Callable
from itertools import count
from time import monotonic
from typing import TypeVar

from ._errors import Error, error_of
from ._lock import AsyncLock, get_request
from ._pool import backoff
from ._runtime import Runtime
from ._values import Data, Delete, Duration, Put, encode_write, to_bytes
from .v1 import envelopedb_pb2 as pb

T = TypeVar("T")


class AsyncTransaction:
    """One run of a transaction's callback. Reads see its earlier reads and writes."""

    def __init__(self, runtime: Runtime, bucket: str, deadline: float) -> None:
        self._runtime = runtime
        self._bucket = bucket
        self._deadline = deadline
        self._reads: dict[tuple[str, bytes], pb.Result] = {}
        self._writes: dict[tuple[str, bytes], pb.Operation] = {}
        self._is_over = False

    async def get(self, key: Data, *, bucket: str | None = None) -> bytes | None:
        """Reads a key. The transaction commits only if the key is still the same then."""
        place = self._place(key, bucket)
        if write := self._writes.get(place):
            return write.put.value if write.HasField("put") else None
        if place not in self._reads:
            response = await self._runtime.call(self._deadline, get_request(*place), "result", place[1])
            self._reads.setdefault(place, response.result)
        result = self._reads[place]
        return result.value if result.ok else None

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None, bucket: str | None = None) -> None:
        """Buffers a write."""
        self._writes[self._place(key, bucket)] = encode_write(Put(key, value, ttl, bucket), self._bucket)

    def delete(self, key: Data, *, bucket: str | None = None) -> None:
        """Buffers a deletion."""
        self._writes[self._place(key, bucket)] = encode_write(Delete(key, bucket), self._bucket)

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
        )

    async def _commit(self, lock: AsyncLock | None) -> bool:
        transaction = self._guards()
        transaction.success.extend(self._writes.values())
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
        if len(self._reads) < 2:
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


async def transact(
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
