"""URLs, slots, frames and values: everything that needs no connection."""

import math
import pickle
import random
from datetime import timedelta
from itertools import accumulate

import pytest

import envelopedb
from envelopedb._frames import PREAMBLE, RESPONSE_BYTES_MAX, FrameParser, frame
from envelopedb._pool import backoff, slot_of
from envelopedb._url import Address, Url, parse_url
from envelopedb._values import to_ms


def test_a_url_needs_only_a_host() -> None:
    assert parse_url("envelopedb://db") == parse_url("envelopedb://db/") == Url((Address("db", 9001),))


def test_a_url_with_everything() -> None:
    url = parse_url("envelopedbs://a%40b:p%3A%ff:+@one:1,two,[::1]:3/caf%C3%A9?ca=/a%20b&cert=c&key=k")
    addresses = (Address("one", 1), Address("two", 9001), Address("::1", 3))
    assert url == Url(addresses, "café", "a@b", b"p:\xff:+", {"ca": "/a b", "cert": "c", "key": "k"})


def test_an_empty_password_is_not_a_missing_one() -> None:
    assert parse_url("envelopedb://ada:@db").password == b""
    assert parse_url("envelopedb://ada@db").password is None


@pytest.mark.parametrize(
    "url",
    [
        "db:9001",
        "redis://:secret@db",
        "envelopedb://",
        "envelopedb://:secret@db,",
        "envelopedb://:secret@db:0",
        "envelopedb://:secret@db:65536",
        "envelopedb://:secret@::1",
        "envelopedb://:secret@[db]",
        "envelopedb://ada:secret",
        "envelopedb://ada:secret/more@db",
        "envelopedb://ada:a?secret@db",
        "envelopedb://ada:secret%@db",
        "envelopedb://:secret@db/a/b",
        "envelopedb://:secret@db/%ff",
        "envelopedb://:secret@db#a",
        "envelopedb://:secret@db?ca=a",
        "envelopedbs://db?password=secret",
        "envelopedbs://:secret@db?cert=c",
        "envelopedbs://:secret@db?ca=",
        "envelopedbs://:secret@db?ca=a&ca=b",
    ],
)
def test_a_bad_url_is_refused_without_showing_the_password(url: str) -> None:
    with pytest.raises(envelopedb.InvalidError) as raised:
        parse_url(url)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("key", "hashed"),
    [(b"a{b}c{d}", b"b"), (b"{{a}}", b"{a"), (b"}{123456789}", b"123456789")],
)
def test_only_the_first_tag_counts(key: bytes, hashed: bytes) -> None:
    assert slot_of(key) == slot_of(hashed)


def test_slots_are_those_of_redis_cluster() -> None:
    assert [slot_of(key) for key in (b"123456789", b"foo", b"", b"foo{}{bar}")] == [12739, 12182, 0, 8363]


@pytest.mark.parametrize("seed", range(5))
def test_the_parser_gives_the_complete_frames_of_any_split_and_truncation(seed: int) -> None:
    draw = random.Random(seed)
    for _ in range(40):
        messages = [draw.randbytes(draw.choice([0, 1, 3, 4, 20, 260])) for _ in range(draw.randint(1, 5))]
        data = PREAMBLE + b"".join(map(frame, messages))
        ends = list(accumulate((4 + len(message) for message in messages), initial=4))[1:]
        for longest_read in (1, 3, 50, len(data)):
            parser, at = FrameParser(), 0
            found: list[bytes] = []
            while at < len(data):
                size = draw.randint(1, longest_read)
                found += parser.feed(data[at : at + size])
                at += size
                assert found == messages[: sum(end <= at for end in ends)]


def test_the_parser_refuses_a_long_frame_by_its_length() -> None:
    assert list(FrameParser().feed(PREAMBLE + RESPONSE_BYTES_MAX.to_bytes(4, "big"))) == []
    with pytest.raises(envelopedb.Error, match="too long"):
        list(FrameParser().feed(PREAMBLE + (RESPONSE_BYTES_MAX + 1).to_bytes(4, "big")))


def test_durations_round_up_to_milliseconds() -> None:
    durations: list[envelopedb.Duration] = [1e-12, 0.0011, 2.007, timedelta(minutes=1, microseconds=1)]
    assert [to_ms("ttl", duration) for duration in durations] == [1, 2, 2007, 60_001]


@pytest.mark.parametrize("duration", [0, -1, math.nan, math.inf, timedelta()])
def test_a_duration_must_be_positive(duration: envelopedb.Duration) -> None:
    with pytest.raises(envelopedb.InvalidError):
        to_ms("ttl", duration)


def test_pauses_grow_to_their_limit() -> None:
    assert 0.005 <= backoff(1, 0.005, 0.2) <= 0.01
    assert backoff(10**6, 0.005, 0.2) == 0.2


def test_an_error_can_pass_between_processes() -> None:
    error = pickle.loads(pickle.dumps(envelopedb.TimedOutError("TIMEOUT", "late", True)))
    assert isinstance(error, TimeoutError) and isinstance(error, envelopedb.Error)
    assert (error.code, error.message, error.may_have_applied) == ("TIMEOUT", "late", True)


def test_both_clients_have_the_same_methods() -> None:
    for name in (name for name in envelopedb.__all__ if name.startswith("Async")):
        one, other = (dir(getattr(envelopedb, each)) for each in (name, name.removeprefix("Async")))
        assert {m for m in set(one) ^ set(other) if not m.startswith("_")} <= {"name", "raw", "token"}, name
