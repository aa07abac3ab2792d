"""The connections of a client, one to each node in use: dialling, and routing by the shard map."""

import asyncio
import random
import socket
import ssl
from binascii import crc_hqx
from bisect import bisect_right
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from ipaddress import ip_address
from time import monotonic

from ._connection import BadCertificateError, Connection, network_error
from ._errors import Error, error_of
from ._known_cluster import KnownCluster, successor_in
from ._url import Address, Url
from .v1 import envelopedb_pb2 as pb

DIAL_SECONDS = 3.0
DIAL_WITH_PASSWORD_SECONDS = 10.0
NEXT_ADDRESS_SECONDS = 0.5  # A name's next address is dialled too if none has answered after this long.


@dataclass(frozen=True)
class Settings:
    url: Url
    tls: ssl.SSLContext | None
    hello: pb.Hello
    timeout: float
    session_idle_ms: int


def slot_of(key: bytes) -> int:
    start = key.find(b"{") + 1
    if start:
        end = key.find(b"}", start)
        if end > start:
            key = key[start:end]
    return crc_hqx(key, 0) % 16384


def backoff(failures: int, shortest: float, longest: float) -> float:
    """A random pause in seconds, which doubles with each failure after the first."""
    return min(longest, shortest * 2.0 ** min(failures - 1, 16) * random.uniform(1, 2))


async def _resolve(address: Address) -> list[Address]:
    with suppress(ValueError):
        ip_address(address.host)
        return [address]  # Asking the resolver would start a thread.
    lookup = asyncio.get_running_loop().getaddrinfo(*address, type=socket.SOCK_STREAM)
    try:
        found = [entry[4] for entry in await asyncio.wait_for(lookup, DIAL_SECONDS)]
    except TimeoutError:
        raise OSError(f"the name was not resolved within {DIAL_SECONDS:g} s") from None
    # An IPv6 address may have a scope.
    return [
        Address(f"{host}%{rest[1]}" if any(rest[1:]) else str(host), int(port)) for host, port, *rest in found
    ]


@dataclass
class _Target:
    """What is known of an address."""

    dial: asyncio.Task[None] | None = None
    connection: Connection | None = None
    failures: int = 0
    failure: Error | None = None
    not_before: float = 0


