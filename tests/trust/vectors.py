"""Generates the golden test vectors. `python -m tests.trust.vectors` adds new ones to `vectors.json`.

Run it only for a deliberate format change that no deployed school depends on, and review the diff.
"""

import hashlib
import json
from pathlib import Path

from lms_desktop.client.keys.encryption import (
    ExchangeContent,
    FeedbackFiles,
    GradeContent,
    OverrideContent,
    PostContent,
    QuestionContent,
    SubmissionContent,
)
from lms_desktop.school.grading.comment_bank import BankComment
from lms_desktop.school.messages.threads import Citation
from lms_desktop.trust import genesis, item_encryption, keyring, manifest, receipts, tutor_messages
from lms_desktop.trust.envelope import (
    ZERO_HASH,
    Envelope,
    Tombstone,
    effects_hash,
    encode_payload,
    entry_head,
    envelope_hash,
    erase_payload,
    next_digest,
    payload_hash,
)
from lms_desktop.trust.primitives import CurveKeys, EncryptionKey, KdfParams, SigningKey, tagged_hash
from lms_desktop.wire import encode

VECTORS_PATH = Path(__file__).with_name("vectors.json")
CLUSTER = bytes(range(32))
CLIENT_SESSION = bytes(range(16))
KEY = SigningKey(bytes([1]) * 32)
READER = EncryptionKey(bytes([2]) * 32)
RECOVERY = keyring.RecoveryKey(bytes(range(16)))
CONTEXT = item_encryption.EncryptionContext("submission", 10, 20, 3, CLIENT_SESSION, 0)
INVITATION = "tulip waffle abacus zoom yield urban kayak"
ITEM_KEY = bytes([6]) * 32
NONCE = bytes([7]) * 32
FILES = (receipts.FileEntry("essay.pdf", 1_000, hashlib.sha256(b"file").digest()),)
BODY: tuple[object, ...] = (1, -1, 1 << 40, "ä", b"\0\xff", None, True, False, (1, ("x",)))
COURSE_KEY, EARLIER_COURSE_KEY = EncryptionKey(bytes([8]) * 32), EncryptionKey(bytes([9]) * 32)


def deterministic_vectors() -> dict[str, bytes]:
    """Return the formats whose bytes depend only on their inputs."""
    envelope = Envelope(3, CLIENT_SESSION, 7, 100, encode(BODY)).sign(CLUSTER, KEY)
    scope = CLUSTER + envelope_hash(envelope.raw)
    attestation = receipts.StorageAttestation(2, 1_700_000_000_000).sign(scope, KEY).raw
    arrival = receipts.ArrivalProof(2, 1_700_000_000_000).sign(scope, KEY).raw
    payload = encode_payload(envelope.raw, [attestation])
    tombstone = Tombstone(encode((1, "")), ((2, 1_700_000_000_000),))
    fields = (CLUSTER, 1, 5, bytes([9]) * 32, 1_700_000_000_000, envelope.raw, (attestation,), (2, 5), 2)
    receipt = receipts.Receipt(*fields).sign(b"", KEY)
    signing, curve = keyring.derive_join_keys(bytes([4]) * 32)
    file_key = item_encryption.FileKey(ITEM_KEY, CONTEXT)
    raw_manifest = manifest.Manifest(1_500_000, 1_048_616, (bytes([1]) * 32, bytes([2]) * 32)).encode()
    question = tutor_messages.TutorQuestion(
        author=3,
        course=10,
        assignment=20,
        question_id=CLIENT_SESSION,
        time_ms=1_700_000_000_000,
        text="Why?",
        history=(("What is a mole?", "A number of particles."),),
        confirmed=True,
    ).sign(CLUSTER, KEY)
    answer = tutor_messages.TutorAnswer(
        machine=2,
        question_digest=question.digest(CLUSTER),
        time_ms=1_700_000_001_000,
        status=tutor_messages.AnswerStatus.ANSWERED,
        score=431,
        reason="",
        engine="extractive",
        text="To count by weighing.",
        sources=(tutor_messages.QuotedPassage(50, 3, "It counts particles by weighing.", 712),),
        unsupported=((0, 2),),
    ).sign(CLUSTER, KEY)
    return {
        "question": question.raw,
        "question_digest": question.digest(CLUSTER),
        "answer": answer.raw,
        "chunk_hash": manifest.chunk_hash(b"chunk"),
        "manifest": raw_manifest,
        "manifest_hash": manifest.manifest_hash(raw_manifest),
        "curve_public": CurveKeys(bytes([3]) * 32).public,
        "wire": encode(BODY),
        "envelope": envelope.raw,
        "envelope_hash": envelope_hash(envelope.raw),
        "attestation": attestation,
        "arrival_receipt": encode(receipts.ArrivalReceipt(CLUSTER, envelope.raw, arrival, NONCE, FILES)),
        "payload": payload,
        "payload_hash": payload_hash(1, payload),
        "erased": encode(erase_payload(payload, 0, bytes([5]) * 32, tombstone)),
        "payload_hash_opaque": payload_hash(0, b"noop"),
        "head": entry_head(ZERO_HASH, 2, 3, 1, 1_700_000_000_000, payload),
        "effects_hash": effects_hash((1, "x"), envelope.signature),
        "digest": next_digest(ZERO_HASH, 2, -1, bytes([5]) * 32),
        "receipt": encode(receipts.FileReceipt(receipt.raw, NONCE, FILES)),
        "short_code": receipts.short_code(CLUSTER, envelope.raw).encode("ascii"),
        "permit": item_encryption.permit_commitment(NONCE, 7, 1_700_000_000_000),
        "file_commitment": receipts.file_commitment(NONCE, FILES),
        "item_commitment": item_encryption.key_commitment(ITEM_KEY, CONTEXT),
        "chunk": file_key.encrypt_chunk(3, b"page", last=True),
        "invitation_public": keyring.derive_invitation_key(CLUSTER, INVITATION).public,
        "token_signing_public": signing.public,
        "token_curve_public": curve.public,
        "recovery_text": RECOVERY.text.encode("ascii"),
        "recovery_public": RECOVERY.encryption.public,
        "recovery_signing_public": RECOVERY.signing.public,
    }


