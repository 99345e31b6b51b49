"""Canonical MessagePack encoding and strict decoding."""

from typing import Annotated

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import Meta

from lms_desktop.wire import Record, WireError, decode, encode

ATOMS = (
    st.integers(-(1 << 63), (1 << 63) - 1)
    | st.text(st.characters(codec="utf-8"), max_size=20)
    | st.binary(max_size=40)
    | st.booleans()
    | st.none()
)
VALUES = st.recursive(ATOMS, lambda inner: st.lists(inner, max_size=5).map(tuple), max_leaves=20)


class Thing(Record):
    number: Annotated[int, Meta(ge=1)]
    names: Annotated[tuple[str, ...], Meta(max_length=3)]
    note: str = ""


class Shelf(Record):
    things: Annotated[tuple[Thing, ...], Meta(max_length=8)]


@given(VALUES)
def test_encoding_matches_reference_msgpack(value: object) -> None:
    assert encode(value) == msgpack.packb(value)


def test_record_is_encoded_as_array_of_fields() -> None:
    assert encode(Thing(5, ("a", "b"), "c")) == encode((5, ("a", "b"), "c"))
    assert decode(Thing, encode((5, ("a", "b"), "c"))) == Thing(5, ("a", "b"), "c")


def test_missing_trailing_fields_take_defaults_when_nested() -> None:
    assert decode(Thing, encode((5, ("a",)))) == Thing(5, ("a",))
    assert decode(Shelf, encode((((5, ("a",)), (6, (), "new")),))) == Shelf(
        (Thing(5, ("a",)), Thing(6, (), "new"))
    )


@pytest.mark.parametrize(
    ("data", "why"),
    [
        (encode((0, ())), "integer below minimum"),
        (encode((1, ("a",) * 4)), "array too long"),
        (encode((1, (), "", 1)), "extra field"),
        (encode((1,)), "missing field"),
        (encode((True, ())), "a bool for a number"),
        (encode((1, (), b"")), "bytes for text"),
        (b"\x92\xcc\x01\x90", "non-canonical integer"),
        (b"\x93\x01\x90\xd9\x01a", "non-canonical string"),
        (b"\x92\xcc\x01\x90" + b"\x00", "trailing bytes"),
        (b"\x92\x01\xdd\xff\xff\xff\xff", "array length of four billion"),
        (b"\x92\x01", "truncated array"),
        (b"\x82\x01\x01\x02\x90", "a map"),
        (b"\x92\xcb\x3f\xf0" + bytes(6) + b"\x90", "a float"),
        (b"\x93\x01\x90\xa1\xff", "text that is not UTF-8"),
        (b"\x93\x01\x90\xa3\xed\xa0\x80", "lone surrogate"),
        (b"\x93\x01\x90\xc1", "an undefined byte"),
        (b"\x93\x01\x90\xd4\x05\x00", "an extension"),
        (b"", "nothing"),
        (b"\x91" * 5000, "far too deep"),
    ],
)
def test_malformed_record_is_rejected(data: bytes, why: str) -> None:
    with pytest.raises(WireError):
        decode(Thing, data)


@given(
    st.builds(
        Thing, st.integers(1, 1 << 40), st.lists(st.text(max_size=3), max_size=3).map(tuple), st.text()
    ),
    st.data(),
)
def test_mutated_record_is_rejected_or_canonical(thing: Thing, data: st.DataObject) -> None:
    raw = bytearray(encode(thing))
    raw[data.draw(st.integers(0, len(raw) - 1))] ^= data.draw(st.integers(1, 255))
    try:
        other = decode(Thing, bytes(raw))
    except WireError:
        return
    assert encode(other) == raw


@pytest.mark.parametrize(
    "value", [1 << 64, -(1 << 63) - 1, object(), "\ud800"], ids=["big", "small", "odd", "half"]
)
def test_unencodable_value_is_rejected(value: object) -> None:
    with pytest.raises(WireError):
        encode((1, value))


def test_oversized_record_is_rejected() -> None:
    with pytest.raises(WireError, match="limit of 4"):
        decode(Thing, encode(Thing(5, ("a", "b"))), limit=4)
