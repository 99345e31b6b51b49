"""Background rewrapping of item keys, done in batches by the staff's apps after every change.

**Re-invited students.** Their earlier submissions and grades are encrypted to lost keys. Course staff can
still decrypt them, and wrap the same item keys for the student's new key. Unreleased grades are never
rewrapped: the query omits them and the rules reject them. This is automatic only if an administrator or the
course's own staff issued the invitation. Any instructor can enrol and re-invite any student, and so could
impersonate them; in that case the course's staff must approve first. The keys of their workspaces and typed
answers, which are not in the log, are handed over on the same conditions.

**First sign-ins.** What staff released before a student had any keys is wrapped for their first key in the
same way, and on the same conditions.

**Doubtful keys.** A key that a colleague added before being reset, deactivated or changing their passphrase
may be a thief's, and may not open. It is wrapped again.

**Past courses.** A student's work in them is rewrapped only once they have opened it (`request_rewraps`).
Report cards are always rewrapped.

**Teaching assistants.** A student's items are not encrypted to their group if the student joined it later, or
if the author's machine had not seen the change yet.

Extensions and exemptions are rewritten in all cases, because only staff know whom they concern. For the same
reason, the staff's apps purge them after an administrator erases a person's content.

**Course keys.** Each run starts by rotating exposed course keys (`client.courses.key_rotation`).

**Discussions.** Each run also distributes topic keys (`client.discussions.sharing`).

**Daily budget.** Rewrapping is charged to the same write quota as the teacher's grading. It therefore pauses
at `DAILY_BUDGET_BYTES`, and a later run continues it. Current courses come first.

Concurrent runs by several staff members are harmless. A rejected command does not stop the rest.
"""

import logging
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import groupby

from lms_desktop.client.autosaves.synced_autosaves import (
    TYPED_ANSWER_TOPIC,
    WORKSPACE_TOPIC,
    find_keys_to_restore,
    list_quarantined_saves,
)
from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.drafts import publish_overdue
from lms_desktop.client.courses.extensions import reissue_override
from lms_desktop.client.courses.key_rotation import is_key_safe, rotate_exposed_keys
from lms_desktop.client.courses.overrides import DecryptedOverride, Overrides, load_overrides
from lms_desktop.client.discussions.sharing import share_course_topics
from lms_desktop.client.errors import CannotDecryptError, ClientError, CommandRejectedError, SignedOutError
from lms_desktop.client.keys.encryption import Recipient
from lms_desktop.client.records import decrypt_records, group_recipients, prepare_save, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge, list_erasures, list_last_erasures
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.courses import CourseRow, get_staff_key, list_courses
from lms_desktop.school.courses.overrides import SubjectProof, list_erasable_overrides
from lms_desktop.school.courses.student_keys import StudentKeyConfirm
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.grading import rewrap as school_rewrap
from lms_desktop.school.grading.rewrap import (
    GroupRewrap,
    ItemWrappedKey,
    PendingRewrapRow,
    StaleItemRow,
    StaleStudentRow,
    StudentRewrap,
    get_rewrap_usage,
    list_doubtful_items,
    list_due_past_rewraps,
    list_grouped_students,
    list_items_outside_group,
    list_records_missing_group,
    list_stale_items,
    list_stale_students,
)
from lms_desktop.school.records import (
    RECORD_TYPES,
    RecordAddress,
    RecordContent,
    RecordShare,
    SharedKey,
    list_stranded_records,
    record_label,
)
from lms_desktop.school.schema import Command
from lms_desktop.school.tentative import is_tentative
from lms_desktop.school.workspaces.workspaces import RestoredKeys
from lms_desktop.school.years import ALL_COURSES, CURRENT_COURSES, CourseScope
from lms_desktop.trust.item_encryption import subject_secret

