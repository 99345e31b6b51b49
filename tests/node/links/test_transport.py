"""The links between machines over real sockets: each trap of CURVE and ZAP, and peers that misbehave."""

import asyncio
from collections.abc import Coroutine, Sequence
from types import MappingProxyType

import pytest
import zmq
from msgspec.structs import replace

from lms_desktop.node.errors import PeerError, PortInUse
from lms_desktop.node.links.admission import PEER_DOMAIN, AllowList
from lms_desktop.node.links.sockets import dialer, listener
from lms_desktop.node.links.transport import (
    BAD_ANSWER,
    MALFORMED,
    OTHER_EPOCH,
    OTHER_MACHINE,
    OTHER_SCHOOL,
    OUT_OF_PLACE,
    SUPERSEDED,
    UNKNOWN_VERSION,
    Sender,
)
from lms_desktop.protocol.calls import MAX_MESSAGE, Request
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.peers import Forwarded, GetKnownRun, GetSponsor, KnownRun, Peer
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.trust.wire import encode
from tests.node.stations import SCHOOL, WAIT_S, Station, acquaint, stations, until


class Double(Request[int]):
    number: int


def run(main: Coroutine[None, None, None]) -> None:
    asyncio.run(main)


class Inbox:
    """What a station was delivered: numbers, each in the simplest of messages."""

    def __init__(self, station: Station) -> None:
        self.messages: list[tuple[Sender, int]] = []
        station.links.on(TimeoutNow, lambda sender, message: self.messages.append((sender, message.term)))

    @property
    def values(self) -> list[int]:
        return [number for _, number in self.messages]


async def delivered(sender: Station, to: Station, inbox: Inbox, value: int) -> None:
    """Send until it arrives: a message may be lost while connections are made."""

    def arrived() -> bool:
        if value in inbox.values:
            return True
        sender.links.send(to.number, TimeoutNow(value))
        return False

    await until(arrived)


def stranger(to: Station, keys: CurveKeys, *, files: bool = False) -> zmq.Socket[bytes]:
    port = to.files_port if files else to.port
    return dialer(to.context, keys, to.identity.curve.public, f"tcp://127.0.0.1:{port}", high_water=8)


async def push(socket: zmq.Socket[bytes], frames: Sequence[bytes]) -> None:
    """Send once connected."""
    await until(lambda: socket.poll(0, zmq.POLLOUT))
    socket.send_multipart(frames, zmq.NOBLOCK)


def test_messages_and_requests_between_machines() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(two)

            def double(sender: Sender, asked: Double) -> int:
                assert sender.machine == 1
                return asked.number * 2

            two.links.serve(Double, double)
            await delivered(one, two, inbox, 5)
            assert inbox.messages[0][0].machine == 1
            assert await one.links.request(2, Double(21), WAIT_S) == 42
            answers = await asyncio.gather(*(one.links.request(2, Double(n), WAIT_S) for n in range(16)))
            assert answers == [n * 2 for n in range(16)]

    run(main())


def test_a_clock_that_is_set_back_makes_nobody_heard_just_now() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            await delivered(two, one, Inbox(one), 1)
            heard = one.links.last_heard_ms(2)
            assert heard is not None
            now, day = one.links._now_ms, 86_400_000
            one.links._now_ms = lambda: now() - day
            assert (one.links.last_heard_ms(2) or heard) <= now() - day

    run(main())


def test_a_request_to_nobody_ends_at_its_deadline() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            await two.links.close()
            with pytest.raises(PeerError) as failure:
                await one.links.request(2, Double(1), 0.2)
            assert failure.value.code == "unreachable"
            with pytest.raises(PeerError):
                await one.links.request(99, Double(1), 0.2)

    run(main())


def test_a_refusal_and_an_unknown_request_come_back_as_codes() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):

            async def refuse(sender: Sender, asked: Double) -> int:
                raise PeerError("no_room", "There is no room")

            two.links.serve(Double, refuse)
            for request, code in ((Double(1), "no_room"), (GetSponsor(), "unknown_verb")):
                with pytest.raises(PeerError) as failure:
                    await one.links.request(2, request, WAIT_S)
                assert failure.value.code == code

    run(main())


