"""Records what has been imported into a course.

A later import can then tell an item that staff deleted from one that was never imported.
"""

from enum import IntEnum
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RecordContent, RecordPolicy
from lms_desktop.school.schema import length_range
from lms_desktop.wire import Count

MAX_IMPORTED_KEYS: Final = 5_000


class StaffOnly(IntEnum):
    """Why a draft is published only by its own command. A higher value is stricter. The values are stored.

    Attributes:
        WITH_SECTION: Its source hid it only by hiding its section, whose own command also publishes it.
        ITSELF: Its source kept it from students.
        HIDDEN_CONTENT: Its files have notes or other hidden content, which students would be able to read.
    """

    WITH_SECTION = 1
    ITSELF = 2
    HIDDEN_CONTENT = 3


class ImportHistory(RecordContent):
    """The plan IDs of imported items, and the first 48 bits of the `content_key` of imported questions.

    It also holds a hash of the plan ID and the `StaffOnly` mark of each marked item, and of each file that
    students get with its hidden content.

    Records are immutable and have random slots. A course's import history is the union of all its records.
    Copying a course does not copy them.
    """

    TYPE = "import-history"
    EDITABLE = False
    POLICY = RecordPolicy(N_("List of imported items"), Changes.MATERIALS, versions=1, audited=False)
    OUTLIVES_AUTHOR = True

    keys: Annotated[tuple[Count, ...], length_range(0, MAX_IMPORTED_KEYS)]