def plaintext_vectors() -> dict[str, bytes]:
    """Return the encoded plaintext of each type of encrypted item."""
    feedback_files = FeedbackFiles(5, FILES, ITEM_KEY)
    citations = (Citation(50, 3, "It counts particles."),)
    return {
        "encrypted_submission": encode(SubmissionContent(FILES, "a note", NONCE)),
        "encrypted_grade": encode(GradeContent(750, "Well done", feedback_files)),
        "encrypted_override": encode(
            OverrideContent(7, 1, 60, NONCE, 1_700_000_000_000, "ill", True, "still", 5)
        ),
        "encrypted_comment": encode(BankComment("Cite your sources.", -50)),
        "encrypted_exchange": encode(ExchangeContent(b"ask", b"", "It counts", "cancelled")),
        "encrypted_question": encode(QuestionContent("Why?", citations)),
        "encrypted_post": encode(PostContent("Because.", ())),
    }


def randomised_vectors() -> dict[str, bytes]:
    """Return the randomised formats, whose stored samples must always remain readable."""
    wrapped_key = item_encryption.wrap_item_key(ITEM_KEY, READER.public, CONTEXT)
    generation = item_encryption.CourseKey(CLUSTER, 50, 2, COURSE_KEY.public)
    keys = keyring.PersonKeys(KEY, READER)
    record = genesis.Genesis.create(
        KEY,
        rules_version=1,
        school="Hill School",
        zone="Europe/Oslo",
        administrator=genesis.FirstAdministrator(KEY.public, READER.public),
        machine=genesis.FirstMachine(
            KEY.public, READER.public, "pc-01", "10.0.0.1", 47400, 47401, CLIENT_SESSION, bytes(32)
        ),
        recovery_public=RECOVERY.encryption.public,
        recovery_signing_public=RECOVERY.signing.public,
    )
    return {
        "encrypted_item": item_encryption.encrypt_item(ITEM_KEY, b"note", CONTEXT),
        "wrapped_item_key": wrapped_key,
        "wrapped_course_key": generation.wrap(COURSE_KEY, READER.public),
        "predecessor": generation.wrap_predecessor(COURSE_KEY, EARLIER_COURSE_KEY),
        "wrapped": keyring.wrap_person_keys(keys, "a passphrase", cluster_id=CLUSTER, person=3),
        "wrapped_secret": keyring.wrap_person_keys(
            keys, "chosen", cluster_id=CLUSTER, person=3, secret_key=CLIENT_SESSION, derive=fast_kdf
        ),
        "genesis": record.raw,
        "cluster_id": record.cluster_id,
    }


def fast_kdf(passphrase: bytes, salt: bytes, _params: KdfParams) -> bytes:
    """Stand in for Argon2id."""
    return tagged_hash(b"test", salt, passphrase)


if __name__ == "__main__":
    vectors = {
        name: data.hex()
        for name, data in sorted(
            (deterministic_vectors() | plaintext_vectors() | randomised_vectors()).items()
        )
    }
    vectors |= json.loads(VECTORS_PATH.read_bytes())  # A released vector never changes.
    VECTORS_PATH.write_text(json.dumps(vectors, indent=1) + "\n", encoding="ascii")
