"""A classroom in which a teacher annotates, grades and releases scanned scripts."""

from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.release.grade_release import ReleasePreview, preview_release
from tests.e2e.paper.room import PaperRoom
from tests.support.paper import script_grading


class GradingRoom(PaperRoom):
    """Its methods act as `teacher`, and concern Mia unless they take a student."""

    async def row(self) -> GradingRow:
        return await script_grading.grading_row(self.teacher, self.assignment, self.mia)

    async def grade(self, points: int = 1500, student: int = 0) -> None:
        await script_grading.grade(self.teacher, self.assignment, student or self.mia, points)

    async def annotate(self, page: int, text: str) -> None:
        await script_grading.annotate(self.teacher, self.assignment, self.mia, page, text)

    async def preview(self) -> ReleasePreview:
        return await preview_release(self.teacher, assignment=self.assignment)

    async def release(self) -> None:
        await script_grading.release_all(self.teacher, self.assignment)

    async def visible(self, index: int = 0) -> tuple[list[int] | None, list[str]]:
        """Return the pages and comments that a student can decrypt."""
        await settle_outbox(self.teacher)
        student = self.classroom.students[index]
        comments = await script_grading.readable_comments(student, self.course, self.assignment)
        return await self.seen_by(student), comments
