"""Work that is kept on the device until the school has it.

An upload's command ID is stored before anything is sent, and every attempt uses it. The ledger applies an ID
once, so neither a retry nor a second tab can submit twice. The files are deleted only when the submission has
committed and been replicated. Until then it is sent again, with its first arrival proof, if the gateway's
computer loses it or is replaced. Its item key is stored too, so that an attempt sends only missing chunks.
"""

import asyncio
import contextlib
import hashlib
import logging
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path
from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.client.audit.rejections import report_unsent_work
from lms_desktop.client.concurrency import sleep_unless
from lms_desktop.client.connection.transfers import TransferMeter
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import (
    CannotDecryptError,
    ClientError,
    FileWriteError,
    InvalidFileError,
    InvalidInputError,
    NodeRequestError,
    SignInError,
)
from lms_desktop.client.files.destinations import FileDestination
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.files.preflight import check_count, check_size
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.client.submissions.receipts import load_arrival_receipt
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.submit import (
    PendingUpload,
    PreparedSubmission,
    UploadKey,
    check_comment,
    has_submitted_since,
    list_waiting_versions,
    prepare_submission,
    resend_submission,
    resume_upload,
)
from lms_desktop.i18n import _
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.protocol.local import GetCommandResult, ItemState, OutboxItem
from lms_desktop.school import limits
from lms_desktop.school.outcomes import Outcome, outcome_message
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, ClientSessionId, Envelope
from lms_desktop.trust.item_encryption import generate_item_key
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES, ArrivalProof, ArrivalReceipt
from lms_desktop.web.progress import updating
from lms_desktop.web.storage import DeviceStorage
from lms_desktop.wire import Count, Record, Since, WireError, decode, encode

MIN_RETRY_S: Final = 2.0
MAX_RETRY_S: Final = 300.0
MAX_ARRIVALS: Final = 100
"""The arrival receipts kept for each assignment."""

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ChosenFile:
    """A file, photo or typed answer."""

    name: str
    data: bytes


class UploadStage(IntEnum):
    """How far an upload has come."""

    QUEUED = 1
    DELIVERED = 2
    """The submission has reached the school, and is in the outbox of the gateway's node."""
    FAILED = 3
    """Sending has failed, and is tried again only if the student asks."""


class StoredUpload(Record):
    """An upload without the contents of its files. `queued_ms` is Unix time by the device's clock.

    Attributes:
        is_answer_attached: See `SubmissionContent`.
        replaces_ms: The `LastVersion.time` that the student's form showed, or None to replace any version.
    """

    assignment: Count
    title: str
    note: str
    names: Annotated[tuple[str, ...], Meta(max_length=MAX_SUBMISSION_FILES)]
    client_session: ClientSessionId
    queued_ms: Count
    stage: UploadStage
    error: str = ""
    is_answer_attached: Annotated[bool, Since(3)] = False
    replaces_ms: Annotated[Count | None, Since(4)] = None


@dataclass(frozen=True, slots=True)
class UploadStatus:
    """The status to display for work on this device that has not reached the school.

    Attributes:
        failed: It is not retried automatically.
        done: Bytes sent out of `total`, while `sending`.
        progress: The same in words, with the time left.
        error: Why the last attempt failed, or "".
    """

    id: str
    assignment: int
    title: str
    note: str
    names: tuple[str, ...]
    failed: bool
    sending: bool
    done: int
    total: int
    progress: str
    error: str


@dataclass(slots=True)
class _Delivery:
    """This tab's attempts at one upload. `due` is in monotonic seconds."""

    task: asyncio.Task[None] | None = None
    meter: TransferMeter | None = None
    error: str = ""
    delay_s: float = MIN_RETRY_S
    due: float = 0.0


