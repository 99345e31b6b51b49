"""Apart from the listed exceptions, a stolen key destroys nothing. See docs/security.md#a-stolen-key.

The attacks come from the command registry, so a new command is tried unless `thief.EXCEPTIONS` excuses it.
The thief leaves one administrator alone, although a real one could lock them all out.
"""

import random
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, patch

import pytest

from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.key_sharing import rewrap
from lms_desktop.client.key_sharing.hand_over import hand_over
from lms_desktop.client.session import Role, Session
from lms_desktop.school.courses.materials import material_manifests
from lms_desktop.school.encrypted_items import ITEM_COLUMNS, EncryptedRow, is_live_sql, join_item
from lms_desktop.school.grading.rewrap import RewrapRequest
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.erasures import scheduled_erasures
from lms_desktop.school.people.people import PersonSetActive, get_person_keys
from lms_desktop.school.queries import fetch_rows
from lms_desktop.school.records import RECORD_TYPES, Writers, linked_blob_sizes
from lms_desktop.school.submissions.submissions import encrypted_blob_sizes
from tests.e2e.people.stolen_key.school import VICTIMS, Original, SchoolCopy, load_original
from tests.e2e.people.stolen_key.thief import ATTACKS, Thief, garble
from tests.school.sample_commands import ALLOWED, Scenario, scenario
from tests.school.world import MACHINE_A
from tests.support.async_tests import async_test
from tests.support.templates import Templates

__all__ = ["scenario"]

ROUNDS = 2
SEEDS = [0, *(pytest.param(number, marks=pytest.mark.slow) for number in range(1, 20))]
PERMANENT_ROWS = {
    "item": """SELECT position, type, ciphertext, commitment, staff_group, staff_key, staff_wrapped_key
        FROM school_items""",
    "grade": "SELECT position, assignment, student FROM school_grades",
    "card": "SELECT position, code, student, term, sha256 FROM school_cards",
    "closed card": """SELECT c.position, code, withdrawal FROM school_cards c JOIN school_records USING (item)
        JOIN school_closed_terms t ON t.term = c.term AND t.position > c.changed_position""",
    "submission": "SELECT position, student FROM school_submissions",
}


def list_valuables(db: sqlite3.Connection) -> set[tuple[Any, ...]]:
    """Return (kind, log index, details...) of the rows and files that must outlast any theft."""
    valuables = {(kind, *row) for kind, sql in PERMANENT_ROWS.items() for row in db.execute(sql)}
    valuables |= {("file", position, manifest) for manifest, position, _size in encrypted_blob_sizes(db, 0)}
    attached = {manifest for manifest, _position, _size in encrypted_blob_sizes(db, 0)}
    for manifests, position, _size in linked_blob_sizes(db, 0):
        valuables |= {("linked file", position, manifest) for manifest in set(manifests) - attached}
    return valuables | {("course file", 0, manifest) for manifest in material_manifests(db)}


def list_own_unsubmitted_work(db: sqlite3.Connection, person_id: int) -> set[int]:
    """Return the log indexes of what a student's key may overwrite, such as her workspace's checkpoints."""
    rows = db.execute("SELECT position, type FROM school_records WHERE student = ?", (person_id,))
    return {position for position, kind in rows if RECORD_TYPES[kind].POLICY.writers is Writers.STUDENT}


class ItemRow(EncryptedRow):
    type: str
    position: int
    is_live: bool


def list_items(school: SchoolCopy, reader: int) -> list[ItemRow]:
    """Return the items from before the theft that still have their content."""
    sql = f"""SELECT i.*, {ITEM_COLUMNS}, {is_live_sql("i")} AS is_live
        FROM school_items i {join_item("i.item", "?")} WHERE i.position <= ?"""
    rows = fetch_rows(ItemRow, school.db.execute(sql, (reader, school.original.status.applied)))
    return [row for row in rows if not row.is_erased]


async def find_unreadable(school: SchoolCopy, reader: Session, *, as_staff: bool = False) -> dict[int, str]:
    """Return the type, by log index, of each item whose key the reader should have, but cannot unwrap."""
    unreadable = {}
    for row in list_items(school, reader.person.number):
        try:
            if as_staff:
                await reader.decryptor.item_key_as_staff(row, row.type)
            elif row.is_live and row.student_key is not None:
                reader.decryptor.item_key_as_student(row, row.type)
        except CannotDecryptError:
            unreadable[row.position] = row.type
    return unreadable


