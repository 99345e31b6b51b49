"""What staff decided about the bubbles in a script."""

from msgspec.structs import replace

from lms_desktop.assessment.paper.responses import BubbleDecision
from lms_desktop.assessment.prompts import MAX_PARTS
from lms_desktop.assessment.quiz import MAX_QUESTIONS
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RecordContent, RecordPolicy, Writers
from lms_desktop.wire import full_size


class ScriptDecision(RecordContent):
    """The decision about one field of one script. Each field has a slot, so graders can share the work.

    Only staff read it. The student learns of it from their `QuizReview`.
    """

    TYPE = "script-decision"
    POLICY = RecordPolicy(
        label=N_("Checked mark in a script"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        max_slots=MAX_QUESTIONS * MAX_PARTS,
        since=2,
    )

    decision: BubbleDecision

    @property
    def padding_size(self) -> int:
        """An upper bound on the encoded size that does not depend on which bubbles are marked."""
        return full_size(ScriptDecision(replace(self.decision, chosen=self.decision.options)))
