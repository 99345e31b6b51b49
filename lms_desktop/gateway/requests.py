"""Everything that a signed-in student may ask. A request without a handler here never reaches the node."""

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator
from enum import Enum
from typing import Any, Final

from msgspec import Raw
from msgspec.structs import replace

import lms_desktop.school.registry  # noqa: F401
from lms_desktop.client.autosaves.synced_autosaves import TYPED_ANSWER_TOPIC
from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.gateway.errors import FAILED, require
from lms_desktop.gateway.limits import BoundedDict, GatewayLimits, TokenBucket
from lms_desktop.gateway.pieces import PieceBuffer
from lms_desktop.protocol import local
from lms_desktop.protocol.gateway import (
    ChunkPiece,
    FetchPiece,
    PresentPermits,
    PutPiece,
    Refusal,
    split_chunk,
)
from lms_desktop.protocol.latest_values import ListValueReplicas, PutValue, ReadValues, ValueAck, ValuePage
from lms_desktop.protocol.rpc import HandlerRegistry, Request
from lms_desktop.protocol.tutor import AnswerFailed, AnswerUpdate
from lms_desktop.school.audit.rejections import RejectionSeen, UnsentWorkReport
from lms_desktop.school.courses.announcements import AnnouncementSeen
from lms_desktop.school.courses.assignments import AssignmentSeen, get_assignment
from lms_desktop.school.courses.courses import get_course
from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.school.discussions.moderation import TopicPostReport
from lms_desktop.school.discussions.posts import TopicPost, TopicPostEdit, TopicRepliesSeen
from lms_desktop.school.grading.grades import GradeSeen
from lms_desktop.school.grading.regrade_requests import RegradeRequest
from lms_desktop.school.grading.rewrap import RewrapRequest
from lms_desktop.school.home_access.devices import DeviceRevoke
from lms_desktop.school.home_access.gateway import (
    BlobUseRow,
    Permits,
    RemoteRow,
    authorise_query,
    list_visible_blob_uses,
    run_remote_query,
)
from lms_desktop.school.lessons import (
    ANSWER_TOPIC,
    ANSWER_TTL_S,
    LessonPoll,
    answer_slot,
    list_own_lesson_steps,
)
from lms_desktop.school.messages.threads import ReplySeen, ThreadCreate, ThreadPost
from lms_desktop.school.queries import QUERIES, QueryFunction, Row
from lms_desktop.school.quizzes.practice_results import PracticeResults
from lms_desktop.school.records import OwnRecordSave, RecordRow, RecordSeen
from lms_desktop.school.schema import derive_record_id
from lms_desktop.school.submissions.partners import PartnerName
from lms_desktop.school.submissions.receipt_verification import get_collector
from lms_desktop.school.submissions.submissions import Submission, SubmissionWithdraw
from lms_desktop.school.tutor.tutor import TutorExchange
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.item_encryption import encrypted_size
from lms_desktop.trust.latest_value import QUARANTINE_PREFIX, LatestValue
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.trust.tutor_messages import TutorQuestion
from lms_desktop.wire import WireError, decode, encode

COMMANDS: Final = frozenset(
    command.KIND
    for command in (
        Submission,
        SubmissionWithdraw,
        PartnerName,
        AnnouncementSeen,
        AssignmentSeen,
        GradeSeen,
        MaterialRead,
        TutorExchange,
        ThreadCreate,
        ThreadPost,
        ReplySeen,
        DeviceRevoke,
        RejectionSeen,
        UnsentWorkReport,
        TopicPost,
        TopicPostEdit,
        TopicPostReport,
        TopicRepliesSeen,
        RecordSeen,
        RewrapRequest,
        OwnRecordSave,
    )
)
_WRITABLE_RECORDS: Final = frozenset((RegradeRequest.TYPE, PracticeResults.TYPE))
_READABLE_KINDS: Final = frozenset(
    command.KIND for command in (TutorExchange, ThreadCreate, ThreadPost, TopicPost, TopicPostEdit)
)
MAX_ARGUMENT_BYTES: Final = 256 << 10
MIN_UPLOAD_COST: Final = 64 << 10
MIN_AUTOSAVE_COST: Final = 8 << 10
COMMAND_UNIT_BYTES: Final = 4 << 10
PIECE_REFUND: Final = 0.75
"""The fraction of a call's rate-limit cost that is refunded when a file piece needs no call to the node."""


