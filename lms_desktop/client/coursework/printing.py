"""Prepares and stores the print runs of a published quiz or assignment on paper."""

from base64 import b32encode
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Final

import msgspec
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.submission_list import load_submission_list
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.paper.print_runs import load_print_runs, save_print_run
from lms_desktop.client.quizzes.publishing import QuestionSet, load_quiz, load_staff_questions
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.documents.paper.printing import (
    CopyToPrint,
    PrintedTest,
    PrintOptions,
    PrintProgress,
    print_pdf,
    print_quiz,
)
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE, Locale, printout_language
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.paper.print_runs import SPARE, PrintRun
from lms_desktop.school.people.people import list_people
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.wire import encode

VERSION_LENGTH: Final = 5
"""The length, in base 32 characters, of the version code that is printed in a quiz's title."""


@dataclass(frozen=True, slots=True)
class PrintSource:
    """A test on paper with what is needed to print it: its students, questions and earlier print runs.

    Attributes:
        students: The active students whom the user teaches, by name, including exempt ones.
        runs: Earlier print runs.
        questions: None unless it is a quiz.
        withdrawn: The indexes of withdrawn questions.
    """

    row: AssignmentRow
    students: tuple[SubmissionStatusRow, ...]
    runs: tuple[PrintRun, ...]
    questions: QuestionSet | None = None
    withdrawn: tuple[int, ...] = ()
    locale: Locale = NO_LOCALE
    school_locale: Locale = NO_LOCALE

    @property
    def fingerprint(self) -> bytes:
        """Identifies the quiz's current questions, for `PrintRun.questions`. Empty unless it is a quiz."""
        return b"" if self.questions is None else self.questions.fingerprint

    @property
    def expected(self) -> tuple[int, ...]:
        """The students who are not exempt."""
        return tuple(status.student for status in self.students if not status.exempt)

    @property
    def printed_for(self) -> frozenset[int]:
        """The students who have a named copy of the current questions."""
        current = (run for run in self.runs if run.questions == self.fingerprint)
        return frozenset(student for run in current for student in run.students)

    @property
    def has_outdated_runs(self) -> bool:
        """Whether the quiz has been published with other questions since some copies were printed."""
        return any(run.questions != self.fingerprint for run in self.runs)


@dataclass(frozen=True, slots=True)
class PrintChoices:
    """The teacher's choices for a print run.

    Attributes:
        students: The students who get a copy with their name.
        spares: The number of copies without a name.
        pdf: The teacher's own test paper. It is not used for a quiz.
    """

    students: Collection[int]
    spares: int
    options: PrintOptions
    pdf: bytes = b""


@dataclass(frozen=True, slots=True)
class PreparedRun:
    """A print run that may be previewed. Call `store_run` before any of it is printed or saved.

    Attributes:
        students: The student of each copy, or `SPARE` for a copy without a name.
    """

    source: PrintSource
    students: tuple[int, ...]
    options: PrintOptions
    printed: PrintedTest


async def load_print_source(session: Session, assignment: int) -> PrintSource:
    """Load an assignment or quiz for printing.

    Raises:
        InvalidInputError: It is not published, or not on paper.
        CannotDecryptError, NodeRequestError: The questions are not available.
    """
    submission_list = await load_submission_list(session, assignment=assignment)
    row = submission_list.row
    if not row.content.kind.can_print:
        raise InvalidInputError(_("This is not on paper."), hint=_("Change that on the Settings tab first."))
    active = {person.person for person in await session.query(list_people) if person.active}
    students = tuple(status for status in submission_list.statuses if status.student in active)
    runs = tuple(
        run.content for run in await load_print_runs(session, course=row.course, assignment=assignment)
    )
    if row.quiz is None:
        course = await get_course(session, row.course)
        return PrintSource(row, students, runs, locale=course.locale, school_locale=session.school_locale)
    quiz = await load_quiz(session, assignment)
    questions = await load_staff_questions(session, quiz)
    return PrintSource(row, students, runs, questions, quiz.withdrawn, quiz.locale, session.school_locale)


