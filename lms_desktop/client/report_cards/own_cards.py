"""A student's own report cards."""

from dataclasses import dataclass

from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.people.namesakes import with_username
from lms_desktop.client.records import decrypt_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.records import RecordRow, RecordSeen
from lms_desktop.school.report_cards.cards import ReportCard, list_released_cards, list_unread_cards


@dataclass(frozen=True, slots=True)
class OwnCard:
    """A released card. `content` is an error if it cannot be read, as just after a passphrase reset."""

    row: RecordRow
    content: ReportCard | CannotDecryptError

    @property
    def title(self) -> str:
        return self.content.text.term if isinstance(self.content, ReportCard) else _("Report card")

    def require_content(self) -> ReportCard:
        """Return the card, or raise its error."""
        if isinstance(self.content, CannotDecryptError):
            raise self.content
        return self.content


async def list_new_cards(session: Session) -> list[RecordRow]:
    """Return the released cards that the student has not opened on any computer."""
    return await session.query(list_unread_cards, session.person.number)


async def mark_card_seen(session: Session, term: int) -> None:
    """Clear the notification of the student's card for a term. Without a quorum, it stays."""
    for row in await list_new_cards(session):
        if row.slot == term and (await session.status()).quorum:
            await session.send(RecordSeen(row.item), label=_("Report card marked as read"), wait_s=0)


async def load_own_cards(session: Session) -> list[OwnCard]:
    """Return the student's card for each term, including those of former tutor groups, newest first."""
    rows = await session.query(list_released_cards, session.person.number)
    contents = await decrypt_records(session, rows, ReportCard)
    return list(map(OwnCard, rows, contents))[::-1]


async def load_own_card(session: Session, term: int) -> ReportCard | None:
    """Return the student's card for a term, or None. Raises `CannotDecryptError` if it cannot be read."""
    cards = [card for card in await load_own_cards(session) if card.row.slot == term]
    return cards[0].require_content() if cards else None


def card_file_name(card: ReportCard, username: str) -> str:
    """Return a file name that is unique within a term."""
    return portable_name(f"{with_username(card.text.student, username)} - {card.text.term}", suffix=".pdf")
