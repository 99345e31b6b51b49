"""Finds the signed cards that are older than one of their grades, as after a resit."""

from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.gradebook.issued_totals import decrypt_reports
from lms_desktop.client.records import decrypt_records
from lms_desktop.client.report_cards.card_table import has_same_grades, prints_other_mark
from lms_desktop.client.report_cards.checking import find_current_seal
from lms_desktop.client.session import Session
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import RecordRow, get_records
from lms_desktop.school.report_cards.cards import (
    CorrectedCardRow,
    ReportCard,
    list_corrected_cards,
    list_released_cards,
    list_withdrawn_corrections,
)
from lms_desktop.school.report_cards.seals import SealRow
from lms_desktop.school.report_cards.term_reports import (
    TermCorrection,
    TermReport,
    list_received_reports,
    list_reported_terms,
)


async def list_cards_to_sign_again(session: Session) -> list[CorrectedCardRow]:
    """Return the cards of the user's classes that a correction has changed.

    A correction can repeat the old grade. Its card is left out, because it cannot be signed again.
    """
    rows = await session.query(list_corrected_cards, session.person.number)
    return [
        row
        for row in rows
        if await has_other_grades(session, row) or await _has_other_earlier_marks(session, row)
    ]


async def _has_other_earlier_marks(session: Session, row: CorrectedCardRow) -> bool:
    withdrawn = await session.query(list_withdrawn_corrections, (row.item,))
    for card in await decrypt_records(session, await session.query(get_records, (row.item,)), ReportCard):
        if not isinstance(card, ReportCard):
            continue
        for term_id in card.text.table.term_ids[:-1]:
            received = await session.query(list_received_reports, row.course, term_id)
            records = await session.query(get_records, tuple(each.item for each in received), row.course)
            own = [record for record in records if record.student == row.student]
            reports = await decrypt_reports(session, own)
            current = {
                record.course: report
                for record, report in zip(own, reports, strict=True)
                if isinstance(report, TermReport)
            }
            changed = [course_id for course_id in current if isinstance(current[course_id], TermCorrection)]
            changed += [each.course for each in withdrawn if each.term == term_id]
            if any(prints_other_mark(card.text, term_id, each, current.get(each)) for each in changed):
                return True
    return False


async def has_other_grades(session: Session, row: CorrectedCardRow | SealRow) -> bool:
    """Compare a card with its current grades. Unlike a `CardSheet`, this decrypts only one student's."""
    cards = await decrypt_records(session, await session.query(get_records, (row.item,)), ReportCard)
    received = await session.query(list_received_reports, row.course, row.term)
    records = await session.query(get_records, tuple(each.item for each in received), row.course)
    reports = await decrypt_reports(session, [each for each in records if each.student == row.student])
    readable = [report for report in reports if isinstance(report, TermReport)]
    texts = [card.text for card in cards if isinstance(card, ReportCard)]
    return any(not has_same_grades(text, readable) for text in texts)


async def list_terms_with_newer_grades(session: Session, student: int) -> list[SchoolTerm]:
    """Return the terms in which a student has a grade that is newer than her card. It needs no keys.

    For the student herself, only released cards count.
    """
    reported = {row.term: row.position for row in await session.query(list_reported_terms, student)}
    released = {row.slot: row for row in await session.query(list_released_cards, student)}
    terms = []
    for term in await load_terms(session):
        signed: RecordRow | SealRow | None
        if student == session.person.number:
            signed = released.get(term.id)
        else:
            signed = await find_current_seal(session.query, student, term.id)
        if signed and signed.position < reported.get(term.id, 0):
            terms.append(term)
    return terms