def test_an_answer_of_another_form_is_none() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            two.links.serve(Double, lambda *_: "two")  # type: ignore[arg-type]
            with pytest.raises(PeerError) as failure:
                await one.links.request(2, Double(1), WAIT_S)
            assert failure.value.code == BAD_ANSWER

    run(main())


def test_unapproved_key_delivers_nothing_and_is_shown() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, _):
            inbox = Inbox(one)
            keys = CurveKeys.generate()
            socket = stranger(one, keys)
            await until(lambda: one.admission.attempts)
            with pytest.raises(zmq.Again):
                socket.send_multipart([b"x", b"y"], zmq.NOBLOCK)  # IMMEDIATE: nothing queues for later
            (attempt,) = one.admission.attempts
            assert (attempt.key, attempt.address) == (keys.public, "127.0.0.1")
            assert not inbox.messages
            socket.close(linger=0)

    run(main())


@pytest.mark.parametrize("enforced", [True, False])
def test_approved_key_without_the_zap_handler_delivers_nothing(enforced: bool) -> None:
    """Statement 5, second half. Without ZAP_ENFORCE_DOMAIN libzmq lets everyone in, which this test then
    shows."""
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    keys = CurveKeys.generate()
    if enforced:
        server = listener(context, keys, PEER_DOMAIN, "tcp://127.0.0.1:*", high_water=8)
    else:
        server = context.socket(zmq.ROUTER)
        server.setsockopt(zmq.CURVE_SERVER, 1)
        server.setsockopt(zmq.CURVE_SECRETKEY, keys.seed)
        server.setsockopt(zmq.ZAP_DOMAIN, PEER_DOMAIN)
        server.bind("tcp://127.0.0.1:*")
    address = server.getsockopt(zmq.LAST_ENDPOINT)
    assert isinstance(address, bytes)
    client = dialer(context, CurveKeys.generate(), keys.public, address.rstrip(b"\0").decode(), high_water=8)
    connected = client.poll(1_000 if enforced else 90_000, zmq.POLLOUT)
    assert bool(connected) is not enforced
    context.destroy(linger=0)


def test_a_wrong_server_key_is_never_spoken_to() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(two)
            wrong = Peer(CurveKeys.generate().public, "127.0.0.1", two.port, two.files_port)
            one.links.set_peers({2: wrong})
            with pytest.raises(PeerError) as failure:
                await one.links.request(2, Double(1), 0.5)
            assert failure.value.code == "unreachable"
            assert not one.links.send(2, TimeoutNow(1))
            assert not inbox.messages

    run(main())


def test_an_approved_machine_that_claims_another_is_attributed_by_its_key() -> None:
    """Statement 6: with 2's routing id and 2's number in the header, 3 is still 3, and 2 stays reachable."""

    async def main() -> None:
        async with stations(1, 2, 3) as (one, two, three):
            inbox = Inbox(one)
            await delivered(two, one, inbox, 1)
            header = three.introduce(machine=2)
            thief = one.context.socket(zmq.DEALER)
            thief.setsockopt(zmq.ROUTING_ID, b"\0victim")
            for option, value in (
                (zmq.CURVE_SERVERKEY, one.identity.curve.public),
                (zmq.CURVE_PUBLICKEY, three.identity.curve.public),
                (zmq.CURVE_SECRETKEY, three.identity.curve.seed),
            ):
                thief.setsockopt(option, value)
            thief.connect(f"tcp://127.0.0.1:{one.port}")
            await push(thief, [header.frame(), encode(TimeoutNow(666))])
            await until(lambda: one.links.dropped[OTHER_MACHINE])
            assert 666 not in inbox.values
            await delivered(two, one, inbox, 2)
            assert {sender.machine for sender, _ in inbox.messages} == {2}
            thief.close(linger=0)

    run(main())


