"""What is special to the asyncio client: cancelling, closing and its event loop."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from fake_node import PATIENCE, FakeNode

import envelopedb


def test_cancelling_sends_cancel_and_frees_the_lane(node: FakeNode) -> None:
    async def main() -> None:
        async with envelopedb.connect_async(node.url) as db:
            call = asyncio.create_task(db.put("k", "v"))
            first = await asyncio.to_thread(node.take, "operation")
            call.cancel()
            assert (await asyncio.to_thread(node.take, "cancel")).request.id == first.request.id
            first.result(revision=1)
            call = asyncio.create_task(db.put("k", "v"))
            second = await asyncio.to_thread(node.take, "operation")
            second.result(revision=2)
            assert (await call, second.request.once.lane, second.request.once.number) == (2, 0, 2)

    asyncio.run(main())


def test_a_cancelled_acquisition_is_released(node: FakeNode) -> None:
    async def main() -> None:
        async with envelopedb.connect_async(node.url) as db:
            call = asyncio.create_task(db.lock("l", ttl=PATIENCE))
            await asyncio.to_thread(node.take, "operation")
            call.cancel()
            await asyncio.to_thread(node.take, "cancel")
            await asyncio.to_thread(node.take, "transaction")

    asyncio.run(main())


def test_ten_thousand_calls_get_their_own_answers(node: FakeNode, threads: ThreadPoolExecutor) -> None:
    def serve() -> None:
        for asked in reversed([node.take("operation") for _ in range(10_000)]):
            asked.result(number=asked.request.operation.increment.by)

    async def main() -> list[int]:
        async with envelopedb.connect_async(node.url, timeout=PATIENCE) as db:
            return await asyncio.gather(*(db.increment("k", by) for by in range(10_000)))

    threads.submit(serve)
    assert asyncio.run(main()) == list(range(10_000))


def test_closing_leaves_no_task_and_no_timer(node: FakeNode) -> None:
    async def main() -> None:
        db = await envelopedb.connect_async(node.url)
        acquiring = asyncio.create_task(db.lock("l", ttl=3600))
        (await asyncio.to_thread(node.take, "operation")).result(ok=True)
        lock = await acquiring
        call = asyncio.create_task(db.get("k"))
        node.greets = False
        (await asyncio.to_thread(node.take, "operation")).peer.drop()
        await db.close()
        with pytest.raises(envelopedb.Error, match="CLOSED"):
            await call
        assert await lock.wait_lost()
        assert asyncio.all_tasks() == {asyncio.current_task()}
        assert all(timer.cancelled() for timer in vars(asyncio.get_running_loop())["_scheduled"])

    asyncio.run(main())


def test_cancelling_connect_closes_the_socket(node: FakeNode) -> None:
    async def main() -> None:
        node.greets = False
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(envelopedb.connect_async(node.url), 0.05)
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(main())
    assert all(peer.ended.wait(PATIENCE) for peer in node.peers)


def test_another_loop_is_refused(node: FakeNode) -> None:
    async def main() -> None:
        async with envelopedb.connect_async(node.url) as db:
            with pytest.raises(RuntimeError, match="event loop that connected it"):
                await asyncio.to_thread(asyncio.run, db.get("k"))

    asyncio.run(main())
