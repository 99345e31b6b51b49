"""How a machine gets into the school with the provisioning file that IT gives it, and the other end of it.

The newcomer connects to a files port by a token's CURVE key, and from then on by its own. A computer whose
disk is a copy of a machine's joins by that machine's key: it shares the disk, so it may as well have a name
of its own.
"""

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from lms_desktop import files
from lms_desktop.config import PROVISIONING_FILE, ConfigError, Provisioning, Seed
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.errors import NeedsMending, PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links.school_file import SchoolFile
from lms_desktop.node.links.sockets import Context
from lms_desktop.node.links.transport import Caller, Sender
from lms_desktop.node.machine.identity import Identity
from lms_desktop.protocol.peers import FOUNDED, Admit, Admitted, GetSponsor, Header
from lms_desktop.school import machines
from lms_desktop.school.machines import MachineFacts, MachineJoin
from lms_desktop.school.outcomes import sentence
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import Envelope, make_payload
from lms_desktop.trust.keyring import token_keys
from lms_desktop.trust.primitives import CurveKeys, SigningKey, random_bytes
from lms_desktop.trust.wire import decode

HELLO_S = 3.0
ANSWER_S = 10.0
AGAIN_S = 1.0
RETRY_S = 2.0
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Pass:
    """With what a machine joins: the keys that let it in, whose they are (`machine`; 0: a token's), and whom
    to ask.

    `epoch` and `began` are those of the school as this machine knew it, which a token's keys are not held to.
    """

    cluster_id: bytes
    signing: SigningKey
    curve: CurveKeys
    seeds: Sequence[Seed]
    machine: int = 0
    epoch: int = 0
    began: bytes = FOUNDED

    @classmethod
    def by_token(cls, provisioning: Provisioning) -> "Pass":
        """By a provisioning file."""
        return cls(provisioning.cluster_id, *token_keys(provisioning.token), provisioning.seeds)

    @classmethod
    def by_former_key(cls, school: SchoolFile, key: Identity) -> "Pass":
        """By the key of the machine whose disk this computer has a copy of."""
        peers = school.peers.values()
        seeds = [Seed(peer.host, peer.port, peer.files_port, peer.curve_public) for peer in peers]
        return cls(
            school.cluster_id, key.signing, key.curve, seeds, school.machine, school.epoch, school.began
        )


class Admitter:
    """Lets newcomers in, on any machine of the school: hands their command to the leader and waits for the
    outcome."""

    def __init__(self, host: Host, proposals: Proposals) -> None:
        self._ledger = host.ledger
        self._proposals = proposals
        host.links.serve(GetSponsor, lambda sender, _: sender.token or sender.machine)
        host.links.serve(Admit, self._admit)

    async def _admit(self, sender: Sender, asked: Admit) -> Admitted:
        envelope = Envelope.parse(asked.envelope)
        if envelope.author != (sender.token or sender.machine) or envelope.kind != MachineJoin.KIND:
            raise PeerError("refused", "A key may here only let a machine in")
        if not self._ledger.is_signed(envelope):  # the leader would blame this machine for forwarding it
            raise PeerError("refused", "The request to join has an invalid signature")
        command = decode(MachineJoin, envelope.body)
        code = await settle(self._ledger, self._proposals, envelope)
        machines = [each for each in self._ledger.machines() if each.active]
        for record in machines:
            if record.signing_public == command.facts.signing_public:
                others = tuple((each.number, each.peer) for each in machines if each is not record)
                return Admitted(record.number, self._ledger.epoch, self._ledger.began, others)
        raise PeerError("refused", f"The school did not let this machine in: {sentence(code)}")


async def settle(ledger: Ledger, proposals: Proposals, envelope: Envelope) -> int:
    """Hand a command in until it has an outcome here; returns its code. Raises PeerError when there is none
    in 10 s."""
    loop = asyncio.get_running_loop()
    give_up = loop.time() + ANSWER_S
    handed_in = float("-inf")
    while loop.time() < give_up:
        settled = ledger.outcome(envelope.author, envelope.lane, envelope.seq)
        if settled is not None:
            return settled.code
        if loop.time() - handed_in >= AGAIN_S and proposals.hand_in(
            [(envelope, make_payload(envelope.raw, []))]
        ):
            handed_in = loop.time()
        await asyncio.sleep(0.02)
    raise PeerError(
        "no_quorum",
        "The school's computers did not answer",
        next_step="Switch on more of the machines that keep it, then try again.",
    )


