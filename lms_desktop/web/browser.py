"""Connects `App` to the browser: WebSockets, IndexedDB and the page's messages. Importable only in Pyodide.

from the page   {type: "start", link}, {type: "wake", link},
                {type: "call", id, name, parameters}, {type: "cancel", id}
to the page     {id, result}, {id, progress}, {id, error}, {event, detail}

Only the page opens IndexedDB. In WebKit, a worker that ends during a transaction can block the database even
after a reload, whereas the page can abort its own transactions as it leaves.
"""

import asyncio
import gc
import importlib
import importlib.util
import inspect
import logging
import pkgutil
import random
import sys
import tempfile
from collections.abc import Awaitable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import js
import msgspec
from pyodide.ffi import JsException, JsProxy, create_proxy, jsnull, to_js

from lms_desktop import web
from lms_desktop.client.errors import FileWriteError, NodeUnreachableError
from lms_desktop.client.files.preflight import check_size, file_problem_error
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _, format_integer, set_language
from lms_desktop.protocol import local
from lms_desktop.protocol.gateway import API_PATH
from lms_desktop.protocol.rpc import Reply
from lms_desktop.school.deadlines import format_time_with_zone
from lms_desktop.school.limits import MAX_SUBMISSION_BYTES
from lms_desktop.school.queries import QUERIES
from lms_desktop.text.markdown import markdown_to_html
from lms_desktop.web.app import App, unexpected_error
from lms_desktop.web.direction import with_directions
from lms_desktop.web.elements import Element
from lms_desktop.web.photos import MAX_PIXELS, ReducedImage
from lms_desktop.web.storage import storage_error
from lms_desktop.web.uploads import ChosenFile

_BUILT_IN: Final = {"pair": App.pair, "forget": App.forget}

log = logging.getLogger(__name__)


class BrowserSocket:
    """A `gateway_client.Socket` on the browser's WebSocket."""

    def __init__(self) -> None:
        self._messages: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._socket = js.WebSocket.new(js.gateway.replace("http", "ws", 1) + API_PATH)
        self._socket.binaryType = "arraybuffer"
        self._listener = create_proxy(self._on_event)
        self._socket.onmessage = self._socket.onclose = self._socket.onerror = self._listener

    @classmethod
    async def open(cls) -> BrowserSocket:
        """Start connecting. The gateway speaks first, so `receive` reports a failure."""
        return cls()

    async def send(self, message: bytes) -> None:
        if self._socket.readyState != js.WebSocket.OPEN:
            raise ConnectionError
        self._socket.send(to_js(message))

    async def receive(self) -> bytes:
        if (message := await self._messages.get()) is None:
            self._messages.put_nowait(None)
            raise ConnectionError
        return message

    async def close(self) -> None:
        if self._listener is not None:
            self._socket.onmessage = self._socket.onclose = self._socket.onerror = None
            self._listener.destroy()
            self._listener = None
            self._socket.close()
            self._messages.put_nowait(None)

    def _on_event(self, event: Any) -> None:
        is_binary = event.type == "message" and not isinstance(event.data, str)
        self._messages.put_nowait(event.data.to_bytes() if is_binary else None)


class BrowserStorage:
    """A `DeviceStorage` in IndexedDB."""

    async def read(self, key: str) -> bytes | None:
        value = await self._complete(js.storage.read(key))
        return None if value is None else bytes(value.to_bytes())

    async def names(self, prefix: str) -> list[str]:
        return list(await self._complete(js.storage.names(prefix)))

    async def write(self, changes: Mapping[str, bytes | None]) -> None:
        await self._complete(js.storage.write(to_js(list(changes.items()))))

    async def _complete(self, request: Awaitable[Any]) -> Any:
        try:
            return await asyncio.shield(request)  # a promise cannot be cancelled
        except JsException as error:
            log.warning("IndexedDB failed: %s", error)
            raise storage_error(error.name) from error


class BrowserPhotoEditor:
    """A `PhotoEditor` on the browser's canvas and pdf-lib."""

    async def reduce(self, data: bytes, media_type: str, turns: int) -> ReducedImage | None:
        try:
            image = await asyncio.shield(js.photos.reduce(to_js(data), media_type, MAX_PIXELS, turns))
        except JsException as error:
            log.warning("an image could not be reduced: %s", error)
            return None
        return ReducedImage(image.data.to_bytes(), image.thumbnail.to_bytes(), image.isSmaller)

    async def combine(self, images: Sequence[tuple[bytes, str]]) -> bytes | None:
        try:
            return bytes((await asyncio.shield(js.photos.combine(to_js(images)))).to_bytes())
        except JsException as error:
            log.warning("a PDF could not be made: %s", error)
            return None


