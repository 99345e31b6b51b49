"""Transfers a student's grades and extra time to another course. The originals stay where they are.

An instructor of the old course offers the grades. An instructor of the new course then maps each grade to a
gradebook column and accepts the offer, or declines it.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.assessment.totals import Treatment
from lms_desktop.client.courses.extensions import set_exemption
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.gradebook import changes
from lms_desktop.client.gradebook.book import Gradebook, GradeItem, GradeMark
from lms_desktop.client.gradebook.editing import CellEdit, mark_text, save_edits
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.release.grade_release import ReleaseLine, ReleasePreview, release_grades
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.quizzes.timing import set_extra_time
from lms_desktop.client.records import load_record, release_records, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.client.submissions.scores import Score
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import GradingType
from lms_desktop.school.gradebook.grade_transfers import (
    MappedItem,
    OfferClosed,
    OfferedGrade,
    OfferRow,
    TransferMapping,
    TransferOffer,
    list_open_offers,
)
from lms_desktop.school.gradebook.gradebook import ManualGrade
from lms_desktop.school.quizzes.quiz_records import ExtraTime
from lms_desktop.school.records import get_records

ItemMapping = Mapping[int, int]
"""The new course's column for each accepted grade, both as `GradeItem.id`."""


@dataclass(frozen=True, slots=True)
class GradeTransfer:
    """An offer of a student's grades from another course, decrypted for the instructor who may accept it.

    Attributes:
        book: The new course's gradebook, with only this student.
        mapping: The choices of an earlier or interrupted transfer, or else empty columns of the same title.
        extra_percent: The offered extra time in quizzes, or 0 if the student has as much in the new course.
    """

    row: OfferRow
    grades: tuple[OfferedGrade, ...]
    book: Gradebook
    mapping: ItemMapping
    extra_percent: int = 0


def format_offered(grade: OfferedGrade) -> str:
    """Return text such as "18 / 20"."""
    if grade.points is None:
        return _("Exempt")
    text = f"{format_points(grade.points)} / {format_points(grade.maximum)}"
    return _("{grade} (missing)").format(grade=text) if grade.missing else text


async def list_offerable(session: Session, *, course: int, student: int) -> tuple[OfferedGrade, ...]:
    """Return a current or former student's released grades, exemptions and zeros for missing work.

    The final override is left out, and so is the zero for work that is held or has a draft grade.

    Raises:
        CannotDecryptError: One of them cannot be read.
    """
    book = await load_gradebook(session, course=course, student=student, former=True)
    if any(line.unreadable for line in book.lines):
        raise CannotDecryptError(
            _("Some of this student's grades cannot be opened."),
            hint=_("Ask another instructor in the course to give you access."),
        )
    return tuple(
        OfferedGrade(
            item.id,
            item.title,
            None if cell.released.exempt else part.earned,
            item.points,
            missing=cell.status.is_missing,
        )
        for line in book.lines
        if line.total
        for item, cell, part in zip(book.items, line.cells, line.total.contributions, strict=False)
        if part.treatment is not Treatment.UNGRADED and not cell.status.is_provisional
    )


async def describe_unsettled(session: Session, *, course: int, student: int) -> str:
    """Name the student's drafts and held work, which an offer leaves out, or return ""."""
    book = await load_gradebook(session, course=course, student=student, former=True)
    titles = [
        item.title
        for line in book.lines
        for item, cell in zip(book.items, line.cells, strict=False)
        if cell.is_draft or cell.status.held or cell.status.is_provisional
    ]
    text = _("Draft grades and work that you have not accepted are not transferred: {titles}.")
    return text.format(titles=", ".join(titles)) if titles else ""


async def load_extra_percent(session: Session, *, course: int, student: int) -> int:
    """Return a student's extra time. Raises `CannotDecryptError` instead of assuming none."""
    record = await load_record(session, ExtraTime, course=course, student=student)
    return 0 if record is None else record.content.percent


async def offer_grades(
    session: Session,
    *,
    course: int,
    student: int,
    target: int,
    items: Collection[int] | None = None,
    extra_time: bool = True,
) -> WriteResult:
    """Offer the grades from `list_offerable`, or those in `items`, to the instructors of the course `target`.

    Args:
        extra_time: Also offer the student's extra time.

    Raises:
        InvalidInputError: There is nothing to offer.
        CommandRejectedError: The user is not an instructor of `course`, or the student is not in `target`.
    """
    released = await list_offerable(session, course=course, student=student)
    offered = tuple(grade for grade in released if items is None or grade.item in items)
    percent = 0
    if extra_time:
        percent = await load_extra_percent(session, course=course, student=student)
    if not (offered or percent):
        raise InvalidInputError(_("Select at least one released grade."))
    return await save_record(
        session, TransferOffer(offered, percent), course=course, student=student, slot=target
    )


