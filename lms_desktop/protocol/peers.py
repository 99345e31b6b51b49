"""What machines of a school say to each other: the header of each message, and the messages of both ports.

On the consensus port travel one-way messages (`Message`): Raft's (`consensus`), each machine's word about
itself, and commands on their way to the leader. On the files port travel calls (`calls`) of the requests
below; the answers name no files, but what others have and know.

Times are ms UTC. What is called an envelope is the signed bytes of a command (`trust.envelope`).
"""

from functools import cached_property
from typing import Annotated, Final, TypeAlias

from msgspec import Meta

from lms_desktop.protocol import consensus
from lms_desktop.protocol.calls import MAX_WAIT_MS, OfCommand, Request
from lms_desktop.protocol.consensus import Entry, Incarnation, Stamp
from lms_desktop.protocol.tutor import AskId, MessageText, Update, WorkerState
from lms_desktop.trust.envelope import MAX_ENVELOPE, MAX_PAYLOAD, MAX_TICKET, MAX_TICKETS, Lane, Tickets
from lms_desktop.trust.manifest import MAX_MANIFEST_BYTES
from lms_desktop.trust.signed import HeadAnnouncement
from lms_desktop.trust.wire import MAX_ITEMS, Count, Hash, Number, Record, encode

PROTOCOLS: Final = (1, 1)
"""The lowest and the highest protocol that this program speaks with other machines."""
FOUNDED: Final = bytes(16)
"""Stands for the restart of the first epoch, which the school was founded with."""
MAX_TIME: Final = 253_370_764_799_999
"""The last ms that a calendar can show in every zone."""
MAX_LABEL: Final = 200
"""Characters: what a node keeps beside a write, to tell people what it is."""
MAX_FORWARDED: Final = 512
ORPHANS_PER_PAGE: Final = 16
MAX_TOLD_ATTEMPTS: Final = 8
MAX_BODIES: Final = 1024
MAX_FED: Final = 512
MAX_FEED_WAIT_MS: Final = 2_000
MAX_TIPS: Final = 16
MAX_NAMED: Final = 64
MODEL_PIECE: Final = 1 << 20

