"""Serialisation and validation of Raft messages."""

from typing import Any

import msgpack
import pytest

from lms_desktop.protocol.consensus import (
    AppendEntries,
    AppendReply,
    Configuration,
    ConfigurationError,
    Entry,
    InstallSegments,
    MatchIndex,
    Message,
    Position,
    RequestVote,
    Server,
    TimeoutNow,
    VoteReply,
    VoterMatch,
    decode_configuration,
    encode_configuration,
)
from lms_desktop.wire import WireError, decode, encode

HEAD = bytes(range(32))
ENTRIES = (Entry(5, 3, 1, -5, b"x", HEAD), Entry(6, 3, 0, 0, b"", HEAD))
MATCHES = (VoterMatch(1, MatchIndex(2, 4)), VoterMatch(5, MatchIndex(2, 3)))
MESSAGES: list[Message] = [
    RequestVote(3, True, False, 7, 2, MatchIndex(2, 7)),
    VoteReply(3, False, True, MatchIndex(2, 6)),
    AppendEntries(3, 9, 4, 2, HEAD, 4, MATCHES, ENTRIES),
    AppendEntries(3, 9, 0, 0, bytes(32), 0, (), ()),
    AppendReply(3, 9, True, 4, 6, MatchIndex(3, 6)),
    TimeoutNow(3),
    InstallSegments(3, 9, Position(16, 2, HEAD, -5), MATCHES),
]
INVALID_VALUES: list[Any] = [None, -1, 1 << 63, "text", b"short", 1.5, [1], [[1, 2], 3], {1: 2}]
NAMES = ["request", "vote", "append", "heartbeat", "reply", "timeout", "segments"]


def fields_of(message: Message) -> list[Any]:
    """Return a message's wire array, starting with its tag."""
    array = msgpack.unpackb(encode(message), use_list=False)
    assert isinstance(array, tuple)
    return list(array)


def assert_rejected(array: object) -> None:
    with pytest.raises(WireError):
        decode(Message, encode(array), limit=1 << 20)


@pytest.mark.parametrize("message", MESSAGES, ids=NAMES)
def test_message_round_trips(message: Message) -> None:
    assert decode(Message, encode(message)) == message


@pytest.mark.parametrize("message", MESSAGES, ids=NAMES)
def test_every_field_is_validated(message: Message) -> None:
    tag, *fields = fields_of(message)
    for offset in range(len(fields)):
        for invalid in INVALID_VALUES:
            assert_rejected([tag, *fields[:offset], invalid, *fields[offset + 1 :]])
    assert_rejected([tag, *fields[:-1]])
    assert_rejected([tag, *fields, 0])


def test_every_position_field_is_validated() -> None:
    tag, term, round_, position, matches = fields_of(MESSAGES[-1])
    for offset in range(4):
        # timestamps may be negative
        for invalid in (w for w in INVALID_VALUES if not (offset == 3 and w == -1)):
            assert_rejected(
                [tag, term, round_, [*position[:offset], invalid, *position[offset + 1 :]], matches]
            )


@pytest.mark.parametrize("tag", [0, 6, -1, "1", None])
def test_unknown_tags_are_rejected(tag: Any) -> None:
    assert_rejected([tag, 1])


@pytest.mark.parametrize(
    "entry",
    [
        (0, 1, 1, 0, b"", HEAD),
        (1, 0, 1, 0, b"", HEAD),
        (1, 1, 9, 0, b"", HEAD),
        (1, 1, 1, 0, "", HEAD),
        (1, 1, 1, 0, b"", b""),
        (1, True, 1, 0, b"", HEAD),
        (1, 1, 1, 0, b""),
    ],
)
def test_malformed_entries_are_rejected(entry: tuple[Any, ...]) -> None:
    assert_rejected([3, 1, 0, 0, 0, HEAD, 0, [], [entry]])


def test_too_many_entries_or_voters_are_rejected() -> None:
    assert_rejected([3, 1, 0, 0, 0, HEAD, 0, [], [(1, 1, 1, 0, b"", HEAD)] * 1025])
    assert_rejected([3, 1, 0, 0, 0, HEAD, 0, [[1, [1, 1]]] * 65, []])


CONFIGURATION = Configuration.of([Server(3, b"c" * 16), Server(1, b"a" * 16)], [Server(2, b"b" * 16)])


def test_configuration_encoding_is_stable() -> None:
    payload = encode_configuration(CONFIGURATION, 300)
    assert payload.hex() == (
        "92cd012c92" + "92" + "9201c410" + "61" * 16 + "9203c410" + "63" * 16 + "91" + "9202c410" + "62" * 16
    )
    assert decode_configuration(payload) == (CONFIGURATION, 300)


@pytest.mark.parametrize(
    "value",
    [
        [-1, [[], []]],
        [True, [[], []]],
        [0, [[[1, b"a" * 15]], []]],
        [0, [[[0, b"a" * 16]], []]],
        [0, [[[2, b"a" * 16], [1, b"a" * 16]], []]],
        [0, [[[1, b"a" * 16]], [[1, b"a" * 16]]]],
        [0, [[["1", b"a" * 16]], []]],
        [0, [[[1, "a" * 16]], []]],
        [0],
        [0, [[], []], 0],
        {},
        7,
    ],
)
def test_invalid_configurations_are_rejected(value: Any) -> None:
    with pytest.raises(WireError):
        decode_configuration(encode(value))


def test_configuration_rejects_duplicate_machine() -> None:
    with pytest.raises(ConfigurationError, match="twice"):
        Configuration((Server(1, b"a" * 16),), (Server(1, b"b" * 16),))


@pytest.mark.parametrize("payload", [b"", b"\xc1", encode_configuration(CONFIGURATION, 1) + b"\0"])
def test_malformed_configuration_bytes_are_rejected(payload: bytes) -> None:
    with pytest.raises(WireError):
        decode_configuration(payload)
