"""One connection to a node: the greeting, request ids, gathered writes and pings."""

import asyncio
import ssl
from collections.abc import Callable
from typing import Protocol, cast

from google.protobuf.message import DecodeError

from ._errors import Error, decode_error, error_of
from ._frames import PREAMBLE, FrameParser, frame
from .v1 import envelopedb_pb2 as pb

# Silence is counted in ticks and not by the clock, so a stalled event loop does not blame the node.
TICK_SECONDS = 0.25
PING_TICKS = 4
GIVE_UP_TICKS = 12

FEATURES = ("shard-map",)
ID_MAX = 2**32 - 1
_READ_BYTES = 128 << 10
_HELLO_BYTES_MAX = 16 << 10


class Receiver(Protocol):
    """Gets the responses with one id, until it calls `forget` or `cancel`."""

    def on_response(self, response: pb.Response) -> None: ...
    def on_lost(self, reason: Error) -> None: ...


class BadCertificateError(Error):
    """A CONNECTION error that dialling again does not repair."""


def network_error(cause: BaseException | None) -> Error:
    text = str(cause or "") or "the node closed the connection"
    if isinstance(cause, ssl.SSLError) and ("CERTIFICATE" in text or "UNKNOWN_CA" in text):
        return BadCertificateError("CONNECTION", text)
    return error_of("CONNECTION", text)


class Connection(asyncio.BufferedProtocol):
    def __init__(
        self,
        hello: pb.Hello,
        admit: Callable[[Connection, pb.Welcome], None],
        on_map: Callable[[pb.ShardMap], None],
        on_end: Callable[[Connection], None],
    ) -> None:
        """`admit` raises an error if the node must not be used."""
        self.node = 0
        self.failure: Error | None = None
        self.transport: asyncio.Transport | None = None
        self._loop = asyncio.get_running_loop()
        self.greeted: asyncio.Future[pb.Welcome | Error] = self._loop.create_future()
        self._hello = hello
        self._admit = admit
        self._on_map = on_map
        self._on_end = on_end
        self._request_bytes_max = _HELLO_BYTES_MAX
        self._parser = FrameParser()
        self._buffer = memoryview(bytearray(_READ_BYTES))
        self._receivers: dict[int, Receiver] = {}
        self._last_id = 0
        # Frames wait here until the loop's turn ends, or while the socket is full. Cancelling removes them.
        self._requests: dict[int, bytes] = {}
        self._controls: list[bytes] = []
        self._flush_is_due = False
        self._is_full = False
        self._silent_ticks = 0
        self._ticker: asyncio.TimerHandle | None = None

    def send(self, request: pb.Request, receiver: Receiver) -> int:
        """Returns the request's new id."""
        request.id = id = self._next_id()
        message = request.SerializeToString()
        if len(message) > self._request_bytes_max:
            limit = self._request_bytes_max
            raise error_of("INVALID", f"the request has {len(message)} bytes, and the limit is {limit}")
        self._receivers[id] = receiver
        self._requests[id] = frame(message)
        if not self._flush_is_due:
            self._flush_soon()
        return id

    def forget(self, id: int) -> None:
        del self._receivers[id]

    def cancel(self, id: int) -> None:
        if self._receivers.pop(id, None) is not None and self._requests.pop(id, None) is None:
            self._control(pb.Request(id=id, cancel=pb.Cancel()))

    def credit(self, id: int) -> None:
        if id in self._receivers:
            self._control(pb.Request(id=id, credit=pb.Credit(responses=1)))

    def end(self, reason: Error) -> None:
        if self.failure is not None:
            return
        self.failure = reason
        if self._ticker is not None:
            self._ticker.cancel()
        if self.transport is not None:
            self.transport.abort()
        if not self.greeted.done():
            self.greeted.set_result(reason)
        self._on_end(self)
        receivers, self._receivers = self._receivers, {}
        for receiver in receivers.values():
            receiver.on_lost(reason)

    def _next_id(self) -> int:
        id = self._last_id % ID_MAX + 1
        while id in self._receivers:
            id = id % ID_MAX + 1
        self._last_id = id
        return id

    def _control(self, request: pb.Request) -> None:
        self._controls.append(frame(request.SerializeToString()))
        if not self._flush_is_due:
            self._flush_soon()

    def _flush_soon(self) -> None:
        self._flush_is_due = True
        self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._flush_is_due = False
        if (self._requests or self._controls) and self.transport and not (self._is_full or self.failure):
            data = b"".join([*self._controls, *self._requests.values()])
            self._controls.clear()
            self._requests.clear()
            self.transport.write(data)

    def _on_tick(self) -> None:
        self._ticker = self._loop.call_later(TICK_SECONDS, self._on_tick)
        self._silent_ticks += 1
        if self._silent_ticks > GIVE_UP_TICKS:
            self.end(error_of("CONNECTION", f"node {self.node} does not answer pings"))
        elif self._silent_ticks == PING_TICKS:
            self._control(pb.Request(id=self._next_id(), ping=pb.Ping()))

    def _on_unclaimed(self, response: pb.Response) -> None:
        kind = response.WhichOneof("body")
        is_greeting = not self.greeted.done()
        if kind == "error" and (is_greeting or response.id == 0):
            self.end(decode_error(response.error))
        elif kind == "shard_map":
            self._on_map(response.shard_map)
        elif kind == "welcome" and is_greeting:
            if response.welcome.version != self._hello.version:
                raise error_of("PROTOCOL", f"the node speaks version {response.welcome.version}")
            self._admit(self, response.welcome)
            self.node = response.welcome.node_id
            self._request_bytes_max = response.welcome.request_bytes_max
            self._ticker = self._loop.call_later(TICK_SECONDS, self._on_tick)
            self._on_map(response.welcome.shard_map)
            self.greeted.set_result(response.welcome)

    # asyncio calls the rest.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        hello = pb.Request(id=self._next_id(), hello=self._hello)
        self.transport.write(PREAMBLE + frame(hello.SerializeToString()))

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._silent_ticks = 0
        try:
            for message in self._parser.feed(bytes(self._buffer[:nbytes])):
                response = pb.Response.FromString(message)
                receiver = self._receivers.get(response.id)
                if receiver is not None:
                    receiver.on_response(response)
                elif self.failure is None:
                    self._on_unclaimed(response)
        except DecodeError:
            self.end(error_of("PROTOCOL", "the node sent a frame that is no response"))
        except Error as error:
            self.end(error)

    def pause_writing(self) -> None:
        self._is_full = True

    def resume_writing(self) -> None:
        self._is_full = False
        self._flush_soon()

    def connection_lost(self, exc: Exception | None) -> None:
        self.end(network_error(exc))
