"""The ledger state machine, tested with real databases and the real rules."""

import random
import sqlite3
from pathlib import Path

import msgspec
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.node.ledger.integrity import first_corrupt_index, verify_log_tail
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server, encode_configuration
from lms_desktop.school import limits, rules
from lms_desktop.school.courses.courses import Course, CourseCreate, KeyGeneration, StaffWrappedKey
from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.machines.lifecycle import RulesUpgrade, Void
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.school.rules import supported_rules_version
from lms_desktop.trust.envelope import Envelope, decode_payload, effects_hash, encode_payload, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.receipts import StorageAttestation
from lms_desktop.wire import InvalidDataError, encode
from tests.node.log_builder import Author, LedgerReplica, LogBuilder


@pytest.fixture
def replica() -> LedgerReplica:
    return LedgerReplica()


def classroom() -> tuple[LogBuilder, Author, Author, int]:
    """Return (school, instructor 3, student 5, published material)."""
    school = LogBuilder()
    school.store_admin_keys()
    instructor = school.add_person("instructor", Role.INSTRUCTOR, 3)
    student = school.add_person("student", Role.STUDENT, 5)
    course, _ = school.create_course(instructor, [student])
    material = school.publish_material(instructor, course)
    return school, instructor, student, material


def codes(replica: LedgerReplica, school: LogBuilder) -> list[int]:
    return [outcome.code for outcome in replica.apply(school.entries)]


# --- Applying entries ---


def test_replicas_agree_regardless_of_batch_size() -> None:
    school, _, student, material = classroom()
    for _ in range(30):
        school.execute(student, MaterialRead(material, material))
    school.commit(b"garbage")
    replicas = [LedgerReplica() for _ in range(3)]
    for replica, batch in zip(replicas, (1, 7, 1000), strict=True):
        outcomes = replica.apply(school.entries, batch)
        assert [o.code for o in outcomes[:-1]] == [0] * (len(school.entries) - 1)
        assert replica.ledger.head == school.entries[-1].head
    unprepared = LedgerReplica()
    unprepared.ledger.apply(school.entries)
    first = replicas[0]
    for other in (*replicas[1:], unprepared):
        assert other.ledger.digest == first.ledger.digest
        assert other.dump() == first.dump()


def test_outcome_describes_the_applied_command(replica: LedgerReplica) -> None:
    school, instructor, student, material = classroom()
    school.execute(student, MaterialRead(material, material))
    last = replica.apply(school.entries)[-1]
    assert (last.author, last.client_session, last.seq, last.kind) == (
        student.number,
        student.client_session,
        0,
        MaterialRead.KIND,
    )
    assert (last.index, last.code, last.final) == (len(school.entries), 0, True)
    assert last.changes & Changes.PROGRESS
    stored = replica.ledger.outcome(student.number, student.client_session, 0)
    assert stored is not None
    assert (stored.index, stored.code, stored.envelope_hash) == (last.index, 0, last.envelope_hash)
    assert replica.ledger.outcome(student.number, student.client_session, 1) is None
    assert replica.ledger.next_seq(student.number, student.client_session) == 1
    assert replica.ledger.next_seq(instructor.number, instructor.client_session) == instructor.seq


def test_genesis_makes_first_machine_voter_and_storage_node(replica: LedgerReplica) -> None:
    school = LogBuilder()
    replica.apply(school.entries)
    ledger = replica.ledger
    assert ledger.cluster_id == school.cluster_id
    assert ledger.voters == (2,)
    assert ledger.is_storage_node(2)
    assert [(m.number, m.name, m.storage_node, m.active) for m in ledger.machines()] == [
        (2, "lab-01", True, True)
    ]
    server = Server(2, school.genesis.machine.incarnation)
    assert ledger.configuration_of(school.entries[0]) == Configuration.of([server])


def test_enrolled_machines_and_tokens_are_listed(replica: LedgerReplica) -> None:
    school = LogBuilder()
    school.add_machine("lab-02", 4)
    replica.apply(school.entries)
    version = replica.ledger.machines_version
    assert [m.number for m in replica.ledger.machines()] == [2, 4]
    assert replica.ledger.is_enrolled(4)
    assert not replica.ledger.is_enrolled(3), "principal 3 is a token"
    assert replica.ledger.token_curve_keys() == (), "the single-use token is spent"
    school.add_machine("lab-03", 6)
    replica.apply(school.entries[:-1])
    assert [number for number, _ in replica.ledger.token_curve_keys()] == [5]
    assert replica.ledger.machines_version > version


