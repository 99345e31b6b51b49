"""Tutor settings, stored exchanges and the documents that the tutor may use."""

import pytest
from msgspec.structs import replace

from lms_desktop import wire
from lms_desktop.client.keys.encryption import ExchangeContent
from lms_desktop.school import limits, rules
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentArchive,
    AssignmentClose,
    AssignmentEdit,
    AssignmentPublish,
)
from lms_desktop.school.courses.courses import CourseArchive, CourseSetStaff, CourseUnenrol
from lms_desktop.school.courses.materials import (
    Material,
    MaterialArchive,
    MaterialEdit,
    MaterialPublish,
    Solutions,
)
from lms_desktop.school.deadlines import MINUTE, end_of_minute
from lms_desktop.school.machines import machines
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.schema import CommandError
from lms_desktop.school.tutor import tutor
from lms_desktop.school.tutor.tutor import (
    DocumentKind,
    DocumentRow,
    TutorConfigure,
    TutorExchange,
    TutorHelpLevel,
    TutorMode,
    TutorSettingRow,
)
from lms_desktop.trust import item_encryption, tutor_messages
from tests.school.world import (
    ADMIN,
    DAY,
    HOUR,
    MACHINE_A,
    START,
    ZONE,
    Classroom,
    World,
    fake_encrypted_item,
    make_file_set,
    make_generation,
    make_override,
)

NOW = START + DAY


def _setting_command(
    class_: Classroom,
    mode: TutorMode = TutorMode.OFF,
    *,
    assignment: int | None = None,
    replaces: int | None = None,
    starts: int | None = None,
    ends: int | None = None,
    per_hour: int | None = None,
    reason: str = "",
) -> TutorConfigure:
    return TutorConfigure(class_.course, assignment, replaces, mode, starts, ends, per_hour, reason)


def _effective(class_: Classroom, assignment: int = 0, now: int = NOW) -> tuple[int, str, int | None, int]:
    (row,) = tutor.get_tutor_policy(class_.world.db, class_.course, assignment, now)
    return row.mode, row.reason, row.ends, row.per_hour


# --- settings --------------------------------------------------------------------------------------------


def test_tutor_is_on_by_default(classroom: Classroom) -> None:
    assert _effective(classroom) == (TutorMode.ON, "", None, limits.DEFAULT_QUESTIONS_PER_HOUR)
    rows = tutor.list_tutor_settings(classroom.world.db, classroom.course)
    assert [(row.assignment, row.title, row.revision, row.mode) for row in rows] == [
        (0, "", None, TutorMode.ON),
        (classroom.assignment, "Essay", None, TutorMode.ON),
    ]


def test_disabling_a_course_disables_its_assignments(classroom: Classroom) -> None:
    applied = classroom.world.apply(
        classroom.instructor, _setting_command(classroom, reason="Think for yourselves this week.")
    )
    assert applied.result.changes == Changes.TUTOR | Changes.AUDIT
    off = (TutorMode.OFF, "Think for yourselves this week.", None, limits.DEFAULT_QUESTIONS_PER_HOUR)
    assert _effective(classroom) == _effective(classroom, classroom.assignment) == off
    other = classroom.world.add_course(classroom.other_instructor, classroom.ann, title="Art")
    (row,) = tutor.get_tutor_policy(classroom.world.db, other, 0, NOW)
    assert row.mode is TutorMode.ON


def test_an_assignment_switched_off_leaves_the_course_on(classroom: Classroom) -> None:
    world = classroom.world
    second = world.add_assignment(classroom.instructor, classroom.course, "Second")
    world.accept(
        classroom.instructor, _setting_command(classroom, assignment=classroom.assignment, reason="An exam.")
    )
    assert _effective(classroom, classroom.assignment)[:2] == (TutorMode.OFF, "An exam.")
    assert _effective(classroom)[0] == _effective(classroom, second)[0] == TutorMode.ON
    assert tutor.tutor_disabled_assignments(world.db, classroom.course, NOW) == {classroom.assignment}


