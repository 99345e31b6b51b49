"""A course's comment bank: reusable feedback, encrypted to its instructors and teaching assistants.

A comment can carry a points adjustment; see `apply_points_adjustment`.
"""

import secrets
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.grading.comment_bank import BankComment
from lms_desktop.school.records import RecordDelete, list_records
from lms_desktop.text.folding import fold_text

MAX_COMMENT_CHARS = 2_000
MAX_EARLIER_COMMENTS = 300


@dataclass(frozen=True, slots=True)
class Comment:
    """A decrypted comment. `points` is its adjustment in hundredths of a point, or None."""

    comment: int
    text: str
    points: int | None
    author_name: str

    @property
    def is_in_bank(self) -> bool:
        """False for one of the `earlier_comments`, which have negative IDs."""
        return self.comment >= 0


def earlier_comments(texts: Iterable[str]) -> tuple[Comment, ...]:
    """Return the distinct paragraphs of feedback already given, the most used first. None has points."""
    counts = Counter(line.strip() for text in texts for line in text.splitlines() if line.strip())
    common = counts.most_common(MAX_EARLIER_COMMENTS)
    return tuple(Comment(-rank, text, None, "") for rank, (text, _count) in enumerate(common, 1))


async def list_comments(session: Session, *, course: int) -> tuple[Comment, ...]:
    """Return the course's comments in alphabetical order, skipping any that cannot be decrypted."""
    comments = [
        Comment(record.row.item, record.content.text, record.content.points, record.row.author_name)
        for record in await load_records(session, BankComment, course=course, skip_locked=True)
    ]
    return tuple(sorted(comments, key=lambda comment: fold_text(comment.text)))


async def save_comment(
    session: Session, *, course: int, text: str, points: int | None = None, replaces: int | None = None
) -> WriteResult:
    """Add a comment to the course's comment bank.

    Args:
        points: An adjustment in hundredths of a point; negative for a deduction.
        replaces: The ID of a comment to replace. If a colleague has changed it since, both are kept.

    Raises:
        InvalidInputError: The text is empty or too long, or `points` is out of range.
        CommandRejectedError: The cluster rejected the command.
    """
    stripped = text.strip()
    if not stripped or len(stripped) > MAX_COMMENT_CHARS:
        raise InvalidInputError(
            _("A comment must be between 1 and {limit} characters long.").format(limit=MAX_COMMENT_CHARS),
            location=_("comment"),
            hint=_("Shorten it or split it in two.") if stripped else _("Enter some text first."),
        )
    if points is not None and not -limits.MAX_POINTS <= points <= limits.MAX_POINTS:
        raise InvalidInputError(_("The number of points is too large."), location=_("points"))
    rows = await session.query(list_records, BankComment.TYPE, session.person.number, course)
    slot = next((row.slot for row in rows if row.item == replaces), secrets.randbits(62))
    return await save_record(
        session, BankComment(stripped, points), course=course, slot=slot, replaces=replaces
    )


async def delete_comment(session: Session, *, course: int, comment: int) -> WriteResult:
    """Delete a comment from the comment bank.

    Raises:
        CommandRejectedError: The cluster rejected the command.
    """
    return await session.send(RecordDelete(course, (comment,)), label=_("Removal from comment bank"))


def search_comments(comments: tuple[Comment, ...], query: str) -> tuple[Comment, ...]:
    """Return the comments that contain every word of `query`, ignoring case and accents.

    Comments that start with the query come first.
    """
    terms = fold_text(query).split()
    hits = [comment for comment in comments if all(word in fold_text(comment.text) for word in terms)]
    prefix = " ".join(terms)
    return tuple(sorted(hits, key=lambda comment: not fold_text(comment.text).startswith(prefix)))


def apply_points_adjustment(current: int | None, adjustment: int | None, maximum: int) -> int | None:
    """Add a comment's adjustment to a score, clamped to [0, maximum]. All values are in hundredths.

    If there is no score yet, a deduction starts from `maximum` and a bonus from 0.
    """
    if adjustment is None:
        return current
    start = current if current is not None else maximum if adjustment < 0 else 0
    return min(max(start + adjustment, 0), maximum)
