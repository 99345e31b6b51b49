"""What an app and the node of its machine say to each other.

A frame is the version byte, and then an app's call, or an array of the node's replies and events:

    call    [number, [name, field...]]          `calls.Call`, numbered from 1: a request below
    reply   [number, refusal or nil, answer]    `calls.Reply`, in the form that the request names
    event   [0, nil, [name, field...]]          one of `Event`, for whoever has subscribed

What came about together in the node travels in one frame, of 2 MiB at most. Every request may be repeated:
after a node's restart the app sends what was under way again, byte for byte.

Times are ms UTC. A command is named by its author, the lane of that person in which it stands, and its place
there (`seq`). What is called an envelope is the signed bytes of a command (`trust.envelope`).
"""

from collections.abc import Iterable
from enum import StrEnum
from types import GenericAlias
from typing import Annotated, Final, TypeVar

import msgspec
from msgspec import Meta

from lms_desktop.protocol.alarms import COMPARED, Alarm
from lms_desktop.protocol.calls import MAX_MESSAGE, MAX_WAIT_MS, OfCommand, Reply, Request
from lms_desktop.protocol.peers import MAX_LABEL, Attempt, OrphanPage, Sighting
from lms_desktop.protocol.tutor import AskId, MessageText, Update
from lms_desktop.translation import _, overheard
from lms_desktop.trust.genesis import FirstMachine
from lms_desktop.trust.signed import Order
from lms_desktop.trust.wire import MAX_ITEMS, Count, Hash, Number, Record, WireError, decode, encode

R = TypeVar("R")

PROTOCOLS: Final = (1, 1)
"""The lowest and the highest version of this protocol that the program speaks."""
VERSION: Final = b"\x01"
MAX_REPLIES: Final = 256
"""Of one frame."""
REPLY_BYTES: Final = MAX_MESSAGE - 4
"""Of these together: the version and the array's head take the rest."""
EVERYTHING: Final = (1 << 63) - 1
"""The flags of a change of all that there is."""

Machines = Annotated[tuple[int, ...], Meta(max_length=MAX_ITEMS)]
Chunks = Annotated[tuple[Hash, ...], Meta(max_length=1 << 16)]
_Replies = Annotated[tuple[Reply, ...], Meta(max_length=MAX_REPLIES)]


def frame_of(replies: Iterable[bytes]) -> bytes:
    """The frame that carries these replies and events."""
    return VERSION + encode([msgspec.Raw(each) for each in replies])


def replies_in(frame: bytes) -> tuple[Reply, ...]:
    """What a node's frame carries. Raises WireError."""
    if frame[:1] != VERSION:
        raise WireError("the node speaks another version of the local protocol")
    replies: tuple[Reply, ...] = decode(_Replies, frame[1:], limit=MAX_MESSAGE)
    return replies


class Extensible(Record, forbid_unknown_fields=False):
    """The base of what a node sends to apps: an older app skips the fields that it does not know."""


class Ordered(Request[None]):
    """The base of what an administrator alone may ask: it travels signed, in `CarryOut`."""


class CarryOut(Request[None]):
    """An administrator's order: an `Ordered` request, signed for this run of this machine."""

    order: Annotated[bytes, Meta(max_length=Order.LIMIT)]


# --- the machine and its node ----------------------------------------------------------------------------


class NodeInfo(Extensible):
    """Who the node is. `protocol` is the highest that both sides speak; `cluster_id`, `machine`, `school` and
    `zone` are nil while this machine belongs to no school. `nonce` is another one in each run."""

    protocol: int
    version: str
    cluster_id: bytes | None
    machine: int | None
    machine_name: str
    school: str | None
    zone: str | None
    rules_version: int
    nonce: bytes


class Hello(Request[NodeInfo]):
    """The first request of an app, with its version and the protocols that it speaks."""

    version: str
    lowest: Annotated[int, Meta(ge=1)]
    highest: Annotated[int, Meta(ge=1)]


class Subscribe(Request[None]):
    """From now on events come."""