async def restore_student(school: SchoolCopy, admin: int, student: Session) -> Session:
    person_id = student.person.number
    school.world.apply(admin, PersonSetActive(person_id, True))
    if get_person_keys(school.db, person_id)[0].encryption != student.keys.encryption.public:
        student = await school.reset(admin, person_id)
    courses = school.column("SELECT course FROM school_enrolments WHERE student = ?", person_id)
    await student.send(RewrapRequest(tuple(courses)), label="")
    return student


@pytest.fixture(scope="module")
def original(templates: Templates) -> Iterator[Original]:
    with load_original(templates) as loaded:
        yield loaded


@pytest.fixture
def school(original: Original, tmp_path: Path) -> Iterator[SchoolCopy]:
    no_autosaves = patch.object(rewrap, "find_keys_to_restore", AsyncMock(return_value=None))
    no_erasures = patch.object(rewrap.Rewrapper, "_purge_overrides", AsyncMock())
    with closing(SchoolCopy(original, tmp_path)) as copy, no_autosaves, no_erasures:
        yield copy


def test_each_command_is_accepted_with_arbitrary_bytes_and_destroys_nothing(scenario: Scenario) -> None:
    before = list_valuables(scenario.classroom.world.db)
    destructive = []
    for kind in ATTACKS:
        world = scenario.classroom.world.copy()
        command = scenario.commands[kind]
        if not hasattr(command, "proof"):  # A proof signs the other fields.
            command = garble(command, random.Random(kind.KIND))
        applied = world.apply(scenario.authors[ALLOWED[kind][0]], command, attestations=(MACHINE_A,))
        assert Outcome(applied.result.code) is Outcome.ACCEPTED, kind.__name__
        if before - list_valuables(world.db):
            destructive.append(kind.__name__)
    assert destructive == []


@pytest.mark.parametrize("role", VICTIMS)
@pytest.mark.parametrize("number", SEEDS)
@async_test
async def test_earlier_work_opens_after_a_reset_and_a_hand_over(
    school: SchoolCopy,
    scenario: Scenario,
    seed: int,
    number: int,
    role: str,
) -> None:
    keys = school.original.keys
    victim, _keys = keys[VICTIMS[role]]
    admin = await school.add_staff("hana", Role.ADMINISTRATOR)
    successor = await school.add_staff("nora", Role.INSTRUCTOR)
    students = [await school.sign_in(*keys[name]) for name in ("mia", "yusuf")]
    courses = school.column("SELECT course FROM school_courses")
    excused = list_own_unsubmitted_work(school.db, victim)
    valuables = {each for each in list_valuables(school.db) if each[1] not in excused}
    released = [
        {row.position for row in list_items(school, each.person.number) if row.student_key}
        for each in students
    ]

    thief = Thief(school, victim, scenario.commands.values(), random.Random(f"{seed} {number} {role}"))
    for _round in range(ROUNDS):
        thief.attack()
    print("Accepted:", *dict.fromkeys(thief.accepted))
    assert thief.accepted
    if {"TermReopen", "YearFinish"} & set(thief.accepted):  # The story's closed term is still running.
        valuables = {each for each in valuables if each[0] != "closed card"}
    for student, positions in zip(students, released, strict=True):
        assert not positions & (await find_unreadable(school, student)).keys(), "a bad key hid a good one"

    school.world.apply(admin.person.number, PersonSetActive(victim, True))
    await school.reset(admin.person.number, victim)
    students = [await restore_student(school, admin.person.number, student) for student in students]
    successors = dict.fromkeys(courses, successor.person.number)
    await hand_over(admin, successors=successors, recovery_key=school.original.recovery_key)
    rewrapper = rewrap.Rewrapper(successor)
    for approval in await rewrapper.pending_approvals():
        await rewrapper.approve(approval)
    await rewrapper.run()
    school.world.pass_wait()

    assert not {each[1] for each in valuables} & set(scheduled_erasures(school.db))
    assert await find_unreadable(school, successor, as_staff=True) == {}
    for student in students:
        assert await find_unreadable(school, student) == {}
    assert sorted(each[:3] for each in valuables - list_valuables(school.db)) == []
