"""Adds students' work and the failures of computers to a story."""

from collections.abc import Iterator
from random import Random

from tests.campaign.schedule import LONG_FAULTS, FaultKind, plan_faults
from tests.e2e.gradebook.model.years import actions
from tests.e2e.gradebook.model.years.actions import (
    ANSWER_KEY,
    COMPUTERS,
    QUESTION_POINTS,
    STORAGE_NODES,
    Action,
    Assignment,
    Course,
    Term,
)
from tests.e2e.gradebook.model.years.story import ASSIGNMENTS, StoryWriter

_QUIZ_POINTS = sum(QUESTION_POINTS)
_DEBATE_1 = Assignment("Debate 1", term_number=0, due_after=32, points=15, kind="discussion")
_DEBATE_2 = _DEBATE_1._replace(title="Debate 2", term_number=1)
_QUIZ_1 = Assignment("Quiz 1", term_number=0, due_after=95, points=_QUIZ_POINTS, kind="quiz")
_QUIZ_2 = _QUIZ_1._replace(title="Quiz 2", term_number=1)
CLASSWORK = {
    "Essay 1": (ASSIGNMENTS[0], _DEBATE_1),
    "Exam 1": (_QUIZ_1, _QUIZ_1._replace(title="Test 1", kind="paper")),
    "Essay 2": (ASSIGNMENTS[2], _DEBATE_2),
    "Exam 2": (_QUIZ_2, _QUIZ_2._replace(title="Test 2", kind="paper")),
}
"""The work that students do in the lesson in which each assignment is graded."""
FAULT_KINDS = (
    FaultKind.POWER_CUT,
    FaultKind.POWER_CUT_ISOLATED,
    FaultKind.BLACKOUT,
    FaultKind.STALLED_BLACKOUT,
    *sorted(LONG_FAULTS),
)
FAULTS_PER_YEAR = 4
FAULT_PACE = 0.5
RESUMABLE = (
    actions.Submit,
    actions.ScoreQuiz,
    actions.Grade,
    actions.PublishQuiz,
    actions.TakeAttendance,
    actions.IssueGrades,
    actions.SignCards,
    actions.CloseTerm,
    actions.StartYear,
    actions.HandOver,
    actions.SetRecordsKeeper,
    actions.Erase,
    actions.ArchiveYear,
    actions.AttachYear,
)
"""The actions that a user can simply start again after a fault."""


def write_lab_story(seed: int, years: int = 5) -> list[Action]:
    """Return the actions of a school that uses `COMPUTERS` for at least two years."""
    return _add_faults(_LabWriter(seed, years).write(years), seed, FAULTS_PER_YEAR * years)


class ClassworkWriter(StoryWriter):
    """Writes a story in which students also submit files, discuss, and take quizzes and paper tests."""

    assignments = (*ASSIGNMENTS, _DEBATE_1, _DEBATE_2)

    def _give_lessons(self, assignment: Assignment) -> Iterator[Action]:
        courses = [course for course in self.school.courses(self._term.year) if self.school.members(course)]
        for work in CLASSWORK[assignment.title]:
            for course in self._at_most_one(courses):
                yield from self._do_classwork(course, work)
        yield from super()._give_lessons(assignment)

    def _do_classwork(self, course: Course, work: Assignment) -> Iterator[Action]:
        first, *others = self.school.members(course)
        students = [first, *(student for student in others if not self._happens(0.2))]
        if work.has_questions:
            answers = {student: "".join(self._random.choices(ANSWER_KEY, k=2)) for student in students}
            yield actions.PublishQuiz(course, work)
            yield actions.Submit(course, work, answers)
            yield actions.ScoreQuiz(course, work)
        else:
            yield actions.Submit(
                course, work, {student: f"{student}, {self.school.today}" for student in students}
            )
        if work.kind == "discussion":
            yield actions.Grade(course, work, {first: self._random.randint(1, work.points)})


class _LabWriter(ClassworkWriter):
    """Adds yearly archives and backups, and makes each rare event happen once, after a term's lessons."""

    def __init__(self, seed: int, years: int) -> None:
        super().__init__(seed)
        terms = [Term(year, number) for year in range(years) for number in range(2)]
        self._events = [
            (self._random.choice(terms[1:]), self._lose_teacher),
            (self._random.choice(terms[1:]), self._replace_computer),
            (self._random.choice(terms[years:-1]), self._restore),
            (terms[-1], self._attach_year),
        ]

    def _teach(self, term: Term) -> Iterator[Action]:
        yield from super()._teach(term)
        if term.number == 0:
            yield from self._archive_finished_years()
        else:
            yield actions.BackUp()
        for event_term, event in self._events:
            if event_term == term:
                yield from event()

    def _archive_finished_years(self) -> Iterator[Action]:
        for year in sorted(self.school.finished - self.school.archived):
            archive = actions.ArchiveYear(year)
            if self.school.archived:
                yield archive
            else:
                yield actions.WhileOff(COMPUTERS[STORAGE_NODES - 1], archive)
                yield actions.Check((year,))

    def _attach_year(self) -> Iterator[Action]:
        yield from map(actions.AttachYear, sorted(self.school.archived)[:1])

    def _lose_teacher(self) -> Iterator[Action]:
        leaver = self.school.teachers[self._random.choice(self.school.courses(self._term.year))]
        successor = self._new_teacher()
        yield successor
        if leaver == self.school.keeper:
            yield actions.SetRecordsKeeper(successor.teacher)
        yield actions.HandOver(leaver, successor.teacher)
        yield actions.SignIn(successor.teacher)

    def _replace_computer(self) -> Iterator[Action]:
        seed = self._random.getrandbits(32)
        (fault,) = plan_faults(seed, 1, STORAGE_NODES, links=True, disks=True, only=[FaultKind.WIPE])
        yield actions.Inject(fault)

    def _restore(self) -> Iterator[Action]:
        yield actions.BackUp()
        yield actions.Restore()


def _add_faults(story: list[Action], seed: int, count: int) -> list[Action]:
    """Put faults during and after actions. Rare kinds of action get as many as common ones."""
    random = Random(seed)
    story = list(story)
    faults = plan_faults(
        seed, count, len(COMPUTERS), links=True, disks=True, pace=FAULT_PACE, only=FAULT_KINDS
    )
    for fault in faults:
        positions: dict[object, list[int]] = {}
        for position, action in enumerate(story):
            if isinstance(action, RESUMABLE):
                kind = action.assignment.kind if isinstance(action, actions.Submit) else type(action)
                positions.setdefault(kind, []).append(position)
        position = random.choice(random.choice(list(positions.values())))
        if fault.kind in LONG_FAULTS:
            story[position] = actions.During(fault, story[position], commands=0)
        elif fault.kind in actions.SUDDEN_FAULTS and random.random() < 0.4:
            story.insert(position + 1, actions.Inject(fault))
        else:
            story[position] = actions.During(fault, story[position], commands=random.randint(0, 2))
    return story