class UploadQueue:
    """The student's unsent work. Methods need no connection, and raise `ClientError`.

    Args:
        on_answer_accepted: Receives the assignment and the bytes of a typed answer that has been submitted.
    """

    def __init__(
        self,
        storage: DeviceStorage,
        folder: Path,
        owner: Callable[[], Awaitable[str]],
        session: Callable[[], Awaitable[Session]],
        emit: Callable[[str], None],
        on_answer_accepted: Callable[[int, bytes], Awaitable[None]],
    ) -> None:
        self._on_answer_accepted = on_answer_accepted
        self._storage = storage
        self._folder = folder
        self._owner = owner
        self._session = session
        self._emit = emit
        self._deliveries: dict[str, _Delivery] = {}
        self._wake = asyncio.Event()
        self._add_lock = asyncio.Lock()

    async def add(
        self,
        assignment: int,
        title: str,
        files: Sequence[ChosenFile],
        note: str = "",
        *,
        is_answer_attached: bool = False,
        replaces_ms: int | None = None,
    ) -> str:
        """Store work durably, in place of the assignment's earlier unsent work, and return its ID."""
        check_count(len(files), MAX_SUBMISSION_FILES)
        check_size(sum(len(file.data) for file in files), limits.MAX_SUBMISSION_BYTES)
        check_comment(note)
        names = tuple(portable_paths([file.name.replace("/", "_") for file in files]))
        upload = StoredUpload(
            assignment,
            title,
            note,
            names,
            _new_client_session(),
            _now_ms(),
            UploadStage.QUEUED,
            is_answer_attached=is_answer_attached,
            replaces_ms=replaces_ms,
        )
        owner = await self._owner()
        upload_id = random_bytes(8).hex()
        changes: dict[str, bytes | None] = {f"{owner}upload/{upload_id}": encode(upload)}
        changes |= {f"{owner}file/{upload_id}/{index}": file.data for index, file in enumerate(files)}
        changes |= await self._stamp(upload_id)
        async with self._add_lock:
            for old_id, old in (await self._load_all()).items():
                if old.assignment == assignment and old.stage is not UploadStage.DELIVERED:
                    self._cancel(old_id)
                    changes |= await self._deletions(old_id)
            await self._storage.write(changes)
        self._emit("uploads")
        self.wake()
        return upload_id

    async def save_erasure_stamp(self, session: Session) -> None:
        """Store the log index of the newest known erasure, with which later uploads are stamped.

        Once per pairing is enough, because erasing a student's data ends their pairings. Work that was queued
        before the erasure then has an older stamp, and is rejected.
        """
        await self._storage.write({f"{await self._owner()}stamp": b"%d" % await session.erasure_stamp()})

    async def _stamp(self, upload_id: str) -> dict[str, bytes | None]:
        owner = await self._owner()
        return {f"{owner}file/{upload_id}/stamp": await self._storage.read(f"{owner}stamp")}

    async def files(self, upload_id: str) -> list[ChosenFile]:
        """Return an upload's files."""
        owner = await self._owner()
        files = []
        for index, name in enumerate((await self._require(upload_id)).names):
            if (data := await self._storage.read(f"{owner}file/{upload_id}/{index}")) is None:
                raise missing_work_error()
            files.append(ChosenFile(name, data))
        return files

    async def typed_answer(self, upload_id: str) -> bytes | None:
        """Return an upload's typed answer, without reading its other files."""
        upload = await self._load(upload_id)
        if upload is None or upload.is_answer_attached or ANSWER_FILE_NAME not in upload.names:
            return None
        index = upload.names.index(ANSWER_FILE_NAME)
        return await self._storage.read(f"{await self._owner()}file/{upload_id}/{index}")

    async def note(self, upload_id: str) -> str:
        """Return an upload's comment."""
        return (await self._require(upload_id)).note

    async def retry(self, upload_id: str) -> None:
        """Send an upload now, even one that has failed."""
        upload = await self._require(upload_id)
        if upload.names and upload.stage is UploadStage.FAILED:
            await self._storage.write(await self._stamp(upload_id))
            await self._update(
                upload_id, stage=UploadStage.QUEUED, queued_ms=_now_ms(), error="", replaces_ms=None
            )
        self.wake(is_reconnection=True)

    async def discard(self, upload_id: str) -> None:
        """Stop sending an upload and delete it. If it has just arrived, it stays submitted."""
        self._cancel(upload_id)
        await self._delete(upload_id)

    async def last_delivered(self, assignment: int) -> str | None:
        """Return the ID of the newest upload that waits at the gateway. Its files are still on the device."""
        for upload_id, upload in reversed((await self._load_all()).items()):
            if upload.assignment == assignment and upload.stage is UploadStage.DELIVERED:
                return upload_id
        return None

    async def arrivals(self, assignment: int) -> list[ArrivalReceipt]:
        """Return the gateway's proofs of when this device's work arrived, oldest first."""
        keys = await self._storage.names(f"{await self._owner()}arrival/{assignment}/")
        return [ArrivalReceipt.parse(raw) for key in keys if (raw := await self._storage.read(key))]

    async def list(self) -> list[UploadStatus]:
        """Return the work that the school does not have, oldest first."""
        try:
            uploads = await self._load_all()
        except SignInError:  # this browser has never been paired
            return []
        return [
            _describe(upload_id, upload, self._deliveries.get(upload_id, _Delivery()))
            for upload_id, upload in uploads.items()
            if upload.stage is not UploadStage.DELIVERED
        ]

    async def list_failures(self) -> dict[int, str]:
        """Return by assignment why work could not be sent."""
        return {upload.assignment: upload.error for upload in await self.list() if upload.failed}

    def wake(self, *, is_reconnection: bool = False) -> None:
        """Look at the uploads again. After a reconnection, do not wait for their next retry."""
        if is_reconnection:
            for delivery in self._deliveries.values():
                delivery.due = 0.0
        self._wake.set()

    def stop_sending(self) -> None:
        """Abandon the attempt that is in progress."""
        for upload_id in self._deliveries:
            self._cancel(upload_id)

    async def run(self) -> None:
        """Send uploads one at a time, and retry with exponential backoff, until cancelled."""
        try:
            while True:
                self._wake.clear()
                wait_s = MAX_RETRY_S
                with contextlib.suppress(ClientError):  # `App.status` shows it
                    await self._deliver_all()
                    retries = [
                        each.due - time.monotonic() for each in self._deliveries.values() if each.error
                    ]
                    wait_s = min(retries, default=wait_s)
                await sleep_unless(self._wake, max(wait_s, MIN_RETRY_S))
        finally:
            self.stop_sending()

    async def _deliver_all(self) -> None:
        self._deliveries = {
            upload_id: self._deliveries.get(upload_id, _Delivery())
            for upload_id, upload in (await self._load_all()).items()
            if upload.stage in (UploadStage.QUEUED, UploadStage.DELIVERED)
        }
        for upload_id, delivery in self._deliveries.items():
            if delivery.due <= time.monotonic():
                delivery.task = asyncio.create_task(self._attempt(await self._session(), upload_id, delivery))
                await asyncio.wait([delivery.task])

    async def _attempt(self, session: Session, upload_id: str, delivery: _Delivery) -> None:
        delivery.error = ""
        try:
            try:
                await self._deliver(session, upload_id, delivery)
            except (InvalidFileError, InvalidInputError) as error:
                await self._fail(session, upload_id, error)
            except NodeRequestError as error:
                if error.code not in (Refusal.QUOTA, "rejected"):
                    raise
                # Retries would spend the quota as fast as it refills.
                await self._fail(session, upload_id, error)
        except Exception as error:
            is_expected = isinstance(error, ClientError)
            log.warning("an upload failed: %s", error, exc_info=not is_expected)
            delivery.error = str(error) if is_expected else _("Something went wrong.")
            delivery.due = time.monotonic() + delivery.delay_s
            delivery.delay_s = min(2 * delivery.delay_s, MAX_RETRY_S)
        finally:
            delivery.meter = None
            self._emit("uploads")

    async def _fail(self, session: Session, upload_id: str, error: ClientError) -> None:
        """Mark an upload as failed, and report to the school, once, that it could not be sent.

        If the report cannot be sent either, this raises and the upload stays queued.
        """
        if (upload := await self._load(upload_id)) is None:
            return
        reported = f"{await self._owner()}file/{upload_id}/reported"
        if not await self._storage.read(reported):
            is_refused = isinstance(error, NodeRequestError) and error.code == "rejected"
            is_closed = is_refused and await _has_closed(session, upload.assignment)
            queued_ms = await _queue_time(session, upload)
            await report_unsent_work(session, upload.assignment, queued_ms, is_closed=is_closed)
            with contextlib.suppress(FileWriteError):
                await self._storage.write({reported: b"1"})
        await self._update(upload_id, stage=UploadStage.FAILED, error=str(error))

    async def _deliver(self, session: Session, upload_id: str, delivery: _Delivery) -> None:
        upload = await self._require(upload_id)
        if upload.stage is UploadStage.FAILED:  # in another tab
            return
        queued_ms = await _queue_time(session, upload)
        # Ask this first. Afterwards, the newer version could be this upload, just sent by another tab.
        is_superseded = await has_submitted_since(session, upload.assignment, queued_ms)
        key = session.person.number, upload.client_session, 0
        item = next((item for item in await session.outbox() if item.key == key), None)
        # If the ID is used, a copy of this upload went through another gateway.
        if (item is None or item.code == Outcome.SEQ_USED) and (
            result := await session.link.call(GetCommandResult(*key))
        ) is not None:
            await self._settle(upload_id, upload, result.code)
            return
        if item is None and (is_superseded or await self._is_newer_waiting(session, upload, queued_ms)):
            error = InvalidInputError(
                _("You have submitted a newer version since."), hint=_("Try again only to replace it.")
            )
            await self._update(upload_id, stage=UploadStage.FAILED, error=str(error))
            return
        if item is None and await self._would_replace_unseen(session, upload):
            error = InvalidInputError(
                _("You have submitted a version that this device had not seen."),
                hint=_("Check it in your submission history. Try again only to replace it."),
            )
            await self._update(upload_id, stage=UploadStage.FAILED, error=str(error))
            return
        if item is None:
            await self._update(upload_id, stage=UploadStage.QUEUED)
            with updating(lambda: self._emit("uploads")):
                item = await self._send(session, upload_id, replace(upload, queued_ms=queued_ms), delivery)
        # The student's keys may have been reset since, and only finishing the upload frees a full device.
        with contextlib.suppress(CannotDecryptError, FileWriteError):
            await self._keep_arrival(session, upload, item)
        if item.finished or item.state in (ItemState.DURABLE, ItemState.REJECTED, ItemState.DROPPED):
            await self._settle(upload_id, upload, item.code or 0)
        else:
            await self._update(upload_id, stage=UploadStage.DELIVERED)

    async def _is_newer_waiting(self, session: Session, upload: StoredUpload, queued_ms: int) -> bool:
        """Return whether a newer submission to the same assignment is waiting at the gateway.

        Uploads from this device are compared by its own clock, and others by cluster time.
        """
        uploads = (await self._load_all()).values()
        not_newer = {each.client_session for each in uploads if each.queued_ms <= upload.queued_ms}
        return any(
            queued_at >= queued_ms and command_id.client_session not in not_newer
            for command_id, queued_at in (await list_waiting_versions(session, upload.assignment)).items()
        )

    async def _would_replace_unseen(self, session: Session, upload: StoredUpload) -> bool:
        """Return whether a version came from another device after the form was last updated.

        At night, that version is still waiting at the gateway.
        """
        if upload.replaces_ms is None or upload.stage is UploadStage.DELIVERED:
            return False
        # The outbox is asked first, so that a version that commits meanwhile is found in the ledger.
        waiting = await list_waiting_versions(session, upload.assignment)
        items = await session.outbox() if waiting else ()
        rows = await session.query(list_submission_versions, upload.assignment, session.person.number, ())
        times = {row.client_session: row.timestamp for row in rows if row.is_current and not row.is_collected}
        for item in items:
            if item.arrival is not None and (command_id := CommandRef(*item.key)) in waiting:
                times[command_id.client_session] = ArrivalProof.parse(item.arrival).time
        arrivals = await self.arrivals(upload.assignment)
        own = {upload.client_session, *(Envelope.parse(each.envelope).client_session for each in arrivals)}
        return any(arrived > upload.replaces_ms and sender not in own for sender, arrived in times.items())

    async def _send(
        self, session: Session, upload_id: str, upload: StoredUpload, delivery: _Delivery
    ) -> OutboxItem:
        meter = delivery.meter = TransferMeter(time.monotonic())
        self._emit("uploads")

        def report(done: int, total: int) -> None:
            meter.update(done, total, time.monotonic())

        for receipt in await self.arrivals(upload.assignment):
            if Envelope.parse(receipt.envelope).client_session == upload.client_session:
                contents = [file.data for file in await self.files(upload_id)]
                if item := await resend_submission(
                    session, receipt=receipt, contents=contents, on_progress=report
                ):
                    return item
        async with self._prepared(session, upload_id) as prepared:
            if prepared.rejected:
                raise prepared.rejected[0]
            report(0, prepared.size)
            stamp = await self._storage.read(f"{await self._owner()}file/{upload_id}/stamp")
            pending = PendingUpload(
                upload.assignment,
                upload.title,
                upload.note,
                prepared.files,
                upload.client_session,
                upload.queued_ms,
                erasure_stamp=int(stamp or 0),
                is_answer_attached=upload.is_answer_attached,
            )
            return await resume_upload(
                session,
                upload=pending,
                key=await self._key(upload_id),
                on_progress=lambda sent: report(sent.done, sent.total),
            )

    async def _key(self, upload_id: str) -> UploadKey:
        name = f"{await self._owner()}file/{upload_id}/key"
        if stored := await self._storage.read(name):
            return UploadKey(stored, is_used=True)
        item_key = generate_item_key()
        with contextlib.suppress(FileWriteError):  # A full device still sends, but cannot resume.
            await self._storage.write({name: item_key})
        if await self._load(upload_id) is None:  # Another tab has just finished or deleted the upload.
            await self._storage.write({name: None})
            raise missing_work_error()
        return UploadKey(item_key, is_used=False)

    @contextlib.asynccontextmanager
    async def _prepared(self, session: Session, upload_id: str) -> AsyncIterator[PreparedSubmission]:
        upload = await self._require(upload_id)
        await _check_assignment(session, upload.assignment)
        with tempfile.TemporaryDirectory(dir=self._folder) as folder:
            for file in await self.files(upload_id):
                await asyncio.to_thread(Path(folder, file.name).write_bytes, file.data)
            placements = {Path(folder, name): FileDestination(name) for name in upload.names}
            yield await prepare_submission(
                session, assignment=upload.assignment, paths=tuple(placements), placements=placements
            )

    async def _keep_arrival(self, session: Session, upload: StoredUpload, item: OutboxItem) -> None:
        if item.arrival is None:
            return
        prefix = f"{await self._owner()}arrival/{upload.assignment}/"
        key = f"{prefix}{ArrivalProof.parse(item.arrival).time:016}"
        kept = await self._storage.names(prefix)
        if key not in kept and (receipt := await load_arrival_receipt(session, item=item)) is not None:
            await self._storage.write({**dict.fromkeys(kept[: 1 - MAX_ARRIVALS]), key: encode(receipt)})

    async def _settle(self, upload_id: str, upload: StoredUpload, code: int) -> None:
        """Delete an upload that was accepted. Mark a rejected one as failed, or resend it after a key reset.

        A rejection uses up the command ID. The next ID is a hash of the last, so that every tab derives the
        same.
        """
        client_session = hashlib.sha256(upload.client_session).digest()[:CLIENT_SESSION_BYTES]
        if code == Outcome.BAD_SIGNATURE:  # The student's keys were reset while it waited.
            await self._update(upload_id, stage=UploadStage.QUEUED, client_session=client_session)
            self.wake()
        elif code:
            error = outcome_message(code)
            await self._update(
                upload_id, stage=UploadStage.FAILED, error=error, client_session=client_session
            )
        else:
            if answer := await self.typed_answer(upload_id):
                await self._on_answer_accepted(upload.assignment, answer)
            await self._delete(upload_id)

    def _cancel(self, upload_id: str) -> None:
        if (delivery := self._deliveries.get(upload_id)) is not None and delivery.task is not None:
            delivery.task.cancel()

    async def _load_all(self) -> dict[str, StoredUpload]:
        prefix = f"{await self._owner()}upload/"
        ids = [key.removeprefix(prefix) for key in await self._storage.names(prefix)]
        uploads = [(upload_id, upload) for upload_id in ids if (upload := await self._load(upload_id))]
        return dict(sorted(uploads, key=lambda pair: pair[1].queued_ms))

    async def _load(self, upload_id: str) -> StoredUpload | None:
        raw = await self._storage.read(f"{await self._owner()}upload/{upload_id}")
        try:
            return None if raw is None else decode(StoredUpload, raw, limit=len(raw))
        except WireError:
            return StoredUpload(0, "", "", (), b"", 0, UploadStage.FAILED, str(missing_work_error()))

    async def _require(self, upload_id: str) -> StoredUpload:
        if (upload := await self._load(upload_id)) is None:
            raise missing_work_error()
        return upload

    async def _update(self, upload_id: str, **fields: object) -> None:
        upload = await self._load(upload_id)
        if upload is not None and (updated := replace(upload, **fields)) != upload:
            await self._storage.write({f"{await self._owner()}upload/{upload_id}": encode(updated)})
            self._announce()

    async def _deletions(self, upload_id: str) -> dict[str, None]:
        owner = await self._owner()
        files = await self._storage.names(f"{owner}file/{upload_id}/")
        return dict.fromkeys([f"{owner}upload/{upload_id}", *files])

    async def _delete(self, upload_id: str) -> None:
        await self._storage.write(await self._deletions(upload_id))
        self._announce()

    def _announce(self) -> None:
        self._emit("uploads")
        self._emit("changed")


