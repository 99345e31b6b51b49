"""What a device keeps between visits.

    device                       `app.PairedDevice`
    probe                        written and deleted before pairing, to check that the storage works
    revocation/PUBLIC            the signed command that removes a device at school (`revocations`)
    screen-index                 the version of each assignment that each stored screen shows
    screen/ADDRESS               `screen_cache.ScreenCopy`, of the student who is paired now
    course-file/ITEM/NAME/..     an image, an attachment or a `file_cache.FileListing`, for those screens
    OWNER/answer/ASSIGNMENT/..   copies of a typed answer, each a `LocalAnswer` (`answers`)
    OWNER/draft/NAME             other typed text, in UTF-8, and the answers that 0.5.0 saved
    OWNER/sending/NAME           the latest attempt to send it (`sending`)
    OWNER/selection/ASSIGNMENT   `selections.StoredSelection`
    OWNER/selected/ASSIGNMENT/.. the originals, reduced copies and thumbnails of its files
    OWNER/upload/ID              `uploads.StoredUpload`
    OWNER/file/ID/INDEX          the contents of its files
    OWNER/file/ID/key            the item key that encrypts them, from the first attempt on
    OWNER/file/ID/stamp          OWNER/stamp from when the student pressed Submit
    OWNER/file/ID/reported       the school has been told that it could not be sent
    OWNER/stamp                  `Session.erasure_stamp` from the latest pairing, in decimal
    OWNER/arrival/ASSIGNMENT/..  `trust.receipts.ArrivalReceipt`
    OWNER/marks/NAME             the IDs of the changes that the student has read (`read_marks`)
    OWNER/recipients             the public keys to which all this is encrypted when the pairing ends
    OWNER/locked/KEY             OWNER/KEY after that (`locked_work`)

OWNER names the school and the student, so that unsent work survives pairing again and is never submitted as
somebody else's. While she is paired nothing is encrypted, since the key would be stored beside it.
"""

from collections.abc import Mapping
from typing import Protocol


class DeviceStorage(Protocol):
    """A key-value store that other tabs may change at any time. Every method raises `FileWriteError`."""

    async def read(self, key: str) -> bytes | None: ...

    async def names(self, prefix: str) -> list[str]:
        """Return the sorted keys that start with `prefix`."""

    async def write(self, changes: Mapping[str, bytes | None]) -> None:
        """Apply the changes atomically and durably. None deletes a key."""
