"""Locks with fencing tokens, and elections on top of them. docs/protocol.md gives their records."""

import asyncio
import secrets
from contextlib import suppress
from math import inf
from time import monotonic

from ._engine import Call, Until, Wait, wake
from ._errors import Error, TimedOutError, error_of
from ._resource import Resource
from ._runtime import Host, Runtime, deadline_after
from .v1 import envelopedb_pb2 as pb

_PREFIX_BYTES = 33  # 32 random hexadecimal digits and a space precede the label.
_AWAIT_SECONDS = 10  # A node answers AwaitChange after this long at the latest.
_NO_REVISION = 2**64 - 1  # No key has it, so a node that keeps no queue answers a wait for it at once.


class AsyncLock(Resource):
    """A lock that was acquired. It is renewed in the background until it is released or lost."""

    token: int
    """The fencing token. Every later holder has a higher one."""

    def __init__(self, runtime: Runtime, bucket: str, name: bytes, label: bytes, ttl_ms: int) -> None:
        self._runtime = runtime
        self._host = runtime.host()
        self._bucket = bucket
        self._name = name
        self._value = secrets.token_hex(16).encode() + b" " + label
        self._ttl_ms = ttl_ms
        self._ttl = ttl_ms / 1000
        self._renewed_at = -inf  # When the last successful Put began.
        self._has_ended = False
        self._is_released = False
        self._ticket = b""  # The place in the lock's queue, from a refused Put.
        self._waiters: set[Wait] = set()

    @property
    def held(self) -> bool:
        """Whether the lock is still held. It sends no request, and once false it stays false."""
        if self._host.is_inherited or self._host.engine.is_closed or monotonic() >= self._valid_until():
            self._has_ended = True
        return not self._has_ended

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released, by default without limit. False if the time ran out."""
        await self._wait_for_end(inf if timeout is None else deadline_after(timeout))
        return not self.held

    async def release(self, *, timeout: float | None = None) -> None:
        """Lets the next holder in; for a leader, resigns. It does nothing in a forked child."""
        deadline = self._runtime.deadline(timeout)
        self._end()
        if not (self._is_released or self._host.is_inherited):
            await self._host.wait(self._release_call(deadline))
            self._is_released = True

    async def close(self) -> None:
        """Releases the lock if the cluster answers before it expires anyway. `with` calls this."""
        with suppress(Error):
            await self.release(timeout=min(self._ttl, self._runtime.timeout))

    def _guard(self) -> pb.Guard:
        return pb.Guard(bucket=self._bucket, key=self._name, value=self._value)

    def _valid_until(self) -> float:
        return self._renewed_at + 0.9 * self._ttl

    def _end(self) -> None:
        self._has_ended = True
        self._host.soon(wake, self._waiters)

    async def _wait_for_end(self, deadline: float) -> None:
        if self.held:
            with suppress(Error):  # The time is up, or the client is closed.
                await self._host.wait(
                    Until(self._host.engine, deadline, lambda: not self.held, self._waiters)
                )

    def _release_call(self, deadline: float) -> Call:
        delete = pb.Operation(bucket=self._bucket, key=self._name, delete=pb.Delete())
        request = pb.Request(transaction=pb.Transaction(guards=[self._guard()], success=[delete]))
        return Call(self._host.engine, deadline, request, "transaction", self._name, writes=True)

    async def _put(self, put: pb.Put, deadline: float) -> pb.Result:
        put.value, put.ttl_ms = self._value, self._ttl_ms
        request = pb.Request(operation=pb.Operation(bucket=self._bucket, key=self._name, put=put))
        return (await self._runtime.call(deadline, request, "result", self._name, writes=True)).result

    async def _acquire(self, deadline: float, ticket: bytes = b"") -> bool:
        is_ours = False
        try:
            began = monotonic()
            result = await self._put(pb.Put(if_exists=False, ticket=ticket), deadline)
            is_ours, self.token, self._ticket = result.ok, result.revision, result.value
            while is_ours and monotonic() - began > self._ttl / 3:
                began = monotonic()
                is_ours = (await self._put(pb.Put(if_value=self._value), deadline)).ok
            if is_ours:
                self._renewed_at = began
                self._host.soon(self._host.engine.spawn, self._keep)
        except BaseException as error:
            self._has_ended = True
            if is_ours or not isinstance(error, Error) or error.may_have_applied:
                self._host.soon(self._host.engine.begin, self._release_call(monotonic() + self._ttl))
            raise
        return is_ours

    async def _keep(self) -> None:
        """Runs on the engine's loop."""
        try:
            while True:
                await self._wait_for_end(self._renewed_at + self._ttl / 3)
                if not self.held:
                    return
                began = monotonic()
                try:
                    result = await self._put(pb.Put(if_value=self._value), self._valid_until())
                except Error:
                    await asyncio.sleep(min(0.1, self._valid_until() - monotonic()))
                    continue
                if not (result.ok and self.held):
                    return
                self._renewed_at = began
        finally:
            self._end()


