"""The genesis record: cluster ID, signature and field limits."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.trust.genesis import FirstAdministrator, FirstMachine, Genesis, GenesisError
from lms_desktop.trust.primitives import EncryptionKey, SigningKey
from lms_desktop.wire import encode

ADMIN = SigningKey(bytes([1]) * 32)
ADMINISTRATOR = FirstAdministrator(ADMIN.public, EncryptionKey(bytes([2]) * 32).public)
MACHINE = FirstMachine(
    SigningKey(bytes([3]) * 32).public,
    EncryptionKey(bytes([4]) * 32).public,
    "lab-01",
    "127.0.0.1",
    47400,
    47401,
    bytes(16),
    bytes(32),
)


def make_genesis(
    key: SigningKey = ADMIN,
    school: str = "Hill School",
    administrator: FirstAdministrator = ADMINISTRATOR,
    machine: FirstMachine = MACHINE,
    recovery: bytes = bytes([5]) * 32,
) -> Genesis:
    return Genesis.create(
        key,
        rules_version=1,
        school=school,
        zone="Europe/Oslo",
        administrator=administrator,
        machine=machine,
        recovery_public=recovery,
        recovery_signing_public=bytes([6]) * 32,
    )


def test_genesis_round_trips_with_unique_cluster_id() -> None:
    genesis = make_genesis()
    parsed = Genesis.parse(genesis.raw)
    assert parsed == genesis
    assert parsed.cluster_id == genesis.cluster_id
    assert (parsed.school, parsed.zone, parsed.administrator, parsed.machine) == (
        "Hill School",
        "Europe/Oslo",
        ADMINISTRATOR,
        MACHINE,
    )
    assert make_genesis().cluster_id != genesis.cluster_id, "two schools of the same name differ"


def test_genesis_requires_administrator_signature() -> None:
    with pytest.raises(GenesisError, match="not signed"):
        make_genesis(key=SigningKey.generate())
    genesis = make_genesis()
    with pytest.raises(GenesisError, match="not signed"):
        Genesis.parse(genesis.signature + encode(replace(genesis, school="Other School")))


@pytest.mark.parametrize(
    "machine",
    [
        replace(MACHINE, port=0),
        replace(MACHINE, files_port=70000),
        replace(MACHINE, incarnation=b"short"),
        replace(MACHINE, curve_public=b"short"),
        replace(MACHINE, name=""),
        replace(MACHINE, host="h" * 201),
    ],
)
def test_out_of_range_fields_are_rejected(machine: FirstMachine) -> None:
    with pytest.raises(GenesisError):
        make_genesis(machine=machine)


def test_newer_or_malformed_genesis_is_rejected() -> None:
    raw = make_genesis().raw
    fields = msgspec.msgpack.decode(raw[64:])
    with pytest.raises(GenesisError, match="newer"):
        Genesis.parse(raw[:64] + encode([*fields, 1]))
    with pytest.raises(GenesisError):
        Genesis.parse(raw[:64] + encode(fields[:-1]))
    with pytest.raises(GenesisError):
        Genesis.parse(b"\xc1")


@given(st.data())
def test_single_bit_flip_is_detected(data: st.DataObject) -> None:
    raw = bytearray(make_genesis().raw)
    bit = data.draw(st.integers(0, len(raw) * 8 - 1))
    raw[bit // 8] ^= 1 << bit % 8
    with pytest.raises(GenesisError):
        Genesis.parse(bytes(raw))
