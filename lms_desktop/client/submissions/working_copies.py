"""Working copies: files that were handed to another program, which may save to them at any time.

    private/USER/NAME/          the plaintext files
    vault/USER/process          the app process in which the user is signed in
    vault/USER/NAME/owner       the user's X25519 public key
    vault/USER/NAME/original    fingerprints of the files as the app wrote or replicated them
    vault/USER/NAME/exported    fingerprints of edits that were submitted or saved elsewhere
    vault/USER/NAME/*.enc       edited files and their unchanged siblings, encrypted to the owner
    vault/USER/NAME/earlier-*   fingerprints of the restored earlier versions of one file

While the owner is signed out, `sweep` encrypts edited files and removes the plaintext. It needs no secret
key. The empty directories remain, so that a program that is still running can save again. `restore` puts the
files back at the next sign-in. Every function blocks: call it in a thread.
"""

import contextlib
import filecmp
import hashlib
import logging
import os
import stat
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from pathlib import Path

import psutil

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files import open_files
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.files.generated_files import GeneratedKind, classify_paths, is_lock_file
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.session import Session
from lms_desktop.documents.archives import is_os_metadata
from lms_desktop.i18n import _
from lms_desktop.system import filesystem
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.file_encryption import decrypt_file, encrypt_file
from lms_desktop.trust.primitives import EncryptionKey, domain_tag, keyed_hash
from lms_desktop.wire import InvalidDataError

PREFIX = "edit-"
EMPTY_LIFETIME_S = 30 * 24 * 3600
_FOLDER_TAG = domain_tag("working-copy")

_lock = threading.RLock()
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class EditedFile:
    """A file that another program changed or created.

    Attributes:
        path: The plaintext file.
        name: Its POSIX path within the working copy.
        saved_at: Modification time, in seconds since the epoch.
        generated: A tool wrote it, such as a cache or build output.
        exported: This content, or a later version of it, was submitted, returned or saved elsewhere.
    """

    path: Path
    name: str
    saved_at: float
    exported: bool
    generated: bool

    @property
    def needs_reminder(self) -> bool:
        """Whether this is the user's own work and exists nowhere else."""
        return not (self.exported or self.generated)


def locate(session: Session, source: bytes, title: str = "") -> Path:
    """Return the user's folder for the files that `source` identifies. If it is new, it includes `title`."""
    digest = keyed_hash(session.keys.encryption.seed, _FOLDER_TAG, source).hex()[:12]
    name = f"{portable_name(title, max_bytes=30)}-{digest}" if title else digest
    existing = next(_vaults(session.private_dir).glob(f"{PREFIX}*{digest}"), None)
    return session.private_dir / (existing.name if existing else PREFIX + name)


def create(session: Session, source: bytes) -> Path:
    """Create and return the folder that `locate` names.

    Raises:
        FileWriteError: The disk cannot be written.
    """
    folder = locate(session, source)
    protect(session, folder)
    return folder


def protect(session: Session, folder: Path) -> None:
    """Have a folder directly under `session.private_dir` encrypted while its owner is signed out.

    Raises:
        FileWriteError: The disk cannot be written.
    """
    with _lock, disk_errors(folder):
        session.private_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        folder.mkdir(mode=0o700, exist_ok=True)
        write_file(_vault(folder) / "owner", session.keys.encryption.public)
        _claim(folder)


def add_file(folder: Path, name: str, data: bytes) -> bool:
    """Write a file into a working copy, unless it exists. `name` must be a portable relative path.

    Returns:
        Whether an edited version exists, which is left untouched.

    Raises:
        FileWriteError: The disk cannot be written.
    """
    path = folder / name
    with _lock, disk_errors(path):
        if path.exists():
            return filesystem.read(path) != data
        _record(folder, "original", _fingerprint(name, hashlib.sha256(data).digest()))
        replace_file(folder, name, data)
        return False


def replace_file(folder: Path, name: str, data: bytes) -> None:
    """Write a file into a working copy atomically. Raises OSError."""
    with _lock:
        partial = _vault(folder) / "partial"
        with partial.open("wb") as sink:
            sink.write(data)
            filesystem.fsync(sink)  # After a power cut, an empty file would look like an edit.
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        filesystem.replace(partial, folder / name)


