"""Lists the collection's lessons, and makes a course of the chosen ones."""

import re
from collections import defaultdict
from typing import Final, NamedTuple

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.quiz import QuizPlan, QuizSettings
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.builder import derive_plan_id, require_item_limit
from lms_desktop.import_export.courses.entries import SourceItem
from lms_desktop.import_export.courses.model import (
    ChoiceKind,
    CourseFileError,
    CourseItem,
    CourseModel,
    ImportChoice,
    ImportChoices,
    Kind,
    ReadCourse,
)
from lms_desktop.import_export.courses.oatutor.files import (
    PLANS_FILE,
    POOL,
    SKILLS_FILE,
    OATutorCourse,
    OATutorFiles,
    OATutorLesson,
    OATutorProblem,
)
from lms_desktop.import_export.courses.oatutor.problems import LessonSettings, ListedProblem, convert_problem
from lms_desktop.import_export.courses.parsing import clean_title
from lms_desktop.import_export.courses.quizzes import plan_quizzes
from lms_desktop.import_export.questions.conversion import ConvertedItem
from lms_desktop.import_export.questions.reader import QuizGroup
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.text.words import natural_key

TITLE: Final = "OATutor"
_PROBLEM_FILE: Final = re.compile(rf"{POOL}/(?P<problem>[^/]+)/(?:steps/(?P<step>[^/]+)/)?")


class _LessonKey(NamedTuple):
    """Identifies a lesson. The ID alone is not enough, because copied courses share lesson IDs."""

    course: str
    lesson: str


class OATutorCollection:
    """Offers OATutor's lessons for selection, and makes a practice quiz of each chosen one."""

    def __init__(self, files: OATutorFiles) -> None:
        """List the lessons that have problems.

        Raises:
            CourseFileError: The file of lessons or of skills is unusable, or no lesson has problems.
        """
        self._files = files
        try:
            courses = files.read_json(PLANS_FILE, tuple[OATutorCourse, ...])
            self._skills = files.read_json(SKILLS_FILE, dict[str, tuple[str, ...]])
        except CourseFileError as error:
            error.hint = _("Download OATutor's content again.")
            raise
        self._plans = {
            _LessonKey(course.course_name, lesson.id): lesson
            for course in courses
            for lesson in course.lessons
        }
        self._problems: dict[_LessonKey, list[ListedProblem]] = defaultdict(list)
        self._unlisted: list[ConvertedItem] = []
        self._list_problems()
        self._keys = [key for key in self._plans if key in self._problems]
        self._require_lessons()
        lessons = tuple(
            ImportChoice(clean_title(key.course), _lesson_title(self._plans[key]), len(self._problems[key]))
            for key in self._keys
        )
        self.choices = ImportChoices(ChoiceKind.LESSONS, lessons)
        self._entries: list[SourceItem] = []
        self._questions: list[ConvertedItem] = []

    def _list_problems(self) -> None:
        steps: dict[str, set[str]] = defaultdict(set)
        for match in filter(None, map(_PROBLEM_FILE.match, self._files.names)):
            steps[match["problem"]].update([match["step"]] if match["step"] else [])
        for name in sorted(steps, key=natural_key):
            try:
                content = self._files.read_json(f"{POOL}/{name}/{name}.json", OATutorProblem)
            except CourseFileError as error:
                self._add_unlisted(name, str(error))
                continue
            key = _LessonKey(content.course_name, content.lesson_id)
            if key in self._plans:
                self._problems[key].append(ListedProblem(name, content, sorted(steps[name], key=natural_key)))
            else:
                self._add_unlisted(name, _("It names no lesson of the collection."))

    def _add_unlisted(self, name: str, reason: str) -> None:
        """Record a problem whose lesson is unknown, to be reported whichever lessons are chosen."""
        self._unlisted.append(ConvertedItem(clean_title(name), None, (reason,)))

    def _require_lessons(self) -> None:
        if not self._keys:
            reasons = [reason for problem in self._unlisted[:1] for reason in problem.notes]
            raise CourseFileError(
                " ".join([_("There is nothing to import."), *reasons]),
                hint=_("Download OATutor's content again."),
            )
        require_item_limit(len(self._keys))

    def add(self, index: int) -> None:
        """Convert the problems of a lesson."""
        key = self._keys[index]
        choice = self.choices.options[index]
        category = "/".join(part.replace("/", "-") for part in (TITLE, choice.group, choice.title))
        settings = LessonSettings(category, not self._plans[key].keeps_option_order, self._skills)
        first = len(self._questions)
        for number, problem in enumerate(self._problems[key], 1):
            self._questions += convert_problem(self._files, problem, settings, number)
        usable = [index for index in range(first, len(self._questions)) if self._questions[index].item]
        entry = SourceItem("/".join(key), Kind.QUIZ, choice.title, groups=[QuizGroup(tuple(usable))])
        entry.quiz = QuizDraft(choice.title, plan=QuizPlan(settings=QuizSettings(practice=True)))
        entry.keep_as_draft(_("Draft: check this quiz, then publish it."))
        if held_back := len(self._questions) - first - len(usable):
            note = _("Problems held back: {count} of {total}.")
            entry.notes.append(note.format(count=held_back, total=choice.size))
        items = (question.item for question in self._questions[first:])
        if unchecked := sum(item is not None and isinstance(item.body, Essay) for item in items):
            note = _("Questions that students mark themselves, as their answers were not checked: {count}.")
            entry.notes.append(note.format(count=unchecked))
        self._entries.append(entry)

    def build(self) -> ReadCourse:
        """Return the questions, and a draft of a practice quiz for each lesson that was added."""
        questions = plan_quizzes(self._entries, [*self._questions, *self._unlisted])
        items = tuple(
            CourseItem(
                derive_plan_id(TITLE, TITLE, entry.key),
                Kind.QUIZ,
                entry.title,
                draft_reason=entry.draft_reason,
                is_skipped=entry.is_skipped,
                notes=tuple(entry.notes),
                quiz=entry.quiz,
            )
            for entry in self._entries
        )
        return ReadCourse(CourseModel(TITLE, items, questions, {}, GradingScheme()))


def _lesson_title(lesson: OATutorLesson) -> str:
    """Return a lesson's whole title, which OATutor splits after the second word into `name` and `topics`."""
    return clean_title(f"{lesson.name} {lesson.topics}")
