"""The skills of a student, the reviews that are due, and a class's results by skill."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.mastery import AnswerTally, SkillMastery, derive_mastery
from lms_desktop.client.tutor.practice_quizzes import PracticeLoader, list_skills
from lms_desktop.client.tutor.practice_results import keeps_results, load_histories
from lms_desktop.i18n import N_, _, format_short_date
from lms_desktop.school.courses.courses import MemberRow, list_members

VISIBILITY_NOTE: Final = N_(
    "Your instructors and teaching assistants can see which practice quiz questions you got right "
    "the first time. Other students cannot."
)


@dataclass(frozen=True, slots=True)
class OwnSkills:
    """A student's skills in one course, the earliest review first.

    Attributes:
        skills: Only those that still have a question in an open practice quiz.
        problems: Why the list or its dates may be incomplete.
    """

    skills: tuple[SkillMastery, ...]
    problems: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class DueReview:
    """The names of the skills that are due in one course, the most overdue first. See `OwnSkills`."""

    course: int
    course_title: str
    skills: tuple[str, ...]
    problems: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ClassSkill:
    """The students who have practised a skill, in the school's name order."""

    skill: str
    students: tuple[tuple[MemberRow, SkillMastery], ...]

    @property
    def checked(self) -> AnswerTally:
        """The class's combined tally of answers that were marked with an answer key."""
        return sum((state.checked for _student, state in self.students), AnswerTally())

    @property
    def self_marked(self) -> AnswerTally:
        """The class's combined tally of answers that the students marked themselves."""
        return sum((state.self_marked for _student, state in self.students), AnswerTally())

    @property
    def struggling_count(self) -> int:
        """The number of students who did not pass their latest review of this skill."""
        return sum(not state.is_recalled for _student, state in self.students)


@dataclass(frozen=True, slots=True)
class ClassSkills:
    """A class's practice results by skill.

    Attributes:
        skills: Sorted by the number of struggling students, highest first.
        unreadable: The students who have results that could not be decrypted.
    """

    skills: tuple[ClassSkill, ...]
    unreadable: tuple[MemberRow, ...]


def describe_skill(state: SkillMastery) -> tuple[str, str]:
    """Return a student's result in a skill, and when she should review it."""
    tally = state.checked + state.self_marked
    result = _("Right the first time: {count} of {total}").format(count=tally.correct, total=tally.total)
    if state.is_due:
        return result, _("Due for review")
    return result, _("Next review: {day}").format(day=format_short_date(state.next_review, year=False))


async def load_own_skills(session: Session, course: int, *, due_only: bool = False) -> OwnSkills:
    """Return the student's skills. The course's practice quizzes are opened only if there are any."""
    return await derive_own_skills(PracticeLoader(session, course), due_only=due_only)


async def derive_own_skills(loader: PracticeLoader, *, due_only: bool = False) -> OwnSkills:
    """Like `load_own_skills`, from what `loader` supplies."""
    session = loader.session
    history = await loader.load_history()
    states = []
    if history.results:
        now = await session.now_ms()
        derived = await asyncio.to_thread(derive_mastery, history.results, session.zone, now)
        states = [state for state in derived if state.is_due or not due_only]
    problems = []
    if history.unreadable:
        problems.append(
            _(
                "Some of your earlier practice results cannot be read, so reviews may be missing. "
                "If this lasts, tell your instructor."
            )
        )
    if states:
        keys = await loader.load_keys(await loader.list_quizzes())
        available = {skill for quiz, key in keys for skill in list_skills(quiz, key)}
        states = [state for state in states if state.skill in available]
        problems += loader.problems
    return OwnSkills(tuple(states), tuple(problems))


async def load_due_reviews(session: Session) -> tuple[DueReview, ...]:
    """Return the student's current courses in which a skill is due, or whose reviews have a problem."""
    if not keeps_results(session):
        return ()
    reviews = []
    for course in await list_courses(session):
        own = await load_own_skills(session, course.course, due_only=True)
        if own.skills or own.problems:
            names = tuple(state.skill for state in own.skills)
            reviews.append(DueReview(course.course, course.content.title, names, own.problems))
    return tuple(reviews)


async def load_class_skills(session: Session, course: int) -> ClassSkills:
    """Return the results of the enrolled students whom a staff member teaches."""
    histories = await load_histories(session, course)
    students = [row for row in await session.query(list_members, course) if row.person in histories]
    now_ms = await session.now_ms()

    def group_by_skill() -> list[ClassSkill]:
        skills = defaultdict(list)
        for student in students:
            for state in derive_mastery(histories[student.person].results, session.zone, now_ms):
                skills[state.skill].append((student, state))
        return [ClassSkill(skill, tuple(states)) for skill, states in skills.items()]

    skills = await asyncio.to_thread(group_by_skill)
    return ClassSkills(
        tuple(sorted(skills, key=lambda skill: (-skill.struggling_count, skill.skill))),
        tuple(student for student in students if histories[student.person].unreadable),
    )
