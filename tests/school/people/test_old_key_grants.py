"""What a passphrase change closes, and what it lists."""

from lms_desktop.school.machines.machines import GuestTokenAdd, list_tokens
from lms_desktop.school.people.old_key_grants import OldKeyGrantKind, list_old_key_grants
from lms_desktop.school.people.people import PersonSetActive, PersonSetRole, Role
from lms_desktop.trust.keyring import RecoveryKey
from tests.school.world import ADMIN, DAY, World, seed


def test_a_change_revokes_provisioning_files_and_lists_the_rest(world: World) -> None:
    world.add_machine(world.add_token("Spare"), "B")
    world.accept(ADMIN, GuestTokenAdd("Room", seed("room"), seed("curve"), world.now + DAY))
    world.accept(ADMIN, world.make_replacement(RecoveryKey(b"2" * 16)))
    world.add_person("eve", Role.ADMINISTRATOR)
    world.add_person("ann")
    world.invite("Bo", "bo", Role.STUDENT)
    world.invite("Closed", "closed", Role.INSTRUCTOR)
    assert not list_old_key_grants(world.db, ADMIN)
    world.accept(ADMIN, world.make_passphrase_change(ADMIN, "changed"))
    assert [row.label for row in list_tokens(world.db) if row.active] == ["Room"]
    world.now += 1
    world.add_person("later")
    world.add_machine(world.add_token("Later"), "C")
    assert [(grant.kind, grant.name) for grant in list_old_key_grants(world.db, ADMIN)] == [
        (OldKeyGrantKind.WAIT, ""),
        (OldKeyGrantKind.ADMINISTRATOR, "Eve (eve)"),
        (OldKeyGrantKind.TOKEN, "Room"),
        (OldKeyGrantKind.MACHINE, "B"),
        (OldKeyGrantKind.INVITATION, "Bo (bo)"),
        (OldKeyGrantKind.STUDENT, "Ann (ann)"),
    ]


def test_a_thief_cannot_hide_an_account_behind_a_closed_one(world: World) -> None:
    victim = world.add_person("victim", Role.ADMINISTRATOR)
    accomplice = world.add_person("eve", Role.INSTRUCTOR)
    world.accept(victim, PersonSetRole(accomplice, Role.ADMINISTRATOR))
    world.accept(victim, world.make_passphrase_change(victim, "changed"))
    world.now += 1
    hidden = world.add_person("hidden", Role.INSTRUCTOR)
    world.accept(accomplice, PersonSetRole(hidden, Role.ADMINISTRATOR))
    world.accept(hidden, PersonSetRole(accomplice, Role.STUDENT))
    world.accept(hidden, PersonSetActive(accomplice, False))
    assert [grant.subject for grant in list_old_key_grants(world.db, victim)] == [hidden]