@pytest.mark.parametrize(
    ("now", "closed"),
    [(NOW - 1, False), (NOW, True), (NOW + HOUR + MINUTE - 1, True), (NOW + HOUR + MINUTE, False)],
)
def test_assignment_is_closed_only_within_its_time_window(
    classroom: Classroom, now: int, closed: bool
) -> None:
    world = classroom.world
    world.accept(classroom.instructor, _setting_command(classroom))
    assert tutor.tutor_disabled_assignments(world.db, classroom.course, now) == set(), (
        "a course setting closes no assignment"
    )
    world.accept(
        classroom.instructor,
        _setting_command(classroom, assignment=classroom.assignment, starts=NOW, ends=NOW + HOUR),
    )
    ids = tutor.tutor_disabled_assignments(world.db, classroom.course, now)
    assert ids == ({classroom.assignment} if closed else set())
    assert tutor.tutor_disabled_assignments(world.db, classroom.course + 1, now) == set()


def test_solutions_are_withheld_while_submissions_are_possible(classroom: Classroom) -> None:
    world, instructor, essay = classroom.world, classroom.instructor, classroom.assignment
    world.add_material(instructor, classroom.course, "Notes")
    marked = Material("Solutions", text="42", solutions=Solutions(essay))
    material = world.accept(instructor, MaterialPublish(classroom.course, marked))

    def are_closed() -> bool:
        ids = tutor.embargoed_solutions(world.db, classroom.course, world.now)
        assert ids <= {material}
        return bool(ids)

    assert are_closed(), "late work is still accepted"
    world.accept(instructor, AssignmentClose(essay, True))
    assert not are_closed()
    world.accept(instructor, make_override(essay, classroom.ann, NOW + DAY))
    assert are_closed(), "nodes cannot see when an extension ends"
    opened = replace(marked, solutions=Solutions(essay, opened=True))
    opening = world.accept(instructor, MaterialEdit(material, material, opened))
    assert not are_closed()
    world.accept(instructor, MaterialEdit(material, opening, marked))
    assert are_closed()
    world.accept(instructor, AssignmentArchive(essay, True))
    assert not are_closed()


def test_solutions_are_withheld_until_the_closing_date(classroom: Classroom) -> None:
    world = classroom.world
    content = Assignment("Essay", "", None, NOW, "UTC", 1_000, closes=NOW + DAY)
    essay = world.accept(classroom.instructor, AssignmentPublish(classroom.course, content))
    marked = Material("Solutions", text="42", solutions=Solutions(essay))
    material = world.accept(classroom.instructor, MaterialPublish(classroom.course, marked))
    closed_from = end_of_minute(NOW + DAY)
    assert tutor.embargoed_solutions(world.db, classroom.course, closed_from - 1) == {material}
    assert not tutor.embargoed_solutions(world.db, classroom.course, closed_from)


def test_homework_stays_open_while_someone_may_have_an_extension(classroom: Classroom) -> None:
    world = classroom.world
    content = Assignment("Essay", "", None, NOW, "UTC", 1_000, closes=NOW + DAY)
    essay = world.accept(classroom.instructor, AssignmentPublish(classroom.course, content))

    def is_past(page: int, now: int) -> bool:
        return essay in tutor.past_assignments(world.db, classroom.course, page, now)

    assert not is_past(0, NOW)
    assert not is_past(0, NOW + HOUR), "late work is still accepted"
    assert is_past(essay, NOW + 2 * DAY)
    world.accept(classroom.instructor, make_override(essay, classroom.ann, NOW + 7 * DAY))
    assert not is_past(0, NOW + HOUR)
    assert not is_past(essay, NOW + 2 * DAY)


