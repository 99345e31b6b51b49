"""The peer transport over real sockets: CURVE and ZAP pitfalls, and misbehaving peers."""

import asyncio
from collections.abc import Sequence
from types import MappingProxyType

import pytest
import zmq
from msgspec.structs import replace

from lms_desktop.node.errors import PeerError, PortInUseError
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.transport.authenticator import PEER_DOMAIN, AllowList
from lms_desktop.node.transport.clients import BAD_RESPONSE
from lms_desktop.node.transport.peer_transport import (
    MALFORMED,
    SPOOFED_SENDER,
    SUPERSEDED,
    TOKEN_MISUSE,
    UNKNOWN_VERSION,
    WRONG_CLUSTER,
    WRONG_EPOCH,
    DropMonitor,
    Sender,
)
from lms_desktop.node.transport.sockets import ConnectionLimits, bind_router, connect_dealer
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.peers import ForwardedCommands, GetKnownBoot, GetSponsor, KnownBoot, Peer
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES, Request
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.wire import encode
from tests.node.endpoints import TEST_CLUSTER_ID, Endpoint, connect_all, connected_endpoints
from tests.node.transport.inbox import Inbox, send_until_delivered
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


class Double(Request[int]):
    number: int


def raw_connection(to: Endpoint, keys: CurveKeys, *, files: bool = False) -> zmq.Socket[bytes]:
    port = to.files_port if files else to.port
    return connect_dealer(
        to.context, keys, to.identity.curve.public, f"tcp://127.0.0.1:{port}", limits=ConnectionLimits(8, 8)
    )


async def push(socket: zmq.Socket[bytes], frames: Sequence[bytes]) -> None:
    """Send once connected."""
    await eventually(lambda: socket.poll(0, zmq.POLLOUT))
    socket.send_multipart(frames, zmq.NOBLOCK)


@async_test
async def test_messages_and_requests_between_machines() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node2)

        def double(sender: Sender, request: Double) -> int:
            assert sender.machine == 1
            return request.number * 2

        node2.transport.on_request(Double, double)
        await send_until_delivered(node1, node2, inbox, 5)
        assert inbox.messages[0][0].machine == 1
        assert await node1.transport.request(2, Double(21), WAIT_S) == 42
        responses = await asyncio.gather(*(node1.transport.request(2, Double(n), WAIT_S) for n in range(16)))
        assert responses == [n * 2 for n in range(16)]


@async_test
async def test_last_seen_time_follows_clock_rollback() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        await send_until_delivered(node2, node1, Inbox(node1), 1)
        last_seen = node1.transport.last_seen_ms(2)
        assert last_seen is not None
        now, day = node1.transport._now_ms, 86_400_000
        node1.transport._now_ms = lambda: now() - day
        assert (node1.transport.last_seen_ms(2) or last_seen) <= now() - day


@async_test
async def test_request_to_unreachable_peer_times_out() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        await node2.transport.close()
        with pytest.raises(PeerError) as failure:
            await node1.transport.request(2, Double(1), 0.2)
        assert failure.value.code == "unreachable"
        with pytest.raises(PeerError):
            await node1.transport.request(99, Double(1), 0.2)


@async_test
async def test_rejected_and_unknown_requests_return_error_codes() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):

        async def reject(sender: Sender, request: Double) -> int:
            raise PeerError("no_room", "There is no room")

        node2.transport.on_request(Double, reject)
        for request, code in ((Double(1), "no_room"), (GetSponsor(), "unknown_request")):
            with pytest.raises(PeerError) as failure:
                await node1.transport.request(2, request, WAIT_S)
            assert failure.value.code == code


@async_test
async def test_response_of_wrong_type_is_an_error() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        node2.transport.on_request(Double, lambda *_: "two")  # type: ignore[arg-type]
        with pytest.raises(PeerError) as failure:
            await node1.transport.request(2, Double(1), WAIT_S)
        assert failure.value.code == BAD_RESPONSE


@async_test
async def test_unapproved_key_is_blocked_and_recorded() -> None:
    async with connected_endpoints(1, 2) as (node1, _):
        inbox = Inbox(node1)
        keys = CurveKeys.generate()
        socket = raw_connection(node1, keys)
        await eventually(lambda: node1.authenticator.rejected_attempts)
        with pytest.raises(zmq.Again):
            socket.send_multipart([b"x", b"y"], zmq.NOBLOCK)  # IMMEDIATE: nothing queues for later
        (attempt,) = node1.authenticator.rejected_attempts
        assert (attempt.key, attempt.address) == (keys.public, "127.0.0.1")
        assert not inbox.messages
        socket.close(linger=0)


