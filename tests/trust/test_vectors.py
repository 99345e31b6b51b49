"""Golden vectors for the wire formats. A change here breaks every existing school.

`tests/trust/vectors.py` generates `vectors.json`. Deterministic formats must match exactly, and randomised
ones must still decrypt.
"""

import json

import pytest

from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.trust import item_encryption, keyring
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.genesis import Genesis
from lms_desktop.wire import decode, encode
from tests.trust.vectors import (
    CLIENT_SESSION,
    CLUSTER,
    CONTEXT,
    COURSE_KEY,
    EARLIER_COURSE_KEY,
    ITEM_KEY,
    KEY,
    READER,
    VECTORS_PATH,
    deterministic_vectors,
    fast_kdf,
    plaintext_vectors,
)

pytestmark = pytest.mark.real_kdf

VECTORS: dict[str, str] = json.loads(VECTORS_PATH.read_text(encoding="ascii"))


def vector(name: str) -> bytes:
    return bytes.fromhex(VECTORS[name])


@pytest.mark.parametrize("name", sorted(deterministic_vectors() | plaintext_vectors()))
def test_encoding_matches_golden_vector(name: str) -> None:
    assert (deterministic_vectors() | plaintext_vectors())[name].hex() == VECTORS[name]


class LaterEnvelope(Envelope):
    """A possible future envelope, with a new trailing field that has a default."""

    device: str = "unknown"


class LaterGrade(GradeContent):
    badges: tuple[int, ...] = ()


def test_older_records_without_new_fields_stay_valid() -> None:
    envelope = LaterEnvelope.parse(vector("envelope"))
    assert envelope.device == "unknown"
    assert envelope.verify(CLUSTER, KEY.public), "the signature covers the original bytes"
    grade = decode(LaterGrade, vector("encrypted_grade"))
    assert (grade.points, grade.feedback, grade.badges) == (750, "Well done", ())
    assert decode(GradeContent, encode((750, "Well done"))) == GradeContent(750, "Well done")


def test_golden_item_and_wrapped_key_decrypt() -> None:
    key = item_encryption.unwrap_item_key(
        vector("wrapped_item_key"), READER, item_encryption.key_commitment(ITEM_KEY, CONTEXT), CONTEXT
    )
    assert key == ITEM_KEY
    assert item_encryption.decrypt_item(key, vector("encrypted_item"), CONTEXT) == b"note"


def test_golden_course_keys_unwrap() -> None:
    generation = item_encryption.CourseKey(CLUSTER, 50, 2, COURSE_KEY.public)
    key = generation.unwrap(vector("wrapped_course_key"), READER)
    earlier = generation.unwrap_predecessor(vector("predecessor"), key, EARLIER_COURSE_KEY.public)
    assert earlier.seed == EARLIER_COURSE_KEY.seed


def test_golden_person_keys_unwrap_with_real_argon2id() -> None:
    keys = keyring.unwrap_person_keys(vector("wrapped"), "a passphrase", cluster_id=CLUSTER, person=3)
    assert (keys.signing.seed, keys.encryption.seed) == (KEY.seed, READER.seed)


def test_golden_person_keys_unwrap_with_secret_key() -> None:
    keys = keyring.unwrap_person_keys(
        vector("wrapped_secret"),
        "chosen",
        cluster_id=CLUSTER,
        person=3,
        secret_key=CLIENT_SESSION,
        derive=fast_kdf,
    )
    assert keys.signing.seed == KEY.seed


def test_golden_genesis_parses() -> None:
    genesis = Genesis.parse(vector("genesis"))
    assert genesis.cluster_id == vector("cluster_id")
    assert genesis.school == "Hill School"