def test_voters_are_tracked_per_log_index(replica: LedgerReplica) -> None:
    school = LogBuilder()
    school.append(EntryType.NOOP, b"")
    three = Configuration.of([Server(number, bytes(16)) for number in (2, 4, 6)])
    school.append(EntryType.CONFIG, encode_configuration(three, 1))
    school.append(EntryType.CONFIG, b"garbage")
    assert codes(replica, school) == [0, 0, 0, Outcome.MALFORMED]
    assert [replica.ledger.voters_at(index) for index in range(5)] == [(), (2,), (2,), (2, 4, 6), (2, 4, 6)]
    assert replica.ledger.voters == (2, 4, 6)


# --- Client sessions ---


def test_duplicate_gets_original_outcome_and_applies_once(replica: LedgerReplica) -> None:
    school, _, student, material = classroom()
    envelope = school.sign(student, MaterialRead(material, material))
    rejected = school.sign(student, MaterialRead(material, 12345))
    for repeat in (envelope, rejected, envelope, rejected, rejected):
        school.commit(repeat)
    outcomes = replica.apply(school.entries)[-5:]
    bad = Outcome.UNKNOWN_REVISION
    assert [o.code for o in outcomes] == [0, bad, 0, bad, bad]
    assert [bool(o.changes) for o in outcomes] == [True, True, False, False, False]
    assert all(o.final for o in outcomes)
    assert len([row for row in replica.audit() if row[3] == bad]) == 1
    stored = replica.ledger.outcome(student.number, student.client_session, 0)
    assert stored is not None
    assert stored.index == outcomes[0].index


def test_reused_sequence_number_is_rejected(replica: LedgerReplica) -> None:
    school, _, student, material = classroom()
    school.execute(student, MaterialRead(material, material))
    school.commit(school.sign(student, Void(), seq=0))
    outcome = replica.apply(school.entries)[-1]
    assert (outcome.code, outcome.final) == (Outcome.SEQ_USED, False)
    assert replica.ledger.next_seq(student.number, student.client_session) == 1


def test_command_after_gap_can_be_retried(replica: LedgerReplica) -> None:
    school, _, student, material = classroom()
    second = school.sign(student, MaterialRead(material, material), seq=1)
    school.commit(second)
    school.commit(school.sign(student, Void(), seq=0))
    school.commit(second)
    outcomes = replica.apply(school.entries)[-3:]
    assert [(o.code, o.final) for o in outcomes] == [(Outcome.SEQ_GAP, False), (0, True), (0, True)]
    assert replica.audit() == [], "gaps are not audited"


def test_bad_signature_consumes_no_sequence_number(replica: LedgerReplica) -> None:
    school, _, student, material = classroom()
    forger = Author(student.number, SigningKey.generate(), student.client_session)
    school.commit(school.sign(forger, Void()))
    school.execute(student, MaterialRead(material, material))
    outcomes = replica.apply(school.entries)[-2:]
    assert [(o.code, o.final) for o in outcomes] == [(Outcome.BAD_SIGNATURE, False), (0, True)]
    assert replica.audit() == [(outcomes[0].index, student.number, Void.KIND, Outcome.BAD_SIGNATURE)]


def test_signed_invalid_body_consumes_its_sequence_number(replica: LedgerReplica) -> None:
    school, _, student, _ = classroom()
    bodies: list[tuple[object, ...]] = [(), (1,), ("x", None), (1, 2, 3), (True, 1), (1 << 62, -5)]
    for body in bodies:
        school.commit(
            Envelope(
                student.number, student.client_session, student.seq, MaterialRead.KIND, encode(body)
            ).sign(school.cluster_id, student.key)
        )
        student.seq += 1
    outcomes = replica.apply(school.entries)[-len(bodies) :]
    assert [(o.code, o.final) for o in outcomes] == [(Outcome.INVALID, True)] * len(bodies)


def test_sessions_of_one_author_are_independent(replica: LedgerReplica) -> None:
    school, _, student, material = classroom()
    elsewhere = school.author(student.number, student.key)
    school.execute(student, MaterialRead(material, material))
    school.execute(elsewhere, MaterialRead(material, material))
    assert codes(replica, school)[-2:] == [0, 0]


