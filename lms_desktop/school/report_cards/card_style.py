"""The school's settings for report cards: heading, logo, scale and optional figures."""

from enum import IntEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.grading_scheme import MAX_SCALE_STEPS, ScaleStep
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, rule
from lms_desktop.school.schema import Command, Database, Trait, length_range, multiline
from lms_desktop.wire import Record, encode

MAX_STYLE_TEXT_LENGTH: Final = 300
MAX_LOGO_BYTES: Final = 48_000


class CardScale(IntEnum):
    """How a card states a term total."""

    COURSE = 0
    """A percentage, with its grade on each course's own scale."""
    PERCENT = 1
    TWENTY = 2
    TEN = 3
    LEVELS = 4
    """Only the school's level, without a number."""

    @property
    def out_of(self) -> int:
        """The full mark. Levels are defined by percentages."""
        return {CardScale.TWENTY: 20, CardScale.TEN: 10}.get(self, 100)


class CardStyle(Record):
    """What the school's report cards show.

    Attributes:
        heading: Replaces the school's name at the top, unless it is empty.
        note: Follows the key to the grades, for example to state the pass mark.
        rounding: Marks are rounded half up to a multiple of this many hundredths.
        levels: Each minimum is in hundredths of a mark on `scale`, so 16 out of 20 is 1600.
        prints_roster_ids: Rosters store students' IDs in readable form, and cards print them.
    """

    heading: Annotated[str, multiline(MAX_STYLE_TEXT_LENGTH)] = ""
    note: Annotated[str, multiline(MAX_STYLE_TEXT_LENGTH)] = ""
    scale: CardScale = CardScale.COURSE
    rounding: Annotated[int, Meta(ge=1, le=100)] = 1
    levels: Annotated[tuple[ScaleStep, ...], length_range(0, MAX_SCALE_STEPS)] = ()
    uses_coefficients: bool = False
    shows_class_means: bool = False
    shows_position: bool = False
    prints_roster_ids: bool = False


class CardStyleSet(Command):
    """Set the style of the cards of every open term (administrators). ``logo`` is a JPEG file, or empty."""

    TRAITS = Trait.RESTORABLE

    style: CardStyle
    logo: Annotated[bytes, length_range(0, MAX_LOGO_BYTES)]


register_tables("""
CREATE TABLE IF NOT EXISTS school_card_styles (
    position INTEGER PRIMARY KEY,
    style BLOB NOT NULL,
    logo BLOB NOT NULL
);
""")


@rule(
    CardStyleSet,
    810,
    N_("{who} tried to change the settings of report cards."),
    N_("{who} changed the settings of report cards."),
)
def _apply_card_style_set(db: Database, command: CardStyleSet, ctx: CommandContext) -> RuleResult:
    """Replace the current style, but keep each one that was in force when a term was closed."""
    require_administrator(db, ctx)
    last_closing = "SELECT coalesce(max(position), 0) FROM school_closed_terms"
    db.execute(f"DELETE FROM school_card_styles WHERE position > ({last_closing})")
    row = (ctx.index, encode(command.style), command.logo)
    db.execute("INSERT INTO school_card_styles VALUES (?, ?, ?)", row)
    return RuleResult((ctx.index,), Changes.SCHOOL | Changes.GRADES)


class CardStyleRow(Row):
    """A style and its logo."""

    style: CardStyle
    logo: bytes


@query
def get_card_style(db: Database, term: int = 0) -> list[CardStyleRow]:
    """Return one row: the current style or, for a closed term, the one that it was closed with."""
    sql = """
        SELECT * FROM school_card_styles s
        WHERE NOT EXISTS (SELECT 1 FROM school_closed_terms c WHERE c.term = ? AND c.position < s.position)
        ORDER BY s.position DESC LIMIT 1"""
    return fetch_rows(CardStyleRow, db.execute(sql, (term,))) or [CardStyleRow(CardStyle(), b"")]
