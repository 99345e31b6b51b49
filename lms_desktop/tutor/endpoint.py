"""A language model that another computer serves in OpenAI's manner: vLLM, llama-server, Ollama, transformers.

    POST ADDRESS/v1/chat/completions    {"model", "messages", "stream": true, "max_tokens", "temperature"}
    data: {"choices": [{"delta": {"content": "..."}, "finish_reason": null}]}
    data: [DONE]

Each piece of an answer comes on a line of its own (https://platform.openai.com/docs/api-reference/chat-streaming).
What comes is held against the course's pages as if it had been made here.
"""

import http.client
import ipaddress
import logging
import queue
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, field
from itertools import accumulate
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import msgspec

from lms_desktop import files
from lms_desktop.protocol.tutor import AskUpdate, PermittedAsk, Token
from lms_desktop.translation import _
from lms_desktop.tutor.draft import ANSWER_CHARS, AnswerDraft
from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.generation import ANSWER_TOKENS, EARLIER_CHARS, conversation, ended, question_of
from lms_desktop.tutor.models import ENDPOINT, ModelError, activate, models_folder
from lms_desktop.tutor.scheduler import CANCELLED, COMPLETE, DEADLINE, LENGTH, QUEUED

PAGES_CHARS: Final = 6_000  # of passages: what models of any size read beside a question
LONGEST_LINE: Final = 64 << 10  # bytes
SILENT_S: Final = 30.0
LOOK_S: Final = 0.25

log = logging.getLogger(__name__)


class Service(msgspec.Struct, frozen=True):
    """Where a model is served: `address` up to /v1, the model's name there, and whether an administrator
    allowed an address outside of the school."""

    address: str
    model: str
    outside: bool = False


class _Delta(msgspec.Struct):
    content: str | None = None


class _CompletionChoice(msgspec.Struct):
    delta: _Delta = msgspec.field(default_factory=_Delta)
    finish_reason: str | None = None


class _Chunk(msgspec.Struct):
    choices: list[_CompletionChoice] = []


class _Model(msgspec.Struct):
    id: str


class _Models(msgspec.Struct):
    data: list[_Model]


def find_service(address: str, model: str, *, outside: bool) -> Service:
    """The model of this name at an address; where none is named, the first that the server lists. Raises
    ModelError: it does not answer, lists none, or lies outside of the school."""
    service = Service(address.rstrip("/").removesuffix("/v1"), model, outside)
    try:
        with closing(_connect(service)) as connection:
            connection.request("GET", f"{urlsplit(service.address).path}/v1/models")
            answer = connection.getresponse().read(LONGEST_LINE)
            listed = [] if model else msgspec.json.decode(answer, type=_Models).data
    except (OSError, http.client.HTTPException, msgspec.MsgspecError) as error:
        raise ModelError(
            _(
                "{address} does not serve models: {error}. Start its server, or look at the address again."
            ).format(address=address, error=error)
        ) from error
    if not (model or listed):
        raise ModelError(_("{address} lists no model. Name it with --model.").format(address=address))
    return Service(service.address, model or listed[0].id, outside)


def _connect(service: Service) -> http.client.HTTPConnection:
    """A connection to a server of the school's own network. Raises OSError, ModelError."""
    place = urlsplit(service.address)
    if place.scheme not in ("http", "https") or not place.hostname:
        raise ModelError(
            _("{address} is no address: it begins with http:// or https://.").format(address=service.address)
        )
    port = place.port or (443 if place.scheme == "https" else 80)
    found = {each[4][0] for each in socket.getaddrinfo(place.hostname, port, type=socket.SOCK_STREAM)}
    if not service.outside and not all(
        ipaddress.ip_address(str(each).partition("%")[0]).is_private for each in found
    ):
        raise ModelError(
            _(
                "{address} is outside of the school: every question would go there, with pages of the course "
                "and what the student shows. If your school allows that, add --outside."
            ).format(address=service.address)
        )
    kind = http.client.HTTPSConnection if place.scheme == "https" else http.client.HTTPConnection
    return kind(place.hostname, port, timeout=SILENT_S)


@dataclass(slots=True)
class _Answer:
    """An answer on its way: its pieces so far, and the connection that brings them."""

    draft: AnswerDraft
    pieces: list[str]
    deadline: float
    connection: http.client.HTTPConnection | None = None

    def stop(self) -> None:
        """Let the server know that nobody waits: by the end of the connection."""
        if self.connection is not None and self.connection.sock is not None:
            with suppress(OSError):
                self.connection.sock.shutdown(socket.SHUT_RDWR)


