"""A course's comment bank: reusable feedback, encrypted to its staff.

A comment can carry a points adjustment; see `apply_points_adjustment`.
"""

from dataclasses import dataclass

from lms_desktop.client.encryption import COMMENT, BankComment, encrypt_item
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.grades import CommentDelete, CommentSave, list_comment_bank

MAX_COMMENT_CHARS = 2_000


@dataclass(frozen=True, slots=True)
class Comment:
    """A decrypted comment. `points` is its adjustment in hundredths of a point, or None."""

    comment: int
    text: str
    points: int | None
    author_name: str


async def list_comments(session: Session, *, course: int) -> tuple[Comment, ...]:
    """Return the course's comments in alphabetical order, skipping any that cannot be decrypted."""
    rows = await session.query(list_comment_bank, course)
    decrypted = await session.decryptor.decrypt_all_as_staff(rows, BankComment)
    comments = [
        Comment(row.comment, content.text, content.points, row.author_name)
        for row, content in zip(rows, decrypted, strict=True)
        if not isinstance(content, CannotDecryptError)
    ]
    return tuple(sorted(comments, key=lambda comment: comment.text.casefold()))


async def save_comment(
    session: Session, *, course: int, text: str, points: int | None = None, replaces: int | None = None
) -> WriteResult:
    """Add a comment to the course's comment bank.

    Args:
        points: An adjustment in hundredths of a point; negative for a deduction.
        replaces: The ID of a comment to replace.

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
    comment, staff = BankComment(stripped, points), await session.decryptor.staff_recipient(course)
    return await session.send(
        lambda command_id: CommentSave(
            course,
            replaces,
            encrypt_item(comment, command_id.context(COMMENT, course, 0), staff=staff, student=None),
        ),
        label=_("Comment bank entry"),
    )


async def delete_comment(session: Session, *, comment: int) -> WriteResult:
    """Delete a comment from the comment bank.

    Raises:
        CommandRejectedError: The cluster rejected the command.
    """
    return await session.send(CommentDelete(comment), label=_("Removal from comment bank"))


def search_comments(comments: tuple[Comment, ...], query: str) -> tuple[Comment, ...]:
    """Return the comments that contain every word of `query`, ignoring case. Prefix matches come first."""
    terms = query.casefold().split()
    hits = [comment for comment in comments if all(word in comment.text.casefold() for word in terms)]
    prefix = " ".join(terms)
    return tuple(sorted(hits, key=lambda comment: not comment.text.casefold().startswith(prefix)))


def apply_points_adjustment(current: int | None, adjustment: int | None, maximum: int) -> int | None:
    """Add a comment's adjustment to a score, clamped to [0, maximum]. All values are in hundredths.

    If there is no score yet, a deduction starts from `maximum` and a bonus from 0.
    """
    if adjustment is None:
        return current
    start = current if current is not None else maximum if adjustment < 0 else 0
    return min(max(start + adjustment, 0), maximum)