class LostRecords(Extensible):
    """Most keepers were set back, and the `machine` of this name has the records that the school lost, up to
    entry `index`; `here`: it is this one."""

    machine: str
    index: int
    here: bool


class RaisedAlarm(Extensible):
    """An alarm that stands (`protocol/alarms.py`), with the values in its words, each by its name there."""

    alarm: Alarm
    values: Annotated[tuple[tuple[str, str], ...], Meta(max_length=8)]

    @property
    def words(self) -> str:
        """What is the matter, in the language in use."""
        values = dict(self.values)
        if "reason" in values:
            values["reason"] = overheard(values["reason"])
        return _(self.alarm.words).format(**values).strip()

    @property
    def remedy(self) -> str:
        """What to do, in the language in use."""
        return _(self.alarm.remedy)


class Awaited(Extensible):
    """What the class waits for while it cannot write: that so many of the machines `switch_on` are on. Where
    none is named enough are on: they are agreeing who leads, and getting what was decided."""

    count: int
    switch_on: Annotated[tuple[str, ...], Meta(max_length=MAX_ITEMS)]

    @property
    def words(self) -> str:
        """What is to be waited for, or done, in the language in use."""
        *others, last = self.switch_on or ("",)
        if not last:
            return _("The school's computers are getting ready.")
        if not others:
            names = last
        elif self.count > len(others):
            names = _("{names} and {last}").format(names=", ".join(others), last=last)
        elif self.count == 1:
            names = _("{names} or {last}").format(names=", ".join(others), last=last)
        else:
            names = _("{count} of these: {names}").format(count=self.count, names=", ".join(self.switch_on))
        return _("Too few machines are on. Switch on {names}, or check the network.").format(names=names)


class NodeStatus(Extensible):
    """Where this machine's node stands; `role` is fresh, joining, restoring, left behind, learner, voter,
    leader or removed.

    `alarms` are what IT must know; `unsafe` counts what was written here and is not safe elsewhere
    yet; `guest`: this seat forgets all at its next boot. `awaits` is there once the class could not write for
    some seconds. `ahead_ms`: the class's clock is so far ahead of this computer's, in whole minutes.
    """

    role: str
    leader: int | None
    term: int
    applied: int
    commit: int
    head: bytes
    digest: bytes
    stamp_ms: int
    quorum: bool
    alarms: Annotated[tuple[RaisedAlarm, ...], Meta(max_length=64)]
    unsafe: int = 0
    guest: bool = False
    awaits: Awaited | None = None
    ahead_ms: int = 0
    forgotten: LostRecords | None = None

    @property
    def removed(self) -> bool:
        """Whether an administrator took this machine out of the school, which goes on without it."""
        return self.role == "removed"

    @property
    def cut_off(self) -> str:
        """What a person is told while the class takes nothing from here: why, and what would help. Empty
        where it does."""
        if self.removed:
            return _(
                "This computer was taken out of the school: what you do here reaches nobody until it is let "
                "in again. Use another computer."
            )
        if self.awaits is None:
            return ""
        return self.awaits.words + " " + _("Everything can be read, and what you do waits here.")

    @property
    def unsound(self) -> bool:
        """Whether the records here may be broken: they can be rebuilt. Where most keepers lost records they
        must not be."""
        return self.forgotten is None and any(raised.alarm.unsound for raised in self.alarms)

    @property
    def shown_alarms(self) -> tuple[RaisedAlarm, ...]:
        """The alarms to show: where most keepers lost records, none that would have the wrong machine
        rebuilt."""
        lost = any(raised.alarm is Alarm.LOST_RECORDS for raised in self.alarms)
        return tuple(raised for raised in self.alarms if not lost or raised.alarm not in COMPARED)

    @property
    def alarm(self) -> str:
        """What they say, each with its remedy, but for what `forgotten` tells; empty where all is well."""
        return " ".join(
            f"{raised.words} {raised.remedy}"
            for raised in self.shown_alarms
            if raised.alarm is not Alarm.LOST_RECORDS
        )


class Status(Request[NodeStatus]):
    """How the node stands."""


class Identify(Request[FirstMachine]):
    """The machine's public keys and address, as a school's genesis has them (`trust.genesis`)."""


