"""Names with several addresses. The resolver is replaced, and each address is a port on loopback."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest
from fake_node import PATIENCE, FakeNode

import envelopedb


@pytest.fixture(params=["accepts and says nothing", "drops the handshake"])
def silent_port(request: pytest.FixtureRequest) -> Iterator[int]:
    with ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
        if request.param == "drops the handshake":
            # This fills the backlog.
            stack.enter_context(socket.create_connection(listener.getsockname()))
        yield listener.getsockname()[1]


def test_the_second_address_is_tried_while_the_first_is_silent(
    silent_port: int, node: FakeNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolve = socket.getaddrinfo

    def resolve_name(host: str, port: int, *rest: Any, **named: Any) -> list[Any]:
        ports = [silent_port, node.port] if host == "db.invalid" else [port]
        return [entry for one in ports for entry in resolve("127.0.0.1", one, *rest, **named)]

    monkeypatch.setattr(socket, "getaddrinfo", resolve_name)
    with envelopedb.connect("envelopedb://db.invalid", timeout=PATIENCE / 2):
        assert len(node.peers) == 1