Protocol = Annotated[int, Meta(ge=1, le=255)]
Port = Annotated[int, Meta(ge=1, le=65_535)]
PlainName = Annotated[str, Meta(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")]
"""Of a file or a folder, the same on every system."""
Text = Annotated[str, Meta(max_length=200)]
Time = Annotated[int, Meta(ge=0, le=MAX_TIME)]
Host = Annotated[str, Meta(max_length=253)]
Payload = Annotated[bytes, Meta(max_length=MAX_PAYLOAD)]
SignedTicket = Annotated[bytes, Meta(max_length=MAX_TICKET)]
SignedCommand = Annotated[bytes, Meta(max_length=MAX_ENVELOPE)]
SignedAnnouncement = Annotated[bytes, Meta(max_length=HeadAnnouncement.LIMIT)]


class Header(Record):
    """Who speaks: a machine (0: not enrolled yet) in one run of one incarnation; `confirmed` is the boot
    counter of the last earlier run that most voters knew. `began` tells restarts of one epoch apart: the
    first 16 bytes of the hash of its SchoolRestart's envelope, FOUNDED in the first. `lowest` and `highest`
    are the protocols that it speaks.

    It has this form in all protocols, so that machines that share none can still tell people why."""

    cluster_id: Hash
    epoch: Count
    machine: Count
    incarnation: Incarnation
    boot: Count
    nonce: Incarnation
    confirmed: Count = 0
    began: Incarnation = FOUNDED
    lowest: Protocol = PROTOCOLS[0]
    highest: Protocol = PROTOCOLS[1]

    def __post_init__(self) -> None:
        if self.lowest > self.highest:
            raise ValueError("the lowest protocol is above the highest")

    def frame(self, protocol: int = PROTOCOLS[0]) -> bytes:
        """The first frame of a message in that protocol: one byte for it, then this header."""
        return bytes([protocol]) + encode(self)


class Peer(Record):
    """Where a machine listens, and the CURVE key that it must prove."""

    curve_public: Hash
    host: Host
    port: Port
    files_port: Port


# --- the consensus port ----------------------------------------------------------------------------------


class Attempt(Record):
    """A CURVE key that tried to connect and may not, `count` times from that address."""

    key: Annotated[bytes, Meta(max_length=32)]
    address: Text
    reason: Text
    last_ms: Time
    count: Number


class RecordsHolder(Record, dict=True):
    """The `machine` has records that the school lost, up to the entry that a keeper `announced`."""

    machine: Number
    announced: SignedAnnouncement

    @cached_property
    def last(self) -> HeadAnnouncement:
        """That entry. Raises WireError."""
        return HeadAnnouncement.parse(self.announced)


class MachineStatus(Record, tag=6):
    """How far a machine is, with what result, where it listens, and whom it refused. It holds every
    submission that the ledger names up to `whole_upto`; `unsafe` counts what people wrote there that is not
    safe elsewhere. `announced` is the last HeadAnnouncement whose entries it has: what it says of itself is
    shown to nobody beyond that. `holder` has what the school lost. `forked`: the receiver has decided other
    entries than the sender, which only the one that is further can see."""

    applied: Count
    head: Hash
    digest: Hash
    role: Text
    whole_upto: Count
    unsafe: Count
    version: Text
    utc_ms: Time
    host: Host
    port: Port
    files_port: Port
    attempts: Annotated[tuple[Attempt, ...], Meta(max_length=MAX_TOLD_ATTEMPTS)]
    announced: SignedAnnouncement | None = None
    holder: RecordsHolder | None = None
    forked: bool = False


class Forwarded(Record, tag=16):
    """Payloads of commands, for the leader to propose."""

    payloads: Annotated[tuple[Payload, ...], Meta(max_length=MAX_FORWARDED)]


Message: TypeAlias = consensus.Message | MachineStatus | Forwarded


# --- the files port: who is in the school ----------------------------------------------------------------


class GetSponsor(Request[Number]):
    """In whose name a newcomer's MachineJoin is to be: of the token, or the machine, by whose key it
    connects."""


class Admitted(Record):
    """A newcomer's number in the school, the epoch, the restart that began it, and the other machines."""

    machine: Number
    epoch: Count
    began: Incarnation
    others: Annotated[tuple[tuple[Number, Peer], ...], Meta(max_length=MAX_ITEMS)]


class Admit(Request[Admitted]):
    """Let a machine in by its MachineJoin, signed by the key that it connects with, and in its body by the
    key that it will have."""

    envelope: SignedCommand


class TellRestarted(Request[None]):
    """The school was restarted, by this SchoolRestart, at that time. Who is told checks it by its own
    ledger."""

    envelope: SignedCommand
    stamp_ms: Time


class TellRemoved(Request[None]):
    """This MachineSet took the machine that is told out of the school. It checks that by its own ledger."""

    envelope: SignedCommand


class KnownRun(Record):
    """The highest boot counter by which the asker is known, with its nonce; how often machines that forget at
    each boot were set back, as (machine, times); and who has what the school lost."""

    boot: Count
    nonce: Incarnation
    forgetful: Annotated[tuple[tuple[Number, Count], ...], Meta(max_length=MAX_NAMED)]
    holder: RecordsHolder | None


class GetKnownRun(Request[KnownRun]):
    """Whether this run of the asker is its latest, as far as known there. A boot counter more than 2^16 above
    its own is no answer. `confirmed`: most voters said so."""

    confirmed: bool = False


class Remembered(Record):
    """The highest boot counter by which the asker is known, with its nonce; the last announcement of a voter
    whose entries are there; and whether most voters last started from an earlier disk, as far as known."""

    boot: Count
    nonce: Incarnation
    announced: SignedAnnouncement | None
    most_forgot: bool


class GetRemembered(Request[Remembered]):
    """What the machine remembers of the asker, and of what was decided."""


class DecidedHead(Record):
    """How far the log is decided there, and the head of the entry that was asked for; nil: it has none."""

    last: Count
    head: Hash | None


class GetHead(Request[DecidedHead]):
    """What is decided at this entry."""

    index: Count


class StaysVoter(Request[bool]):
    """Whether the machine votes, and was not ordered to fetch its records anew."""


class Sighting(Record):
    """One machine as another hears it; `silent_ms` is nil where it was not heard since that one's start,
    `ahead_ms` by how much its clock is, and `differs` the entry at which its state was seen to differ, or 0.
    """

    machine: Number
    silent_ms: Count | None
    applied: Count
    unsafe: Count
    version: Text
    ahead_ms: Annotated[int, Meta(ge=-MAX_TIME, le=MAX_TIME)]
    differs: Count


class ListSightings(Request[Annotated[tuple[Sighting, ...], Meta(max_length=10_000)]]):
    """Whom the machine hears."""


class BackupDone(Record, order=True):
    """A backup that succeeded: when, and which machine made it; zeros: none is known."""

    ms: Time = 0
    machine: Count = 0


class CompareBackups(Request[BackupDone]):
    """The school's last backup that the asker knows of; answered by what the other knows then."""

    known: BackupDone


# --- the files port: the ledger --------------------------------------------------------------------------


class GetSpine(Request[bytes | None]):
    """The spine of a segment (`node.storage.segment_format`); nil where it is not here. Refused by `busy`."""

    segment: Count


class GetBodies(Request[Annotated[tuple[bytes, ...], Meta(max_length=MAX_BODIES)] | None]):
    """Payloads of a segment from the place `start` on, before `stop`; fewer where they are large. As
    `GetSpine`."""

    segment: Count
    start: Count
    stop: Count


class FedEntries(Record, tag=True):
    """What follows the asker's log, up to an entry that a voter announced; a newer announcement alone, or
    neither, where nothing does."""

    entries: Annotated[tuple[Entry, ...], Meta(max_length=MAX_FED)]
    announcement: SignedAnnouncement | None


class FedSegments(Record, tag=True):
    """What follows lies in segments, up to the entry announced, which has this term and stamp."""

    announcement: SignedAnnouncement
    term: Count
    stamp: Stamp


class FedElsewhere(Record, tag=True):
    """Ask one of these, or whom you like."""

    machines: Annotated[tuple[Number, ...], Meta(max_length=MAX_TIPS)]


class Feed(Request[FedEntries | FedSegments | FedElsewhere]):
    """What follows entry `after`, whose head is `head`, waited for. Who is `starved` had no news for long.
    Where another entry is decided there a voter announces that one, and anyone else refuses by `other_head`.
    """

    after: Count
    head: Hash
    wait_ms: Annotated[int, Meta(ge=0, le=MAX_FEED_WAIT_MS)]
    starved: bool


class GetWhole(Request[bytes | None]):
    """The payload of an entry, where it is applied and not erased there."""

    index: Count


class GetReadIndex(Request[Count]):
    """Of the leader: up to which entry all that was accepted before is, once a majority has answered it."""


# --- the files port: people's work -----------------------------------------------------------------------


class GetManifest(Request[bytes | None]):
    """A manifest by its hash (`trust.manifest`)."""

    name: Hash


class GetHeld(Request[Annotated[bytes, Meta(max_length=8_192)] | None]):
    """Which chunks of a manifest are there: a bitmap, little-endian, chunk 0 the lowest bit."""

    manifest: Hash


class GetChunk(Request[bytes | None]):
    """A chunk by its hash. Refused by `busy`."""

    name: Hash


class Fetching(Record):
    """Bytes of a file that a keeper has by now."""

    done: Count


class Keep(Request[bytes | Fetching]):
    """Keep the file that a command brings; the keeper's ticket, or how far it is: then ask again."""

    envelope: SignedCommand
    manifest: Annotated[bytes, Meta(max_length=MAX_MANIFEST_BYTES)]


class OrphanDetails(Record):
    """An orphaned command as its abandoned history knew it. `audit` is its encoded audit row, `label` its
    outbox label if it was never committed, and `submissions` the number of submissions to its
    assignment. People from number `first_new_person` on existed only in that history."""

    envelope: SignedCommand
    timestamp: Annotated[int, Meta(ge=0, le=MAX_TIME)]
    audit: Annotated[bytes, Meta(max_length=16_384)] | None
    label: Annotated[str, Meta(max_length=MAX_LABEL)]
    course: Count
    assignment: Count
    submissions: Count
    first_new_person: Number


class Orphan(Record):
    """A command that a restart of the school left out. It has no `details` once it was dealt with;
    `replacement` is then its new reference, if it got one."""

    author: Number
    lane: Lane
    seq: Count
    details: OrphanDetails | None
    replacement: Count = 0

    @property
    def key(self) -> tuple[int, bytes, int]:
        """Its original command ID."""
        return self.author, self.lane, self.seq


OrphanPage = Annotated[tuple[Orphan, ...], Meta(max_length=ORPHANS_PER_PAGE)]


class GetOrphans(Request[OrphanPage]):
    """One page of the orphaned commands that a storage node knows; empty if none is pending."""

    start: Count


class GetRoom(Request[Count]):
    """How many more bytes of files the machine takes."""


class SignReceipt(OfCommand[bytes]):
    """A voter's receipt of an accepted submission, with these later tickets; or the one that the machine kept
    that brought it."""

    tickets: Tickets


class Hold(Request[bool]):
    """Hold a copy of a command, with its file, while the school cannot write; whether it is held durably:
    else ask again. Tickets go along as (keeper, ticket). A Void takes the place of what is held for it.
    Refused by `not_needed` where a leader is known, by `bad_signature` for what no active person signed."""

    envelope: SignedCommand
    manifest: Hash | None
    label: Annotated[str, Meta(max_length=MAX_LABEL)]
    tickets: Annotated[tuple[tuple[Number, SignedTicket], ...], Meta(max_length=MAX_TICKETS)]


# --- the files port: the tutor, of a machine that answers for others -------------------------------------


class RelayAsk(Request[Number]):
    """A question of one of the asker's apps (`trust.asks`). The same bytes again are the same one. Answered
    with the machine that takes it: where `names` is true that may be another one, less busy, which is yet to
    be asked."""

    ask: bytes
    names: bool


class QuestionNews(Record):
    """What is news of one question; nil: the machine that was asked does not know it."""

    ask_id: AskId
    updates: Annotated[tuple[Update, ...], Meta(max_length=MAX_ITEMS)] | None


class GetQuestionNews(Request[Annotated[tuple[QuestionNews, ...], Meta(max_length=256)]]):
    """What followed the first updates of each question, as (question, how many), waited for."""

    read: Annotated[tuple[tuple[AskId, Count], ...], Meta(max_length=256)]
    wait_ms: Annotated[int, Meta(ge=0, le=MAX_WAIT_MS)]


class WithdrawAsk(Request[None]):
    """Nobody waits for this answer any more."""

    ask_id: AskId


class RelaySafetyCheck(Request[bool]):
    """Run the safety classifier on a message. Refused with `busy` while the worker starts."""

    text: MessageText


class GetWorkerState(Request[WorkerState]):
    """How the machine's worker stands, with a course or (0) with all."""

    course: Count


class ModelFile(Record):
    """A file of a language model: its size in bytes, its SHA-256."""

    name: PlainName
    size: Count
    sha256: Hash


class SharedModel(Record):
    """A language model by its name."""

    name: PlainName
    files: Annotated[tuple[ModelFile, ...], Meta(max_length=64)]


class GetModel(Request[SharedModel | None]):
    """The language model that the machine uses, for another one that answers for all; nil: none."""


class ReadModel(Request[Annotated[bytes, Meta(max_length=MODEL_PIECE)]]):
    """The next piece of a file of that model. Refused by `unknown_file`."""

    file: PlainName
    offset: Count
