"""Accounts, invitations and personal keys."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import rules
from lms_desktop.school.audit import audit
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.courses import Course, CourseCreate, CourseUnenrol
from lms_desktop.school.machines import lifecycle, machines
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people import people
from lms_desktop.school.people.people import (
    InvitationAccept,
    InvitationState,
    PersonAdd,
    PersonInvite,
    PersonRename,
    PersonSetActive,
    Role,
    WrappedKeysSet,
)
from lms_desktop.school.rules import PrincipalKind
from lms_desktop.school.schema import CommandError
from lms_desktop.trust.errors import InvalidKeyError
from lms_desktop.trust.genesis import Genesis
from lms_desktop.trust.primitives import encrypt_box
from lms_desktop.trust.statements import (
    acceptance_statement,
)
from tests.school.world import (
    ADMIN,
    MACHINE_A,
    NEXT_RULES_VERSION,
    Classroom,
    World,
    initial_world,
    make_generation,
    make_genesis,
    seed,
    signing_key_for,
)


def test_genesis_creates_administrator_and_first_machine(world: World) -> None:
    (row,) = lifecycle.get_school(world.db)
    assert (row.cluster_id, row.name, row.zone) == (
        world.genesis.cluster_id,
        "Hillside School",
        "Europe/Oslo",
    )
    (keys,) = people.list_keys_by_username(world.db, "ada")  # set by her first command
    assert (keys.person, keys.role, keys.key, keys.signing) == (
        ADMIN,
        Role.ADMINISTRATOR,
        1,
        signing_key_for("ada").public,
    )
    assert keys.wrapped is None
    (machine,) = machines.list_machines(world.db)
    assert (machine.machine, machine.storage_node, machine.active) == (MACHINE_A, True, True)


def test_administrator_name_is_outside_genesis_and_erasable() -> None:
    world = initial_world().copy()
    assert b"ada" not in world.genesis.raw.lower()
    assert world.audit(1)[0].message == "Ada Admin created the school."
    (name_entry,) = audit.list_name_entries(world.db, ADMIN)
    world.accept(ADMIN, PersonRename(ADMIN, "Former member 1", "former.1"))
    world.accept(ADMIN, Purge((name_entry.position,), "She left"))
    assert "ada" not in repr(world.tables()).lower()


def test_genesis_with_newer_rules_requires_update() -> None:
    first = make_genesis()
    newer = Genesis.create(
        signing_key_for("ada"),
        rules_version=NEXT_RULES_VERSION,
        school="S",
        zone="Europe/Oslo",
        administrator=first.administrator,
        machine=first.machine,
        recovery_public=seed("recovery"),
        recovery_signing_public=first.recovery_signing_public,
    )
    with pytest.raises(CommandError, match="Update it on this computer"):
        lifecycle.validate_genesis(newer)


def test_wrapped_keys_are_stored_only_once_and_without_a_new_generation(world: World) -> None:
    world.accept(ADMIN, WrappedKeysSet(b"first"))
    world.accept(ADMIN, WrappedKeysSet(b"second"))
    (keys,) = people.get_person_keys(world.db, ADMIN)
    assert (keys.wrapped, keys.key) == (b"first", 1)
    second, first = world.audit(2)
    assert first.message.endswith("set a new passphrase.")
    assert second.message.endswith("tried to set a passphrase.")


def test_new_person_has_open_invitation_and_no_keys(world: World) -> None:
    person, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    assert (person, invitation) == (3, 4)
    (row,) = people.get_person(world.db, person)
    assert (row.name, row.username, row.role, row.active, row.key) == ("Ann Lee", "ann", 3, True, 0)
    assert row.invitation == invitation
    (invitation_row,) = people.get_invitation(world.db, signing_key_for("invitation ann").public)
    assert (invitation_row.person, invitation_row.state) == (person, InvitationState.OPEN)
    assert rules.get_principal(world.db, person) == rules.Principal(person, PrincipalKind.PERSON, None, True)


def test_rules_allow_duplicate_usernames(world: World) -> None:
    first, _ = world.invite("Ann Lee", "ann", Role.STUDENT)
    world.accept(ADMIN, PersonAdd("Ann Two", "ann", Role.STUDENT, seed("another")))
    both = people.list_keys_by_username(world.db, "ann")
    assert [row.name for row in both] == ["Ann Lee", "Ann Two"]
    assert both[0].person == first


def test_invitation_key_must_be_unique(world: World) -> None:
    world.invite("Ann Lee", "ann", Role.STUDENT)
    duplicate = PersonAdd("Bo", "bo", Role.STUDENT, signing_key_for("invitation ann").public)
    assert world.reject(ADMIN, duplicate) is Outcome.KEY_TAKEN


def test_invitation_is_single_use(world: World) -> None:
    person, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    assert world.apply(invitation, world.make_acceptance(person, "ann")).result.effects == (person, 1)
    (keys,) = people.list_keys_by_username(world.db, "ann")
    assert (keys.signing, keys.encryption, keys.wrapped) == (
        signing_key_for("ann").public,
        seed("ann sealing"),
        seed("ann wrapped"),
    )
    (invitation_row,) = people.get_invitation(world.db, signing_key_for("invitation ann").public)
    assert invitation_row.state == InvitationState.USED
    assert world.reject(invitation, world.make_acceptance(person, "other")) is Outcome.INVITATION_USED


def test_invitation_is_bound_to_its_person(world: World) -> None:
    _, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    other, _ = world.invite("Bo Chan", "bo", Role.STUDENT)
    outcome = world.reject(invitation, world.make_acceptance(other, "bo"))
    assert outcome is Outcome.INVITATION_NOT_FOR_PERSON


def test_acceptance_requires_proof_of_possession(world: World) -> None:
    person, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    acceptance = world.make_acceptance(person, "ann")
    stolen = InvitationAccept(
        person, signing_key_for("victim").public, acceptance.encryption, acceptance.wrapped, acceptance.proof
    )
    assert world.reject(invitation, stolen) is Outcome.BAD_KEY_PROOF


def test_key_of_another_person_is_rejected(world: World) -> None:
    person, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    assert world.reject(invitation, world.make_acceptance(person, "ada")) is Outcome.KEY_TAKEN


def test_reinvitation_revokes_old_invitation_and_replaces_keys(world: World) -> None:
    person = world.add_person("ann")
    old = world.apply(ADMIN, PersonInvite(person, seed("lost invitation code"))).result.effects
    new = world.apply(ADMIN, PersonInvite(person, seed("new invitation code"))).result.effects
    assert new[1] == (old[0],)
    assert isinstance(old[0], int)
    assert isinstance(new[0], int)
    assert world.reject(old[0], world.make_acceptance(person, "ann again")) is Outcome.INVITATION_USED
    assert world.apply(new[0], world.make_acceptance(person, "ann again")).result.effects == (person, 2)
    keys = {row.public for row in people.list_signing_keys(world.db, person)}
    assert keys == {signing_key_for("ann").public, signing_key_for("ann again").public}
    (row,) = people.get_person_keys(world.db, person)
    assert (row.key, row.signing) == (2, signing_key_for("ann again").public)


def test_replaced_key_cannot_be_reused(world: World) -> None:
    person = world.add_person("ann")
    (invitation, _) = world.apply(ADMIN, PersonInvite(person, seed("invitation"))).result.effects
    assert isinstance(invitation, int)
    world.accept(invitation, world.make_acceptance(person, "ann again"))
    other, other_invitation = world.invite("Bo", "bo", Role.STUDENT)
    assert world.reject(other_invitation, world.make_acceptance(other, "ann")) is Outcome.KEY_TAKEN


def test_instructor_can_reinvite_only_own_students(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, PersonInvite(classroom.ann, seed("invitation")))
    outcomes = {
        case: world.reject(author, PersonInvite(person, seed(case)))
        for case, author, person in (
            ("not my student", classroom.other_instructor, classroom.ann),
            ("not my course", classroom.instructor, classroom.outsider),
            ("a colleague", classroom.instructor, classroom.other_instructor),
            ("the administrator", classroom.instructor, ADMIN),
            ("a student", classroom.ann, classroom.bo),
        )
    }
    assert set(outcomes.values()) == {Outcome.NOT_ADMINISTRATOR}
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.bo,)))
    outcome = world.reject(classroom.instructor, PersonInvite(classroom.bo, seed("gone")))
    assert outcome is Outcome.NOT_ADMINISTRATOR


def test_reinvitation_needs_a_new_key(world: World) -> None:
    person, _ = world.invite("Ann Lee", "ann", Role.STUDENT)
    duplicate = PersonInvite(person, signing_key_for("invitation ann").public)
    assert world.reject(ADMIN, duplicate) is Outcome.KEY_TAKEN


def test_deactivation_closes_the_invitation(world: World) -> None:
    person, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    world.accept(ADMIN, PersonSetActive(person, False))
    assert world.reject(invitation, world.make_acceptance(person, "ann")) is Outcome.INVITATION_USED
    world.accept(ADMIN, PersonSetActive(person, True))
    assert world.reject(invitation, world.make_acceptance(person, "ann")) is Outcome.INVITATION_USED


def test_inviting_unknown_person_is_rejected(world: World) -> None:
    assert world.reject(ADMIN, PersonInvite(99, seed("invitation"))) is Outcome.UNKNOWN_PERSON
    assert world.reject(ADMIN, PersonInvite(MACHINE_A, seed("invitation"))) is Outcome.UNKNOWN_PERSON


def test_deactivated_person_is_rejected_until_reactivated(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, PersonSetActive(classroom.ann, False))
    submission = world.make_submission(classroom.assignment)
    assert world.reject(classroom.ann, submission) is Outcome.AUTHOR_INACTIVE
    assert world.dry_run(classroom.ann, submission) is Outcome.AUTHOR_INACTIVE
    world.accept(ADMIN, PersonSetActive(classroom.ann, True))
    world.accept(classroom.ann, submission)


def test_last_usable_administrator_cannot_be_deactivated(world: World) -> None:
    deactivate = PersonSetActive(ADMIN, False)
    assert world.reject(ADMIN, deactivate) is Outcome.LAST_ADMINISTRATOR
    person, invitation = world.invite("Second", "second", Role.ADMINISTRATOR)
    assert world.reject(ADMIN, deactivate) is Outcome.LAST_ADMINISTRATOR
    world.accept(invitation, world.make_acceptance(person, "second"))
    world.accept(ADMIN, deactivate)
    assert world.reject(ADMIN, WrappedKeysSet(b"x")) is Outcome.AUTHOR_INACTIVE


def test_deactivating_unknown_person_is_rejected(world: World) -> None:
    assert world.reject(ADMIN, PersonSetActive(99, False)) is Outcome.UNKNOWN_PERSON


SMALL_ORDER_KEYS = (bytes(32), bytes([1]) + bytes(31), bytes([0xEC]) + bytes([0xFF]) * 30 + bytes([0x7F]))
"""Encrypting to these X25519 keys fails, so one student could block a whole grade release."""


@pytest.mark.parametrize("encryption", SMALL_ORDER_KEYS)
def test_small_order_encryption_key_is_rejected(world: World, encryption: bytes) -> None:
    with pytest.raises(InvalidKeyError):
        encrypt_box(encryption, b"item key")
    person, invitation = world.invite("Ann Lee", "ann", Role.STUDENT)
    statement = acceptance_statement(
        world.genesis.cluster_id, person, signing_key_for("ann").public, encryption, b"wrapped"
    )
    keys = (signing_key_for("ann").public, encryption, b"wrapped", statement.sign(signing_key_for("ann")))
    context = rules.CommandContext(99, world.now, invitation, bytes(16), 0, world.genesis.cluster_id)
    command = InvitationAccept(person, *keys)
    assert rules.apply_command(world.db, command.KIND, command.body(), context).code == Outcome.INVALID
    course = CourseCreate(Course("History", "H1", ""), replace(make_generation(ADMIN), public=encryption))
    assert world.reject(ADMIN, course) is Outcome.INVALID
    bad_genesis = replace(world.genesis, recovery_public=encryption)
    with pytest.raises(CommandError, match="recovery key"):
        lifecycle.validate_genesis(bad_genesis)
