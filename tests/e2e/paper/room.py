"""A classroom's test on paper."""

from dataclasses import dataclass

from lms_desktop.assessment.paper.readings import PageReading
from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.paper.arranging import confirm_scripts
from lms_desktop.client.paper.pile import Pile, ScriptProblemKind, load_pile
from lms_desktop.client.paper.scripts import load_script, load_scripts
from lms_desktop.client.session import Session
from lms_desktop.school.paper.print_runs import SPARE
from tests.e2e.lab import Classroom
from tests.support.grades.attachments import release_attachments
from tests.support.paper.piles import add_scans, print_copies, read_as


@dataclass
class PaperRoom:
    """Copy 1 is Mia's, copy 2 is Yusuf's and copy 3 is a spare. Each has two pages."""

    classroom: Classroom

    def __post_init__(self) -> None:
        self.teacher = self.classroom.instructor
        self.course = self.classroom.course
        self.assignment = self.classroom.assignment
        self.mia, self.yusuf = (student.person.number for student in self.classroom.students)

    async def print(self) -> None:
        students = (self.mia, self.yusuf, SPARE)
        await print_copies(self.teacher, course=self.course, assignment=self.assignment, students=students)

    async def scan(self, *readings: PageReading | None, file: str = "scan.pdf") -> tuple[Pile, list[int]]:
        return await add_scans(
            self.teacher, course=self.course, assignment=self.assignment, readings=readings, file=file
        )

    async def confirm_both(self) -> tuple[Pile, list[int]]:
        """Print, scan and confirm Mia's pages and then Yusuf's."""
        await self.print()
        pile, pages = await self.scan(read_as(1, 1), read_as(1, 2), read_as(2, 1), read_as(2, 2))
        return await confirm_scripts(self.teacher, pile), pages

    async def pile(self, session: Session | None = None) -> Pile:
        return await load_pile(session or self.teacher, course=self.course, assignment=self.assignment)

    async def scripts(self, session: Session | None = None) -> dict[int, list[int]]:
        """Return the page IDs of the scripts that someone can read, by student."""
        scripts = await load_scripts(session or self.teacher, course=self.course, assignment=self.assignment)
        return {student: [page.id for page in script.content.pages] for student, script in scripts.items()}

    async def seen_by(self, student: Session) -> list[int] | None:
        """Return the page IDs of the script that a student sees."""
        script = await load_script(
            student, course=self.course, assignment=self.assignment, student=student.person.number
        )
        return None if script is None else [page.id for page in script.content.pages]

    async def release(self) -> None:
        students = (self.mia, self.yusuf)
        await release_attachments(
            self.teacher, course=self.course, assignment=self.assignment, students=students
        )
        await settle_outbox(self.teacher)

    async def add_colleague(self) -> Session:
        admin = self.classroom.admin
        await set_staff(
            self.teacher, course=self.course, people=[self.teacher.person.number, admin.person.number]
        )
        return admin


def problems(pile: Pile, student: int) -> list[ScriptProblemKind]:
    return [problem.kind for problem in pile.students[student].problems]


def page_ids(pile: Pile, student: int) -> list[int]:
    return [page.id for page in pile.students[student].pages]
