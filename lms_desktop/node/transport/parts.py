"""Sends long messages in acknowledged parts (`protocol.peers.MessagePart`).

ZeroMQ reports nothing until a whole message has arrived, and cannot take one back. With parts, both ends can
tell a slow link from a silent peer, short messages overtake long ones, and an abandoned message stops. A
connection carries one long message at a time in each direction, which bounds the memory for reassembly.
"""

import asyncio
import math
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.peers import MAX_PART_BYTES, MessagePart, PartAck
from lms_desktop.wire import decode, encode

MAX_WHOLE_BYTES: Final = 4 << 10
"""A message body up to this size is never split."""
MIN_PART_BYTES: Final = 1_200
"""The smallest part into which a long message is split. It fits in one packet."""
MAX_PARTS_IN_FLIGHT: Final = 32
MAX_WINDOW_BYTES: Final = 512 << 10
SEND_HIGH_WATER: Final = 3 * MAX_PARTS_IN_FLIGHT
"""The size of a socket's send queue, in messages.

It is several times the send window, because ZeroMQ frees a queue's slots in batches.
"""
TARGET_DELAY_S: Final = 0.2
"""The queueing delay that a transfer may cause. It is well below Raft's election timeout."""
FAST_PART_S: Final = 0.025
"""A part may exceed its channel's usual limit if the link has delivered as many bytes in this time."""
MAX_FAST_PART_BYTES: Final = 32 << 10
"""If the link suddenly falls to 256 kbit/s, this still arrives within `RaftSettings.long_message_ms`."""
SPEED_MEMORY_S: Final = 1.0
MAX_QUEUED_BYTES: Final = 16 << 20
MAX_QUEUED_MESSAGES: Final = 1_024
WRITE_RETRY_S: Final = 0.05
MAX_CHANNELS_PER_PEER: Final = 4
_PartOrAck: Final = MessagePart | PartAck

Write = Callable[[Sequence[bytes]], bool]
"""Queues the frames of one message on a connection. Returns False if it is closed or full."""


class ProgressDeadline:
    """The deadline of a transfer, which moves forward as data arrives.

    A transfer that is silent or below the minimum rate reaches the event loop time `at`, and is abandoned.
    """

    def __init__(self, timeouts: Timeouts, now: float) -> None:
        self._timeouts = timeouts
        self.at = now + timeouts.transfer_silence_s

    def extend(self, size: int, now: float) -> None:
        """Postpone the deadline by the time that `size` bytes take at the minimum rate.

        The deadline never moves more than `transfer_silence_s` past `now`, so a fast start cannot excuse a
        long stall.
        """
        earned = self.at + size / self._timeouts.transfer_min_bytes_per_s
        self.at = min(earned, now + self._timeouts.transfer_silence_s)


