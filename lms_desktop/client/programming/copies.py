"""The programs that the editor opens as a temporary copy, and where each comes from.

An origin holds no student's code. So a page's route can hold it, even while the app is locked.
"""

import asyncio
import posixpath
import re
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import ClassVar

from lms_desktop.assessment.code_tests import CaseKind, CodeTestSuite, is_program
from lms_desktop.client.courses.course import get_assignment, get_material
from lms_desktop.client.courses.starter_files import load_starter_files
from lms_desktop.client.errors import InvalidInputError, as_input_error
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.grading.rubrics.rubrics import are_names_hidden, list_name_words, redact_file_name
from lms_desktop.client.programming.projects import TemporaryCopy
from lms_desktop.client.programming.running import check_program, choose_first_file, read_stored_program
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.client.submissions.team_work import load_team_version
from lms_desktop.client.submissions.tested_files import read_tested_files
from lms_desktop.client.workspaces import storage
from lms_desktop.client.workspaces.collecting import preview_collection, read_collectable
from lms_desktop.client.workspaces.state import starter_state
from lms_desktop.documents.preview.content import CodeBlock, Embed, Markup
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.i18n import _
from lms_desktop.sandbox.folders import check_program_size
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.courses.materials import MaterialRow
from lms_desktop.school.submissions.submissions import SubmissionRow

_PYTHON_NAMES = ("python", "python3", "py", "py3")
_IMPORT_LINE = re.compile(r"(?m)^[ \t]*(?:import|from)\s.*")
_QUOTED_PART = re.compile(r"""(?<=["'/])[^"'/\n]+(?=["'/])""")


@dataclass(frozen=True, slots=True)
class ProgramCopy:
    """A loaded copy, and what the editor shows beside it.

    Attributes:
        suite: The tests that the user may run while nothing is projected.
        source: The assignment or course page that the program belongs to.
        description: Whose work it is, if it is a student's. It is never projected.
    """

    project: TemporaryCopy
    first_file: str
    course: int
    suite: CodeTestSuite = field(default_factory=CodeTestSuite)
    source: AssignmentRow | MaterialRow | None = None
    description: str = ""


class ProgramOrigin(ABC):
    """Says what to copy.

    Attributes:
        is_scratch: The user's typing is the point, so opening it again continues the same copy. A student's
            work is always copied afresh, or a teacher's corrections would pass for the student's own.
    """

    is_scratch: ClassVar[bool] = False

    @abstractmethod
    async def load(self, session: Session) -> ProgramCopy:
        """Read the files. Raises `ClientError`."""


@dataclass(frozen=True)
class BlankProgram(ProgramOrigin):
    """An empty file, in which to type a program in front of the class."""

    is_scratch = True
    course: int

    async def load(self, session: Session) -> ProgramCopy:
        return ProgramCopy(TemporaryCopy({"main.py": b""}), "main.py", self.course)


@dataclass(frozen=True)
class PageExamples(ProgramOrigin):
    """The Python blocks of a course page, each as a file. An edit of the page changes `revision`."""

    is_scratch = True
    material: int
    revision: int

    async def load(self, session: Session) -> ProgramCopy:
        row = await get_material(session, self.material)
        parts = render_content(row.content.text).parts
        examples = name_examples(embed for part in parts if isinstance(part, Markup) for embed in part.embeds)
        files = {name: f"{block.text}\n".encode() for block, name in examples.items()}
        return ProgramCopy(TemporaryCopy(files), next(iter(files), "main.py"), row.course, source=row)


@dataclass(frozen=True)
class StarterProgram(ProgramOrigin):
    """An assignment as a student gets it: the starter files and the visible tests."""

    assignment: int

    async def load(self, session: Session) -> ProgramCopy:
        row = await get_assignment(session, self.assignment)
        starter = await load_starter_files(session, row.content)
        stored = starter_state(row.content, starter.files.values(), row.timestamp).files
        with as_input_error():
            check_program_size(sum(file.entry.size for file in stored))
        files = {file.entry.name: await storage.read_file(session, file) for file in stored}
        copy = await _copy_work(session, row, files)
        return replace(copy, suite=copy.suite.for_students())


@dataclass(frozen=True)
class ModelSolution(ProgramOrigin):
    """The solution of tests that are being edited."""

    course: int
    suite: CodeTestSuite

    async def load(self, session: Session) -> ProgramCopy:
        files = self.suite.files(CaseKind.SOLUTION)
        first_file = choose_first_file(files, self.suite, ())
        return ProgramCopy(TemporaryCopy(files), first_file, self.course, self.suite)


@dataclass(frozen=True)
class OwnSubmission(ProgramOrigin):
    """A version that the signed-in student has submitted."""

    version: SubmissionRow

    async def load(self, session: Session) -> ProgramCopy:
        submission = await open_own_submission(session, version=self.version)
        files = await read_stored_program(submission)
        row = await get_assignment(session, self.version.assignment)
        copy = await _copy_work(session, row, files, submission.run_marks)
        return replace(
            copy, description=_("A copy of your version {number}").format(number=self.version.number)
        )