def test_a_machine_removed_while_connected_is_ignored() -> None:
    """Statement 7: the live connection stays open (trap 4), so every message is held to the list."""

    async def main() -> None:
        async with stations(1, 2, 3) as (one, two, three):
            inbox = Inbox(one)
            await delivered(three, one, inbox, 1)
            remaining = {two.identity.curve.public: 2, one.identity.curve.public: 1}
            one.admission.allow(AllowList(MappingProxyType(remaining)))
            assert three.links.send(1, TimeoutNow(2))
            await until(lambda: one.links.dropped["not a member"])
            assert 2 not in inbox.values
            await one.links.rebind()
            await until(lambda: one.admission.attempts)
            await delivered(two, one, inbox, 3)
            assert 2 not in inbox.values

    run(main())


def test_a_refused_joiner_is_let_in_once_approved_and_dialling_anew() -> None:
    """Trap 3: a ZAP refusal is final for that connection."""

    async def main() -> None:
        async with stations(1) as (one,):
            newcomer = Station(2)
            newcomer.links.set_peers({1: one.peer()})
            inbox = Inbox(one)
            newcomer.links.send(1, TimeoutNow(1))
            await until(lambda: one.admission.attempts)
            acquaint([one, newcomer])
            newcomer.links.set_peers({})
            newcomer.links.set_peers({1: one.peer()})
            await delivered(newcomer, one, inbox, 2)
            assert not one.admission.attempts
            await newcomer.close()

    run(main())


def test_one_that_was_refused_a_moment_ago_is_dialled_anew_once_the_other_connects() -> None:
    """Two newcomers hear of each other within the same second: the first to dial is refused for good, and
    must not stay cut off when the second, which was let in, shows that it knows the first."""

    async def main() -> None:
        async with stations(1) as (one,):
            two = Station(2)
            one.links.set_peers({2: two.peer()})
            one.admission.allow(AllowList(MappingProxyType({two.identity.curve.public: 2})))
            one.links.keep_dialled([2])
            await until(lambda: two.admission.attempts)
            acquaint([two, one])
            two.links.keep_dialled([1])
            inbox = Inbox(two)
            await delivered(one, two, inbox, 1)
            await two.close()

    run(main())


def test_one_that_was_refused_and_never_hears_of_it_is_dialled_anew_when_the_list_is_gone_over() -> None:
    async def main() -> None:
        async with stations(1) as (one,):
            two = Station(2)
            peers = {2: two.peer()}
            one.links.set_peers(peers)
            one.links.keep_dialled([2])
            await until(lambda: two.admission.attempts)
            two.admission.allow(AllowList(MappingProxyType({one.identity.curve.public: 1})))
            one.links.set_peers(peers)
            inbox = Inbox(two)
            await delivered(one, two, inbox, 1)
            await two.close()

    run(main())


def test_a_join_token_may_only_join() -> None:
    async def main() -> None:
        async with stations(1) as (one,):
            token = Station(0)
            key = token.identity.curve.public
            one.admission.allow(AllowList(MappingProxyType({}), MappingProxyType({key: 9})))
            inbox = Inbox(one)
            seen: list[Sender] = []

            def note(sender: Sender, _: object) -> int:
                seen.append(sender)
                return 1

            one.links.serve(GetSponsor, note)
            one.links.serve(Double, note)
            token.links.set_peers({1: one.peer()})
            await token.links.request(1, GetSponsor(), WAIT_S)
            assert [(sender.machine, sender.token) for sender in seen] == [(0, 9)]
            with pytest.raises(PeerError) as refusal:
                await token.links.request(1, Double(1), WAIT_S)
            assert refusal.value.code == "not_allowed"
            assert one.links.dropped[OUT_OF_PLACE] == 1
            assert len(seen) == 1
            assert not one.admission.attempts
            assert not token.links.send(1, TimeoutNow(1))
            await until(lambda: one.admission.attempts)  # the consensus port lets it not even connect
            one.admission.allow(AllowList(MappingProxyType({key: 2})))
            token.links.set_peers({})
            token.links.set_peers({1: one.peer()})
            await until(lambda: token.links.send(1, TimeoutNow(1)))
            await until(lambda: one.links.dropped[OTHER_MACHINE])
            one.admission.allow(AllowList(MappingProxyType({}), MappingProxyType({key: 9})))
            assert token.links.send(1, TimeoutNow(1))
            await until(lambda: one.links.dropped[OUT_OF_PLACE] == 2)
            assert not inbox.messages
            await token.close()

    run(main())