def test_solutions_of_another_courses_assignment_stay_closed(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    other = world.add_assignment(
        classroom.other_instructor, world.add_course(classroom.other_instructor, title="Art"), "Drawing"
    )
    world.accept(classroom.other_instructor, AssignmentClose(other, True))
    marked = Material("Solutions", text="42", solutions=Solutions(other))
    material = world.accept(instructor, MaterialPublish(classroom.course, marked))
    assert tutor.embargoed_solutions(world.db, classroom.course, world.now) == {material}


@pytest.mark.parametrize("mode", [TutorMode.ON, TutorMode.HINTS])
def test_an_assignment_with_another_setting_is_not_closed(classroom: Classroom, mode: TutorMode) -> None:
    classroom.world.accept(
        classroom.instructor, _setting_command(classroom, mode, assignment=classroom.assignment)
    )
    assert tutor.tutor_disabled_assignments(classroom.world.db, classroom.course, NOW) == set()


@pytest.mark.parametrize(
    ("now", "mode"),
    [
        (NOW - 1, TutorMode.ON),
        (NOW, TutorMode.OFF),
        (NOW + HOUR + MINUTE - 1, TutorMode.OFF),
        (NOW + HOUR + MINUTE, TutorMode.ON),
    ],
)
def test_time_window_includes_its_start_and_its_last_minute(
    classroom: Classroom, now: int, mode: TutorMode
) -> None:
    classroom.world.accept(
        classroom.instructor, _setting_command(classroom, starts=NOW, ends=NOW + HOUR, reason="A test.")
    )
    off = mode is TutorMode.OFF
    assert _effective(classroom, now=now)[:3] == (mode, "A test." if off else "", NOW + HOUR if off else None)


@pytest.mark.parametrize(
    ("for_course", "for_assignment", "winner"),
    [
        (TutorMode.ON, TutorMode.OFF, "assignment"),
        (TutorMode.OFF, TutorMode.ON, "course"),
        (TutorMode.HINTS, TutorMode.OFF, "assignment"),
        (TutorMode.OFF, TutorMode.HINTS, "course"),
        (TutorMode.HINTS, TutorMode.ON, "course"),
        (TutorMode.ON, TutorMode.HINTS, "assignment"),
    ],
)
def test_stricter_of_course_and_assignment_setting_wins(
    classroom: Classroom, for_course: TutorMode, for_assignment: TutorMode, winner: str
) -> None:
    world, number = classroom.world, classroom.assignment
    world.accept(classroom.instructor, _setting_command(classroom, for_course, reason="course", per_hour=30))
    world.accept(
        classroom.instructor,
        _setting_command(classroom, for_assignment, assignment=number, reason="assignment", per_hour=40),
    )
    assert _effective(classroom, number)[1] == winner
    assert _effective(classroom, number)[3] == 30
    assert _effective(classroom)[:2] == (for_course, "course")


def test_lower_help_level_wins(classroom: Classroom) -> None:
    world, number = classroom.world, classroom.assignment
    world.accept(
        classroom.instructor,
        replace(_setting_command(classroom, TutorMode.ON), steps=TutorHelpLevel.BIGGER_HINT),
    )
    world.accept(
        classroom.instructor,
        replace(_setting_command(classroom, TutorMode.ON, assignment=number), steps=TutorHelpLevel.HINT),
    )
    (for_assignment,) = tutor.get_tutor_policy(world.db, classroom.course, number, NOW)
    (for_course,) = tutor.get_tutor_policy(world.db, classroom.course, 0, NOW)
    assert (for_assignment.steps, for_course.steps) == (TutorHelpLevel.HINT, TutorHelpLevel.BIGGER_HINT)
    assert [row.steps for row in tutor.list_tutor_settings(world.db, classroom.course)] == [2, 1]


def test_a_setting_may_allow_more_questions_than_the_default(classroom: Classroom) -> None:
    classroom.world.accept(classroom.instructor, _setting_command(classroom, TutorMode.ON, per_hour=500))
    assert _effective(classroom)[3] == 500


def test_stale_setting_is_stored_as_a_conflict(classroom: Classroom) -> None:
    world = classroom.world
    first = world.accept(classroom.instructor, _setting_command(classroom))
    stale = world.accept(classroom.instructor, _setting_command(classroom, TutorMode.ON))
    assert _effective(classroom)[0] == TutorMode.OFF
    second = world.accept(classroom.instructor, _setting_command(classroom, TutorMode.HINTS, replaces=first))
    later = world.accept(classroom.instructor, _setting_command(classroom, TutorMode.ON, replaces=first))
    cursor = world.db.execute("SELECT revision, conflicting FROM school_tutor_settings ORDER BY position")
    assert cursor.fetchall() == [(first, 0), (stale, 1), (second, 0), (later, 1)]
    current, *_ = tutor.list_tutor_settings(world.db, classroom.course)
    assert (current.revision, current.mode) == (second, TutorMode.HINTS)
    assert _effective(classroom)[0] == TutorMode.HINTS


def test_setting_can_only_replace_one_of_the_same_scope(classroom: Classroom) -> None:
    world = classroom.world
    first = world.accept(classroom.instructor, _setting_command(classroom))
    second = world.add_assignment(classroom.instructor, classroom.course, "Second")
    for invalid in (
        _setting_command(classroom, assignment=second, replaces=first),
        _setting_command(classroom, replaces=classroom.course),
        _setting_command(classroom, replaces=12_345),
    ):
        assert world.reject(classroom.instructor, invalid) is Outcome.UNKNOWN_REVISION


def test_setting_requires_active_course_and_valid_scope(classroom: Classroom) -> None:
    world = classroom.world
    other = world.add_course(classroom.other_instructor, title="Art")
    drawing = world.add_assignment(classroom.other_instructor, other, "Drawing")
    for invalid, expected in (
        (_setting_command(classroom, assignment=drawing), Outcome.UNKNOWN_ASSIGNMENT),
        (_setting_command(classroom, assignment=classroom.course), Outcome.UNKNOWN_ASSIGNMENT),
        (replace(_setting_command(classroom), course=other), Outcome.NOT_STAFF),
        (replace(_setting_command(classroom), course=classroom.assignment), Outcome.UNKNOWN_COURSE),
        (_setting_command(classroom, starts=NOW, ends=NOW), Outcome.INVALID_TIME_RANGE),
        (_setting_command(classroom, starts=NOW, ends=NOW - 1), Outcome.INVALID_TIME_RANGE),
    ):
        assert world.reject(classroom.instructor, invalid) is expected
    world.accept(classroom.instructor, CourseArchive(classroom.course, True))
    assert world.reject(classroom.instructor, _setting_command(classroom)) is Outcome.COURSE_ARCHIVED


def test_former_staff_cannot_change_settings(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(
        ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=2))
    )
    assert world.reject(classroom.instructor, _setting_command(classroom)) is Outcome.NOT_STAFF
    world.accept(classroom.other_instructor, _setting_command(classroom))


