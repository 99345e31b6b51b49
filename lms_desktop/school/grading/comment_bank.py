"""The comment bank that a course's instructors and teaching assistants share."""

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, RecordSave, Writers
from lms_desktop.school.rules import CommandContext, require
from lms_desktop.school.schema import Database
from lms_desktop.wire import Int64


class BankComment(RecordContent):
    """A reusable feedback comment, with optional `points` in hundredths. Each has a random slot."""

    TYPE = "comment"
    POLICY = RecordPolicy(
        N_("Comment bank entry"),
        Changes.GRADES,
        writers=Writers.GRADERS,
        readers=Readers.ASSISTANTS,
        max_slots=limits.MAX_COMMENTS,
        copied=True,
    )

    text: str
    points: Int64 | None

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        require(len(command.content.ciphertext) <= limits.MAX_COMMENT_BYTES, Outcome.INVALID)
