"""Client for OpenAI-compatible model servers such as vLLM, llama-server, Ollama and transformers.

    POST ADDRESS/v1/chat/completions    {"model", "messages", "stream": true, "max_tokens", "temperature"}
    data: {"choices": [{"delta": {"content": "..."}, "finish_reason": null}]}
    data: [DONE]

Answers stream as server-sent events (https://platform.openai.com/docs/api-reference/chat-streaming) and pass
through the same grounding check as those of a local model.
"""

import asyncio
import ipaddress
import re
import shutil
import socket
from collections.abc import AsyncGenerator
from contextlib import aclosing
from pathlib import Path
from typing import Any, Final, TypeVar

import httpx2
import msgspec
from msgspec.structs import replace

from lms_desktop.errors import as_text, translatable
from lms_desktop.system import filesystem
from lms_desktop.tutor.llm.backend import (
    MAX_ANSWER_TOKENS,
    Backend,
    BackendError,
    Chunk,
    Prompt,
    PromptTooLongError,
)
from lms_desktop.tutor.llm.model_store import ENDPOINT_FILE, ModelError, activate_model, models_folder

SLOTS: Final = 32
MAX_RESPONSE_BYTES: Final = 2 << 20
CONNECT_TIMEOUT_S: Final = 5.0
READ_TIMEOUT_S: Final = 60.0
PROBE_TIMEOUT_S: Final = 180.0  # the server may load its model on the first request
_CONTEXT_ERROR: Final = re.compile(r"context.(size|length|window)|maximum model length", re.IGNORECASE)
_PROBE: Final = Prompt(
    [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "Say hello."}], ""
)

_T = TypeVar("_T")


class HttpStatusError(BackendError):
    """The server returned an HTTP error. `detail` is its explanation, which may quote the prompt."""

    def __init__(self, status: int, detail: str) -> None:
        super().__init__(
            translatable("The model server did not accept the API key. Set one with --api-key-file.")
            if status in (401, 403)
            else translatable(
                "The model server rejected the request (HTTP {status}). "
                "Check the model name and the server's log.",
                status=status,
            )
        )
        self.detail = detail


class EndpointConfig(msgspec.Struct, frozen=True):
    """The model server that an administrator has selected.

    Attributes:
        address: Base URL, without the /v1 suffix.
        model: The name of the model on that server.
        outside: Whether the server may have a public IP address.
        api_key: Sent as a bearer token, unless it is empty.
        template_options: Whether the server accepts `chat_template_kwargs`, which turns reasoning off.
    """

    address: str
    model: str
    outside: bool = False
    api_key: str = ""
    template_options: bool = True


class _Delta(msgspec.Struct):
    content: str | None = None


class _CompletionChoice(msgspec.Struct):
    delta: _Delta = msgspec.field(default_factory=_Delta)
    finish_reason: str | None = None


class _CompletionEvent(msgspec.Struct):
    choices: list[_CompletionChoice] = []
    error: Any = None


class _Model(msgspec.Struct):
    id: str


class _ModelList(msgspec.Struct):
    data: list[_Model]


class RemoteBackend(Backend):
    """Generates answers on a model server.

    A request fails if the server sends nothing for `timeout_s` seconds. None means no limit.
    """

    def __init__(self, config: EndpointConfig, timeout_s: float | None = READ_TIMEOUT_S) -> None:
        self.name = config.model
        self.slots = SLOTS
        self._config = config
        self._timeout = httpx2.Timeout(timeout_s, connect=CONNECT_TIMEOUT_S)
        self._tls = httpx2.create_ssl_context()

    def request_body(self, prompt: Prompt) -> dict[str, Any]:
        """Return the JSON body of a streaming chat completion."""
        options = (
            {"chat_template_kwargs": {"enable_thinking": False}} if self._config.template_options else {}
        )
        return {
            "model": self._config.model,
            "messages": prompt.messages,
            "stream": True,
            "max_tokens": MAX_ANSWER_TOKENS,
            "temperature": 0,
            **options,
        }

    async def stream(self, prompt: Prompt) -> AsyncGenerator[Chunk, None]:
        buffer = b""
        async with aclosing(self._request("chat/completions", self.request_body(prompt))) as blocks:
            async for block in blocks:
                *lines, buffer = (buffer + block).split(b"\n")
                for data in [line[5:].strip() for line in lines if line.startswith(b"data:")]:
                    if data == b"[DONE]":
                        yield Chunk("", is_stop=True)
                        return
                    event = _decode(data, _CompletionEvent)
                    if event.error is not None:
                        raise _invalid_response()
                    for choice in event.choices[:1]:
                        yield Chunk(choice.delta.content or "", choice.finish_reason == "stop")
                        if choice.finish_reason:
                            return
        raise _invalid_response()

    async def fetch(self, path: str, response_type: type[_T], body: dict[str, Any] | None = None) -> _T:
        """GET /v1/`path`, or POST `body` to it, and decode the response. Raises `BackendError`."""
        return _decode(b"".join([block async for block in self._request(path, body)]), response_type)

    def close(self) -> None:
        """Do nothing, because each request has its own connection."""

    async def _request(self, path: str, body: dict[str, Any] | None) -> AsyncGenerator[bytes, None]:
        """Yield a response body. Proxies and redirects are ignored, as they could lead out of the school."""
        config = self._config
        size = 0
        headers = {"Authorization": f"Bearer {config.api_key}"} if config.api_key else {}
        method = "POST" if body else "GET"
        url = f"{config.address}/v1/{path}"
        try:
            await _check_address(config)
            async with (
                httpx2.AsyncClient(timeout=self._timeout, verify=self._tls, trust_env=False) as client,
                client.stream(method, url, json=body, headers=headers) as response,
            ):
                if not response.is_success:
                    detail = (await anext(response.aiter_bytes(500), b"")).decode("utf-8", "replace")
                    rejection = HttpStatusError(response.status_code, detail)
                    raise PromptTooLongError(*rejection.args) if _CONTEXT_ERROR.search(detail) else rejection
                async for block in response.aiter_bytes():
                    if (size := size + len(block)) > MAX_RESPONSE_BYTES:
                        raise _invalid_response()
                    yield block
        except (OSError, UnicodeError, httpx2.HTTPError, httpx2.InvalidURL) as error:
            raise BackendError(
                translatable(
                    "No model server found at {address}: {error}. "
                    "Check the URL and that the server is running.",
                    address=config.address,
                    error=str(error).rstrip(".") or type(error).__name__,
                )
            ) from error


