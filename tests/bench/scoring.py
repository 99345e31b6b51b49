"""CPU time of app and node to read, score and store 300 exams of 40 questions, on one node.

It avoids the test helpers that import `school`, whose modules have other names in older builds.
"""

import asyncio
import random
import tempfile
import time
from collections.abc import Mapping
from itertools import cycle, islice
from pathlib import Path

import psutil

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizKey, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.client.courses import course
from lms_desktop.client.grading.grades import load_grading_roster
from lms_desktop.client.grading.quiz_scoring import QuizScorer
from lms_desktop.client.people import people
from lms_desktop.client.quizzes import publishing
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.proctoring import start_sitting
from lms_desktop.client.session import Role, Session
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from tests.support.fast_kdf import derive_quickly, use_kdf

QUESTIONS = 40
CITIES = (WeightedAnswer("Lisbon", FULL_CREDIT), *map(WeightedAnswer, ("Porto", "Braga", "Faro")))
BODIES: tuple[AnyBody, ...] = (
    SingleChoice(CITIES),
    ShortAnswer(CITIES[:1]),
    Numeric((NumericAnswer("1.5"),)),
    TrueFalse(True),
)


def measure(quick: bool) -> Mapping[str, float]:
    """Return the cost of one pass of a new scorer, after checking every stored grade."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        school = DemoSchool(Path(folder), ("A",))
        try:
            return asyncio.run(_measure(school, 60 if quick else 300))
        finally:
            school.close()


async def _measure(school: DemoSchool, count: int) -> dict[str, float]:
    admin, (node,) = await school.create_cluster(), school.nodes
    pupils = [people.NewPerson(f"student.{n}", f"Student {n}", Role.STUDENT) for n in range(count)]
    staff, *students = [
        await school.first_sign_in(node, await people.add_person(admin, person=person))
        for person in (INSTRUCTOR, *pupils)
    ]
    assignment, key = await _publish_exam(staff, tuple(student.person.number for student in students))
    expected = {student.person.number: await _take(student, assignment, key) for student in students}
    processes = psutil.Process(), psutil.Process(node.pid)
    before, started_at = [sum(process.cpu_times()[:2]) for process in processes], time.perf_counter()
    assert await QuizScorer(staff, assignment).score()
    elapsed_s = time.perf_counter() - started_at
    app_s, node_s = (
        sum(process.cpu_times()[:2]) - start for process, start in zip(processes, before, strict=True)
    )
    rows = (await load_grading_roster(staff, assignment=assignment)).rows
    assert {row.student: row.saved_grade.points for row in rows if row.saved_grade} == expected
    return {
        "exams": count,
        "cpu_s": app_s + node_s,
        "app_cpu_s": app_s,
        "node_cpu_s": node_s,
        "elapsed_s": elapsed_s,
    }


async def _publish_exam(staff: Session, students: tuple[int, ...]) -> tuple[int, QuizKey]:
    created = (await course.create_course(staff, vars(course)["Course"]("Geography", "G-1", ""))).record_id
    await course.enrol(staff, course=created, students=students)
    bank = {
        number: QuizItem(f"Question {number}", body, feedback="See the second chapter of the textbook.")
        for number, body in enumerate(islice(cycle(BODIES), QUESTIONS))
    }
    settings = QuizSettings(minutes=60, exam_mode=True)
    key = build_quiz(QuizPlan(tuple(map(FixedQuestion, bank)), settings), bank, b"secret")
    content = vars(publishing)["Assignment"](
        "Exam", "", None, await staff.now_ms() + 86_400_000, staff.zone, 0
    )
    assignment = await publishing.publish_quiz(staff, created, content, key)
    await start_sitting(staff, await publishing.load_quiz(staff, assignment), students)
    return assignment, key


async def _take(student: Session, assignment: int, key: QuizKey) -> int:
    """Submit an attempt with some wrong answers, and return the points that it deserves."""
    attempt, rng = await start_attempt(student, assignment), random.Random(student.person.number)
    correct = rng.sample(range(QUESTIONS), rng.randint(15, QUESTIONS))
    for index, item in enumerate(key.items):
        solution = item.body.solution()
        wrong = str(int(solution == ("0",)) if item.body.fields()[0].options else rng.randrange(1_000))
        attempt.answer(Response(index, solution if index in correct else (wrong,)))
    await student.wait_for_outcome(await attempt.submit(), "")
    return 100 * len(correct)
