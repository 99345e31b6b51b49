"""Drive Debian's Firefox and WebKitGTK, which Playwright cannot do because it needs its own patched builds.

Both take the commands of W3C WebDriver. WebKit's driver receives them over HTTP. Debian has no geckodriver,
so Firefox receives them over Marionette, the protocol to which geckodriver would translate them.
"""

import asyncio
import contextlib
import json
import os
import shutil
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiohttp
import psutil
import pytest

from lms_desktop.demo.nodes import reserve_ports
from tests.e2e.gui.driver import x_server
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S

_ENDPOINTS = {
    "ElementSendKeys": ("POST", "element/{id}/value"),
    "ExecuteScript": ("POST", "execute/sync"),
    "Navigate": ("POST", "url"),
    "SetWindowRect": ("POST", "window/rect"),
    "TakeScreenshot": ("GET", "screenshot"),
}
"""The HTTP request for each of Marionette's command names."""
_TIMEOUTS = {"script": int(WAIT_S * 1000)}
_WINDOW = {"width": 500, "height": 900}
_FIREFOX_PREFERENCES = {
    "devtools.console.stdout.content": True,
    # A closed proxy keeps Firefox's own services off the network. Loopback addresses bypass it.
    "network.proxy.type": 1,
    "network.proxy.socks": "127.0.0.1",
    "network.proxy.socks_port": 1,
    "network.proxy.allow_bypass": False,
    "network.proxy.failover_direct": False,
}


class WebDriverError(Exception):
    """The browser refused a command, or a script threw an exception."""


@dataclass
class Browser:
    """One tab. `send` takes a command's name and parameters, and returns its value."""

    send: Callable[[str, Mapping[str, object]], Awaitable[Any]]

    async def goto(self, url: str) -> None:
        await self.send("Navigate", {"url": url})

    async def evaluate(self, expression: str, *arguments: object) -> Any:
        """Return the value of a JavaScript expression, which may be a promise and may use `arguments`."""
        return await self.send("ExecuteScript", {"script": f"return {expression}", "args": arguments})

    async def until(self, expression: str, *arguments: object) -> Any:
        """Wait until an expression is truthy, and return its value."""
        try:
            return await eventually(
                lambda: self.evaluate(expression, *arguments), f"{expression} {arguments}"
            )
        except TimeoutError as error:
            error.add_note(f"The page says: {await self.evaluate('document.body.innerText')}")
            raise

    async def reload(self) -> None:
        """Reload as a user would. In Firefox, WebDriver's own command bypasses the service worker."""

        async def has_reloaded() -> bool:
            with contextlib.suppress(WebDriverError):  # The old document was unloaded during the command.
                return bool(await self.evaluate("!window.isOld && document.readyState === 'complete'"))
            return False

        await self.evaluate("window.isOld = true")
        with contextlib.suppress(WebDriverError):
            await self.evaluate("location.reload()")
        await eventually(has_reloaded, "the page reloads")

    async def see(self, text: str) -> None:
        await self.until("document.body.innerText.includes(arguments[0])", text)

    async def tap(self, text: str) -> None:
        """Click the first link or button with a text, in one script so that no refresh can intervene."""
        script = """[...document.querySelectorAll("a, button")]
            .filter((node) => node.innerText.includes(arguments[0]))
            .some((node) => (node.click(), true))"""
        await self.until(script, text)

    async def type(self, selector: str, text: str) -> None:
        """Type into a field. For a file input, `text` is the path of the file to choose."""
        (element,) = (await self.until("document.querySelector(arguments[0])", selector)).values()
        await self.send("ElementSendKeys", {"id": element, "text": text})


def _find_program(name: str) -> str:
    if sys.platform != "linux":
        pytest.skip("set-up installs browsers only on Linux")
    program = shutil.which(name)
    assert program, f"{name} is missing: run packaging/bootstrap.py test --all"
    return program


def _find_minibrowser() -> str:
    return str(min(Path("/usr/lib").glob("*/webkit2gtk-4.*/MiniBrowser")))


@contextlib.contextmanager
def _process_tree(command: list[str], **environment: str) -> Iterator[None]:
    parent = psutil.Popen(command, env=os.environ | environment)
    try:
        yield
    finally:
        for process in (*parent.children(recursive=True), parent):
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()
        parent.wait()


async def _connect(port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    async def attempt() -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
        with contextlib.suppress(ConnectionError):
            return await asyncio.open_connection("127.0.0.1", port)
        return None

    return await eventually(attempt, "the browser's driver listens")


def _create_profile(profile: Path, preferences: Mapping[str, object]) -> None:
    lines = (f'user_pref("{name}", {json.dumps(value)});\n' for name, value in preferences.items())
    profile.mkdir(exist_ok=True)
    (profile / "user.js").write_text("".join(lines), "utf-8")


@contextlib.asynccontextmanager
async def open_firefox(profile: Path, preferences: Mapping[str, object] = {}) -> AsyncIterator[Browser]:
    """Start Firefox without a window. `preferences` are those of about:config."""
    command = [_find_program("firefox-esr"), "--headless", "--marionette", "--profile", str(profile)]
    (port,) = reserve_ports(1)
    preferences = {"marionette.port": port, **_FIREFOX_PREFERENCES, **preferences}
    _create_profile(profile, preferences)

    async def receive() -> Any:
        length = await reader.readuntil(b":")
        return json.loads(await reader.readexactly(int(length[:-1])))

    async def send(name: str, parameters: Mapping[str, object]) -> Any:
        request = json.dumps([0, 0, f"WebDriver:{name}", parameters]).encode()
        writer.write(b"%d:%b" % (len(request), request))
        _kind, _number, error, result = await receive()
        if error:
            raise WebDriverError(error)
        return result.get("value")

    with _process_tree(command, HOME=str(profile)):
        reader, writer = await _connect(port)
        with contextlib.closing(writer):
            await receive()  # the greeting
            await send("NewSession", {"timeouts": _TIMEOUTS})
            await send("SetWindowRect", _WINDOW)
            yield Browser(send)


@contextlib.asynccontextmanager
async def open_webkit(profile: Path) -> AsyncIterator[Browser]:
    """Start WebKitGTK on a virtual display. Under WebDriver, its storage lasts only until it exits."""
    (port,) = reserve_ports(1)
    command = [_find_program("WebKitWebDriver"), f"--port={port}"]
    options = {
        "binary": _find_minibrowser(),
        "args": ["--automation", "--enable-write-console-messages-to-stdout=true"],
    }
    capabilities = {"timeouts": _TIMEOUTS, "webkitgtk:browserOptions": options}

    async def request(method: str, path: str, body: Mapping[str, object]) -> Any:
        url = f"http://127.0.0.1:{port}/{path}"
        content = body if method == "POST" else None
        async with asyncio.timeout(WAIT_S), aiohttp.request(method, url, json=content) as reply:
            value = (await reply.json())["value"]
            if not reply.ok:
                raise WebDriverError(value)
            return value

    async def send(name: str, parameters: Mapping[str, object]) -> Any:
        method, path = _ENDPOINTS[name]
        return await request(
            method, f"session/{session['sessionId']}/{path.format_map(parameters)}", parameters
        )

    with (
        x_server((_WINDOW["width"], _WINDOW["height"])) as display,
        _process_tree(command, HOME=str(profile), DISPLAY=display),
    ):
        _reader, writer = await _connect(port)
        writer.close()
        session = await request("POST", "session", {"capabilities": {"alwaysMatch": capabilities}})
        await send("SetWindowRect", _WINDOW)
        yield Browser(send)
