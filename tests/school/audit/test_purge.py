"""Purging removes content from the tables, and replaying tombstones gives the same tables."""

import re
import typing

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits, rules
from lms_desktop.school.audit.audit import Purge, last_erasure_time
from lms_desktop.school.courses.announcements import AnnouncementWithdraw
from lms_desktop.school.courses.assignments import AssignmentClose
from lms_desktop.school.grading.rewrap import StudentRewrap
from lms_desktop.school.messages.threads import ClassAnswer
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.erasures import ErasureStampRow, erasure_mark, get_erasure_stamp
from lms_desktop.school.people.people import PersonRename
from lms_desktop.school.records import RecordDelete
from lms_desktop.school.rules import is_erasable
from lms_desktop.school.schema import ERASED_TEXT, Command, _fields, without_content
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.wire import Record, decode, encode
from tests.school.first_week import FirstWeek
from tests.school.sample_commands import ALLOWED, Scenario, scenario
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import (
    ADMIN,
    COMMANDS,
    Classroom,
    bank_comment,
    fake_encrypted_item,
    make_override,
    unwrap_annotated,
)

__all__ = ["scenario"]

STRUCTURAL_FIELDS = {
    *(("AdministratorAppoint", field) for field in ("state", "signing", "encryption", "wrapped")),
    ("DeviceGrant", "pins"),
    ("DeviceGrant", "public"),
    ("SchoolEdit", "zone"),
    ("SchoolEdit", "name"),
    ("SchoolEdit", "locale"),
    ("CourseCreate", "content.locale"),
    ("CourseEdit", "content.locale"),
    ("MaterialPublish", "content.solutions"),
    ("MaterialEdit", "content.solutions"),
    ("MaterialPublish", "draft.secret"),
    ("SectionPublish", "draft.secret"),
    ("AnnouncementPublish", "draft.secret"),
    ("AssignmentPublish", "draft.secret"),
    ("AssignmentPublish", "content.zone"),
    ("AssignmentPublish", "quiz.settings"),
    ("AssignmentEdit", "content.zone"),
    ("AssignmentPublish", "content.scale"),
    ("AssignmentEdit", "content.scale"),
    ("TutorExchange", "conversation"),
    ("ThreadCreate", "conversation"),
    ("ReceiptClaim", "envelope"),
    ("PersonAdd", "invitation"),
    ("Override", "permit"),
    ("Override", "subject"),
    ("RecordSave", "type"),
    ("RecordSave", "parts"),
    ("CardIssue", "type"),
    ("CardIssue", "parts"),
    ("OwnRecordSave", "type"),
    ("OwnRecordSave", "parts"),
    ("Submission", "permit"),
    ("AttemptStart", "permit"),
    ("CourseCreate", "generation"),
    ("CourseProvision", "class_teachers"),
    ("CourseProvision", "cohorts"),
    ("CourseProvision", "content.locale"),
    ("CourseProvision", "generation"),
    ("DraftSave", "schedule.commitment"),
    ("CohortCreate", "added"),
    ("CohortSave", "added"),
    ("CohortSave", "removed"),
    ("CourseSetGroup", "students"),
    ("CourseSetGroup", "generation"),
    ("TopicKeyCreate", "signature"),
    ("TopicPost", "permit"),
    ("TopicPostEdit", "permit"),
}
"""Text and bytes fields that are not erasable, because they are keys or the rules depend on them."""


@pytest.mark.parametrize("kind", COMMANDS, ids=lambda kind: kind.__name__)
def test_purge_matches_replay_from_tombstone(scenario: Scenario, kind: type[Command]) -> None:
    world = scenario.classroom.world
    author = ALLOWED[kind][0]
    applied = world.apply(scenario.authors[author], scenario.commands[kind], attestations=(2,))
    assert applied.result.code == Outcome.ACCEPTED
    purge = Purge((applied.context.index,), "Asked for by the person")
    if not is_erasable(kind.KIND):
        assert world.reject(ADMIN, purge) is Outcome.NOT_ERASABLE
        return
    world.accept(ADMIN, purge)
    assert replay_with_tombstones(world, {applied.context.index}).tables() == world.tables()


def test_purging_everything_leaves_no_text_and_replays_identically() -> None:
    school = FirstWeek()
    world = school.world
    world.reject(school.outsider, world.make_submission(school.assignment))
    world.accept(ADMIN, PersonRename(school.ann, "A. Lee", "a.lee"))
    world.accept(school.instructor, RecordDelete(school.course, (school.comment,)))
    world.accept(school.instructor, AnnouncementWithdraw(school.announcement, True))
    texts = {
        (applied.command.KIND, text): text
        for applied in world.log
        if is_erasable(applied.command.KIND)
        for text in _erasable_texts(applied.command)
    }
    entries = [applied.context.index for applied in world.log if is_erasable(applied.command.KIND)]
    assert len(texts) > 15
    assert len({world.log[entry - 2].command.KIND for entry in entries}) > 15
    for start in range(0, len(entries), 20):
        world.accept(ADMIN, Purge(tuple(entries[start : start + 20]), "The end of the school year"))
    remaining = repr([*world.tables().values()])
    assert [text for text in texts.values() if re.search(rf"(?<!\w){re.escape(text)}(?!\w)", remaining)] == []
    assert replay_with_tombstones(world, entries).tables() == world.tables()


