"""Retries, exactly once, routing and broken connections, with the sync client against fake nodes."""

import gc
import threading
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from fake_node import PATIENCE, FakeNode

import envelopedb
from envelopedb import Client, _connection, _engine, _pool
from envelopedb.v1 import envelopedb_pb2 as pb


def failure(call: Future[Any]) -> tuple[str, bool]:
    error = call.exception(PATIENCE)
    assert isinstance(error, envelopedb.Error), error
    return error.code, error.may_have_applied


@pytest.fixture
def session(db: Client, node: FakeNode, threads: ThreadPoolExecutor) -> None:
    """Gives the client session 7, by a write with number 1."""
    call = threads.submit(db.delete, "k")
    node.take("operation").refuse("NO_SESSION")
    node.take("open_session").result(number=7)
    node.take("operation").result()
    call.result()


@pytest.fixture
def other(node: FakeNode) -> Iterator[FakeNode]:
    """A second node, which leads the upper half of the slots."""
    other = FakeNode(2)
    node.shard_map = other.shard_map = pb.ShardMap(
        nodes=[
            pb.Node(id=one.id, host="127.0.0.1", port=one.port, identity=one.identity)
            for one in (node, other)
        ],
        shards=[pb.Shard(first_slot=0, leader=1), pb.Shard(first_slot=8192, leader=2)],
    )
    yield other
    other.stop()


