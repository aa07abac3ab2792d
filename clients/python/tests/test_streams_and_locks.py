"""Scans, feeds, locks and transactions, in the cases that a real cluster cannot be made to show on demand."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from fake_node import PATIENCE, FakeNode

import envelopedb
from envelopedb import Client, Transaction
from envelopedb.v1 import envelopedb_pb2 as pb


def page(keys: str, next: bytes | None = None) -> pb.Page:
    return pb.Page(entries=[pb.Entry(key=key.encode()) for key in keys], next=next)


def changes(keys: str, position: str) -> pb.Changes:
    puts = [pb.Change(type=pb.CHANGE_TYPE_PUT, key=key.encode()) for key in keys]
    return pb.Changes(changes=puts, position=position)


@pytest.mark.parametrize(("reverse", "bound"), [(False, "start"), (True, "end")])
def test_a_scan_goes_on_after_its_last_page(db: Client, node: FakeNode, reverse: bool, bound: str) -> None:
    scan = db.keys(limit=3, reverse=reverse)
    first = node.take("scan")
    first.answer(page=page("ab", b"c"))
    first.refuse("UNAVAILABLE", retryable=True)
    second = node.take("scan")
    assert (getattr(second.request.scan, bound), second.request.scan.limit) == (b"c", 1)
    second.answer(page=page("c", b"d"))
    assert list(scan) == [b"a", b"b", b"c"]


def test_a_scan_gives_credit_and_is_cancelled_when_it_is_dropped(db: Client, node: FakeNode) -> None:
    scan = db.keys()
    asked = node.take("scan")
    asked.answer(page=page("a", b"b"))
    assert next(scan) == b"a"
    assert node.take("credit").request == pb.Request(id=asked.request.id, credit=pb.Credit(responses=1))
    del scan
    assert node.take("cancel").request.id == asked.request.id


def test_a_feed_resumes_and_its_positions_miss_nothing(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    opening = threads.submit(db.feed)
    asked = node.take("feed")
    asked.answer(changes=changes("", "1"))
    feed = opening.result()
    node.take("credit")
    with pytest.raises(envelopedb.TimedOutError):
        feed.next(timeout=0)
    asked.answer(changes=changes("ab", "2"))
    asked.peer.drop()
    assert node.take("feed").request.feed.position == "2"
    assert [(feed.next().position, feed.position) for _ in "ab"] == [("1", "1"), ("2", "2")]
    rest = threads.submit(list, feed)
    feed.close()
    assert rest.result(PATIENCE) == []
    node.take("cancel")


def test_closing_an_observer_ends_its_loop(db: Client, node: FakeNode, threads: ThreadPoolExecutor) -> None:
    opening = threads.submit(db.observe, "e")
    node.take("operation").result()
    observer = opening.result()
    leaders = threads.submit(list, observer)
    node.take("await_change").result()
    node.take("await_change").result(ok=True, value=b"0" * 32 + b" ada", revision=4)
    assert node.take("await_change").request.await_change.revision == 4
    observer.close()
    assert leaders.result(PATIENCE) == [None, b"ada"]


def test_a_lock_is_lost_when_renewals_get_no_answer(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.lock, "l", ttl=0.3)
    node.take("operation").result(ok=True, revision=9)
    # A slow acquisition renews first. Renewals after the lock was returned get no answer.
    while not call.done():
        if asked := node.poll():
            asked.result(ok=True, revision=10)
    lock = call.result()
    assert lock.wait_lost(PATIENCE)
    assert (lock.token, lock.held) == (9, False)
    with pytest.raises(envelopedb.LockLostError):
        db.transaction(lambda _: None, lock=lock)


def test_an_acquisition_that_may_have_applied_is_released(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    call = threads.submit(db.lock, "l", ttl=PATIENCE)
    put = node.take("operation")
    put.refuse("UNKNOWN_OUTCOME", may_have_applied=True)
    assert node.take("transaction").request.transaction.guards[0].value == put.request.operation.put.value
    assert isinstance(call.exception(), envelopedb.Error)


def test_a_callback_that_failed_on_mixed_reads_runs_again(
    db: Client, node: FakeNode, threads: ThreadPoolExecutor
) -> None:
    runs = []

    def callback(transaction: Transaction) -> None:
        runs.append(transaction)
        transaction.put("c", "1")
        raise LookupError(transaction.get("a"), transaction.get("b"))

    call = threads.submit(db.transaction, callback)
    for holds in (False, True):
        node.take("operation").result()
        node.take("operation").result()
        check = node.take("transaction")
        assert (len(check.request.transaction.guards), len(check.request.transaction.success)) == (2, 0)
        check.answer(transaction=pb.TransactionResult(succeeded=holds))
    assert isinstance(call.exception(), LookupError)
    assert len(runs) == 2
    with pytest.raises(envelopedb.InvalidError, match="is over"):
        runs[0].put("late", "1")
