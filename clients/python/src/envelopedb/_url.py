"""Parses `envelopedb://user:password@host1:9001,host2/bucket`. Errors never quote it: it has a password."""

import ipaddress
import re
import ssl
from dataclasses import dataclass, field
from typing import NamedTuple
from urllib.parse import unquote_to_bytes

from ._errors import Error, error_of

DEFAULT_PORT = 9001

_URL = re.compile(r"envelopedb(s?)://(?:([^/?#]*)@)?([^/?#]*)(?:/([^/?#]*))?(?:\?([^#]*))?", re.IGNORECASE)
_HOST = re.compile(r"(?:\[([^\]]+)\]|([\w.-]+))(?::([0-9]{1,5}))?")


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True)
class Url:
    addresses: tuple[Address, ...]
    bucket: str = "default"
    user: str = ""
    password: bytes | None = field(default=None, repr=False)
    tls: dict[str, str] | None = None
    """The files `ca`, `cert` and `key`, as far as they are given. None without TLS."""


def parse_url(text: str) -> Url:
    match = _URL.fullmatch(text)
    if match is None:
        raise _bad("it must look like envelopedb://user:password@host1:9001,host2/bucket")
    secure, credentials, hosts, bucket, query = match.groups("")
    user, colon, password = credentials.partition(":")
    files = _parameters(query)
    if files and not secure:
        raise _bad("ca, cert and key need envelopedbs://")
    if ("cert" in files) != ("key" in files):
        raise _bad("cert and key must be given together")
    return Url(
        addresses=tuple(dict.fromkeys(_address(host) for host in hosts.split(","))),
        bucket=_text(bucket) or "default",
        user=_text(user),
        password=_unescape(password) if colon else None,
        tls=files if secure else None,
    )


def tls_context(files: dict[str, str]) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if "ca" in files:
            context.load_verify_locations(files["ca"])
        else:
            context.load_default_certs()
        if "cert" in files:
            # Without a password, OpenSSL would prompt on the terminal for an encrypted key.
            context.load_cert_chain(files["cert"], files["key"], password="")
    except (OSError, ValueError) as cause:
        raise _bad(f"cannot load {' or '.join(files.values())}: {cause}") from cause
    return context


def _address(text: str) -> Address:
    match = _HOST.fullmatch(text)
    if match is None:
        raise _bad("a host must be name, name:port or [IPv6 address]:port")
    ipv6, name, port = match.groups()
    if ipv6:
        try:
            ipaddress.IPv6Address(ipv6)
        except ValueError:
            raise _bad("brackets must hold an IPv6 address") from None
    if port and not 0 < int(port) < 65536:
        raise _bad("a port must be from 1 to 65535")
    return Address(ipv6 or name, int(port or DEFAULT_PORT))


def _parameters(query: str) -> dict[str, str]:
    files: dict[str, str] = {}
    for pair in filter(None, query.split("&")):
        name, _, value = pair.partition("=")
        if name not in ("ca", "cert", "key") or name in files or not value:
            raise _bad("the only parameters are ca=FILE, cert=FILE and key=FILE, each at most once")
        files[name] = _text(value)
    return files


def _unescape(text: str) -> bytes:
    if re.search(r"%(?![0-9a-fA-F]{2})", text):
        raise _bad("a % must be followed by two hexadecimal digits")
    return unquote_to_bytes(text)


def _text(text: str) -> str:
    try:
        return _unescape(text).decode()
    except UnicodeError:
        raise _bad("user, bucket and file names must be UTF-8") from None


def _bad(reason: str) -> Error:
    return error_of("INVALID", f"bad URL: {reason}")