@pytest.mark.parametrize("count", [1, 2, 5])
def test_session_resumes_after_reload(replica: LedgerReplica, count: int) -> None:
    school, _, student, material = classroom()
    for _ in range(count):
        school.execute(student, MaterialRead(material, material))
    outcomes = replica.apply(school.entries)
    replica.ledger.reload()
    assert replica.ledger.next_seq(student.number, student.client_session) == count
    assert replica.ledger.next_seq(student.number, bytes(16)) == 0
    for seq in range(count):
        stored = replica.ledger.outcome(student.number, student.client_session, seq)
        assert stored is not None
        assert stored.index == outcomes[seq - count].index


# --- Attestations ---


def test_submission_is_accepted_only_with_enough_valid_attestations(replica: LedgerReplica) -> None:
    school = LogBuilder()
    school.store_admin_keys()
    instructor = school.add_person("instructor", Role.INSTRUCTOR, 3)
    student = school.add_person("student", Role.STUDENT, 5)
    second, third = school.add_machine("lab-02", 8), school.add_machine("lab-03", 10)
    first = school.author(2, school.machine_keys)
    voters = Configuration.of([Server(machine.number, bytes(16)) for machine in (first, second, third)])
    school.append(EntryType.CONFIG, encode_configuration(voters, 1))
    course, course_key = school.create_course(instructor, [student])
    assignment = school.publish_assignment(instructor, course)
    command = school.submission(student, course, assignment, course_key, b"details", second.number)
    envelope = school.sign(student, command)
    forged = school.attestation(envelope, Author(first.number, SigningKey.generate(), b""))
    for attestations in (
        [],
        [school.attestation(envelope, second)],
        [forged],
        [b"garbage"],
        [school.attestation(envelope, Author(3, instructor.key, b""))],
    ):
        school.commit(envelope, attestations)
    late, early = school.attestation(envelope, third, 88), school.attestation(envelope, third, 77)
    own, too_late = (
        school.attestation(envelope, second, 5),
        school.attestation(envelope, third, limits.MAX_TIMESTAMP + 1),
    )
    negative_time = encode((third.number, -1))
    negative_time = (
        third.key.sign(
            StorageAttestation.TAG + school.cluster_id + envelope_hash(envelope.raw) + negative_time
        )
        + negative_time
    )
    school.commit(envelope, [b"garbage", own, too_late, negative_time, early, late])
    outcomes = replica.apply(school.entries)[-6:]
    assert [(o.code, o.final) for o in outcomes] == [(Outcome.TOO_FEW_ATTESTATIONS, False)] * 5 + [(0, True)]
    assert replica.db.execute("SELECT storage_node FROM school_submission_storage_nodes").fetchall() == [
        (10,)
    ]
    assert replica.db.execute("SELECT earliest_attestation FROM school_submissions").fetchone() == (77,)


# --- Robustness ---


@given(st.lists(st.binary(max_size=120), max_size=4), st.integers(0, 1 << 30))
@settings(max_examples=40, suppress_health_check=[HealthCheck.too_slow])
def test_arbitrary_payload_is_recorded_as_no_op(payloads: list[bytes], seed: int) -> None:
    school, _, student, material = classroom()
    rng = random.Random(seed)
    start = len(school.entries)
    for payload in payloads:
        school.append(EntryType.COMMAND, payload)
        good = school.sign(student, MaterialRead(material, material), seq=0).raw
        offset = rng.randrange(len(good))
        school.commit(good[:offset] + bytes([good[offset] ^ 1 << rng.randrange(8)]) + good[offset + 1 :])
        school.append(rng.choice([EntryType.CONFIG, EntryType.GENESIS]), payload)
    school.execute(student, MaterialRead(material, material))
    unbatched, batched = LedgerReplica(), LedgerReplica()
    outcomes = unbatched.apply(school.entries, 1)
    batched.apply(school.entries, 1000)
    assert all(o.code != 0 for o in outcomes[start:-1])
    assert outcomes[-1].code == 0
    assert unbatched.ledger.halt_reason is None
    assert unbatched.dump() == batched.dump()
    assert unbatched.ledger.digest == batched.ledger.digest
    unbatched.close()
    batched.close()


