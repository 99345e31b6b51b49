"""Reads a typed test off the event loop, and adds its questions to the bank."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem, normalise_category
from lms_desktop.client.courses.images import store_image
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.images import embed_images
from lms_desktop.client.quizzes.bank.question_files import open_question_file
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import content_key
from lms_desktop.import_export.questions.gift import is_gift
from lms_desktop.import_export.questions.typed.items import PartSettings, TypedPart, read_typed_test
from lms_desktop.import_export.questions.typed.sources import UNREADABLE, TypedSource

_STEP: Final = 50  # questions between progress reports and chances to cancel


async def is_typed_test(path: Path) -> bool:
    """Return whether a file is a Word or text file. Raises `InvalidFileError` if it is unreadable."""
    async with open_question_file(path) as read:
        return (await read("classify")).is_typed


async def open_typed_test(path: Path) -> TypedSource:
    """Read a Word or text file. Raises a `UserFacingError` for any other, or for a damaged one."""
    async with open_question_file(path) as read:
        content = await read("typed")
    if not content.is_typed and path.suffix.lower() == ".pdf":
        raise InvalidInputError(
            _("Questions cannot be read from a PDF, because its figures and formulas would be lost."),
            hint=_("Copy and paste its text. A scan has no text, but you can print it as a paper test."),
        )
    if not content.is_typed:
        raise InvalidInputError(
            _("This is not a test in a Word (.docx) or text file."),
            hint=_(
                "Open it and copy its text. For another system's export, use Import in the question bank."
            ),
        )
    source = TypedSource(content.text)
    source.images = content.images
    source.notes = content.notes
    return source


async def store_pictures(bank: ItemBank, source: TypedSource) -> None:
    """Store a source's pictures and put their URLs in its text. A damaged one is reported in its notes."""
    for name, data in source.images.items():
        try:
            url = await store_image(bank.session, bank.course, data)
        except InvalidInputError as error:
            source.notes.append(f"{error.message} {error.hint}")
            url = UNREADABLE
        source.text = source.text.replace(name, url)


async def read_parts(text: str, on_progress: Callable[[int], None]) -> list[TypedPart]:
    """Split a test into parts. Raises a `UserFacingError` if it is too long, or is GIFT."""
    if await asyncio.to_thread(is_gift, text):  # Its keys would become part of the questions.
        raise InvalidInputError(
            _("This text is in GIFT format."),
            hint=_("Save it as a file, and use Import in the question bank."),
        )
    reader = read_typed_test(text)
    parts: list[TypedPart] = []
    while step := await asyncio.to_thread(lambda: list(islice(reader, _STEP))):
        parts += step
        on_progress(len(parts))
    return parts


class AddedParts(NamedTuple):
    """What `add_parts` did.

    Attributes:
        ids: The ID of each part's question, whether it is new or was already in the bank.
        result: None if nothing was new.
        edited_count: How many were already in the bank, but with answers or feedback that were edited there.
    """

    ids: list[int]
    new_count: int
    result: WriteResult | None
    edited_count: int = 0


async def add_parts(
    bank: ItemBank, parts: Sequence[tuple[TypedPart, PartSettings]], *, category: str
) -> AddedParts:
    """Add questions, all or none. One that the bank already has is not added again.

    Raises:
        InvalidInputError: A question has no key or is otherwise not valid, or the bank is full.
    """
    items: list[QuizItem] = []
    for part, settings in parts:
        converted = await asyncio.to_thread(part.convert, settings)
        if converted.item is None:
            raise InvalidInputError(f"{converted.source}: {' '.join(converted.notes)}")
        item = replace(converted.item, category=normalise_category(category))
        items.append(await embed_images(bank.session, item))
    await bank.load()
    existing = dict(bank.items)
    existing_keys = await asyncio.to_thread(_number_copies, existing.values())
    ids = dict(zip(existing_keys, existing, strict=True))
    keys = await asyncio.to_thread(_number_copies, items)
    # The text may still have a key that was corrected in the bank. A reworded question is another one.
    earlier = [
        (question, old) for question, old in bank.earlier_versions if old.text == existing[question].text
    ]
    earlier_ids = await asyncio.to_thread(
        lambda: {(content_key(old), 1): question for question, old in earlier}
    )
    corrected = {key: earlier_ids[key] for key in keys if key in earlier_ids and key not in ids}
    taken = {ids[key] for key in keys if key in ids}
    ids |= {key: question for key, question in corrected.items() if question not in taken}
    edited_count = len(corrected.keys() & ids.keys())
    new = {key: item for key, item in zip(keys, items, strict=True) if key not in ids}
    result = None
    if new:
        added, result = await bank.add(list(new.values()))
        ids.update(zip(new, added, strict=True))
    return AddedParts([ids[key] for key in keys], len(new), result, edited_count)


def _number_copies(items: Iterable[QuizItem]) -> list[tuple[bytes, int]]:
    """Return each question's content key and which copy it is, because a test may ask "Why?" twice."""
    copies: Counter[bytes] = Counter()
    keys = []
    for key in map(content_key, items):
        copies[key] += 1
        keys.append((key, copies[key]))
    return keys
