"""Tracks the commands that a restart of the school orphaned, until their authors deal with them.

The node never replays one: it lists them for the app, which signs replacements (`school.orphans`). The list
is rebuilt at each start from this computer's abandoned ledgers and from the storage nodes, so authors can
sign in anywhere.
"""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

from msgspec.structs import replace

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import PeerError, RequestRefused
from lms_desktop.node.ledger.erasing import file_of
from lms_desktop.node.ledger.lanes import EntryOutcome, Key
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.work.abandoned import MAX_ORPHANS, read_orphans
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.protocol import local
from lms_desktop.protocol.consensus import Entry
from lms_desktop.protocol.peers import ORPHANS_PER_PAGE, GetOrphans, Orphan, OrphanDetails
from lms_desktop.school import rulebook
from lms_desktop.school.assignments import AssignmentArchive, AssignmentClose, AssignmentEdit
from lms_desktop.school.courses import CourseEnrol
from lms_desktop.school.ledger import AuditRow, Purge
from lms_desktop.school.orphans import IGNORED, KEEPS_ID, OF_STUDENTS, replacement_lane
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people import Role, person, signing_keys
from lms_desktop.school.schema import Command, reference
from lms_desktop.school.school import Void
from lms_desktop.school.submissions import Submission
from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.wire import decode

POLL_S: Final = 1.0
ANSWER_S: Final = 5.0
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class _Pending:
    details: OrphanDetails
    envelope: Envelope
    command: Command
    subject: int | None  # the person it is about


