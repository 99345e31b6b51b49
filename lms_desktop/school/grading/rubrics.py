"""The rubric of an assignment. Students' scores are inside their encrypted grades."""

from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.assessment.scaling import UNSCALED, PointScale
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy


class AssignmentRubric(RecordContent):
    """An assignment's rubric. A record without criteria means that the assignment has no rubric."""

    TYPE = "rubric"
    REMOTE = True
    POLICY = RecordPolicy(N_("Rubric"), Changes.GRADES, readers=Readers.EVERYONE, max_slots=1, copied=True)

    rubric: Rubric
    scale: PointScale = UNSCALED
    """The factor by which the assignment's points had been rescaled when the rubric was saved."""
