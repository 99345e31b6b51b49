"""Record types with one policy each, for tests that apply the rules in this process.

The rules know them only inside `sample_types`. The frozen rule traces use them, so never change one.
"""

from contextlib import AbstractContextManager
from unittest.mock import patch

from lms_desktop.school import registry  # noqa: F401
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RECORD_TYPES, Readers, RecordContent, RecordPolicy, Writers


class Mark(RecordContent):
    TYPE = "test-mark"
    POLICY = RecordPolicy(
        "Mark",
        Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.RELEASED,
        versions=2,
    )


class Diary(RecordContent):
    TYPE = "test-diary"
    POLICY = RecordPolicy(
        "Diary",
        Changes.PROGRESS,
        per_student=True,
        writers=Writers.STUDENT,
        readers=Readers.STUDENT,
        max_slots=1,
    )


class Paper(RecordContent):
    TYPE = "test-paper"
    POLICY = RecordPolicy("Paper", Changes.ASSIGNMENTS, readers=Readers.RELEASED)


class Guide(RecordContent):
    TYPE = "test-guide"
    POLICY = RecordPolicy("Guide", Changes.ASSIGNMENTS, readers=Readers.ASSISTANTS)


_TYPES = {kind.TYPE: RECORD_TYPES.pop(kind.TYPE) for kind in (Mark, Diary, Paper, Guide)}


def sample_types() -> AbstractContextManager[object]:
    """Register these types for the duration of the block."""
    return patch.dict(RECORD_TYPES, _TYPES)
