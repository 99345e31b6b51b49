"""The signed history of the voters, which lets a machine without the log verify who they are.

Each change of voters is signed by a majority of an earlier set, starting from the machine named in the
genesis. As in any light client, former voters could sign a different continuation. A provisioning file
therefore pins the voters of its day, and the chain must pass through them (Braithwaite et al., "A Tendermint
Light Client", 2020). The pin also bridges a disaster recovery, for which the lost voters cannot sign.
"""

from collections.abc import Iterable
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.trust.genesis import FIRST_MACHINE, Genesis
from lms_desktop.trust.primitives import SIGNATURE_BYTES, domain_tag, tagged_hash
from lms_desktop.trust.statements import (
    Statement,
)
from lms_desktop.wire import Hash, Number, Record, encode

MAX_VOTER_CHANGES: Final = 2048
"""A guest whose provisioning file is older than this many changes may have to replay the log."""
_CHANGE_TAG: Final = domain_tag("voter-change")
_PIN_TAG: Final = domain_tag("voter-pin")

RawSignature = Annotated[bytes, Meta(min_length=SIGNATURE_BYTES, max_length=SIGNATURE_BYTES)]
VoterKeys = Annotated[tuple[tuple[Number, Hash], ...], Meta(min_length=1, max_length=64)]
"""(machine, public signing key) of each voter, sorted by machine."""


class VoterChange(Record):
    """The voters from log entry `index` on, with (machine, signature of `statement`) from earlier voters."""

    index: Number
    voters: VoterKeys
    signatures: Annotated[tuple[tuple[Number, RawSignature], ...], Meta(max_length=64)] = ()

    def statement(self, cluster_id: bytes, epoch_id: bytes) -> Statement:
        """Return what earlier voters sign."""
        return Statement(_CHANGE_TAG + cluster_id + epoch_id + encode((self.index, self.voters)))


VoterChain = Annotated[tuple[VoterChange, ...], Meta(max_length=MAX_VOTER_CHANGES)]
"""The changes of one epoch, in log order."""


def voter_pin(voters: Iterable[tuple[int, bytes]]) -> bytes:
    """Hash (machine, public signing key) pairs for a provisioning file."""
    return tagged_hash(_PIN_TAG, encode(sorted(voters)))


def is_signed_by_majority(
    voters: VoterKeys, statement: Statement, signatures: Iterable[tuple[int, bytes]]
) -> bool:
    """Return whether the (machine, signature) pairs include valid ones from more than half of `voters`."""
    by_machine = dict(signatures)
    keys = dict(voters)
    valid = sum(
        statement.is_signed_by(keys[machine], by_machine[machine]) for machine in keys.keys() & by_machine
    )
    return 2 * valid > len(keys)


def verify_voters(genesis: Genesis, epoch_id: bytes, chain: VoterChain, pin: bytes) -> VoterKeys | None:
    """Return the voters after the last change, or None if the chain does not prove them.

    A change without enough signatures is skipped, since its predecessors may have signed a later one. After a
    demotion, the larger set from before it may also sign the next change, because a remaining voter can lose
    its disk before it signs. That trusts nobody new: the sender could have omitted the demotion.

    Args:
        genesis: It must match the cluster ID that this machine was given.
        epoch_id: The current epoch.
        chain: Untrusted.
        pin: The `voter_pin` in the provisioning file.
    """
    first = VoterChange(1, ((FIRST_MACHINE, genesis.machine.signing_public),))
    trusted = [first]  # The current voters come last, after the larger sets that they shrank from.
    passed_pin = voter_pin(first.voters) == pin
    for change in chain:
        statement = change.statement(genesis.cluster_id, epoch_id)
        if not passed_pin and voter_pin(change.voters) == pin:
            trusted = [change]
            passed_pin = True
        elif change.index > trusted[-1].index and any(
            is_signed_by_majority(earlier.voters, statement, change.signatures) for earlier in trusted
        ):
            trusted = [earlier for earlier in trusted if set(earlier.voters) > set(change.voters)]
            trusted.append(change)
    voters = trusted[-1].voters
    return voters if passed_pin and chain and chain[-1].voters == voters else None
