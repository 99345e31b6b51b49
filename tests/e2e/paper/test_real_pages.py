"""A quiz that is really printed, written on and scanned, and whose scripts change afterwards."""

import random
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.assessment.paper.layout import BubbleGroup, PageCode
from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.coursework.printing import PrintChoices, load_print_source, prepare_run, store_run
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.quizzes import quiz_scoring
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer, SharedScoringState
from lms_desktop.client.grading.release.grade_release import preview_release
from lms_desktop.client.grading.release.regrading import regrade
from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.importing import import_scans
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.documents.paper.printing import PrintOptions
from lms_desktop.school.quizzes.quiz_records import QuizReview
from tests.e2e.lab import Classroom
from tests.e2e.paper.room import PaperRoom, page_ids
from tests.support.async_tests import async_test
from tests.support.paper import paper, script_grading
from tests.support.paper.paper_quizzes import publish_test


@dataclass
class PrintedQuiz(PaperRoom):
    """Copy ``n`` has the option with ID ``n - 1`` marked in each question, wherever it was printed."""

    folder: Path

    async def publish(self, *kinds: str) -> None:
        work = await publish_test(self.teacher, self.course, kinds=kinds)
        self.assignment = work.record

    async def sit(self, students: list[int], options: PrintOptions, spares: int = 0) -> None:
        """Print, and import the written pages in reverse order."""
        source = await load_print_source(self.teacher, self.assignment)
        run = await prepare_run(source, PrintChoices(students, spares, options))
        await store_run(self.teacher, run)

        def choose(code: PageCode, group: BubbleGroup) -> list[int]:
            return [group.options.index(code.copy - 1)]

        printed = run.printed
        pages = paper.write_copies(printed.copies, printed.layout, 1, choose=choose, habit=paper.Mark.FILLED)
        path = self.folder / f"{printed.layout.run}.pdf"
        path.write_bytes(
            paper.scanner_pdf([paper.scan(page.image, random.Random(1)) for page in pages[::-1]])
        )
        await import_scans(self.teacher, [path], course=self.course, assignment=self.assignment)

    async def score(self) -> dict[int, set[str]]:
        """Score as a newly started app, and return the option IDs that each student chose."""
        self.teacher.feature_state(SharedScoringState).checks.clear()
        scorer = QuizScorer(self.teacher, self.assignment)
        await scorer.finish()
        return {
            student: {value for scored in attempt.responses for value in scored.response.values}
            for student, attempt in (await scorer.load()).all_counted().items()
        }

    async def swap(self) -> None:
        pile = await self.pile()
        mias = page_ids(pile, self.mia)
        pile = await arranging.assign_pages(self.teacher, pile, page_ids(pile, self.yusuf), self.mia)
        pile = await arranging.assign_pages(self.teacher, pile, mias, self.yusuf)
        await arranging.confirm_scripts(self.teacher, pile)

    async def row(self, student: int) -> GradingRow:
        return await script_grading.grading_row(self.teacher, self.assignment, student)

    async def points(self) -> list[int | None]:
        drafts = [(await self.row(student)).saved_grade for student in (self.mia, self.yusuf)]
        return [draft.points if draft else None for draft in drafts]

    async def has_review(self, student: Session) -> bool:
        """Return whether a modified app could read any version of the results."""
        await settle_outbox(self.teacher)
        return bool(await load_records(student, QuizReview, course=self.course, history=True))


async def scored_quiz(classroom: Classroom, folder: Path) -> PrintedQuiz:
    quiz = PrintedQuiz(classroom, folder)
    await quiz.publish("true_false")  # With two options, exactly one student is right.
    await quiz.sit([quiz.mia, quiz.yusuf], PrintOptions())
    await arranging.confirm_scripts(quiz.teacher, await quiz.pile())
    assert sorted(map(sorted, (await quiz.score()).values())) == [["0"], ["1"]]
    return quiz


@async_test
async def test_a_swap_after_release_withdraws_results_until_they_are_scored_again(
    classroom: Classroom, tmp_path: Path
) -> None:
    quiz = await scored_quiz(classroom, tmp_path)
    mia = classroom.students[0]
    before = await quiz.points()
    assert before[0] != before[1]
    await script_grading.release_all(quiz.teacher, quiz.assignment)
    assert await quiz.has_review(mia)

    await quiz.swap()
    assert not await quiz.has_review(mia)
    row = await quiz.row(quiz.mia)
    assert row.is_script_changed_since_release
    await regrade(quiz.teacher, assignment=quiz.assignment, row=row, points=before[0], feedback="")
    assert not await quiz.has_review(mia)

    await quiz.score()
    assert await quiz.points() == before[::-1]
    released = (await quiz.row(quiz.yusuf)).released_grade
    assert released is not None
    assert released.points == before[1]
    await script_grading.release_all(quiz.teacher, quiz.assignment)
    assert await quiz.has_review(mia)
    assert not (await quiz.row(quiz.mia)).has_unreleased_changes


@async_test
async def test_a_swap_keeps_no_total_and_questions_the_feedback(classroom: Classroom, tmp_path: Path) -> None:
    quiz = await scored_quiz(classroom, tmp_path)
    before = await quiz.points()
    row = await quiz.row(quiz.mia)
    await save_grade_draft(
        quiz.teacher, assignment=quiz.assignment, row=row, points=before[0], feedback="See me about this"
    )
    await quiz.swap()
    with patch.object(quiz_scoring, "read_review", side_effect=NodeRequestError("offline", "Offline")):
        await quiz.score()
    assert await quiz.points() == before[::-1]
    preview = await preview_release(quiz.teacher, assignment=quiz.assignment)
    assert [line.needs_check for line in preview.lines] == [True, False]


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        PrintOptions(duplex=True),
        PrintOptions("Letter", answer_sheet=True),
        PrintOptions(answer_sheet=True, sheets_per_page=4),
    ],
)
@async_test
async def test_reprints_and_spares_are_scored_against_their_own_draws(
    classroom: Classroom, tmp_path: Path, options: PrintOptions
) -> None:
    quiz = PrintedQuiz(classroom, tmp_path)
    await quiz.publish("single_choice", "true_false")
    await quiz.sit([quiz.mia], options, spares=1)
    pile = await quiz.pile()
    (spare,) = pile.stacks
    pile = await arranging.assign_pages(quiz.teacher, pile, [page.id for page in spare], quiz.yusuf)
    await arranging.confirm_scripts(quiz.teacher, pile)
    assert await quiz.score() == {quiz.mia: {"0"}, quiz.yusuf: {"1"}}

    await quiz.sit([quiz.yusuf], options)
    pile = await quiz.pile()
    assert pile.students[quiz.yusuf].is_blocked
    pile = await arranging.discard_pages(quiz.teacher, pile, [page.id for page in spare])
    await arranging.confirm_scripts(quiz.teacher, pile)
    assert await quiz.score() == {quiz.mia: {"0"}, quiz.yusuf: {"0"}}
