"""School settings, disaster recovery epochs and rules version upgrades."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import deadlines, limits, rules
from lms_desktop.school.courses import assignments
from lms_desktop.school.courses.courses import CourseArchive, CourseEnrol, CourseUnenrol
from lms_desktop.school.deadlines import Timing
from lms_desktop.school.machines import machines
from lms_desktop.school.machines.lifecycle import (
    MAX_SKIPPED_EPOCHS,
    RulesUpgrade,
    SchoolEdit,
    SchoolRecovery,
    get_school,
    is_unsupported_upgrade,
    list_epochs,
    next_rules_version,
    shift_timestamps_back,
)
from lms_desktop.school.machines.machines import MachineAddress, MachineUpdate
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.recovery_kit import current_kit
from lms_desktop.school.schema import CommandError
from lms_desktop.school.submissions import submission_status
from lms_desktop.school.submissions.submissions import SubmissionWithdraw
from lms_desktop.trust.genesis import FirstMachine
from lms_desktop.trust.statements import (
    Statement,
    recovery_statement,
)
from tests.school.first_week import FirstWeek
from tests.school.world import (
    ADMIN,
    DAY,
    MACHINE_A,
    NEXT_RULES_VERSION,
    RECOVERY,
    START,
    Classroom,
    World,
    seed,
    signing_key_for,
)


def test_the_school_is_renamed(world: World) -> None:
    applied = world.apply(ADMIN, SchoolEdit("Hillside College", "America/New_York"))
    assert applied.result.changes == Changes.SCHOOL | Changes.AUDIT
    (row,) = get_school(world.db)
    assert (row.name, row.zone, current_kit(world.db).encryption, row.epoch) == (
        "Hillside College",
        "America/New_York",
        RECOVERY.encryption.public,
        1,
    )
    assert world.audit(1)[0].message == (
        "Ada Admin set the school's name and time zone to “Hillside College” (America/New_York)."
    )


def test_student_pins_can_be_enabled(world: World) -> None:
    assert not get_school(world.db)[0].student_pins
    world.accept(ADMIN, SchoolEdit("Hillside School", "Europe/Oslo", student_pins=True))
    assert get_school(world.db)[0].student_pins
    assert world.audit(1)[0].message.endswith("(Europe/Oslo) and allowed student PINs.")


def test_safety_message_is_stored_and_audited(world: World) -> None:
    assert get_school(world.db)[0].safety_message == ""
    message = "Call the school nurse:\n555 0142"
    world.accept(ADMIN, SchoolEdit("Hillside School", "Europe/Oslo", safety_message=message))
    assert get_school(world.db)[0].safety_message == message
    assert world.audit(1)[0].message.endswith("(Europe/Oslo) and changed the safety message.")
    world.accept(
        ADMIN, SchoolEdit("Hillside School", "Europe/Oslo", student_pins=True, safety_message=message)
    )
    assert world.audit(1)[0].message.endswith("(Europe/Oslo) and allowed student PINs.")
    with pytest.raises(CommandError, match="longer than 1000"):
        SchoolEdit("Hillside School", "Europe/Oslo", safety_message="x" * 1_001).body()


def test_changing_time_zone_does_not_move_due_dates(classroom: Classroom) -> None:
    """Five minutes before the due date, the school moves to a zone where it is still the day before."""
    world, due = classroom.world, START + 3 * DAY
    submission = world.accept(classroom.ann, world.make_submission(classroom.assignment))
    world.now = due - 6 * 60_000
    before = submission_status.list_student_statuses(world.db, classroom.ann)
    world.accept(ADMIN, SchoolEdit("Hillside School", "Pacific/Pago_Pago"))
    assert submission_status.list_student_statuses(world.db, classroom.ann) == before
    assert assignments.get_assignment(world.db, classroom.assignment)[0].content.zone == "Europe/Oslo"
    (row,) = submission_status.list_outstanding_assignments(world.db, classroom.bo, world.now)
    assert row.due == due
    world.now = due - 60_000
    world.accept(classroom.ann, SubmissionWithdraw(submission))
    world.now = due - 60_000
    world.accept(classroom.ann, world.make_submission(classroom.assignment, submission))
    world.accept(classroom.bo, world.make_submission(classroom.assignment, queued_at=due + 60_000))
    timings = [
        row.timing
        for row in submission_status.list_assignment_statuses(
            world.db, classroom.assignment, classroom.instructor
        )
    ]
    assert timings == [Timing.ON_TIME, Timing.LATE]


def test_days_are_counted_in_the_current_time_zone(classroom: Classroom) -> None:
    """A due date falls on another calendar day in Honolulu, but the time remaining is the same."""
    world, due = classroom.world, START + 3 * DAY
    at_noon_before = due - DAY
    world.accept(ADMIN, SchoolEdit("Hillside School", "Pacific/Honolulu"))
    (row,) = submission_status.list_outstanding_assignments(world.db, classroom.ann, at_noon_before)
    zone = get_school(world.db)[0].zone
    assert deadlines.format_time_left(row.due, at_noon_before, zone) == "1 day left"
    assert deadlines.format_time_left(row.due, due - 13 * 3_600_000, zone) == "13 hours left"


def test_unknown_time_zone_does_not_break_queries(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, SchoolEdit("Hillside School", "Mars/Olympus_Mons"))
    assert get_school(world.db)[0].zone == "Mars/Olympus_Mons"
    (row,) = submission_status.list_outstanding_assignments(world.db, classroom.ann, START)
    assert deadlines.format_time_left(row.due, START, "Mars/Olympus_Mons") == "3 days left"
    assert [
        status.name
        for status in submission_status.list_missing_submissions(
            world.db, classroom.instructor, row.due + deadlines.DAY
        )
    ] == ["Ann Lee", "Bo Chan"]


def test_recovery_starts_an_epoch_with_one_machine() -> None:
    school = FirstWeek()
    world = school.world
    token = world.add_token()
    second = world.add_machine(token, "B")
    applied = world.apply(ADMIN, world.make_recovery())
    assert applied.result.code == Outcome.ACCEPTED
    assert applied.result.changes == Changes.MACHINES | Changes.SCHOOL | Changes.AUDIT
    assert isinstance(applied.command, SchoolRecovery)
    machine = applied.command.machine
    assert applied.result.effects == (2, machine)
    rows = machines.list_machines(world.db)
    assert [row.machine for row in rows if row.active] == [machine]
    assert [row.machine for row in rows if row.storage_node] == [machine]
    assert {MACHINE_A, second, school.guest} < {row.machine for row in rows}, (
        "their receipts remain verifiable"
    )
    assert not any(row.active for row in machines.list_tokens(world.db))
    first, last = list_epochs(world.db)
    assert (first.epoch, first.position, first.author, first.machine) == (1, 1, ADMIN, MACHINE_A)
    assert (last.epoch, last.position, last.timestamp, last.author, last.machine) == (
        2,
        world.index,
        world.now,
        ADMIN,
        machine,
    )
    assert get_school(world.db)[0].epoch == 2
    assert world.audit(1)[0].message == ("Ada Admin recovered the school from computer Z (epoch 2).")
    world.accept(school.ann, world.make_submission(school.assignment), attestations=(machine,))


def test_first_machines_to_rejoin_become_storage_nodes(world: World) -> None:
    for name in ("B", "C", "D"):
        world.add_machine(world.add_token("Lab " + name), name)
    world.accept(ADMIN, world.make_recovery())
    token = world.add_token("New lab")
    storage_nodes = [
        world.apply(token, world.make_join(token, name)).result.effects[1] for name in ("E", "F", "G")
    ]
    assert storage_nodes == [True, True, False]


def test_recovery_requires_next_epoch_and_new_proven_keys(world: World) -> None:
    for invalid in (
        world.make_recovery(3 + MAX_SKIPPED_EPOCHS),
        world.make_recovery(machine=99),
        world.make_recovery(machine=ADMIN),
    ):
        assert world.reject(ADMIN, invalid) is Outcome.EPOCH_OUT_OF_ORDER
    assert world.reject(ADMIN, world.make_recovery(name="A")) is Outcome.KEY_TAKEN
    valid = world.make_recovery()
    taken = replace(valid.info, curve_public=seed("A curve"))
    assert world.reject(ADMIN, replace(valid, info=taken)) is Outcome.KEY_TAKEN
    for changed in (
        replace(valid.info, hardware=seed("x")),
        replace(valid.info, incarnation=bytes([1]) * 16),
        replace(valid.info, curve_public=seed("x")),
    ):
        assert world.reject(ADMIN, replace(valid, info=changed)) is Outcome.BAD_KEY_PROOF
    world.accept(ADMIN, valid)
    assert world.reject(ADMIN, world.make_recovery(2, "Y")) is Outcome.EPOCH_OUT_OF_ORDER
    world.accept(ADMIN, world.make_recovery(3, "Y"))


@pytest.mark.parametrize("change", ["cluster", "author", "epoch"])
def test_proof_is_bound_to_cluster_administrator_and_epoch(change: str) -> None:
    base = {"cluster": bytes(32), "author": 1, "epoch": 2}
    other = {"cluster": bytes([1]) * 32, "author": 2, "epoch": 3}
    key = signing_key_for("z").public
    facts = FirstMachine(key, key, "Z", "10.0.0.9", 1, 2, bytes(16), key)

    def proof(fields: dict[str, object]) -> Statement:
        return recovery_statement(
            fields["cluster"],  # type: ignore[arg-type]
            fields["author"],  # type: ignore[arg-type]
            fields["epoch"],  # type: ignore[arg-type]
            facts,
        )

    assert proof(base) != proof(base | {change: other[change]})


def test_recovery_proof_matches_test_vector() -> None:
    school = (bytes(range(32)), 3)
    signing, curve, hardware, incarnation = (
        bytes([n]) * size for n, size in ((1, 32), (2, 32), (3, 32), (4, 16))
    )
    machine = FirstMachine(signing, curve, "Z", "10.0.0.9", 1, 2, incarnation, hardware)
    assert recovery_statement(*school, 2, machine).message.hex() == (
        "25a7be31dc7f0d2481d830b05564cd896f582e01288ce1e3149d61f9150d7699"
    )


def halts_node(world: World, author: int, version: int) -> bool:
    """Return whether a node with the current rules halts at this upgrade command."""
    command = RulesUpgrade(version)
    context = rules.CommandContext(1 << 40, world.now, author, bytes(16), 0, world.genesis.cluster_id)
    return is_unsupported_upgrade(world.db, command.KIND, command.body(), context)


def test_only_a_valid_rules_upgrade_halts_an_outdated_node(world: World) -> None:
    student = world.add_person("ann")
    assert [halts_node(world, author, NEXT_RULES_VERSION) for author in (ADMIN, student, MACHINE_A, 99)] == [
        True
    ] + 3 * [False]
    assert not halts_node(world, ADMIN, 1_000_000), "a mistyped version does not halt the cluster"
    assert world.reject(ADMIN, RulesUpgrade(1_000_000)) is Outcome.INVALID_RULES_VERSION
    world.accept(ADMIN, RulesUpgrade(NEXT_RULES_VERSION))
    assert world.reject(ADMIN, RulesUpgrade(NEXT_RULES_VERSION)) is Outcome.INVALID_RULES_VERSION


def test_rules_upgrade_once_all_recent_machines_support_them(world: World) -> None:
    b, c = (world.add_machine(world.add_token(f"Lab {name}"), name) for name in "BC")

    def updated(machine: int) -> int | None:
        world.accept(machine, MachineAddress("10.0.0.9", 1, 2, bytes(16), NEXT_RULES_VERSION))
        return next_rules_version(world.db, world.now)

    assert [updated(machine) for machine in (MACHINE_A, b)] == [None, None]
    assert world.reject(b, RulesUpgrade(NEXT_RULES_VERSION)) is Outcome.INVALID_RULES_VERSION
    assert updated(c) == NEXT_RULES_VERSION
    assert halts_node(world, b, NEXT_RULES_VERSION)
    world.accept(b, RulesUpgrade(NEXT_RULES_VERSION))
    assert next_rules_version(world.db, world.now) is None


def test_removed_or_long_offline_machine_does_not_block_upgrade(world: World) -> None:
    world.add_machine(world.add_token(), "B")
    removed = world.add_machine(world.add_token("Lab 2"), "C")
    world.now += limits.MACHINE_STALE_AFTER_MS - 600_000
    world.accept(MACHINE_A, MachineAddress("10.0.0.9", 1, 2, bytes(16), NEXT_RULES_VERSION))
    assert next_rules_version(world.db, world.now) is None
    world.accept(ADMIN, MachineUpdate(removed, None, None, None, True))
    world.now += 600_000
    assert next_rules_version(world.db, world.now) == NEXT_RULES_VERSION


def test_a_clock_correction_moves_every_recorded_time() -> None:
    school = FirstWeek()
    world = school.world
    world.accept(school.instructor, CourseUnenrol(school.course, (school.bo,)))
    world.accept(school.instructor, CourseEnrol(school.course, (school.bo,)))
    world.accept(school.ann, world.make_exchange(school.course))
    world.add_thread(school.ann, school.course)
    world.accept(ADMIN, CourseArchive(school.course, True))
    shift_timestamps_back(world.db, START, world.now, 365 * DAY)
    columns = world.db.execute(
        "SELECT t.name, c.name FROM sqlite_master t JOIN pragma_table_info(t.name) c WHERE t.type = 'table'"
    ).fetchall()
    unmoved = [
        f"{table}.{column}"
        for table, column in columns
        if world.db.execute(
            f'SELECT 1 FROM {table} WHERE "{column}" BETWEEN ? AND ?', (START, world.now)
        ).fetchone()
    ]
    assert unmoved == []