class Bulkhead(Enum):
    """A class of calls to the node, with how many may run at once (in all, for one student).

    This keeps slow calls from delaying others (Nygard, Release It!), and leaves most capacity to the lab.
    """

    QUERY = (2, 1)
    UPLOAD = (3, 1)
    AUTOSAVE = (32, 2)
    DOWNLOAD = (16, 2)
    TUTOR = (150, 4)
    OTHER = (64, 4)


class Upstream:
    """The gateway's connection to the local node, with the concurrency limits that all students share.

    Attributes:
        now_ms: Returns the cluster's Unix time, by which policies decide what is open.
    """

    def __init__(self, node: Link, now_ms: Callable[[], int]) -> None:
        self.node = node
        self.now_ms = now_ms
        self.bulkheads = {bulkhead: asyncio.Semaphore(bulkhead.value[0]) for bulkhead in Bulkhead}


def redact_status(status: local.NodeStatus) -> local.NodeStatus:
    """Return a status without the fields that name computers or describe their faults."""
    return replace(status, alarms=(), unsynced=0, unsent_by=(), quorum_shortfall=None, majority_rollback=None)


def _is_remote_command(envelope: Envelope) -> bool:
    """Return whether a student may send this command through the gateway.

    They may save only `_WRITABLE_RECORDS`, without files.
    """
    if envelope.kind != OwnRecordSave.KIND:
        return envelope.kind in COMMANDS
    save = decode(OwnRecordSave, envelope.body)
    return save.type in _WRITABLE_RECORDS and save.blob is None and not save.linked_blobs


@contextlib.contextmanager
def _spending(quota: TokenBucket, cost: int) -> Iterator[None]:
    """Charge `cost` to a quota for a `with` block. Raises `RefusedError` if the quota is used up.

    The cost is refunded if the node refuses, so that retries while its disk is full do not use up the quota.
    """
    require(quota.take(cost), Refusal.QUOTA)
    try:
        yield
    except NodeRequestError:
        quota.charge(-cost)
        raise