def _decode(data: bytes, response_type: type[_T]) -> _T:
    try:
        return msgspec.json.decode(data, type=response_type)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise _invalid_response() from error


def _invalid_response() -> BackendError:
    return BackendError(
        translatable("The model server sent an invalid or incomplete response. Check the server's log.")
    )


async def _check_address(config: EndpointConfig) -> None:
    """Raise `BackendError` for an invalid URL or a disallowed public address."""
    url = httpx2.URL(config.address)
    if url.scheme not in ("http", "https") or not url.host or not 0 <= (url.port or 0) < 1 << 16:
        raise BackendError(
            translatable(
                "{address} is not a valid URL. It must start with http:// or https://.",
                address=config.address,
            )
        )
    resolved = await asyncio.get_running_loop().getaddrinfo(url.host, None, type=socket.SOCK_STREAM)
    if not config.outside and not all(ipaddress.ip_address(info[4][0]).is_private for info in resolved):
        raise BackendError(
            translatable(
                "{address} is outside the school network. Questions, course pages and student work would "
                "be sent there. If your school allows this, add --outside.",
                address=config.address,
            )
        )


def probe_endpoint(address: str, model: str, *, outside: bool, api_key: str = "") -> EndpointConfig:
    """Run a completion on a model server and return the configuration that worked.

    Args:
        address: Base URL, with or without /v1.
        model: The model to use, or "" for the first one that the server lists.
        outside: Allow a server with a public IP address.
        api_key: The server's API key, if it needs one.

    Raises:
        ModelError: The server is unreachable, generates no text, or is public and `outside` is false.
    """
    if not re.fullmatch(r"[!-~]*", api_key):
        raise ModelError(translatable("The API key file must contain only the key, as plain text."))
    try:
        return asyncio.run(
            _probe(EndpointConfig(address.rstrip("/").removesuffix("/v1"), model, outside, api_key))
        )
    except HttpStatusError as error:
        detail = "".join(filter(str.isprintable, error.detail))
        raise ModelError(
            translatable("{error} Its response: {detail}", error=error, detail=detail)
        ) from error
    except BackendError as error:
        raise ModelError(as_text(error)) from error


async def _probe(config: EndpointConfig) -> EndpointConfig:
    if not config.model:
        listed = await RemoteBackend(config).fetch("models", _ModelList)
        if not listed.data:
            raise BackendError(
                translatable(
                    "{address} does not list any models. Specify one with --model.", address=config.address
                )
            )
        config = replace(config, model=listed.data[0].id)
    try:
        async with aclosing(RemoteBackend(config, PROBE_TIMEOUT_S).stream(_PROBE)) as chunks:
            async for chunk in chunks:
                if chunk.text.strip():
                    return config
    except HttpStatusError:
        if not config.template_options:
            raise
        return await _probe(replace(config, template_options=False))
    raise BackendError(
        translatable(
            "{name} generated no text. Turn off its reasoning on the server or choose another model.",
            name=config.model,
        )
    )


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
    filesystem.remove(temporary, missing_ok=True)
    temporary.touch(0o600, exist_ok=False)  # it holds the API key
    temporary.write_bytes(msgspec.json.encode(config))
    if (owner := tutor_dir.parent.stat().st_uid) not in (0, temporary.stat().st_uid):
        shutil.chown(temporary, owner)  # written by root for the node's account
    filesystem.replace(temporary, folder / ENDPOINT_FILE)
    activate_model(tutor_dir, ENDPOINT_FILE)
