"""A machine without the log learns the voters only from changes that earlier voters signed."""

from collections.abc import Sequence

from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.voter_chain import VoterChange, VoterKeys, verify_voters, voter_pin
from tests.node.log_builder import LogBuilder

SCHOOL = LogBuilder()
KEYS = {2: SCHOOL.machine_keys} | {machine: SigningKey(SCHOOL.bytes32()) for machine in range(3, 10)}
EPOCH = bytes(16)


def keys(*machines: int) -> VoterKeys:
    return tuple((machine, KEYS[machine].public) for machine in machines)


def change(index: int, voters: Sequence[int], by: Sequence[int], epoch: bytes = EPOCH) -> VoterChange:
    statement = VoterChange(index, keys(*voters)).statement(SCHOOL.cluster_id, epoch)
    return VoterChange(index, keys(*voters), tuple((signer, statement.sign(KEYS[signer])) for signer in by))


def verify(*chain: VoterChange, pin: Sequence[int] = (2,)) -> VoterKeys | None:
    return verify_voters(SCHOOL.genesis, EPOCH, chain, voter_pin(keys(*pin)))


THREE = change(5, (2, 3, 4), by=(2,))


def test_all_voters_can_be_replaced_step_by_step() -> None:
    assert verify(THREE, change(6, (3, 4, 5), by=(3, 4)), change(7, (5, 6, 7), by=(4, 5))) == keys(5, 6, 7)


def test_change_needs_a_majority_of_distinct_earlier_voters_in_this_epoch() -> None:
    for signers in ((2,), (2, 2), (2, 9), ()):
        assert verify(THREE, change(6, (9,), by=signers)) is None
    assert verify(THREE, change(6, (9,), by=(2, 3), epoch=b"x" * 16)) is None
    assert verify(THREE, change(4, (2,), by=(2, 3))) is None, "an earlier change cannot be replayed"


def test_change_without_signatures_can_be_skipped() -> None:
    assert verify(THREE, change(6, (2, 3), by=()), change(7, (2, 3, 5), by=(2, 3))) == keys(2, 3, 5)


def test_voters_that_lost_their_majority_before_signing_can_be_skipped() -> None:
    two = change(6, (3, 4), by=(2, 3, 4))
    without_4 = change(7, (2, 3, 4), by=(2, 3)), change(8, (2, 3, 5), by=(2, 3))  # Its disk was wiped.
    assert verify(THREE, two, *without_4) == keys(2, 3, 5)


def test_first_machine_cannot_bypass_the_pinned_voters() -> None:
    assert verify(change(1, (2,), by=()), pin=(2, 3, 4)) is None
    assert verify(change(6, (9,), by=(2,)), pin=(2, 3, 4)) is None
    assert verify(THREE, change(6, (9,), by=(2,)), pin=(2, 3, 4)) is None


def test_pin_bridges_a_disaster_recovery() -> None:
    chain = change(50, (7,), by=()), change(60, (7, 8, 9), by=(7,))
    assert verify(*chain) is None
    assert verify(*chain, pin=(7,)) == keys(7, 8, 9)