def mark_stored(folder: Path, hashes: Mapping[str, bytes]) -> None:
    """Record the SHA-256 by name of all replicated files. They no longer count as edited.

    Raises:
        FileWriteError: The disk cannot be written.
    """
    with _lock:
        lines = "".join(f"{_fingerprint(name, sha256)}\n" for name, sha256 in hashes.items())
        write_file(_vault(folder) / "original", lines.encode())


def list_edited_files(session: Session) -> list[EditedFile]:
    """Return the user's edited files, the most recently saved first and generated ones last."""
    result = []
    for folder in session.private_dir.glob(f"{PREFIX}*"):
        original, exported = _recorded(folder, "original"), _recorded(folder, "exported")
        documents = dict(_documents(folder))
        kinds = classify_paths(documents)
        for name, path in documents.items():
            generated = is_os_metadata(name) or kinds.get(name) not in (None, GeneratedKind.CONFIG)
            with contextlib.suppress(OSError):  # it is being saved right now
                fingerprint = _fingerprint(name, file_sha256(path))
                if fingerprint not in original:
                    result.append(
                        EditedFile(path, name, path.stat().st_mtime, fingerprint in exported, generated)
                    )
    return sorted(result, key=lambda file: (file.generated, -file.saved_at))


def has_changed(path: Path, sha256: bytes) -> bool:
    """Return whether a file is readable and no longer has this SHA-256."""
    try:
        return file_sha256(path) != sha256
    except OSError:
        return False


def mark_exported(session: Session, contents: Iterable[tuple[Path, bytes]]) -> None:
    """Stop reminding the user of these (path, SHA-256) pairs and of their earlier versions.

    Paths outside working copies are ignored.
    """
    folders = set(session.private_dir.glob(f"{PREFIX}*"))
    for path, sha256 in contents:
        for folder in folders.intersection(path.parents):
            with contextlib.suppress(OSError):  # at worst, one reminder too many
                name = path.relative_to(folder).as_posix()
                for fingerprint in (_fingerprint(name, sha256), *_recorded(folder, _earlier_versions(name))):
                    _record(folder, "exported", fingerprint)


def export(session: Session, edited_files: Sequence[EditedFile], destination: Path) -> None:
    """Copy edited files into a folder without overwriting anything. Raises FileWriteError."""
    for file in edited_files:
        with disk_errors(file.path):
            data = filesystem.read(file.path)
            write_file(unique_path(destination / file.name), data)
        mark_exported(session, [(file.path, hashlib.sha256(data).digest())])


def delete(edited_files: Sequence[EditedFile]) -> None:
    """Delete edited files at their owner's request. Raises FileWriteError."""
    for file in edited_files:
        with disk_errors(file.path):
            _remove(file.path)


def modification_times(session: Session) -> dict[Path, float]:
    """Return when each file in the user's working copies was last saved, in seconds since the epoch."""
    times = {}
    for folder in session.private_dir.glob(f"{PREFIX}*"):
        for _name, path in _documents(folder):
            with contextlib.suppress(OSError):
                times[path] = path.stat().st_mtime
    return times


def sweep(user_data: Path, signed_in: Callable[[], Session | None], *, settle_s: float = 0.0) -> None:
    """Encrypt the edits of all signed-out users and remove their plaintext.

    A file that cannot be encrypted, or that a program is editing, stays until a later sweep.

    Args:
        user_data: The app's data folder for this OS account.
        signed_in: Returns the current session, whose files are skipped. It may change during the sweep.
        settle_s: Edits more recent than this are encrypted, but their plaintext stays.
    """
    for vault in list(user_data.glob("vault/*/*/owner")):
        folder = user_data / "private" / vault.parent.relative_to(user_data / "vault")
        with _lock:
            session = signed_in()
            if (session is not None and session.private_dir == folder.parent) or _claimed_elsewhere(folder):
                continue
            try:
                _sweep_folder(folder, settle_s if folder.name.startswith(PREFIX) else 0.0)
            except (OSError, InvalidDataError) as error:
                log.warning("cannot encrypt %s yet: %s", folder.name, type(error).__name__)