def test_unknown_authors_fields_and_kinds_are_rejected(replica: LedgerReplica) -> None:
    school, _, student, _ = classroom()
    stranger = Author(99, SigningKey.generate(), bytes(16))
    school.commit(school.sign(stranger, Void()))
    invited = Author(7, SigningKey.generate(), bytes(16))
    school.execute(school.admin, PersonAdd("Late", "late", Role.STUDENT, SigningKey.generate().public))
    school.commit(school.sign(invited, Void()))
    longer = encode([*msgspec.msgpack.decode(school.sign(student, Void(), seq=0).raw[64:]), 1])
    school.commit(student.key.sign(Envelope.TAG + school.cluster_id + longer) + longer)
    school.commit(
        Envelope(student.number, student.client_session, 0, 9999, encode(())).sign(
            school.cluster_id, student.key
        )
    )
    outcomes = replica.apply(school.entries)[-5:]
    expected = [Outcome.UNKNOWN_AUTHOR, 0, Outcome.UNKNOWN_AUTHOR, Outcome.MALFORMED, Outcome.UNKNOWN_KIND]
    assert [o.code for o in outcomes] == expected
    assert [o.final for o in outcomes] == [False, True, False, False, True]


def test_rule_crash_is_rolled_back_and_recorded_as_no_op(monkeypatch: pytest.MonkeyPatch) -> None:
    school, instructor, student, material = classroom()
    school.execute(instructor, CourseCreate(Course("Half made", "", ""), _generation(school, instructor)))
    school.execute(student, MaterialRead(material, material))
    real_apply = rules.apply_command
    faulty_index = len(school.entries) - 1

    def apply(db: sqlite3.Connection, kind: int, body: bytes, ctx: rules.CommandContext) -> rules.ApplyResult:
        result = real_apply(db, kind, body, ctx)
        if ctx.index == faulty_index:
            raise TypeError("a bug in a rule")
        return result

    monkeypatch.setattr(rules, "apply_command", apply)
    replica = LedgerReplica()
    outcomes = replica.apply(school.entries)
    assert [(o.code, o.final) for o in outcomes[-2:]] == [(Outcome.INVALID, True), (0, True)]
    assert replica.db.execute("SELECT count(*) FROM school_courses").fetchone() == (1,)
    assert [code for *_, code in replica.audit()] == [Outcome.INVALID]
    assert replica.ledger.halt_reason is None


def _generation(school: LogBuilder, instructor: Author) -> KeyGeneration:
    key = school.people[instructor.number].encryption.public
    return KeyGeneration(
        1,
        key,
        (StaffWrappedKey(instructor.number, WrappedKey(1, b"slot")),),
        WrappedKey(1, b"recovery"),
        None,
    )


def test_digest_commits_to_effects_without_revealing_them(monkeypatch: pytest.MonkeyPatch) -> None:
    """A replica with different effects diverges, but the hash cannot be used to confirm a guess."""
    school, _, student, material = classroom()
    school.execute(student, MaterialRead(material, material))
    honest = LedgerReplica()
    honest.apply(school.entries)
    (effects,) = honest.db.execute("SELECT effects FROM ledger_outcomes ORDER BY idx DESC LIMIT 1").fetchone()
    real = rules.apply_command
    seen: list[rules.ApplyResult] = []

    def other(db: sqlite3.Connection, kind: int, body: bytes, ctx: rules.CommandContext) -> rules.ApplyResult:
        result = real(db, kind, body, ctx)
        seen.append(result)
        return replace(result, effects=(*result.effects, 1)) if ctx.author == student.number else result

    monkeypatch.setattr(rules, "apply_command", other)
    differing = LedgerReplica()
    differing.apply(school.entries)
    last = len(school.entries)
    assert differing.ledger.digest_at(last - 1) == honest.ledger.digest_at(last - 1)
    assert differing.ledger.digest != honest.ledger.digest
    assert effects != effects_hash(seen[-1].effects), "the hash must be salted with the signature"
    (raw, _) = decode_payload(school.entries[-1].payload)
    assert effects == effects_hash(seen[-1].effects, Envelope.parse(raw).signature)


# --- Halting ---


def test_newer_rules_halt_the_ledger_until_it_is_updated(
    replica: LedgerReplica, monkeypatch: pytest.MonkeyPatch
) -> None:
    school, _, student, material = classroom()
    raised = school.sign(student, RulesUpgrade(supported_rules_version() + 1))
    school.commit(raised)
    school.execute(school.admin, RulesUpgrade(supported_rules_version() + 1))
    school.execute(student, MaterialRead(material, material))
    outcomes = replica.apply(school.entries)
    assert outcomes[-1].code == Outcome.NOT_ADMINISTRATOR, "a student cannot halt the ledger"
    assert len(outcomes) == len(school.entries) - 2
    assert replica.ledger.outdated, "this triggers the update alarm"
    assert replica.apply(school.entries) == []
    monkeypatch.setattr(rules, "supported_rules_version", lambda: 99)
    updated = Ledger(replica.db, replica)
    assert [o.code for o in updated.apply(school.entries[updated.applied :])] == [0, 0]
    updated.close()


