"""Checkpoints, lost-submission claims and the listing of erasable entries."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.audit import audit
from lms_desktop.school.audit.audit import Checkpoint, Purge
from lms_desktop.school.courses.assignments import AssignmentClose
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.deadlines import Timing
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonRename
from lms_desktop.school.submissions import receipt_verification, submission_status, submissions
from lms_desktop.school.submissions.receipt_verification import ReceiptClaim
from lms_desktop.trust.receipts import Receipt
from tests.school.first_week import FirstWeek
from tests.school.world import (
    ADMIN,
    DAY,
    HOUR,
    START,
    Classroom,
    World,
    fake_encrypted_item,
    seed,
    signing_key_for,
)


def _checkpoint(world: World, **changes: object) -> Checkpoint:
    checkpoint = Checkpoint(1, world.index, seed(f"head {world.index}"))
    return replace(checkpoint, **changes)


def test_highest_checkpoint_is_returned(classroom: Classroom) -> None:
    world = classroom.world
    assert audit.get_latest_checkpoint(world.db) == []
    world.accept(classroom.instructor, _checkpoint(world))
    world.accept(ADMIN, _checkpoint(world))
    (row,) = audit.get_latest_checkpoint(world.db)
    assert (row.author, row.epoch, row.index, row.head) == (
        ADMIN,
        1,
        world.index - 1,
        seed(f"head {world.index - 1}"),
    )
    assert len(world.tables()["school_checkpoints"]) == 2


def test_mismatched_checkpoint_is_rejected_and_audited(classroom: Classroom) -> None:
    world = classroom.world
    assert world.reject(ADMIN, _checkpoint(world, head=seed("another"))) is Outcome.HEAD_MISMATCH
    assert world.reject(ADMIN, _checkpoint(world, epoch=2)) is Outcome.EPOCH_MISMATCH
    assert world.reject(ADMIN, _checkpoint(world, index=world.index + 9)) is Outcome.UNKNOWN_ENTRY
    assert any("failed an integrity check" in row.message for row in world.audit(3))


def test_checkpoint_in_abandoned_epoch_tail_is_not_a_fork(classroom: Classroom) -> None:
    world = classroom.world
    before, lost = _checkpoint(world), _checkpoint(world, index=world.index + 1, head=seed("lost"))
    ahead = replace(lost, index=world.index + 99)
    world.start_epoch()
    world.accept(ADMIN, Void())
    world.accept(ADMIN, Void())
    assert world.reject(ADMIN, lost) is Outcome.EPOCH_MISMATCH
    assert world.reject(ADMIN, ahead) is Outcome.EPOCH_MISMATCH, "that entry will never arrive"
    forked = replace(lost, epoch=2)
    assert world.reject(ADMIN, forked) is Outcome.HEAD_MISMATCH
    assert world.reject(ADMIN, replace(before, head=seed("another"))) is Outcome.HEAD_MISMATCH
    world.accept(ADMIN, before)


def test_checkpoint_older_than_own_last_is_rejected(classroom: Classroom) -> None:
    world = classroom.world
    early = _checkpoint(world)
    world.accept(ADMIN, Void())
    world.accept(ADMIN, _checkpoint(world))
    assert world.reject(ADMIN, early) is Outcome.CHECKPOINT_BEHIND
    world.accept(classroom.instructor, early)


@pytest.fixture
def recovered(classroom: Classroom) -> Classroom:
    """A classroom after disaster recovery."""
    classroom.world.start_epoch()
    classroom.world.accept(ADMIN, Void())
    return classroom


def test_lost_submission_can_be_claimed_once(recovered: Classroom) -> None:
    world, assignment = recovered.world, recovered.assignment
    claim = world.make_claim(recovered.ann, "ann", assignment)
    claim_id = world.accept(recovered.ann, claim)
    (row,) = receipt_verification.list_claims(world.db, assignment)
    assert (row.claim, row.name, row.accepted, row.epoch, row.resubmission) == (
        claim_id,
        "Ann Lee",
        claim.timestamp,
        1,
        None,
    )
    assert receipt_verification.list_student_claims(world.db, assignment, recovered.ann) == [row]
    assert receipt_verification.list_student_claims(world.db, assignment, recovered.bo) == []
    assert world.reject(recovered.instructor, claim) is Outcome.ALREADY_EXISTS
    (message,) = [
        entry.message for entry in world.audit(5) if entry.kind == ReceiptClaim.KIND and not entry.code
    ]
    assert message == "Ann Lee used a receipt to claim a lost submission by Ann Lee for “Essay” in “History”."
    unpublish = DraftSave(recovered.course, assignment, fake_encrypted_item())
    assert world.reject(recovered.instructor, unpublish) is Outcome.HAS_STUDENT_ACTIVITY


def test_resubmission_is_matched_by_file_commitment(recovered: Classroom) -> None:
    world, assignment = recovered.world, recovered.assignment
    world.accept(recovered.instructor, world.make_claim(recovered.ann, "ann", assignment))
    resubmission = world.accept(recovered.ann, world.make_submission(assignment))
    assert receipt_verification.list_claims(world.db, assignment)[0].resubmission == resubmission


def test_claim_allows_resubmission_with_original_time_after_close(
    recovered: Classroom,
) -> None:
    world = recovered.world
    early = world.add_assignment(recovered.instructor, recovered.course, "Early", START + 5 * HOUR)
    claim = world.make_claim(recovered.ann, "ann", early)
    world.now += 2 * DAY
    world.accept(recovered.instructor, AssignmentClose(early, True))
    assert world.reject(recovered.ann, world.make_submission(early)) is Outcome.ASSIGNMENT_CLOSED
    world.accept(recovered.ann, claim)
    world.accept(recovered.ann, world.make_submission(early))
    (version,) = submissions.list_submission_versions(world.db, early, recovered.ann)
    (status,) = submission_status.get_student_status(world.db, early, recovered.ann)
    assert version.timestamp == status.submitted == claim.timestamp
    assert status.timing == Timing.ON_TIME
    assert world.reject(recovered.bo, world.make_submission(early)) is Outcome.ASSIGNMENT_CLOSED


@pytest.mark.parametrize(
    "wrong",
    [
        {"timestamp": 5},
        {"index": 10**6},
        {"student": 1},
        {"file_commitment": seed("another file")},
        {"envelope": seed("another envelope")},
        {"queued_at": 7},
    ],
    ids=lambda wrong: next(iter(wrong)),
)
def test_claim_must_match_its_receipt(recovered: Classroom, wrong: dict[str, object]) -> None:
    world = recovered.world
    claim = world.make_claim(recovered.ann, "ann", recovered.assignment)
    forged = replace(claim, **wrong)
    assert world.reject(ADMIN, forged) is Outcome.INVALID_RECEIPT


def test_forged_receipt_is_rejected(recovered: Classroom) -> None:
    world, assignment = recovered.world, recovered.assignment
    forged = world.make_lost_receipt(recovered.ann, "ann", assignment, signer="mallory")
    assert world.reject(ADMIN, receipt_verification.claim_from_receipt(forged)) is Outcome.INVALID_RECEIPT
    wrong_author = world.make_lost_receipt(recovered.ann, "bo", assignment)
    assert (
        world.reject(ADMIN, receipt_verification.claim_from_receipt(wrong_author)) is Outcome.INVALID_RECEIPT
    )


def test_surviving_submission_cannot_be_claimed(recovered: Classroom) -> None:
    world, assignment = recovered.world, recovered.assignment
    surviving = world.make_lost_receipt(recovered.ann, "ann", assignment, index=-3)
    assert world.reject(recovered.ann, receipt_verification.claim_from_receipt(surviving)) is Outcome.NOT_LOST
    world.start_epoch()
    current_epoch_claim = receipt_verification.claim_from_receipt(
        world.make_lost_receipt(recovered.ann, "ann", assignment, epoch=2)
    )
    world.db.execute("DELETE FROM school_epochs WHERE epoch = 3")
    assert world.reject(recovered.ann, current_epoch_claim) is Outcome.NOT_LOST


def test_unrelated_people_cannot_claim(recovered: Classroom) -> None:
    world = recovered.world
    claim = world.make_claim(recovered.ann, "ann", recovered.assignment)
    for other in (recovered.bo, recovered.other_instructor, recovered.outsider):
        assert world.reject(other, claim) is Outcome.NOT_OWNER


def test_erasable_entries_are_listed_until_purged() -> None:
    school = FirstWeek()
    world = school.world
    world.reject(school.ann, world.make_submission(school.old))
    rows = audit.list_erasable_entries(world.db, school.ann)
    kinds = sorted(row.kind for row in rows)
    assert len({row.position for row in rows}) == len(rows)
    assert {100, 120, 125, 181, 200, 201} <= set(kinds)
    assert all(row.own for row in rows)
    assert sum(row.size for row in rows if row.kind == 100) == 2 * 54_321
    assert max(row.position for row in rows) == world.index, "rejected commands are in the log too"
    world.accept(ADMIN, Purge(tuple(row.position for row in rows), "She asked for it"))
    assert audit.list_erasable_entries(world.db, school.ann) == []
    assert len(audit.list_name_entries(world.db, school.ann)) == 2
    assert {row.kind for row in audit.list_erasable_entries(world.db, school.instructor) if not row.own} >= {
        40,
        60,
        80,
        203,
        220,
    }


def test_name_entries_are_listed_separately(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, PersonRename(classroom.ann, "Ann Moe", "ann"))
    assert [row.kind for row in audit.list_name_entries(world.db, classroom.ann)] == [2, 7]
    assert [row.kind for row in audit.list_name_entries(world.db, ADMIN)] == [7]


def test_claim_keeps_the_time_of_arrival_at_the_gateway(recovered: Classroom) -> None:
    world, assignment = recovered.world, recovered.assignment
    lost = Receipt.parse(world.make_lost_receipt(recovered.ann, "ann", assignment))
    claim = receipt_verification.claim_from_receipt(
        replace(lost, arrived=START).sign(b"", signing_key_for("A")).raw
    )
    assert world.reject(recovered.ann, replace(claim, arrived=START - 1)) is Outcome.INVALID_RECEIPT
    world.accept(recovered.ann, claim)
    world.accept(recovered.ann, world.make_submission(assignment))
    (version,) = submissions.list_submission_versions(world.db, assignment, recovered.ann)
    assert (version.timestamp, version.committed, version.rests_on_gateway) == (START, lost.timestamp, True)
