"""Signed node requests and blob manifests."""

import pytest
from msgspec.structs import replace

from lms_desktop.trust.manifest import MAX_CHUNK_BYTES, Manifest, manifest_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.signed import SignedRequest
from lms_desktop.wire import WireError, encode


def test_request_is_bound_to_author_machine_and_boot(cluster_id: bytes, signer: SigningKey) -> None:
    request = SignedRequest(3, 2, bytes(16), b"stop").sign(cluster_id, signer)
    parsed = SignedRequest.parse(request.raw)
    assert parsed == request
    assert parsed.verify(cluster_id, signer.public)
    assert not parsed.verify(bytes(32), signer.public)
    assert not parsed.verify(cluster_id, SigningKey.generate().public)
    for other in (
        replace(request, author=4),
        replace(request, machine=3),
        replace(request, nonce=bytes([1]) * 16),
        replace(request, request=b"wipe"),
    ):
        assert not SignedRequest.parse(request.signature + encode(other)).verify(cluster_id, signer.public)


def test_manifest_round_trips_and_gives_chunk_sizes() -> None:
    manifest = Manifest(2_500, 1_000, (bytes(32), bytes([1]) * 32, bytes([2]) * 32))
    raw = manifest.encode()
    assert Manifest.decode(raw) == manifest
    assert len(manifest_hash(raw)) == 32
    assert [manifest.chunk_size_at(position) for position in range(3)] == [1_000, 1_000, 500]
    with pytest.raises(IndexError):
        manifest.chunk_size_at(3)


@pytest.mark.parametrize(
    "fields",
    [
        (2_500, 1_000, (bytes(32),)),
        (500, 1_000, (bytes(31),)),
        (500, 0, (bytes(32),)),
        (500, MAX_CHUNK_BYTES + 1, (bytes(32),)),
        (-1, 1_000, ()),
        (True, 1_000, (bytes(32),)),
        (500, 1_000, ("x" * 32,)),
        (500, 1_000, (bytes(32),), 1),
        (500, 1_000),
    ],
)
def test_malformed_manifest_is_rejected(fields: tuple[object, ...]) -> None:
    assert Manifest.decode(encode((500, 1_000, (bytes(32),))))
    with pytest.raises(WireError):
        Manifest.decode(encode(fields))


def test_oversized_manifest_is_rejected() -> None:
    chunk_count = 2_000
    with pytest.raises(match="more than a manifest may list"):
        Manifest(chunk_count, 1, tuple(number.to_bytes(32, "big") for number in range(chunk_count))).encode()
