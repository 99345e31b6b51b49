"""Requests and their answers, as the local link and the files port carry them.

    call   [number, request]
    reply  [number, refusal or nil, answer]

A request is an array that begins with its verb: the record's tag, which is its name unless it says another.
The record says of which type its answer is.
"""

from collections.abc import Awaitable, Callable
from functools import cache
from typing import Annotated, Any, Generic, TypeVar, get_args, get_origin

import msgspec
from msgspec import Meta

from lms_desktop.trust.envelope import Lane
from lms_desktop.trust.wire import Count, Number, Record, WireError, decode, encode

A = TypeVar("A")

MAX_MESSAGE = 2 << 20
"""Bytes of one message; ZeroMQ ends the connection of a longer one."""
MAX_ENCRYPTED = MAX_MESSAGE + 33
"""What a socket's MAXMSGSIZE must be for that: libzmq 4.3.5 counts the bytes that CURVE adds."""

MAX_WAIT_MS = 10_000
"""How long an answer may be waited for that comes once there is news."""


class Request(Record, Generic[A], tag=True):
    """The base of what one side asks; ``A`` is the type of the answer."""


class OfCommand(Request[A], Generic[A]):
    """The base of what is asked of one command."""

    author: Number
    lane: Lane
    seq: Count

    @property
    def key(self) -> tuple[int, bytes, int]:
        """What names it: author, lane, seq."""
        return self.author, self.lane, self.seq


class Call(Record):
    """A request under way. ``number`` tells it from others of the same connection."""

    number: Number
    request: msgspec.Raw


class Refusal(Record):
    """Why something is not done: a code for programs, words for people."""

    code: Annotated[str, Meta(max_length=64)]
    words: Annotated[str, Meta(max_length=4096)]


class Reply(Record):
    """What became of the request of this number; of none (0): what is news, by itself."""

    number: Count
    refusal: Refusal | None
    answer: msgspec.Raw


def call(number: int, request: Request[Any]) -> bytes:
    """The bytes of a call."""
    return encode((number, request))


def reply(number: int, answer: object) -> bytes:
    """The bytes of an answer. Raises WireError."""
    return encode((number, None, answer))


def refuse(number: int, code: str, words: str) -> bytes:
    """The bytes of a refusal."""
    return encode((number, Refusal(code, words[:4096]), None))


def read_answer(request: Request[A], answer: msgspec.Raw) -> A:
    """The answer to a request, of the type that it names. Raises WireError."""
    read: A = decode(answer_type(type(request)), bytes(answer), limit=MAX_MESSAGE)
    return read


@cache
def answer_type(request: type[Request[Any]]) -> Any:
    """Of which type the answer to such a request is."""
    for base in request.__orig_bases__:  # type: ignore[attr-defined]  # which a class with a generic base has
        if isinstance(origin := get_origin(base), type) and issubclass(origin, Request):
            return get_args(base)[0]
    raise TypeError(f"{request.__name__} does not say of which type its answer is")


class _Beginning(msgspec.Struct, array_like=True):
    """Of a request; what follows is skipped."""

    verb: int | str


_begin = msgspec.msgpack.Decoder(_Beginning).decode


class UnknownRequest(WireError):
    """A request of which nobody here knows."""


class Handlers:
    """Who answers which request. A handler is given the record; it gives the answer or an awaitable of it."""

    def __init__(self) -> None:
        self._known: dict[int | str, tuple[type[Request[Any]], Callable[..., Any]]] = {}

    def on(self, request: type[Request[A]], handler: Callable[..., A | Awaitable[A]]) -> None:
        """From now on requests of this kind go to the handler."""
        verb = request.__struct_config__.tag
        assert verb is not None
        self._known[verb] = request, handler

    def of(self, request: Request[A]) -> Callable[..., A | Awaitable[A]]:
        """Who answers this request."""
        return self._known[type(request).__struct_config__.tag][1]  # type: ignore[index]  # all have one

    def read(self, request: bytes | msgspec.Raw) -> tuple[Request[Any], Callable[..., Any]]:
        """The record that these bytes are, and who answers it. Raises UnknownRequest, WireError."""
        try:
            verb = _begin(request).verb
        except (ValueError, RecursionError) as error:
            raise WireError(f"A request begins with its verb: {error}.") from error
        if verb not in self._known:
            raise UnknownRequest(f"There is no request “{verb!s:.40}”.")
        kind, handler = self._known[verb]
        return decode(kind, bytes(request), limit=MAX_MESSAGE), handler
