"""Registering, suspending and replacing the recovery kit, and what it may sign."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.people.recovery_kit import build_registration
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.key_holders import CourseRepairKeys
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonAdd, PersonSetActive, Role
from lms_desktop.school.people.recovery_kit import MAX_EVENTS_PER_KIND, KitSuspend, get_kit, list_kit_events
from lms_desktop.school.rules import get_principal
from lms_desktop.trust.keyring import RecoveryKey
from tests.school.world import ADMIN, MACHINE_A, RECOVERY, Classroom, World, make_generation


def suspend(world: World) -> KitSuspend:
    command = KitSuspend(get_kit(world.db)[0].state)
    world.accept(ADMIN, command)
    return command


def test_appointed_administrator_replaces_the_only_one_and_every_step_is_audited() -> None:
    world = World()
    kit = world.register_kit()
    appointment = world.make_appointment("nia")
    world.accept(kit, appointment)
    world.pass_wait()
    suspend(world)
    suspended, _witnessed, appointed, registered = (row.message for row in world.audit(4))
    assert registered.endswith("registered the recovery kit.")
    assert appointed == "The recovery kit appointed Nia as an administrator."
    assert suspended.endswith("suspended the recovery kit.")
    world.accept(appointment.person, PersonSetActive(ADMIN, False))


def test_administrator_without_the_kit_cannot_register_it() -> None:
    world = World()
    thief = world.add_person("thief", Role.ADMINISTRATOR)
    genuine = world.make_registration()
    own = build_registration(world.genesis.cluster_id, RecoveryKey.generate(), genuine.state, thief)
    assert world.reject(thief, own) is Outcome.BAD_KEY_PROOF
    assert world.reject(thief, genuine) is Outcome.BAD_KEY_PROOF
    world.accept(ADMIN, genuine)
    suspend(world)
    replayed = replace(genuine, state=get_kit(world.db)[0].state)
    assert world.reject(ADMIN, replayed) is Outcome.BAD_KEY_PROOF


def test_registered_kit_signs_with_the_key_in_the_genesis_record() -> None:
    world = World()
    kit = get_principal(world.db, world.register_kit())
    assert kit is not None
    assert kit.public == world.genesis.recovery_signing_public


def test_suspended_kit_signs_nothing_until_it_is_registered_anew() -> None:
    world = World()
    registration = world.make_registration()
    kit = world.register_kit()
    suspension = suspend(world)
    for command in (world.make_appointment("nia"), world.make_recovery(author=kit)):
        assert world.reject(kit, command) is Outcome.KIT_NOT_REGISTERED
    assert world.reject(ADMIN, registration) is Outcome.KIT_STATE_CHANGED
    assert world.register_kit() == kit
    assert world.reject(ADMIN, suspension) is Outcome.KIT_STATE_CHANGED
    world.accept(kit, world.make_recovery(author=kit))
    world.accept(kit, world.make_appointment("nia"))


@pytest.mark.parametrize("event", ["used", "registered again", "new epoch", "ID taken"])
def test_stale_appointment_is_rejected(event: str) -> None:
    world = World()
    kit = world.register_kit()
    appointment = world.make_appointment("nia")
    match event:
        case "used":
            world.accept(kit, appointment)
        case "registered again":
            world.register_kit()
        case "new epoch":
            world.accept(ADMIN, world.make_recovery())
        case "ID taken":
            world.add_person("ann")
    assert world.reject(kit, appointment) is Outcome.KIT_STATE_CHANGED


def test_appointment_cannot_be_replayed_after_a_second_restore_of_the_same_backup() -> None:
    backup = World()
    kit = backup.register_kit()
    first = backup.restored("first", kit)
    second = backup.restored("second", kit)
    assert second.reject(ADMIN, first.make_registration()) is Outcome.KIT_STATE_CHANGED
    appointment = first.make_appointment("nia")
    first.accept(kit, appointment)
    assert second.reject(kit, appointment) is Outcome.KIT_STATE_CHANGED


def test_registrations_cannot_hide_an_appointment() -> None:
    world = World()
    kit = world.register_kit()
    world.accept(kit, world.make_appointment("nia"))
    for _ in range(2 * MAX_EVENTS_PER_KIND):
        world.register_kit()
    events = list_kit_events(world.db, 0)
    assert len(events) == MAX_EVENTS_PER_KIND + 1
    assert events[-1].name == "Nia"


def test_only_the_kit_can_declare_a_key_chain_repaired() -> None:
    room = Classroom()
    unsigned = CourseRepairKeys(room.course, make_generation(room.instructor, number=2))
    signed = room.world.sign_repair(unsigned)
    with_forger = replace(signed, generation=make_generation(room.instructor, ADMIN, number=2))
    for command in (unsigned, with_forger):
        assert room.world.reject(ADMIN, command) is Outcome.BAD_KEY_PROOF
    room.world.accept(ADMIN, signed)


def test_a_kit_whose_key_someone_else_uses_is_not_registered(world: World) -> None:
    world.accept(ADMIN, PersonAdd("Eve", "eve", Role.STUDENT, RECOVERY.signing.public))
    assert world.reject(ADMIN, world.make_registration()) is Outcome.KEY_TAKEN


def test_an_appointed_administrator_needs_valid_keys_of_her_own(world: World) -> None:
    kit = world.register_kit()
    appointment = world.make_appointment("nia")
    assert world.reject(kit, replace(appointment, signing=RECOVERY.signing.public)) is Outcome.KEY_TAKEN
    assert world.reject(kit, replace(appointment, encryption=bytes(32))) is Outcome.INVALID


def test_a_repair_of_an_unknown_course_is_rejected(world: World) -> None:
    repair = world.sign_repair(CourseRepairKeys(404, make_generation(ADMIN, number=2)))
    assert world.reject(ADMIN, repair) is Outcome.UNKNOWN_COURSE


def test_nobody_else_is_told_that_they_are_provisional(world: World) -> None:
    teacher = world.add_person("teacher", Role.INSTRUCTOR)
    purge = Purge((world.index + 99,), "Reason")
    for command in (world.make_registration(), purge):
        assert world.reject(teacher, command) is Outcome.NOT_ADMINISTRATOR
    assert world.reject(ADMIN, purge) is Outcome.UNKNOWN_ENTRY
    assert world.reject(MACHINE_A, RulesUpgrade(9)) is Outcome.INVALID_RULES_VERSION
