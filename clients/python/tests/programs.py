"""Programs that test_processes.py runs in an interpreter of their own: `programs.py NAME URL`."""

import asyncio
import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable

import envelopedb
from envelopedb import _connection, _engine, _pool


def in_child(work: Callable[[], None]) -> None:
    """The child ends normally, so its finalizers and `with` blocks run."""
    child = os.fork()
    if child == 0:
        work()
        sys.exit(0)
    assert os.waitpid(child, 0)[1] == 0


def fork(url: str) -> None:
    with envelopedb.connect(url) as db, db.lock("lock", ttl=3600) as lock, db.feed() as feed:

        def child() -> None:
            assert not lock.held
            lock.release()
            try:
                feed.next()
            except envelopedb.Error as error:
                db.put("child", error.code)

        db.get("k")  # The feed's credit has arrived when this is answered.
        in_child(child)
        assert lock.held
        db.put("parent", "")


def pool(url: str) -> None:
    with envelopedb.connect(url) as db:
        db.put("parent", "")
        child = multiprocessing.get_context("fork").Process(target=db.put, args=("child", "CLOSED"))
        child.start()
        child.join()
        assert child.exitcode == 0
        db.put("parent", "")


def fork_asyncio(url: str) -> None:
    async def child(db: envelopedb.AsyncClient) -> None:
        async with db:
            await db.put("child", "CLOSED")

    async def main() -> None:
        async with envelopedb.connect_async(url) as db:
            await db.put("parent", "")
            process = multiprocessing.get_context("fork").Process(target=lambda: asyncio.run(child(db)))
            process.start()
            process.join()
            assert process.exitcode == 0
            await db.put("parent", "")

    asyncio.run(main())


def outlive(url: str) -> None:
    db = envelopedb.connect(url)
    if os.fork() == 0:
        sys.stdin.read()
        os._exit(0)
    db.close()


def descriptors(url: str) -> None:
    before = os.listdir("/dev/fd")
    with envelopedb.connect(url) as db:
        assert os.listdir("/dev/fd") != before
    assert os.listdir("/dev/fd") == before, db


def interrupt(url: str) -> None:
    def raise_once(*_: object) -> None:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        raise KeyboardInterrupt

    signal.signal(signal.SIGINT, raise_once)
    with envelopedb.connect(url) as db:
        try:
            db.put("interrupted", "")
        except KeyboardInterrupt:
            db.put("after", "")


def no_close(url: str) -> None:
    db = envelopedb.connect(url)
    db.lock("lock", ttl=3600)
    db.put("k", "")


def after_main(url: str) -> None:
    db = envelopedb.connect(url.replace("127.0.0.1", "localhost"))

    def work() -> None:
        threading.main_thread().join()
        db.put("k", "")

    threading.Thread(target=work).start()


if __name__ == "__main__":
    _connection.TICK_SECONDS = _pool.DIAL_SECONDS = _engine.CLOSE_SECONDS = 60
    globals()[sys.argv[1]](sys.argv[2])