@dataclass(slots=True)
class Endpoint:
    """What `generation.Generator` is for a model of this machine. Everything is called from one thread."""

    service: Service
    _answers: dict[bytes, _Answer] = field(default_factory=dict)
    _news: "queue.SimpleQueue[tuple[bytes, str, str]]" = field(default_factory=queue.SimpleQueue)

    @property
    def name(self) -> str:
        """The model's."""
        return self.service.model

    @property
    def load(self) -> tuple[int, int]:
        """How many questions wait here, and how many are with the server."""
        return 0, len(self._answers)

    @property
    def speed(self) -> int:
        """0: the server knows how many tokens a second it writes."""
        return 0

    @property
    def idle(self) -> bool:
        """Whether a step would do nothing."""
        return not self._answers

    def submit(self, ask: PermittedAsk, evidence: Evidence, deadline: float) -> None:
        """Take a question with the passages that answer it, as `Generator.submit` does."""
        if ask.id in self._answers:
            return
        pieces: list[str] = []
        draft = AnswerDraft(ask.text, evidence, lambda places: "".join(pieces[place] for place in places))
        self._answers[ask.id] = answer = _Answer(draft, pieces, deadline)
        if len(self._answers) > QUEUED:
            self._news.put((ask.id, "", LENGTH))  # its passages are the answer
            return
        talk = [(asked[:EARLIER_CHARS], said[:EARLIER_CHARS]) for asked, said in ask.history]
        quotes = [source.quote for source in evidence.sources]
        pages = [
            quote
            for quote, end in zip(quotes, accumulate(map(len, quotes)), strict=True)
            if end <= PAGES_CHARS
        ]
        body = {
            "model": self.service.model,
            "messages": conversation(question_of(ask), talk, pages),
            "stream": True,
            "max_tokens": ANSWER_TOKENS,
            "temperature": 0,
        }
        given = ask.id, answer, msgspec.json.encode(body)
        threading.Thread(target=self._read, args=given, name="endpoint", daemon=True).start()

    def cancel(self, ask_id: bytes) -> None:
        """End an answer for which nobody waits; it ends in `Failed`. An unknown id has ended before."""
        self._news.put((ask_id, "", CANCELLED))

    def step(self) -> list[AskUpdate]:
        """Wait a moment for what the server says, and return what is news of the asks."""
        updates: list[AskUpdate] = []
        for ask_id in [each for each, answer in self._answers.items() if time.monotonic() > answer.deadline]:
            updates += self._end(ask_id, DEADLINE)
        try:
            news = self._news.get(timeout=LOOK_S)
            while True:
                updates += self._hear(*news)
                news = self._news.get_nowait()
        except queue.Empty:
            return updates

    def _hear(self, ask_id: bytes, piece: str, end: str) -> list[AskUpdate]:
        answer = self._answers.get(ask_id)
        if answer is None:
            return []  # it has ended before
        if end:
            return self._end(ask_id, end)
        answer.pieces.append(piece)
        shown = answer.draft.take(len(answer.pieces) - 1)
        updates = [AskUpdate(ask_id, Token(shown))] if shown else []
        return updates + (self._end(ask_id, COMPLETE) if answer.draft.complete else [])

    def _end(self, ask_id: bytes, reason: str) -> list[AskUpdate]:
        answer = self._answers.pop(ask_id)
        answer.stop()
        return ended(ask_id, answer.draft, reason)

    def _read(self, ask_id: bytes, answer: _Answer, body: bytes) -> None:
        """Bring an answer, in a thread of its own. One that breaks off ends where it is."""
        reason = LENGTH
        try:
            with closing(_connect(self.service)) as answer.connection:
                path = f"{urlsplit(self.service.address).path}/v1/chat/completions"
                answer.connection.request("POST", path, body, {"Content-Type": "application/json"})
                for choice in _choices(answer.connection.getresponse()):
                    if choice.delta.content:
                        self._news.put((ask_id, choice.delta.content, ""))
                    reason = COMPLETE if choice.finish_reason == "stop" else reason
        except (OSError, http.client.HTTPException, msgspec.MsgspecError, ModelError) as error:
            log.warning("the endpoint's answer broke off: %s", type(error).__name__)
        self._news.put((ask_id, "", reason))


def _choices(response: http.client.HTTPResponse) -> Iterator[_CompletionChoice]:
    """The pieces of an answer as they come, up to its end. Raises OSError, MsgspecError."""
    if response.status != http.client.OK:
        raise ConnectionError(f"status {response.status}")
    left = 4 * ANSWER_CHARS
    while left > 0 and (line := response.readline(LONGEST_LINE)):
        data = line.removeprefix(b"data:").strip()
        if data == b"[DONE]":
            return
        if line.startswith(b"data:"):
            for choice in msgspec.json.decode(data, type=_Chunk).choices[:1]:
                left -= len(choice.delta.content or "")
                yield choice


def open_endpoint(file: Path) -> Endpoint:
    """The tutor's way to the service that an administrator chose. Raises ModelError."""
    return Endpoint(read_service(file))


def read_service(file: Path) -> Service:
    """The service that an administrator chose. Raises ModelError."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=Service)
    except (OSError, msgspec.MsgspecError) as error:
        raise ModelError(_("{file} is damaged. Choose the endpoint again.").format(file=file)) from error


def choose(service: Service, tutor_dir: Path) -> None:
    """Let the tutor of this machine answer by a service. Raises OSError, ModelError."""
    folder = models_folder(tutor_dir)
    temporary = folder / f".{ENDPOINT}"
    temporary.write_bytes(msgspec.json.encode(service))
    files.replace(temporary, folder / ENDPOINT)
    activate(tutor_dir, ENDPOINT)
