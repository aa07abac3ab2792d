"""The plain types of the API, and their conversion to and from the protocol's."""

import json
import math
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal

from ._errors import decode_error, error_of
from .v1 import envelopedb_pb2 as pb

type Data = bytes | bytearray | memoryview | str
"""A key or value. A str is stored as UTF-8."""

type Duration = float | timedelta
"""A number is in seconds."""

UINT32_MAX = 2**32 - 1
UINT64_MAX = 2**64 - 1


@dataclass(frozen=True)
class Stale:
    """A read that sees all writes older than `max_age` (10 s by default), and all up to `min_revision`."""

    max_age: Duration | None = None
    min_revision: int = 0


type Consistency = Literal["linearizable", "lease", "stale"] | Stale


@dataclass(frozen=True)
class Entry[T]:
    value: T
    revision: int


@dataclass(frozen=True)
class Change:
    type: Literal["put", "delete", "drop"]
    key: bytes
    value: bytes | None
    revision: int
    position: str
    """A feed from here misses no later change."""
    collection: str | None = None
    """If a put's key holds no string, its type, such as "hash". The value is then None."""


@dataclass(frozen=True)
class Message:
    type: Literal["message", "gap"]
    """A gap has no channel or payload. The subscription was interrupted, and may have lost messages."""
    channel: bytes = b""
    payload: bytes = b""


@dataclass(frozen=True)
class Hit:
    name: bytes
    score: float
    value: bytes
    """The element's attributes, or in an index the key's value."""


@dataclass(frozen=True)
class Put:
    """A write of a batch."""

    key: Data
    value: Data
    ttl: Duration | None = None
    bucket: str | None = None


@dataclass(frozen=True)
class Delete:
    """A write of a batch."""

    key: Data
    bucket: str | None = None


@dataclass(frozen=True)
class Check:
    """A condition of a batch: the key has this `revision` (0: is missing), or this `value`."""

    key: Data
    revision: int | None = None
    value: Data | None = None
    bucket: str | None = None


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, bytes):
        return data
    if isinstance(data, bytearray | memoryview):
        return bytes(data)
    raise TypeError(f"expected bytes or str, got {type(data).__name__}")


def to_json(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode()


def to_ms(name: str, duration: Duration, highest: int = 2**53 - 1) -> int:
    """Rounds up, and refuses 0, which the protocol reads as "never" or as a default."""
    ms = (duration.total_seconds() if isinstance(duration, timedelta) else duration) * 1000
    if not 0 < ms <= highest:
        raise error_of("INVALID", f"{name} must be above 0 and at most {highest // 1000} s, got {duration}")
    # The first rounding removes the error of floating point: 2.007 * 1000 is above 2007.
    return max(1, math.ceil(round(ms, 6)))


def in_range(name: str, number: int, lowest: int, highest: int) -> int:
    if not lowest <= number <= highest:
        raise error_of("INVALID", f"{name} must be from {lowest} to {highest}, got {number}")
    return number


def read_request(consistency: Consistency) -> pb.Request:
    request = pb.Request()
    if consistency == "linearizable":
        return request
    level = request.consistency
    if isinstance(consistency, Stale):
        level.level = pb.READ_LEVEL_STALE
        level.min_revision = in_range("min_revision", consistency.min_revision, 0, UINT64_MAX)
        if consistency.max_age is not None:
            level.max_age_ms = to_ms("max_age", consistency.max_age, UINT32_MAX)
    elif consistency in ("lease", "stale"):
        level.level = pb.READ_LEVEL_LEASE if consistency == "lease" else pb.READ_LEVEL_STALE
    else:
        raise error_of("INVALID", f"consistency must be linearizable, lease or stale, got {consistency!r}")
    return request


def encode_write(write: Put | Delete, bucket: str) -> pb.Operation:
    operation = pb.Operation(bucket=write.bucket or bucket, key=to_bytes(write.key))
    if isinstance(write, Delete):
        operation.delete.SetInParent()
    else:
        operation.put.value = to_bytes(write.value)
        operation.put.ttl_ms = 0 if write.ttl is None else to_ms("ttl", write.ttl)
    return operation


def encode_check(check: Check, bucket: str) -> pb.Guard:
    guard = pb.Guard(bucket=check.bucket or bucket, key=to_bytes(check.key))
    if check.revision is not None and check.value is None:
        guard.revision = in_range("revision", check.revision, 0, UINT64_MAX)
    elif check.value is not None and check.revision is None:
        guard.value = to_bytes(check.value)
    else:
        raise error_of("INVALID", "a Check needs either a revision or a value")
    return guard


def decode_reply(value: pb.Value) -> Any:
    kind = value.WhichOneof("kind")
    if kind == "list":
        return [decode_reply(item) for item in value.list.items]
    if kind == "map":
        items = [decode_reply(item) for item in value.map.items]
        return dict(zip(items[::2], items[1::2], strict=False))
    if kind == "error":
        return decode_error(value.error)
    return None if kind is None else getattr(value, kind)
