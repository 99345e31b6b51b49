"""Links between an item and the copies that were posted to other courses."""

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RecordContent, RecordPolicy
from lms_desktop.school.schema import Numbers


class CopyLinks(RecordContent):
    """The other courses that an item was posted to or from. Its slot is the plan ID, which all copies share.

    A course copy or an import keeps plan IDs too, so only this record makes two items copies of each other.
    Neither of those includes it.
    """

    TYPE = "copy-links"
    POLICY = RecordPolicy(
        label=N_("Links to copies in other courses"),
        changes=Changes.MATERIALS,
        versions=1,
        max_slots=limits.MAX_PLAN_ENTRIES,
        allows_archived=True,
        since=2,
    )

    courses: Numbers
