"""The state that all screens share: the pairing, the connection, stored screens and unsent work."""

import asyncio
import contextlib
import hashlib
import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final, Literal

from lms_desktop.client.concurrency import sleep_unless
from lms_desktop.client.connection.link import ConnectionChanged, Event
from lms_desktop.client.errors import (
    ClientError,
    FileWriteError,
    IncompatibleNodeError,
    InvalidInputError,
    NodeRequestError,
    SignInError,
)
from lms_desktop.client.formatting import now_ms, set_cluster_clock_offset
from lms_desktop.client.home_access.devices import open_device_session
from lms_desktop.client.home_access.gateway_client import GatewayClient, OpenSocket, is_outage, pair_device
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.local_marks import keep_marks_in
from lms_desktop.i18n import _
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.protocol.local import Changed, GetEscrowKey, ItemChanged
from lms_desktop.school.home_access.devices import GrantRow
from lms_desktop.trust.devices import DeviceKey
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.web.answers import BrowserAnswers
from lms_desktop.web.elements import Element
from lms_desktop.web.file_cache import FileCache, FileListing, WorkStorage
from lms_desktop.web.lesson import FollowedLesson
from lms_desktop.web.locked_work import LockedWork
from lms_desktop.web.photos import PhotoEditor
from lms_desktop.web.practice_folder import PracticeFolder
from lms_desktop.web.read_marks import BrowserMarks
from lms_desktop.web.revocations import list_revocations, prepare_revocation, revocation_key, send_revocation
from lms_desktop.web.screen_cache import ScreenCache, WorkVersions
from lms_desktop.web.selections import SelectionStore
from lms_desktop.web.storage import DeviceStorage
from lms_desktop.web.uploads import UploadQueue
from lms_desktop.wire import Hash, Record, WireError, decode, encode

REFRESH_INTERVAL_S: Final = 60.0
"""The interval between checks of the connection, and of what other tabs have changed in storage."""
PAIRING_RETRY_S: Final = 5.0
"""The interval between attempts to use a pairing link while the school cannot be reached."""
CHANGE_DELAY_S: Final = 0.2
"""Changes within this time are announced together."""
_DEVICE_KEY: Final = "device"
_PROBE_KEY: Final = "probe"

log = logging.getLogger(__name__)


class PairedDevice(Record):
    """This browser's secret. `owner` is the prefix of its student's keys in storage, while it is paired."""

    secret: Hash
    owner: str = ""


@dataclass(frozen=True, slots=True)
class DeviceStatus:
    """The state of the connection to the school, with an explanation for the student.

    While online, `message` can only say why a pairing link was ignored.
    """

    state: Literal["connecting", "online", "offline", "unpaired", "refused", "outdated", "no-storage"]
    message: str = ""
    hint: str = ""


