"""Tests of the threat model's claims about the ledger, authorisation and encryption.

Each scenario also runs with its defence disabled, where it must fail. This shows that the test can detect the
attack.
"""

import hashlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from lms_desktop import wire
from lms_desktop.client.keys.encryption import GRADE, SUBMISSION, encryption_context
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.ledger import integrity, ledger, signatures
from lms_desktop.node.ledger.client_sessions import ClientSessions
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import Entry
from lms_desktop.resources import resource
from lms_desktop.school import limits
from lms_desktop.school.courses import assignments
from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading.grades import (
    GradeDraft,
    GradeRelease,
    GradeWrappedKey,
    list_assignment_grades,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetActive, WrappedKeysSet
from lms_desktop.school.submissions.submissions import Submission, list_assignment_submissions
from lms_desktop.trust import item_encryption, keyring, manifest
from lms_desktop.trust.envelope import Envelope, decode_payload
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.item_encryption import (
    EncryptionContext,
    FileKey,
    decrypt_item,
    unwrap_item_key,
    wrap_item_key,
)
from lms_desktop.trust.primitives import EncryptionKey, KdfParams, SigningKey, tagged_hash
from lms_desktop.trust.receipts import FileEntry, file_commitment
from lms_desktop.wire import WireError
from tests.node.blobs.files import temporary_store
from tests.node.log_builder import Author, LedgerReplica
from tests.security.helpers import CourseFixture, assert_scenario_fails, secrets_on_disk
from tests.support.files.encrypted_chunks import encrypt_chunks
from tests.support.machines import disk_scan


@pytest.fixture(autouse=True)
def _close_replicas() -> Iterator[None]:
    yield
    LedgerReplica.close_all()


# --- 1: a student-signed grade proposed by a hostile leader ----------------------------------------------


def check_forged_grade_has_no_effect() -> None:
    school = CourseFixture()
    bob = school.bob
    draft = school.grade(school.instructor, school.alice, b"teacher's own")
    real = school.execute(school.instructor, draft)
    release = GradeRelease(
        school.assignment, (GradeWrappedKey(real, WrappedKey(1, bytes(limits.MAX_WRAPPED_KEY_BYTES))),)
    )  # a malicious leader can append anything: commands by Bob, and in the instructor's name
    forger = Author(
        school.instructor.number, bob.key, school.instructor.client_session, school.instructor.seq
    )
    start = len(school.entries)
    school.execute(bob, school.grade(bob, bob, b"100 points"))
    school.execute(bob, release)
    school.execute(forger, school.grade(forger, bob, b"100 points"))

    replicas = [LedgerReplica() for _ in range(3)]
    for replica, batch in zip(replicas, (1, 5, 64), strict=True):
        replica.apply(school.entries, batch)
    for replica in replicas:
        rows = list_assignment_grades(replica.db, school.assignment)
        assert [(row.author, row.student, row.released) for row in rows] == [
            (3, school.alice.number, None)
        ], "a grade was forged"
        rejected = [index for index, *_ in replica.audit()]
        assert rejected == [start + 1, start + 2, start + 3]
    assert len({replica.ledger.digest for replica in replicas}) == 1
    assert len({replica.ledger.head for replica in replicas}) == 1
    assert replicas[0].dump() == replicas[1].dump() == replicas[2].dump()


def test_student_signed_grade_is_rejected_by_all_replicas(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    check_forged_grade_has_no_effect()
    with monkeypatch.context() as patch:
        patch.setattr(assignments, "require_staff_for_student", lambda db, course, student, ctx: None)
        assert_scenario_fails(check_forged_grade_has_no_effect, "a grade was forged")
    with monkeypatch.context() as patch:
        patch.setattr(Envelope, "verify", lambda envelope, cluster_id, public: True)
        assert_scenario_fails(check_forged_grade_has_no_effect, "a grade was forged")


# --- 2: one bit flipped in a committed envelope ----------------------------------------------------------


def check_bit_flip_halts_the_node(folder: Path, bit: int) -> None:
    folder.mkdir()
    school = CourseFixture()
    material = school.publish_material(school.instructor, school.course)
    for _ in range(5):
        school.execute(school.alice, MaterialRead(material, material))
    altered = len(school.entries) - 2
    storage = LogStorage.open(folder)
    storage.write(None, None, school.entries)
    payload = bytearray(school.entries[altered - 1].payload)
    payload[bit // 8] ^= 1 << bit % 8
    storage.db.execute("UPDATE raft_log SET payload = ? WHERE idx = ?", (bytes(payload), altered))
    storage.commit()
    try:
        running = Ledger(storage.db, storage)
        running.apply(storage.entries(1, len(school.entries) + 1, 1 << 20))
        running.close()
        assert running.halt_reason is not None, "the node did not halt"
        assert running.applied == altered - 1
        restarted = Ledger(storage.db, storage)
        alarm = integrity.verify_log_tail(storage, restarted, len(school.entries))
        restarted.close()
        assert alarm is not None
        assert f"Log entry {altered}" in alarm
        assert restarted.apply(storage.entries(altered, altered + 1, 1 << 20)) == ()
        assert not _has_valid_signature(school, bytes(payload)), "the signature is still valid"
    finally:
        storage.close()


def _has_valid_signature(school: CourseFixture, payload: bytes) -> bool:
    try:
        envelope = Envelope.parse(decode_payload(payload)[0])
    except WireError:
        return False
    return envelope.verify(school.cluster_id, school.alice.key.public)


@pytest.mark.parametrize("bit", [8 * 3, 8 * 10, 8 * 30 + 5, 8 * 45, 8 * 100 + 1])
def test_bit_flip_halts_the_node_and_raises_an_alarm(
    bit: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    check_bit_flip_halts_the_node(tmp_path / "on", bit)
    heads: dict[int, bytes] = {}
    original = LogStorage.write

    def write(storage: LogStorage, hard_state: object, truncate: object, entries: Sequence[Entry]) -> None:
        heads.update({entry.index: entry.head for entry in entries})
        original(storage, None, None, entries)

    with monkeypatch.context() as patch:
        patch.setattr(LogStorage, "write", write)
        patch.setattr(signatures, "next_head", lambda head, index, *rest: heads[index])
        patch.setattr(ledger, "entry_head", lambda head, index, *rest: heads[index])
        patch.setattr(integrity, "entry_head", lambda head, index, *rest: heads[index])
        assert_scenario_fails(
            lambda: check_bit_flip_halts_the_node(tmp_path / "no chain", bit), "the node did not halt"
        )


def test_bit_flip_also_invalidates_the_signature(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bit = 8 * 45  # in the body, so that the envelope still parses
    check_bit_flip_halts_the_node(tmp_path / "on", bit)
    monkeypatch.setattr(Envelope, "verify", lambda envelope, cluster_id, public: True)
    assert_scenario_fails(
        lambda: check_bit_flip_halts_the_node(tmp_path / "no signature", bit), "signature is still valid"
    )


# --- 3: an envelope replayed, or moved from another school -----------------------------------------------


def check_replay_is_applied_once() -> None:
    school = CourseFixture()
    deactivate = school.sign(school.admin, PersonSetActive(school.alice.number, False))
    activate = school.sign(school.admin, PersonSetActive(school.alice.number, True))
    for envelope in (deactivate, activate, deactivate, deactivate):
        school.commit(envelope)
    replica = LedgerReplica()
    outcomes = replica.apply(school.entries)[-4:]
    active = replica.db.execute("SELECT active FROM school_principals WHERE number = 5").fetchone()
    assert active == (1,), "the replay was applied"
    assert [bool(outcome.changes) for outcome in outcomes] == [True, True, False, False]


def check_foreign_envelope_is_rejected() -> None:
    """Both schools have an administrator with the same key and ID."""
    here, there = CourseFixture(seed=1), CourseFixture(seed=2)
    there.admin.key = here.admin.key
    moved = there.sign(Author(1, here.admin.key, bytes(16)), PersonSetActive(here.alice.number, False))
    here.commit(moved)
    replica = LedgerReplica()
    last = replica.apply(here.entries)[-1]
    active = replica.db.execute("SELECT active FROM school_principals WHERE number = 5").fetchone()
    assert active == (1,), "a foreign command was applied"
    assert (last.code, last.final) == (Outcome.BAD_SIGNATURE, False)


def test_replayed_envelope_is_applied_once(monkeypatch: pytest.MonkeyPatch) -> None:
    check_replay_is_applied_once()
    record: Any = ClientSessions.record
    monkeypatch.setattr(
        ClientSessions, "check_sequence", lambda client_sessions, envelope, hash_of_envelope: None
    )
    monkeypatch.setattr(
        ClientSessions, "record", lambda client_sessions, *result: record(client_sessions, *result[:-1], None)
    )
    assert_scenario_fails(check_replay_is_applied_once, "the replay was applied")


def test_envelope_from_another_school_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    check_foreign_envelope_is_rejected()
    original_sign, original_verify = Envelope.sign, Envelope.verify

    def sign(envelope: Envelope, _: bytes, key: SigningKey) -> Envelope:
        return original_sign(envelope, bytes(32), key)

    def verify(envelope: Envelope, _: bytes, public: bytes) -> bool:
        return original_verify(envelope, bytes(32), public)

    monkeypatch.setattr(Envelope, "sign", sign)
    monkeypatch.setattr(Envelope, "verify", verify)
    assert_scenario_fails(check_foreign_envelope_is_rejected, "a foreign command was applied")


# --- 8: Bob resubmits Alice's ciphertext and wrapped keys ---


def check_copied_submission_cannot_be_decrypted() -> None:
    school = CourseFixture()
    details = wire.encode(((("essay.pdf", 3, bytes(32)),), "my note", bytes(32)))
    alices, alices_number = school.submit(school.alice, details)
    # identical ciphertext, commitment, wrapped keys and blob
    bobs_number = school.execute(school.bob, alices)
    replica = LedgerReplica()
    assert [outcome.code for outcome in replica.apply(school.entries)][-2:] == [0, 0]

    def try_decrypt(number: int, private_key: EncryptionKey, student: bool) -> bytes | None:
        rows = list_assignment_submissions(replica.db, school.assignment)
        row = next(row for row in rows if row.submission == number)
        wrapped_key = row.student_wrapped_key if student else row.staff_wrapped_key
        assert wrapped_key is not None
        context = encryption_context(row, SUBMISSION)
        try:
            return decrypt_item(
                unwrap_item_key(wrapped_key, private_key, row.commitment, context), row.ciphertext, context
            )
        except DecryptionError:
            return None

    assert try_decrypt(alices_number, school.course_key, student=False) == details
    assert try_decrypt(alices_number, school.people[5].encryption, student=True) == details
    assert try_decrypt(bobs_number, school.course_key, student=False) is None, "staff opened it as Bob's work"
    assert try_decrypt(bobs_number, school.people[7].encryption, student=True) is None
    assert try_decrypt(alices_number, school.people[7].encryption, student=True) is None, (
        "Bob read Alice's work"
    )


def test_copied_submission_cannot_be_decrypted(monkeypatch: pytest.MonkeyPatch) -> None:
    check_copied_submission_cannot_be_decrypted()
    monkeypatch.setattr(item_encryption, "encode", lambda context: b"anywhere")
    assert_scenario_fails(check_copied_submission_cannot_be_decrypted, "staff opened it as Bob's work")


def check_copied_chunk_cannot_be_decrypted() -> None:
    key = bytes(range(32))
    alices = EncryptionContext(SUBMISSION, 1, 2, 5, bytes(16), 0)
    bobs = EncryptionContext(SUBMISSION, 1, 2, 7, bytes(16), 0)
    ciphertext = FileKey(key, alices).encrypt_chunk(0, b"%PDF-1.7 essay", last=True)
    try:
        plain = FileKey(key, bobs).decrypt_chunk(0, ciphertext, last=True)
    except DecryptionError:
        return
    raise AssertionError(f"opened as Bob's: {plain!r}")


def test_copied_file_cannot_be_decrypted(monkeypatch: pytest.MonkeyPatch) -> None:
    check_copied_chunk_cannot_be_decrypted()
    monkeypatch.setattr(item_encryption, "encode", lambda context: b"anywhere")
    assert_scenario_fails(check_copied_chunk_cannot_be_decrypted, "opened as Bob's")


# --- 9: a scan of a student replica's whole disk ---------------------------------------------------------

FEEDBACK = "Your second paragraph argues in a circle; see me on Thursday."
NOTE = "I was ill on Monday, sorry for the short ending."
PASSPHRASE = "tulip waffle abacus zoom kayak"


def check_no_plaintext_on_disk(folder: Path) -> None:
    """Build the data folder of a student's machine and scan it for secrets."""
    folder.mkdir()
    school = CourseFixture()
    pdf = resource("courses", "sample-profile-1.pdf").read_bytes()
    wrapped = keyring.wrap_person_keys(
        school.people[5], PASSPHRASE, cluster_id=school.cluster_id, person=5, derive=_quick_derivation
    )
    school.execute(school.alice, WrappedKeysSet(wrapped))
    secrets = _submit_and_grade(school, pdf, store := temporary_store(folder / "blobs"))

    leaked = secrets_on_disk(folder, school, secrets)
    assert store.used_bytes > len(pdf)
    assert not leaked, leaked


def _submit_and_grade(school: CourseFixture, pdf: bytes, store: BlobStore) -> dict[str, bytes]:
    """Create a submission, a released grade and a draft grade, and return their secrets."""
    alice, instructor = school.alice, school.instructor
    nonce = school.bytes32()
    files = (FileEntry("profile.pdf", len(pdf), hashlib.sha256(pdf).digest()),)
    item = school.encrypt(
        alice,
        SUBMISSION,
        school.course,
        school.assignment,
        wire.encode((files, NOTE, nonce)),
        school.course_key,
        alice.number,
    )
    hashes = []
    for ciphertext in encrypt_chunks(FileKey(item.key, item.context), pdf):
        hashes.append(manifest.chunk_hash(ciphertext))
        store.put_chunk(hashes[-1], ciphertext)
    raw_manifest = manifest.Manifest(
        len(pdf) + 40 * len(hashes), item_encryption.ENCRYPTED_CHUNK_BYTES, tuple(hashes)
    ).encode()
    store.put_manifest(raw_manifest)
    school.execute(
        alice,
        Submission(
            school.assignment,
            None,
            2,
            school.timestamp,
            manifest.manifest_hash(raw_manifest),
            len(pdf),
            file_commitment(nonce, files),
            item.encrypted,
        ),
    )
    grade = school.encrypt(
        instructor,
        GRADE,
        school.course,
        school.assignment,
        wire.encode((8_750, FEEDBACK)),
        school.course_key,
        None,
    )
    number = school.execute(
        instructor, GradeDraft(school.assignment, alice.number, None, None, grade.encrypted)
    )
    wrapped_key = WrappedKey(
        1, wrap_item_key(grade.key, school.people[alice.number].encryption.public, grade.context)
    )
    school.execute(instructor, GradeRelease(school.assignment, (GradeWrappedKey(number, wrapped_key),)))
    school.execute(instructor, school.grade(instructor, school.bob, wire.encode((4_200, FEEDBACK[::-1]))))
    secrets = {
        "the grade and its feedback": wire.encode((8_750, FEEDBACK)),
        "feedback": FEEDBACK[10:40].encode(),
        "feedback of a draft": FEEDBACK[::-1][10:40].encode(),
        "note": NOTE[5:40].encode(),
        "file name": b"profile.pdf",
        "SHA-256 of the file": files[0].sha256,
        "nonce of the file": nonce,
        "item key of the submission": item.key,
        "item key of the grade": grade.key,
        "passphrase": PASSPHRASE.encode(),
    }
    secrets |= disk_scan.samples("the file", pdf)
    return secrets


def _quick_derivation(passphrase: bytes, salt: bytes, params: KdfParams) -> bytes:
    return tagged_hash(b"test\0", salt, passphrase)


def test_replica_disk_contains_no_plaintext(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    check_no_plaintext_on_disk(tmp_path / "on")

    def no_encryption(key: bytes, plaintext: bytes, associated: bytes, nonce: bytes | None = None) -> bytes:
        return bytes(24) + plaintext + bytes(16)

    with monkeypatch.context() as patch:
        patch.setattr(item_encryption, "encrypt", no_encryption)
        assert_scenario_fails(lambda: check_no_plaintext_on_disk(tmp_path / "no encryption"), "feedback")
    with monkeypatch.context() as patch:
        patch.setattr(keyring, "encrypt", no_encryption)
        assert_scenario_fails(
            lambda: check_no_plaintext_on_disk(tmp_path / "keys not wrapped"), "signing key of 5"
        )
    with monkeypatch.context() as patch:
        patch.setattr(item_encryption, "encrypt_box", lambda public, plaintext: plaintext + bytes(48))
        assert_scenario_fails(
            lambda: check_no_plaintext_on_disk(tmp_path / "item keys not wrapped"),
            "item key of the grade",
        )