AUTOSAVE_RECHECK_S = 600
"""How often to look again for a re-invited student's autosaves, whose computers may have been off."""
RECENT_RESET_MS = 30 * DAY
"""For how long after a student's keys were reset `run_if_saves_arrived` watches for their autosaves.

Autosaves that arrive later are found by the check every `AUTOSAVE_RECHECK_S`.
"""
DAILY_BUDGET_BYTES = 8 << 20
"""How much one person's rewrapping may add to the log in any 24 hours: half of their write quota.

Archived courses stop at half of this budget, which leaves room for the current work of a later reset.
"""
COMMAND_BYTES = 160
"""An upper bound on the size of a signed rewrap command without its keys."""
KEY_BYTES = 100
"""An upper bound on the size of each key in a rewrap command."""
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class RewrapApproval:
    """A rewrap that needs approval, because the student was re-invited from outside the course's staff."""

    course: CourseRow
    student: StaleStudentRow


@dataclass(frozen=True, slots=True)
class _TaughtCourse:
    """A course to examine. In a past one, `only` has the IDs of the people whose keys are due."""

    row: CourseRow
    overrides: Overrides
    only: Collection[int] | None = None


async def list_pending_rewraps(session: Session, scope: CourseScope = ALL_COURSES) -> list[PendingRewrapRow]:
    """Return, per course, how many items the student cannot read until staff rewrap their keys."""
    return await session.query(school_rewrap.list_pending_rewraps, session.person.number, scope=scope)