def restore(session: Session) -> None:
    """Decrypt the user's files to where they were.

    Raises:
        FileWriteError: A file could not be restored. It stays encrypted; the others are restored.
            Files from before a key reset are reported only once.
    """
    key, failure, lost_key = session.keys.encryption, None, False
    with _lock, disk_errors(session.private_dir):
        for owner in list(_vaults(session.private_dir).glob("*/owner")):
            folder = session.private_dir / owner.parent.name
            _claim(folder)
            was_reset = filesystem.read(owner) != key.public
            if was_reset:
                write_file(owner, key.public)
            original = _recorded(folder, "original")
            for encrypted in sorted(owner.parent.glob("*.enc"), reverse=True):  # the latest save first
                try:
                    _restore_file(encrypted, folder, key, original)
                except InvalidDataError:
                    lost_key |= was_reset
                    log.warning("a file in %s is damaged or encrypted to an earlier key", folder.name)
                except OSError as error:
                    failure = error
        if failure is not None:
            raise failure
    if lost_key:
        raise FileWriteError(
            _("Files that you edited here before your passphrase was reset can no longer be opened."),
            hint=_("Submitted work is not affected. Tell your instructor if you need more time."),
        )


def _sweep_folder(folder: Path, settle_s: float) -> None:
    vault, documents = _vault(folder), dict(_documents(folder))
    for leftover in (vault.parent / "process", vault / "partial"):
        filesystem.remove(leftover, missing_ok=True)
    if not documents:
        expired = not folder.exists() or time.time() - vault.stat().st_mtime > EMPTY_LIFETIME_S
        if expired and not any(vault.glob("*.enc")):
            filesystem.remove_folder(folder, ignore_errors=True)
            filesystem.remove_folder(vault)
        return
    original, in_use = _recorded(folder, "original"), bool(open_files.being_edited(documents.values()))
    has_edits = any(_is_edited(folder, name, original) for name in documents)
    versions = defaultdict(set)
    for encrypted in vault.glob("*.enc"):
        versions[encrypted.name.partition("-")[0]].add(encrypted)
    for name, path in documents.items():
        try:
            before, is_edited = path.stat(), _is_edited(folder, name, original)
            stays = in_use or (is_edited and abs(time.time() - before.st_mtime) < settle_s)
            if stays and is_lock_file(name):  # Restoring a swap file would make the editor report a crash.
                continue
            stem = _fingerprint(name, b"")[:16]
            if is_edited:
                target = vault / f"{stem}-{max(before.st_mtime_ns, 0):020}.enc"
                if not (stays and target.exists()):
                    _encrypt(folder, name, before, target)
                # Keep the first version as well as the latest: a save after sign-out may be the next user's.
                for superseded in sorted(versions[stem] - {target})[1:]:
                    filesystem.remove(superseded)
            elif has_edits and not stays:  # an edited page still needs its style sheet
                _encrypt(folder, name, before, vault / f"-{stem}.enc")  # sorts as older than any edit
            after = path.stat()
            if not stays and (before.st_mtime_ns, before.st_size) == (after.st_mtime_ns, after.st_size):
                _remove(path)
        except OSError as error:
            log.warning("cannot encrypt a file in %s yet: %s", folder.name, error.strerror)
    if not any(_documents(folder)) and not any(vault.glob("*.enc")):
        filesystem.remove(vault / "original", missing_ok=True)


def _is_edited(folder: Path, name: str, original: Set[str]) -> bool:
    try:
        return _fingerprint(name, file_sha256(folder / name)) not in original
    except OSError:
        return True


def _remove(path: Path) -> None:
    with contextlib.suppress(OSError):  # Windows does not delete read-only files, such as Git's objects
        path.chmod(path.stat().st_mode | stat.S_IWRITE)
    filesystem.remove(path, missing_ok=True)


def _encrypt(folder: Path, name: str, status: os.stat_result, target: Path) -> None:
    vault = _vault(folder)
    partial = vault / "partial"
    with (folder / name).open("rb") as source, partial.open("wb") as sink:
        encrypt_file(filesystem.read(vault / "owner"), os.fsencode(name), source, sink)
        filesystem.fsync(sink)
    _copy_metadata(status, partial)
    filesystem.replace(partial, target)
    filesystem.fsync_directory(vault)


