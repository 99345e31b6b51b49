"""Builds a thief's commands from valid ones, with other targets and arbitrary bytes."""

import random
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

from msgspec.structs import asdict, replace

from lms_desktop.client.people.recovery_kit import build_registration
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.courses import (
    CourseSetGroup,
    CourseSetStaff,
    GroupKeyGeneration,
    KeyGeneration,
    StaffWrappedKey,
    list_groups,
    next_generation_number,
)
from lms_desktop.school.courses.key_holders import CourseRepairKeys, list_staff_access
from lms_desktop.school.encrypted_items import EncryptedItem, WrappedKey
from lms_desktop.school.grading.grades import GradeRelease, GradeWrappedKey
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey, StudentRewrap
from lms_desktop.school.machines.lifecycle import KitRecovery, SchoolRecovery, list_epochs
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import PageEdit, PageState, PileDelete, PileEdit
from lms_desktop.school.people.passphrases import PassphraseChange
from lms_desktop.school.people.people import key_generation_of
from lms_desktop.school.people.recovery_kit import KitRegister, KitReplace, get_kit
from lms_desktop.school.records import RECORD_TYPES, RecordDelete, RecordSave
from lms_desktop.school.report_cards.seals import CardIssue, CardWithdraw, Seal, WithdrawalReason
from lms_desktop.school.schema import Command, CommandError
from lms_desktop.school.year_archives import YearFilesFree, file_fingerprint
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.wire import Record
from tests.e2e.people.stolen_key.school import SchoolCopy
from tests.school.world import COMMANDS, MACHINE_A, make_generation

EXCEPTIONS: dict[type[Command], str] = {
    Purge: "An erasure is meant to destroy. Other staff can erase only an erased student's overrides.",
    SchoolRecovery: "Only a repair applies it, and another can return to the history that it set aside.",
    KitRecovery: "The same, and it also needs the kit.",
}
ATTACKS = [kind for kind in COMMANDS if kind not in EXCEPTIONS]
_TARGET_FIELDS = (
    "course",
    "assignment",
    "student",
    "person",
    "year",
    "cohort",
    "material",
    "draft",
    "submission",
)


def garble(value: Any, rng: random.Random) -> Any:
    """Replace every ciphertext in a command, sometimes by the byte that an erasure leaves."""
    if isinstance(value, tuple):
        return tuple(garble(each, rng) for each in value)
    if not isinstance(value, Record):
        return value
    fields = {name: garble(each, rng) for name, each in asdict(value).items()}
    if isinstance(value, WrappedKey | EncryptedItem):
        fields["ciphertext"] = rng.choice([b"\0", rng.randbytes(len(value.ciphertext)), rng.randbytes(80)])
    return replace(value, **fields)


