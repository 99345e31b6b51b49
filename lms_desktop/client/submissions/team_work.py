"""Opens a classmate's submission for a confirmed partner. See `school.grading.team_work`."""

import asyncio
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import read_stored_file_list
from lms_desktop.i18n import _
from lms_desktop.school.grading.annotations import merge_batches
from lms_desktop.school.grading.team_work import TeamAnnotations, TeamWork
from lms_desktop.trust.item_encryption import FileKey


@dataclass(frozen=True, slots=True)
class TeamVersion:
    """A version of the team's work, with the annotations that were released to the signed-in student."""

    course: int
    assignment: int
    submission: int
    content: TeamWork
    annotations: tuple[Annotation, ...]

    @property
    def title(self) -> str:
        """Names the version on the screen."""
        return _("Your team's work, version {number}").format(number=self.content.number)

    async def open(self, session: Session) -> StoredFiles:
        """Return the files. Raises like `read_stored_file_list`."""
        content = self.content
        key = FileKey.from_export(content.file_key)
        files = content.files
        if content.file_list_size:
            files = await read_stored_file_list(
                session, content.manifest, key, content.size, content.file_list_size
            )
        # A classmate's modified app must not be able to put runnable programs on this student's disk.
        files = tuple(replace(file, executable=False) for file in files)
        return StoredFiles(session.link, content.manifest, key, files)


async def load_team_versions(session: Session, *, course: int, assignment: int) -> list[TeamVersion]:
    """Return the versions that the student can open, newest first. Those that await a rewrap are left out."""
    works, batches = await asyncio.gather(
        load_records(session, TeamWork, course=course, assignment=assignment, skip_locked=True),
        load_records(session, TeamAnnotations, course=course, assignment=assignment, skip_locked=True),
    )
    annotations = merge_batches({batch.row.slot: batch.content for batch in batches})
    return [
        TeamVersion(
            course,
            assignment,
            work.row.slot,
            work.content,
            tuple(mark for mark in annotations if mark.submission == work.row.slot),
        )
        for work in sorted(works, key=lambda work: -work.content.number)
    ]


async def load_team_version(
    session: Session, *, course: int, assignment: int, submission: int
) -> TeamVersion:
    """Return one version.

    Raises:
        InvalidInputError: The student has left the team, or the work was erased.
    """
    for version in await load_team_versions(session, course=course, assignment=assignment):
        if version.submission == submission:
            return version
    raise InvalidInputError(
        _("This work is no longer shared with you."), hint=_("If you are in this team, ask your instructor.")
    )
