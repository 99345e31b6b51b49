"""Links between an item and the copies that were posted to other courses."""

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RecordContent, RecordPolicy
from lms_desktop.school.schema import Numbers


class CopyLinks(RecordContent):
    """The other courses that have a linked copy of an item, because staff posted it to several courses.

    The record's slot is the item's plan ID, which all the copies share. A shared plan ID alone does not link
    two items, because copying or importing a whole course also preserves plan IDs. Course copies and imports
    omit this record.
    """

    TYPE = "copy-links"
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Links to copies in other courses"),
        changes=Changes.MATERIALS,
        versions=1,
        max_slots=limits.MAX_PLAN_ENTRIES,
        allows_archived=True,
    )

    courses: Numbers
