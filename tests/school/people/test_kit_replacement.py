"""Replacing the recovery kit, and who wins when the kit and an administrator conflict."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.people.recovery_kit import build_registration
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.audit.retention import RetentionSet
from lms_desktop.school.courses.courses import Course, CourseCreate, CourseSetStaff
from lms_desktop.school.courses.key_holders import (
    CourseConfirmKit,
    CourseRepairKeys,
    CourseRotateKey,
    list_courses_awaiting_kit,
)
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.machines.machines import MachineUpdate, TokenAdd
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import (
    PersonAdd,
    PersonInvite,
    PersonRename,
    PersonSetActive,
    PersonSetRole,
    Role,
    is_established,
)
from lms_desktop.school.people.recovery_kit import (
    FIRST_KIT,
    KitConfirm,
    KitReplace,
    KitStatus,
    KitSuspend,
    backup_kits,
    current_kit,
    get_kit,
    get_trusted_kit,
    list_kits,
    registered_kit,
)
from lms_desktop.school.rollover.provisioning import CourseProvision
from lms_desktop.school.waits import WaitCancel, list_waits
from lms_desktop.school.year_archives import YearFilesFree
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.statements import kit_replacement_statement
from tests.school.world import (
    ADMIN,
    DAY,
    MACHINE_A,
    RECOVERY,
    Classroom,
    World,
    make_generation,
    seed,
)

SECOND = RecoveryKey(b"2" * 16)
THIRD = RecoveryKey(b"3" * 16)


def print_kit(world: World, new: RecoveryKey, old: RecoveryKey | None = None, author: int = ADMIN) -> int:
    world.accept(author, world.make_replacement(new, old, author))
    return list_kits(world.db)[-1].generation


def appoint(world: World, username: str = "nia") -> int:
    kit = registered_kit(world.db) or world.register_kit()
    appointment = world.make_appointment(username)
    world.accept(kit, appointment)
    return appointment.person


def suspension(world: World) -> KitSuspend:
    return KitSuspend(get_kit(world.db)[0].state)


def statuses(world: World) -> list[KitStatus]:
    return [kit.status for kit in list_kits(world.db)]


def test_without_the_old_kit_a_new_one_signs_only_after_the_wait(world: World) -> None:
    old = world.register_kit()
    new = print_kit(world, SECOND)
    assert backup_kits(world.db) == (RECOVERY.encryption.public, SECOND.encryption.public)
    assert world.reject(new, world.make_appointment("nia")) is Outcome.KIT_NOT_REGISTERED
    world.pass_wait()
    assert backup_kits(world.db) == (SECOND.encryption.public,)
    assert world.reject(old, world.make_appointment("nia")) is Outcome.KIT_NOT_REGISTERED
    assert world.reject(ADMIN, world.make_registration()) is Outcome.BAD_KEY_PROOF
    assert world.reject(ADMIN, world.make_replacement(THIRD, RECOVERY)) is Outcome.BAD_KEY_PROOF
    world.accept(new, world.make_appointment("nia"))


def test_even_a_suspended_kit_is_replaced_at_once_and_a_pending_one_is_cancelled(world: World) -> None:
    world.register_kit()
    print_kit(world, SECOND)
    world.accept(ADMIN, suspension(world))
    assert world.reject(ADMIN, suspension(world)) is Outcome.KIT_NOT_REGISTERED
    assert statuses(world) == [KitStatus.CURRENT, KitStatus.PENDING]
    assert print_kit(world, THIRD, RECOVERY) == registered_kit(world.db)
    assert statuses(world) == [KitStatus.REPLACED, KitStatus.CANCELLED, KitStatus.CURRENT]
    assert not list_waits(world.db)


def test_a_replacement_is_bound_to_its_author_keys_and_state(world: World) -> None:
    other = world.add_person("other", Role.ADMINISTRATOR)
    teacher = world.add_person("teacher", Role.INSTRUCTOR)
    assert world.reject(teacher, world.make_replacement(SECOND, None, teacher)) is Outcome.NOT_ADMINISTRATOR
    command = world.make_replacement(SECOND)
    assert world.reject(other, command) is Outcome.BAD_KEY_PROOF
    assert world.reject(ADMIN, replace(command, encryption=THIRD.encryption.public)) is Outcome.BAD_KEY_PROOF
    print_kit(world, THIRD)
    assert world.reject(ADMIN, command) is Outcome.KIT_STATE_CHANGED


def test_a_new_kit_needs_valid_keys_of_its_own(world: World) -> None:
    world.register_kit()
    state = get_kit(world.db)[0].state
    for encryption, key, outcome in (
        (bytes(32), SECOND.signing, Outcome.INVALID),
        (RECOVERY.encryption.public, SECOND.signing, Outcome.KEY_TAKEN),
        (SECOND.encryption.public, RECOVERY.signing, Outcome.KEY_TAKEN),
    ):
        proof = kit_replacement_statement(
            world.genesis.cluster_id, state, ADMIN, encryption, key.public
        ).sign(key)
        assert world.reject(ADMIN, KitReplace(state, encryption, key.public, proof, None)) is outcome


@pytest.mark.parametrize("remedy", ["cancel", "reset", "suspend", "withdraw"])
def test_a_stolen_kit_cannot_replace_itself_in_time(world: World, remedy: str) -> None:
    thief = appoint(world)
    print_kit(world, SECOND, RECOVERY, thief)
    probation, replacement = list_waits(world.db)
    world.reject(thief, WaitCancel(probation.wait))
    commands = {"reset": PersonInvite(thief, seed("reset")), "suspend": suspension(world)}
    world.accept(thief if remedy == "withdraw" else ADMIN, commands.get(remedy, WaitCancel(replacement.wait)))
    world.pass_wait()
    assert statuses(world) == [KitStatus.CURRENT, KitStatus.CANCELLED]


def test_only_an_established_administrator_stops_a_colleagues_kit(world: World) -> None:
    thief = appoint(world)
    print_kit(world, SECOND)
    for person in (thief, world.add_person("teacher", Role.INSTRUCTOR)):
        world.reject(person, WaitCancel(list_waits(world.db)[-1].wait))
    world.reject(thief, world.make_replacement(THIRD, RECOVERY, thief))


def test_appointments_cannot_fend_off_a_suspension(world: World) -> None:
    first = appoint(world)
    command = suspension(world)
    second = appoint(world, "eve")
    assert world.restored("copy").reject(ADMIN, command) is Outcome.KIT_STATE_CHANGED
    world.accept(ADMIN, command)
    assert not list_waits(world.db)
    for thief in (first, second):
        assert world.reject(thief, PersonRename(thief, "Eve", "eve")) is Outcome.AUTHOR_INACTIVE


def test_a_provisional_administrator_runs_the_school_but_cannot_take_it_over(world: World) -> None:
    teacher = world.add_person("teacher", Role.INSTRUCTOR)
    workstation = world.add_machine(world.add_token(), "B")
    world.accept(ADMIN, MachineUpdate(workstation, None, False, None, False))
    nia = appoint(world)
    for command in (
        PersonAdd("Eve", "eve", Role.ADMINISTRATOR, seed("eve")),
        PersonInvite(ADMIN, seed("reset")),
        PersonSetActive(ADMIN, False),
        PersonSetRole(ADMIN, Role.INSTRUCTOR),
        PersonSetRole(teacher, Role.ADMINISTRATOR),
        PersonRename(ADMIN, "Gone", "gone"),
        Purge((2,), "Reason"),
        RetentionSet(1),
        RulesUpgrade(2),
        YearFilesFree(1, (bytes(12),)),
        TokenAdd("Mine", seed("token"), seed("curve"), 1, world.now + DAY),
        MachineUpdate(workstation, None, True, None, False),
        MachineUpdate(workstation, None, None, None, True),
        suspension(world),
        build_registration(world.genesis.cluster_id, RECOVERY, get_kit(world.db)[0].state, nia),
    ):
        assert world.reject(nia, command) is Outcome.PROVISIONAL_ADMINISTRATOR, command
    world.accept(nia, PersonInvite(teacher, seed("reset")))
    world.accept(nia, PersonRename(nia, "Nia Okoro", "nia"))
    world.accept(nia, MachineUpdate(MACHINE_A, "Desk", None, None, False))


def test_a_restore_restarts_the_waits_of_a_kit_and_an_administrator(world: World) -> None:
    nia = appoint(world)
    new = print_kit(world, SECOND)
    restored = world.restored("copy")
    for before, after in zip(list_waits(world.db), list_waits(restored.db), strict=True):
        assert before.start_id != after.start_id
    restored.pass_wait()
    assert is_established(restored.db, nia)
    assert current_kit(restored.db).generation == new


@pytest.mark.parametrize("case", ["separate", "retains", "in place", "by an administrator", "late"])
def test_only_a_separate_copy_of_the_school_skips_one_probation(world: World, case: str) -> None:
    kit = world.register_kit()
    machine = world.add_machine(world.add_token(), "Z") if case == "in place" else None
    author = ADMIN if case == "by an administrator" else kit
    recovery = world.make_recovery(machine=machine, author=author)
    world.accept(author, replace(recovery, retained_machines=(MACHINE_A,) if case == "retains" else ()))
    world.now += DAY if case == "late" else 0
    assert is_established(world.db, appoint(world)) == (case == "separate")
    assert not is_established(world.db, appoint(world, "eve"))


def test_only_a_holders_confirmation_gives_a_course_to_a_new_kit(classroom: Classroom) -> None:
    world = classroom.world
    teacher = classroom.instructor
    course = classroom.course
    kit = print_kit(world, SECOND)
    generation = make_generation(teacher, number=2, parent_generation=kit)
    confirmation = CourseConfirmKit(course, generation)
    assert world.reject(teacher, confirmation) is Outcome.WRONG_GENERATION
    world.pass_wait()
    for kind in (CourseRotateKey, CourseSetStaff):
        assert world.reject(teacher, kind(course, generation)) is Outcome.WRONG_GENERATION
    assert world.reject(ADMIN, confirmation) is Outcome.NOT_STAFF
    with_admin = make_generation(teacher, ADMIN, number=2, parent_generation=kit)
    assert world.reject(teacher, CourseConfirmKit(course, with_admin)) is Outcome.STAFF_MISMATCH
    assert [row.course for row in list_courses_awaiting_kit(world.db, teacher)] == [course]
    assert not list_courses_awaiting_kit(world.db, ADMIN)
    assert get_trusted_kit(world.db, teacher)[0].generation == FIRST_KIT
    world.accept(teacher, confirmation)
    assert not list_courses_awaiting_kit(world.db, teacher)
    newcomer = world.add_person("newcomer", Role.INSTRUCTOR)
    assert not get_trusted_kit(world.db, newcomer)
    assert world.reject(newcomer, KitConfirm(FIRST_KIT)) is Outcome.KIT_STATE_CHANGED
    world.accept(newcomer, KitConfirm(kit))
    for person in (ADMIN, newcomer):
        assert get_trusted_kit(world.db, person)[0].generation == kit
    repair = CourseRepairKeys(course, make_generation(ADMIN, number=3, parent_generation=kit))
    assert world.reject(ADMIN, world.sign_repair(repair)) is Outcome.BAD_KEY_PROOF
    world.accept(ADMIN, world.sign_repair(repair, SECOND))


def test_a_pending_kit_gets_no_new_course(world: World) -> None:
    generation = make_generation(ADMIN, parent_generation=print_kit(world, SECOND))
    assert world.reject(ADMIN, CourseCreate(Course("Art", "", ""), generation)) is Outcome.WRONG_GENERATION
    assert get_trusted_kit(world.db, ADMIN)[0].generation == FIRST_KIT


def test_an_administrator_cannot_make_a_forged_key_good_with_her_own_kit(classroom: Classroom) -> None:
    world = classroom.world
    course = classroom.course
    kit = print_kit(world, SECOND)
    world.pass_wait()
    for number in (2, 3):
        world.accept(ADMIN, CourseSetStaff(course, make_generation(ADMIN, number=number)))
    confirmation = CourseConfirmKit(course, make_generation(ADMIN, number=4, parent_generation=kit))
    assert world.reject(ADMIN, confirmation) is Outcome.UNVOUCHED_KEY
    repair = CourseRepairKeys(course, make_generation(ADMIN, number=4))
    assert world.reject(ADMIN, world.sign_repair(repair, SECOND)) is Outcome.BAD_KEY_PROOF
    world.accept(ADMIN, world.sign_repair(repair))
    world.accept(ADMIN, CourseSetStaff(course, make_generation(ADMIN, number=5)))
    world.accept(ADMIN, CourseConfirmKit(course, make_generation(ADMIN, number=6, parent_generation=kit)))


@pytest.mark.parametrize("kind", [CourseRotateKey, CourseSetStaff])
def test_a_provisioned_course_is_unusable_until_its_teacher_confirms_the_kit(
    world: World, kind: type[CourseSetStaff]
) -> None:
    teacher = world.add_person("teacher", Role.INSTRUCTOR)
    kit = print_kit(world, SECOND)
    world.pass_wait()
    first = make_generation(teacher, parent_generation=kit)
    course = world.accept(ADMIN, CourseProvision(Course("Art", "", ""), first, 0))
    rotation = kind(course, make_generation(teacher, number=2, parent_generation=kit))
    assert world.reject(teacher, rotation) is Outcome.UNCONFIRMED_KIT
    world.accept(teacher, KitConfirm(kit))
    world.accept(teacher, rotation)
