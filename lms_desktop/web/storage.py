"""What a device keeps between visits.

    device                       `app.PairedDevice`
    probe                        written and deleted before pairing, to check that the storage works
    revocation/PUBLIC            the signed command that removes a device at school (`revocations`)
    screen-index                 the version of each assignment that each stored screen shows
    screen/ADDRESS               `screen_cache.ScreenCopy`, of the student who is paired now
    course-file/ITEM/NAME/..     an image, an attachment or a `file_cache.FileListing`, for those screens
    course-file/practice/..      open practice quizzes and her committed results (`practice.copies`)
    OWNER/answer/ASSIGNMENT/..   copies of a typed answer, each a `LocalAnswer` (`answers`)
    OWNER/draft/NAME             other typed text, in UTF-8, and the answers that 0.5.0 saved
    OWNER/sending/NAME           the latest attempt to send it (`sending`)
    OWNER/selection/ASSIGNMENT   `selections.StoredSelection`
    OWNER/selected/ASSIGNMENT/.. the originals, reduced copies and thumbnails of its files
    OWNER/base/ASSIGNMENT        `selections.DraftBase`
    OWNER/upload/ID              `uploads.StoredUpload`
    OWNER/file/ID/INDEX          the contents of its files
    OWNER/file/ID/key            the item key that encrypts them, from the first attempt on
    OWNER/file/ID/stamp          OWNER/stamp from when the student pressed Submit
    OWNER/file/ID/reported       the school has been told that it could not be sent
    OWNER/stamp                  `Session.erasure_stamp` from the latest pairing, in decimal
    OWNER/arrival/ASSIGNMENT/..  `trust.receipts.ArrivalReceipt`
    OWNER/marks/NAME             the IDs of the changes that the student has read (`read_marks`)
    OWNER/practice/round/ROUTE   her place in a round of practice (`practice.device_round`)
    OWNER/practice/unsent/..     its results, until they have committed (`practice.unsent`)
    OWNER/practice/clock         the school's clock, as last seen (`practice.loader`)
    OWNER/recipients             the public keys to which all this is encrypted when the pairing ends
    OWNER/locked/KEY             OWNER/KEY after that (`locked_work`)

OWNER names the school and the student, so that unsent work survives pairing again and is never submitted as
somebody else's. While she is paired nothing is encrypted, since the key would be stored beside it.
"""

from collections.abc import Mapping
from typing import Protocol

from lms_desktop.client.errors import FileWriteError
from lms_desktop.i18n import _


class DeviceStorage(Protocol):
    """A key-value store that other tabs may change at any time. Every method raises `FileWriteError`."""

    async def read(self, key: str) -> bytes | None: ...

    async def names(self, prefix: str) -> list[str]:
        """Return the sorted keys that start with `prefix`."""

    async def write(self, changes: Mapping[str, bytes | None]) -> None:
        """Apply the changes atomically and durably. None deletes a key."""


def storage_error(name: str) -> FileWriteError:
    """Explain a `DOMException` of IndexedDB, given its name.

    The advice names what to delete, because a phone's own advice is to clear the browser's data, and with it
    her unsent work. After a page has been in the background, WebKit can fail every request with an
    `UnknownError` until it is restarted (https://bugs.webkit.org/show_bug.cgi?id=277615).
    """
    match name:
        case "QuotaExceededError":
            hint = _(
                "Copy any text that you have just typed. Then delete some videos or apps, and try again. "
                "Keep the browser's data, which has your unsent work."
            )
        case "SecurityError":
            hint = _("Copy any text that you have just typed. Then allow this site to store data.")
        case _:
            return FileWriteError(
                _("This browser's storage is not responding."),
                hint=_("Copy any text that you have just typed. Then quit the browser and reopen it."),
            )
    return FileWriteError(_("This browser cannot store your work."), hint=hint)
