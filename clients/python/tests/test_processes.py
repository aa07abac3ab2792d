"""Forks, signals and the interpreter's exit. The clients are in programs.py, and the fake node is here."""

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from fake_node import PATIENCE, Asked, FakeNode

from envelopedb.v1 import envelopedb_pb2 as pb

TESTS = Path(__file__).parent


@contextmanager
def running(program: str, node: FakeNode) -> Iterator[subprocess.Popen[bytes]]:
    """The program must end by itself, without an error or a warning."""
    command = [sys.executable, "-Wignore:This process", str(TESTS / "programs.py"), program, node.url]
    environment = {"PYTHONPATH": str(TESTS.parent / "src")}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, env=environment) as process:
        try:
            yield process
            assert (process.communicate(timeout=PATIENCE)[1], process.returncode) == (b"", 0)
        finally:
            process.kill()


def first_write(node: FakeNode, session: int) -> Asked:
    """Serves a process' first write, which must not use another's session or lanes."""
    asked = node.take("operation")
    assert asked.request.once == pb.Once(number=1)
    asked.refuse("NO_SESSION")
    node.take("open_session").result(number=session)
    asked = node.take("operation")
    asked.result(ok=True)
    return asked


def test_a_child_neither_uses_nor_ends_its_parent_s_lock_feed_and_session(node: FakeNode) -> None:
    with running("fork", node):
        parent = first_write(node, 7)
        node.take("feed").answer(changes=pb.Changes(position="1"))
        node.take("credit")
        node.take("operation").result()
        child = first_write(node, 8)
        assert (child.peer is not parent.peer, child.request.operation.put.value) == (True, b"CLOSED")
        later = node.take("operation")
        assert (later.peer, later.request.once.session, node.closed_sessions) == (parent.peer, 7, [8])
        later.result()
        node.take("cancel")
        node.take("transaction").answer(transaction=pb.TransactionResult())
    assert node.closed_sessions == [8, 7]


@pytest.mark.parametrize("program", ["pool", "fork_asyncio"])
def test_multiprocessing_gives_a_child_its_own_connection_and_session(node: FakeNode, program: str) -> None:
    with running(program, node):
        parent, child = first_write(node, 7), first_write(node, 8)
        assert child.peer is not parent.peer
        later = node.take("operation")
        assert (later.peer, later.request.once) == (parent.peer, pb.Once(session=7, number=2))
        later.result()


def test_a_child_does_not_keep_its_parent_s_connection_open(node: FakeNode) -> None:
    with running("outlive", node) as process:
        process.wait(PATIENCE)
        assert node.peers[0].ended.wait(PATIENCE)


def test_an_interrupt_cancels_the_call_and_leaves_the_client_usable(node: FakeNode) -> None:
    with running("interrupt", node) as process:
        first = node.take("operation")
        # CPython misses a signal that comes just before a thread blocks, so one may not be enough.
        while (cancel := node.poll()) is None and process.poll() is None:
            process.send_signal(signal.SIGINT)
        assert cancel and cancel.request == pb.Request(id=first.request.id, cancel=pb.Cancel())
        after = node.take("operation")
        assert (after.peer, after.request.operation.key) == (first.peer, b"after")
        after.result()


def test_closing_leaves_no_descriptor(node: FakeNode) -> None:
    with running("descriptors", node):
        pass


def test_the_interpreter_exits_without_close(node: FakeNode) -> None:
    with running("no_close", node):
        first_write(node, 7)
        node.take("operation").result()


def test_a_thread_can_dial_after_the_main_thread_has_ended(node: FakeNode) -> None:
    with running("after_main", node):
        node.take("operation").peer.drop()
        node.take("operation").result()