class Pool:
    def __init__(self, settings: Settings, on_dialled: Callable[[Error | None], None]) -> None:
        """`on_dialled` runs after each dial. It gets an error if no call should wait for another dial."""
        self.open: dict[int, Connection] = {}
        self.nodes: dict[int, Address] = {}
        self.connections: set[Connection] = set()  # The open ones, and those that are being dialled.
        self.last_failure = ""
        self._settings = settings
        self._on_dialled = on_dialled
        self._cluster = KnownCluster(settings.url.addresses)
        self._targets: dict[Address, _Target] = {}
        self._identities: dict[Address, int] = {}
        self._first_slots = [0]
        self._leaders = [0]
        self._has_connected = False
        self._is_closed = False

    def pick(self, key: bytes | None, avoid: int) -> Connection | None:
        """The best open connection for a key. Dials in the background if a better one is missing."""
        if key is not None:
            leaders = self._leaders
            leader = leaders[bisect_right(self._first_slots, slot_of(key)) - 1 if len(leaders) > 1 else 0]
            connection = self.open.get(leader)
            if connection is None:
                if leader in self.nodes:
                    self._dial(self.nodes[leader])
            elif leader != avoid:
                return connection
        # At random, so that a call does not alternate between two nodes that are cut off from the rest.
        if others := [connection for connection in self.open.values() if connection.node != avoid]:
            return random.choice(others)
        self.dial_all()
        return self.open.get(avoid)

    def dial_all(self) -> None:
        if not self.open:
            for address in (*self._cluster.seeds, *self._cluster.standbys):
                self._dial(address)
        for node, address in self.nodes.items():
            if node not in self.open:
                self._dial(address)

    async def reach(self, node: int) -> Connection | None:
        """The connection to this very node, after at most one dial."""
        if node in self.nodes and node not in self.open and (dial := self._dial(self.nodes[node])):
            await asyncio.wait([dial])
        return self.open.get(node)

    async def close(self) -> None:
        self._is_closed = True
        dials = [target.dial for target in self._targets.values() if target.dial is not None]
        for dial in dials:
            dial.cancel()
        await asyncio.gather(*dials, return_exceptions=True)
        for connection in list(self.connections):
            connection.end(error_of("CLOSED", "the client is closed"))
        # A transport closes its socket in the loop's next turn, and with TLS in the one after that.
        for _ in range(3):
            await asyncio.sleep(0)

    def _dial(self, address: Address) -> asyncio.Task[None] | None:
        target = self._targets.get(address) or self._targets.setdefault(address, _Target())
        is_open = target.connection is not None and target.connection.failure is None
        if target.dial is None and not is_open and not self._is_closed:
            target.dial = asyncio.create_task(self._run_dial(address, target))
        return target.dial

    async def _run_dial(self, address: Address, target: _Target) -> None:
        await asyncio.sleep(target.not_before - monotonic())
        if not self._is_member(address) and address not in self._cluster.standbys:
            target.dial = None  # It has left the map meanwhile.
            self._on_dialled(None)
            return
        connection = await self._greet_first(address)
        target.dial, target.failure = None, connection.failure
        if connection.failure is None:
            self._has_connected = True
            target.failures = 0
            target.connection = self.open.setdefault(connection.node, connection)
            if target.connection is not connection:
                connection.end(error_of("CLOSED", "another address leads to the same node"))
            self._on_dialled(None)
        else:
            target.failures += 1
            target.not_before = monotonic() + backoff(target.failures, 0.05, 1)
            if self._is_member(address):
                self.last_failure = f"{address}: {connection.failure.message}"
            self._on_dialled(self._verdict())

    def _is_member(self, address: Address) -> bool:
        return address in self._cluster.seeds or address in self._identities

    def _admit(self, address: Address, connection: Connection, welcome: pb.Welcome) -> None:
        cluster, lineage = self._cluster, welcome.shard_map.lineage
        if cluster.is_succeeded_by(lineage):
            self._move([address], connection)
        elif objection := cluster.objection_to(lineage):
            raise error_of("CONNECTION", objection)
        elif not self._is_member(address):
            raise error_of("CONNECTION", "the node is neither a member nor the successor")
        # Behind a forwarded port, an address of the map may lead to another cluster. The seeds are trusted.
        elif address not in cluster.seeds and self._identities[address] not in (0, welcome.identity):
            raise error_of("CONNECTION", "another node than the map's answers at this address")

    def _move(self, seeds: list[Address], kept: Connection) -> None:
        """The successor has the lane of each write that it has, so calls are simply repeated there."""
        self._cluster = KnownCluster(seeds, needs_primary=True)
        self._on_map(pb.ShardMap())
        for connection in self.connections - {kept}:
            connection.end(error_of("CONNECTION", "the cluster has moved"))

    def _new_connection(self, address: Address) -> Connection:
        admit, on_end = partial(self._admit, address), partial(self._on_end, address)
        connection = Connection(self._settings.hello, admit, self._on_map, on_end)
        self.connections.add(connection)
        return connection

    async def _greet_first(self, address: Address) -> Connection:
        """Of a name's addresses, the first that welcomes or refuses the client, or else the last to fail."""
        try:
            untried = await _resolve(address)
        except (OSError, ValueError, OverflowError, RuntimeError) as cause:
            connection = self._new_connection(address)
            connection.end(network_error(cause))
            return connection
        running: dict[asyncio.Task[None], Connection] = {}
        try:
            while True:
                if untried:
                    connection = self._new_connection(address)
                    greeting = self._greet(connection, untried.pop(0), address.host)
                    running[asyncio.create_task(greeting)] = connection
                delay = NEXT_ADDRESS_SECONDS if untried else None
                done, _ = await asyncio.wait(running, timeout=delay, return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    connection = running.pop(task)
                    failure = connection.failure
                    if failure is None or _is_lasting(failure) or not (untried or running):
                        return connection
        finally:
            for task, other in running.items():
                task.cancel()
                other.end(error_of("CLOSED", "the connection is not needed"))
            await asyncio.gather(*running, return_exceptions=True)

    async def _greet(self, connection: Connection, address: Address, name: str) -> None:
        """Returns when the connection is welcomed or has ended. The certificate must have the name."""
        seconds = DIAL_SECONDS if self._settings.url.password is None else DIAL_WITH_PASSWORD_SECONDS
        loop = asyncio.get_running_loop()

        async def connect() -> None:
            tls = self._settings.tls
            try:
                await loop.create_connection(
                    lambda: connection, *address, ssl=tls, server_hostname=name if tls else None
                )
            except (OSError, ValueError, OverflowError, RuntimeError) as cause:
                connection.end(network_error(cause))

        connecting = asyncio.create_task(connect())
        try:
            await asyncio.wait([connection.greeted], timeout=seconds)
        finally:
            connecting.cancel()
            if not connection.greeted.done():
                connection.end(error_of("CONNECTION", f"no answer within {seconds:g} s"))
        await asyncio.wait([connecting])

    def _verdict(self) -> Error | None:
        """Gives up if all addresses have failed: at first for any reason, later only for lasting ones."""
        failures: dict[Address, Error] = {}
        for address in (*self._cluster.seeds, *self.nodes.values()):
            failure = self._targets.setdefault(address, _Target()).failure
            if self.open or failure is None or (self._has_connected and not _is_lasting(failure)):
                return None
            failures[address] = failure
        for address in failures:
            self._targets[address].failure = None
        code = next((one.code for one in failures.values() if _is_lasting(one)), "CONNECTION")
        reasons = "; ".join(f"{address}: {one.message}" for address, one in failures.items())
        return error_of(code, f"cannot connect to {reasons}")

    def _on_map(self, shard_map: pb.ShardMap) -> None:
        self._cluster.learn(shard_map.lineage)
        self.nodes = {node.id: Address(node.host, node.port) for node in shard_map.nodes}
        self._identities = {Address(node.host, node.port): node.identity for node in shard_map.nodes}
        self._first_slots = [shard.first_slot for shard in shard_map.shards] or [0]
        self._leaders = [shard.leader for shard in shard_map.shards] or [0]

    def _on_end(self, address: Address, connection: Connection) -> None:
        self.connections.discard(connection)
        if self.open.get(connection.node) is connection:
            del self.open[connection.node]
        successor = successor_in(connection.failure.message if connection.failure else "")
        # The successor's name may still lead to the retired cluster.
        if successor and address not in successor and self._is_member(address):
            self._move(successor, connection)


def _is_lasting(error: Error) -> bool:
    return error.code in ("UNAUTHENTICATED", "PROTOCOL") or isinstance(error, BadCertificateError)
