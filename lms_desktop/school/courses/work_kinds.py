"""What each kind of work can do, and what the screens call it.

An assignment's `SubmissionType` selects one of the kinds below. Other modules ask the kind for the capability
that they need, such as ``content.kind.can_resubmit``, so a new kind of work is declared here only.

The rules read some of these values. Released rules never change, so neither may the capabilities of a
released kind: see "Change a rule" in docs/development/recipes.md.
"""

from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.i18n import N_

PAPER_WINDOW_DAYS = 7
"""For how many days after its release the grade of a paper test can be disputed, by default.

Unlike other work, paper tests allow regrade requests by default, because a scan can be misread.
"""


@dataclass(frozen=True, kw_only=True)
class WorkWording:
    """What the screens call a kind of work. Translate each text with `_` when it is displayed.

    Attributes:
        icon: The name of the icon in a student's lists.
        tag: Distinguishes the work from an ordinary assignment in the calendar. It may be empty.
        announcement: The title of the notification about new work, with the placeholder ``{title}``.
        open_action: The label of the button that opens the work.
        text_title: The label of the text that staff write for students.
        settings_title: The heading of the settings that are specific to this kind.
        students_tab: The title of the tab that lists each student's status.
        no_work_badge: Replaces a student's status if the kind expects no work.
        no_work_phrase: The same as `no_work_badge`, for use within a line of text.
    """

    icon: str = "assignment"
    tag: str = ""
    announcement: str = N_("New assignment: “{title}”")
    open_action: str = N_("&Open assignment")
    text_title: str = N_("Instructions")
    settings_title: str = N_("Submission")
    students_tab: str = N_("Submissions")
    no_work_badge: str = N_("Nothing to submit")
    no_work_phrase: str = N_("nothing to submit")


@dataclass(frozen=True, kw_only=True)
class WorkKind:
    """The capabilities of one kind of work.

    Exactly one of `has_versions`, `has_posts` and `has_scripts` is true. It says what staff grade.

    Attributes:
        has_versions: A student's work is a series of submitted versions, which staff can download and return.
        has_posts: A student's work is their posts in a discussion. The first post counts as their submission.
        has_scripts: A student's work is a script of scanned pages. They never have a submission.
        expects_work: Students hand the work in through the app, so it can be missing or late.
        takes_files: Students choose files to submit, and staff can require certain files.
        takes_text: Students get a box in which to type their answer.
        has_workspaces: Students can work in a synced folder, which staff can watch during a lesson.
        can_resubmit: Staff can return the work and ask for a new version.
        can_have_partners: One submission can count for several students, if the assignment allows it.
        can_close: Staff can close and reopen submissions. A discussion is locked instead.
        can_have_tests: The editor has a form for Python tests.
        can_print: Staff can print a copy for each student.
        can_be_quiz: The work can be published with questions.
        has_attempts: Students answer a quiz of this kind in attempts on a computer.
        hides_questions: Students' computers never get the key that decrypts a quiz's questions.
        can_review_at_home: Students can read the released results of a quiz through the gateway.
        is_event: The date says when the work takes place, and is not a deadline.
        regrade_days: For how many days after its release students can question a grade, unless staff choose
            otherwise. If it is 0, staff must turn regrade requests on.
    """

    has_versions: bool = False
    has_posts: bool = False
    has_scripts: bool = False
    expects_work: bool = False
    takes_files: bool = False
    takes_text: bool = False
    has_workspaces: bool = False
    can_resubmit: bool = False
    can_have_partners: bool = False
    can_close: bool = False
    can_have_tests: bool = False
    can_print: bool = False
    can_be_quiz: bool = False
    has_attempts: bool = False
    hides_questions: bool = False
    can_review_at_home: bool = False
    is_event: bool = False
    regrade_days: int = 0
    wording: WorkWording = WorkWording()

    @property
    def takes_text_and_files(self) -> bool:
        """Whether a submission has a typed answer, with files that are attached to it."""
        return self.takes_text and self.takes_files


FILES: Final = WorkKind(
    has_versions=True,
    expects_work=True,
    takes_files=True,
    has_workspaces=True,
    can_resubmit=True,
    can_have_partners=True,
    can_close=True,
    can_have_tests=True,
    can_be_quiz=True,
    has_attempts=True,
)
TYPED_ANSWER: Final = replace(FILES, takes_files=False, takes_text=True)
TYPED_ANSWER_AND_FILES: Final = replace(FILES, takes_text=True)
# An assignment can be changed to this kind after students have submitted, and then keeps their versions.
NOTHING_TO_SUBMIT: Final = replace(
    FILES, expects_work=False, takes_files=False, can_resubmit=False, can_have_partners=False
)
DISCUSSION: Final = WorkKind(
    has_posts=True,
    expects_work=True,
    wording=WorkWording(
        icon="discussion",
        tag=N_("Discussion"),
        announcement=N_("New discussion: “{title}”"),
        open_action=N_("&Open discussion"),
        text_title=N_("Prompt"),
        settings_title=N_("Posts"),
    ),
)
PAPER: Final = WorkKind(
    has_scripts=True,
    can_close=True,
    can_have_tests=True,
    can_print=True,
    can_be_quiz=True,
    hides_questions=True,
    can_review_at_home=True,
    is_event=True,
    regrade_days=PAPER_WINDOW_DAYS,
    wording=WorkWording(
        tag=N_("On paper"),
        announcement=N_("New test on paper: “{title}”"),
        students_tab=N_("Students"),
        no_work_badge=N_("On paper"),
        no_work_phrase=N_("on paper"),
    ),
)


def kind_from_flags(*, is_on_paper: bool, expects_work: bool = True) -> WorkKind:
    """Return the kind for a row whose released format has these flags instead of a `SubmissionType`.

    The flags do not distinguish between the kinds that expect work, so all of those are returned as `FILES`.
    """
    if is_on_paper:
        return PAPER
    return FILES if expects_work else NOTHING_TO_SUBMIT