class Dropped(Extensible):
    """So many messages were dropped in this run of the node, of other machines or of programs here."""

    of_machines: bool
    reason: str
    count: int


class ListDropped(Request[Annotated[tuple[Dropped, ...], Meta(max_length=64)]]):
    """What came and was no message."""


class MachineSeen(Extensible):
    """A machine of the school as seen from here. `last_seen_ms` is nil where it was not heard in this run;
    `differs` is the entry at which its records were seen to differ, or 0; `unsafe` counts what people wrote
    there that is not safe elsewhere; `ahead_ms` is its clock against that of who heard it. `gpu_host`: it
    runs the tutor for all; `guest`: it is reset at boot. It knows the school's `rules` up to that version.
    `set_back`: it runs from an earlier copy of its disk, so that nothing counts that it says.
    """

    machine: int
    name: str
    online: bool
    last_seen_ms: int | None
    role: str
    applied: int
    differs: int
    version: str
    host: str
    port: int
    files_port: int
    keeper: bool
    unsafe: int
    ahead_ms: int
    here: bool
    gpu_host: bool
    guest: bool
    rules: int
    set_back: bool = False

    @property
    def active(self) -> bool:
        """Whether it is in the school still."""
        return self.role != "removed"


class MachinesSeen(Extensible):
    """The machines of the school, and who else tried to connect."""

    machines: Annotated[tuple[MachineSeen, ...], Meta(max_length=MAX_ITEMS)]
    refused: Annotated[tuple[Attempt, ...], Meta(max_length=MAX_ITEMS)]


class ListMachines(Request[MachinesSeen]):
    """How the school's machines are now; of those that do not tell this one, a voter is asked."""


class ListHeardBy(Request[Annotated[tuple[Sighting, ...], Meta(max_length=MAX_ITEMS)]]):
    """Whom a machine hears, as it says itself."""

    machine: Number


class FoundSchool(Request[None]):
    """Found a school here, by its genesis and its administrator's first commands: all of it or nothing."""

    genesis: bytes
    envelopes: Annotated[tuple[bytes, ...], Meta(max_length=MAX_ITEMS)]


class JoinSchool(Request[None]):
    """Begin to join a school by the bytes of a provisioning file. A machine that was told that its school
    goes on without it takes one only where `join-again-with` in its data folder holds the file's hash."""

    file: bytes


class StopNode(Ordered):
    """End this run of the node."""


class Rebuild(Ordered):
    """Fetch this machine's records anew from the others; what it holds is kept beside."""


# --- questions -------------------------------------------------------------------------------------------


class RowsPage(Extensible):
    """Rows of a query, all of one state of the ledger, which is applied up to `applied`. `following` is the
    row to go on from, nil after the last."""

    applied: int
    rows: msgspec.Raw
    following: int | None

    def read(self, row: type[R]) -> tuple[R, ...]:
        """The rows as records of that class. Raises WireError."""
        found: tuple[R, ...] = decode(GenericAlias(tuple, (row, ...)), bytes(self.rows), limit=MAX_MESSAGE)
        return found


class RunQuery(Request[RowsPage]):
    """Ask a query of `school` by its name; `arguments` is their array, `start` the row to begin with."""

    name: Annotated[str, Meta(max_length=100)]
    arguments: msgspec.Raw
    start: Count = 0


class DecidedEntry(Extensible):
    """An entry that is applied here: its head and stamp, the outcome's code, the hash of the envelope, and
    who voted there and in each later configuration."""

    head: bytes
    stamp: int
    code: int
    envelope_hash: bytes
    voters: Annotated[tuple[Machines, ...], Meta(max_length=MAX_ITEMS)]


class GetEntry(Request[DecidedEntry | None]):
    """What proves an entry; nil while it is not applied here."""

    index: Count


class GetCommand(Request[bytes | None]):
    """The envelope that was decided at an entry; nil where none is, or its content is erased."""

    index: Count


class CatchUp(Request[int]):
    """Wait until all that was accepted before is applied here, as a majority confirms; up to which entry that
    is. Refused by `timeout` where no majority answers."""