async def join_school(
    context: Context,
    entry: Pass,
    identity: Identity,
    name: str,
    address: tuple[str, int, int],
) -> SchoolFile:
    """Ask one seed after another until one lets this machine in.

    Raises PeerError of the last seed asked; the caller tries again, with the same effect as once.
    """
    failure: PeerError | None = None
    for seed in entry.seeds:
        try:
            return await _ask(context, entry, seed, identity, name, address)
        except PeerError as error:
            _log.info("joining by %s:%d: %s", seed.host, seed.files_port, error)
            failure = error
    if failure is None:
        raise PeerError("unreachable", "This machine knows no other machine of its school")
    raise failure


async def moved_seeds(entry: Pass, host: str) -> Sequence[Seed]:
    """Where the machines to ask listen by now, as far as they are found by mDNS from this address."""
    from lms_desktop.node.links.discovery import find  # zeroconf is loaded only where it is used

    found = await find(entry.cluster_id, host, [seed.curve_public for seed in entry.seeds])
    return [Seed(each.host, each.port, each.files_port, key) for key, each in found]


async def _ask(
    context: Context,
    entry: Pass,
    seed: Seed,
    identity: Identity,
    name: str,
    address: tuple[str, int, int],
) -> SchoolFile:
    school = entry.cluster_id
    header = Header(
        school, entry.epoch, entry.machine, identity.incarnation, 0, identity.nonce, began=entry.began
    ).frame()
    loop = asyncio.get_running_loop()
    caller = Caller(context, loop, entry.curve, seed.curve_public, f"tcp://{seed.host}:{seed.files_port}")
    try:
        sponsor = await caller.request(header, GetSponsor(), HELLO_S)
        facts = MachineFacts.of(identity.facts(name, *address))
        command = MachineJoin(facts, identity.signing.sign(machines.join_message(school, sponsor, facts)))
        envelope = Envelope(sponsor, random_bytes(16), 0, MachineJoin.KIND, command.body()).sign(
            school, entry.signing
        )
        admitted = await caller.request(header, Admit(envelope.raw), ANSWER_S + 2)
    finally:
        caller.close()
    return SchoolFile(school, admitted.epoch, admitted.machine, dict(admitted.others), admitted.began)


# --- the provisioning file (`config.Provisioning`) ---


def find_provisioning(folder: Path, named: Path | None, *, joined: bool) -> Provisioning | None:
    """The file named at the start, else the one that IT put into the data folder; a machine that has joined
    does without one that cannot be read. Raises NeedsMending."""
    path = named or folder / PROVISIONING_FILE
    if not path.exists() and (joined or named is None):
        return None
    try:
        return read_provisioning(path)
    except NeedsMending as error:
        if not joined:
            raise
        _log.warning("the provisioning file of a machine that has joined is not used: %s", error)
        return None


def use_up_provisioning(folder: Path) -> None:
    """A machine that takes part needs its token no more: the file that IT put into the data folder goes."""
    try:
        files.remove(folder / PROVISIONING_FILE, missing_ok=True)
    except OSError as error:
        _log.warning("the provisioning file cannot be removed (%s)", error.strerror)


def read_provisioning(path: Path) -> Provisioning:
    """The provisioning file. Raises NeedsMending."""
    try:
        return parse_provisioning(files.read(path))
    except OSError as error:
        raise NeedsMending(
            f"The provisioning file cannot be read ({error.strerror})",
            where=str(path),
            next_step=N_("Check that it is there and that this account may read it."),
        ) from error


def parse_provisioning(data: bytes) -> Provisioning:
    """Raises NeedsMending for anything but a provisioning file."""
    try:
        return Provisioning.from_json(data)
    except ConfigError as error:
        raise NeedsMending(str(error)) from error
