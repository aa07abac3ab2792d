"""Fixtures: a fake node, a sync client of it, and threads that wait in its calls while a test answers."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from fake_node import PATIENCE, FakeNode

import envelopedb
from envelopedb import _connection, _engine, _pool


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine the fake node may be slow. Tests of these limits shorten them again."""
    monkeypatch.setattr(_connection, "TICK_SECONDS", PATIENCE)
    monkeypatch.setattr(_pool, "DIAL_SECONDS", PATIENCE)
    monkeypatch.setattr(_engine, "CLOSE_SECONDS", PATIENCE)


@pytest.fixture
def node() -> Iterator[FakeNode]:
    node = FakeNode()
    yield node
    node.stop()


@pytest.fixture
def threads() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor(50) as executor:
        yield executor


@pytest.fixture
def db(node: FakeNode, threads: ThreadPoolExecutor) -> Iterator[envelopedb.Client]:
    """It needs `threads` so that it closes first, which ends their calls."""
    with envelopedb.connect(node.url, timeout=PATIENCE) as client:
        yield client
