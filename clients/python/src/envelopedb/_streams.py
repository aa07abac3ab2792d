"""Scans, feeds and subscriptions.

A stream is a call that the engine keeps alive. Each response moves its request forward, so a retry goes
on after the last one received. A cursor is the caller's end: it takes the responses and gives credit.
"""

from collections import deque
from collections.abc import Callable
from math import inf
from typing import Literal

from ._connection import Connection
from ._engine import Call, Engine, Until, Wait, wake
from ._errors import TimedOutError, decode_error, error_of
from ._resource import Resource
from ._runtime import Host, Runtime, deadline_after
from ._values import Change, Message
from .v1 import envelopedb_pb2 as pb

_CHANGE_TYPES: dict[int, Literal["put", "delete", "drop"]] = {
    pb.CHANGE_TYPE_PUT: "put",
    pb.CHANGE_TYPE_DELETE: "delete",
    pb.CHANGE_TYPE_DROP: "drop",
}


class _Stream(Call):
    def __init__(self, engine: Engine, request: pb.Request, answer: str) -> None:
        super().__init__(engine, inf, request, answer)
        self.responses: deque[tuple[pb.Response, Connection]] = deque()
        self.readers: set[Wait] = set()

    def has_news(self) -> bool:
        return bool(self.responses) or self.is_done

    def on_answer(self, response: pb.Response) -> None:
        assert self.connection is not None, "only an attempt in flight gets an answer"
        self.responses.append((response, self.connection))
        self._failures = 0
        wake(self.readers)

    def on_end(self) -> None:
        super().on_end()
        wake(self.readers)


class _ScanStream(_Stream):
    def on_answer(self, response: pb.Response) -> None:
        super().on_answer(response)
        scan, page = self.request.scan, response.page
        if not page.HasField("next"):
            self.end_attempt()
            self.finish()
        elif 0 < scan.limit <= len(page.entries):
            self.finish()
        else:
            scan.limit = max(0, scan.limit - len(page.entries))
            setattr(scan, "end" if scan.reverse else "start", page.next)


class _FeedStream(_Stream):
    _tried: frozenset[int] = frozenset()  # The nodes that cannot serve the present position.

    def on_answer(self, response: pb.Response) -> None:
        super().on_answer(response)
        if self.request.feed.position != response.changes.position:
            self.request.feed.position = response.changes.position
            self._tried = frozenset()

    def on_error(self, error: pb.Error) -> None:
        if error.code == pb.ERROR_CODE_FEED_EXPIRED:
            self._tried |= {self._failed_node}
            self.engine.spawn(lambda: self._try_another_node(error))
        else:
            super().on_error(error)

    async def _try_another_node(self, error: pb.Error) -> None:
        for node in self.engine.pool.nodes.keys() - self._tried:
            connection = await self.engine.pool.reach(node)
            if self.is_done:
                return
            if connection is not None:
                self.send(connection)
                return
            self._tried |= {node}
        self.finish(decode_error(error))


class _Cursor[T](Resource):
    def __init__(self, runtime: Runtime, host: Host, stream: _Stream) -> None:
        self._runtime = runtime  # Keeps the client open.
        self._host = host
        self._stream = stream
        self._items: deque[T] = deque()
        self._is_closed = False
        self._has_started = False
        host.soon(host.engine.begin, stream)

    async def close(self) -> None:
        """Stops the stream, and ends any loop over it."""
        self._is_closed = True
        self._host.soon(self._stream.finish)

    def __del__(self) -> None:
        if not self._stream.is_done:
            self._host.soon(self._stream.finish)

    def _unpack(self, response: pb.Response) -> None:
        raise NotImplementedError

    async def _advance(self, deadline: float) -> bool:
        """Unpacks a response, or waits for one. Returns False at the end."""
        stream, host = self._stream, self._host
        if host.is_inherited:
            raise error_of("CLOSED", "a stream does not pass to a child process")
        was_done = stream.is_done  # Read first: no response arrives after the end.
        if self._is_closed:
            return False
        if stream.responses:
            response, connection = stream.responses.popleft()
            self._unpack(response)
            self._has_started = True
            host.soon(connection.credit, response.id)
        elif not was_done:
            try:
                await host.wait(Until(host.engine, deadline, stream.has_news, stream.readers))
            except TimedOutError:
                raise error_of("TIMEOUT", stream.timeout_message()) from None
        elif stream.error is not None:
            raise stream.error
        else:
            return False
        return True


