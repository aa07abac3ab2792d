"""The conformance agent (see clients/conformance). Its argument is `sync` or `asyncio`.

Both clients have the same API, so one set of handlers serves both: `done` awaits a result only if it must.
The sync agent runs each request in a thread, and uses a timeout where it is asked to cancel.
"""

import asyncio
import inspect
import json
import math
import re
import sys
import threading
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

import envelopedb
from envelopedb import Check, Delete, Page, Put, Scored, Stale, StreamEntry

IS_SYNC = sys.argv[1:] == ["sync"]

Json = dict[str, Any]
named: dict[str, dict[str, Any]] = {"client": {}, "feed": {}, "lock": {}, "observer": {}, "subscription": {}}
output = threading.Lock()


class CallbackError(Exception):
    pass


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


def run_now(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("the sync client suspended")


def raw(text: str | None) -> Any:
    return None if text is None else text.encode("latin-1")


def text(data: bytes | None) -> str | None:
    return None if data is None else data.decode("latin-1")


def seconds(ms: float | None) -> float | None:
    return None if ms is None else ms / 1000


def shape(reply: object) -> object:
    match reply:
        case None | bool():
            return reply
        case bytes():
            return {"data": text(reply)}
        case str():
            return {"text": reply}
        case int():
            return {"integer": str(reply)}
        case float():
            return {"real": reply}
        case list():
            return {"list": [shape(item) for item in reply]}
        case dict():
            return {"map": [[shape(name), shape(value)] for name, value in reply.items()]}
    raise AssertionError(f"unexpected reply {reply!r}")


async def handle(ask: Json) -> object:
    """The operations that need no bucket."""
    timeout = seconds(ask.get("timeoutMs"))
    match ask["op"]:
        case "connect":
            connect: Any = envelopedb.connect if IS_SYNC else envelopedb.connect_async
            idle = seconds(ask.get("sessionIdleMs"))
            named["client"][ask["client"]] = await done(connect(ask["url"], session_idle=idle))
        case "close":
            await done(named["client"][ask["client"]].close())
        case "feedNext":
            change = await done(named["feed"][ask["feed"]].next(timeout))
            return {**vars(change), "key": text(change.key), "value": text(change.value)}
        case "feedClose":
            await done(named["feed"][ask["feed"]].close())
        case "messageNext":
            message = await done(named["subscription"][ask["subscription"]].next(timeout))
            return "gap" if message.type == "gap" else [text(message.channel), text(message.payload)]
        case "unsubscribe":
            await done(named["subscription"][ask["subscription"]].close())
        case "isHeld":
            return named["lock"][ask["lock"]].held
        case "awaitLost":
            if not await done(named["lock"][ask["lock"]].wait_lost(timeout)):
                raise envelopedb.Error("TIMEOUT", "the lock is still held")
        case "unlock":
            await done(named["lock"][ask["lock"]].release(timeout=timeout))
        case "observeNext":
            return text(await done(named["observer"][ask["observer"]].next(timeout)))
        case "observeClose":
            await done(named["observer"][ask["observer"]].close())
        case _:
            client = named["client"][ask["client"]]
            return await handle_in(client.bucket(ask["bucket"]) if "bucket" in ask else client, ask)
    return None


async def handle_in(db: Any, ask: Json) -> object:
    write: Json = {"timeout": seconds(ask.get("timeoutMs"))}
    read = {**write, "consistency": ask.get("level", "linearizable")}
    if ask.get("level") == "stale":
        read["consistency"] = Stale(seconds(ask.get("maxAgeMs")), ask.get("minRevision", 0))
    expiring = {**write, "ttl": seconds(ask["ttlMs"])} if "ttlMs" in ask else write
    key, name = raw(ask.get("key")), raw(ask.get("name"))
    value = raw(ask.get("value", "")) * ask.get("repeat", 1)
    match ask["op"]:
        case "get":
            return text(await done(db.get(key, **read)))
        case "entry":
            entry = await done(db.entry(key, **read))
            return entry and {"value": text(entry.value), "revision": entry.revision}
        case "has":
            return await done(db.has(key, **read))
        case "getMany":
            return [text(one) for one in await done(db.get_many(map(raw, ask["keys"]), **read))]
        case "put":
            return await done(db.put(key, value, **expiring))
        case "putIf":
            condition = {"if_revision": ask.get("ifRevision"), "if_exists": ask.get("ifExists")}
            return await done(
                db.put_if(key, value, if_value=raw(ask.get("ifValue")), **condition, **expiring)
            )
        case "delete":
            return await done(db.delete(key, **write))
        case "length":
            found = await done(db.get(key, **read))
            return None if found is None else len(found)
        case "increment":
            return str(await done(db.increment(key, int(ask["by"]), **write)))
        case "expire":
            return await done(db.expire(key, **expiring))
        case "persist":
            return await done(db.persist(key, **write))
        case "ttl":
            ttl = await done(db.ttl(key, **read))
            return None if ttl is None else -1 if ttl == math.inf else round(ttl * 1000)
        case "jsonGet":
            part = await done(db.json_get(key, ask["path"], default=..., **read))
            return None if part is ... else {"json": part}
        case "jsonSet":
            return await done(db.json_set(key, ask["path"], ask["json"], **write))
        case "jsonDelete":
            return await done(db.json_delete(key, ask["path"], **write))
        case "vectorAdd":
            element, attributes = raw(ask["element"]), ask.get("attributes")
            return await done(db.vector_add(key, element, ask["vector"], attributes=attributes, **write))
        case "vectorRemove":
            return await done(db.vector_remove(key, raw(ask["element"]), **write))
        case "vectorSearch":
            options = {one: ask[one] for one in ("index", "count", "filter", "exact") if one in ask}
            hits = await done(db.vector_search(ask["vector"], key=key, **options, **read))
            return [{"name": text(hit.name), "score": hit.score, "value": text(hit.value)} for hit in hits]
        case "command":
            return shape(await done(db.command(*map(raw, ask["words"]), **read)))
        case "collection":
            return plain(await done(call_on(db, ask, {}, read if "level" in ask else write)))
        case "scan":
            return await scan(db, ask, read)
        case "batch":
            checks = [
                Check(raw(one["key"]), one.get("revision"), raw(one.get("value")), one.get("bucket"))
                for one in ask.get("checks", [])
            ]
            return await done(db.batch(map(write_of, ask.get("writes", [])), checks=checks, **write))
        case "transaction":
            lock = named["lock"][ask["lock"]] if "lock" in ask else None

            def callback(transaction: Any) -> Any:
                work = play(transaction, ask["steps"])
                return run_now(work) if IS_SYNC else work

            return await done(db.transaction(callback, lock=lock, **write))
        case "feedOpen":
            feed = await done(db.feed(raw(ask.get("prefix", "")), position=ask.get("position", ""), **write))
            named["feed"][ask["feed"]] = feed
            return feed.position
        case "lock" | "tryLock" | "campaign":
            method = db.try_lock if ask["op"] == "tryLock" else getattr(db, ask["op"])
            lock = await done(method(name, *([value] if ask["op"] == "campaign" else []), **expiring))
            if lock is not None:
                named["lock"][ask["lock"]] = lock
            return lock and lock.token
        case "publish":
            return await done(db.publish(name, value, **write))
        case "subscribe":
            opening = db.subscribe(*ask["channels"], patterns=ask.get("patterns", False), **write)
            named["subscription"][ask["subscription"]] = await done(opening)
            return None
        case "leader":
            return text(await done(db.leader(name, **read)))
        case "observeOpen":
            named["observer"][ask["observer"]] = await done(db.observe(name, **write))
            return None
    raise AssertionError(f"unknown op {ask['op']}")


def call_on(owner: Any, ask: Json, place: Json, options: Json) -> Any:
    kind, call = (re.sub("(?<=.)([A-Z])", r"_\1", ask[one]).lower() for one in ("collection", "call"))
    given: list[Any] = []
    for one in ask.get("args", []):
        is_spread = isinstance(one, list) and not (one and isinstance(one[0], list))
        given.extend(map(raw, one) if is_spread else [argument(one)])
    if call.startswith("wait_"):
        options = {**options, "wait": given.pop()}
    return getattr(getattr(owner, kind)(raw(ask["key"]), **place), call)(*given, **options)


def argument(given: Any) -> Any:
    match given:
        case "Infinity" | "-Infinity":
            return float(given)
        case str():
            return raw(given)
        case {"ms": ms}:
            return seconds(ms)
        case list():
            return {raw(name): argument(value) for name, value in given}
    return given


def plain(result: object) -> object:
    match result:
        case bytes():
            return text(result)
        case float() if math.isinf(result):
            return json.dumps(result)
        case Scored() | StreamEntry():
            return {name: plain(part) for name, part in result._asdict().items()}
        case Page():
            return {"cursor": result.cursor, "items": plain(result.items)}
        case dict():
            return {text(name): plain(part) for name, part in result.items()}
        case list():
            return [plain(item) for item in result]
    return result


def write_of(write: Json) -> Put | Delete:
    if write["value"] is None:
        return Delete(raw(write["key"]), write.get("bucket"))
    return Put(raw(write["key"]), raw(write["value"]), seconds(write.get("ttlMs")), write.get("bucket"))


async def scan(db: Any, ask: Json, read: Json) -> list[object]:
    options: Json = {one: raw(ask[one]) for one in ("prefix", "start", "end") if one in ask}
    options |= {one: ask[one] for one in ("reverse", "limit") if one in ask}
    cursor = (db.keys if ask.get("keysOnly") else db.scan)(**options, **read)
    found: list[object] = []
    try:
        while len(found) != ask.get("take"):
            item = next(cursor, None) if IS_SYNC else await anext(cursor, None)
            if item is None:
                break
            found.append(text(item) if isinstance(item, bytes) else [text(part) for part in item])
    finally:
        await done(cursor.close())
    return found


async def play(transaction: Any, steps: list[Json]) -> list[object]:
    seen: list[object] = []
    for step in steps:
        key, bucket = raw(step.get("key")), step.get("bucket")
        match step["op"]:
            case "get":
                seen.append(text(await done(transaction.get(key, bucket=bucket))))
            case "put":
                transaction.put(key, raw(step["value"]), bucket=bucket)
            case "delete":
                transaction.delete(key, bucket=bucket)
            case "add":
                number = int(await done(transaction.get(key, bucket=bucket)) or 0)
                transaction.put(key, str(number + int(step["by"])), bucket=bucket)
            case "collection":
                result = await done(call_on(transaction, step, {"bucket": bucket}, {}))
                if step.get("isRead"):
                    seen.append(plain(result))
            case _:
                raise CallbackError
    return seen


async def answer(ask: Json) -> None:
    cancels = "cancelAfterMs" in ask
    reply: Json = {"id": ask["id"]}
    try:
        if cancels and not IS_SYNC:
            reply["result"] = await asyncio.wait_for(handle(ask), ask["cancelAfterMs"] / 1000)
        else:
            reply["result"] = await handle({**ask, "timeoutMs": ask["cancelAfterMs"]} if cancels else ask)
    except envelopedb.Error as error:
        code = "CANCELLED" if cancels and IS_SYNC and error.code == "TIMEOUT" else error.code
        reply["error"] = {"code": code, "mayHaveApplied": error.may_have_applied, "message": error.message}
    except Exception as error:
        codes: dict[type, str] = {TimeoutError: "CANCELLED", CallbackError: "CALLBACK"}
        code = codes.get(type(error), "AGENT")
        reply["error"] = {"code": code, "mayHaveApplied": False, "message": repr(error)}
    with output, suppress(BrokenPipeError):
        print(json.dumps(reply), flush=True)


def serve_sync() -> None:
    for line in sys.stdin.buffer:
        threading.Thread(target=run_now, args=[answer(json.loads(line))], daemon=True).start()
    output.acquire()  # No thread may be printing while the interpreter exits.


async def serve_asyncio() -> None:
    tasks = set()
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        task = asyncio.create_task(answer(json.loads(line)))
        tasks.add(task)
        task.add_done_callback(tasks.discard)


if __name__ == "__main__":
    if IS_SYNC:
        serve_sync()
    else:
        asyncio.run(serve_asyncio())
