"""Commit announcements: stable encoding and tamper resistance."""

import hashlib

import pytest
from msgspec.structs import replace

from lms_desktop.trust.primitives import SIGNATURE_BYTES, SigningKey
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import WireError, encode

CLUSTER = bytes(range(32))
KEY = SigningKey(bytes([1]) * 32)
HEAD = bytes([9]) * 32
ANNOUNCEMENT = CommitAnnouncement(2, 1, 3, 4, 500, HEAD, 1_700_000_000_000, ((2, 500), (4, 501)))


def test_encoding_is_stable_and_round_trips() -> None:
    raw = ANNOUNCEMENT.sign(CLUSTER, KEY).raw
    assert (
        hashlib.sha256(raw).hexdigest() == "2cda001f99e36097b6f0e6f07d8bd435289b1dabd54f511858ab1072592faa5e"
    )
    assert CommitAnnouncement.parse(raw) == ANNOUNCEMENT
    assert CommitAnnouncement.parse(raw).verify(CLUSTER, KEY.public)


def test_signature_covers_cluster_key_and_every_field() -> None:
    signed = ANNOUNCEMENT.sign(CLUSTER, KEY)
    assert not signed.verify(bytes(32), KEY.public)
    assert not signed.verify(CLUSTER, SigningKey.generate().public)
    for altered in (
        replace(ANNOUNCEMENT, voter=4),
        replace(ANNOUNCEMENT, epoch=2),
        replace(ANNOUNCEMENT, term=4),
        replace(ANNOUNCEMENT, leader=0),
        replace(ANNOUNCEMENT, index=501),
        replace(ANNOUNCEMENT, head=bytes(32)),
        replace(ANNOUNCEMENT, timestamp=ANNOUNCEMENT.timestamp + 1),
        replace(ANNOUNCEMENT, holders=((2, 500),)),
    ):
        assert not CommitAnnouncement.parse(signed.signature + encode(altered)).verify(CLUSTER, KEY.public)


@pytest.mark.parametrize(
    "fields",
    [
        [],
        [2, 1, 3, 4, -5, HEAD, 6, []],
        [2, True, 3, 4, 5, HEAD, 6, []],
        [2, 1, 3, 4, 5, HEAD[1:], 6, []],
        [2, 1, 3, 4, 5, HEAD, 6, [[4, 1], [2, 1]]],
        [2, 1, 3, 4, 5, HEAD, 6, [[4]]],
        [2, 1, 3, 4, 5, HEAD, 6, [[n, 1] for n in range(65)]],
        [2, 1, 3, 4, 5, HEAD, 6, [], 7],
    ],
)
def test_malformed_announcement_is_rejected(fields: list[object]) -> None:
    with pytest.raises(WireError):
        CommitAnnouncement.parse(bytes(SIGNATURE_BYTES) + encode(fields))
