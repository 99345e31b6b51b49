"""Every kind of local autosave. The store refuses any other, and `client.local_work` accounts for the work.

A prefix is part of the stored name, so it never changes.
"""

from dataclasses import dataclass
from enum import Enum, auto

from lms_desktop.i18n import N_


class WorkSender(Enum):
    """What gives a kind of work to the node. `LocalWorkTracker` retries the first three from any page."""

    TYPED_ANSWER = auto()
    QUIZ = auto()
    WORKSPACE = auto()
    SIGN_IN = auto()  # It is resumed, with a notice, at the next sign-in or unlock.
    PAGE = auto()  # Its page sends it after a pause in typing, and shows any conflict.


@dataclass(frozen=True, slots=True)
class AutosavePolicy:
    """How one kind of local autosave is treated. By default it is input that waits for its author to send it.

    Attributes:
        sender: Set for work that should sync by itself. Only such work is reported as unsent.
        label: What the user calls such work.
        names_assignment: The rest of the name is an assignment's ID.
        is_erasable: It records when it was written, so that sending it cannot undo a student's erasure.
        is_bookkeeping: Losing it loses nothing that the user wrote.
    """

    prefix: str
    sender: WorkSender | None = None
    label: str = ""
    names_assignment: bool = False
    is_erasable: bool = False
    is_bookkeeping: bool = False


class AutosaveKind(Enum):
    TYPED_ANSWER = AutosavePolicy(
        "answer/", WorkSender.TYPED_ANSWER, N_("Typed answer"), names_assignment=True, is_erasable=True
    )
    QUIZ_ANSWERS = AutosavePolicy("unsent-quiz/", WorkSender.QUIZ, N_("Quiz answers"), is_erasable=True)
    UNWRITTEN_CODE = AutosavePolicy(
        "unwritten-code/", WorkSender.WORKSPACE, N_("Code"), names_assignment=True, is_erasable=True
    )
    UPLOAD = AutosavePolicy("submit/", WorkSender.SIGN_IN, N_("Submission"), is_erasable=True)
    ANNOTATIONS = AutosavePolicy("annotations/", WorkSender.PAGE, N_("Annotations"), names_assignment=True)
    TERM_DRAFT = AutosavePolicy("term-draft/", WorkSender.PAGE, N_("Report card comments"), is_erasable=True)
    TUTOR_COMMENT = AutosavePolicy(
        "tutor-comment/", WorkSender.PAGE, N_("Report card comments"), is_erasable=True
    )

    FORM = AutosavePolicy("form/")
    GRADE_FORM = AutosavePolicy("grade/")
    ATTENDANCE_SHEET = AutosavePolicy("attendance-sheet/", is_erasable=True)
    SELECTION = AutosavePolicy("selection/", names_assignment=True)
    SUBMISSION_NOTE = AutosavePolicy("note/", names_assignment=True)
    DISCUSSION_POST = AutosavePolicy("topic/", names_assignment=True)
    TUTOR_QUESTION = AutosavePolicy("ask/")

    # It only lists the files. Their contents are in the working copy.
    WORKSPACE = AutosavePolicy("workspace/", names_assignment=True, is_erasable=True, is_bookkeeping=True)
    RUN_MARKS = AutosavePolicy("run-marks/", names_assignment=True, is_bookkeeping=True)
    # `practice_copies` has a copy that a key reset does not lock.
    PRACTICE_RESULTS = AutosavePolicy("practice/", is_bookkeeping=True)
    RECEIPT = AutosavePolicy("receipt/", is_bookkeeping=True)
    CLAIM_NONCE = AutosavePolicy("claim-", is_bookkeeping=True)
    READ_MARKS = AutosavePolicy("seen-", is_bookkeeping=True)
    LAST_MESSAGE = AutosavePolicy("last-message/", is_bookkeeping=True)
    SCAN_IMPORT = AutosavePolicy("scan-import/", names_assignment=True, is_bookkeeping=True)
    HIDDEN_NAMES = AutosavePolicy("hide-names/", names_assignment=True, is_bookkeeping=True)
    UNFINISHED_COPY = AutosavePolicy("unfinished-copy/", is_bookkeeping=True)
    DISCARDED_WORK = AutosavePolicy("discarded-work/", is_bookkeeping=True)
    RESTORE_NOTICE = AutosavePolicy("restore-notice", is_bookkeeping=True)
    OLD_KEY_NOTICE = AutosavePolicy("old-key-notice", is_bookkeeping=True)

    @property
    def prefix(self) -> str:
        return self.value.prefix


def find_policy(name: str) -> AutosavePolicy | None:
    """Return the policy of the autosave with this name, or None if its kind is not declared."""
    return next((kind.value for kind in AutosaveKind if name.startswith(kind.prefix)), None)


def require_policy(name: str) -> AutosavePolicy:
    """Like `find_policy`, but raises ValueError for an undeclared kind."""
    if (policy := find_policy(name)) is None:
        raise ValueError(f"{name!r} is not of a kind that AutosaveKind declares")
    return policy