def test_purge_is_audited_and_keeps_row_metadata(classroom: Classroom) -> None:
    world = classroom.world
    submission = world.accept(classroom.ann, world.make_submission(classroom.assignment))
    index = world.index
    world.accept(ADMIN, Purge((index,), "Ann asked for it"))
    (row,) = world.audit(1)
    assert row.message == "Ada Admin permanently erased the content of 1 item. Reason: Ann asked for it"
    stored = world.db.execute(
        "SELECT s.student, number, s.size, ciphertext, manifest FROM school_submissions s "
        "JOIN school_items ON item = submission WHERE submission = ?",
        (submission,),
    ).fetchone()
    assert stored == (classroom.ann, 1, 54_321, b"\0", bytes(32))


def test_purge_removes_title_from_all_audit_entries(classroom: Classroom) -> None:
    world = classroom.world
    assignment = world.add_assignment(classroom.instructor, classroom.course, "About Zoe")
    index = world.index
    world.accept(classroom.ann, world.make_submission(assignment))
    world.accept(classroom.instructor, AssignmentClose(assignment, True))
    assert "About Zoe" in world.audit(1)[0].message
    world.accept(ADMIN, Purge((index,), "It named a pupil"))
    assert not any("About Zoe" in row.message for row in world.audit(100))
    assert world.audit(2)[1].subject == ERASED_TEXT


def test_purge_removes_old_name_and_keeps_new_one(classroom: Classroom) -> None:
    world = classroom.world
    (added,) = (applied.context.index for applied in world.log if b"Ann Lee" in applied.command.body())
    world.accept(ADMIN, PersonRename(classroom.ann, "Former student 7", "former.7"))
    world.accept(ADMIN, Purge((added,), "She left the school"))
    messages = " ".join(row.message for row in world.audit(100))
    assert "Ann Lee" not in messages
    assert "username ann" not in messages
    assert world.db.execute(
        "SELECT name, username FROM school_people WHERE person = ?", (classroom.ann,)
    ).fetchone() == ("Former student 7", "former.7")
    assert replay_with_tombstones(world, {added}).tables() == world.tables()


@pytest.mark.parametrize(
    ("entries", "outcome"),
    [
        ((9_999,), Outcome.UNKNOWN_ENTRY),
        ((3, 3), Outcome.DUPLICATE),
        ((4, 3), Outcome.DUPLICATE),
        ((), Outcome.INVALID),
        ((1,), Outcome.INVALID),
    ],
)
def test_invalid_purge_is_rejected(classroom: Classroom, entries: tuple[int, ...], outcome: Outcome) -> None:
    world = classroom.world
    context = replace(world.log[-1].context, index=world.index + 1, author=ADMIN)
    result = rules.apply_command(world.db, Purge.KIND, encode((entries, "Because")), context)
    assert result.code == outcome


def test_repeated_purge_has_no_effect(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, bank_comment(classroom.course, None, fake_encrypted_item()))
    index = world.index
    world.accept(ADMIN, Purge((index,), "Once"))
    world.accept(ADMIN, Purge((index,), "Twice"))
    assert [row.count for row in world.audit(2)] == [0, 1]
    assert world.log[-1].result.effects == ()


def test_every_text_field_is_erasable_or_declared_structural() -> None:
    for command in COMMANDS:
        assert has_content(command) == is_erasable(command.KIND), command.__name__
        if is_erasable(command.KIND):
            unmarked = {(command.__name__, field) for field in _unmarked_fields(command)}
            assert unmarked <= STRUCTURAL_FIELDS, unmarked


def has_content(record: type[Record]) -> bool:
    """Return whether a record type has any erasable field."""
    return any(
        field.erasable is not None or (field.record is not None and has_content(field.record))
        for field in _fields(record)
    )


def _unmarked_fields(record: type[Record]) -> set[str]:
    names = set()
    for field in _fields(record):
        kind, _ = unwrap_annotated(field.kind)
        if type(None) in typing.get_args(kind):
            kind, _ = unwrap_annotated(typing.get_args(kind)[0])
        if field.record is not None and has_content(field.record):
            names |= {f"{field.name}.{inner}" for inner in _unmarked_fields(field.record)}
        elif field.erasable is None and not (isinstance(kind, type) and issubclass(kind, int)):
            names.add(field.name)
    return names


def _erasable_texts(record: Record) -> list[str]:
    texts, remaining = [], without_content(record)
    for name in record.__struct_fields__:
        value = getattr(record, name)
        if isinstance(value, Record):
            texts += _erasable_texts(value)
        elif isinstance(value, str) and value and getattr(remaining, name) != value:
            texts.append(value)
    return texts


def test_erased_command_is_still_valid(scenario: Scenario) -> None:
    for command in scenario.commands.values():
        body = without_content(command).body()
        assert decode(type(command), body) == without_content(command)
        assert without_content(without_content(command)) == without_content(command)
        if isinstance(command, ClassAnswer | Submission | StudentRewrap):
            assert len(body) < limits.MAX_RECEIPT_BYTES


def test_only_administrators_erase_a_person(classroom: Classroom) -> None:
    """It deletes the person's autosaves, even if it names no entries."""
    world, staff, ann = classroom.world, classroom.instructor, classroom.ann
    override = world.apply(staff, make_override(classroom.assignment, ann)).context.index
    for author, entries in ((staff, (override,)), (staff, ()), (classroom.bo, ())):
        assert world.reject(author, Purge(entries, "Asked", ann)) is Outcome.NOT_ADMINISTRATOR
    assert world.reject(classroom.bo, Purge((), "Nothing")) is Outcome.INVALID
    world.accept(ADMIN, Purge((), "Asked", ann))
    assert last_erasure_time(world.db, ann) == world.now


def test_an_erasure_marks_its_person_with_its_log_index(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, Purge((), "Asked", classroom.ann))
    assert erasure_mark(world.db, classroom.ann) == world.index
    assert erasure_mark(world.db, classroom.bo) == 0
    assert get_erasure_stamp(world.db) == [ErasureStampRow(world.index)]
