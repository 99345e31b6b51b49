"""Drive the system's Chromium with Playwright's asyncio API, on the same loop as the school's sessions."""

import asyncio
import contextlib
import shutil
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import BrowserContext, Page, async_playwright, expect

from tests.support.timeouts import WAIT_S

_FLAGS = ("--disable-gpu", "--disable-quic", "--ignore-certificate-errors")


@contextlib.asynccontextmanager
async def open_phone(profile: Path, **options: Any) -> AsyncIterator[BrowserContext]:
    """Start a browser with a 390x844 touch screen. It prints its console, and keeps its storage in `profile`.

    Args:
        options: For `launch_persistent_context`, such as `locale`.
    """
    if sys.platform != "linux":
        pytest.skip("set-up installs Chromium only on Linux")
    program = shutil.which("chromium")
    assert program, "Chromium is missing: run packaging/bootstrap.py test --integration"
    options = {"viewport": {"width": 390, "height": 844}, "has_touch": True, "locale": "en-GB", **options}
    expect.set_options(timeout=WAIT_S * 1000)
    async with (
        async_playwright() as playwright,
        await playwright.chromium.launch_persistent_context(
            profile, executable_path=program, args=_FLAGS, **options
        ) as phone,
    ):
        phone.set_default_timeout(WAIT_S * 1000)
        phone.on("console", lambda message: print(f"console: {message.text}"))
        phone.on("weberror", lambda event: print(f"uncaught: {event.error}"))
        yield phone


async def wait_for_status(page: Page, state: str) -> dict[str, str]:
    """Wait until the page's connection is in `state`, and return its `DeviceStatus`."""
    script = """async (state) => {
        const { subscribe } = await import("./runtime.js");
        return new Promise((resolve, reject) => {
            subscribe("status", (status) => status.state === state && resolve(status));
            subscribe("crash", reject);
        });
    }"""
    return dict(await asyncio.wait_for(page.evaluate(script, state), WAIT_S))


async def wait_until_cached(page: Page) -> None:
    """Wait until the service worker has the whole site."""
    await asyncio.wait_for(page.evaluate("navigator.serviceWorker.ready.then(() => {})"), WAIT_S)


async def has_library(page: Page, name: str) -> bool:
    """Return whether an optional library is kept for use offline."""
    return bool(await page.evaluate("(path) => caches.match(path).then(Boolean)", f"optional/{name}.bin"))


async def tap(page: Page, name: str) -> None:
    """Tap a link or button, after checking that the page does not scroll sideways."""
    assert await page.evaluate("document.documentElement.scrollWidth") <= 390, "no sideways scrolling"
    await page.get_by_role("link", name=name).or_(page.get_by_role("button", name=name)).first.click()


async def see(page: Page, text: str) -> None:
    """Wait until the screen shows a text."""
    await expect(page.locator("#screen")).to_contain_text(text)


async def find_stored(page: Page, *texts: str) -> list[str]:
    """Return those texts that are anywhere in the origin's storage, other than in the site's own files."""
    script = """async (texts) => {
        const stored = [JSON.stringify([localStorage, sessionStorage, document.cookie, history.state])];
        const decoder = new TextDecoder();
        const result = (request) => new Promise((done) => (request.onsuccess = () => done(request.result)));
        for (const { name } of await indexedDB.databases()) {
            const database = await result(indexedDB.open(name));
            for (const store of database.objectStoreNames) {
                const values = await result(database.transaction(store).objectStore(store).getAll());
                stored.push(...values.map((value) => decoder.decode(value)));
            }
            database.close();
        }
        for (const name of await caches.keys()) {
            if (name.startsWith("site ") || name === "snapshots") continue; // written before signing in
            const responses = await (await caches.open(name)).matchAll();
            for (const response of responses) stored.push(await response.text());
        }
        return texts.filter((text) => stored.some((value) => value.includes(text)));
    }"""
    return list(await page.evaluate(script, texts))