def test_missing_zap_handler_admits_nobody() -> None:
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    keys = CurveKeys.generate()
    server = bind_router(context, keys, PEER_DOMAIN, "tcp://127.0.0.1:*", limits=ConnectionLimits(8, 8))
    address = server.getsockopt(zmq.LAST_ENDPOINT)
    assert isinstance(address, bytes)
    client = connect_dealer(
        context,
        CurveKeys.generate(),
        keys.public,
        address.rstrip(b"\0").decode(),
        limits=ConnectionLimits(8, 8),
    )
    assert not client.poll(1_000, zmq.POLLOUT)
    context.destroy(linger=0)


@async_test
async def test_peer_with_wrong_server_key_is_unreachable() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node2)
        wrong = Peer(CurveKeys.generate().public, "127.0.0.1", node2.port, node2.files_port)
        node1.transport.set_peers({2: wrong})
        with pytest.raises(PeerError) as failure:
            await node1.transport.request(2, Double(1), 0.5)
        assert failure.value.code == "unreachable"
        assert not node1.transport.send(2, TimeoutNow(1))
        assert not inbox.messages


@async_test
async def test_sender_is_identified_by_key_not_by_header() -> None:
    """Spoofing a routing ID and header neither impersonates nor cuts off the victim."""
    async with connected_endpoints(1, 2, 3) as (node1, node2, node3):
        inbox = Inbox(node1)
        await send_until_delivered(node2, node1, inbox, 1)
        header = node3.set_header(machine=2)
        impostor = node1.context.socket(zmq.DEALER)
        impostor.setsockopt(zmq.ROUTING_ID, b"\0victim")
        for option, value in (
            (zmq.CURVE_SERVERKEY, node1.identity.curve.public),
            (zmq.CURVE_PUBLICKEY, node3.identity.curve.public),
            (zmq.CURVE_SECRETKEY, node3.identity.curve.seed),
        ):
            impostor.setsockopt(option, value)
        impostor.connect(f"tcp://127.0.0.1:{node1.port}")
        await push(impostor, [header.frame(), encode(TimeoutNow(666))])
        await eventually(lambda: node1.transport.dropped[SPOOFED_SENDER])
        assert 666 not in inbox.values
        await send_until_delivered(node2, node1, inbox, 2)
        assert {sender.machine for sender, _ in inbox.messages} == {2}
        impostor.close(linger=0)


@async_test
async def test_peer_removed_while_connected_is_ignored() -> None:
    """ZAP checks only the handshake, so every message is checked against the list."""
    async with connected_endpoints(1, 2, 3) as (node1, node2, node3):
        inbox = Inbox(node1)
        await send_until_delivered(node3, node1, inbox, 1)
        remaining = {node2.identity.curve.public: 2, node1.identity.curve.public: 1}
        node1.authenticator.set_allow_list(AllowList(MappingProxyType(remaining)))
        assert node3.transport.send(1, TimeoutNow(2))
        await eventually(lambda: node1.transport.dropped["not a member"])
        assert 2 not in inbox.values
        await node1.transport.rebind()
        await eventually(lambda: node1.authenticator.rejected_attempts)
        await send_until_delivered(node2, node1, inbox, 3)
        assert 2 not in inbox.values


@async_test
async def test_rejected_peer_can_reconnect_after_approval() -> None:
    """A ZAP rejection is final for that connection."""
    async with connected_endpoints(1) as (node1,):
        newcomer = Endpoint(2)
        newcomer.transport.set_peers({1: node1.peer()})
        inbox = Inbox(node1)
        newcomer.transport.send(1, TimeoutNow(1))
        await eventually(lambda: node1.authenticator.rejected_attempts)
        connect_all([node1, newcomer])
        newcomer.transport.set_peers({})
        newcomer.transport.set_peers({1: node1.peer()})
        await send_until_delivered(newcomer, node1, inbox, 2)
        assert not node1.authenticator.rejected_attempts
        await newcomer.close()


