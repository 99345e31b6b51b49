"""Stores and reads the images in course content.

An image's URL contains its key, so whoever can read a text can see its images, and nobody else. Saving,
publishing or copying a text therefore needs no work on its images.

The key is a MAC of the image under its author's secret, so repeating an import stores nothing new, and nobody
else can confirm a guess. Nodes cannot read drafts, so they keep every image until its upload is erased.
"""

import asyncio

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.blobs import StoredFiles, get_manifest, hash_mismatch_error, upload_files
from lms_desktop.client.session import Session
from lms_desktop.documents.preview.content import is_svg
from lms_desktop.documents.preview.embeds import shrink_image_file
from lms_desktop.i18n import _
from lms_desktop.school.courses.images import ImageUpload, list_image_uploads
from lms_desktop.school.limits import MAX_IMAGE_BYTES
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.text.markdown import image_url, read_image_url
from lms_desktop.trust.images import decrypt_image, encrypt_image
from lms_desktop.wire import InvalidDataError


async def store_image(session: Session, course: int, data: bytes) -> str:
    """Scale an image down, encrypt it and store it. The same user and image always give the same URL.

    Args:
        course: 0 for a school-wide announcement.
        data: An untrusted image file. It is decoded in a subprocess.

    Returns:
        The URL to use in Markdown.

    Raises:
        InvalidInputError: It is not an image, or is damaged or too large.
        CommandRejectedError: The user may not publish there.
    """
    try:
        image = await shrink_image_file(data)
    except ResourceLimitError:
        image = None
    if image is None and is_svg(data):
        raise InvalidInputError(
            _("This SVG image is damaged or too large, or it needs other files or a web browser."),
            hint=_("Save it as a PNG file, and add that instead."),
        )
    if image is None:
        raise InvalidInputError(
            _("This image is damaged, too large or in an unsupported format."),
            hint=_("Choose a PNG or JPEG file."),
        )
    key, ciphertext = await asyncio.to_thread(encrypt_image, session.keys.encryption, image)
    manifest = await upload_files(session.link, (), trailer=ciphertext)
    if not await session.query(list_image_uploads, manifest):
        await session.send(ImageUpload(course or None, manifest, len(ciphertext)), label=_("Image"))
    return image_url(manifest, key)


async def read_image(session: Session, url: str) -> bytes:
    """Return the untrusted image file at a match of `IMAGE_URL`.

    Raises:
        NodeRequestError: No reachable computer has it.
        CannotDecryptError: The URL or the stored copy is damaged.
    """
    manifest, key = read_image_url(url)
    size = min((await get_manifest(session.link, manifest)).total_size, MAX_IMAGE_BYTES)
    chunks = [chunk async for chunk in StoredFiles(session.link, manifest, None, ()).read_range(0, size)]
    try:
        return await asyncio.to_thread(decrypt_image, key, b"".join(chunks))
    except InvalidDataError as error:
        raise hash_mismatch_error() from error