# --- what people write -----------------------------------------------------------------------------------


class ItemState(StrEnum):
    """How far a write has come: on this computer only, under way, accepted, safe; or refused, dropped."""

    SAVED = "saved"
    SENDING = "sending"
    ACCEPTED = "accepted"
    SAFE = "safe"
    REFUSED = "refused"
    DROPPED = "dropped"

    @property
    def settled(self) -> bool:
        """True when the class has decided, or the person took it back."""
        return self not in (ItemState.SAVED, ItemState.SENDING)


class KeeperProgress(Extensible):
    """Bytes of one file that one keeper holds, and whether it has no room for the rest."""

    keeper: int
    done: int
    total: int
    full: bool


class OutboxItem(Extensible):
    """One write of a person on this computer, and how far it has come. `code`, `index` and `stamp_ms` are the
    ledger's once there is an outcome; `holders` are the keepers that have the whole file of `manifest`, and
    `copies` the machines that hold the write too, sealed, until the class can accept it. `finished`: the
    outbox has nothing left to do for it; with too few storage nodes an item finishes as `accepted`."""

    author: int
    lane: bytes
    seq: int
    kind: int
    label: str
    state: ItemState
    queued_ms: int
    code: int | None
    index: int | None
    stamp_ms: int | None
    progress: Annotated[tuple[KeeperProgress, ...], Meta(max_length=MAX_ITEMS)]
    holders: Machines
    manifest: bytes | None
    copies: Machines
    finished: bool = False

    @property
    def key(self) -> tuple[int, bytes, int]:
        """What names the item: author, lane, seq."""
        return self.author, self.lane, self.seq


class Submit(Request[OutboxItem]):
    """Take a command; answered once it is durable here. The same bytes again are no new item. A file that it
    brings lies here already, whole, under its manifest's hash; `label` tells people what it is."""

    envelope: bytes
    manifest: Hash | None
    label: Annotated[str, Meta(max_length=MAX_LABEL)]


class Drop(Request[OutboxItem]):
    """Put an author's signed Void in the place of what has no outcome yet; as `Submit`."""

    envelope: bytes


class ListOutbox(Request[Annotated[tuple[OutboxItem, ...], Meta(max_length=MAX_ITEMS)]]):
    """The items of an author, or of all."""

    author: int | None


class GetEnvelope(OfCommand[bytes | None]):
    """The envelope of an item of the outbox."""


class Decision(Extensible):
    """What the school decided of a command, at which entry, and when; `code` 0: it was accepted."""

    index: int
    code: int
    stamp_ms: int


class GetDecision(OfCommand[Decision | None]):
    """The outcome of a command as far as this machine knows."""


class SignedReceipt(Extensible):
    """The part of a receipt that a voter signed (`trust.receipts`), and whether it says safe."""

    part: bytes
    safe: bool


class GetReceipt(OfCommand[SignedReceipt | None]):
    """The best receipt of a submission that can be had now."""


class ListEarlierReceipts(Request[Annotated[tuple[bytes, ...], Meta(max_length=16)]]):
    """What voters signed for an author's commands in epochs before a restart, a few from this place on; none:
    that was all."""

    author: int
    start: Count


class CountOrphans(Request[Count]):
    """How many orphaned commands of this author are neither restored nor discarded."""

    author: Number


class ListOrphans(Request[OrphanPage]):
    """One page of all authors' orphaned commands; empty at the end."""

    start: Count


class ReopenLane(OfCommand[Count]):
    """The next free `seq` in this command's lane. If the command is a pending orphan, the outbox drops the
    lane's items that a restart of the school ended."""


class ValidateCommand(Request[int]):
    """The outcome code that a signed command would get now, ignoring lane order. Changes nothing."""

    envelope: bytes


# --- files -----------------------------------------------------------------------------------------------


class PutManifest(Request[Chunks]):
    """Keep a manifest (`trust.manifest`); which of its chunks are not here."""

    manifest: bytes


class PutChunk(Request[None]):
    """Keep a chunk; answered once it is durable here."""

    name: Hash
    data: bytes


