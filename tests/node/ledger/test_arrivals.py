"""Which arrival proofs the ledger accepts, and what they decide."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.assignments import AssignmentClose
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, Timing
from lms_desktop.school.home_access.settings import AccessSet, AccessSettings
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions.arrivals import HANDOVER_MS
from lms_desktop.school.submissions.submission_status import get_student_status, list_late_submissions
from lms_desktop.school.submissions.submissions import Submission, SubmissionRow, list_submission_versions
from lms_desktop.trust.envelope import Envelope, envelope_hash, is_erased
from lms_desktop.trust.receipts import ArrivalProof
from lms_desktop.wire import decode
from tests.node.ledger.skewed_school import MACHINE, Lab
from tests.node.log_builder import DUE, NOW, Author, LedgerReplica

EVENING, MORNING = DUE - HOUR, DUE + 8 * HOUR


class Night(Lab):
    def __init__(self) -> None:
        super().__init__()
        self.gateway = self.school.author(MACHINE, self.school.machine_keys)
        self.other = self.school.add_machine("other", 8)
        self.designate(MACHINE, NOW)

    def designate(self, machine: int | None, time: int) -> None:
        self.advance_to(time)
        settings = AccessSettings(machine is not None, "https://school.example", machine)
        self.school.execute(self.school.admin, AccessSet(settings))

    def close_assignment(self, time: int) -> None:
        self.advance_to(time)
        self.school.execute(self.instructor, AssignmentClose(self.assignment, True))

    def work(self, *, remote: bool = True, machine: int = MACHINE, queued_at: int = NOW) -> Envelope:
        student = self.school.author(self.student.number, self.student.key)
        command = self.school.submission(student, self.course, self.assignment, self.key, b"work", machine)
        return self.school.sign(student, replace(command, remote=remote, queued_at=queued_at))

    def proof(self, work: Envelope, time: int = EVENING, signer: Author | None = None) -> bytes:
        signer, scope = signer or self.gateway, self.school.cluster_id + envelope_hash(work.raw)
        return ArrivalProof(signer.number, time).sign(scope, signer.key).raw

    def commit(self, work: Envelope, *attestations: bytes, at: int = MORNING) -> Outcome:
        self.advance_to(at)
        self.school.commit(work, attestations)
        return Outcome(self.replica.apply(self.school.entries)[-1].code)

    def deliver(self, arrived: int = EVENING, at: int = MORNING) -> Outcome:
        work = self.work()
        return self.commit(work, self.proof(work, arrived), at=at)

    @property
    def current(self) -> SubmissionRow:
        rows = list_submission_versions(self.replica.db, self.assignment, self.student.number)
        return next(row for row in rows if row.is_current)


@pytest.fixture
def night() -> Night:
    return Night()


def test_dry_run_uses_the_present_time_although_nothing_has_committed(night: Night) -> None:
    night.designate(None, DUE)
    night.replica.apply(night.school.entries)
    work, ledger = night.work(), night.replica.ledger
    assert ledger.dry_run(work, None, DUE + HANDOVER_MS) == Outcome.TOO_FEW_ATTESTATIONS
    assert ledger.dry_run(work, None, DUE + HANDOVER_MS + 1) == Outcome.ACCEPTED


def test_dry_run_counts_waiting_work_and_keeps_nothing(night: Night, monkeypatch: pytest.MonkeyPatch) -> None:
    night.replica.apply(night.school.entries)
    first, second, ledger = night.work(), night.work(), night.replica.ledger
    monkeypatch.setattr(limits, "STUDENT_QUOTA_BYTES", decode(Submission, first.body).size)
    waiting = [(first, night.proof(first))]
    assert ledger.dry_run(second, night.proof(second), EVENING, after=waiting) == Outcome.QUOTA_EXCEEDED
    assert ledger.dry_run(second, night.proof(second), EVENING) == Outcome.ACCEPTED
    assert list_submission_versions(night.replica.db, night.assignment, night.student.number) == []


def test_arrival_time_decides_lateness(night: Night) -> None:
    night.deliver()
    (status,) = get_student_status(night.replica.db, night.assignment, night.student.number)
    assert (status.submitted, status.timing) == (EVENING, Timing.ON_TIME)
    assert (night.current.penalty_time, night.current.committed) == (EVENING, MORNING)
    assert list_late_submissions(night.replica.db, night.instructor.number) == []


@pytest.mark.parametrize(
    ("arrived", "copied", "expected"),
    [(EVENING, MORNING, True), (EVENING, EVENING + MINUTE, False), (DUE, DUE + MINUTE, True)],
)
def test_time_rests_on_the_gateway_unless_a_storage_node_confirms_it(
    night: Night, arrived: int, copied: int, expected: bool
) -> None:
    work = night.work()
    night.commit(work, night.proof(work, arrived), night.school.attestation(work, night.other, copied))
    assert night.current.rests_on_gateway is expected


@pytest.mark.parametrize("gateway", [MACHINE, 8, None], ids=["same gateway", "replaced", "turned off"])
def test_proof_cannot_be_omitted_moved_or_forged(night: Night, gateway: int | None) -> None:
    night.designate(gateway, DUE)
    work = night.work()
    substitutes = [
        b"",
        night.proof(night.work()),
        night.proof(work, signer=night.other),
        night.proof(work, signer=night.school.author(MACHINE, night.student.key)),
        night.school.attestation(work, night.gateway, EVENING),
    ]
    assert {night.commit(work, proof) for proof in substitutes} == {Outcome.TOO_FEW_ATTESTATIONS}
    night.commit(work, night.proof(work))
    assert night.current.timestamp == EVENING


def test_former_gateway_cannot_make_work_late_with_its_own_proof(night: Night) -> None:
    night.designate(night.other.number, NOW + MINUTE)
    night.designate(MACHINE, NOW + 2 * MINUTE)
    work = night.work()
    assert night.commit(work, night.proof(work, signer=night.other)) is Outcome.TOO_FEW_ATTESTATIONS
    night.commit(work, night.proof(work))
    assert night.current.timestamp == EVENING


def test_proof_does_not_count_for_work_submitted_in_the_lab(night: Night) -> None:
    work = night.work(remote=False)
    night.commit(work, night.proof(work))
    assert (night.current.timestamp, night.current.rests_on_gateway) == (MORNING, False)


@pytest.mark.parametrize("is_designated_later", [False, True])
def test_other_machines_cannot_attest(night: Night, is_designated_later: bool) -> None:
    if is_designated_later:
        night.designate(night.other.number, DUE)
    work = night.work(machine=night.other.number)
    night.commit(work, night.proof(work, signer=night.other))
    assert night.current.timestamp == MORNING


@pytest.mark.parametrize("successor", [None, 8])
@pytest.mark.parametrize(
    ("ended", "delivered", "counts"),
    [(DUE, MORNING, True), (EVENING - 1, MORNING, False), (DUE, DUE + HANDOVER_MS + 1, False)],
)
def test_former_gateway_has_a_week_to_deliver_what_it_received(
    night: Night, successor: int | None, ended: int, delivered: int, counts: bool
) -> None:
    night.designate(successor, ended)
    night.deliver(at=delivered)
    assert night.current.timestamp == (EVENING if counts else delivered)


def test_removed_gateway_is_not_trusted(night: Night) -> None:
    night.school.execute(night.school.admin, MachineUpdate(MACHINE, None, None, None, True))
    night.deliver()
    assert night.current.timestamp == MORNING


def test_work_is_accepted_if_it_arrived_before_the_assignment_closed(night: Night) -> None:
    night.close_assignment(DUE)
    night.close_assignment(DUE + HOUR)
    assert night.deliver(DUE) is Outcome.ASSIGNMENT_CLOSED
    assert night.deliver(DUE - 1) is Outcome.ACCEPTED


@pytest.mark.parametrize("order", [(1, 2, 3), (3, 2, 1), (1, 3, 2)])
def test_last_version_of_the_night_wins_in_any_commit_order(night: Night, order: tuple[int, ...]) -> None:
    for minute in order:
        night.deliver(EVENING + minute * MINUTE)
    assert night.current.timestamp == EVENING + 3 * MINUTE


@pytest.mark.parametrize(("queued_at", "current"), [(EVENING - HOUR, EVENING), (MORNING, MORNING)])
def test_newer_version_wins_if_one_from_the_lab_commits_first(
    night: Night, queued_at: int, current: int
) -> None:
    night.commit(night.work(remote=False, queued_at=queued_at))
    night.deliver(at=MORNING + MINUTE)
    assert night.current.timestamp == current


def test_fast_gateway_clock_cannot_make_work_later_than_its_commit(night: Night) -> None:
    night.deliver(DUE + DAY, at=EVENING)
    assert night.current.timestamp == EVENING


def test_clock_correction_moves_the_arrival_time(night: Night) -> None:
    night.ahead = 30 * DAY
    night.deliver(EVENING + night.ahead, at=EVENING + MINUTE)
    night.correct_clock(MORNING, night.ahead)
    assert night.versions() == [(Timing.ON_TIME, EVENING)]


def test_erased_submission_replays_with_its_arrival_time(night: Night) -> None:
    night.close_assignment(DUE)
    night.deliver()
    position = night.current.position
    night.school.execute(night.school.admin, Purge((position,), "On request"))
    night.replica.apply(night.school.entries)
    assert is_erased(night.replica.log[position].payload)
    newcomer = LedgerReplica()
    newcomer.apply(list(night.replica.log.values()))
    assert newcomer.dump() == night.replica.dump()
