"""The Python driver for EnvelopeDB. Start with `connect`, or for asyncio with `connect_async`."""

from ._bucket import AsyncBucket
from ._client import AsyncClient, AsyncJsonBucket, connect_async
from ._errors import Error, InvalidError, LockLostError, TimedOutError
from ._lock import AsyncLock, AsyncObserver
from ._streams import AsyncFeed, AsyncScan
from ._sync import Bucket, Client, Feed, JsonBucket, Lock, Observer, Scan, Transaction, connect
from ._transaction import AsyncTransaction
from ._values import Change, Check, Consistency, Data, Delete, Duration, Entry, Hit, Put, Stale
from ._version import __version__

__all__ = [
    "AsyncBucket",
    "AsyncClient",
    "AsyncFeed",
    "AsyncJsonBucket",
    "AsyncLock",
    "AsyncObserver",
    "AsyncScan",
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
    "Hit",
    "InvalidError",
    "JsonBucket",
    "Lock",
    "LockLostError",
    "Observer",
    "Put",
    "Scan",
    "Stale",
    "TimedOutError",
    "Transaction",
    "__version__",
    "connect",
    "connect_async",
]