class FetchManifest(Request[bytes]):
    """A manifest by its hash, from another machine where it is not here."""

    name: Hash


class FetchChunk(Request[bytes]):
    """A chunk by its hash, from another machine where it is not here."""

    name: Hash


class KeeperRoom(Extensible):
    """How many more bytes of files a keeper takes."""

    keeper: int
    room: int


class ListRoom(Request[Annotated[tuple[KeeperRoom, ...], Meta(max_length=MAX_ITEMS)]]):
    """The room on each keeper that can be asked now."""


# --- the tutor -------------------------------------------------------------------------------------------


class TutorState(Extensible):
    """Which tutor answers now. `where`: host (a tagged machine), here (the light tutor of this computer) or
    none; `machine` is its name and `number` its number.

    `state`: ready, starting, indexing, down or unreachable; `done` of `total` documents are indexed; `model`
    is empty where no language model is loaded; `words` say what is wrong. `queued` asks wait already, and
    `active` are being answered. `memory` (bytes) is what the tutor holds there, `speed` how many tokens a
    second its model has written (0: not known).
    """

    where: str
    machine: str = ""
    engine: str = ""
    model: str = ""
    state: str = "unreachable"
    queued: int = 0
    done: int = 0
    total: int = 0
    words: str = ""
    number: int | None = None
    active: int = 0
    memory: int = 0
    speed: int = 0

    @property
    def can_ask(self) -> bool:
        """An ask would be taken (it may wait for a start or for the index)."""
        return self.where != "none"


class GetTutorState(Request[TutorState]):
    """How the tutor is that answers this machine's apps on a course (0: on none); the light tutor starts."""

    course: int


class ListTutors(Request[Annotated[tuple[TutorState, ...], Meta(max_length=MAX_ITEMS)]]):
    """How the tutor is on each machine that is tagged to answer for all."""


class AskTutor(Request[None]):
    """Put a question (`trust.asks`) to a machine, or (0) to whichever answers; answered once it was taken.
    The same bytes again are the same one."""

    ask: bytes
    machine: Count = 0


class ReadAnswer(Request[Annotated[tuple[Update, ...], Meta(max_length=MAX_ITEMS)]]):
    """What a question has led to after its first `after` updates, waited for; none after that time. They are
    kept for ten minutes after the last one. Refused by `unknown_ask` where it is to be handed in again."""

    ask_id: AskId
    after: Count
    wait_ms: Annotated[int, Meta(ge=0, le=MAX_WAIT_MS)]


class CancelAsk(Request[None]):
    """Withdraw a question: it ends with `Failed`, if it has not ended."""

    ask_id: AskId


class CheckSafety(Request[bool]):
    """Whether a message suggests that its writer needs help. Tutor settings and quotas do not apply."""

    text: MessageText


# --- backups and restarts --------------------------------------------------------------------------------


class Covers(Extensible):
    """What a backup has in it: every ledger entry up to `entries`, of `reaches_ms`, and what they make.
    `bytes` are those of the files; `missing` files were not on the machine that made it."""

    entries: int
    reaches_ms: int
    people: int
    courses: int
    assignments: int
    submissions: int
    files: int
    bytes: int
    missing: int


class BackupMade(Extensible):
    """A backup that was made and read back: when, its list's file name, and how many bytes of it were new."""

    made_ms: int
    name: str
    covers: Covers
    new_bytes: int


class BackupProgress(Extensible):
    """What is under way: `backup` or `check`, bytes done and in all."""

    what: str
    done: int
    total: int


class SchoolBackup(Extensible):
    """The school's last backup that is known here: the name of the machine that made it, and when."""

    machine: str
    made_ms: int


class BackupState(Extensible):
    """The settings of this machine, and how its backups go. `folder` is empty where it makes none; then
    `elsewhere`: another machine does. `failed_ms` is when the last one failed, or 0, and `words` why;
    `checked` is what the last check found, in words. `warns`: no machine of the school has made one for two
    days; or none ever, which its first keeper tells."""

    folder: str
    hour: int
    keep: int
    elsewhere: bool
    running: BackupProgress | None
    made: BackupMade | None
    failed_ms: int
    words: str
    checked: str
    last: SchoolBackup | None
    warns: bool


