"""Client for OpenAI-compatible model servers such as vLLM, llama-server, Ollama and transformers.

    POST ADDRESS/v1/chat/completions    {"model", "messages", "stream": true, "max_tokens", "temperature"}
    data: {"choices": [{"delta": {"content": "..."}, "finish_reason": null}]}
    data: [DONE]

Answers stream as server-sent events (https://platform.openai.com/docs/api-reference/chat-streaming) and pass
through the same grounding check as those of a local model.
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

from lms_desktop.errors import translatable
from lms_desktop.protocol.tutor import AuthorisedQuestion, QuestionUpdate, TextDelta
from lms_desktop.system import filesystem
from lms_desktop.tutor.llm.answer_filter import MAX_ANSWER_CHARS, AnswerFilter
from lms_desktop.tutor.llm.generation import (
    MAX_ANSWER_TOKENS,
    MAX_HISTORY_CHARS,
    build_chat_messages,
    final_updates,
    format_question,
)
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.llm.model_store import ENDPOINT_FILE, ModelError, activate_model, models_folder
from lms_desktop.tutor.llm.scheduler import CANCELLED, COMPLETE, DEADLINE, LENGTH, MAX_QUEUED

MAX_CONTEXT_CHARS: Final = 6_000  # of passages; fits the context window of even a small model
MAX_LINE_BYTES: Final = 64 << 10
SOCKET_TIMEOUT_S: Final = 30.0
POLL_INTERVAL_S: Final = 0.25

log = logging.getLogger(__name__)


class EndpointConfig(msgspec.Struct, frozen=True):
    """The model server that an administrator has selected.

    Attributes:
        address: Base URL, without the /v1 suffix.
        model: The name of the model on that server.
        outside: Whether the server may have a public IP address.
    """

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


class _ModelList(msgspec.Struct):
    data: list[_Model]


def probe_endpoint(address: str, model: str, *, outside: bool) -> EndpointConfig:
    """Contact a model server and return its configuration.

    Args:
        address: Base URL, with or without /v1.
        model: The model to use, or "" for the first one that the server lists.
        outside: Allow a server with a public IP address.

    Raises:
        ModelError: The server is unreachable, lists no models, or is public and `outside` is false.
    """
    config = EndpointConfig(address.rstrip("/").removesuffix("/v1"), model, outside)
    try:
        with closing(_connect(config)) as connection:
            connection.request("GET", f"{urlsplit(config.address).path}/v1/models")
            body = connection.getresponse().read(MAX_LINE_BYTES)
            listed = [] if model else msgspec.json.decode(body, type=_ModelList).data
    except (OSError, http.client.HTTPException, msgspec.MsgspecError) as error:
        raise ModelError(
            translatable(
                "No model server found at {address}: {error}. Check the URL and that the server is running.",
                address=address,
                error=error,
            )
        ) from error
    if not (model or listed):
        raise ModelError(
            translatable("{address} does not list any models. Specify one with --model.", address=address)
        )
    return EndpointConfig(config.address, model or listed[0].id, outside)


def _connect(config: EndpointConfig) -> http.client.HTTPConnection:
    """Create a connection. Raises `ModelError` for an invalid URL or a disallowed public address."""
    url = urlsplit(config.address)
    if url.scheme not in ("http", "https") or not url.hostname:
        raise ModelError(
            translatable(
                "{address} is not a valid URL. It must start with http:// or https://.",
                address=config.address,
            )
        )
    port = url.port or (443 if url.scheme == "https" else 80)
    ip_addresses = {info[4][0] for info in socket.getaddrinfo(url.hostname, port, type=socket.SOCK_STREAM)}
    if not config.outside and not all(
        ipaddress.ip_address(str(ip).partition("%")[0]).is_private for ip in ip_addresses
    ):
        raise ModelError(
            translatable(
                "{address} is outside the school network. Questions, course pages and student work would "
                "be sent there. If your school allows this, add --outside.",
                address=config.address,
            )
        )
    connection_class = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
    return connection_class(url.hostname, port, timeout=SOCKET_TIMEOUT_S)


@dataclass(slots=True)
class _AnswerStream:
    """An answer in progress, with the text deltas received so far."""

    answer_filter: AnswerFilter
    deltas: list[str]
    deadline: float
    connection: http.client.HTTPConnection | None = None

    def stop(self) -> None:
        """Shut down the connection so that the server stops generating."""
        if self.connection is not None and self.connection.sock is not None:
            with suppress(OSError):
                self.connection.sock.shutdown(socket.SHUT_RDWR)


@dataclass(slots=True)
class RemoteGenerator:
    """Generates answers on a model server, with the interface of `AnswerGenerator`. Not thread-safe."""

    config: EndpointConfig
    _answers: dict[bytes, _AnswerStream] = field(default_factory=dict)
    _events: "queue.SimpleQueue[tuple[bytes, str, str]]" = field(default_factory=queue.SimpleQueue)

    @property
    def name(self) -> str:
        """The name of the model."""
        return self.config.model

    @property
    def load(self) -> tuple[int, int]:
        """The numbers of queued and running requests. Nothing is queued locally."""
        return 0, len(self._answers)

    @property
    def tokens_per_second(self) -> int:
        """Always 0, because the server's throughput is unknown."""
        return 0

    @property
    def is_idle(self) -> bool:
        """Whether no answers are in progress."""
        return not self._answers

    def submit(self, request: AuthorisedQuestion, grounding: GroundingChecker, deadline: float) -> None:
        """Start answering a question from its retrieved passages. See `AnswerGenerator.submit`."""
        if request.id in self._answers:
            return
        deltas: list[str] = []
        answer_filter = AnswerFilter(
            request.text, grounding, lambda indices: "".join(deltas[index] for index in indices)
        )
        self._answers[request.id] = answer = _AnswerStream(answer_filter, deltas, deadline)
        if len(self._answers) > MAX_QUEUED:
            self._events.put((request.id, "", LENGTH))  # falls back to the quoted passages
            return
        history = [
            (question[:MAX_HISTORY_CHARS], reply[:MAX_HISTORY_CHARS]) for question, reply in request.history
        ]
        quotes = [source.quote for source in grounding.sources]
        passages = [
            quote
            for quote, end in zip(quotes, accumulate(map(len, quotes)), strict=True)
            if end <= MAX_CONTEXT_CHARS
        ]
        body = {
            "model": self.config.model,
            "messages": build_chat_messages(format_question(request), history, passages),
            "stream": True,
            "max_tokens": MAX_ANSWER_TOKENS,
            "temperature": 0,
        }
        thread_args = request.id, answer, msgspec.json.encode(body)
        threading.Thread(target=self._stream_answer, args=thread_args, name="endpoint", daemon=True).start()

    def cancel(self, request_id: bytes) -> None:
        """Cancel a request, which then ends with `AnswerFailed`. Unknown IDs are ignored."""
        self._events.put((request_id, "", CANCELLED))

    def step(self) -> list[QuestionUpdate]:
        """Wait up to `POLL_INTERVAL_S` for server output and return the resulting updates."""
        updates: list[QuestionUpdate] = []
        for request_id in [
            key for key, answer in self._answers.items() if time.monotonic() > answer.deadline
        ]:
            updates += self._finish(request_id, DEADLINE)
        try:
            event = self._events.get(timeout=POLL_INTERVAL_S)
            while True:
                updates += self._handle_event(*event)
                event = self._events.get_nowait()
        except queue.Empty:
            return updates

    def _handle_event(self, request_id: bytes, delta: str, finish_reason: str) -> list[QuestionUpdate]:
        answer = self._answers.get(request_id)
        if answer is None:
            return []  # already finished
        if finish_reason:
            return self._finish(request_id, finish_reason)
        answer.deltas.append(delta)
        emitted = answer.answer_filter.add_token(len(answer.deltas) - 1)
        updates = [QuestionUpdate(request_id, TextDelta(emitted))] if emitted else []
        return updates + (self._finish(request_id, COMPLETE) if answer.answer_filter.is_complete else [])

    def _finish(self, request_id: bytes, reason: str) -> list[QuestionUpdate]:
        answer = self._answers.pop(request_id)
        answer.stop()
        return final_updates(request_id, answer.answer_filter, reason)

    def _stream_answer(self, request_id: bytes, answer: _AnswerStream, body: bytes) -> None:
        """Stream one answer on its own thread. If the stream breaks, the partial answer is kept."""
        reason = LENGTH
        try:
            with closing(_connect(self.config)) as answer.connection:
                path = f"{urlsplit(self.config.address).path}/v1/chat/completions"
                answer.connection.request("POST", path, body, {"Content-Type": "application/json"})
                for choice in _read_choices(answer.connection.getresponse()):
                    if choice.delta.content:
                        self._events.put((request_id, choice.delta.content, ""))
                    reason = COMPLETE if choice.finish_reason == "stop" else reason
        except (OSError, http.client.HTTPException, msgspec.MsgspecError, ModelError) as error:
            log.warning("stream from model server was interrupted: %s", type(error).__name__)
        self._events.put((request_id, "", reason))


