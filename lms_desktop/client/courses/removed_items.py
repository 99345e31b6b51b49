"""Lists and brings back a course's former drafts, content, records, cards and reviews (instructors)."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import partial

from lms_desktop.client.batch import commit
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.copier import Copier
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.record_history import RecordHistory
from lms_desktop.client.courses.staff_only import save_marks
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, ClientError
from lms_desktop.client.records import load_copyable_records
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.audit.decisions import DecisionRow, DecisionUndo, list_decisions
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.drafts import (
    DraftContent,
    DraftRow,
    list_removed_drafts,
    list_unpublished_revisions,
)
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.gradebook.gradebook import ManualColumn
from lms_desktop.school.import_history import StaffOnly
from lms_desktop.school.messages.threads import ClassAnswerWithdraw, list_withdrawn_answers
from lms_desktop.school.people.people import list_people
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.records import record_label
from lms_desktop.school.report_cards.seals import CardWithdraw, format_code, list_seals
from lms_desktop.wire import InvalidDataError, decode

_CONTENT_TYPES: dict[str, type[drafts.Content]] = {
    "assignment": Assignment,
    "material": Material,
    "section": Section,
    "announcement": Announcement,
}


@dataclass(frozen=True, slots=True)
class RemovedItem:
    """Something that was saved or decided at `timestamp` (Unix ms), and has since gone from view.

    Attributes:
        restore: Brings it back, or clears a damaged record. None if that is not possible.
    """

    text: str
    author_name: str
    timestamp: int
    restore: Callable[[], Awaitable[WriteResult]] | None


async def load_removed_items(session: Session, course_id: int) -> list[RemovedItem]:
    """Return a course's removed items, newest first."""
    names = {row.person: row.name for row in await session.query(list_people)}
    items = await _load_drafts(session, course_id)
    items += await _load_records(session, course_id, names)
    items += await _load_cards(session, course_id, names)
    for revision in await session.query(list_unpublished_revisions, course_id):
        content = decode(_CONTENT_TYPES[revision.item_type], revision.content)
        text = _("Unpublished: “{title}”").format(title=content.title)
        restore = partial(
            drafts.copy_as_draft, session, course=course_id, content=content, restores=revision.item
        )
        items.append(RemovedItem(text, revision.author_name, revision.timestamp, restore))
    for answer in await session.query(list_withdrawn_answers, course_id):
        text = _("Class answer: “{title}”").format(title=answer.title)
        republish = partial(session.send, ClassAnswerWithdraw(answer.answer, withdrawn=False), label=text)
        items.append(RemovedItem(text, answer.author_name, answer.timestamp, republish))
    for row in await session.query(list_decisions, course_id):
        undo = partial(session.send, DecisionUndo(course_id, row.decision), label=_("Reopen a review"))
        items.append(RemovedItem(_describe(row), row.author_name, row.timestamp, undo))
    return sorted(items, key=lambda item: item.timestamp)[::-1]


async def _load_drafts(session: Session, course_id: int) -> list[RemovedItem]:
    items = []
    rows = await session.query(list_removed_drafts, course_id)
    payloads = await session.decryptor.decrypt_all_as_staff(rows, DraftContent)
    for row, payload in zip(rows, payloads, strict=True):
        draft = _decode_draft(row, payload)
        if draft is None:
            items.append(
                RemovedItem(_("A draft that cannot be opened"), row.author_name, row.timestamp, None)
            )
            continue
        if not draft.is_quiz:  # A quiz is restored from its `QuizDraft` record.
            text = _("Draft: “{title}”").format(title=draft.content.title)
            restore = partial(_restore_draft, session, draft)
            items.append(RemovedItem(text, row.author_name, row.timestamp, restore))
    return items


def _decode_draft(
    row: DraftRow, payload: DraftContent | CannotDecryptError
) -> drafts.Draft[drafts.Content] | None:
    if isinstance(payload, CannotDecryptError):
        return None
    try:
        return drafts.Draft(row, drafts.decode_content(payload), payload)
    except ClientError, InvalidDataError:
        return None


async def _restore_draft(session: Session, draft: drafts.Draft[drafts.Content]) -> WriteResult:
    """Save a draft as a new one, with its latest rubric and tests.

    It is Staff only, because its former plan ID, and so whether it was marked, is no longer known.
    """
    course_id = draft.row.course
    place = Placement()
    await save_marks(session, course_id, {place.plan_id: StaffOnly.ITSELF})
    sent = await drafts.copy_as_draft(
        session, course=course_id, content=draft.content, source=draft, place=place, restores=draft.number
    )
    new_ids = {draft.row.stable_id: await commit(session, sent)}
    for record in await load_copyable_records(session, course=course_id, assignment=draft.row.stable_id):
        await Copier(session, course_id).add_record(record, new_ids)
    return sent


async def _load_records(session: Session, course_id: int, names: Mapping[int, str]) -> list[RemovedItem]:
    history = RecordHistory(session, course_id)
    versions = await history.load()
    quizzes = await history.read_all(versions, QuizDraft)
    columns = await history.read_all(versions, ManualColumn)
    titles = {item_id: content.title for item_id, content in (quizzes | columns).items()}
    items = []
    for version in versions:
        # A version that does not open is still listed. Restoring it reports the error.
        title = titles.get(version.item, version.title)
        text = " · ".join(filter(None, (record_label(version.type), title, version.student_name)))
        items.append(
            RemovedItem(text, version.author_name, version.timestamp, partial(history.restore, version))
        )
    for row in await history.load_unreadable():
        name = " · ".join(filter(None, (record_label(row.type), names.get(row.student))))
        text = _("Damaged (restoring clears it): {record}").format(record=name)
        items.append(RemovedItem(text, row.author_name, row.timestamp, partial(history.clear, row)))
    return items


async def _load_cards(session: Session, course_id: int, names: Mapping[int, str]) -> list[RemovedItem]:
    items = []
    terms = {term.id: term.full_name for term in await load_terms(session)}
    for seal in await session.query(list_seals, course_id):
        if seal.withdrawal:
            parts = (_("Report card"), names[seal.student], terms.get(seal.term), format_code(seal.code))
            text = " · ".join(filter(None, parts))
            reinstate = partial(
                session.send, CardWithdraw(course_id, seal.code, None), label=_("Report card")
            )
            items.append(RemovedItem(text, seal.author_name, seal.signed, reinstate))
    return items


def _describe(row: DecisionRow) -> str:
    if row.is_dismissed:
        text = ngettext("{n} dismissed submission", "{n} dismissed submissions", row.count)
    else:
        text = ngettext("Review of {n} held change", "Review of {n} held changes", row.count)
    return text.format(n=row.count)
