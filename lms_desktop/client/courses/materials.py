"""Materials several at once, and the order in which a course shows them, under headings."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, Write, send_all
from lms_desktop.client.courses.drafts import put_clear
from lms_desktop.client.courses.versions import send_edit
from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files.files import Progress
from lms_desktop.client.files.preflight import Preflight, inspect_all, refusal
from lms_desktop.client.session import LanePlace, Sent, Session
from lms_desktop.school import limits
from lms_desktop.school.materials import Material, MaterialPublish, MaterialRow
from lms_desktop.school.schema import Command
from lms_desktop.school.sections import (
    MaterialMove,
    Section,
    SectionEdit,
    SectionPublish,
    SectionRemove,
    SectionRow,
    reordered,
)
from lms_desktop.translation import _
from lms_desktop.trust.receipts import MAX_FILES

Thing = MaterialRow | SectionRow


@dataclass(frozen=True, slots=True)
class NewMaterial:
    """What becomes one material: a file, or a folder with all that is in it."""

    title: str
    files: tuple[Preflight, ...]

    @property
    def size(self) -> int:
        """Bytes of all together."""
        return sum(each.file.size for each in self.files)


async def look_at(paths: Sequence[Path]) -> tuple[tuple[NewMaterial, ...], tuple[BadFile, ...]]:
    """What files and folders would become, in their order, and what of them cannot be used."""
    folders = await asyncio.to_thread(lambda: [path for path in paths if path.is_dir()])
    alone = [path for path in paths if path not in folders]
    found: list[NewMaterial] = []
    refused: list[BadFile] = []
    some = (alone[at : at + MAX_FILES] for at in range(0, len(alone), MAX_FILES))
    for group in [*some, *([folder] for folder in folders)]:
        try:
            looked = await inspect_all(group)
        except BadFile as error:
            refused.append(error)
            continue
        except BadInput as error:  # a folder without files, or with too many
            pack = _("Pack it into one zip file, or choose files inside of it.")
            refused.append(BadFile(error.what, where=group[0].name, next_step=pack))
            continue
        refused += [each for each in looked if isinstance(each, BadFile)]
        files = [each for each in looked if isinstance(each, Preflight)]
        if group[0] in folders:
            inside = tuple(_inside(group[0].name, each) for each in files)
            found += [NewMaterial(title_of(group[0].name), inside)] if files else []
            continue
        refused += [refusal("empty", each.file.name) for each in files if not each.file.size]
        found += [NewMaterial(title_of(each.path.name), (each,)) for each in files if each.file.size]
    return tuple(found), tuple(refused)


def _inside(folder: str, file: Preflight) -> Preflight:
    """A file of a folder by its name there."""
    return replace(file, file=replace(file.file, name=file.file.name.removeprefix(f"{folder}/")))


def title_of(name: str) -> str:
    """What a material is called that comes from a file of this name."""
    stem = PurePosixPath(name).stem if "." in name[1:] else name
    words = " ".join(stem.replace("_", " ").split())
    return "".join(filter(str.isprintable, words)).strip()[: limits.TITLE].strip() or _("Material")


async def publish(
    session: Session,
    *,
    course: int,
    materials: Sequence[NewMaterial],
    before: int | None = None,
    on_progress: Progress | None = None,
) -> tuple[tuple[int, ...], BatchResult]:
    """Publish materials, `before` another thing of the course or at its end; none where a file is unreadable.
    Returns their numbers, and what became of each write.

    Raises BadFile, BadInput, NodeUnreachable.
    """
    writes: list[Write] = []
    made: list[LanePlace] = []
    total, done = sum(each.size for each in materials), 0

    def publishing(content: Material, place: LanePlace) -> Command:
        made.append(place)
        return MaterialPublish(course, content)

    def progress(before_it: int, now: int, _size: int) -> None:
        if on_progress is not None:
            on_progress(before_it + now, total)

    for each in materials:
        files = await put_clear(session, each.files, partial(progress, done))
        done += each.size
        label = _("Material “{title}”").format(title=each.title)
        writes.append(Write(partial(publishing, Material(each.title, files)), label, each.title))
        if before is not None:
            writes.append(Write(lambda _place: MaterialMove(made[-1].reference, before), label, each.title))
    batch = await send_all(session, writes)
    return tuple(place.reference for place in made), batch


# --- sections and their order -------------------------------------------------------------------------------


def things(materials: Sequence[MaterialRow], sections: Sequence[SectionRow]) -> list[Thing]:
    """Materials and headings as they stand below one another."""
    return sorted([*materials, *sections], key=lambda each: each.place)


def number(thing: Thing) -> int:
    """By which a thing is moved."""
    return thing.section if isinstance(thing, SectionRow) else thing.material


def is_whole(shown: Sequence[Thing], thing: Thing) -> bool:
    """Whether it is a section with something in it, which goes past others as a whole."""
    after = shown[shown.index(thing) + 1 :]
    return isinstance(thing, SectionRow) and bool(after) and isinstance(after[0], MaterialRow)


def step(shown: Sequence[Thing], thing: Thing, way: int) -> tuple[int, int | None] | None:
    """What is moved, and before what, so that a thing goes one place up (-1) or down (1); None where it
    cannot."""
    at, whole = shown.index(thing), is_whole(shown, thing)
    others = [each for each in shown if isinstance(each, SectionRow)] if whole else shown
    place = others.index(thing) + way
    if place < 0 < at:  # the first heading: what stands above it comes in
        return number(shown[at - 1]), number(shown[at + 1])
    if not 0 <= place < len(others):
        return None
    after = place if way < 0 else place + 1
    return number(thing), number(others[after]) if after < len(others) else None


def moved(shown: Sequence[Thing], thing: int, before: int | None) -> list[Thing]:
    """What the list will be once this move has counted."""
    known = {number(each): each for each in shown}
    order = reordered([(each, isinstance(known[each], SectionRow)) for each in known], thing, before)
    return [replace(known[each], place=was.place) for each, was in zip(order, shown, strict=True)]


async def move(session: Session, *, thing: int, before: int | None) -> Sent:
    """Put a material, or a section with all that is in it, before another thing; None: at the end."""
    return await session.send(MaterialMove(thing, before), label=_("Order of the materials"))


async def begin_section(session: Session, *, course: int, title: str) -> Sent:
    """Begin a section at the end of the course."""
    label = _("Section “{title}”").format(title=title)
    return await session.send(SectionPublish(course, Section(title)), label=label)


async def rename_section(session: Session, *, section: SectionRow, title: str) -> Sent:
    """Give a section another title. Raises Overtaken."""
    edit = partial(SectionEdit, section.section)
    return await send_edit(session, edit, section.section, section.revision, Section(title))


async def remove_section(session: Session, *, section: int) -> Sent:
    """Take a heading away; what stood under it stays."""
    return await session.send(SectionRemove(section), label=_("A section's heading"))
