"""Copies of screens, which `resources/web/screen-cache.js` shows before Python has started, and offline.

A copy has only its screen's heading and the elements that are marked with `elements.storable`, so whatever
is added to a screen later is left out by default. It never has the content of a `part`.
"""

import contextlib
import time
from typing import Final

import msgspec

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.school.submissions.work_status import WorkState
from lms_desktop.web.elements import STORED_COPY, Element
from lms_desktop.web.storage import DeviceStorage

MAX_COPIES: Final = 100
MAX_COPY_BYTES: Final = 300_000
_COPIES_AFTER_EVICTION: Final = 80
_PREFIX: Final = "screen/"


class ScreenCopy(msgspec.Struct):
    """A stored screen, as JSON. It expires with the pairing. Times are Unix ms by the device's clock."""

    saved: int
    expires: int
    content: Element


def take_copy(screen: Element) -> Element | None:
    """Return the parts of a screen that are marked as `storable`, with its heading, or None if none are.

    The markers are removed from `screen` in place.
    """
    if (copy := _marked(screen)) is not None:
        copy.children[:0] = [child for child in _child_elements(screen) if child.tag == "header"]
    return copy


def is_status_private(status: SubmissionStatusRow) -> bool:
    """Return whether a status could reveal a grade, a request to resubmit or an exemption."""
    return status.released is not None or status.needs_resubmission or status.exempt


def storable_badges(
    status: SubmissionStatusRow | None, badges: list[tuple[str, str]]
) -> list[tuple[str, str]]:
    """Return the (text, tone) status badges that may be stored on the device.

    A stored screen must not reveal a grade, a request to resubmit or an exemption. In those cases the badge
    says at most that work was submitted.
    """
    if status is None or not is_status_private(status):
        return badges
    before_grading = WorkState.LATE if status.is_late else WorkState.SUBMITTED
    return [] if status.submission is None else [state_badge(before_grading, status.kind)]


def _marked(element: Element) -> Element | None:
    """Return the marked elements, inside bare copies of their ancestors, which keep the layout."""
    if mark := element.attrs.pop(STORED_COPY, None):
        return mark if isinstance(mark, Element) else element
    children: list[Element | str] = list(filter(None, map(_marked, _child_elements(element))))
    layout = {name: value for name, value in element.attrs.items() if name in ("class", "id")}
    return Element(element.tag, layout, children) if children else None


def _child_elements(element: Element) -> list[Element]:
    return [child for child in element.children if isinstance(child, Element)]


class ScreenCache:
    """Stores recent screens on the device, by address. If the storage fails, the cache acts as if empty."""

    def __init__(self, storage: DeviceStorage) -> None:
        self._storage = storage

    async def load(self, address: str, max_age_s: float) -> Element | None:
        """Return a copy, unless it is missing or older than `max_age_s`."""
        copy = await self._read(_PREFIX + address)
        return copy.content if copy and 0 <= _now_ms() - copy.saved <= 1000 * max_age_s else None

    async def save(self, address: str, content: Element, lifetime_ms: int) -> None:
        """Replace a copy. One over `MAX_COPY_BYTES` is not kept."""
        now = _now_ms()
        raw = msgspec.json.encode(ScreenCopy(now, now + lifetime_ms, content))
        with contextlib.suppress(FileWriteError):
            await self._storage.write({_PREFIX + address: raw if len(raw) <= MAX_COPY_BYTES else None})
            await self._evict()

    async def delete(self, address: str) -> None:
        """Delete one copy."""
        with contextlib.suppress(FileWriteError):
            await self._storage.write({_PREFIX + address: None})

    async def clear(self) -> None:
        """Delete every copy."""
        with contextlib.suppress(FileWriteError):
            if keys := await self._storage.names(_PREFIX):
                await self._storage.write(dict.fromkeys(keys))

    async def _evict(self) -> None:
        """Delete the oldest copies if there are more than `MAX_COPIES`.

        Several are deleted at once, because finding the oldest means reading every copy.
        """
        keys = await self._storage.names(_PREFIX)
        if len(keys) > MAX_COPIES:
            times = {key: copy.saved for key in keys if (copy := await self._read(key))}
            keys.sort(key=lambda key: times.get(key, 0))
            await self._storage.write(dict.fromkeys(keys[:-_COPIES_AFTER_EVICTION]))

    async def _read(self, key: str) -> ScreenCopy | None:
        try:
            return msgspec.json.decode(await self._storage.read(key) or b"", type=ScreenCopy)
        except (FileWriteError, msgspec.DecodeError):
            return None


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