def test_the_end_of_an_overlong_message_is_no_message_of_its_own() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(one)
            header = two.introduce().frame()
            socket = stranger(one, two.identity.curve)
            wanted = [header, encode(TimeoutNow(1))]
            for more in ([], [b""] * 1_000, []):
                await push(socket, [*wanted, b"", *more, b"another's route", *wanted])
            await push(socket, wanted)
            await until(lambda: inbox.values)
            assert len(inbox.values) == 1
            assert one.links.dropped[MALFORMED] == 3
            socket.close(linger=0)

    run(main())


def garbage(header: bytes) -> dict[str, tuple[str, list[bytes]]]:
    good = encode(TimeoutNow(1))
    return {
        "one frame": (MALFORMED, [b"hello"]),
        "four frames": (MALFORMED, [header, good, good, good]),
        "random header": (MALFORMED, [b"\x01\xc1\xff\x00", good]),
        "unknown version": (UNKNOWN_VERSION, [b"\x02" + header[1:], good]),
        "empty frames": (MALFORMED, [b"", b""]),
        "body is no msgpack": (MALFORMED, [header, b"\xc1"]),
        "body is a map": (MALFORMED, [header, b"\x81\x01\x02"]),
        "body is an int": (MALFORMED, [header, b"\x05"]),
        "body is empty": (MALFORMED, [header, b"\x90"]),
        "body claims too much": (MALFORMED, [header, b"\xdd\x7f\xff\xff\xff\x07"]),
        "verb is text": (MALFORMED, [header, encode(["x"])]),
        "unknown verb": (MALFORMED, [header, encode([99])]),
        "wrong fields": (MALFORMED, [header, encode([5])]),
        "not expected here": ("not expected", [header, encode(Forwarded(()))]),
    }


@pytest.mark.parametrize("case", garbage(b"\x01"))
def test_garbage_is_counted_and_the_next_message_arrives(case: str) -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(one)
            header = two.introduce()
            socket = stranger(one, two.identity.curve)
            reason, frames = garbage(header.frame())[case]
            await push(socket, frames)
            await until(lambda: one.links.dropped[reason] == 1)
            await push(socket, [header.frame(), encode(TimeoutNow(5))])
            await until(lambda: inbox.values == [5])
            assert one.links.dropped.total() == 1
            assert reason != MALFORMED or one.links.dropped.senders[reason] == {2}
            socket.close(linger=0)

    run(main())


def test_garbage_on_the_files_port_is_counted() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            header = two.introduce().frame()
            socket = stranger(one, two.identity.curve, files=True)
            for body in (b"\xc1", encode([1]), encode(["x", 20]), encode([1, "verb"])):
                await push(socket, [header, body])
            await until(lambda: one.links.dropped[MALFORMED] == 4)
            with pytest.raises(PeerError) as failure:
                await two.links.request(1, Double(1), WAIT_S)
            assert failure.value.code == "unknown_verb"
            socket.close(linger=0)

    run(main())


def test_an_oversized_message_costs_its_sender_the_connection_and_nobody_else() -> None:
    async def main() -> None:
        async with stations(1, 2, 3) as (one, two, three):
            inbox = Inbox(one)
            socket = stranger(one, two.identity.curve)
            await push(socket, [two.introduce().frame(), bytes(MAX_MESSAGE + 1)])
            await delivered(three, one, inbox, 1)
            await delivered(two, one, inbox, 2)
            assert set(inbox.values) == {1, 2}
            socket.close(linger=0)

    run(main())


