"""What lies in a machine's folder, opened: its identity, its log, the ledger that is made from that, and the
school that they are of. They must belong to each other."""

import logging
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.config import Provisioning
from lms_desktop.node.errors import LedgerUnreadable, NodeError, OtherSchool
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links import school_file
from lms_desktop.node.links.school_file import SchoolFile
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.machine.runs import ledger_set_back
from lms_desktop.node.recovery.restarting import carry_out_order
from lms_desktop.node.recovery.restoring import empty_if_interrupted
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState
from lms_desktop.school import outcomes
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import entry_head
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.genesis import Genesis

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Records:
    """`school` is None where this machine has none. `former` is the key of the machine that this disk is a
    copy of, where this machine has a key of its own since."""

    identity: Identity
    storage: Storage
    ledger: Ledger
    school: SchoolFile | None
    former: Identity | None


def open_records(folder: Path, file: Provisioning | None, now_ms: int, stack: AsyncExitStack) -> Records:
    """Open them, count this start, and end what an earlier run was about to do. `stack` closes them; `file`
    is the provisioning file that this machine was given. Raises NodeError, OSError."""
    storage = Storage.open(folder)
    stack.callback(storage.close)
    if storage.set_aside is not None:
        _log.error("the ledger was damaged; it was kept as %s", storage.set_aside)
    identity = _start(folder, storage)
    empty_if_interrupted(folder, storage)
    school = school_file.load(folder)
    known = school or file
    pinned, founded = known.cluster_id if known is not None else None, _founded(storage)
    if founded is not None and pinned is not None and founded != pinned:
        raise OtherSchool(
            N_("The ledger in this folder belongs to another school than this machine"),
            where=str(storage.path),
            next_step=N_("Give the machine its own folder (--data DIR), or put the right ledger back."),
        )
    ledger = Ledger(storage.db, storage, pinned=pinned)
    stack.callback(ledger.close)
    school, former = _who(folder, identity, ledger, school)
    if former is None and storage.incarnation != identity.incarnation:
        identity = _renew(folder, storage, identity)
    restarted = carry_out_order(folder, storage, ledger, identity, now_ms)
    return Records(identity, storage, ledger, restarted or school, former)


def _start(folder: Path, storage: Storage) -> Identity:
    """Who this machine is in this run, in a new incarnation where its log was set back alone."""
    set_back = False
    if not _is_of_former(folder, storage):
        set_back = ledger_set_back(storage.db, identities.last_boot(folder), identities.next_boot(folder))
        storage.commit()  # before the key counts it: a power cut between the two is no disk set back
    identity = identities.start(folder)
    return _renew(folder, storage, identity) if set_back else identity


def _renew(folder: Path, storage: Storage, identity: Identity) -> Identity:
    """This machine's votes and acknowledgements are not the log's: it goes on in another incarnation."""
    identity = identities.renew_incarnation(folder, identity)
    storage.adopt(identity.incarnation)
    return identity


def _is_of_former(folder: Path, storage: Storage) -> bool:
    """Whether the log is of the machine that this disk is a copy of, or was taken from."""
    return any(key.incarnation == storage.incarnation for _, key in identities.former(folder))


def _founded(storage: Storage) -> bytes | None:
    """The school whose log this is, None where it is empty."""
    first = storage.entry(1)
    if first is None:
        return None
    try:
        return Genesis.parse(first.payload).cluster_id
    except TrustError as error:
        raise LedgerUnreadable(
            f"The first entry of this machine's ledger was altered on its disk: {error}",
            where=str(storage.path),
            next_step=N_("Move the file away: the machine then fetches the ledger from the others."),
        ) from error


def _who(
    folder: Path, identity: Identity, ledger: Ledger, school: SchoolFile | None
) -> tuple[SchoolFile | None, Identity | None]:
    """The school in which this machine has a number, and its former key, as in `Records`. The ledger knows
    the number by the key where `school.json` is lost, or is of the machine that the disk was copied from."""
    record = ledger.machine(school.machine) if school is not None else None
    if school is not None and (record is None or record.signing_public == identity.signing.public):
        return school, None
    for each in ledger.machines():
        if each.signing_public == identity.signing.public and each.active and ledger.cluster_id is not None:
            peers = school.peers if school is not None else {}
            return SchoolFile(ledger.cluster_id, ledger.epoch, each.number, peers, ledger.began), None
    keys = (key for _, key in identities.former(folder))
    return school, next((key for key in keys if record and key.signing.public == record.signing_public), None)


def found_school(
    storage: Storage, ledger: Ledger, genesis: Genesis, commands: Sequence[bytes], now_ms: int
) -> None:
    """Write a school's first entries, at once: without their commands no administrator could sign in. Raises
    NodeError for what the rules refuse, and nothing is written."""
    payloads = [(EntryType.GENESIS, genesis.raw), *((EntryType.COMMAND, each) for each in commands)]
    head, entries = ZERO_HEAD, []
    for index, (entry_type, payload) in enumerate(payloads, 1):
        head = entry_head(head, index, 1, entry_type, now_ms, payload)
        entries.append(Entry(index, 1, entry_type, now_ms, payload, head))
    storage.write(HardState(term=1, commit=len(entries)), None, entries)
    refused = [outcomes.sentence(each.code) for each in ledger.apply(entries) if each.code]
    if refused or ledger.halted:
        text = ledger.halted or refused[0]
        storage.rollback()
        ledger.rebuild()
        raise NodeError(text)
    storage.commit()