async def prepare_run(
    source: PrintSource, choices: PrintChoices, progress: PrintProgress | None = None
) -> PreparedRun:
    """Make the documents of a new print run. It writes nothing.

    Raises:
        PrintError: See `print_quiz` and `print_pdf`.
    """
    named = [status for status in source.students if status.student in choices.students]
    students = (*(status.student for status in named), *[SPARE] * choices.spares)
    names = [*_distinct_names(named, source.students), *[""] * choices.spares]
    title = source.row.content.title
    options = choices.options
    questions = source.questions
    if questions is None:
        printed = await print_pdf(
            title,
            options,
            [CopyToPrint(name) for name in names],
            choices.pdf,
            progress,
            locale=source.locale,
            school_locale=source.school_locale,
        )
        return PreparedRun(source, students, options, printed)

    key = questions.answer_key
    assert key is not None
    if options.answer_sheet:
        # Every run must fit the question papers of the earlier ones, and staff can switch shuffling.
        key = replace(key, settings=replace(key.settings, shuffle_questions=False))
        seeds = [questions.seed(SPARE, 0)] * len(students)
    else:
        seeds = [questions.seed(status.student, 1) for status in named]
        seeds += [questions.seed(SPARE, number) for number in range(1, choices.spares + 1)]
    copies = [CopyToPrint(name, seed) for name, seed in zip(names, seeds, strict=True)]
    with printout_language(source.locale, source.school_locale):
        if options.answer_sheet:
            title = _("Version {version} · {title}").format(version=_version(key, seeds[0]), title=title)
        key = _mark_withdrawn(key, source.withdrawn)
    printed = await print_quiz(
        title,
        options,
        copies,
        key,
        progress,
        instructions=source.row.content.text,
        locale=source.locale,
        school_locale=source.school_locale,
    )
    return PreparedRun(source, students, options, printed)


async def store_run(session: Session, run: PreparedRun) -> WriteResult:
    """Save a print run's layout, which is needed to read its scans. It can wait in the outbox.

    Raises:
        ClientError: See `save_print_run`.
    """
    return await save_print_run(
        session,
        run.printed.layout,
        course=run.source.row.course,
        assignment=run.source.row.assignment,
        students=run.students,
        options=msgspec.msgpack.encode(run.options),
        questions=run.source.fingerprint,
        has_withdrawn=bool(run.source.withdrawn),
    )


async def has_printed_questions(session: Session, *, course: int, assignment: int) -> bool:
    """Return whether a quiz has been printed, so that changing its questions makes copies unscorable."""
    runs = await load_print_runs(session, course=course, assignment=assignment)
    return any(run.content.questions for run in runs)


def _distinct_names(
    named: Sequence[SubmissionStatusRow], everyone: Sequence[SubmissionStatusRow]
) -> list[str]:
    """Add the username to a name that two students have, so that neither writes on the other's copy."""
    counts = Counter(status.name.casefold() for status in everyone)
    return [
        status.name if counts[status.name.casefold()] == 1 else f"{status.name} ({status.username})"
        for status in named
    ]


def _version(key: QuizKey, seed: bytes) -> str:
    """Return the version code of the questions that `seed` draws.

    Two papers have the same code only if they show the same questions and options in the same order.
    """
    prompts = [replace(prompt.as_asked(), item=0) for prompt in key.content().draw(seed)]
    return b32encode(sha256(encode(prompts)).digest()).decode()[:VERSION_LENGTH]


def _mark_withdrawn(key: QuizKey, withdrawn: Collection[int]) -> QuizKey:
    """Return the quiz with a notice at the start of each withdrawn question.

    The questions are not removed, so that the numbering still matches papers that were printed earlier.
    """
    notice = _("Your instructor withdrew this question. You can skip it.")
    items = (
        replace(item, text=f"**{notice}**\n\n{item.text}") if index in withdrawn else item
        for index, item in enumerate(key.items)
    )
    return replace(key, items=tuple(items))
