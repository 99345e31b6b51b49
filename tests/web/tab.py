"""A simulated browser tab that drives the web page's screens without Chromium."""

import importlib
import inspect
from collections.abc import Coroutine
from typing import Any

import pytest

from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.protocol.local import Submit
from lms_desktop.protocol.rpc import Request
from lms_desktop.web.app import App
from lms_desktop.web.elements import Effect, Element, call
from lms_desktop.web.uploads import ChosenFile
from tests.support.polling import eventually
from tests.web.phone import Phone


class Tab:
    """Follows links, loads parts and runs actions, as main.js does."""

    def __init__(self, app: App) -> None:
        self.app, self.route, self.root = app, "", Element("", {}, [])

    async def run(self, target: dict[str, Any], **values: object) -> Any:
        module, name = target["name"].split(".")
        function = getattr(importlib.import_module(f"lms_desktop.web.screens.{module}"), name)
        if "progress" in inspect.signature(function).parameters:
            values["progress"] = lambda _fraction: None
        return await function(self.app, **target["args"], **values)

    async def open(self, route: str | None = None) -> str:
        self.route = self.route if route is None else route.removeprefix("#/")
        self.root = await self.run(call("shell.show", route=self.route))
        return await self.refresh()

    async def refresh(self, event: str = "") -> str:
        for element in self.root.walk():
            if (part := element.attrs.get("part")) and (
                not element.attrs.get("loaded") or event in part.get("refresh", ())
            ):
                element.children = list(filter(None, [await self.run(part)]))
                element.attrs["loaded"] = True
        return self.root.text

    def find(self, attribute: str, text: str = "") -> Any:
        """Return an attribute of the last element that has it and contains `text`."""
        matches = [each for each in self.root.walk() if attribute in each.attrs and text in each.text]
        assert matches, self.root.text
        return matches[-1].attrs[attribute]

    async def follow(self, text: str) -> str:
        return await self.open(self.find("href", text))

    async def press(self, label: str, /, **values: object) -> Effect:
        effect: Effect = await self.run(self.find("action", label), **values)
        await (self.open(effect.go) if effect.go else self.refresh("uploads"))
        return effect

    async def choose(self, *files: ChosenFile) -> str:
        picker = next(each for each in self.root.walk() if "multiple" in each.attrs)
        await self.run(picker.attrs["action"], files=files)
        return await self.refresh("uploads")

    @property
    def _box(self) -> dict[str, Any]:
        return next(each.attrs for each in self.root.walk() if "data-version" in each.attrs)

    @property
    def answer(self) -> str:
        """The text in the answer box."""
        return str(self._box["value"])

    async def type(self, text: str, *, refresh: bool = True) -> None:
        """Replace the text in the answer box."""
        await self.run(self._box["input"], text=text, seen=self._box["data-version"])
        if refresh:
            await self.refresh("answer")

    async def wait_for(self, text: str) -> None:
        async def is_shown() -> bool:
            return text in await self.open()

        await eventually(is_shown, text)


async def go_offline(phone: Phone, app: App) -> None:
    phone.is_online = False
    app.wake()
    await eventually(lambda: app.status.state == "offline")


async def lose_confirmation(app: App, action: Coroutine[Any, Any, object]) -> None:
    """Run an action whose command reaches the school, but whose reply does not reach the device."""
    link = (await app.session()).link
    send = link.call

    async def lose_reply(request: Request[Any], **options: Any) -> Any:
        response = await send(request, **options)
        if isinstance(request, Submit):
            raise NodeUnreachableError("The connection was lost.")
        return response

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(link, "call", lose_reply)
        with pytest.raises(NodeUnreachableError):
            await action