class Rewrapper:
    """Rewraps stale keys in the courses that the signed-in user teaches. Call `run` after every change.

    Nothing is sent twice, because the first command may still be uncommitted.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._rewrapped: set[tuple[int, int, Recipient]] = set()  # (item, its `added_at`, recipient)
        self._rewritten: dict[int, bool] = {}  # Override ID -> whether its rewrite was accepted.
        self._erased: set[int] = set()  # Override IDs.
        self._disclosed: set[int] = set()  # Record IDs.
        self._autosave_checks: dict[tuple[int, int, int], float] = {}  # (course, student, key) -> when due.
        self._quarantined: dict[int, set[int]] = {}  # Recently reset student -> hashes of their saves.
        self._running = False
        self._needs_rerun = False

    async def pending_approvals(self) -> tuple[RewrapApproval, ...]:
        """Return the rewraps that await the user's approval, ordered by course."""
        approvals = [
            RewrapApproval(course.row, row)
            for course in await self._list_taught()
            for row, _overrides in await self._find_stale_students(course)
            if not row.is_confirmed
        ]
        return tuple(approvals)

    async def approve(self, approval: RewrapApproval) -> None:
        """Confirm that the new key belongs to the student, and rewrap their items for it."""
        confirmation = StudentKeyConfirm(
            approval.course.course, approval.student.student, approval.student.encryption
        )
        label = _("Restore access to previous work ({name})").format(name=approval.student.name)
        with suppress(CommandRejectedError):  # If the key has changed again, the user is asked again.
            await self._session.send(confirmation, label=label)
        await self.run()

    @reads_committed
    async def run(self) -> None:
        """Rewrap all stale keys. Failures are retried on the next call, or by a colleague's app.

        A concurrent call schedules one more pass and returns.
        """
        self._needs_rerun = True
        if self._running:
            return
        self._running = True
        try:
            await self._session.wait_for_keys()
            while self._needs_rerun:
                self._needs_rerun = False
                await rotate_exposed_keys(self._session)
                await self._purge_overrides()
                for course in await self._list_taught():
                    # This user was re-invited and is waiting for the course key.
                    with suppress(CannotDecryptError):
                        await self._run_course(course)
        except SignedOutError:
            return
        except ClientError as error:
            log.info("deferred rewrapping: %s", type(error).__name__)
        finally:
            self._running = False

    @reads_committed
    async def run_for_student(self, student_id: int, key: int) -> None:
        """Rewrap one student's work for generation `key` of their keys, without the other duties of `run`.

        Raises:
            ClientError: The node failed. `run` does what is left.
        """
        for course in await self._list_taught():
            with suppress(CannotDecryptError):
                await self._session.decryptor.course_key(course.row.course, course.row.generation)
                await self._rewrap_for_students(course, only=(student_id, key))
                if not course.row.archived:
                    await share_course_topics(self._session, course.row.course)

    async def run_if_stale(self, changes: ChangeSet) -> None:
        """Call `run` if an affected student has items for an old key, such as work queued offline."""
        for course, student in {(scope.course, scope.student) for scope in changes.scopes}:
            if course is None or student is None or await self._has_stale_items(course, student):
                await self.run()
                return

    async def run_if_saves_arrived(self) -> None:
        """Call `run` if a new autosave has arrived that a recently re-invited student signed with an old key.

        Call it periodically: saves are not in the log, so no change announces them.
        """
        for student, known in tuple(self._quarantined.items()):
            with suppress(ClientError):  # The next call retries.
                topics = (WORKSPACE_TOPIC, TYPED_ANSWER_TOPIC)
                saves = await list_quarantined_saves(self._session, student, topics)
                hashes = {hash(save.ciphertext) for save in saves}
                self._quarantined[student] = hashes
                if hashes - known:
                    self._autosave_checks.clear()
                    await self.run()

    async def _list_taught(self) -> list[_TaughtCourse]:
        """Return the user's current courses, archived ones last, and then the past ones with keys due."""
        session = self._session
        rows = await session.query(list_courses, session.person.number, scope=CURRENT_COURSES)
        overrides = await load_overrides(session, CURRENT_COURSES)
        rows.sort(key=lambda row: row.archived)
        courses = [_TaughtCourse(row, overrides) for row in rows if row.is_staff]
        due: dict[int, set[int]] = {}
        for rewrap in await session.query(
            list_due_past_rewraps, session.person.number, await session.now_ms()
        ):
            due.setdefault(rewrap.course, set()).add(rewrap.student)
        for course_id, people in due.items():
            overrides = await load_overrides(session, CourseScope(course=course_id))
            courses.append(_TaughtCourse(await get_course(session, course_id), overrides, people))
        return courses

    async def _run_course(self, course: _TaughtCourse) -> None:
        course_id = course.row.course
        await self._session.decryptor.course_key(course_id, course.row.generation)
        await self._rewrap_for_students(course)
        await self._rewrap_doubtful(course)
        await self._rewrap_for_assistants(course_id, course.overrides)
        await self._share_with_new_groups(course.row)
        if not course.row.archived:  # Each rejection would trigger another attempt.
            await publish_overdue(self._session, course=course_id)
            await self._disclose_stranded(course_id)
            await share_course_topics(self._session, course_id)

    async def _has_stale_items(self, course: int, student: int) -> bool:
        for key in await self._session.query(get_staff_key, course, student):
            if key.group and await self._session.query(list_items_outside_group, course, student, key.group):
                return True
        return bool(await self._session.query(list_stale_items, course, student))

    async def _purge_overrides(self) -> None:
        """Purge the overrides of people whose content has been erased, also in past courses.

        An active override is first rewritten without its reasons, and is kept if that is rejected.
        """
        erased = {row.person: row.position for row in await self._session.query(list_erasures)}
        if not erased:
            return
        marks = {row.person: row.mark for row in await self._session.query(list_last_erasures, tuple(erased))}

        def predates_erasure(override: DecryptedOverride) -> bool:
            student = override.content.student
            was_waiting = override.row.erasure_stamp < marks.get(student, 0)
            return was_waiting or override.row.position < erased.get(student, 0)

        override_set = await load_overrides(self._session)
        old = [
            override
            for override in override_set.history
            if predates_erasure(override)
            and not is_tentative(override.row.position)
            and override.row.override not in self._erased
            and (await get_course(self._session, override.row.course)).is_staff
            and (
                override_set.effective[override.target] is not override
                or await self._rewrite_override(override, with_reasons=False)
            )
        ]
        for start in range(0, len(old), limits.MAX_PURGE_ENTRIES):
            batch = old[start : start + limits.MAX_PURGE_ENTRIES]
            proofs = tuple(
                SubjectProof(each.row.override, each.content.student, subject_secret(each.content.secret))
                for each in batch
            )
            # A forged override may have no valid proof, and must not hold up the others.
            rows = await self._session.query(list_erasable_overrides, self._session.person.number, proofs)
            if rows:
                purge = Purge(tuple(row.position for row in rows), _("Personal data erasure"), proofs=proofs)
                await self._session.send(purge, label=_("Erase content"), is_automatic=True)
            self._erased |= {override.row.override for override in batch}

    async def _find_stale_students(
        self, taught: _TaughtCourse
    ) -> list[tuple[StaleStudentRow, list[DecryptedOverride]]]:
        """Return the students with items encrypted to old keys, each with their stale overrides."""
        course = taught.row.course
        by_student = _overrides_by_student(course, taught.overrides)
        reset_since = 0  # Autosaves do not expire, so any reset may have left some.
        rows = await self._session.query(list_stale_students, course, tuple(by_student), reset_since)
        recently = await self._session.now_ms() - RECENT_RESET_MS
        # A doubtful key is replaced only for a confirmed student, so it too calls for a confirmation.
        unconfirmed = {row.student for row in rows if not row.is_confirmed}
        doubtful = await self._session.query(list_doubtful_items, course) if unconfirmed else []
        blocked = unconfirmed & {item.recipient for item in doubtful}
        stale = []
        for row in rows:
            if taught.only is not None and row.student not in taught.only:
                continue
            if row.first_key > 1 and row.invited > recently:
                self._quarantined.setdefault(row.student, set())
            earlier = [
                override
                for override in by_student.get(row.student, ())
                if override.content.key < row.first_key
            ]
            is_waiting = row.is_withheld or row.student in blocked
            if row.items or is_waiting or earlier or await self._find_autosave_keys(course, row):
                stale.append((row, earlier))
        return stale

    async def _find_autosave_keys(self, course: int, row: StaleStudentRow) -> RestoredKeys | None:
        if row.first_key == 1 or time.monotonic() < self._autosave_checks.get(
            (course, row.student, row.key), 0
        ):
            return None
        keys = await find_keys_to_restore(self._session, course, row.student, row.first_key)
        if keys is None:
            self._postpone_autosave_check(course, row)
        return keys

    def _postpone_autosave_check(self, course: int, row: StaleStudentRow) -> None:
        self._autosave_checks[course, row.student, row.key] = time.monotonic() + AUTOSAVE_RECHECK_S

    async def _rewrap_for_students(self, taught: _TaughtCourse, only: tuple[int, int] | None = None) -> None:
        """Rewrap the work of all approved students, or `only` for one (student ID, key generation)."""
        course = taught.row.course
        for row, stale_overrides in await self._find_stale_students(taught):
            if only not in (None, (row.student, row.key)) or not row.is_confirmed:
                continue
            recipient = await self._session.decryptor.student_recipient(course, row.student)
            if recipient.key != row.key:
                continue  # The key changed again and is not approved yet; that triggers another run.
            if keys := await self._find_autosave_keys(course, row):
                address = RecordAddress(course, 0, row.student, 0)
                save = await prepare_save(self._session, keys, address, None, release=False)
                if recipient != await self._session.decryptor.student_recipient(course, row.student):
                    continue  # Likewise: `save` may be for the newer key.
                with suppress(CommandRejectedError):
                    await self._session.send(save, label=record_label(keys.TYPE))
                self._postpone_autosave_check(course, row)
            for override in stale_overrides:
                await self._rewrite_override(override, recipient)
            items = await self._session.query(list_stale_items, course, row.student)
            await self._rewrap_items(items, recipient, partial(StudentRewrap, course, row.student), row.name)

    async def _rewrap_doubtful(self, taught: _TaughtCourse) -> None:
        course = taught.row.course
        doubtful = await self._session.query(list_doubtful_items, course)
        for student, rows in groupby(doubtful, lambda row: row.recipient):
            if taught.only is not None and student not in taught.only:
                continue
            recipient = await self._session.decryptor.release_recipient(course, student)
            items = [row for row in rows if row.student_key == recipient.key]
            command = partial(StudentRewrap, course, student)
            await self._rewrap_items(items, recipient, command, taught.row.content.title)

    async def _rewrap_for_assistants(self, course: int, override_set: Overrides) -> None:
        """Rewrap each student's items for the newest key of their group."""
        by_student = _overrides_by_student(course, override_set)
        students = await self._session.query(list_grouped_students, course)
        if not students or not await is_key_safe(self._session, course):
            return
        for row in students:
            for override in by_student.get(row.student, ()):
                if override.content.group != row.group:
                    await self._rewrite_override(override)
            if row.items:
                items = await self._session.query(list_items_outside_group, course, row.student, row.group)
                recipient = Recipient(row.generation, row.public, row.group)
                command = partial(GroupRewrap, course, row.student, row.group)
                await self._rewrap_items(items, recipient, command, row.name)

    async def _share_with_new_groups(self, course: CourseRow) -> None:
        recipients = await group_recipients(self._session, course.course)
        if not recipients or not await is_key_safe(self._session, course.course):
            return
        for group, recipient in recipients.items():
            items = await self._session.query(list_records_missing_group, course.course, group)
            command = partial(_build_share, course.course, group)
            await self._rewrap_items(items, recipient, command, course.content.title)

    async def _disclose_stranded(self, course: int) -> None:
        """Make readable any public record, such as a rubric, that stayed secret when its draft was published.

        Saving the record again discloses its key.
        """
        for row in await self._session.query(list_stranded_records, course):
            (content,) = await decrypt_records(self._session, [row], RECORD_TYPES[row.type])
            if isinstance(content, RecordContent) and row.item not in self._disclosed:
                self._disclosed.add(row.item)
                with suppress(CommandRejectedError):
                    await save_record(
                        self._session,
                        content,
                        course=course,
                        assignment=row.assignment,
                        slot=row.slot,
                        replaces=row.item,
                    )

    async def _rewrite_override(
        self, override: DecryptedOverride, recipient: Recipient | None = None, *, with_reasons: bool = True
    ) -> bool:
        """Rewrite an active override. Return False if rejected, as when the assignment's limit is reached."""
        number = override.row.override
        if number not in self._rewritten:
            try:
                await reissue_override(self._session, override, recipient, with_reasons=with_reasons)
                self._rewritten[number] = True
            except CommandRejectedError as error:
                log.info("could not rewrite an override: %s", error)
                self._rewritten[number] = False
        return self._rewritten[number]

    async def _rewrap_items(
        self,
        items: Sequence[StaleItemRow],
        recipient: Recipient,
        command: Callable[[tuple[ItemWrappedKey, ...]], Command],
        name: str,
    ) -> None:
        """Wrap the keys of a student's items for `recipient` and send them in batches."""
        new = [item for item in items if (item.item, item.added_at, recipient) not in self._rewrapped]
        for start in range(0, len(new), limits.MAX_REWRAPS_PER_COMMAND):
            batch = new[start : start + limits.MAX_REWRAPS_PER_COMMAND]
            if not await self._fits_budget(batch):
                return
            wrapped_keys = await self._session.decryptor.rewrap(batch, recipient)
            if wrapped_keys:
                with suppress(CommandRejectedError):
                    label = _("Restore access to previous work ({name})").format(name=name)
                    await self._session.send(command(wrapped_keys), label=label)
            self._rewrapped |= {(item.item, item.added_at, recipient) for item in batch}

    async def _fits_budget(self, batch: Sequence[StaleItemRow]) -> bool:
        """Return whether the keys of these items, which belong to one course, may be sent now."""
        session = self._session
        queued = len(await session.uncommitted_ids())  # Each of these may be a full rewrap command.
        (usage,) = await session.query(get_rewrap_usage, session.person.number, await session.now_ms() - DAY)
        commands = usage.commands + queued + 1
        keys = usage.keys + queued * limits.MAX_REWRAPS_PER_COMMAND + len(batch)
        course = await get_course(session, batch[0].course)
        budget = DAILY_BUDGET_BYTES // 2 if course.archived else DAILY_BUDGET_BYTES
        return commands * COMMAND_BYTES + keys * KEY_BYTES <= budget


def _build_share(course: int, group: int, keys: tuple[ItemWrappedKey, ...]) -> Command:
    return RecordShare(course, tuple(SharedKey(key.item, group, key.wrapped_key) for key in keys))


def _overrides_by_student(course: int, override_set: Overrides) -> dict[int, list[DecryptedOverride]]:
    """Group a course's active overrides by student."""
    by_student: dict[int, list[DecryptedOverride]] = {}
    for override in override_set.effective.values():
        if override.row.course == course:
            by_student.setdefault(override.content.student, []).append(override)
    return by_student