def _restore_file(encrypted: Path, folder: Path, key: EncryptionKey, original: Set[str]) -> None:
    partial = encrypted.with_name("partial")
    try:
        with encrypted.open("rb") as source, partial.open("wb") as sink:
            name = os.fsdecode(decrypt_file(key, source, sink))
            filesystem.fsync(sink)
        path = folder / name
        if "\0" in name or folder.resolve() not in path.resolve().parents:  # anyone can encrypt to the owner
            raise DecryptionError("The file name escapes its folder.")
        redundant = path.exists() and (
            filecmp.cmp(path, partial, shallow=False) or _fingerprint(name, file_sha256(partial)) in original
        )
        if not redundant:
            if path.exists():
                path = unique_path(path.with_stem(_("{name} (earlier version)").format(name=path.stem[:50])))
                renamed = Path(name).with_name(path.name).as_posix()
                _record(folder, _earlier_versions(name), _fingerprint(renamed, file_sha256(partial)))
            path.parent.mkdir(parents=True, exist_ok=True)
            _copy_metadata(encrypted.stat(), partial)
            filesystem.replace(partial, path)
            filesystem.fsync_directory(path.parent)
        filesystem.remove(encrypted)
    finally:
        filesystem.remove(partial, missing_ok=True)


def _copy_metadata(status: os.stat_result, target: Path) -> None:
    os.utime(target, ns=(status.st_mtime_ns, status.st_mtime_ns))
    with contextlib.suppress(OSError):  # not every file system has an executable bit
        target.chmod(0o600 | status.st_mode & 0o100)


def _documents(folder: Path) -> Iterator[tuple[str, Path]]:
    """Yield the relative name and path of each regular file, without lock files and links."""
    root = folder.parent.resolve() / folder.name
    for directory, _subdirectories, names in os.walk(folder):
        for path in (Path(directory, name) for name in names):
            relative = path.relative_to(folder)
            if path.is_file() and path.resolve() == root / relative and not open_files.is_lock_file(path):
                yield relative.as_posix(), path


def _vaults(private: Path) -> Path:
    return private.parent.with_name("vault") / private.name


def _vault(folder: Path) -> Path:
    return _vaults(folder.parent) / folder.name


def _claim(folder: Path) -> None:
    (_vaults(folder.parent) / "process").write_text(
        f"{os.getpid()} {psutil.Process().create_time()}", "ascii"
    )


def _claimed_elsewhere(folder: Path) -> bool:
    """Return whether the owner is signed in to another running app of the same OS account."""
    try:
        pid, started = (_vaults(folder.parent) / "process").read_text("ascii").split()
        return int(pid) != os.getpid() and psutil.Process(int(pid)).create_time() == float(started)
    except (OSError, ValueError, psutil.Error):
        return False


def file_sha256(path: Path) -> bytes:
    """Hash a file. Raises OSError."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").digest()


def _fingerprint(name: str, sha256: bytes) -> str:
    return hashlib.sha256(sha256 + os.fsencode(name)).hexdigest()


def _earlier_versions(name: str) -> str:
    return f"earlier-{_fingerprint(name, b'')[:16]}"


def _record(folder: Path, kind: str, fingerprint: str) -> None:
    with (_vault(folder) / kind).open("a", encoding="ascii") as file:
        file.write(f"{fingerprint}\n")


def _recorded(folder: Path, kind: str) -> set[str]:
    try:
        return set((_vault(folder) / kind).read_text("ascii", "replace").split())
    except OSError:
        return set()  # every file then counts as edited


def unique_path(path: Path) -> Path:
    """Return `path`, with a number added if it exists."""
    candidate, number = path, 1
    while candidate.exists():
        number += 1
        candidate = path.with_stem(f"{path.stem} ({number})")
    return candidate


@contextlib.contextmanager
def disk_errors(path: Path) -> Iterator[None]:
    """Report an OSError from writing `path` as a `FileWriteError`."""
    try:
        yield
    except OSError as error:
        raise FileWriteError(
            _("The file could not be saved: {reason}.").format(reason=error.strerror or error),
            location=str(path),
            hint=_("Close it in other programs or free some disk space, then try again."),
        ) from error