class SendWindow:
    """The number of unacknowledged bytes to allow, controlled by queueing delay as in LEDBAT (RFC 6817).

    TCP alone fills a slow link's queue until packets are dropped, which stalls heartbeats and autosaves.
    """

    def __init__(self, max_part_bytes: int) -> None:
        self._max_part_bytes = max_part_bytes
        self._base_rtt_s = math.inf
        self._fast_part_bytes = 0
        self._measured_at = -math.inf
        self.size: float = MAX_WHOLE_BYTES

    @property
    def part_bytes(self) -> int:
        """The size of the next part. A slow link gets small ones, so that its progress is seen often."""
        usual = min(int(self.size) // 4, self._max_part_bytes)
        fast = min(int(self.size) // 2, self._fast_part_bytes, MAX_FAST_PART_BYTES)
        return max(MIN_PART_BYTES, usual, fast)

    def record_speed(self, delivered: int, sent_at: float, now: float) -> None:
        """Record that this many bytes, which were in flight at `sent_at`, have just been acknowledged.

        The best recent sample counts, as in BBR, because a busy peer delays its acknowledgements. A quick
        delivery is not extrapolated, because a slow link may let a short burst through at once.
        """
        size = int(delivered * FAST_PART_S / max(now - sent_at, FAST_PART_S))
        if size >= self._fast_part_bytes or now - self._measured_at > SPEED_MEMORY_S:
            self._fast_part_bytes = size
            self._measured_at = now

    def on_acknowledged(self, size: int, in_flight: int, rtt_s: float) -> None:
        """Resize the window after `size` of the `in_flight` bytes were acknowledged in `rtt_s` seconds.

        The window grows while the queueing delay is below `TARGET_DELAY_S`, and shrinks while it is above. It
        can at most double or halve in one round trip.
        """
        self._base_rtt_s = min(self._base_rtt_s, rtt_s)
        gain = max(-0.5, 1 - (rtt_s - self._base_rtt_s) / TARGET_DELAY_S)
        if gain < 0 or 2 * in_flight >= self.size:  # An unused window says nothing about the link.
            largest = min(MAX_PARTS_IN_FLIGHT * self._max_part_bytes, MAX_WINDOW_BYTES)
            self.size = max(MIN_PART_BYTES, min(self.size + gain * size, largest))


@dataclass(slots=True)
class _Outgoing:
    key: int
    header: bytes
    body: bytes
    offset: int = 0


class _SentPart(NamedTuple):
    number: int
    size: int
    sent_at: float
    in_flight_bytes: int  # When it was sent, including itself.


class Channel:
    """One end of one connection. It splits the messages that it sends, and joins the parts that it receives.

    Like the connection, it may lose messages: if a transfer misses its `ProgressDeadline`, all queued and
    partly received messages are dropped.

    Args:
        write: Sends on the connection.
        timeouts: The limits of a `ProgressDeadline`.
        max_part_bytes: The limit on the size of parts, unless the link has proved faster (`FAST_PART_S`).
        is_wanted: Whether the incoming message with this key is still awaited. If not, the sender stops.
    """

    def __init__(
        self,
        write: Write,
        timeouts: Timeouts,
        max_part_bytes: int = MAX_PART_BYTES,
        is_wanted: Callable[[int], bool] = lambda key: True,
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._write = write
        self._timeouts = timeouts
        self._max_part_bytes = max_part_bytes
        self._is_wanted = is_wanted
        self._window = SendWindow(max_part_bytes)
        self._queue: deque[_Outgoing] = deque()
        self._in_flight: deque[_SentPart] = deque()
        self._in_flight_bytes = 0
        self._last_number = 0
        self._first_part: MessagePart | None = None
        self._received = bytearray()
        self._ack: PartAck | None = None
        self._deadline = ProgressDeadline(timeouts, self._loop.time())
        self._flush_timer: asyncio.Handle | None = None
        self._expiry_timer: asyncio.TimerHandle | None = None

    @property
    def is_sending(self) -> bool:
        """Whether anything is queued or unacknowledged."""
        return bool(self._queue or self._in_flight)

    @property
    def sending(self) -> tuple[int, int]:
        """The key of the first queued message and how many of its bytes have been sent, or zeros."""
        return (self._queue[0].key, self._queue[0].offset) if self._queue else (0, 0)

    @property
    def is_expired(self) -> bool:
        """Whether the channel holds no messages and has been idle for long enough to be discarded."""
        return self._expiry_timer is None

    def send(self, header: bytes, body: bytes, key: int = 0) -> bool:
        """Queue a message behind the earlier ones. Return False if too much is queued.

        `key` identifies it to `cancel` and to the receiver's `is_wanted`.
        """
        queued_bytes = sum(len(message.body) for message in self._queue)
        if queued_bytes + len(body) > MAX_QUEUED_BYTES or len(self._queue) >= MAX_QUEUED_MESSAGES:
            return False
        self._start_deadline()
        self._queue.append(_Outgoing(key, header, body))
        self._send_queued()
        return True

    def cancel(self, key: int) -> None:
        """Send no more of the messages with this key."""
        self._queue = deque(message for message in self._queue if message.key != key)

    def on_ack(self, ack: PartAck) -> int:
        """Handle an acknowledgement, and return the number of bytes that it newly covers."""
        if ack.unwanted:
            self.cancel(ack.unwanted)
        now = self._loop.time()
        in_flight = self._in_flight_bytes
        while self._in_flight and self._in_flight[0].number <= ack.number:
            part = self._in_flight.popleft()
            self._in_flight_bytes -= part.size
            self._window.on_acknowledged(part.size, in_flight, now - part.sent_at)
            self._window.record_speed(part.in_flight_bytes, part.sent_at, now)
        size = in_flight - self._in_flight_bytes
        self._deadline.extend(size, now)
        self._flush_soon()
        return size

    def on_part(self, part: MessagePart) -> tuple[bytes, bytes] | None:
        """Acknowledge a part, and return (header, body) if it completes a message."""
        self._start_deadline()
        self._deadline.extend(len(part.data), self._loop.time())
        is_wanted = self._is_wanted(part.key)
        self._ack = PartAck(part.number, 0 if is_wanted else part.key)
        self._flush_soon()
        if part.offset == 0:
            self._discard_received()
            self._first_part = part
        first = self._first_part
        is_next = first is not None and (first.size, len(self._received)) == (part.size, part.offset)
        if first is None or not is_next or not is_wanted:
            self._discard_received()
            return None
        self._received += part.data
        if len(self._received) < first.size:
            return None
        body = bytes(self._received)
        self._discard_received()
        return first.header, body

    def reset(self) -> None:
        """Drop all messages, stop the timers and forget the link's speed."""
        for timer in (self._flush_timer, self._expiry_timer):
            if timer is not None:
                timer.cancel()
        self._flush_timer = self._expiry_timer = self._ack = None
        self._queue.clear()
        self._in_flight.clear()
        self._in_flight_bytes = 0
        self._window = SendWindow(self._max_part_bytes)
        self._discard_received()

    def _discard_received(self) -> None:
        self._first_part = None
        self._received = bytearray()

    def _start_deadline(self) -> None:
        if not self.is_sending and self._first_part is None:
            self._deadline = ProgressDeadline(self._timeouts, self._loop.time())
        if self._expiry_timer is None:
            self._expiry_timer = self._loop.call_at(self._deadline.at, self._expire)

    def _expire(self) -> None:
        if self._loop.time() >= self._deadline.at:
            self.reset()
        else:
            self._expiry_timer = self._loop.call_at(self._deadline.at, self._expire)

    def _flush_soon(self) -> None:
        """Write in the next loop iteration, so that all the parts read in this one share an ack."""
        if self._flush_timer is None:
            self._flush_timer = self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._flush_timer = None
        if self._ack is not None and self._try_write(encode(self._ack)):
            self._ack = None
        self._send_queued()

    def _send_queued(self) -> None:
        while self._queue:
            message = self._queue[0]
            if len(message.body) <= MAX_WHOLE_BYTES:
                if not self._try_write(message.header, message.body):
                    return
                self._queue.popleft()
            elif self._in_flight_bytes >= self._window.size or not self._send_part(message):
                return
            elif message.offset == len(message.body):
                self._queue.popleft()

    def _send_part(self, message: _Outgoing) -> bool:
        number = self._last_number + 1
        header = b"" if message.offset else message.header
        # The first part is short, so that it arrives in time even if the link has just slowed down.
        size = self._window.part_bytes if message.offset else MIN_PART_BYTES
        data = message.body[message.offset : message.offset + size]
        part = MessagePart(number, message.key, len(message.body), message.offset, header, data)
        if not self._try_write(encode(part)):
            return False
        self._last_number = number
        self._in_flight_bytes += len(data)
        self._in_flight.append(_SentPart(number, len(data), self._loop.time(), self._in_flight_bytes))
        message.offset += len(data)
        return True

    def _try_write(self, *frames: bytes) -> bool:
        is_written = self._write(frames)
        if not is_written and self._flush_timer is None and not self.is_expired:
            self._flush_timer = self._loop.call_later(WRITE_RETRY_S, self._flush)
        return is_written


class ChannelTable:
    """The channels of the connections to a listening port, by the peer's CURVE key and routing ID.

    A ROUTER does not report closed connections, so their channels are left to expire.
    """

    def __init__(self, write: Write, timeouts: Timeouts) -> None:
        self._write = write
        self._timeouts = timeouts
        self._channels: dict[bytes, dict[bytes, Channel]] = {}

    def get(self, key: bytes, route: bytes) -> Channel:
        """Return a connection's channel, creating it if necessary.

        If the peer already has too many channels, its least recently used one is dropped.
        """
        if route not in self._channels.get(key, ()):
            self._remove_expired()
        channels = self._channels.setdefault(key, {})
        channel = channels.pop(route, None)
        if channel is None:
            channel = Channel(lambda frames: self._write((route, *frames)), self._timeouts)
        if len(channels) >= MAX_CHANNELS_PER_PEER:
            channels.pop(next(iter(channels))).reset()
        channels[route] = channel
        return channel

    def clear(self) -> None:
        """Drop all channels and their messages."""
        for channels in self._channels.values():
            for channel in channels.values():
                channel.reset()
        self._channels.clear()

    def _remove_expired(self) -> None:
        for key, channels in list(self._channels.items()):
            for route in [route for route, channel in channels.items() if channel.is_expired]:
                del channels[route]
            if not channels:
                del self._channels[key]


def decode_part(frame: bytes) -> MessagePart | PartAck:
    """Decode a message of one frame.

    Raises:
        WireError: It is malformed.
    """
    message: MessagePart | PartAck = decode(_PartOrAck, frame, limit=2 * MAX_PART_BYTES)
    return message