@pytest.mark.parametrize(
    "change",
    [
        {"mode": 3},
        {"mode": -1},
        {"mode": True},
        {"per_hour": 0},
        {"per_hour": limits.MAX_QUESTIONS_PER_HOUR + 1},
        {"reason": "x" * (limits.MAX_REASON_LENGTH + 1)},
        {"reason": "two\nlines"},
        {"starts": -1},
        {"ends": limits.MAX_TIMESTAMP + 1},
    ],
    ids=str,
)
def test_a_setting_out_of_range_is_never_signed(classroom: Classroom, change: dict[str, object]) -> None:
    with pytest.raises(CommandError):
        replace(_setting_command(classroom), **change).body()


def test_setting_changes_are_audited(classroom: Classroom) -> None:
    world = classroom.world
    sentences = []
    for command in (
        _setting_command(classroom),
        _setting_command(classroom, TutorMode.HINTS, assignment=classroom.assignment),
        _setting_command(classroom, TutorMode.ON, assignment=classroom.assignment),
    ):
        world.accept(classroom.instructor, command)
        sentences.append(world.audit(1)[0].message)
    assert sentences == [
        "Tess Teacher disabled the tutor in “History”.",
        "Tess Teacher set the tutor to hints only for the assignment “Essay” in “History”.",
        "Tess Teacher enabled the tutor for the assignment “Essay” in “History”.",
    ]


# --- exchanges -------------------------------------------------------------------------------------------


def test_exchange_is_listed_for_author_and_staff_and_not_audited(classroom: Classroom) -> None:
    world = classroom.world
    applied = world.apply(
        classroom.ann, world.make_exchange(classroom.course, classroom.assignment, b"c" * 16)
    )
    assert (applied.result.code, applied.result.changes) == (Outcome.ACCEPTED, Changes.TUTOR)
    (row,) = tutor.list_author_exchanges(world.db, classroom.ann, classroom.course, 0)
    assert (row.exchange, row.course, row.assignment) == (
        applied.context.record_id,
        classroom.course,
        classroom.assignment,
    )
    assert (row.author, row.client_session, row.seq) == (classroom.ann, applied.context.client_session, 0)
    assert (row.name, row.conversation, row.machine, row.status) == ("Ann Lee", b"c" * 16, MACHINE_A, 1)
    assert (row.staff_key, row.student_key, row.student_wrapped_key) == (1, 1, b"student")
    assert tutor.list_course_exchanges(world.db, classroom.course, classroom.instructor, 0) == [row]
    assert tutor.list_author_exchanges(world.db, classroom.bo, classroom.course, 0) == []
    assert world.audit(1)[0].kind != TutorExchange.KIND


