"""Downloads the images and attachments of an assignment or a material, for use without a connection."""

import contextlib
from typing import Final

from lms_desktop.client.errors import CannotDecryptError, FileWriteError, InvalidInputError, NodeRequestError
from lms_desktop.client.formatting import format_size
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.text.markdown import IMAGE_URL
from lms_desktop.web.app import App
from lms_desktop.web.elements import Effect, Element, button, call, h, part, pill
from lms_desktop.web.file_cache import FileListing
from lms_desktop.web.screens.files import (
    MAX_OFFLINE_BYTES,
    FileReader,
    FilesAddress,
    Origin,
    Progress,
    load_image,
)

MAX_PREFETCHED_BYTES: Final = 3_000_000
"""Larger attachments of one item are not downloaded unasked. Nor are images, once it has this many bytes."""

_ORIGINS: Final = {"assignment": Origin.ATTACHMENTS, "material": Origin.MATERIAL}


async def record_listing(app: App, files: FilesAddress, content: Assignment | Material) -> None:
    """Note which files an item has. Call it whenever its screen is built, so that both agree offline."""
    images = tuple(dict.fromkeys(IMAGE_URL.findall(content.text)))
    await app.files.save_listing(str(files), FileListing(content.files, images))
    app.emit("files")  # The status on the screen was built from the previous listing.


def status_part(files: FilesAddress, content: Assignment | Material) -> Element | None:
    """Build the line that offers to keep an item's attachments, unless it has none or they are too large."""
    if content.files is None or content.files.size > MAX_OFFLINE_BYTES:
        return None
    return h("div.offline-status", part("offline.status", "changed", "files", files=str(files)))


async def status(app: App, *, files: str) -> Element | None:
    """Say that an item's files are on the device, or offer to download them. Needs no connection."""
    listing = await app.files.load_listing(files)
    if listing.attachments is None:
        return None
    missing = await _missing_sizes(app, files, listing)
    if not missing:
        return pill(_("Available offline"), "success")
    label = _("Keep offline ({size})").format(size=format_size(sum(missing) or listing.attachments.size))
    control = button(label, call("offline.keep", files=files), "download")
    control.attrs["data-cancellable"] = True  # by leaving the screen
    return control


async def keep(app: App, *, files: str, progress: Progress) -> Effect:
    """Download the files that the device lacks. Raises `FileWriteError` if it cannot store them."""
    listing = await app.files.load_listing(files)
    for url in listing.images:
        await load_image(app, url, files)
    await _download_attachments(await FileReader.open(app, FilesAddress.parse(files)), progress)
    if await _missing_sizes(app, files, listing):
        raise FileWriteError(
            _("This browser cannot store these files."),
            hint=_("Delete some videos or apps, and try again. Keep the browser's data."),
        )
    return Effect()


async def prefetch(app: App, route: str) -> None:
    """Download the small files of the item at `route`. Raises `NodeUnreachableError`."""
    files = _address_of(route)
    if files is None:
        return
    listing = await app.files.load_listing(files)
    if app.prefetched_files.get(files) == listing or not await _missing_sizes(app, files, listing):
        return
    with contextlib.suppress(CannotDecryptError, InvalidInputError, NodeRequestError):  # Opening it says why.
        total = 0
        if listing.attachments is not None and listing.attachments.size <= MAX_PREFETCHED_BYTES:
            reader = await FileReader.open(app, FilesAddress.parse(files))
            if reader.files == listing.attachments.files:  # Staff may have added a large one since.
                total = listing.attachments.size
                await _download_attachments(reader, lambda _progress: None)
        for url in listing.images:
            if total < MAX_PREFETCHED_BYTES:
                total += len(await load_image(app, url, files))
    app.prefetched_files[files] = listing


async def discard(app: App, route: str) -> None:
    """Delete the files of the item at `route`, if it is an assignment or a material."""
    if files := _address_of(route):
        await app.files.delete(files)


def _address_of(route: str) -> str | None:
    name, _slash, record = route.partition("/")
    if name not in _ORIGINS or not record.isdecimal():
        return None
    return str(FilesAddress(_ORIGINS[name], int(record)))


async def _missing_sizes(app: App, files: str, listing: FileListing) -> list[int]:
    stored = await app.files.names(files)
    return [size for name, size in listing.sizes.items() if name not in stored]


async def _download_attachments(reader: FileReader, progress: Progress) -> None:
    """Read the files and then their previews, as the blob orders them, so that no chunk is fetched twice."""
    for file in reader.files:
        await reader.read(file, progress)
    for file in reader.files:
        await reader.read_preview(file)