@async_test
async def test_rejected_connection_is_retried_when_peer_connects() -> None:
    """Two new members learn of each other at slightly different times, so the first attempt is rejected."""
    async with connected_endpoints(1) as (node1,):
        node2 = Endpoint(2)
        node1.transport.set_peers({2: node2.peer()})
        node1.authenticator.set_allow_list(AllowList(MappingProxyType({node2.identity.curve.public: 2})))
        node1.transport.keep_connected([2])
        await eventually(lambda: node2.authenticator.rejected_attempts)
        connect_all([node2, node1])
        node2.transport.keep_connected([1])
        inbox = Inbox(node2)
        await send_until_delivered(node1, node2, inbox, 1)
        await node2.close()


@async_test
async def test_rejected_connection_is_retried_on_peer_list_update() -> None:
    async with connected_endpoints(1) as (node1,):
        node2 = Endpoint(2)
        peers = {2: node2.peer()}
        node1.transport.set_peers(peers)
        node1.transport.keep_connected([2])
        await eventually(lambda: node2.authenticator.rejected_attempts)
        node2.authenticator.set_allow_list(AllowList(MappingProxyType({node1.identity.curve.public: 1})))
        node1.transport.set_peers(peers)
        inbox = Inbox(node2)
        await send_until_delivered(node1, node2, inbox, 1)
        await node2.close()


@async_test
async def test_join_token_can_only_join() -> None:
    async with connected_endpoints(1) as (node1,):
        token = Endpoint(0)
        key = token.identity.curve.public
        node1.authenticator.set_allow_list(AllowList(MappingProxyType({}), MappingProxyType({key: 9})))
        inbox = Inbox(node1)
        seen: list[Sender] = []

        def record_sender(sender: Sender, _: object) -> int:
            seen.append(sender)
            return 1

        node1.transport.on_request(GetSponsor, record_sender)
        node1.transport.on_request(Double, record_sender)
        token.transport.set_peers({1: node1.peer()})
        await token.transport.request(1, GetSponsor(), WAIT_S)
        assert [(sender.machine, sender.token) for sender in seen] == [(0, 9)]
        with pytest.raises(PeerError) as failure:
            await token.transport.request(1, Double(1), WAIT_S)
        assert failure.value.code == "not_allowed"
        assert node1.transport.dropped[TOKEN_MISUSE] == 1
        assert len(seen) == 1
        assert not node1.authenticator.rejected_attempts
        assert not token.transport.send(1, TimeoutNow(1))
        # the consensus port rejects the handshake
        await eventually(lambda: node1.authenticator.rejected_attempts)
        node1.authenticator.set_allow_list(AllowList(MappingProxyType({key: 2})))
        token.transport.set_peers({})
        token.transport.set_peers({1: node1.peer()})
        await eventually(lambda: token.transport.send(1, TimeoutNow(1)))
        await eventually(lambda: node1.transport.dropped[SPOOFED_SENDER])
        node1.authenticator.set_allow_list(AllowList(MappingProxyType({}), MappingProxyType({key: 9})))
        assert token.transport.send(1, TimeoutNow(1))
        await eventually(lambda: node1.transport.dropped[TOKEN_MISUSE] == 2)
        assert not inbox.messages
        await token.close()


@async_test
async def test_tail_of_overlong_message_is_not_parsed_separately() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        header = node2.set_header().frame()
        socket = raw_connection(node1, node2.identity.curve)
        valid = [header, encode(TimeoutNow(1))]
        for padding in ([], [b""] * 1_000, []):
            await push(socket, [*valid, b"", *padding, b"another's route", *valid])
        await push(socket, valid)
        await eventually(lambda: inbox.values)
        assert len(inbox.values) == 1
        assert node1.transport.dropped[MALFORMED] == 3
        socket.close(linger=0)


def garbage(header: bytes) -> dict[str, tuple[str, list[bytes]]]:
    good = encode(TimeoutNow(1))
    return {
        "one frame": (MALFORMED, [b"hello"]),
        "four frames": (MALFORMED, [header, good, good, good]),
        "random header": (MALFORMED, [b"\x01\xc1\xff\x00", good]),
        "unknown version": (UNKNOWN_VERSION, [b"\x7f" + header[1:], good]),
        "empty frames": (MALFORMED, [b"", b""]),
        "body is not msgpack": (MALFORMED, [header, b"\xc1"]),
        "body is a map": (MALFORMED, [header, b"\x81\x01\x02"]),
        "body is an int": (MALFORMED, [header, b"\x05"]),
        "body is empty": (MALFORMED, [header, b"\x90"]),
        "body claims too much": (MALFORMED, [header, b"\xdd\x7f\xff\xff\xff\x07"]),
        "tag is text": (MALFORMED, [header, encode(["x"])]),
        "unknown tag": (MALFORMED, [header, encode([99])]),
        "wrong fields": (MALFORMED, [header, encode([5])]),
        "not expected here": ("not expected", [header, encode(ForwardedCommands(()))]),
    }


