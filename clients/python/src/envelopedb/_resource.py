"""What lets a client, lock, feed or scan be used with `async with`."""

from collections.abc import Coroutine, Generator
from typing import Any, Self


class Resource:
    async def close(self) -> None:
        raise NotImplementedError

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Opening[R: Resource](Coroutine[Any, Any, R]):
    """A coroutine that opens a resource. Await it, or use it in `async with` to close the resource too."""

    def __init__(self, coroutine: Coroutine[Any, Any, R]) -> None:
        self._coroutine = coroutine

    def __await__(self) -> Generator[Any, None, R]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    async def __aenter__(self) -> R:
        self._resource = await self._coroutine
        return self._resource

    async def __aexit__(self, *_: object) -> None:
        await self._resource.close()
