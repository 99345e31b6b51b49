"""Canonical MessagePack, the encoding of everything that is signed, stored or sent.

A value is a signed 64-bit int, a UTF-8 str, bytes, a bool, None or an array of values. A record is the array
of its fields. Only the shortest encoding of each value is accepted.
"""

from collections.abc import Callable
from typing import Annotated, Any, Final, TypeVar, dataclass_transform, overload

import msgspec
from msgspec import Meta

DEFAULT_MAX_BYTES: Final = 64 * 1024
MAX_ARRAY_ITEMS: Final = 16 * 1024

_INT_MIN, _INT_MAX = -(1 << 63), (1 << 63) - 1
_to_msgpack = msgspec.msgpack.Encoder().encode

Int64 = Annotated[int, Meta(ge=_INT_MIN, le=_INT_MAX)]
Count = Annotated[int, Meta(ge=0, le=_INT_MAX)]
"""A non-negative integer, such as an index, a term or a time in ms."""
Number = Annotated[int, Meta(ge=1, le=_INT_MAX)]
"""A positive integer, such as an ID or an epoch."""
Hash = Annotated[bytes, Meta(min_length=32, max_length=32)]
"""32 bytes: a BLAKE2b or SHA-256 hash, or a key."""


class InvalidDataError(Exception):
    """Base class of the errors raised for untrusted input: encodings, keys, signatures and ciphertexts."""


class WireError(InvalidDataError):
    """The bytes are not a valid canonical encoding, or the value cannot be encoded."""


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Record(msgspec.Struct, array_like=True, forbid_unknown_fields=True, frozen=True):
    """Base class of everything that is signed, stored or sent. Encoded as the array of its fields.

    Fields declare constraints such as ``Annotated[int, Meta(ge=1)]``. Arrays declare a maximum length, which
    is checked before memory is allocated. Constraints are enforced by `decode`, not by the constructor.

    Add new fields at the end with a default, so that older records stay valid. With ``tag=`` the array starts
    with the tag, which allows a union of records to be decoded.
    """


R = TypeVar("R")


def encode(value: object) -> bytes:
    """Return the canonical encoding of a record or plain value.

    Raises:
        WireError: The value contains invalid Unicode, an integer over 64 bits or an unsupported type.
    """
    try:
        return _to_msgpack(value)
    except (TypeError, ValueError, OverflowError) as error:
        raise WireError(f"This value cannot be encoded: {error}.") from error


@overload
def decode(kind: type[R], data: bytes, *, limit: int = DEFAULT_MAX_BYTES) -> R: ...
@overload
def decode(kind: Any, data: bytes, *, limit: int = DEFAULT_MAX_BYTES) -> Any: ...  # for unions
def decode(kind: Any, data: bytes, *, limit: int = DEFAULT_MAX_BYTES) -> Any:
    """Decode and validate `data` as a value of type `kind`.

    Raises:
        WireError: The data exceeds `limit` bytes, violates a field constraint, is not canonical or has
            trailing bytes.
    """
    if len(data) > limit:
        raise WireError(f"A message of {len(data)} bytes exceeds the limit of {limit}.")
    try:
        value = _decoders[kind](data)
        if _to_msgpack(value) == data:
            return value
        # Older records lack the newest fields, so compare an untyped round trip instead.
        is_canonical = _to_msgpack(msgspec.msgpack.decode(data)) == data
    except (ValueError, RecursionError) as error:
        raise WireError(f"Malformed message: {error}.") from error
    if not is_canonical:
        raise WireError("The message is not canonically encoded.")
    return value


class _DecoderCache(dict[Any, Callable[[bytes], Any]]):
    """One decoder per type. A `functools.cache` lookup would cost as much as the decoding."""

    def __missing__(self, kind: Any) -> Callable[[bytes], Any]:
        decoder = self[kind] = msgspec.msgpack.Decoder(kind).decode
        return decoder


_decoders = _DecoderCache()