@dataclass(frozen=True)
class TeamSubmission(ProgramOrigin):
    """A version of the signed-in student's team."""

    assignment: int
    submission: int

    async def load(self, session: Session) -> ProgramCopy:
        row = await get_assignment(session, self.assignment)
        version = await load_team_version(
            session, course=row.course, assignment=self.assignment, submission=self.submission
        )
        files = await read_stored_program(await version.open(session))
        copy = await _copy_work(session, row, files, version.content.run_marks)
        return replace(copy, description=version.title)


@dataclass(frozen=True)
class StudentSubmission(ProgramOrigin):
    """A version that the signed-in staff member is grading, anonymously if they have chosen to."""

    version: SubmissionRow

    async def load(self, session: Session) -> ProgramCopy:
        version = self.version
        row = await get_assignment(session, version.assignment)
        submission = await open_submission(session, version=version)
        files = await read_stored_program(submission)
        if await are_names_hidden(session, version.assignment):
            people = await session.query(list_members, row.course, None, former=True)
            description = _("A copy of version {number}").format(number=version.number)
        else:
            people = await session.query(list_members, row.course, (version.student,), former=True)
            name = next((person.name for person in people if person.person == version.student), "")
            description = _("{name}: a copy of version {number}").format(name=name, number=version.number)
        words = list_name_words(person for person in people if not person.staff)
        copy = await _copy_work(session, row, files, submission.run_marks, words)
        return replace(copy, description=description)


@dataclass(frozen=True)
class UnsubmittedWork(ProgramOrigin):
    """What a student has saved so far, for staff."""

    assignment: int
    student: int

    async def load(self, session: Session) -> ProgramCopy:
        work = await load_grading_list(session, assignment=self.assignment, students=[self.student])
        if not work.rows:
            raise InvalidInputError(_("No saved work"))
        (saved,) = await preview_collection(session, work, work.rows)
        check_program({file.entry.name: file.entry.size for file in saved.files})
        files = {file.entry.name: await read_collectable(session, saved, file) for file in saved.files}
        copy = await _copy_work(session, work.row, files, saved.run_marks, list_name_words(work.rows))
        description = _("{name}: a copy of the saved work").format(name=saved.row.name)
        return replace(copy, description="  ·  ".join(filter(None, (description, saved.note))))


async def _copy_work(
    session: Session,
    row: AssignmentRow,
    files: Mapping[str, bytes],
    run_marks: Collection[bytes] = (),
    name_words: frozenset[str] = frozenset(),
) -> ProgramCopy:
    """Copy work for an assignment, so that its tests start with the same files as in autograding."""
    suite = await load_suite(session, course=row.course, assignment=row.assignment)
    tested = await read_tested_files(session, row.assignment, files, run_marks)
    paths = await asyncio.to_thread(choose_nameless_paths, {**tested, **files}, suite, name_words)
    required = row.content.required_files
    project = TemporaryCopy(
        {paths[path]: data for path, data in files.items()},
        {paths[path]: data for path, data in tested.items()},
        required,
    )
    return ProgramCopy(project, choose_first_file(project.names, suite, required), row.course, suite, row)


def name_examples(embeds: Iterable[Embed]) -> dict[CodeBlock, str]:
    """Return a file name for each of a page's Python blocks. A transcript of the shell is not a program."""
    blocks = dict.fromkeys(
        embed
        for embed in embeds
        if isinstance(embed, CodeBlock)
        and embed.language.lower() in _PYTHON_NAMES
        and not embed.text.lstrip().startswith(">>>")
    )
    return {block: f"example{number}.py" for number, block in enumerate(blocks, 1)}


def choose_nameless_paths(
    files: Mapping[str, bytes], suite: CodeTestSuite, name_words: frozenset[str]
) -> dict[str, str]:
    """Return a new path for each file, without the words of students' names.

    File names appear in the toolbar and in tracebacks, so they would defeat anonymous grading and the
    projector. A name that the code or the tests refer to stays, because the program needs it.
    """
    paths = {path: path for path in files}
    if all(redact_file_name(name_words, path) == path for path in files):
        return paths
    sources = [data.decode(errors="replace") for path, data in files.items() if is_program(path)]
    needed = _find_references(
        [*sources, *(case.source for case in suite.cases if case.kind is CaseKind.UNIT)]
    )
    for script in (suite.script, *(case.script for case in suite.cases)):
        needed.update(script.split("/"))

    def rename(part: str) -> str:
        is_needed = part in needed or posixpath.splitext(part)[0] in needed
        return part if is_needed else redact_file_name(name_words, part)

    renamed = ["/".join(map(rename, path.split("/"))) for path in files]
    return dict(zip(files, portable_paths(renamed), strict=True))


def _find_references(sources: Sequence[str]) -> set[str]:
    """Return the words of import statements, and the parts of quoted paths."""
    references = set()
    for source in sources:
        references.update(_QUOTED_PART.findall(source))
        for line in _IMPORT_LINE.findall(source):
            references.update(re.findall(r"\w+", line))
    return references