def _read_choices(response: http.client.HTTPResponse) -> Iterator[_CompletionChoice]:
    """Yield the first choice of each event until the stream ends or exceeds the size limit."""
    if response.status != http.client.OK:
        raise ConnectionError(f"status {response.status}")
    remaining_chars = 4 * MAX_ANSWER_CHARS
    while remaining_chars > 0 and (line := response.readline(MAX_LINE_BYTES)):
        data = line.removeprefix(b"data:").strip()
        if data == b"[DONE]":
            return
        if line.startswith(b"data:"):
            for choice in msgspec.json.decode(data, type=_Chunk).choices[:1]:
                remaining_chars -= len(choice.delta.content or "")
                yield choice


def open_endpoint(file: Path) -> RemoteGenerator:
    """Create a generator from a saved endpoint configuration. Raises `ModelError` if it is unreadable."""
    return RemoteGenerator(read_endpoint_config(file))


def read_endpoint_config(file: Path) -> EndpointConfig:
    """Read the file written by `activate_endpoint`. Raises `ModelError` if it is missing or corrupt."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=EndpointConfig)
    except (OSError, msgspec.MsgspecError) as error:
        raise ModelError(
            translatable("{file} is corrupt. Select the model server again.", file=file)
        ) from error


def activate_endpoint(config: EndpointConfig, tutor_dir: Path) -> None:
    """Save the configuration and make that server this machine's active model.

    Raises:
        OSError: The configuration could not be written.
        ModelError: The endpoint could not be activated.
    """
    folder = models_folder(tutor_dir)
    temporary = folder / f".{ENDPOINT_FILE}"
    temporary.write_bytes(msgspec.json.encode(config))
    filesystem.replace(temporary, folder / ENDPOINT_FILE)
    activate_model(tutor_dir, ENDPOINT_FILE)