def test_threads_share_a_connection_and_answers_come_in_any_order(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    calls = [threads.submit(db.get, str(number)) for number in range(50)]
    for asked in reversed([node.take("operation") for _ in calls]):
        asked.peer.send(999, result=pb.Result())
        asked.result(ok=True, value=asked.request.operation.key)
    assert [call.result() for call in calls] == [str(number).encode() for number in range(50)]
    assert len(node.peers) == 1


@pytest.mark.usefixtures("session")
def test_a_lost_reply_is_repeated_with_the_same_once(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.increment, "k")
    first = node.take("operation")
    first.peer.drop()
    second = node.take("operation")
    second.result(number=5)
    assert call.result() == 5
    assert first.request.once == pb.Once(session=7, lane=0, number=2)
    assert second.request.once == pb.Once(session=7, lane=0, number=2, repeated=True)
    assert 0 < second.request.timeout_ms < first.request.timeout_ms
    db.close()
    assert node.closed_sessions == [7]


@pytest.mark.parametrize("unsure", [False, True])
def test_a_refusal_sets_repeated_only_if_the_write_may_have_applied(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor, unsure: bool
) -> None:
    threads.submit(db.put, "k", "v")
    node.take("operation").refuse("UNAVAILABLE", retryable=True, may_have_applied=unsure)
    assert node.take("operation").request.once.repeated == unsure


def test_calls_share_one_new_session(db: Client, node: FakeNode, threads: ThreadPoolExecutor) -> None:
    for key in "abc":
        threads.submit(db.delete, key)
    first, second, late = (node.take("operation") for _ in range(3))
    first.refuse("NO_SESSION")
    second.refuse("NO_SESSION")
    node.take("open_session").result(number=7)
    late.refuse("NO_SESSION")
    onces = [node.take("operation").request.once for _ in range(3)]
    assert onces == [pb.Once(session=7, lane=lane, number=lane + 1) for lane in range(3)]


@pytest.mark.usefixtures("session")
def test_a_repeat_keeps_its_session_and_fails_if_that_is_gone(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.delete, "old")
    old = node.take("operation")
    newer = threads.submit(db.delete, "new")
    node.take("operation").refuse("NO_SESSION")
    node.take("open_session").result(number=8)
    node.take("operation").result()
    newer.result()
    old.peer.drop()
    repeat = node.take("operation")
    assert repeat.request.once.session == 7
    repeat.refuse("NO_SESSION", may_have_applied=True)
    assert failure(call) == ("NO_SESSION", True)


def test_a_repeat_that_cannot_have_applied_starts_afresh(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    threads.submit(db.delete, "k")
    node.take("operation").peer.drop()
    node.take("operation").refuse("NO_SESSION")
    node.take("open_session").result(number=7)
    assert node.take("operation").request.once == pb.Once(session=7, number=1)


def test_a_refused_session_fails_the_write(db: Client, node: FakeNode, threads: ThreadPoolExecutor) -> None:
    call = threads.submit(db.delete, "k")
    node.take("operation").refuse("NO_SESSION")
    node.take("open_session").refuse("DENIED")
    assert failure(call) == ("DENIED", False)


def test_a_short_timeout_ends_a_call_while_a_longer_one_waits(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    patient = threads.submit(db.get, "a")
    asked = node.take("operation")
    with pytest.raises(TimeoutError):
        db.get("b", timeout=0.01)
    asked.result()
    assert patient.result() is None


def test_a_write_that_was_never_sent_has_not_applied(db: Client, threads: ThreadPoolExecutor) -> None:
    assert failure(threads.submit(db.put, "k", "v", timeout=0)) == ("TIMEOUT", False)
    assert failure(threads.submit(db.put, "k", bytes(100_000))) == ("INVALID", False)


def test_closing_fails_the_calls_in_flight(db: Client, node: FakeNode, threads: ThreadPoolExecutor) -> None:
    read, write = threads.submit(db.get, "k"), threads.submit(db.put, "k", "v")
    peer = node.take("operation").peer
    node.take("operation")
    db.close()
    assert (failure(read), failure(write)) == (("CLOSED", False), ("CLOSED", True))
    assert failure(threads.submit(db.put, "k", "v")) == ("CLOSED", False)
    assert peer.ended.wait(PATIENCE)
    assert "envelopedb" not in [thread.name for thread in threading.enumerate()]


def test_no_call_hangs_when_it_races_with_close(node: FakeNode, threads: ThreadPoolExecutor) -> None:
    for _ in range(20):
        db = envelopedb.connect(node.url)
        calls = [threads.submit(call, "k") for call in [db.get, db.has] * 5]
        db.close()
        assert {failure(call) for call in calls} == {("CLOSED", False)}


@pytest.mark.usefixtures("session")
def test_closing_does_not_wait_long_for_the_session(
    db: Client, node: FakeNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_engine, "CLOSE_SECONDS", 0.01)
    node.greets = False
    node.peers[0].drop()
    db.close()
    assert node.closed_sessions == []


def test_a_dropped_client_closes(node: FakeNode) -> None:
    before = set(threading.enumerate())
    bucket = envelopedb.connect(node.url).bucket("b")
    (thread,) = (thread for thread in set(threading.enumerate()) - before if thread.name == "envelopedb")
    del bucket
    gc.collect()
    thread.join(PATIENCE)
    assert not thread.is_alive()


@pytest.mark.parametrize("data", [b"\x02\x00\x00\x01", b"\x00\x00\x00\x01\xff"], ids=["oversized", "garbage"])
def test_a_bad_frame_ends_the_connection(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor, data: bytes
) -> None:
    call = threads.submit(db.has, "k")
    first = node.take("operation")
    first.peer.write(data)
    node.take("operation").result(ok=True)
    assert call.result()
    assert first.peer.ended.wait(PATIENCE)


def test_an_answer_of_the_wrong_kind_is_an_error(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.get, "k")
    node.take("operation").answer(pong=pb.Pong())
    assert failure(call) == ("PROTOCOL", False)


def test_a_silent_node_is_given_up(
    node: FakeNode, threads: ThreadPoolExecutor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_connection, "TICK_SECONDS", 0.005)
    with envelopedb.connect(node.url) as db:
        node.answers_pings = False
        threads.submit(db.get, "k")
        assert node.take("operation").peer is not node.take("operation").peer
        assert node.pings > 1


def test_a_server_that_never_greets_fails_connect(node: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_pool, "DIAL_SECONDS", 0.02)
    node.greets = False
    with pytest.raises(envelopedb.Error, match=f"CONNECTION: .*:{node.port}: no answer"):
        envelopedb.connect(node.url)


def test_another_server_fails_connect(node: FakeNode) -> None:
    node.preamble = b"-ERR unknown command\r\n"
    with pytest.raises(envelopedb.Error, match=r"PROTOCOL: .*not EnvelopeDB"):
        envelopedb.connect(node.url)
    assert "envelopedb" not in [thread.name for thread in threading.enumerate()]


def test_a_missing_certificate_file_is_named(node: FakeNode, tmp_path: Path) -> None:
    with pytest.raises(envelopedb.InvalidError, match=r"missing\.pem"):
        envelopedb.connect(f"envelopedbs://127.0.0.1:{node.port}?ca={tmp_path}/missing.pem")


def test_connect_takes_the_address_that_works(node: FakeNode, other: FakeNode) -> None:
    node.preamble = b"HTTP"
    envelopedb.connect(f"envelopedb://127.0.0.1:{node.port},localhost:{other.port}").close()


def test_a_changed_password_fails_calls_at_once(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.put, "k", "v")
    node.refusal = pb.Error(code=pb.ERROR_CODE_UNAUTHENTICATED)
    node.take("operation").peer.drop()
    assert failure(call) == ("UNAUTHENTICATED", True)


def test_a_feed_tries_each_node_before_it_has_expired(
    other: FakeNode, db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.feed, position="1")
    node.take("feed").refuse("FEED_EXPIRED")
    other.take("feed").refuse("FEED_EXPIRED")
    assert failure(call) == ("FEED_EXPIRED", False)


def test_another_cluster_at_an_address_of_the_map_is_not_used(
    other: FakeNode, db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    other.identity = 999
    feed = threads.submit(db.feed)
    node.take("feed").refuse("FEED_EXPIRED")
    assert failure(feed) == ("FEED_EXPIRED", False)
    assert other.peers[0].ended.wait(PATIENCE)
    threads.submit(db.get, "foo")
    node.take("operation")


def test_retries_get_past_two_nodes_that_are_cut_off(
    other: FakeNode, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    third = FakeNode(3)
    node.shard_map.nodes.add(id=3, host="127.0.0.1", port=third.port)
    third.shard_map = node.shard_map
    with envelopedb.connect(node.url, timeout=PATIENCE) as db:
        call = threads.submit(db.has, "foo")
        while not call.done():
            for cut_off in (node, other):
                if asked := cut_off.poll():
                    asked.refuse("UNAVAILABLE", retryable=True)
            if asked := third.poll():
                asked.result(ok=True)
    third.stop()
    assert call.result()


def test_calls_follow_the_map_and_avoid_a_node_that_failed(
    other: FakeNode, db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    # This opens both connections, so that nothing depends on the time that a dial takes.
    feed = threads.submit(db.feed)
    node.take("feed").refuse("FEED_EXPIRED")
    other.take("feed").refuse("FEED_EXPIRED")
    failure(feed)

    call = threads.submit(db.get, "foo")
    other.take("operation").refuse("UNAVAILABLE", retryable=True)
    retry = node.take("operation")
    retry.peer.send(0, shard_map=pb.ShardMap(nodes=node.shard_map.nodes, shards=[pb.Shard(leader=2)]))
    retry.result()
    call.result()
    threads.submit(db.get, "bar")
    other.take("operation")
