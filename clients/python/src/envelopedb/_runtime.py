"""Brings callers to the engine, from tasks or from threads, and gives a forked child its own engine.

The API is written once, as coroutines that wait only through this module. With asyncio the engine runs on
the caller's loop, and a wait suspends the task. For the sync client it runs in a daemon thread, and a wait
blocks the calling thread, so the coroutine never suspends and needs no loop (see _sync.py).

A calling thread holds no lock and changes no state of the engine. That is why KeyboardInterrupt can
strike anywhere.
"""

import asyncio
import concurrent.futures
import os
import selectors
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._engine import Call, Engine, Wait
from ._errors import error_of
from ._pool import Settings
from .v1 import envelopedb_pb2 as pb


class Host:
    """An engine on the running event loop."""

    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        self.engine = Engine(settings, loop)
        self.is_inherited = False  # This is a child process, and the engine is its parent's.

    def soon(self, action: Callable[..., object], *arguments: object) -> None:
        """Runs an action in the engine's thread, unless the loop is gone."""
        if not self.is_inherited:
            with suppress(RuntimeError):
                self.engine.loop.call_soon_threadsafe(action, *arguments)

    async def wait(self, wait: Wait) -> None:
        loop = self._own_loop()
        wait.future = loop.create_future()
        try:
            self.engine.begin(wait)
            await wait.future
        except BaseException:
            if not (self.is_inherited or loop.is_closed()):
                wait.finish()
            raise
        if wait.error is not None:
            raise wait.error

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def close(self) -> None:
        self._own_loop()
        await asyncio.shield(self.engine.close())

    def shut_down(self) -> None:
        """Closes without waiting."""
        self.soon(self.engine.close)

    def disown(self) -> None:
        """Drops the child's copies of the sockets, which would keep the parent's connections open."""
        self.is_inherited = True
        with open(os.devnull, "rb") as nothing:
            for connection in self.engine.pool.connections:
                # The descriptor stays valid, because an object still owns its number.
                with suppress(AttributeError, OSError):
                    if connection.transport is not None:
                        descriptor = connection.transport.get_extra_info("socket").fileno()
                        os.dup2(nothing.fileno(), descriptor, inheritable=False)

    def _own_loop(self) -> asyncio.AbstractEventLoop:
        if asyncio.get_running_loop() is not self.engine.loop:
            raise RuntimeError("an AsyncClient works only on the event loop that connected it")
        return self.engine.loop


class _PrivateLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        # A forked child would share an epoll instance with its parent. poll has no state in the kernel.
        super().__init__(getattr(selectors, "PollSelector", selectors.SelectSelector)())

    def run_in_executor(self, executor: Any, func: Any, *args: object) -> asyncio.Future[Any]:
        """Resolves a name. The usual executor delays the exit, and refuses once the main thread has ended."""
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()

        def run() -> None:
            try:
                future.set_result(func(*args))
            except Exception as error:
                future.set_exception(error)

        threading.Thread(target=run, name="envelopedb-resolver", daemon=True).start()
        return asyncio.wrap_future(future, loop=self)


class ThreadHost(Host):
    """An engine in a thread of its own."""

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings, _PrivateLoop())
        self._inbox: deque[Wait] = deque()
        self._drain_is_due = False
        self._thread = threading.Thread(target=self._run, name="envelopedb", daemon=True)
        self._thread.start()
        self._thread_id = self._thread.ident

    async def wait(self, wait: Wait) -> None:
        if threading.get_ident() == self._thread_id and not self.engine.is_closed:
            return await super().wait(wait)
        if sys.is_finalizing():
            raise error_of("CLOSED", "the interpreter is shutting down")
        wait.gate = gate = threading.Lock()
        gate.acquire()
        try:
            self._inbox.append(wait)
            if self.engine.is_closed:
                self._begin_all()
            elif not self._drain_is_due:
                self._drain_is_due = True
                self.soon(self._drain)
            gate.acquire()
        except BaseException:
            self.soon(wait.finish)
            self.soon(self._drain)  # The interrupt may have come just after the flag was set.
            raise
        if wait.error is not None:
            raise wait.error
        return None

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def close(self) -> None:
        self.shut_down()
        if threading.current_thread() is not self._thread and not sys.is_finalizing():
            self._thread.join()

    def shut_down(self) -> None:
        self.soon(self._stop)

    def _run(self) -> None:
        self.engine.loop.run_forever()
        self.engine.loop.close()

    def _stop(self) -> None:
        self.engine.close().add_done_callback(lambda _: self.engine.loop.stop())
        self._begin_all()

    def _drain(self) -> None:
        self._drain_is_due = False
        self._begin_all()

    def _begin_all(self) -> None:
        while self._inbox:
            try:
                wait = self._inbox.popleft()
            except IndexError:  # After closing, several threads empty the inbox.
                return
            self.engine.begin(wait)


class Runtime:
    """What all objects of one client share. The engine does not refer to it, so dropping them closes it."""

    def __init__(self, settings: Settings, start: Callable[[Settings], Host]) -> None:
        self.timeout = settings.timeout
        self._settings = settings
        self._start = start
        self._host: Host | None = None
        self._is_closed = False
        self._starting = threading.Lock()
        _runtimes.add(self)

    def host(self) -> Host:
        if self._host is None:
            with self._starting:
                if self._is_closed:
                    raise error_of("CLOSED", "the client is closed")
                self._host = self._host or self._start(self._settings)
        return self._host

    def deadline(self, timeout: float | None) -> float:
        return deadline_after(self.timeout if timeout is None else timeout)

    async def call(
        self, deadline: float, request: pb.Request, answer: str, key: bytes | None, *, writes: bool = False
    ) -> pb.Response:
        host = self._host or self.host()
        call = Call(host.engine, deadline, request, answer, key, writes=writes)
        await host.wait(call)
        return call.response

    async def close(self) -> None:
        with self._starting:
            self._is_closed = True
        if self._host is not None:
            await self._host.close()

    def on_fork(self) -> None:
        self._starting = threading.Lock()
        host, self._host = self._host, None
        if host is not None:
            _inherited.append(host)
            host.disown()

    def __del__(self) -> None:
        if self._host is not None and not self._host.engine.is_closed:
            self._host.shut_down()


def deadline_after(timeout: float) -> float:
    if not timeout >= 0:
        raise error_of("INVALID", f"a timeout must be 0 or more seconds, got {timeout}")
    return time.monotonic() + timeout


_runtimes: weakref.WeakSet[Runtime] = weakref.WeakSet()
_inherited: list[Host] = []  # Kept for ever, so that the child runs none of their finalizers.


def _on_fork() -> None:
    for runtime in list(_runtimes):
        runtime.on_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_on_fork)
