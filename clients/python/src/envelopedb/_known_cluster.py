"""What a client knows of the cluster that serves its database, to find and recognize the successor.

See "A successor" in docs/protocol.md.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ._url import Address
from .v1 import envelopedb_pb2 as pb

_MOVED = "the cluster has moved to "


@dataclass
class KnownCluster:
    seeds: Sequence[Address]  # From the URL or the predecessor, or where this cluster was found.
    needs_primary: bool = False  # False for a client that may have been started at a standby on purpose.
    standbys: Sequence[Address] = ()
    history: str = ""
    ancestors: Sequence[str] = ()

    def learn(self, lineage: pb.Lineage) -> None:
        """A node that lags or has just joined knows less, and erases nothing."""
        self.ancestors = tuple(lineage.ancestors) or self.ancestors
        if lineage.history:
            self.history, self.needs_primary = lineage.history, True
            self.standbys = _addresses(lineage.standbys)

    def is_succeeded_by(self, lineage: pb.Lineage) -> bool:
        return _is_among(self.history, lineage.ancestors)

    def objection_to(self, lineage: pb.Lineage) -> str | None:
        """Why the client must not use a node, whatever its address."""
        if lineage.is_standby and self.needs_primary:
            return "the node is a standby"
        return "the node's cluster has been replaced" if _is_among(lineage.history, self.ancestors) else None


def successor_in(message: str) -> list[Address]:
    """The addresses with which a retired cluster has ended a connection, if any."""
    return _addresses(message.removeprefix(_MOVED).split(",")) if message.startswith(_MOVED) else []


def _is_among(history: str, ancestors: Iterable[str]) -> bool:
    return history != "" and any(one.startswith(history) for one in ancestors)


def _addresses(texts: Iterable[str]) -> list[Address]:
    parts = (text.rpartition(":") for text in texts)
    return [Address(host.strip("[]"), int(port)) for host, _, port in parts if port.isdecimal()]
