"""Signs, releases and withdraws report cards. A signed card is stored, so every copy of it is identical."""

import asyncio
import hashlib
import secrets
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.batch import BatchWrite, commit, require_online, send_all
from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.courses.scheme import load_latest_scheme
from lms_desktop.client.courses.sync_guard import require_reports_synced, require_synced
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidInputError,
    SchoolOfflineError,
)
from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.records import (
    LoadedRecord,
    read_blob,
    release_records,
    save_record,
    upload_blob,
)
from lms_desktop.client.report_cards.card_table import table_rows
from lms_desktop.client.report_cards.class_cards import (
    CardLine,
    CardSheet,
    CardState,
)
from lms_desktop.client.report_cards.own_cards import card_file_name
from lms_desktop.client.report_cards.pdf import render_card
from lms_desktop.client.report_cards.wording import describe_course_scales
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.locales import printout_language
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import get_records
from lms_desktop.school.report_cards.card_style import CardScale
from lms_desktop.school.report_cards.cards import CardText, ReportCard
from lms_desktop.school.report_cards.seals import (
    CODE_DIGITS,
    CardWithdraw,
    Seal,
    WithdrawalReason,
    list_seals,
)
from lms_desktop.trust.grade_reports import GradeReport


@dataclass(slots=True)
class SignedCards:
    """The result of `sign_cards`: the current cards, and (name, reason) for each student who was skipped."""

    cards: list[tuple[CardLine, LoadedRecord[ReportCard]]] = field(default_factory=list)
    skipped: list[tuple[str, str]] = field(default_factory=list)


@reads_committed
async def sign_cards(
    session: Session,
    sheet: CardSheet,
    lines: Sequence[CardLine],
    on_progress: Callable[[int], None] = lambda done: None,
) -> SignedCards:
    """Sign a new card for each of these students who has none or an outdated one. Safe to cancel and repeat.

    Raises:
        InvalidInputError: A card has to be signed, and there is no quorum. Its number would be on paper
            before the school has a record of it. Also raised while changes to the grades wait to sync.
        CommandRejectedError: A student has left the tutor group since `sheet` was loaded.
    """
    await require_reports_synced(session, {line.student for line in lines if line.card})
    result = SignedCards()
    for done, line in enumerate(lines, 1):
        if line.card and sheet.state(line) is not CardState.OUT_OF_DATE:
            result.cards.append((line, line.card))
        elif obstacle := sheet.obstacle(line):
            result.skipped.append((line.tutee.name, obstacle))
        else:
            await require_synced(session, sheet.course_ids, needs_quorum=True)
            try:
                card, file = await _build_card(session, sheet, line)
                result.cards.append((line, await _store_card(session, sheet, line, card, file)))
            except SchoolOfflineError:
                raise
            except InvalidInputError as error:
                result.skipped.append((line.tutee.name, f"{error.message} {error.hint}"))
            except CommandRejectedError as error:
                if error.code not in (Outcome.CARD_FINAL, Outcome.CARD_REPORTS_CHANGED):
                    raise
                result.skipped.append((line.tutee.name, error.message))
        on_progress(done)
    return result


async def load_card_schemes(session: Session, text: CardText) -> dict[int, GradingScheme]:
    """Return the readable grading schemes of a card's courses, if it prints their own grades."""
    schemes = {}
    if text.table.style.scale is CardScale.COURSE:
        for _subject, marks in table_rows(text):
            with suppress(CannotDecryptError):
                _version, scheme = await load_latest_scheme(session, marks.course)
                schemes[marks.course] = scheme
    return schemes


async def _build_card(session: Session, sheet: CardSheet, line: CardLine) -> tuple[ReportCard, bytes]:
    text = sheet.card_text(line)
    lowest = 10 ** (CODE_DIGITS - 1)
    code = lowest + secrets.randbelow(9 * lowest)
    now = await session.now_ms()
    schemes = await load_card_schemes(session, text)
    with printout_language(session.school_locale):
        pdf = await render_card(
            text,
            code,
            session.person.name,
            now,
            session.zone,
            logo=sheet.layout.logo,
            course_scales=describe_course_scales(text, schemes),
        )
        summary = ((_("School"), text.school), (_("Student"), text.student), (_("Term"), text.term))
    report = GradeReport(
        session.person.number, sheet.course.course, hashlib.sha256(pdf).digest(), summary, code
    )
    file = report.sign(session.cluster_id, session.keys.signing).append_to(pdf)
    blob = await upload_blob(session, file)
    return ReportCard(text, code, session.person.name, now, blob), file


async def _store_card(
    session: Session, sheet: CardSheet, line: CardLine, card: ReportCard, file: bytes
) -> LoadedRecord[ReportCard]:
    """Issue a signed card, and wait until that has committed."""
    sent = await save_record(
        session,
        card,
        course=sheet.course.course,
        student=line.student,
        slot=sheet.term.id,
        replaces=line.seal.item if line.seal else None,
        replaces_damaged=True,
        parts=(*line.report_ids, *sheet.earlier_corrections(line)),
        seal=Seal(card.code, hashlib.sha256(file).digest(), card.signed),
    )
    rows = await session.query(get_records, (await commit(session, sent),))
    if not rows:
        raise InvalidInputError(_("A colleague has just signed a newer card."))
    return LoadedRecord(rows[0], card)


async def save_cards(session: Session, signed: SignedCards, folder: Path) -> list[Path]:
    """Write one PDF per student into `folder`. Raises `FileWriteError` if one cannot be written."""
    paths = []
    for line, record in signed.cards:
        path = folder / card_file_name(record.content, line.tutee.username)
        paths.append(await asyncio.to_thread(write_file, path, await read_blob(session, record.content.blob)))
        await remember_export(session, path, folder=folder)
    return paths


async def release_cards(session: Session, signed: SignedCards) -> None:
    """Let each student see their card."""
    await release_records(
        session, [record.row for _line, record in signed.cards if not record.row.is_released]
    )


async def withdraw_cards(
    session: Session, sheet: CardSheet, lines: Sequence[CardLine], reason: WithdrawalReason
) -> None:
    """Withdraw these students' cards for the term. They no longer see them, and no copy checks as genuine.

    In a closed term, only the current card is withdrawn, so that the one before it counts again.

    Raises:
        SchoolOfflineError: There is no quorum.
        CommandRejectedError: A card was signed before its term was closed.
    """
    await require_online(session)
    course_id = sheet.course.course
    seals = [
        seal
        for seal in await session.query(list_seals, course_id)
        if seal.term == sheet.term.id and not seal.withdrawal
    ]
    writes = [
        BatchWrite(CardWithdraw(course_id, seal.code, reason), _("Withdraw a report card"), line.tutee.name)
        for line in lines
        for seal in seals
        if seal.student == line.student and (seal == line.seal or not sheet.is_closed)
    ]
    batch = await send_all(session, writes)
    batch.raise_if_rejected()
    for sent in batch.sent:
        await commit(session, sent)