async def list_offers(session: Session, *, course: int | None = None) -> list[OfferRow]:
    """Return the undecided offers to transfer a student's grades into `course`, or any of the user's."""
    rows = await session.query(list_open_offers, session.person.number)
    return [row for row in rows if course in (None, row.course)]


async def open_offer(session: Session, row: OfferRow) -> GradeTransfer:
    """Decrypt an offer and suggest where its grades go.

    Raises:
        InvalidInputError: It is no longer open.
        CannotDecryptError: It is damaged, or the user lacks the course's keys.
    """
    book = await load_gradebook(session, course=row.course, student=row.student)
    records = await session.query(get_records, (row.offer,), row.course)
    await _require_open(session, row)
    offer = await session.decryptor.decrypt_as_staff(records[0], TransferOffer)
    saved = await load_record(
        session, TransferMapping, course=row.course, student=row.student, slot=row.source
    )
    if saved:
        columns = {item.id for item in book.items}
        mapping = {pair.source: pair.target for pair in saved.content.items if pair.target in columns}
    else:
        mapping = _match_titles(offer.grades, book)
    percent = offer.extra_percent
    if percent and percent <= await load_extra_percent(session, course=row.course, student=row.student):
        percent = 0
    return GradeTransfer(row, offer.grades, book, mapping, percent)


def _match_titles(offered: Collection[OfferedGrade], book: Gradebook) -> dict[int, int]:
    cells = zip(book.items, book.lines[0].cells, strict=False)
    empty = [item for item, cell in cells if not (cell.record or cell.submitted or cell.latest.exempt)]
    mapping = {}
    for grade in offered:
        if item := next((item for item in empty if item.title.casefold() == grade.title.casefold()), None):
            mapping[grade.item] = item.id
            empty.remove(item)
    return mapping


def plan_transfer(transfer: GradeTransfer, mapping: ItemMapping) -> dict[OfferedGrade, CellEdit]:
    """Return what each mapped grade becomes: the same share of the new maximum, rounded half up.

    Raises:
        InvalidInputError: A column is used twice, or cannot hold its grade.
    """
    (line,) = transfer.book.lines
    edits = {}
    unused = {item.id: (item, cell) for item, cell in zip(transfer.book.items, line.cells, strict=False)}
    for grade in (grade for grade in transfer.grades if grade.item in mapping):
        if mapping[grade.item] not in unused:
            raise InvalidInputError(_("Choose a different column for each grade."), location=grade.title)
        item, cell = unused.pop(mapping[grade.item])
        mark = _convert(grade, item)
        if item.assignment and item.assignment.quiz and cell.submitted and not mark.exempt:
            raise InvalidInputError(
                _("The student has taken “{title}”, so their attempts decide its grade.").format(
                    title=item.title
                ),
                hint=_("Choose another column, or leave it out and enter it by hand."),
            )
        edits[grade] = CellEdit(line.student, line.name, item, mark_text(mark), cell, mark)
    return edits


def _convert(grade: OfferedGrade, item: GradeItem) -> GradeMark:
    if grade.points is None:
        return GradeMark(exempt=True)
    points = grade.points
    if grade.maximum:
        points = (2 * points * item.points + grade.maximum) // (2 * grade.maximum)
    if points > item.points or (item.grading is GradingType.COMPLETION and points not in (0, item.points)):
        raise InvalidInputError(
            _("The grade {grade} does not fit “{title}”.").format(
                grade=format_offered(grade), title=item.title
            ),
            hint=_("Choose another column, or leave it out and enter it by hand."),
        )
    return GradeMark(points)


def transfer_edits(transfer: GradeTransfer, mapping: ItemMapping) -> list[changes.Edit]:
    """Return the gradebook edits that preview accepting an offer. Raises like `plan_transfer`."""
    edits = []
    for edit in plan_transfer(transfer, mapping).values():
        item = edit.item
        mark = edit.mark
        edits.append(changes.set_exempt(item.id, [edit.student], mark.exempt))
        if mark.points is not None:
            edits.append(changes.set_scores(item.id, {edit.student: Score(mark.points, item.scale)}))
    return edits


