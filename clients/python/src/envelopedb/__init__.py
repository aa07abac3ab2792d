"""The Python driver for EnvelopeDB. Start with `connect`, or for asyncio with `connect_async`."""

from ._bucket import AsyncBucket
from ._client import AsyncClient, AsyncJsonBucket, connect_async
from ._collections import (
    AsyncHash,
    AsyncHashInTransaction,
    AsyncList,
    AsyncListInTransaction,
    AsyncSet,
    AsyncSetInTransaction,
    AsyncSortedSet,
    AsyncSortedSetInTransaction,
    AsyncStream,
    AsyncStreamInTransaction,
)
from ._errors import Error, InvalidError, LockLostError, TimedOutError
from ._lock import AsyncLock, AsyncObserver
from ._replies import Page, Scored, StreamEntry
from ._streams import AsyncFeed, AsyncScan, AsyncSubscription
from ._sync import Bucket, Client, Feed, JsonBucket, Lock, Observer, Scan, Subscription, Transaction, connect
from ._sync_collections import (
    Hash,
    HashInTransaction,
    List,
    ListInTransaction,
    Set,
    SetInTransaction,
    SortedSet,
    SortedSetInTransaction,
    Stream,
    StreamInTransaction,
)
from ._transaction import AsyncTransaction
from ._values import Change, Check, Consistency, Data, Delete, Duration, Entry, Hit, Message, Put, Stale
from ._version import __version__

__all__ = [
    "AsyncBucket",
    "AsyncClient",
    "AsyncFeed",
    "AsyncHash",
    "AsyncHashInTransaction",
    "AsyncJsonBucket",
    "AsyncList",
    "AsyncListInTransaction",
    "AsyncLock",
    "AsyncObserver",
    "AsyncScan",
    "AsyncSet",
    "AsyncSetInTransaction",
    "AsyncSortedSet",
    "AsyncSortedSetInTransaction",
    "AsyncStream",
    "AsyncStreamInTransaction",
    "AsyncSubscription",
    "AsyncTransaction",
    "Bucket",
    "Change",
    "Check",
    "Client",
    "Consistency",
    "Data",
    "Delete",
    "Duration",
    "Entry",
    "Error",
    "Feed",
    "Hash",
    "HashInTransaction",
    "Hit",
    "InvalidError",
    "JsonBucket",
    "List",
    "ListInTransaction",
    "Lock",
    "LockLostError",
    "Message",
    "Observer",
    "Page",
    "Put",
    "Scan",
    "Scored",
    "Set",
    "SetInTransaction",
    "SortedSet",
    "SortedSetInTransaction",
    "Stale",
    "Stream",
    "StreamEntry",
    "StreamInTransaction",
    "Subscription",
    "TimedOutError",
    "Transaction",
    "__version__",
    "connect",
    "connect_async",
]
