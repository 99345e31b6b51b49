"""Moves the editor's images into a question."""

import msgspec
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem, item_image, used_images
from lms_desktop.client.courses.images import read_image
from lms_desktop.client.session import Session
from lms_desktop.text.html_to_markdown import image_suffix
from lms_desktop.text.markdown import IMAGE_URL


async def embed_images(session: Session, item: QuizItem) -> QuizItem:
    """Return a question that contains the stored images it shows, so that exams and exports are complete.

    Raises:
        NodeRequestError, CannotDecryptError: An image is not available.
        InvalidItemError: The question becomes too large.
    """
    source = msgspec.json.encode(replace(item, images=())).decode()
    images = list(item.images)
    for url in set(IMAGE_URL.findall(source)):
        data = await read_image(session, url)
        images.append(item_image(data, image_suffix(data) or ""))
        source = source.replace(url, images[-1].name)
    item = replace(msgspec.json.decode(source, type=QuizItem), images=used_images(images, [source]))
    item.validate()
    return item