class StudentRequests:
    """Authorises and relays one student's requests. All their connections share it, and so its quotas.

    Attributes:
        handlers: Each is a coroutine function that may raise `RefusedError`, `ClientError` or `WireError`.
    """

    def __init__(self, student: int, upstream: Upstream, limits: GatewayLimits) -> None:
        self.student = student
        self.calls = TokenBucket(limits.calls)
        self._upstream = upstream
        self._limits = limits
        self._bulkheads = {bulkhead: asyncio.Semaphore(bulkhead.value[1]) for bulkhead in Bulkhead}
        self._query_ms = TokenBucket(limits.query_ms)
        self._safety_checks = TokenBucket(limits.safety_checks)
        self._upload_bytes = TokenBucket(limits.upload_bytes)
        self._autosave_bytes = TokenBucket(limits.autosave_bytes)
        self._download_bytes = TokenBucket(limits.download_bytes)
        self._submissions = TokenBucket(limits.submissions)
        self._commands = TokenBucket(limits.commands)
        self._buffered_bytes = 0
        self._permits: Permits = ()
        self._cursors: BoundedDict[bytes, None] = BoundedDict(8)
        self._questions: BoundedDict[bytes, None] = BoundedDict(32)
        self._uploaded_chunks: BoundedDict[bytes, None] = BoundedDict(1_000)
        self._uploaded_manifests: BoundedDict[bytes, Manifest] = BoundedDict(8)
        self._manifest_of_chunk: BoundedDict[bytes, bytes] = BoundedDict(2_000)
        self._incoming = PieceBuffer()
        self._outgoing = PieceBuffer()
        self.handlers = HandlerRegistry()
        register = self.handlers.register
        register(local.Hello, self._hello)
        register(local.Subscribe, self._acknowledge)
        register(local.GetStatus, self._status)
        for harmless in (local.GetClusterTime, local.GetEntry, ListValueReplicas):
            register(harmless, self._call)
        register(PresentPermits, self._present_permits)
        register(local.RunQuery, self._run_query)
        register(local.FetchRows, self._fetch_rows)
        register(local.Submit, self._submit)
        register(local.ListOutbox, self._list_outbox)
        register(local.GetEnvelope, self._get_envelope)
        register(local.GetCommand, self._get_own_command)
        register(local.GetCommandResult, self._call_as_author)
        register(local.GetReceipt, self._get_receipt)
        register(local.GetEscrowKey, self._get_escrow_key)
        register(ReadValues, self._read_values)
        register(PutValue, self._put_value)
        register(PutPiece, self._put_piece)
        register(FetchPiece, self._fetch_piece)
        register(local.PutChunk, self._put_chunk)
        register(local.PutManifest, self._put_manifest)
        register(local.FetchManifest, self._fetch_manifest)
        register(local.GetTutorState, self._tutor_state)
        register(local.AskTutor, self._ask_tutor)
        register(local.ReadAnswer, self._read_answer)
        register(local.CancelQuestion, self._cancel_question)
        register(local.CheckSafety, self._check_safety)

    @contextlib.contextmanager
    def buffering(self, size: int) -> Iterator[None]:
        """Count a message of `size` bytes while it is in memory. Raises `ConnectionError` over the limit."""
        if self._buffered_bytes + size > self._limits.buffered_bytes:
            raise ConnectionError
        self._buffered_bytes += size
        try:
            yield
        finally:
            self._buffered_bytes -= size

    async def _call[ResponseT](
        self, request: Request[ResponseT], bulkhead: Bulkhead = Bulkhead.OTHER
    ) -> ResponseT:
        async with self._bulkheads[bulkhead], self._upstream.bulkheads[bulkhead]:
            return await self._upstream.node.call(request)

    async def _call_as_author[ResponseT](self, request: Request[ResponseT]) -> ResponseT:
        require(getattr(request, "author", None) == self.student)
        return await self._call(request)

    async def _acknowledge(self, _request: local.Subscribe) -> None:
        pass

    async def _hello(self, request: local.Hello) -> local.NodeInfo:
        return replace(await self._call(request), machine_name="", nonce=b"", remote=True)

    async def _status(self, request: local.GetStatus) -> local.NodeStatus:
        return redact_status(await self._call(request))

    async def _get_escrow_key(self, request: local.GetEscrowKey) -> bytes:
        require(request.student == self.student)
        return await self._call(request)

    # --- Queries ---

    async def _present_permits(self, request: PresentPermits) -> None:
        self._permits = request.permits

    async def _query[**P, R: Row](
        self, query: QueryFunction[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> local.RowsPage:
        """Return a query's first page, and charge the student for the time that it took."""
        request = local.RunQuery(
            query.__name__, Raw(QUERIES[query.__name__].encode_arguments(*args, **kwargs))
        )
        async with self._bulkheads[Bulkhead.QUERY]:
            await self._query_ms.throttle(0)
            async with self._upstream.bulkheads[Bulkhead.QUERY]:
                started = time.monotonic()
                try:
                    return await self._upstream.node.call(request)
                finally:
                    self._query_ms.charge(1000 * (time.monotonic() - started))

    async def _query_remotely(self, name: str, arguments: bytes) -> local.RowsPage:
        now = self._upstream.now_ms()
        return await self._query(run_remote_query, self.student, self._permits, now, name, arguments)

    async def _require_visible(self, query: QueryFunction[..., Any], *arguments: int) -> None:
        page = await self._query_remotely(query.__name__, encode(arguments))
        require(page.decode_rows(RemoteRow))

    async def _run_query(self, request: local.RunQuery) -> local.RowsPage:
        name = request.name
        arguments = bytes(request.arguments)
        require(len(arguments) <= MAX_ARGUMENT_BYTES)
        require(authorise_query(self.student, name, arguments) is not None)
        return self._unwrap(await self._query_remotely(name, arguments))

    async def _fetch_rows(self, request: local.FetchRows) -> local.RowsPage | None:
        page = await self._call(request) if request.cursor in self._cursors else None
        return page and self._unwrap(page)

    def _unwrap(self, page: local.RowsPage) -> local.RowsPage:
        if page.cursor is not None:
            self._cursors[page.cursor] = None
        return replace(page, rows=Raw(encode([Raw(row.encoded) for row in page.decode_rows(RemoteRow)])))

    # --- Writes ---

    async def _submit(self, request: local.Submit) -> local.OutboxItem:
        """Check that the student may send a signed command, charge their quota and relay it to the node.

        The node verifies the signature. A retry costs no quota, and returns the existing outbox item.
        """
        envelope = Envelope.parse(request.envelope)
        require(envelope.author == self.student and _is_remote_command(envelope))
        key = envelope.author, envelope.client_session, envelope.seq
        queued = await self._call(local.GetEnvelope(*key))
        result = await self._call(local.GetCommandResult(*key))
        if queued == request.envelope or result:
            return await self._call(request)
        if envelope.kind == Submission.KIND:
            await self._check_submission(envelope, request.manifest)
            quota = self._submissions
        else:
            require((await self._call(local.GetStatus())).syncing < self._limits.backlog, Refusal.BUSY)
            quota = self._commands
        with _spending(quota, 1 + len(request.envelope) // COMMAND_UNIT_BYTES):
            return await self._call(request)

    async def _check_submission(self, envelope: Envelope, digest: bytes | None) -> None:
        """Refuse a submission unless the student can see its assignment and has uploaded all its chunks.

        Submitting grants read access to the assignment and the blob, so the student must already have both.

        The command must also be able to commit without the student's help. Otherwise they could get arrival
        times for several answers, and release one of them after the due date. The node checks which machine
        it names.
        """
        command = decode(Submission, envelope.body)
        require(envelope.seq == 0)
        require(command.remote and command.manifest == digest)
        require(command.attempt is None and command.collected_from is None)
        await self._require_visible(get_assignment, command.assignment)
        manifest = self._uploaded_manifests.get(command.manifest)
        if manifest is None or not all(chunk in self._uploaded_chunks for chunk in manifest.hashes):
            raise NodeRequestError("missing_chunks", "")
        require(manifest.total_size <= encrypted_size(command.size))  # or no storage node would take it

    async def _list_outbox(self, request: local.ListOutbox) -> tuple[local.OutboxItem, ...]:
        return tuple(item for item in await self._call_as_author(request) if item.kind in COMMANDS)

    async def _get_envelope(self, request: local.GetEnvelope) -> bytes | None:
        raw = await self._call_as_author(request)
        return raw if raw and _is_remote_command(Envelope.parse(raw)) else None

    async def _get_receipt(self, request: local.GetReceipt) -> local.SignedReceipt | None:
        if request.author != self.student:
            await self._require_visible(get_collector, derive_record_id(*request.key))
        return await self._call(request)

    # --- Autosaves. Only the student's own typed and poll answers pass, never workspaces or quiz answers. ---

    async def _read_values(self, request: ReadValues) -> ValuePage:
        query = request.request
        require(query.author == self.student and query.subject)
        require(query.topic.removeprefix(QUARANTINE_PREFIX) in (TYPED_ANSWER_TOPIC, ANSWER_TOPIC))
        require(self._download_bytes.take(0), Refusal.QUOTA)
        page = await self._call(request)
        self._download_bytes.charge(sum(len(raw) for raw, _ages in page.values))
        return page

    async def _put_value(self, request: PutValue) -> ValueAck:
        """Relay a version of an answer. The node verifies its signature, and has a quota of its own."""
        value = LatestValue.parse(request.value)
        require(value.author == self.student and value.topic in (TYPED_ANSWER_TOPIC, ANSWER_TOPIC))
        require(not (value.blobs or value.blob_bytes or value.attempt))
        if value.topic == ANSWER_TOPIC:
            await self._require_current_poll(value)
        else:
            await self._require_visible(get_assignment, value.subject)
        with _spending(self._autosave_bytes, max(len(request.value), MIN_AUTOSAVE_COST)):
            return await self._call(request, Bulkhead.AUTOSAVE)

    async def _require_current_poll(self, answer: LatestValue) -> None:
        """Refuse an answer unless it expires, and is to the latest poll of one of the student's courses."""
        require(answer.ttl_s <= ANSWER_TTL_S)
        steps = (await self._query(list_own_lesson_steps, self.student, 0)).decode_rows(RecordRow)
        polls = {(row.slot, answer_slot(row.course)) for row in steps if row.type == LessonPoll.TYPE}
        require((answer.subject, answer.slot) in polls)

    # --- Blobs ---

    async def _put_piece(self, request: PutPiece) -> None:
        self._incoming.put(request.digest, request.index, request.data)
        self.calls.charge(-PIECE_REFUND)

    async def _put_chunk(self, request: local.PutChunk) -> None:
        """Relay an uploaded chunk to the node, and charge it to the student's quota unless it is a repeat.

        The chunk may not use the node's reserve of disk space, which is kept for work in the lab.
        """
        data = self._incoming.take(request.digest) + request.data
        is_repeated = request.digest in self._uploaded_chunks
        if is_repeated and chunk_hash(data) != request.digest:  # only the last piece, after a lost reply
            return
        with _spending(self._upload_bytes, 0 if is_repeated else max(len(data), MIN_UPLOAD_COST)):
            await self._call(replace(request, data=data, essential=False), Bulkhead.UPLOAD)
        self._uploaded_chunks[request.digest] = None

    async def _put_manifest(self, request: local.PutManifest) -> tuple[bytes, ...]:
        """Store a blob's manifest, and return the hashes of the chunks that the student must still upload.

        Chunks that only others have uploaded count as missing, so knowing a hash reveals and grants nothing.
        """
        manifest = Manifest.decode(request.manifest)
        with _spending(self._upload_bytes, MIN_UPLOAD_COST):
            missing = await self._call(request, Bulkhead.UPLOAD)
        present = self._uploaded_chunks.keys() - missing
        self._uploaded_manifests[manifest_hash(request.manifest)] = manifest
        return tuple(chunk for chunk in manifest.hashes if chunk not in present)

    async def _require_blob(self, manifest: bytes) -> None:
        now = self._upstream.now_ms()
        page = await self._query(list_visible_blob_uses, self.student, self._permits, now, manifest)
        require(page.decode_rows(BlobUseRow))

    async def _fetch_manifest(self, request: local.FetchManifest) -> bytes:
        await self._require_blob(request.digest)
        raw = await self._call(request, Bulkhead.DOWNLOAD)
        for chunk in Manifest.decode(raw).hashes:
            self._manifest_of_chunk[chunk] = request.digest
        return raw

    async def _fetch_chunk(self, request: local.FetchChunk) -> bytes:
        if request.digest not in self._manifest_of_chunk:  # also after a restart, so worth trying again
            raise NodeRequestError("not_found", "")
        await self._require_blob(self._manifest_of_chunk[request.digest])
        require(self._download_bytes.take(0), Refusal.QUOTA)
        data = await self._call(request, Bulkhead.DOWNLOAD)
        self._download_bytes.charge(len(data))
        return data

    async def _fetch_piece(self, request: FetchPiece) -> ChunkPiece:
        """Return one piece of a chunk that the student is downloading.

        The chunk is fetched and access is checked for the first piece, and again if it is no longer buffered.
        """
        digest = request.digest
        if request.index and self._outgoing.get(digest):
            self.calls.charge(-PIECE_REFUND)
        else:
            for index, piece in enumerate(split_chunk(await self._fetch_chunk(local.FetchChunk(digest)))):
                self._outgoing.put(digest, index, piece)
        pieces = self._outgoing.get(digest)
        require(request.index in pieces)
        remaining = len(pieces) - 1 - request.index
        if not remaining:
            self._outgoing.take(digest)
        return ChunkPiece(pieces[request.index], remaining)

    # --- Tutor. Messages pass through in plaintext, and must never be logged. ---

    async def _get_own_command(self, request: local.GetCommand) -> bytes | None:
        """Return a command from the log if it is one of the student's own texts, such as a message.

        Any other entry gives None, exactly as an erased entry does.
        """
        require(self._download_bytes.take(0), Refusal.QUOTA)
        raw = await self._call(request)
        if raw is None:
            return None
        self._download_bytes.charge(len(raw))
        envelope = Envelope.parse(raw)
        return raw if envelope.author == self.student and _is_readable(envelope) else None

    async def _tutor_state(self, request: local.GetTutorState) -> local.TutorState:
        await self._require_visible(get_course, request.course, self.student)
        state = await self._call(request, Bulkhead.TUTOR)
        return replace(state, machine="", model="", message="", memory=0, device="")

    async def _ask_tutor(self, request: local.AskTutor) -> None:
        question = TutorQuestion.parse(request.question)
        require(question.author == self.student and not request.machine)
        if question.assignment:
            await self._require_visible(get_assignment, question.assignment)
        await self._call(request, Bulkhead.TUTOR)
        self._questions[question.question_id] = None

    async def _read_answer(self, request: local.ReadAnswer) -> tuple[AnswerUpdate, ...]:
        if request.question_id not in self._questions:
            raise NodeRequestError("unknown_question", "")
        return tuple(
            replace(update, message=FAILED)  # It quotes a peer's error.
            if isinstance(update, AnswerFailed) and update.code == "interrupted"
            else update
            for update in await self._call(request, Bulkhead.TUTOR)
        )

    async def _cancel_question(self, request: local.CancelQuestion) -> None:
        require(request.question_id in self._questions)
        await self._call(request)

    async def _check_safety(self, request: local.CheckSafety) -> bool:
        require(self._safety_checks.take(), Refusal.BUSY)
        return await self._call(request, Bulkhead.TUTOR)


def _is_readable(envelope: Envelope) -> bool:
    """Return whether a student may read back their own command of this kind through the gateway.

    Among saved records only regrade requests qualify, because other records may have to stay at school.
    """
    if envelope.kind == OwnRecordSave.KIND:
        with contextlib.suppress(WireError):
            return decode(OwnRecordSave, envelope.body).type == RegradeRequest.TYPE
    return envelope.kind in _READABLE_KINDS
