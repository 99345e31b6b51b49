"""The records of students' workspaces and of the help queue."""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordBlob, RecordContent, RecordPolicy, Writers
from lms_desktop.school.schema import Timestamp
from lms_desktop.wire import Count, Hash

MAX_RESTORED_KEYS: Final = 512

Dot = tuple[Count, Count]
"""Identifies one save of a workspace: (replica, counter)."""


class WorkspaceCheckpoint(RecordContent):
    """A version of a workspace. `blob` is its file list, and the command links the blobs of the files."""

    TYPE = "workspace-checkpoint"
    POLICY = RecordPolicy(
        label=N_("Workspace"),
        changes=Changes.NOTHING,
        per_student=True,
        writers=Writers.STUDENT,
        readers=Readers.STUDENT,
        versions=20,
        max_slots=1,
        audited=False,
    )

    dot: Dot
    time: Timestamp
    file_count: Count
    size: Count
    blob: RecordBlob


class RestoredKeys(RecordContent):
    """The keys of the autosaves that a student made in a course before a passphrase reset.

    Staff save them for the student, as (key commitment, key) pairs, so that the student can read that work
    again.
    """

    TYPE = "restored-keys"
    REMOTE = True
    REMOTE_HISTORY = True
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Access to saved work"),
        changes=Changes.SUBMISSIONS,
        per_student=True,
        readers=Readers.STUDENT,
        max_slots=1,
        allows_archived=True,
    )

    keys: Annotated[tuple[tuple[Hash, Hash], ...], Meta(max_length=MAX_RESTORED_KEYS)]


class LoweredHand(RecordContent):
    """Staff have dealt with the student's request for help that has this ID."""

    TYPE = "lowered-hand"
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Lowered hand"),
        changes=Changes.NOTHING,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.STUDENT,
        versions=1,
        max_slots=1,
        audited=False,
    )

    request: Count