class App:
    """One tab's connection to the school. It does nothing until `run` is called.

    Args:
        origin: The gateway's origin.
        folder: For temporary files.
        on_event: Receives each event's name and detail: "status" with a `DeviceStatus`, "paired", "changed",
            "uploads", and those that screens emit.
        install_library: Fetches one of the site's optional libraries, so that it can be imported.
    """

    def __init__(
        self,
        open_socket: OpenSocket,
        origin: str,
        storage: DeviceStorage,
        folder: Path,
        on_event: Callable[[str, object], None],
        photos: PhotoEditor,
        install_library: Callable[[str], Awaitable[None]],
    ) -> None:
        self.status = DeviceStatus("connecting")
        self.screens = ScreenCache(storage)
        self.files = FileCache(storage, self._has_access)
        self.prefetched_files: dict[str, FileListing] = {}
        """What this tab has tried to download, by item, so that a full device does not do so repeatedly."""
        storage = WorkStorage(storage, self.files)
        self.answers = BrowserAnswers(storage, self._owner, self.session_of, lambda: self.emit("answer"))
        self.uploads = UploadQueue(storage, folder, self._owner, self.session, self.emit, self._on_accepted)
        self.route = ""
        """The route of the screen that was last built, or "" if that failed."""
        self.is_course_rtl = False  # for the open screen, whose parts load separately
        self.prefetch_lock = asyncio.Lock()
        self.new_replies: dict[int, float] = {}
        """When each reply in a discussion was last shown as unread, in monotonic seconds."""
        self.lesson = FollowedLesson(lambda: self.emit("lesson"))
        self.photos = photos
        self.install_library = install_library
        self.scans: dict[bytes, bytes] = {}
        """Recently viewed scans of paper tests, by manifest hash. They are never stored on the device."""
        self.scan_lock = asyncio.Lock()
        self.selections = SelectionStore(
            storage, folder, self._owner, self.uploads, photos, lambda: self.emit("uploads")
        )
        self._open_socket = open_socket
        self._origin = origin
        self._storage = storage
        self._locked_work = LockedWork(storage)
        self._practice_folders: dict[str, PracticeFolder] = {}
        self._folder = folder
        self._on_event = on_event
        self._secret = b""
        self._expires_ms = 0
        self._clearing: asyncio.Task[None] | None = None
        self._syncing: asyncio.Task[None] | None = None
        self._link: GatewayClient | None = None
        self._session: Session | None = None
        self._problem: ClientError | None = None
        self._pairing_link = ""
        self._pairing_error: ClientError | None = None
        self._lock = asyncio.Lock()
        self._wake = asyncio.Event()
        self._attempted = asyncio.Event()
        self._change_timer: asyncio.TimerHandle | None = None

    async def run(self) -> None:
        """Stay connected and send unsent work, until cancelled."""
        sending = asyncio.create_task(self.uploads.run())
        try:
            while True:
                self._wake.clear()
                await self._refresh()
                await self._send_revocations()
                is_pairing = self._pairing_link and self.status.state == "offline"
                await sleep_unless(self._wake, PAIRING_RETRY_S if is_pairing else REFRESH_INTERVAL_S)
        finally:
            sending.cancel()
            await asyncio.wait([sending])
            await self.answers.close()
            await self._disconnect()

    def wake(self, pairing_link: str = "") -> None:
        """Check the connection now. A pairing link is used as soon as the school can be reached."""
        self._pairing_link = pairing_link or self._pairing_link
        self._wake.set()
        self.uploads.wake()

    def emit(self, name: str, detail: object = None) -> None:
        """Send an event to the page."""
        self._on_event(name, detail)

    async def session(self) -> Session:
        """Return the student's session, or raise the `ClientError` that `status` describes."""
        await self._attempted.wait()
        if self._problem is None and self._session is not None:
            return self._session
        self._wake.set()
        raise (self._problem or _unpaired_error()).with_traceback(None)

    async def session_of(self, owner: str) -> Session:
        """Like `session`, but raise `SignInError` if the device is now somebody else's."""
        session = await self.session()
        if _owner_of(session) != owner:
            raise _unpaired_error()
        return session

    async def _on_accepted(self, assignment: int, submitted: bytes) -> None:
        """Delete the typed answer that the school has accepted, unless the student is revising it."""
        answer = await self.answers.open(assignment)
        if not (answer.is_started or assignment in await self.selections.load_all()):
            await answer.autosave.load()  # so that the slots of earlier visits are freed too
            if not answer.is_started:
                await answer.autosave.clear(hashlib.sha256(submitted).digest())
                await answer.autosave.sync()

    async def pair(self, link: str) -> None:
        """Pair with a link or a bare code. Raises `ClientError`, also if a working pairing exists."""
        self._pairing_link = link or " "
        await self._refresh()
        if error := self._pairing_error or self._problem:
            raise error

    async def forget(self) -> None:
        """Delete the secret, stored screens and files, and all unsent work, and revoke the device."""
        async with self._lock:
            device = await self._read_device()
            self.uploads.stop_sending()
            await self.answers.close()
            owned = await self._storage.names(device.owner) if device.owner else []
            await self._storage.write(dict.fromkeys([_DEVICE_KEY, *owned]))
            await self._clear_copies()
            self._practice_folders.pop(device.owner, None)
            if self._session is not None:  # The device may have been too full for it until now.
                await prepare_revocation(self._storage, self._session, DeviceKey(self._secret).public)
            self._pairing_error = None
        await self._refresh()
        self._wake.set()

    async def list_due_revocations(self) -> list[str]:
        """Return the storage keys of the removals that the school has yet to be told of."""
        keys = await list_revocations(self._storage)  # first, because another tab may be pairing
        device = await self._find_device()
        current = device and revocation_key(DeviceKey(device.secret).public)
        return [key for key in keys if key != current]

    async def _send_revocations(self) -> None:
        with contextlib.suppress(ClientError):  # The next refresh tries again.
            for key in await self.list_due_revocations():
                await send_revocation(self._storage, self._open_socket, key)
                self.emit("uploads")

    async def has_locked_work(self) -> bool:
        """Return whether the device has work from a pairing that has ended. Raises `FileWriteError`."""
        return await self._locked_work.exists(await self._find_paired_owner())

    async def delete_locked_work(self) -> None:
        await self._locked_work.delete(await self._find_paired_owner())

    async def _find_paired_owner(self) -> str:
        device = await self._find_device()
        return device.owner if device else ""

    async def store_screen(self, address: str, copy: Element, versions: WorkVersions | None = None) -> None:
        """Keep a copy of a screen, unless this tab's student has lost access while it was loading."""
        if await self._has_access():
            await self.screens.save(address, copy, self._expires_ms - now_ms(), versions)
            if not await self._has_access():
                await self.screens.delete(address)

    async def _clear_copies(self) -> None:
        self.prefetched_files.clear()
        for folder in self._practice_folders.values():
            folder.cache.clear()
        await self.files.clear()
        await self.screens.clear()

    async def _has_access(self) -> bool:
        try:
            return (await self._read_device()).secret == self._secret and not _ends_access(self._problem)
        except ClientError:
            return False

    async def practice_folder(self) -> PracticeFolder:
        """Return the paired student's practice, even offline. Raises `ClientError` unless she has access."""
        owner = await self._owner()
        await self._require_access(owner)
        if owner not in self._practice_folders:
            require_access = partial(self._require_access, owner)
            self._practice_folders[owner] = PracticeFolder(self._storage, owner, require_access)
        return self._practice_folders[owner]

    async def _require_access(self, owner: str) -> None:
        if self._problem is not None and _ends_access(self._problem):
            raise self._problem.with_traceback(None)
        if (await self._read_device()).owner != owner:  # Another tab has removed the device.
            raise _unpaired_error()

    async def load_autosave(self, name: str) -> str:
        """Return the text saved under `name`, or ""."""
        return (await self._storage.read(f"{await self._owner()}draft/{name}") or b"").decode()

    async def list_autosaves(self, prefix: str) -> dict[str, str]:
        """Return the texts whose names start with `prefix`, by name."""
        folder = f"{await self._owner()}draft/"
        names = [key.removeprefix(folder) for key in await self._storage.names(folder + prefix)]
        return {name: text for name in names if (text := await self.load_autosave(name))}

    async def save_autosave(self, name: str, text: str) -> None:
        """Save text on the device, even offline. Empty text deletes it. Raises `FileWriteError`."""
        owner = await self._owner()
        if text:
            await self._storage.write({f"{owner}draft/{name}": text.encode(errors="replace")})
        else:
            await self._storage.write(dict.fromkeys([f"{owner}draft/{name}", f"{owner}sending/{name}"]))

    async def load_send_attempt(self, name: str) -> bytes:
        """Return the record of the last attempt to send the autosaved text `name`, or b""."""
        return await self._storage.read(f"{await self._owner()}sending/{name}") or b""

    async def save_send_attempt(self, name: str, attempt: bytes) -> None:
        """Record an attempt to send an autosave, until that is deleted. Raises `FileWriteError`."""
        await self._storage.write({f"{await self._owner()}sending/{name}": attempt})

    async def _owner(self) -> str:
        """Return the prefix of the current student's keys in the device's storage.

        This tab's session is preferred, since another tab may have paired the browser with somebody else.
        """
        if self._session is None:
            with contextlib.suppress(SignInError):
                if owner := (await self._read_device()).owner:
                    return owner
        return _owner_of(self._session or await self.session())

    async def _read_device(self) -> PairedDevice:
        if (stored := await self._storage.read(_DEVICE_KEY)) is None:
            raise _unpaired_error()
        try:
            return decode(PairedDevice, stored)
        except WireError as error:
            raise _unpaired_error(_("This device can no longer open your account.")) from error

    async def _find_device(self) -> PairedDevice | None:
        try:
            return await self._read_device()
        except SignInError:
            return None

    async def _refresh(self) -> None:
        async with self._lock:
            try:
                await (self._pair() if self._pairing_link else self._connect())
            except ClientError as error:
                if _is_unpaired(error):
                    await self._end_pairing()
                elif _ends_access(error):
                    await self._clear_copies()
                self._set_problem(error)
            except Exception:
                log.exception("connecting failed")
                self._set_problem(unexpected_error())
            else:
                self._set_problem(None)
            self._attempted.set()

    async def _pair(self) -> None:
        """Pair the device with the pending link, unless it is already paired.

        Anyone can send the student a link to their own account, so a link never replaces a working pairing.
        """
        self._pairing_error = None
        try:
            session = await self._connect()
        except ClientError as error:
            if not _is_unpaired(error):
                raise
            await self._end_pairing()  # even if the link then fails
        else:
            self._pairing_link = ""
            self._pairing_error = InvalidInputError(
                _("This device is already paired with {name}.").format(name=session.person.name),
                hint=_("To use another account, remove this device first."),
            )
            return
        # The link works only once, so check first that the browser will store the key.
        await self._storage.write({_PROBE_KEY: b"probe"})
        await self._storage.write({_PROBE_KEY: None})
        try:
            code = self._pairing_link.rpartition("#pair=")[2].strip()
            device = await pair_device(self._open_socket, code)
        except ClientError as error:
            is_outdated = isinstance(error, IncompatibleNodeError)
            if is_outage(error) or is_outdated or getattr(error, "code", None) == "no_quorum":
                raise
            self._pairing_link = ""
            self._pairing_error = SignInError(error.message, hint=error.hint)
            raise self._pairing_error from error
        self._pairing_link = ""
        await self._storage.write({_DEVICE_KEY: encode(PairedDevice(device.secret))})
        self.emit("paired")
        await self._connect()

    async def _connect(self) -> Session:
        try:
            stored = await self._read_device()
        except SignInError:
            await self._disconnect()
            raise
        device = DeviceKey(stored.secret)
        is_locked = self._session is not None and not stored.owner  # by another tab
        if self._link is None or stored.secret != self._secret or is_locked:
            await self._disconnect()
            self._secret, self._link = stored.secret, GatewayClient(self._open_socket, self._origin, device)
            self._link.subscribe(self._on_link_event)
        grant = await self._link.connect()
        set_cluster_clock_offset(self._link.ahead_ms)
        self._expires_ms = grant.expires
        if self._session is None:
            self._session = await self._open_session(self._link, device, grant)
        else:
            await self._session.refresh_settings()
        if not stored.owner:
            await self.uploads.save_erasure_stamp(self._session)
            paired = PairedDevice(stored.secret, _owner_of(self._session))
            await self._storage.write({_DEVICE_KEY: encode(paired)})
        return self._session

    async def _open_session(self, link: GatewayClient, device: DeviceKey, grant: GrantRow) -> Session:
        session, escrow = await asyncio.gather(
            open_device_session(link, device, grant, self._folder), link.call(GetEscrowKey(grant.person))
        )
        owner = _owner_of(session)
        keep_marks_in(session, BrowserMarks(self._storage, owner))
        await self._locked_work.lock_others(owner)
        await self._locked_work.unlock(owner, session.keys, EncryptionKey(escrow))
        await prepare_revocation(self._storage, session, device.public)
        return session

    async def _end_refused_pairing(self, link: GatewayClient, refusal: ClientError) -> None:
        """Act on a refusal at once. The link reconnects by itself, so no refresh may be running."""
        async with self._lock:
            if self._link is link:
                await self._end_pairing()
                self._set_problem(refusal)

    async def _end_pairing(self) -> None:
        """Put all of the student's data out of reach, also for later visits without a connection.

        The secret stays, because a restored backup can make it valid again.
        """
        self.uploads.stop_sending()
        await self._disconnect()
        await self._clear_copies()
        with contextlib.suppress(FileWriteError):  # The next refresh tries again.
            device = await self._find_device()
            if device is not None and device.secret != self._secret:  # Another tab has just paired.
                return
            if device is not None and device.owner:
                await self._storage.write({revocation_key(DeviceKey(device.secret).public): None})
                try:
                    await self._storage.write({_DEVICE_KEY: encode(PairedDevice(device.secret))})
                except FileWriteError:  # A full device can still delete.
                    await self._storage.write({_DEVICE_KEY: None})
            await self._locked_work.lock_others("")
            self.emit("uploads")

    async def _disconnect(self) -> None:
        link = self._link
        session = self._session
        self._link = None
        self._session = None
        self.scans.clear()
        self.lesson.clear()
        if self._syncing is not None:
            self._syncing.cancel()
        if session is not None:
            await self.answers.close()
            session.sign_out()
            if self._problem is None or not _is_unpaired(self._problem):
                self._set_problem(_unpaired_error())
        if link is not None:
            await link.close()

    def _on_link_event(self, event: Event) -> None:
        match event:
            case ConnectionChanged(connected=True) if self._problem is not None:
                self._wake.set()
            case ConnectionChanged(connected=False) if self._link is not None and not self._pairing_link:
                problem = self._link.problem
                if problem is not None and _is_unpaired(problem):
                    self._clearing = asyncio.create_task(self._end_refused_pairing(self._link, problem))
                    if self._session is None:  # The status follows once her work is locked.
                        return
                elif _ends_access(problem):
                    self._clearing = asyncio.create_task(self._clear_copies())
                self._set_problem(problem)
            case ItemChanged():
                self.uploads.wake()
                self._announce_change()
            case Changed() if self._problem is None:
                self._announce_change()

    def _announce_change(self) -> None:
        def announce() -> None:
            self._change_timer = None
            self.emit("changed")

        if self._change_timer is None:
            self._change_timer = asyncio.get_running_loop().call_later(CHANGE_DELAY_S, announce)

    def _set_problem(self, problem: ClientError | None) -> None:
        notice = self._pairing_error
        if problem is None:
            is_ignored = isinstance(notice, InvalidInputError)
            status = DeviceStatus("online", *((notice.message, notice.hint) if notice and is_ignored else ()))
            if self._problem is not None:
                self._announce_change()
                self.uploads.wake(is_reconnection=True)
                self.emit("resumed")
            if self.status.state != "online":
                self._syncing = asyncio.create_task(self.answers.sync_all())
        elif _is_unpaired(problem):
            problem = notice if isinstance(notice, SignInError) else problem
            status = DeviceStatus("unpaired", problem.message, problem.hint)
        elif isinstance(problem, IncompatibleNodeError):
            status = DeviceStatus("outdated", problem.message, problem.hint)
        elif isinstance(problem, FileWriteError):
            status = DeviceStatus("no-storage", problem.message, problem.hint)
        else:
            status = DeviceStatus(
                "offline" if is_outage(problem) else "refused", problem.message, problem.hint
            )
        self._problem = problem
        if status != self.status:
            self.status = status
            self.emit("status", status)


def unexpected_error() -> ClientError:
    """Build the general error that the student sees when an unexpected exception occurs."""
    return ClientError(_("Something went wrong."), hint=_("Reload the page. Your unsent work is kept."))


def _owner_of(session: Session) -> str:
    return f"{session.cluster_id.hex()}-{session.person.number}/"


def _ends_access(error: ClientError | None) -> bool:
    """Return whether the student may no longer use this device, temporarily or permanently."""
    is_refused = isinstance(error, NodeRequestError) and error.code in (Refusal.EXAM, Refusal.DISABLED)
    return is_refused or (error is not None and _is_unpaired(error))


def _is_unpaired(error: ClientError) -> bool:
    is_refused = isinstance(error, NodeRequestError) and error.code == Refusal.NOT_PAIRED
    return is_refused or isinstance(error, SignInError)


def _unpaired_error(message: str = "") -> SignInError:
    return SignInError(
        message or _("This browser is not paired, or its data has been cleared."),
        hint=_("Sign in on a school computer and pair it again."),
    )
