"""The bytes on a connection: a preamble, then messages, each after its length in four big-endian bytes."""

import struct
from collections.abc import Iterator

from ._errors import error_of

PREAMBLE = b"\xc1ED\n"
RESPONSE_BYTES_MAX = 32 << 20

_LENGTH = struct.Struct(">I")


def frame(message: bytes) -> bytes:
    return _LENGTH.pack(len(message)) + message


class FrameParser:
    """Cuts the bytes from a node into messages. A long frame is joined once, when it is complete."""

    def __init__(self) -> None:
        self._preamble = PREAMBLE  # The part that has not arrived yet.
        self._parts: list[bytes] = []  # The beginning of the next frame.
        self._missing = 0  # The bytes that its length or its message still lacks.

    def feed(self, data: bytes) -> Iterator[bytes]:
        if self._preamble:
            head, data = data[: len(self._preamble)], data[len(self._preamble) :]
            if not self._preamble.startswith(head):
                raise error_of("PROTOCOL", "the server is not EnvelopeDB, or is too old")
            self._preamble = self._preamble[len(head) :]
        if self._parts:
            self._parts.append(data)
            self._missing -= len(data)
            if self._missing > 0:
                return
            data = b"".join(self._parts)
            self._parts = []
        start, size = 0, len(data)
        while start < size:
            end = start + 4
            if end <= size:
                (length,) = _LENGTH.unpack_from(data, start)
                if length > RESPONSE_BYTES_MAX:
                    raise error_of("CONNECTION", f"a response of {length} bytes is too long")
                end += length
            if end > size:
                self._parts, self._missing = [data[start:]], end - size
                return
            yield data[start + 4 : end]
            start = end