def test_another_schools_log_is_rejected() -> None:
    school, other = LogBuilder(seed=1), LogBuilder(seed=2)
    replica = LedgerReplica(pinned=other.cluster_id)
    assert replica.apply(school.entries) == []
    assert "different school" in str(replica.ledger.halt_reason)
    with pytest.raises(InvalidDataError, match="different school"):
        replica.ledger.configuration_of(school.entries[0])
    for first in (Entry(1, 1, EntryType.NOOP, 0, b"", b""), replace(school.entries[0], index=2)):
        with pytest.raises(InvalidDataError, match="does not start"):
            LedgerReplica().ledger.configuration_of(first)


def test_log_without_genesis_is_rejected() -> None:
    school = LogBuilder()
    genesis = school.entries.pop()
    school.append(EntryType.COMMAND, encode_payload(b"x"))
    replica = LedgerReplica(pinned=school.cluster_id)
    assert replica.apply(school.entries) == []
    assert replica.ledger.halt_reason is not None
    assert genesis.index == 1


def test_corrupt_payload_is_detected_at_startup(tmp_path: Path) -> None:
    school, _, student, material = classroom()
    for _ in range(20):
        school.execute(student, MaterialRead(material, material))
    storage = LogStorage.open(tmp_path)
    ledger = Ledger(storage.db, storage)
    storage.write(None, None, school.entries)
    ledger.apply(school.entries)
    storage.commit()
    last = len(school.entries)
    assert verify_log_tail(storage, ledger, last) is None

    wrong = last - 5
    payload = bytearray(school.entries[wrong - 1].payload)
    payload[40] ^= 4
    storage.db.execute("UPDATE raft_log SET payload = ? WHERE idx = ?", (bytes(payload), wrong))
    storage.commit()
    assert first_corrupt_index(storage, 1, last) == wrong
    reopened = Ledger(storage.db, storage)
    assert f"Log entry {wrong}" in (verify_log_tail(storage, reopened, last) or "")
    school.execute(student, MaterialRead(material, material))
    assert reopened.apply(school.entries[-1:]) == ()
    for opened in (ledger, reopened):
        opened.close()
    storage.close()


@pytest.mark.parametrize("altered", ["term = -1", "type = 300", "timestamp = -1", "idx = idx + 1000"])
def test_corrupt_entry_metadata_is_detected(altered: str, tmp_path: Path) -> None:
    school, _, student, material = classroom()
    school.execute(student, MaterialRead(material, material))
    storage = LogStorage.open(tmp_path)
    storage.write(None, None, school.entries)
    last = len(school.entries)
    storage.db.execute(f"UPDATE raft_log SET {altered} WHERE idx = {last}")
    assert first_corrupt_index(storage, 1, last) == last
    ledger = Ledger(storage.db, storage)
    assert verify_log_tail(storage, ledger, last) is not None
    assert len(ledger.apply(school.entries[:-1])) == 0  # it is halted
    ledger.close()
    storage.close()


def test_substituted_valid_log_is_detected_at_startup(tmp_path: Path) -> None:
    school, _, student, material = classroom()
    storage = LogStorage.open(tmp_path)
    ledger = Ledger(storage.db, storage)
    other = list(school.entries)
    school.execute(student, MaterialRead(material, material))
    ledger.apply(school.entries)
    ledger.close()
    school.entries[:] = other
    school.append(EntryType.NOOP, b"")
    storage.write(None, None, school.entries)
    reopened = Ledger(storage.db, storage)
    last = len(school.entries)
    assert first_corrupt_index(storage, 1, last) is None
    assert f"Log entry {last}" in (verify_log_tail(storage, reopened, last) or "")
    reopened.close()
    storage.close()


# --- Durability ---


