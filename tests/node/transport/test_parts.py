"""Splitting and joining messages, with parts that are lost, forged or never acknowledged."""

import asyncio
from collections.abc import Sequence

import pytest

from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.transport.parts import (
    MAX_CHANNELS_PER_PEER,
    MAX_QUEUED_BYTES,
    MIN_PART_BYTES,
    TARGET_DELAY_S,
    Channel,
    ChannelTable,
    SendWindow,
    decode_part,
)
from lms_desktop.protocol.peers import MAX_PART_BYTES, MessagePart, PartAck
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES
from lms_desktop.wire import WireError, encode
from tests.support.async_tests import async_test
from tests.support.polling import eventually

LONG = bytes(range(256)) * 100


def discard(frames: Sequence[bytes]) -> bool:
    return True


@async_test
async def test_short_message_keeps_its_place_behind_a_long_one() -> None:
    receiver = Channel(discard, DEFAULT_TIMEOUTS)
    received: list[Sequence[bytes]] = []

    def deliver(frames: Sequence[bytes]) -> bool:
        if len(frames) == 2:
            received.append(frames)
            return True
        part = decode_part(frames[0])
        assert isinstance(part, MessagePart)
        if message := receiver.on_part(part):
            received.append(message)
        asyncio.get_running_loop().call_soon(sender.on_ack, PartAck(part.number, 0))
        return True

    sender = Channel(deliver, DEFAULT_TIMEOUTS)
    for body in (LONG, b"short", LONG[::-1]):
        sender.send(b"header", body)
    await eventually(lambda: not sender.is_sending)
    assert received == [(b"header", LONG), (b"header", b"short"), (b"header", LONG[::-1])]


@async_test
async def test_message_with_a_missing_part_is_dropped() -> None:
    channel = Channel(discard, DEFAULT_TIMEOUTS)
    assert channel.on_part(MessagePart(1, 0, 3, 0, b"header", b"a")) is None
    assert channel.on_part(MessagePart(3, 0, 3, 2, b"", b"c")) is None
    assert channel.on_part(MessagePart(2, 0, 3, 1, b"", b"b")) is None
    assert channel.on_part(MessagePart(4, 0, 1, 0, b"header", b"d")) == (b"header", b"d")


@pytest.mark.parametrize(
    "fields",
    [
        (MAX_MESSAGE_BYTES + 1, 0, b"", b"a"),
        (10, 10, b"", b"a"),
        (10, 0, b"", b""),
        (MAX_MESSAGE_BYTES, 0, b"", bytes(MAX_PART_BYTES + 1)),
    ],
    ids=["long message", "past the end", "empty", "long part"],
)
def test_invalid_part_is_rejected(fields: tuple[int, int, bytes, bytes]) -> None:
    with pytest.raises(WireError):
        decode_part(encode([1, 1, 0, *fields]))


@async_test
async def test_unacknowledged_messages_are_bounded_and_expire() -> None:
    channel = Channel(discard, Timeouts(transfer_silence_s=0.05))
    body = bytes(1 << 20)
    accepted = sum(channel.send(b"header", body) for _ in range(100))
    assert accepted * len(body) == MAX_QUEUED_BYTES
    await eventually(lambda: not channel.is_sending)


@async_test
async def test_more_connections_do_not_give_a_peer_more_memory() -> None:
    table = ChannelTable(discard, DEFAULT_TIMEOUTS)
    other = table.get(b"other peer", b"route")
    other.send(b"header", LONG)
    channels = []
    for route in range(20):
        channels.append(table.get(b"peer", bytes([route])))
        channels[-1].send(b"header", LONG)
    assert sum(channel.is_sending for channel in channels) == MAX_CHANNELS_PER_PEER
    assert other.is_sending


@pytest.mark.parametrize(("bytes_per_s", "base_rtt_s"), [(32_000, 0.002), (250_000, 0.03), (250_000, 0.6)])
def test_window_fills_the_link_with_a_short_queue(bytes_per_s: int, base_rtt_s: float) -> None:
    window = SendWindow(MAX_PART_BYTES)
    window.on_acknowledged(MIN_PART_BYTES, MIN_PART_BYTES, base_rtt_s)
    for _ in range(500):
        rtt_s = max(base_rtt_s, window.size / bytes_per_s)
        window.on_acknowledged(window.part_bytes, int(window.size), rtt_s)
    assert window.size / bytes_per_s == pytest.approx(base_rtt_s + TARGET_DELAY_S, rel=0.1)


@pytest.mark.parametrize("slow_bytes_per_s", [32_000, 125_000])
def test_parts_are_large_only_while_the_link_is_fast(slow_bytes_per_s: int) -> None:
    window = SendWindow(4096)
    window.size = 128 << 10
    assert window.part_bytes == 4096
    window.record_speed(100_000, 0, 0.01)
    assert window.part_bytes == 32 << 10
    window.record_speed(window.part_bytes, 1, 1 + window.part_bytes / slow_bytes_per_s)
    assert window.part_bytes == 4096