async def accept_offer(
    session: Session,
    transfer: GradeTransfer,
    mapping: ItemMapping,
    *,
    on_progress: Callable[[int], None] = lambda done: None,
) -> None:
    """Sign and release the mapped grades in the new course, grant the extra time, then close the offer.

    After an interruption the offer is still open. Opening and accepting it again does what is left.

    Raises:
        InvalidInputError: The mapping is invalid, there is no quorum, or the offer or a grade has changed.
    """
    row = transfer.row
    edits = plan_transfer(transfer, mapping)
    await _require_open(session, row)
    current = await load_gradebook(session, course=row.course, student=row.student)
    is_current = (current.columns, current.lines) == (transfer.book.columns, transfer.book.lines)
    if not is_current or not (await session.status()).quorum:
        raise _interrupted()
    saved = TransferMapping(tuple(MappedItem(*pair) for pair in mapping.items()))
    await save_record(session, saved, course=row.course, student=row.student, slot=row.source)
    released = []
    for done, (grade, edit) in enumerate(edits.items()):
        on_progress(done)
        if edit.item.assignment and not edit.mark.exempt:
            note = _("Transferred from “{course}”: {title}, {grade}.").format(
                course=row.source_title, title=grade.title, grade=format_offered(grade)
            )
            released.append(await _release_grade(session, edit.item.assignment.assignment, edit, note))
        elif edit.is_change and (failed := await save_edits(session, course=row.course, edits=[edit])):
            raise InvalidInputError(failed[0].error, location=edit.item.title)
        elif edit.item.assignment is None:
            released.append(await _release_manual_grade(session, row, edit))
    percents = {row.student: transfer.extra_percent} if transfer.extra_percent else {}
    # It is saved even if nothing changes, so that the ledger does not show who has extra time.
    await set_extra_time(session, row.course, percents)
    await close_offer(session, row, released)


async def _release_manual_grade(session: Session, row: OfferRow, edit: CellEdit) -> int:
    book = await load_gradebook(session, course=row.course, student=row.student)
    record = await load_record(
        session, ManualGrade, course=row.course, student=row.student, slot=edit.item.id
    )
    saved = {cell.record: mark_text(cell.latest) for line in book.lines for cell in line.cells}
    if record is None or saved.get(record.row.item) != edit.text:
        raise _interrupted()
    if not record.row.is_released:
        await release_records(session, [record.row])
    return record.row.item


async def _release_grade(session: Session, assignment: int, edit: CellEdit, note: str) -> int:
    """Release a grade that belongs to no submission, so that no second late penalty applies."""

    async def load() -> GradingRow:
        grading_list = await load_grading_list(session, assignment=assignment, students=[edit.student])
        if not grading_list.rows or grading_list.rows[0].decryption_error:
            raise _interrupted()
        return grading_list.rows[0]

    row = await load()
    old = row.latest_grade or GradeContent()
    feedback = old.feedback if note in old.feedback else f"{old.feedback}\n\n{note}".strip()
    sent = await save_grade_draft(
        session,
        assignment=assignment,
        row=replace(row, submission=None),
        points=edit.mark.points,
        feedback=feedback,
        returned=old.returned,
    )
    expected = sent.record_id if sent else row.grade
    row = await load()
    if expected is None or row.grade != expected:
        raise _interrupted()
    if row.has_draft_grade:
        preview = ReleasePreview(assignment, (ReleaseLine(row, True, ""),))
        await release_grades(session, preview=preview)
    if row.exempt:
        batch = await set_exemption(
            session, assignment=assignment, students=[row.student], exempt=False, reason=""
        )
        if batch.rejected:
            raise _interrupted()
    return expected


async def close_offer(session: Session, row: OfferRow, released: Collection[int] = ()) -> None:
    """Remove an offer from the open ones. Without the IDs of `released` grades, this declines it."""
    await save_record(
        session,
        OfferClosed(tuple(released)),
        course=row.course,
        student=row.student,
        slot=row.offer,
        release=bool(released),
    )


async def _require_open(session: Session, row: OfferRow) -> None:
    if row.offer not in {offer.offer for offer in await list_offers(session)}:
        raise InvalidInputError(
            _("This offer has been answered or replaced."), hint=_("Check the gradebook for a newer one.")
        )


def _interrupted() -> InvalidInputError:
    return InvalidInputError(
        _("The transfer stopped because the gradebook changed or the school network is unavailable."),
        hint=_("Open the offer again to continue."),
    )
