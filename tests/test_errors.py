"""Errors and notices cross process boundaries as codes with parameters, and the receiver translates them."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop import i18n
from lms_desktop.errors import (
    MAX_NESTING,
    MAX_PARAMS,
    MAX_TEXT_LENGTH,
    Text,
    UserFacingError,
    as_text,
    join_texts,
    translatable,
)
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.alarms import make_alarm
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import ActiveAlarm, CatchUp
from lms_desktop.protocol.peers import GetReadIndex
from lms_desktop.wire import WireError, decode, encode
from tests.node.endpoints import connected_endpoints
from tests.node.local_rpc import serving
from tests.support.async_tests import async_test
from tests.support.timeouts import WAIT_S

DIFFERS = translatable("Differs from the other computers at log entry {index}.", index=1200)
DIFFERS_IN_FRENCH = "Diffère des autres ordinateurs à l’entrée 1\u202f200 du journal."


@pytest.fixture(autouse=True)
def restore_english() -> Iterator[None]:
    yield
    i18n.set_language("en")


def receive(value: object) -> str:
    return str(decode(Text, encode(value)))


@async_test
async def test_peer_error_with_a_parameter_reaches_the_app_in_french(tmp_path: Path) -> None:
    def fail(*_: object) -> int:
        raise PeerError("rejected", DIFFERS, hint=translatable("Try again."))

    async with connected_endpoints(1, 2) as (node, peer), serving(tmp_path) as (server, app):
        peer.transport.on_request(GetReadIndex, fail)
        server.register(CatchUp, lambda _: node.transport.request(2, GetReadIndex(), WAIT_S))
        error = await app.expect_error(CatchUp())
    assert error.code == "rejected"
    message = error.message
    assert str(message).startswith("Differs from the other computers at log entry 1,200. Try again (")
    i18n.set_language("fr")
    assert str(message).startswith(f"{DIFFERS_IN_FRENCH} Réessayez (")


def test_alarm_reason_is_translated_by_the_receiver() -> None:
    raw = encode(make_alarm(Alarm.JOINING, reason=as_text(ValueError(DIFFERS))))
    i18n.set_language("fr")
    assert decode(ActiveAlarm, raw).message.endswith(DIFFERS_IN_FRENCH)


def test_alarm_with_other_parameters_still_renders() -> None:
    assert "{index}" in ActiveAlarm(Alarm.STATE_DIVERGED, (("code", "x"),)).message


def test_plain_strings_are_neither_translated_nor_expanded() -> None:
    text = join_texts("Try again.", "", "{0}", translatable("Try again."))
    i18n.set_language("fr")
    assert receive(text) == "Try again. {0} Réessayez."


@pytest.mark.parametrize("message", ["It failed", "It failed.", "Did it fail?"])
@pytest.mark.parametrize(("location", "hint"), [("", ""), ("a.pdf", "Retry.")])
def test_error_reads_the_same_after_transfer(message: str, location: str, hint: str) -> None:
    error = UserFacingError(message, location=location, hint=hint)
    assert receive(as_text(error)) == str(error)


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("From a newer version: {a}", "From a newer version: x"),
        ("{missing}", "{missing}"),
        ("{a.__class__} {a:>999999999} {", "{a.__class__} {a:>999999999} {"),
        ("{message} ({location}). {hint}", ""),
        ("", ""),
    ],
)
def test_unknown_codes_and_parameters_do_not_raise(code: str, expected: str) -> None:
    i18n.set_language("fr")
    assert receive((code, [("a", "x"), ("unused", (1 << 64) - 1)])) == expected


def nested(code: str, depth: int) -> object:
    return (code, [("a", nested(code, depth - 1))]) if depth else "x"


@pytest.mark.parametrize(
    "value",
    [
        "x" * (MAX_TEXT_LENGTH + 1),
        ("{a}", [("a", "x" * MAX_TEXT_LENGTH)]),
        ("{a}", [("a", 1)] * (MAX_PARAMS + 1)),
        nested("{a}", MAX_NESTING + 1),
    ],
    ids=["string", "parameter size", "parameter count", "nesting"],
)
def test_oversized_text_is_rejected(value: object) -> None:
    with pytest.raises(WireError):
        receive(value)


def test_exponential_expansion_is_truncated() -> None:
    assert receive(nested("{a}" * 100, MAX_NESTING)) == "x" * MAX_TEXT_LENGTH


def test_wrapping_a_text_at_the_limit_falls_back_to_a_string() -> None:
    deepest = decode(Text, encode(nested("{a}", MAX_NESTING)))
    assert receive(as_text(UserFacingError(deepest))) == "x."
    assert receive(as_text(UserFacingError("x" * MAX_TEXT_LENGTH))) == "x" * MAX_TEXT_LENGTH