def test_conversation_is_oldest_first_and_other_lists_newest_first(classroom: Classroom) -> None:
    world = classroom.world
    first = world.accept(classroom.ann, world.make_exchange(classroom.course, None, b"a" * 16))
    other = world.accept(classroom.bo, world.make_exchange(classroom.course, None, b"b" * 16))
    second = world.accept(
        classroom.ann, world.make_exchange(classroom.course, classroom.assignment, b"a" * 16)
    )
    assert [row.exchange for row in tutor.list_conversation_exchanges(world.db, b"a" * 16)] == [first, second]
    rows = tutor.list_course_exchanges(world.db, classroom.course, classroom.instructor, 0)
    assert [row.exchange for row in rows] == [second, other, first]
    assert (
        tutor.list_course_exchanges(world.db, classroom.course, classroom.instructor, rows[0].position)
        == rows[1:]
    )
    own_rows = tutor.list_author_exchanges(world.db, classroom.ann, classroom.course, rows[0].position)
    assert [row.exchange for row in own_rows] == [first]


def test_unfinished_exchange_is_accepted(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.ann, replace(world.make_exchange(classroom.course), status=0))
    with pytest.raises(CommandError):
        replace(world.make_exchange(classroom.course), status=4).body()


def test_exchange_requires_membership_and_valid_references(classroom: Classroom) -> None:
    world = classroom.world
    drawing = world.add_assignment(
        classroom.other_instructor, world.add_course(classroom.other_instructor, title="Art"), "Drawing"
    )
    good = world.make_exchange(classroom.course, classroom.assignment)
    for invalid, expected in (
        (replace(good, assignment=drawing), Outcome.UNKNOWN_ASSIGNMENT),
        (replace(good, course=classroom.assignment), Outcome.UNKNOWN_COURSE),
        (replace(good, machine=classroom.ann), Outcome.UNKNOWN_MACHINE),
        (replace(good, content=fake_encrypted_item()), Outcome.WRONG_KEY),
        (replace(good, content=fake_encrypted_item(student=2)), Outcome.WRONG_KEY),
        (replace(good, content=fake_encrypted_item(student=1, generation=2)), Outcome.WRONG_GENERATION),
    ):
        assert world.reject(classroom.ann, invalid) is expected
    assert world.reject(classroom.outsider, good) is Outcome.NOT_IN_COURSE
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.bo,)))
    assert world.reject(classroom.bo, good) is Outcome.NOT_IN_COURSE
    world.accept(classroom.ann, good)
    world.accept(classroom.instructor, CourseArchive(classroom.course, True))
    assert world.reject(classroom.ann, good) is Outcome.COURSE_ARCHIVED


def test_staff_can_store_exchanges_until_removed(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, world.make_exchange(classroom.course))
    world.accept(
        ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=2))
    )
    late = world.make_exchange(classroom.course)
    assert world.reject(classroom.instructor, late) is Outcome.NOT_IN_COURSE
    assert world.reject(classroom.other_instructor, late) is Outcome.NOT_OWNER, (
        "the conversation belongs to someone else"
    )
    world.accept(classroom.other_instructor, replace(late, conversation=b"o" * 16))


def test_conversation_is_bound_to_its_author_and_course(classroom: Classroom) -> None:
    world = classroom.world
    art = world.add_course(classroom.other_instructor, classroom.ann, title="Art")
    world.accept(classroom.ann, world.make_exchange(classroom.course, None, b"a" * 16))
    assert (
        world.reject(classroom.bo, world.make_exchange(classroom.course, None, b"a" * 16))
        is Outcome.NOT_OWNER
    )
    assert world.reject(classroom.ann, world.make_exchange(art, None, b"a" * 16)) is Outcome.NOT_OWNER


def test_exchanges_are_limited_per_person_and_course(classroom: Classroom) -> None:
    world = classroom.world
    for number in range(limits.MAX_EXCHANGES):
        command = world.make_exchange(classroom.course, None, number.to_bytes(16, "big"))
        assert world.apply(classroom.ann, command).result.code == Outcome.ACCEPTED
    more = world.make_exchange(classroom.course, None, b"more" * 4)
    assert world.reject(classroom.ann, more) is Outcome.TOO_MANY_EXCHANGES
    assert "2,000" in Outcome.TOO_MANY_EXCHANGES.message
    world.accept(classroom.bo, more)
    art = world.add_course(classroom.other_instructor, classroom.ann, title="Art")
    world.accept(classroom.ann, world.make_exchange(art, None, b"arts" * 4))
    assert (
        len(tutor.list_course_exchanges(world.db, classroom.course, classroom.instructor, 0))
        == limits.MAX_EXCHANGES_PER_QUERY
    )