class GetBackupState(Request[BackupState]):
    """How this machine's backups go."""


class BackupFound(Extensible):
    """A backup in the folder; `problem`: why it cannot be used, empty for a whole one."""

    name: str
    problem: str
    school: str
    machine: int
    made_ms: int
    epoch: int
    covers: Covers


class ListBackups(Request[Annotated[tuple[BackupFound, ...], Meta(max_length=MAX_ITEMS)]]):
    """What lies in the backup folder, first what reaches furthest."""


class SetBackup(Ordered):
    """Where this machine backs the school up each night (empty: it does not), when, and how many stay."""

    folder: str
    hour: int
    keep: int
    elsewhere: bool


class StartBackup(Ordered):
    """Begin a backup now."""


class CheckBackup(Ordered):
    """Begin to read a backup back, named by its list's file."""

    name: str


class CancelBackup(Ordered):
    """Stop what is under way; the next backup goes on where it was."""


class MachineReached(Extensible):
    """A machine that was heard to have had the ledger up to this entry."""

    machine: int
    index: int


class RestartFacts(Extensible):
    """What an administrator has to know before the school goes on from this machine: its epoch and last
    entry, who had more (the furthest first), how many items wait here, and this machine's proof. Where most
    keepers forgot records that are here: how many, and how many were written without them since."""

    epoch: int
    last: int
    ahead: Annotated[tuple[MachineReached, ...], Meta(max_length=MAX_ITEMS)]
    waiting: int
    proof: bytes
    forgotten: int = 0
    since: int = 0


class GetRestartFacts(Request[RestartFacts]):
    """What a restart of the school from here would mean, for this administrator."""

    author: Number


class RestartSchool(Request[None]):
    """Begin the school's next epoch on this machine, by an administrator's signed SchoolRestart."""

    envelope: bytes


class BeginRestore(Request[None]):
    """Bring a school back on this machine, which has none; one that was under way begins anew."""


class RestoreEntries(Request[int]):
    """The content of a backup's part with entries (`backup.format`); up to which one the ledger is back."""

    content: bytes


class RestoredFacts(Extensible):
    """What came back: the ledger's state, the number of the next principal, the signing key of the machine
    that was named, the rows of the query `sign_in` for the login, and for each this machine's proof."""

    cluster_id: bytes
    index: int
    head: bytes
    digest: bytes
    epoch: int
    next_number: int
    machine_key: bytes | None
    people: msgspec.Raw
    proofs: Annotated[tuple[bytes, ...], Meta(max_length=MAX_ITEMS)]


class GetRestoredFacts(Request[RestoredFacts]):
    """What an administrator checks, and signs the new epoch by."""

    login: str
    machine: int


class RestoreManifest(Request[Chunks]):
    """A manifest of a backup; which of its chunks are not here."""

    manifest: bytes


class RestoreChunk(Request[None]):
    """A chunk of a backup; answered once it is durable here."""

    name: Hash
    data: bytes


class FinishRestore(Request[None]):
    """An administrator's signed SchoolRestart; answered once this machine has the school."""

    envelope: bytes


class CancelRestore(Request[None]):
    """Leave this machine as it was before."""


# --- events ----------------------------------------------------------------------------------------------


class Changed(Extensible, tag=True):
    """The tables changed: `flags` say which parts (`school`'s Changes), `applied` up to which entry."""

    flags: int
    applied: int


class ItemChanged(Extensible, tag=True):
    """An item of the outbox moved."""

    item: OutboxItem


class StatusChanged(Extensible, tag=True):
    """The node's standing changed."""

    status: NodeStatus


class Resync(Extensible, tag=True):
    """Too many events waited, and were dropped: ask everything again."""


class Unsupported(Extensible, tag=True):
    """A frame was of another version than the protocols that this node speaks."""

    lowest: int
    highest: int


class Malformed(Extensible, tag=True):
    """A frame was no call."""

    words: str


Event = Changed | ItemChanged | StatusChanged | Resync | Unsupported | Malformed
