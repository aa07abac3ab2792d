"""Makes blocking methods of the asyncio classes' methods (see _runtime.py)."""

import functools
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, cast


def _run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    # Only a finalizer that the garbage collector runs in the engine's thread gets here.
    coroutine.close()
    raise RuntimeError("a Client cannot be called from its own background thread")


class _Facade[A]:
    def __init__(self, inner: A) -> None:
        self._inner = inner


def _blocking[A, **P, T](
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[_Facade[A], P], T]:
    @functools.wraps(method)
    def call(self: _Facade[A], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return _run(method(self._inner, *args, **kwargs))

    return call


def _wrapping[A, **P, S, T](
    method: Callable[Concatenate[A, P], S], wrap: Callable[[S], T]
) -> Callable[Concatenate[_Facade[A], P], T]:
    @functools.wraps(method)
    def call(self: _Facade[A], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return wrap(method(self._inner, *args, **kwargs))

    return call
