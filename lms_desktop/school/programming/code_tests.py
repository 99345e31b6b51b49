"""The tests of a programming assignment. Each blob holds a `CodeTestSuite`."""

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordBlob, RecordContent, RecordPolicy


class StaffCodeTests(RecordContent):
    """All tests and the model solution."""

    TYPE = "code-tests"
    POLICY = RecordPolicy(
        N_("Python tests"), Changes.ASSIGNMENTS, readers=Readers.ASSISTANTS, max_slots=1, copied=True
    )

    blob: RecordBlob


class VisibleCodeTests(RecordContent):
    """The tests that students can read and run."""

    TYPE = "visible-tests"
    POLICY = RecordPolicy(
        N_("Visible tests"), Changes.ASSIGNMENTS, readers=Readers.EVERYONE, max_slots=1, copied=True
    )

    blob: RecordBlob
