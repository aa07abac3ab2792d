"""Decodes the replies of the generated collections. Null decodes as the answer for a missing key."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from .v1 import envelopedb_pb2 as pb

type Decode[T] = Callable[[pb.Value], T]


class Scored(NamedTuple):
    member: bytes
    score: float


class StreamEntry(NamedTuple):
    id: str
    fields: dict[bytes, bytes]


@dataclass(frozen=True)
class Page[T]:
    cursor: str
    """Where the next call continues."""
    items: T


def _items(reply: pb.Value) -> Sequence[pb.Value]:
    return reply.map.items if reply.HasField("map") else reply.list.items


def as_value(reply: pb.Value) -> bytes:
    return reply.data


as_field = as_member = as_value


def as_text(reply: pb.Value) -> str:
    return reply.text or reply.data.decode()


def as_integer(reply: pb.Value) -> int:
    return reply.integer


def as_real(reply: pb.Value) -> float:
    return reply.real


def as_flag(reply: pb.Value) -> bool:
    return reply.flag or reply.integer != 0


def as_pairs(reply: pb.Value) -> dict[bytes, bytes]:
    items = [item.data for item in _items(reply)]
    return dict(zip(items[::2], items[1::2], strict=False))


def as_scored(reply: pb.Value) -> Scored:
    # The reply of a pop that waits begins with the key.
    *_, member, score = _items(reply)
    return Scored(member.data, score.real)


def as_entry(reply: pb.Value) -> StreamEntry:
    name, fields = _items(reply)
    return StreamEntry(as_text(name), as_pairs(fields))


def as_maybe[T](decode: Decode[T]) -> Decode[T | None]:
    def maybe(reply: pb.Value) -> T | None:
        kind = reply.WhichOneof("kind")
        return None if kind is None or (kind == "list" and not reply.list.items) else decode(reply)

    return maybe


def as_list[T](decode: Decode[T]) -> Decode[list[T]]:
    return lambda reply: [decode(item) for item in _items(reply)]


def as_second[T](decode: Decode[T]) -> Decode[T]:
    return lambda reply: decode(items[1] if (items := _items(reply)) else pb.Value())


def as_page[T](decode: Decode[T]) -> Decode[Page[T]]:
    return lambda reply: Page(as_text(_items(reply)[0]), decode(_items(reply)[1]))
