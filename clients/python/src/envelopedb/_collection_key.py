"""Builds and sends the commands of the generated collections (see clients/collections)."""

import math
import operator
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from time import monotonic

from ._errors import error_of
from ._runtime import Runtime
from ._values import Consistency, Data, Duration, read_request, to_bytes, to_ms
from .v1 import envelopedb_pb2 as pb

# A long wait is made of calls this long. They keep the session open, and a repeat prolongs only one.
ROUND_SECONDS = 5


def _seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


class Words:
    """Builds a command."""

    def __init__(self, key: bytes) -> None:
        self._key = key
        self.list: list[bytes] = []

    def value(self, value: Data) -> Words:
        self.list.append(to_bytes(value))
        return self

    def values(self, values: Iterable[Data]) -> Words:
        self.list.extend(map(to_bytes, values))
        return self

    field = member = text = value
    fields = members = texts = values

    def key(self) -> Words:
        return self.value(self._key)

    def integer(self, integer: int) -> Words:
        return self.value(str(int(operator.index(integer))))

    def real(self, real: float) -> Words:
        return self.value(repr(float(real)))

    def duration(self, duration: Duration) -> Words:
        return self.integer(to_ms("a duration", duration) if duration else 0)

    def pairs[D: Data](self, pairs: Mapping[D, Data]) -> Words:
        return self.values(part for pair in pairs.items() for part in pair)

    def scores[D: Data](self, scores: Mapping[D, float]) -> Words:
        for member, score in scores.items():
            self.real(score).value(member)
        return self


@dataclass(frozen=True)
class CollectionKey:
    runtime: Runtime
    bucket: str
    key: bytes

    def words(self) -> Words:
        return Words(self.key)

    async def read(self, words: Words, consistency: Consistency, timeout: float | None) -> pb.Value:
        return await self.send(words, read_request(consistency), self.runtime.deadline(timeout), writes=False)

    async def write(self, words: Words, timeout: float | None) -> pb.Value:
        return await self.send(words, pb.Request(), self.runtime.deadline(timeout), writes=True)

    async def wait(self, words: Words, wait: Duration, timeout: float | None) -> pb.Value:
        """The timeout is the time that a round may take beyond its wait."""
        if not _seconds(wait) >= 0:
            raise error_of("INVALID", f"a wait must be 0 or more seconds, got {wait}")
        end = monotonic() + _seconds(wait)
        while True:
            seconds = max(0.001, min(ROUND_SECONDS, end - monotonic()))
            request = pb.Request(command=pb.Command(wait_ms=math.ceil(seconds * 1000)))
            reply = await self.send(words, request, self.runtime.deadline(timeout) + seconds, writes=True)
            if reply.WhichOneof("kind") is not None or monotonic() >= end:
                return reply

    async def send(self, words: Words, request: pb.Request, deadline: float, *, writes: bool) -> pb.Value:
        request.command.bucket = self.bucket
        request.command.words.extend(words.list)
        return (await self.runtime.call(deadline, request, "reply", self.key, writes=writes)).reply


@dataclass(frozen=True)
class KeyInTransaction:
    words: Callable[[], Words]
    read: Callable[[Words], Awaitable[pb.Value]]
    write: Callable[[Words], None]