@pytest.mark.parametrize("case", garbage(b"\x01"))
@async_test
async def test_malformed_message_is_counted_and_skipped(case: str) -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        header = node2.set_header()
        socket = raw_connection(node1, node2.identity.curve)
        reason, frames = garbage(header.frame())[case]
        await push(socket, frames)
        await eventually(lambda: node1.transport.dropped[reason] == 1)
        await push(socket, [header.frame(), encode(TimeoutNow(5))])
        await eventually(lambda: inbox.values == [5])
        assert node1.transport.dropped.total() == 1
        assert reason != MALFORMED or node1.transport.dropped.senders[reason] == {2}
        socket.close(linger=0)


@async_test
async def test_malformed_message_on_files_port_is_counted() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        header = node2.set_header().frame()
        socket = raw_connection(node1, node2.identity.curve, files=True)
        for body in (b"\xc1", encode([1]), encode(["x", 20]), encode([1, "verb"])):
            await push(socket, [header, body])
        await eventually(lambda: node1.transport.dropped[MALFORMED] == 4)
        with pytest.raises(PeerError) as failure:
            await node2.transport.request(1, Double(1), WAIT_S)
        assert failure.value.code == "unknown_request"
        socket.close(linger=0)


@async_test
async def test_oversized_message_disconnects_only_its_sender() -> None:
    async with connected_endpoints(1, 2, 3) as (node1, node2, node3):
        inbox = Inbox(node1)
        socket = raw_connection(node1, node2.identity.curve)
        await push(socket, [node2.set_header().frame(), bytes(MAX_MESSAGE_BYTES + 1)])
        await send_until_delivered(node3, node1, inbox, 1)
        await send_until_delivered(node2, node1, inbox, 2)
        assert set(inbox.values) == {1, 2}
        socket.close(linger=0)


@async_test
async def test_messages_from_other_cluster_or_epoch_are_dropped() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        for reason, changes in (
            (WRONG_CLUSTER, {"cluster_id": bytes(32)}),
            (WRONG_EPOCH, {"epoch": 1}),
        ):
            node2.set_header(**changes)
            while not node1.transport.dropped[reason]:
                node2.transport.send(1, TimeoutNow(1))
                await asyncio.sleep(0.01)
        assert not inbox.messages
        node2.set_header(cluster_id=TEST_CLUSTER_ID)
        await send_until_delivered(node2, node1, inbox, 2)


@pytest.mark.parametrize("follower", [0, 1])
@async_test
async def test_another_epoch_is_no_longer_reported_once_the_computer_has_followed(follower) -> None:
    async with connected_endpoints(1, 2) as endpoints:
        node1, node2 = endpoints
        inbox = Inbox(node1)
        alarms = AlarmRegistry()
        monitor = DropMonitor(node1.transport.dropped, alarms, str)
        endpoints[1 - follower].set_header(epoch=1)
        while not node1.transport.dropped[WRONG_EPOCH]:
            node2.transport.send(1, TimeoutNow(1))
            await asyncio.sleep(0.01)
        monitor.tick()
        assert Alarm.MESSAGES_DROPPED in alarms
        endpoints[follower].set_header(epoch=1)
        await send_until_delivered(node2, node1, inbox, 2)
        monitor.tick()
        assert not node1.transport.dropped[WRONG_EPOCH]
        assert Alarm.MESSAGES_DROPPED not in alarms


@async_test
async def test_peer_is_reachable_after_port_change() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        await send_until_delivered(node2, node1, inbox, 1)
        await node2.close()
        restarted = Endpoint(2, identity=node2.identity)
        connect_all([node1, restarted])
        new_inbox = Inbox(restarted)
        await send_until_delivered(node1, restarted, new_inbox, 3)
        await restarted.close()


@async_test
async def test_message_from_earlier_boot_is_dropped() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        earlier = node2.set_header()
        later = replace(earlier, boot=earlier.boot + 1, nonce=bytes(16))
        node2.transport.set_header(later)
        await send_until_delivered(node2, node1, inbox, 1)
        node2.transport.set_header(earlier)
        while not node1.transport.dropped[SUPERSEDED]:
            node2.transport.send(1, TimeoutNow(2))
            await asyncio.sleep(0.01)
        assert 2 not in inbox.values
        assert node1.transport.last_header(2) == later


