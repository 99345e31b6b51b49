"""Staff decisions about which answer bubbles a student filled in on a scanned paper test."""

from msgspec.structs import replace

from lms_desktop.assessment.paper.responses import BubbleDecision
from lms_desktop.assessment.prompts import MAX_PARTS
from lms_desktop.assessment.quiz import MAX_QUESTIONS
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RecordContent, RecordPolicy, Writers
from lms_desktop.wire import full_size


class ScriptDecision(RecordContent):
    """A grader's decision about which bubbles count as filled in, for one answer on a student's paper test.

    Each answer field has its own record, so graders can share the work. Only staff can read the decision. The
    student sees its effect in their `QuizReview`.
    """

    TYPE = "script-decision"
    POLICY = RecordPolicy(
        label=N_("Checked mark in a script"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        max_slots=MAX_QUESTIONS * MAX_PARTS,
    )

    decision: BubbleDecision

    @property
    def padding_size(self) -> int:
        """An upper bound on the encoded size that does not depend on which bubbles are marked."""
        return full_size(ScriptDecision(replace(self.decision, chosen=self.decision.options)))
