"""The part of a publication or a draft that makes an assignment a quiz."""

from typing import Annotated

from msgspec import Meta

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school import limits
from lms_desktop.school.schema import ContentHash, FileSize
from lms_desktop.wire import Record


class QuizDefinition(Record):
    """The settings and encrypted questions that make an assignment a quiz.

    Attributes:
        manifest: Identifies the blob of encrypted questions. It has ``size`` bytes, and computers download it
            like a course file.
        key: The key that decrypts the questions. None for an exam, whose key students get when staff start
            it, and for a quiz on paper, whose key only staff ever have.
        key_slot: The slot of the `QuizAnswerKey` and `ExamKey` of these questions. Each definition that
            replaces another has a random slot, so concurrent edits cannot pair questions with another key.
    """

    settings: QuizSettings
    manifest: ContentHash
    size: FileSize
    key: ContentHash | None
    key_slot: Annotated[int, Meta(ge=0, le=limits.MAX_NUMBER)] = 0