class OrphanTracker:
    """Create on the node's loop, then `start`; `close` stops it. Idle in a school's first epoch."""

    def __init__(self, me: ThisMachine, host: Host, outbox: Outbox, server: LocalServer) -> None:
        self._me = me
        self._host = host
        self._ledger = host.ledger
        self._outbox = outbox
        self._server = server
        self._known: dict[int, Key] = {}  # command IDs by reference; append-only, for paging
        self._pending: dict[int, _Pending] = {}
        self._by_replacement_lane: dict[bytes, int] = {}
        self._enrolments: defaultdict[int, list[int]] = defaultdict(list)  # references by student
        self._amendments: defaultdict[int, list[int]] = defaultdict(list)  # references by assignment
        self.loaded = me.school.epoch <= 1
        """Whether this computer's abandoned ledgers have been read. Until then `files` is incomplete."""
        self._caught_up = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        host.links.serve(GetOrphans, lambda _, request: tuple(map(_without_label, self._page(request.start))))
        server.on(local.ListOrphans, lambda request: self._page(request.start))
        server.on(local.CountOrphans, self._count)
        server.on(local.ReopenLane, self._reopen_lane)
        server.on(local.ValidateCommand, lambda request: self._validate(Envelope.parse(request.envelope)))

    def start(self) -> None:
        if not self.loaded:
            self._host.on_applied(self._applied)
            self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        await end(self._task)

    def files(self) -> set[bytes]:
        """Return the manifest hashes of pending orphans, which garbage collection must keep."""
        return {file[0] for orphan in self._pending.values() if (file := file_of(orphan.envelope))}

    def blocks(self, envelope: Envelope) -> bool:
        """Whether a submission must wait: it would be refused for good until an orphan is restored."""
        if self._me.school.epoch <= 1 or envelope.kind != Submission.KIND:
            return False
        if not self.loaded:
            return True
        submission = decode(Submission, envelope.body)
        scheduled = "SELECT count(*) FROM school_drafts WHERE draft = ? AND planned NOT NULL"
        if rulebook.number(self._ledger.db, scheduled, (submission.assignment,)):
            return True  # its publication was lost, and a storage node is about to repeat it
        needs = [
            submission.assignment,
            *self._amendments.get(submission.assignment, ()),
            *self._enrolments.get(envelope.author, ()),
        ]
        if submission.permit is not None:
            needs.append(submission.permit.override)
        return not self._pending.keys().isdisjoint(needs) and self._validate(envelope) != Outcome.ACCEPTED

    # --- collecting ---

    async def _run(self) -> None:
        if self._ledger.epoch < self._me.school.epoch:
            await self._caught_up.wait()
        self._host.guarded(self._host.storage.commit)  # the worker thread sees committed rows only
        try:
            await self._add_all(await asyncio.to_thread(read_orphans, self._me.folder, self._me.school))
        finally:
            self.loaded = True
        asked: set[int] = set()
        while True:
            for keeper in set(filter(self._host.links.is_online, self._ledger.keepers())) - asked:
                try:
                    await self._fetch(keeper)
                    asked.add(keeper)
                except (PeerError, TrustError) as error:
                    _log.debug("machine %d did not list its orphaned commands: %s", keeper, error)
            await asyncio.sleep(to_beat(POLL_S))

    async def _fetch(self, keeper: int) -> None:
        for start in range(0, MAX_ORPHANS, ORPHANS_PER_PAGE):
            page = await self._host.links.request(keeper, GetOrphans(start), ANSWER_S)
            await self._add_all([orphan for orphan in page if self._is_authentic(orphan)])
            if len(page) < ORPHANS_PER_PAGE:
                return

    def _is_authentic(self, orphan: Orphan) -> bool:
        if orphan.details is None:
            return self._replacement(orphan.author, reference(*orphan.key)) is not None
        envelope = Envelope.parse(orphan.details.envelope)
        return (envelope.author, envelope.lane, envelope.seq) == orphan.key and any(
            envelope.verify(self._me.school.cluster_id, key.public)
            for key in signing_keys(self._ledger.db, orphan.author)
        )

    async def _add_all(self, orphans: Sequence[Orphan]) -> None:
        before = len(self._pending)
        for orphan in orphans:
            self._add(orphan)
            await asyncio.sleep(0)
        if len(self._pending) != before:
            self._notify()

    def _add(self, orphan: Orphan) -> None:
        ref, details = reference(*orphan.key), orphan.details
        authors = person(self._ledger.db, orphan.author)
        if ref in self._known or not authors:
            return
        if details is not None:
            envelope = Envelope.parse(details.envelope)
            kind = rulebook.KINDS.get(envelope.kind)
            if kind is None or kind.command in IGNORED:
                return
            if authors[0].role is Role.STUDENT and kind.command not in OF_STUDENTS:
                return
            command = decode(kind.command, envelope.body)
            subject = (
                decode(AuditRow, details.audit).about if details.audit else getattr(command, "student", None)
            )
            self._pending[ref] = _Pending(details, envelope, command, subject)
            for student in command.students if isinstance(command, CourseEnrol) else ():
                self._enrolments[student].append(ref)
            if isinstance(command, AssignmentEdit | AssignmentClose | AssignmentArchive):
                self._amendments[command.assignment].append(ref)
        self._known[ref] = orphan.key
        self._by_replacement_lane[replacement_lane(ref)] = ref
        self._drop_if_resolved(ref)
        original = self._by_replacement_lane.get(orphan.lane)
        if original is not None and self._known[original][0] == orphan.author:
            self._pending.pop(original, None)  # a second restart orphaned its replacement: offer only that

    # --- resolving ---

    def _applied(self, _entries: Sequence[Entry], outcomes: Sequence[object]) -> None:
        if not self.loaded and self._ledger.epoch >= self._me.school.epoch:
            self._caught_up.set()
        before = len(self._pending)
        for outcome in outcomes if before else ():
            assert isinstance(outcome, EntryOutcome)
            if outcome.changes & Changes.ERASED:
                self._pending = {
                    ref: orphan for ref, orphan in self._pending.items() if not self._is_erased(orphan)
                }
            elif outcome.final and not outcome.code:
                self._drop_if_resolved(reference(outcome.author, outcome.lane, outcome.seq))
                self._drop_if_resolved(self._by_replacement_lane.get(outcome.lane, 0))
        if len(self._pending) != before:
            self._notify()

    def _drop_if_resolved(self, ref: int) -> None:
        orphan = self._pending.get(ref)
        if orphan is not None and (
            self._is_committed(orphan)
            or self._replacement(orphan.envelope.author, ref) is not None
            or self._is_erased(orphan)
        ):
            del self._pending[ref]
            item = self._outbox.items.get(self._known[ref])
            if item is not None and item.code == Outcome.BEFORE_RESTART:
                self._outbox.forget(item)

    def _is_committed(self, orphan: _Pending) -> bool:
        """Whether the ledger has the command, or its replacement, under the original ID."""
        envelope = orphan.envelope
        settled = self._ledger.outcome(envelope.author, envelope.lane, envelope.seq)
        if settled is None or settled.code:
            return False
        return settled.envelope_hash == envelope_hash(envelope.raw) or (
            isinstance(orphan.command, KEEPS_ID) and self._has_kind(settled.index, envelope.kind)
        )

    def _replacement(self, author: int, ref: int) -> int | None:
        """Return the reference of the orphan's replacement, 0 if it was discarded, None if neither."""
        lane = replacement_lane(ref)
        seq = self._ledger.next_seq(author, lane) - 1
        settled = self._ledger.outcome(author, lane, seq) if seq >= 0 else None
        if settled is None or settled.code:
            return None
        return 0 if self._has_kind(settled.index, Void.KIND) else reference(author, lane, seq)

    def _has_kind(self, index: int, kind: int) -> bool:
        sql = "SELECT count(*) FROM school_audit WHERE position = ? AND kind = ?"
        return bool(rulebook.number(self._ledger.db, sql, (index, kind)))

    def _is_erased(self, orphan: _Pending) -> bool:
        """Whether its author or subject was erased after it was written."""
        sql = (
            "SELECT count(*) FROM school_audit WHERE kind = ? AND code = 0 AND person IN (?, ?)"
            " AND stamp >= ?"
        )
        values = Purge.KIND, orphan.envelope.author, orphan.subject, orphan.details.timestamp
        return bool(rulebook.number(self._ledger.db, sql, values))

    def _notify(self) -> None:
        self._server.publish(local.Changed(int(Changes.COURSES), self._ledger.applied))

    # --- requests ---

    def _page(self, start: int) -> tuple[Orphan, ...]:
        if not self.loaded:
            raise RequestRefused("busy", "This computer is still catching up")
        if not self._pending or start >= len(self._known):
            return ()
        return tuple(
            Orphan(*key, self._pending[ref].details)
            if ref in self._pending
            else Orphan(*key, None, self._replacement(key[0], ref) or 0)
            for ref, key in islice(self._known.items(), start, start + ORPHANS_PER_PAGE)
        )

    def _count(self, request: local.CountOrphans) -> int:
        return sum(orphan.envelope.author == request.author for orphan in self._pending.values())

    def _reopen_lane(self, request: local.ReopenLane) -> int:
        if reference(*request.key) in self._pending:
            for item in list(self._outbox.items.values()):
                if item.key[:2] == request.key[:2] and item.code == Outcome.BEFORE_RESTART:
                    self._outbox.forget(item)
        return self._ledger.next_seq(request.author, request.lane)

    def _validate(self, envelope: Envelope) -> int:
        if not self._ledger.is_signed(envelope):
            return int(Outcome.BAD_SIGNATURE)
        context = rulebook.CommandContext(
            1 << 62,
            self._ledger.stamp,
            envelope.author,
            envelope.lane,
            envelope.seq,
            self._me.school.cluster_id,
        )
        return int(rulebook.foresee(self._ledger.db, envelope.kind, envelope.body, context))


def _without_label(orphan: Orphan) -> Orphan:
    """An outbox label can quote encrypted content, such as the title of a draft."""
    return orphan if orphan.details is None else replace(orphan, details=replace(orphan.details, label=""))