def test_duplicate_exchange_is_rejected(classroom: Classroom) -> None:
    world = classroom.world
    applied = world.apply(classroom.ann, world.make_exchange(classroom.course))
    again = replace(applied.context, index=world.index + 1)
    result = rules.apply_command(world.db, TutorExchange.KIND, applied.command.body(), again)
    assert result.code == Outcome.ALREADY_EXISTS
    assert len(tutor.list_course_exchanges(world.db, classroom.course, classroom.instructor, 0)) == 1


def test_the_largest_exchange_fits_an_envelope() -> None:
    content = ExchangeContent(
        bytes(tutor_messages.TutorQuestion.MAX_BYTES), bytes(tutor_messages.TutorAnswer.MAX_BYTES), "", ""
    )
    context = item_encryption.EncryptionContext("exchange", 1, 0, 3, bytes(16), 0)
    ciphertext = item_encryption.encrypt_item(bytes(32), wire.encode(content), context, content.padding_size)
    assert len(ciphertext) <= limits.MAX_CIPHERTEXT_BYTES
    exchange = TutorExchange(
        limits.MAX_NUMBER,
        limits.MAX_NUMBER,
        bytes(16),
        START,
        limits.MAX_NUMBER,
        1,
        replace(fake_encrypted_item(student=1), ciphertext=ciphertext),
    )
    assert len(exchange.body()) < 64 * 1024 - 400
    with pytest.raises(CommandError):
        replace(
            exchange, content=replace(exchange.content, ciphertext=bytes(limits.MAX_CIPHERTEXT_BYTES + 1))
        ).body()
    with pytest.raises(CommandError):
        replace(exchange, conversation=bytes(15)).body()


# --- documents and hosts ---


def test_course_documents_are_current_and_not_archived(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    notes = world.add_material(instructor, classroom.course, "Notes")
    archived = world.add_material(instructor, classroom.course, "Gone")
    old = world.add_assignment(instructor, classroom.course, "Old")
    world.add_material(
        classroom.other_instructor, world.add_course(classroom.other_instructor, title="Art"), "Colours"
    )
    world.accept(instructor, MaterialArchive(archived, True))
    world.accept(instructor, AssignmentArchive(old, True))
    world.accept(instructor, MaterialEdit(notes, notes, Material("Notes 2", make_file_set("Notes 2.pdf", 5))))
    world.accept(
        instructor,
        AssignmentEdit(
            classroom.assignment,
            classroom.assignment,
            Assignment("Essay 2", "Write more.", make_file_set("Task.pdf"), NOW, ZONE, 100),
        ),
    )
    essay, material = tutor.list_course_documents(world.db, classroom.course)
    assert essay == DocumentRow(
        classroom.assignment,
        DocumentKind.ASSIGNMENT,
        "Essay 2",
        "Write more.",
        make_file_set("Task.pdf"),
    )
    assert material == DocumentRow(
        notes, DocumentKind.MATERIAL, "Notes 2", "", make_file_set("Notes 2.pdf", 5)
    )


def test_gpu_hosts_are_the_tagged_machines_that_are_not_retired(world: World) -> None:
    token = world.add_token()
    tagged = [world.add_machine(token, name) for name in ("B", "C")]
    assert machines.gpu_host_ids(world.db) == []
    for machine in tagged:
        world.accept(ADMIN, MachineUpdate(machine, None, None, True, False))
    assert machines.gpu_host_ids(world.db) == tagged
    world.accept(ADMIN, MachineUpdate(tagged[0], None, None, False, False))
    world.accept(ADMIN, MachineUpdate(tagged[1], None, None, None, True))
    assert machines.gpu_host_ids(world.db) == []


def test_timed_setting_applies_from_its_start_through_its_last_minute() -> None:
    setting = TutorSettingRow(1, 0, "", 1, TutorMode.OFF, 60_000, 120_000, None, "An exam.")
    assert [setting.is_active_at(now) for now in (59_999, 60_000, 179_999, 180_000)] == [
        False,
        True,
        True,
        False,
    ]