class BrowserLibraries:
    """Adds the site's optional libraries to Python's library folder."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()  # Several previews may need a library at once.

    async def install(self, name: str) -> None:
        async with self._lock:
            if importlib.util.find_spec(name):
                return
            try:
                await asyncio.shield(js.installLibrary(name))
            except JsException as error:
                log.warning("%s could not be fetched: %s", name, error)
                raise NodeUnreachableError(
                    _("A part of this page could not be downloaded."),
                    hint=_("Reload the page when you have a connection."),
                ) from error
            sys.path_importer_cache.clear()  # invalidate_caches() needs modules that the site leaves out.


class PageBridge:
    """Runs the page's calls. "due.load" is `load(app, **parameters)` in `screens/due.py`."""

    def __init__(self) -> None:
        random.seed()  # its state is part of the snapshot. Keys and nonces never come from it.
        self._app = App(
            BrowserSocket.open,
            js.gateway,
            BrowserStorage(),
            Path(tempfile.gettempdir()),
            lambda name, detail: _post(event=name, detail=detail),
            BrowserPhotoEditor(),
            BrowserLibraries().install,
        )
        self._calls: dict[int, asyncio.Task[None]] = {}
        self._running: asyncio.Task[None] | None = None

    def receive(self, message: Any) -> None:
        """Handle one message from the page."""
        match message.type:
            case "start":
                self._app.wake(message.link)
                self._running = asyncio.create_task(self._app.run())
            case "wake":
                self._app.wake(message.link)
            case "call":
                self._calls[message.id] = task = asyncio.create_task(self._answer(message))
                task.add_done_callback(lambda _task: self._calls.pop(message.id))
            case "cancel" if message.id in self._calls:
                self._calls[message.id].cancel()

    async def _answer(self, message: Any) -> None:
        try:
            module, _dot, name = message.name.rpartition(".")
            screen = (
                vars(importlib.import_module(f"lms_desktop.web.screens.{module}")) if module else _BUILT_IN
            )
            function: Any = screen[name]
            parameters = await _from_js(message.parameters.to_py())
            if "progress" in inspect.signature(function).parameters:
                parameters["progress"] = lambda value: _post(id=message.id, progress=value)
            result = await function(self._app, **parameters)
            if isinstance(result, Element):
                result = with_directions(result, is_course_rtl=self._app.is_course_rtl)
            _post(id=message.id, result=result)
        except UserFacingError as error:
            _post(id=message.id, error=_describe(error))
        except Exception:
            log.exception("%s failed", message.name)
            _post(id=message.id, error=_describe(unexpected_error()))


def preload(language: str = "en") -> None:
    """Import modules and warm caches for a language, so that worker.js can snapshot Python's memory.

    Neither this nor any import may use JavaScript objects, the clock or random numbers.
    """
    for module in pkgutil.walk_packages(web.__path__, "lms_desktop.web."):
        importlib.import_module(module.name)
    rows = [query.row for query in QUERIES.values() if query.remote]
    for kind in (*rows, local.Event, local.RowsPage, Reply):
        msgspec.msgpack.Decoder(kind)  # msgspec resolves a record's annotations on first use
    markdown_to_html("")
    set_language(language)
    format_time_with_zone(0, "UTC")
    format_integer(0)
    gc.collect()
    gc.freeze()
    gc.enable()  # it is off during the imports, which leave little garbage


def _describe(error: UserFacingError) -> dict[str, object]:
    match error:
        case NodeUnreachableError():
            code = "offline"
        case FileWriteError():
            code = "storage"
        case _:
            code = getattr(error, "code", "failed")
    return {"message": error.message, "hint": error.hint, "location": error.location, "code": code}


def _post(**message: object) -> None:
    plain = _with_nulls(msgspec.to_builtins(message, builtin_types=[bytes]))
    js.postMessage(to_js(plain, create_pyproxies=False))


def _with_nulls(value: object) -> object:
    match value:
        case dict():
            return {key: _with_nulls(item) for key, item in value.items()}
        case list() | tuple():
            return [_with_nulls(item) for item in value]
    return jsnull if value is None else value


async def _from_js(value: Any) -> Any:
    """Convert a value from JavaScript recursively: null becomes None, and each `File` is read."""
    match value:
        case dict():
            return {key: await _from_js(item) for key, item in value.items()}
        case list():
            _check_file_sizes(value)
            return [await _from_js(item) for item in value]
        case JsProxy():
            _check_file_sizes([value])
            return await _read_file(value)
    return None if value is jsnull else value


def _check_file_sizes(values: list[Any]) -> None:
    """Raise `InvalidInputError` if chosen files exceed the submission limit, before they are read."""
    check_size(sum(value.size for value in values if isinstance(value, JsProxy)), MAX_SUBMISSION_BYTES)


async def _read_file(file: Any) -> ChosenFile:
    try:
        return ChosenFile(file.name, (await asyncio.shield(file.arrayBuffer())).to_bytes())
    except JsException as error:
        raise file_problem_error("missing", file.name) from error