def test_another_school_or_epoch_is_not_heard() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(one)
            for reason, changes in (
                (OTHER_SCHOOL, {"cluster_id": bytes(32)}),
                (OTHER_EPOCH, {"epoch": 1}),
            ):
                two.introduce(**changes)
                while not one.links.dropped[reason]:
                    two.links.send(1, TimeoutNow(1))
                    await asyncio.sleep(0.01)
            assert not inbox.messages
            two.introduce(cluster_id=SCHOOL)
            await delivered(two, one, inbox, 2)

    run(main())


def test_a_machine_that_returns_at_another_port_is_reached_again() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(one)
            await delivered(two, one, inbox, 1)
            await two.close()
            again = Station(2, identity=two.identity)
            acquaint([one, again])
            back = Inbox(again)
            await delivered(one, again, back, 3)
            await again.close()

    run(main())


def test_a_late_message_of_an_earlier_run_is_dropped() -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(one)
            earlier = two.introduce()
            later = replace(earlier, boot=earlier.boot + 1, nonce=bytes(16))
            two.links.introduce(later)
            await delivered(two, one, inbox, 1)
            two.links.introduce(earlier)
            while not one.links.dropped[SUPERSEDED]:
                two.links.send(1, TimeoutNow(2))
                await asyncio.sleep(0.01)
            assert 2 not in inbox.values
            assert one.links.run_of(2) == later

    run(main())


def test_of_two_processes_in_one_run_the_first_counts_and_the_other_may_only_ask_how_it_stands() -> None:
    """A copied machine key: the same boot counter with two nonces."""

    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(one)
            first = two.introduce()
            await delivered(two, one, inbox, 1)
            two.links.introduce(replace(first, nonce=bytes(16)))
            while not one.links.dropped[SUPERSEDED]:
                two.links.send(1, TimeoutNow(2))
                await asyncio.sleep(0.01)
            assert 2 not in inbox.values

            known = KnownRun(3, bytes(16), (), None)
            one.links.serve(GetKnownRun, lambda *_: known)
            one.links.serve(Double, lambda *_: 1)
            assert await two.links.request(1, GetKnownRun(), WAIT_S) == known
            with pytest.raises(PeerError) as refusal:
                await two.links.request(1, Double(1), WAIT_S)
            assert refusal.value.code == "superseded"

    run(main())


def test_a_full_queue_is_told_to_the_sender() -> None:
    """Traps 6 and 7: nothing is dropped in silence."""

    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(two)
            await delivered(one, two, inbox, 0)
            two.links._listeners["consensus"].close()  # it reads no more, as a stopped process would
            big = Forwarded((bytes(60_000),) * 16)
            await until(lambda: not one.links.send(2, big))
            assert one.links.dropped["not sent"]

    run(main())


def test_a_port_in_use_is_named() -> None:
    async def main() -> None:
        async with stations(1) as (one,):
            with pytest.raises(PortInUse) as failure:
                listener(
                    one.context,
                    one.identity.curve,
                    PEER_DOMAIN,
                    f"tcp://127.0.0.1:{one.port}",
                    high_water=8,
                )
            assert str(one.port) in str(failure.value)
            assert "--port" in failure.value.next_step

    run(main())


@pytest.mark.parametrize("host", ["%", "-", "_", "x y"])
def test_an_address_that_is_none_makes_its_machine_unreachable_and_nothing_else(host: str) -> None:
    async def main() -> None:
        async with stations(1, 2) as (one, two):
            inbox = Inbox(two)
            nowhere = Peer(CurveKeys.generate().public, host, 47400, 47401)
            one.links.set_peers({2: two.peer(), 3: nowhere})
            one.links.keep_dialled([3, 2])
            assert one.links.send(3, TimeoutNow(1)) is False
            with pytest.raises(PeerError) as failure:
                await one.links.request(3, Double(1), 1.0)
            assert failure.value.code == "unreachable"
            await delivered(one, two, inbox, 1)

    run(main())
