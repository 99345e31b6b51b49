"""Frozen bytes: what these formats were when they froze. A change here breaks every school that exists.

`vectors.json` holds hex (`tests/trust/vectors.py` made it). Deterministic formats must come out the same;
sealed ones, which are random, must open.
"""

import json

import pytest

from lms_desktop.client.sealed import GradeContent
from lms_desktop.trust import keyring, sealing
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.genesis import Genesis
from lms_desktop.trust.wire import decode, encode
from tests.trust.vectors import (
    CLUSTER,
    CONTEXT,
    COURSE_KEY,
    EARLIER_COURSE_KEY,
    FILE_OF_VECTORS,
    ITEM_KEY,
    KEY,
    LANE,
    READER,
    contents,
    derive_cheaply,
    deterministic,
)

pytestmark = pytest.mark.real_kdf

VECTORS: dict[str, str] = json.loads(FILE_OF_VECTORS.read_text(encoding="ascii"))


def vector(name: str) -> bytes:
    return bytes.fromhex(VECTORS[name])


@pytest.mark.parametrize("name", sorted(deterministic() | contents()))
def test_the_format_is_frozen(name: str) -> None:
    assert (deterministic() | contents())[name].hex() == VECTORS[name]


class LaterEnvelope(Envelope):
    """What a later version could make of it: new fields come last and have a default."""

    device: str = "unknown"


class LaterGrade(GradeContent):
    rubric: tuple[int, ...] = ()


def test_an_older_shorter_array_stays_valid() -> None:
    envelope = LaterEnvelope.parse(vector("envelope"))
    assert envelope.device == "unknown"
    assert envelope.verify(CLUSTER, KEY.public), "its signature covers the bytes that came"
    grade = decode(LaterGrade, vector("sealed_grade"))
    assert (grade.points, grade.feedback, grade.rubric) == (750, "Well done", ())
    assert decode(GradeContent, encode((750, "Well done"))) == GradeContent(750, "Well done")


def test_a_frozen_sealed_item_and_slot_still_open() -> None:
    key = sealing.open_slot(vector("slot"), READER, sealing.commit(ITEM_KEY, CONTEXT), CONTEXT)
    assert key == ITEM_KEY
    assert sealing.open_(key, vector("sealed"), CONTEXT) == b"note"


def test_frozen_course_keys_still_open() -> None:
    generation = sealing.CourseKey(CLUSTER, 50, 2, COURSE_KEY.public)
    key = generation.open_slot(vector("course_slot"), READER)
    earlier = generation.open_predecessor(vector("predecessor"), key, EARLIER_COURSE_KEY.public)
    assert earlier.seed == EARLIER_COURSE_KEY.seed


def test_frozen_wrapped_keys_still_open() -> None:
    """Wrapped by the real Argon2id."""
    keys = keyring.unwrap(vector("wrapped"), "a passphrase", cluster_id=CLUSTER, person=3)
    assert (keys.signing.seed, keys.sealing.seed) == (KEY.seed, READER.seed)


def test_a_frozen_secret_key_still_mixes_in() -> None:
    keys = keyring.unwrap(
        vector("wrapped_secret"),
        "chosen",
        cluster_id=CLUSTER,
        person=3,
        secret_key=LANE,
        derive=derive_cheaply,
    )
    assert keys.signing.seed == KEY.seed


def test_a_frozen_genesis_still_parses() -> None:
    genesis = Genesis.parse(vector("genesis"))
    assert genesis.cluster_id == vector("cluster_id")
    assert genesis.school == "Hill School"