class Thief:
    """Has the keys of one person. Kinds that the school has never used are built from `samples`."""

    def __init__(
        self, school: SchoolCopy, person_id: int, samples: Iterable[Command], rng: random.Random
    ) -> None:
        self.school = school
        self.person_id = person_id
        self.rng = rng
        self._kit = RecoveryKey.parse(school.original.recovery_key)
        self.accepted: list[str] = []
        self._models: dict[tuple[type[Command], str], list[Command]] = defaultdict(list)
        self._targets: dict[str, list[int]] = defaultdict(list)
        for command in school.original.commands:
            self._models[type(command), getattr(command, "type", "")].append(command)
            for name in _TARGET_FIELDS:
                value = getattr(command, name, None)
                if value and isinstance(value, int):
                    self._targets[name].append(value)
        self._targets["draft"] = school.column("SELECT draft FROM school_drafts")
        used = {kind for kind, _type in self._models}
        self._models.update({(type(each), ""): [each] for each in samples if type(each) not in used})
        assert {kind for kind, _type in self._models} >= set(ATTACKS)

    def attack(self) -> None:
        """Try every kind of command once, in a random order."""
        order = [key for key in self._models if key[0] in ATTACKS]
        self.rng.shuffle(order)
        for key in order:
            for command in self._aim(self._retarget(self.rng.choice(self._models[key]))):
                if self._send(garble(command, self.rng)):
                    self.accepted.append(type(command).__name__)

    def _send(self, command: Command) -> bool:
        world = self.school.world
        command = self._prove(command)
        try:
            applied = world.apply(
                self.person_id, command, attestations=(MACHINE_A,), attestation_time=world.now
            )
        except CommandError:  # For example, the target has no items.
            return False
        return applied.result.code == Outcome.ACCEPTED

    def _prove(self, command: Command) -> Command:
        """Add valid proofs, as if the thief also had the kit.

        It does not sign its own replacement, because that and an administrator's key control the school.
        """
        world = self.school.world
        match command:
            case KitReplace():
                return world.make_replacement(RecoveryKey(self.rng.randbytes(16)), author=self.person_id)
            case KitRegister():
                return build_registration(world.genesis.cluster_id, self._kit, command.state, self.person_id)
            case CourseRepairKeys():
                return world.sign_repair(command, self._kit)
        return command

    def _retarget(self, command: Command) -> Command:
        fields = asdict(command)
        for name, value in fields.items():
            if isinstance(value, bool):
                fields[name] = self.rng.random() < 0.5
            elif name == "state" and isinstance(value, Record):
                fields[name] = get_kit(self.school.db)[0].state
            elif name in self._targets and isinstance(value, int):
                is_foreign = value not in self._targets[name]
                if is_foreign or self.rng.random() < 0.2:
                    fields[name] = self.rng.choice(self._targets[name])
        return replace(command, **fields)

    def _some(self, sql: str, *values: object) -> list[Any]:
        found = self.school.column(sql, *values)
        return self.rng.sample(found, min(len(found), 20))

    def _aim(self, command: Command) -> Iterator[Command]:
        """Fill in what an old command cannot supply: current key numbers, proofs and valuable targets."""
        match command:
            case CardIssue(seal=Seal() as seal):
                yield replace(command, seal=replace(seal, sha256=self.rng.randbytes(32)))
                yield replace(command, seal=replace(seal, code=self.rng.randrange(10**11, 10**12)))
            case CardWithdraw():
                for code in self._some(
                    "SELECT code FROM school_cards WHERE course = ? ORDER BY position", command.course
                ):
                    yield replace(command, code=code, reason=None)
                    yield replace(command, code=code, reason=WithdrawalReason.MISTAKE)
            case GroupRewrap() | StudentRewrap():
                yield self._rewrap(command)
            case GradeRelease():
                sql = """SELECT grade FROM school_grades
                    WHERE assignment = ? AND released IS NULL AND NOT superseded"""
                for grade in self._some(sql, command.assignment):
                    yield replace(command, grades=(GradeWrappedKey(grade, WrappedKey(1, b"key")),))
            case RecordSave():  # Enough saves to push out every earlier version.
                yield from [replace(command, edited_at=None)] * min(
                    RECORD_TYPES[command.type].POLICY.versions + 1, 25
                )
            case RecordDelete():
                sql = "SELECT item FROM school_records WHERE course = ? ORDER BY position"
                for item in self._some(sql, command.course):
                    yield replace(command, items=(item,))
            case PileEdit() | PileDelete():
                yield from self._destroy_pile(command.assignment)
            case CourseSetStaff():
                key = self._forge_key(command.course, 0)
                groups = [
                    GroupKeyGeneration(row.group, self._forge_key(command.course, row.group, key.number))
                    for row in list_groups(self.school.db, command.course)
                ]
                yield replace(command, generation=key, groups=tuple(groups))
            case CourseSetGroup():
                for row in list_groups(self.school.db, command.course):
                    yield replace(
                        command, group=row.group, generation=self._forge_key(command.course, row.group)
                    )
            case PassphraseChange():
                yield self.school.world.make_passphrase_change(self.person_id, str(self.rng.random()))
            case YearFilesFree():
                files = self._some(
                    "SELECT manifest FROM school_items WHERE manifest NOT NULL ORDER BY position"
                )
                yield type(command)(command.year, tuple(map(file_fingerprint, files)))
            case _:
                yield command

    def _destroy_pile(self, assignment_id: int) -> Iterator[Command]:
        pages = self._some("SELECT page FROM school_page_placements WHERE assignment = ?", assignment_id)
        yield PileEdit(assignment_id, tuple(PageEdit(page, state=PageState.DISCARDED) for page in pages))
        yield PileDelete(assignment_id, tuple(pages))

    def _rewrap(self, command: GroupRewrap | StudentRewrap) -> Command:
        sql = "SELECT item FROM school_items i WHERE course = ? AND student = ?"
        key = 1
        if isinstance(command, StudentRewrap):
            sql += " AND item IN (SELECT item FROM school_item_recipients WHERE recipient = i.student)"
            key = key_generation_of(self.school.db, command.student)
        items = self._some(f"{sql} ORDER BY position", command.course, command.student)
        return replace(
            command, wrapped_keys=tuple(ItemWrappedKey(item, WrappedKey(key, b"key")) for item in items)
        )

    def _forge_key(self, course_id: int, group: int, parent: int = 0) -> KeyGeneration:
        """Return a generation that nodes accept, and that opens nothing."""
        db = self.school.db
        sql = "SELECT max(generation), parent_generation FROM school_key_generations WHERE owner = ?"
        previous, old_parent = db.execute(sql, (group or course_id,)).fetchone()
        number = next_generation_number(previous, list_epochs(db)[-1])
        members = [row for row in list_staff_access(db, course_id) if row.group == group]
        return replace(
            make_generation(number=number, parent_generation=parent or old_parent),
            staff=tuple(
                StaffWrappedKey(row.person, WrappedKey(row.key, b"key")) for row in members if row.holds_key
            ),
            keyless=tuple(row.person for row in members if not row.holds_key),
        )