def test_replay_reproduces_the_tables(replica: LedgerReplica) -> None:
    school, _, student, material = classroom()
    for seq in (0, 0, 2):
        school.commit(school.sign(student, MaterialRead(material, material), seq=seq))
    replica.apply(school.entries)
    before, digest = replica.dump(), replica.ledger.digest
    replica.ledger.rebuild()
    assert replica.ledger.applied == 0
    assert replica.ledger.genesis is None
    replica.apply(school.entries, 5)
    assert replica.dump() == before
    assert replica.ledger.digest == digest


@pytest.mark.parametrize(
    "change",
    [
        "ALTER TABLE school_people ADD COLUMN nickname TEXT",
        "DROP INDEX school_enrolments_student",
        "DROP TABLE school_grades",
        "CREATE TABLE school_of_another_version (x)",
    ],
)
def test_schema_mismatch_triggers_replay(replica: LedgerReplica, change: str) -> None:
    school, _, _, _ = classroom()
    replica.apply(school.entries)
    before = replica.dump()
    replica.db.execute(change)
    updated = Ledger(replica.db, replica)
    assert (updated.applied, updated.genesis) == (0, None)
    updated.apply(school.entries)
    assert replica.dump() == before
    updated.close()


@pytest.mark.parametrize("how", ["reload", "automatic"])
def test_a_rolled_back_transaction_is_applied_again(replica: LedgerReplica, how: str) -> None:
    school, _, student, material = classroom()
    replica.apply(school.entries)
    before = replica.dump()
    school.execute(student, MaterialRead(material, material))
    assert replica.ledger.apply(school.entries[-1:])[0].code == 0
    replica.db.execute("ROLLBACK")
    replica.db.execute("BEGIN IMMEDIATE")
    assert replica.dump() == before
    if how == "reload":
        replica.ledger.reload()
        assert replica.ledger.applied == len(school.entries) - 1
    assert [o.code for o in replica.ledger.apply(school.entries[-1:])] == [0]
    assert replica.ledger.head == school.entries[-1].head


def test_full_disk_rolls_back_the_whole_batch(tmp_path: Path) -> None:
    school, _, student, material = classroom()
    for _ in range(400):
        school.execute(student, MaterialRead(material, material))
    replica = LedgerReplica(str(tmp_path / "x.db"))
    replica.apply(school.entries[:20])
    before = replica.dump()
    (pages,) = replica.db.execute("PRAGMA page_count").fetchone()
    replica.db.execute(f"PRAGMA max_page_count = {pages + 2}")
    with pytest.raises(sqlite3.OperationalError, match="full"):
        replica.ledger.apply(school.entries[20:])
    if replica.db.in_transaction:
        replica.db.execute("ROLLBACK")
    replica.db.execute("BEGIN IMMEDIATE")
    assert replica.dump() == before
    replica.db.execute("PRAGMA max_page_count = 100000")
    assert {o.code for o in replica.apply(school.entries)} == {0}
    assert replica.ledger.head == school.entries[-1].head


def test_crash_before_commit_gives_the_same_tables(tmp_path: Path) -> None:
    school, _, student, material = classroom()
    for _ in range(10):
        school.execute(student, MaterialRead(material, material))
    reference = LedgerReplica()
    reference.apply(school.entries)
    path = str(tmp_path / "x.db")
    for stop in range(0, len(school.entries), 3):
        crashed = LedgerReplica(path)
        crashed.apply(school.entries[:stop])
        crashed.ledger.apply(school.entries[crashed.ledger.applied : stop + 4])
        crashed.close()  # the open transaction is lost, as in a crash
    last = LedgerReplica(path)
    last.apply(school.entries)
    assert last.dump() == reference.dump()
    assert last.ledger.digest == reference.ledger.digest


def test_digest_is_available_for_every_applied_index(replica: LedgerReplica) -> None:
    school, _, _, _ = classroom()
    replica.apply(school.entries)
    last = len(school.entries)
    assert replica.ledger.digest_at(last) == replica.ledger.digest
    assert replica.ledger.digest_at(last + 1) is None
    shorter = LedgerReplica()
    shorter.apply(school.entries[: last - 2])
    assert shorter.ledger.digest == replica.ledger.digest_at(last - 2)


def test_signature_is_verified_again_if_key_changed() -> None:
    """The background result is only a hint. The key at the entry's index decides."""
    school, _, student, material = classroom()
    school.execute(student, MaterialRead(material, material))
    replica = LedgerReplica()
    replica.apply(school.entries[:-1])
    replica.ledger._signatures.remember_key(student.number, SigningKey.generate().public)
    assert [o.code for o in replica.apply(school.entries)] == [0]
