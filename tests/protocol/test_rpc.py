"""RPC framing and typed responses."""

from typing import Annotated

import pytest
from msgspec import Meta

from lms_desktop.protocol.rpc import (
    Call,
    ErrorInfo,
    Reply,
    Request,
    decode_response,
    encode_call,
    encode_error_reply,
    encode_reply,
)
from lms_desktop.wire import WireError, decode

Names = Annotated[tuple[str, ...], Meta(max_length=3)]


class Greet(Request[str], tag=1):
    name: str


class List(Request[Names], tag=2):
    """A request with a bounded list as its response."""


def test_request_and_typed_response_round_trip() -> None:
    decoded_call = decode(Call, encode_call(7, Greet("Ada")))
    assert decoded_call.number == 7
    assert decode(Greet | List, bytes(decoded_call.request)) == Greet("Ada")
    decoded_reply = decode(Reply, encode_reply(7, "Hello Ada"))
    assert (decoded_reply.number, decoded_reply.error) == (7, None)
    assert decode_response(Greet("Ada"), decoded_reply.response) == "Hello Ada"


def test_response_of_wrong_type_or_length_is_rejected() -> None:
    with pytest.raises(WireError):
        decode_response(Greet("Ada"), decode(Reply, encode_reply(7, 5)).response)
    with pytest.raises(WireError):
        decode_response(List(), decode(Reply, encode_reply(7, ["a"] * 4)).response)


def test_error_reply_has_code_and_message() -> None:
    assert decode(Reply, encode_error_reply(3, "busy", "Try again.")).error == ErrorInfo("busy", "Try again.")