async def try_lock(
    runtime: Runtime, bucket: str, name: bytes, label: bytes, ttl_ms: int, deadline: float
) -> AsyncLock | None:
    lock = AsyncLock(runtime, bucket, name, label, ttl_ms)
    return lock if await lock._acquire(deadline) else None


async def lock(
    runtime: Runtime, bucket: str, name: bytes, label: bytes, ttl_ms: int, timeout: float | None
) -> AsyncLock:
    """Each request has the client's timeout too, so a cluster that is down ends even an unlimited wait."""
    deadline = inf if timeout is None else deadline_after(timeout)

    def limit(extra: float = 0) -> float:
        return min(deadline, runtime.deadline(None) + extra)

    ticket = b""
    while not await (held := AsyncLock(runtime, bucket, name, label, ttl_ms))._acquire(limit(), ticket):
        ticket, result = held._ticket, pb.Result(ok=True, revision=_NO_REVISION)
        while result.ok:
            request = _await_request(bucket, name, result, ticket)
            try:
                result = (await runtime.call(limit(_AWAIT_SECONDS), request, "result", name)).result
            except TimedOutError as error:
                raise error_of("TIMEOUT", f"the lock {name!r} was not released: {error.message}") from None
    return held


def get_request(bucket: str, key: bytes) -> pb.Request:
    return pb.Request(operation=pb.Operation(bucket=bucket, key=key, get=pb.Get()))


def _await_request(bucket: str, key: bytes, seen: pb.Result, ticket: bytes = b"") -> pb.Request:
    revision = seen.revision if seen.ok else 0
    return pb.Request(await_change=pb.AwaitChange(bucket=bucket, key=key, revision=revision, ticket=ticket))


def label_of(result: pb.Result) -> bytes | None:
    return result.value[_PREFIX_BYTES:] if result.ok else None


class AsyncObserver(Resource):
    """Iterates over the leaders of an election: the present one, then each new one. None means no leader."""

    def __init__(self, runtime: Runtime, bucket: str, name: bytes, present: pb.Result) -> None:
        self._runtime = runtime
        self._bucket = bucket
        self._name = name
        self._seen = present
        self._reported: bytes | None = None
        self._calls: dict[Call, Host] = {}
        self._is_closed = False

    async def next(self, timeout: float | None = None) -> bytes | None:
        """Waits for the next leader, by default without limit. The observer stays usable after a timeout."""
        deadline = inf if timeout is None else deadline_after(timeout)
        while not self._is_closed and self._seen.value == self._reported:
            host = self._runtime.host()
            request = _await_request(self._bucket, self._name, self._seen)
            call = Call(host.engine, deadline, request, "result", self._name)
            self._calls[call] = host
            try:
                if not self._is_closed:
                    await host.wait(call)
                    self._seen = call.response.result
            finally:
                del self._calls[call]
        if self._is_closed:
            raise error_of("CLOSED", "the observer is closed")
        self._reported = self._seen.value
        return label_of(self._seen)

    async def close(self) -> None:
        """Ends any loop over the observer."""
        self._is_closed = True
        for call, host in self._calls.copy().items():
            host.soon(call.fail, "CLOSED", "the observer is closed")

    def __aiter__(self) -> AsyncObserver:
        return self

    async def __anext__(self) -> bytes | None:
        try:
            return await self.next()
        except Error:
            if self._is_closed:
                raise StopAsyncIteration from None
            raise


async def observe(runtime: Runtime, bucket: str, name: bytes, timeout: float | None) -> AsyncObserver:
    response = await runtime.call(runtime.deadline(timeout), get_request(bucket, name), "result", name)
    return AsyncObserver(runtime, bucket, name, response.result)
