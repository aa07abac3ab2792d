"""A node on loopback that greets and answers pings. The test takes every other request and answers it."""

import queue
import socket
import threading
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from envelopedb._frames import PREAMBLE, frame
from envelopedb.v1 import envelopedb_pb2 as pb

PATIENCE = 60  # Seconds. It only catches hangs.


class Peer:
    """The node's end of a connection."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self.ended = threading.Event()
        self._writing = threading.Lock()

    def write(self, data: bytes) -> None:
        with self._writing, suppress(OSError):
            self.socket.sendall(data)

    def send(self, id: int, **body: Any) -> None:
        self.write(frame(pb.Response(id=id, **body).SerializeToString()))

    def drop(self) -> None:
        with suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)


@dataclass
class Asked:
    request: pb.Request
    peer: Peer

    def answer(self, **body: Any) -> None:
        self.peer.send(self.request.id, **body)

    def result(self, **fields: Any) -> None:
        self.answer(result=pb.Result(**fields))

    def refuse(self, code: str, **fields: Any) -> None:
        self.answer(error=pb.Error(code=f"ERROR_CODE_{code}", message="refused", **fields))


class FakeNode:
    def __init__(self, id: int = 1) -> None:
        self.id = id
        self.identity = 100 + id
        self.shard_map = pb.ShardMap()
        self.preamble = PREAMBLE
        self.greets = True
        self.answers_pings = True
        self.pings = 0
        self.refusal: pb.Error | None = None
        self.peers: list[Peer] = []
        self.closed_sessions: list[int] = []
        self._asked: queue.Queue[Asked] = queue.Queue()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.url = f"envelopedb://127.0.0.1:{self.port}"
        self._is_stopping = False
        self._threads = [threading.Thread(target=self._accept, daemon=True)]
        self._threads[0].start()

    def take(self, body: str) -> Asked:
        """The next request, which must have this body."""
        asked = self._asked.get(timeout=PATIENCE)
        assert asked.request.WhichOneof("body") == body, asked.request
        return asked

    def poll(self) -> Asked | None:
        """The next request, if one comes soon."""
        with suppress(queue.Empty):
            return self._asked.get(timeout=0.02)
        return None

    def stop(self) -> None:
        self._is_stopping = True
        socket.create_connection(("127.0.0.1", self.port)).close()
        self._threads[0].join()
        for peer in self.peers:
            peer.drop()
        for thread in self._threads:
            thread.join()

    def _accept(self) -> None:
        with self._listener:
            while (connection := self._listener.accept()[0]) and not self._is_stopping:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                peer = Peer(connection)
                self.peers.append(peer)
                self._threads.append(threading.Thread(target=self._serve, args=[peer], daemon=True))
                self._threads[-1].start()
            connection.close()

    def _serve(self, peer: Peer) -> None:
        with peer.socket, peer.socket.makefile("rb") as stream, suppress(OSError):
            if stream.read(4) == PREAMBLE:
                peer.write(self.preamble)
                while length := stream.read(4):
                    request = pb.Request.FromString(stream.read(int.from_bytes(length, "big")))
                    self._on_request(Asked(request, peer))
        peer.ended.set()

    def _on_request(self, asked: Asked) -> None:
        match asked.request.WhichOneof("body"):
            case "hello" if self.refusal is not None:
                asked.answer(error=self.refusal)
            case "hello":
                welcome = pb.Welcome(
                    version=1, node_id=self.id, identity=self.identity, request_bytes_max=100_000
                )
                welcome.shard_map.CopyFrom(self.shard_map)
                if self.greets:
                    asked.answer(welcome=welcome)
            case "ping":
                self.pings += 1
                if self.answers_pings:
                    asked.answer(pong=pb.Pong())
            case "close_session":
                self.closed_sessions.append(asked.request.close_session.session)
                asked.result()
            case _:
                self._asked.put(asked)