@async_test
async def test_parts_from_an_earlier_boot_do_not_count_as_contact() -> None:
    """A rolled-back copy of the leader could otherwise keep its followers from holding an election."""
    async with connected_endpoints(1, 2) as (node1, node2):
        contacts: list[int] = []
        node1.transport.on_message_progress(lambda machine, _is_incoming: contacts.append(machine))
        earlier = node2.set_header()
        node2.transport.set_header(replace(earlier, boot=earlier.boot + 1, nonce=bytes(16)))
        await send_until_delivered(node2, node1, Inbox(node1), 1)
        node2.transport.versions.record_peer_range(1, node1.transport.versions.local_range)

        async def send_long_message() -> None:
            contacts.clear()
            assert node2.transport.send(1, ForwardedCommands((bytes(20_000),)))
            await eventually(lambda: not node2.transport.is_sending(1))

        await send_long_message()
        assert contacts
        node2.transport.set_header(earlier)
        await send_long_message()
        await send_long_message()
        assert not contacts


@async_test
async def test_ordered_message_does_not_overtake_a_long_one() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        await send_until_delivered(node2, node1, inbox, 1)
        node2.transport.versions.record_peer_range(1, node1.transport.versions.local_range)
        node1.transport.on_message(ForwardedCommands, lambda sender, _: inbox.messages.append((sender, 2)))
        assert node2.transport.send(1, ForwardedCommands((bytes(50_000),)))
        assert node2.transport.send(1, TimeoutNow(3))
        await eventually(lambda: {2, 3} <= set(inbox.values))
        assert inbox.values[-2:] == [2, 3]


@async_test
async def test_duplicate_boot_can_only_query_its_status() -> None:
    """A copied machine key: the same boot counter with two nonces."""
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node1)
        first = node2.set_header()
        await send_until_delivered(node2, node1, inbox, 1)
        node2.transport.set_header(replace(first, nonce=bytes(16)))
        while not node1.transport.dropped[SUPERSEDED]:
            node2.transport.send(1, TimeoutNow(2))
            await asyncio.sleep(0.01)
        assert 2 not in inbox.values

        known = KnownBoot(3, bytes(16), (), None)
        node1.transport.on_request(GetKnownBoot, lambda *_: known)
        node1.transport.on_request(Double, lambda *_: 1)
        assert await node2.transport.request(1, GetKnownBoot(), WAIT_S) == known
        with pytest.raises(PeerError) as failure:
            await node2.transport.request(1, Double(1), WAIT_S)
        assert failure.value.code == "superseded"


@async_test
async def test_full_queue_is_reported_to_sender() -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node2)
        await send_until_delivered(node1, node2, inbox, 0)
        node2.transport._listeners["consensus"].close()  # stop reading, like a suspended process
        big = ForwardedCommands((bytes(60_000),) * 16)
        await eventually(lambda: not node1.transport.send(2, big))
        assert node1.transport.dropped["not sent"]


@async_test
async def test_port_in_use_error_names_port() -> None:
    async with connected_endpoints(1) as (node1,):
        with pytest.raises(PortInUseError) as failure:
            bind_router(
                node1.context,
                node1.identity.curve,
                PEER_DOMAIN,
                f"tcp://127.0.0.1:{node1.port}",
                limits=ConnectionLimits(8, 8),
            )
        assert str(node1.port) in str(failure.value)
        assert "--port" in failure.value.hint


@pytest.mark.parametrize("host", ["%", "-", "_", "x y"])
@async_test
async def test_invalid_address_affects_only_that_peer(host: str) -> None:
    async with connected_endpoints(1, 2) as (node1, node2):
        inbox = Inbox(node2)
        invalid_peer = Peer(CurveKeys.generate().public, host, 47400, 47401)
        node1.transport.set_peers({2: node2.peer(), 3: invalid_peer})
        node1.transport.keep_connected([3, 2])
        assert node1.transport.send(3, TimeoutNow(1)) is False
        with pytest.raises(PeerError) as failure:
            await node1.transport.request(3, Double(1), 1.0)
        assert failure.value.code == "unreachable"
        await send_until_delivered(node1, node2, inbox, 1)