async def _check_assignment(session: Session, assignment: int) -> None:
    try:
        await get_assignment(session, assignment)
    except InvalidInputError as error:  # The app's advice, to wait for this computer to sync, does not apply.
        raise InvalidInputError(
            _("This assignment is no longer available."),
            hint=_("Ask your instructor what to do with your work."),
        ) from error


async def _has_closed(session: Session, assignment: int) -> bool:
    """Return whether staff have closed an assignment, or the student's closing date has passed."""
    try:
        deadline = (await load_assignment_details(session, assignment=assignment)).deadline
    except InvalidInputError:  # It is no longer hers.
        return False
    return deadline.status.availability.has_closed(deadline.now)


def _describe(upload_id: str, upload: StoredUpload, delivery: _Delivery) -> UploadStatus:
    now = time.monotonic()
    meter = delivery.meter or TransferMeter(now)
    return UploadStatus(
        upload_id,
        upload.assignment,
        upload.title,
        upload.note,
        upload.names,
        failed=upload.stage is UploadStage.FAILED,
        sending=delivery.meter is not None,
        done=meter.done,
        total=meter.total,
        progress=meter.describe(now),
        error=upload.error or delivery.error,
    )


async def _queue_time(session: Session, upload: StoredUpload) -> int:
    """Return when an upload was queued, in cluster time (Unix ms).

    Only the upload's age is taken from the device, whose clock may be wrong.
    """
    return max(0, await session.now_ms() - max(0, _now_ms() - upload.queued_ms))


def _new_client_session() -> bytes:
    return random_bytes(CLIENT_SESSION_BYTES)


def _now_ms() -> int:
    return int(time.time() * 1000)


def missing_work_error() -> InvalidFileError:
    """Build the error for work that has gone from the device's storage."""
    return InvalidFileError(
        _("This work can no longer be read on this device."),
        hint=_("Check whether it was submitted. If not, choose the files again."),
    )
