"""Takes calls to their end: deadlines, retries, and the session and lanes that make writes exactly once.

The engine belongs to one event loop and works by callbacks, so a call costs no task and no timer of its
own. Only that loop's thread touches it. _runtime.py brings callers to it.
"""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from math import inf
from time import monotonic
from typing import Any

from ._connection import Connection
from ._errors import Error, decode_error, error_of
from ._pool import Pool, Settings, backoff
from .v1 import envelopedb_pb2 as pb

CLOSE_SECONDS = 1.0
_SWEEP_GAP_SECONDS = 0.01
_TIMEOUT_SECONDS_MAX = 4_000_000  # Its milliseconds fit 32 bits.


class Engine:
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        self.settings = settings
        self.loop = loop
        self.pool = Pool(settings, self._on_dialled)
        self.is_closed = False
        self.waits: set[Wait] = set()
        self.parked: dict[Call, None] = {}  # Calls that wait for a connection, oldest first.
        self.session = 0
        self.sessionless: dict[Call, None] = {}  # Calls that wait for OpenSession.
        self.is_opening_session = False
        self.free_lanes: list[int] = []
        self.lanes = 0
        self.last_number = 0
        self._tasks: set[asyncio.Task[None]] = set()
        self._closing: asyncio.Task[None] | None = None
        self._sweeper: asyncio.TimerHandle | None = None
        self._sweep_at = inf

    def begin(self, wait: Wait) -> None:
        """Once the engine is closed, this touches only `wait`, and any thread may call it."""
        if self.is_closed:
            wait.fail("CLOSED", "the client is closed")
        elif not wait.is_done:
            self.waits.add(wait)
            if wait.deadline < self._sweep_at:
                self._sweep_later(wait.deadline)
            wait.on_begin()

    def spawn(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Runs a task until it ends or the client closes."""
        if not self.is_closed:
            task = self.loop.create_task(work())
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def close(self) -> asyncio.Task[None]:
        if self._closing is None:
            self.is_closed = True
            for wait in list(self.waits):
                wait.fail("CLOSED", "the client is closed")
            if self._sweeper is not None:
                self._sweeper.cancel()
            for task in self._tasks:
                task.cancel()
            self._closing = self.loop.create_task(self._close())
        return self._closing

    async def _close(self) -> None:
        try:
            await asyncio.gather(*self._tasks, return_exceptions=True)
            if self.session:
                request = pb.Request(close_session=pb.CloseSession(session=self.session))
                call = Call(self, monotonic() + CLOSE_SECONDS, request, "result")
                call.future = self.loop.create_future()
                call.on_begin()
                await asyncio.wait([call.future], timeout=CLOSE_SECONDS)
                call.finish()
        finally:
            await self.pool.close()

    def _sweep_later(self, at: float) -> None:
        if self._sweeper is not None:
            self._sweeper.cancel()
        self._sweep_at = at
        self._sweeper = self.loop.call_later(at - monotonic(), self._sweep)

    def _sweep(self) -> None:
        """Fails the overdue waits. While calls end in time, this runs about once per timeout."""
        now = monotonic()
        self._sweep_at = inf
        for wait in [wait for wait in self.waits if wait.deadline <= now]:
            wait.time_out()
        earliest = min((wait.deadline for wait in self.waits), default=inf)
        if earliest < inf:
            self._sweep_later(max(earliest, now + _SWEEP_GAP_SECONDS))

    def _on_dialled(self, verdict: Error | None) -> None:
        if verdict is not None:
            for call in list(self.parked):
                call.fail(verdict.code, verdict.message)
        elif self.pool.open:
            calls, self.parked = self.parked, {}
            for call in calls:
                call.send()
        elif self.parked:
            self.pool.dial_all()


class Wait:
    """Something that a caller waits for. Fields have their defaults in the class, to make creation cheap."""

    is_done = False
    error: Error | None = None
    future: asyncio.Future[None] | None = None  # Wakes a task.
    gate: threading.Lock | None = None  # Wakes a thread.

    def __init__(self, engine: Engine, deadline: float) -> None:
        self.engine = engine
        self.deadline = deadline

    def on_begin(self) -> None:
        """Starts the work."""

    def on_end(self) -> None:
        """Gives back what the work holds, however it ended, and even if it never began."""

    def finish(self, error: Error | None = None) -> None:
        if self.is_done:
            return
        self.error = error
        self.is_done = True
        self.engine.waits.discard(self)
        self.on_end()
        if self.gate is not None:
            self.gate.release()
        elif self.future is not None and not self.future.done():
            self.future.set_result(None)

    def fail(self, code: str, message: str) -> None:
        self.finish(error_of(code, message))

    def time_out(self) -> None:
        self.fail("TIMEOUT", "the time is up")


class Call(Wait):
    """A request, with all its attempts."""

    response: pb.Response
    connection: Connection | None = None  # Set while an attempt is unanswered.
    _id = 0
    _lane = -1
    _session = 0
    _is_repeated = False  # An earlier attempt may have taken effect.
    _failures = 0
    _failed_node = -1
    _sent_at: float | None = None  # The time of the last attempt.
    _last_failure = ""
    _pause: asyncio.TimerHandle | None = None

    def __init__(
        self,
        engine: Engine,
        deadline: float,
        request: pb.Request,
        answer: str,
        key: bytes | None = None,
        *,
        writes: bool = False,
    ) -> None:
        """`answer` names the body that the response must have, and `key` routes the request."""
        self.engine = engine
        self.deadline = deadline
        self.request = request
        self._answer = answer
        self._key = key
        self._writes = writes

    def on_begin(self) -> None:
        if self._writes:
            engine = self.engine
            if engine.free_lanes:
                self._lane = engine.free_lanes.pop()
            else:
                self._lane = engine.lanes
                engine.lanes += 1
            engine.last_number += 1
        self._number = self.engine.last_number
        self.send()

    def send(self, connection: Connection | None = None) -> None:
        engine, request = self.engine, self.request
        now = monotonic()
        remaining = self.deadline - now
        if remaining <= 0:
            return self.time_out()
        connection = connection or engine.pool.pick(self._key, self._failed_node)
        if connection is None:
            engine.parked[self] = None
            return None
        # A repeated blocking command gets only the rest of its wait.
        if self._sent_at is not None and request.command.wait_ms:
            request.command.wait_ms = max(1, request.command.wait_ms - int((now - self._sent_at) * 1000))
        self._sent_at = now
        if remaining < _TIMEOUT_SECONDS_MAX:
            request.timeout_ms = int(remaining * 1000) + 1
        if self._writes:
            if not self._is_repeated:
                self._session = engine.session
            once = request.once
            once.session = self._session
            once.lane = self._lane
            once.number = self._number
            once.repeated = self._is_repeated
        try:
            self._id = connection.send(request, self)
        except Error as error:
            return self.fail(error.code, error.message)
        self.connection = connection
        return None

    def on_response(self, response: pb.Response) -> None:
        kind = response.WhichOneof("body")
        if kind == self._answer:
            self.on_answer(response)
        elif kind == "error":
            self.end_attempt()
            self.on_error(response.error)
        else:
            self.fail("PROTOCOL", f"the node answered with {kind} instead of {self._answer}")

    def on_answer(self, response: pb.Response) -> None:
        self.end_attempt()
        self.response = response
        self.finish()

    def on_error(self, error: pb.Error) -> None:
        if error.code == pb.ERROR_CODE_NO_SESSION and self._writes and not error.may_have_applied:
            self._on_no_session()
        elif error.retryable and error.code != pb.ERROR_CODE_NO_SESSION:
            self._is_repeated |= error.may_have_applied
            self._retry(decode_error(error))
        else:
            self.finish(decode_error(error))

    def on_lost(self, reason: Error) -> None:
        self.end_attempt()
        self._is_repeated = True
        self._retry(reason)

    def end_attempt(self) -> None:
        connection, self.connection = self.connection, None
        assert connection is not None, "only an attempt in flight gets an answer"
        self._failed_node = connection.node
        if connection.failure is None:
            connection.forget(self._id)

    def on_end(self) -> None:
        if self._lane >= 0:
            self.engine.free_lanes.append(self._lane)
        if self.connection is not None:
            self.connection.cancel(self._id)
        if self._pause is not None:
            self._pause.cancel()
        self.engine.parked.pop(self, None)
        self.engine.sessionless.pop(self, None)

    def fail(self, code: str, message: str) -> None:
        is_unsure = self._writes and (self._is_repeated or self.connection is not None)
        self.finish(error_of(code, message, may_have_applied=is_unsure))

    def time_out(self) -> None:
        self.fail("TIMEOUT", self.timeout_message())

    def timeout_message(self) -> str:
        failure = (self in self.engine.parked and self.engine.pool.last_failure) or self._last_failure
        return f"no answer in time; the last failure was {failure}" if failure else "no answer in time"

    def _retry(self, reason: Error) -> None:
        self._failures += 1
        self._last_failure = f"{reason.code}: {reason.message}"
        self.engine.pool.dial_all()
        self._pause = self.engine.loop.call_later(backoff(self._failures, 0.005, 0.2), self.send)

    def _on_no_session(self) -> None:
        engine = self.engine
        self._is_repeated = False
        self._failed_node = -1
        if engine.session != self._session and not engine.is_opening_session:
            self.send()
            return
        engine.sessionless[self] = None
        if not engine.is_opening_session:
            engine.is_opening_session = True
            request = pb.Request(open_session=pb.OpenSession(idle_ms=engine.settings.session_idle_ms))
            deadline = max(self.deadline, monotonic() + engine.settings.timeout)
            engine.begin(_OpenSession(engine, deadline, request, "result"))


class _OpenSession(Call):
    """Replaces the session, for all the calls that found it missing."""

    def on_end(self) -> None:
        super().on_end()
        engine, error = self.engine, self.error
        engine.is_opening_session = False
        calls, engine.sessionless = engine.sessionless, {}
        if error is None:
            engine.session = self.response.result.number
        for call in calls:
            if error is None or error.code == "TIMEOUT":
                call.send()
            else:
                call.fail(error.code, error.message)


class Until(Wait):
    """Waits for a condition. Whoever makes it true finishes the waits in `waiters`."""

    def __init__(
        self, engine: Engine, deadline: float, condition: Callable[[], bool], waiters: set[Wait]
    ) -> None:
        super().__init__(engine, deadline)
        self._condition = condition
        self._waiters = waiters

    def on_begin(self) -> None:
        self._waiters.add(self)
        if self._condition():
            self.finish()

    def on_end(self) -> None:
        self._waiters.discard(self)


def wake(waiters: set[Wait]) -> None:
    for waiter in list(waiters):
        waiter.finish()