class AsyncScan[T](_Cursor[T]):
    """Iterates over a range of keys. Closing it, or dropping it, stops the node's work."""

    def __init__(
        self, runtime: Runtime, request: pb.Request, timeout: float | None, convert: Callable[[pb.Entry], T]
    ) -> None:
        host = runtime.host()
        super().__init__(runtime, host, _ScanStream(host.engine, request, "page"))
        self._timeout = timeout
        self._convert = convert

    def __aiter__(self) -> AsyncScan[T]:
        return self

    async def __anext__(self) -> T:
        while self._is_closed or not self._items:
            if not await self._advance(self._runtime.deadline(self._timeout)):
                raise StopAsyncIteration
        return self._items.popleft()

    def _unpack(self, response: pb.Response) -> None:
        self._items.extend(map(self._convert, response.page.entries))


class AsyncFeed(_Cursor[Change]):
    """Iterates over changes until it is closed. It goes on by itself after a node has failed."""

    def __init__(self, runtime: Runtime, request: pb.Request) -> None:
        self._received = request.feed.position  # The position after the unpacked changes.
        self._consumed = self._received
        host = runtime.host()
        super().__init__(runtime, host, _FeedStream(host.engine, request, "changes"))

    @property
    def position(self) -> str:
        """A new feed from here misses no change that this one has not returned yet."""
        return self._consumed

    async def next(self, timeout: float | None = None) -> Change:
        """Waits for a change, by default without limit. The feed stays usable after a timeout."""
        change = await self._next(inf if timeout is None else deadline_after(timeout))
        if change is None:
            raise error_of("CLOSED", "the feed is closed")
        return change

    def __aiter__(self) -> AsyncFeed:
        return self

    async def __anext__(self) -> Change:
        change = await self._next(inf)
        if change is None:
            raise StopAsyncIteration
        return change

    async def _next(self, deadline: float) -> Change | None:
        while self._is_closed or not self._items:
            if not await self._advance(deadline):
                return None
        change = self._items.popleft()
        self._consumed = change.position if self._items else self._received
        return change

    def _unpack(self, response: pb.Response) -> None:
        changes = [change for change in response.changes.changes if change.type in _CHANGE_TYPES]
        before, self._received = self._received, response.changes.position
        for count, change in enumerate(changes, 1):
            kind = _CHANGE_TYPES[change.type]
            value = change.value if kind == "put" and not change.collection else None
            position = self._received if count == len(changes) else before
            self._items.append(
                Change(kind, change.key, value, change.revision, position, change.collection or None)
            )
        if not self._items:
            self._consumed = self._received


class AsyncSubscription(_Cursor[Message]):
    """Iterates over messages until it is closed. After a node has failed, it goes on and reports a gap."""

    def __init__(self, runtime: Runtime, request: pb.Request) -> None:
        host = runtime.host()
        super().__init__(runtime, host, _Stream(host.engine, request, "messages"))

    async def next(self, timeout: float | None = None) -> Message:
        """Waits for a message, by default without limit. The subscription stays usable after a timeout."""
        if not await self._fill(inf if timeout is None else deadline_after(timeout)):
            raise error_of("CLOSED", "the subscription is closed")
        return self._items.popleft()

    def __aiter__(self) -> AsyncSubscription:
        return self

    async def __anext__(self) -> Message:
        if not await self._fill(inf):
            raise StopAsyncIteration
        return self._items.popleft()

    async def _fill(self, deadline: float) -> bool:
        while self._is_closed or not self._items:
            if not await self._advance(deadline):
                return False
        return True

    def _unpack(self, response: pb.Response) -> None:
        messages = response.messages.messages
        self._items.extend(Message("message", one.channel, one.payload) for one in messages)
        # Only the first response of an attempt is empty.
        if not messages and self._has_started:
            self._items.append(Message("gap"))


async def open_stream[C: (AsyncFeed, AsyncSubscription)](
    kind: type[C], runtime: Runtime, request: pb.Request, timeout: float | None
) -> C:
    """Returns once the stream runs, so that it reports all that happens later."""
    deadline = runtime.deadline(timeout)
    cursor = kind(runtime, request)
    try:
        while not cursor._has_started:
            await cursor._advance(deadline)
    except BaseException:
        await cursor.close()
        raise
    return cursor
