"""The files that a student has chosen for an assignment, before they press Submit.

Each file is read, checked and reduced once, when it is added. Later changes rewrite only the selection's
record. The original is kept, and the files to send are derived on Submit.
"""

import asyncio
import contextlib
import hashlib
import re
import tempfile
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from enum import Enum, IntEnum, auto
from itertools import chain, count
from pathlib import Path, PurePosixPath
from typing import Annotated, Final, NamedTuple

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.errors import FileWriteError, InvalidFileError, SignInError
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.preflight import (
    CandidateFile,
    CheckedFile,
    check_count,
    check_size,
    inspect_candidates,
)
from lms_desktop.client.submissions.submit import attachment_names
from lms_desktop.client.submissions.typed_answers import describe_renaming
from lms_desktop.file_types import FileType, file_type, image_format
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import RequiredFile
from lms_desktop.school.limits import MAX_SUBMISSION_BYTES
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES, FileEntry
from lms_desktop.web.photo_locations import remove_location
from lms_desktop.web.photos import JPEG, PDF, PhotoEditor, reduced_name, reduced_type
from lms_desktop.web.storage import DeviceStorage
from lms_desktop.web.uploads import ChosenFile, UploadQueue, missing_work_error
from lms_desktop.wire import Count, Record, Since, WireError, decode, encode

DEFAULT_PDF_NAME: Final = "photos.pdf"
_EXIF_HEADER: Final = b"Exif\0\0"
_PAGE_NUMBER: Final = re.compile(r"(\d{2,4})_(.+)")


class PhotoFormat(IntEnum):
    """How the images of a selection are sent."""

    REDUCED = 0
    """Images are sent as separate files. Only photos and rotated images are replaced by reduced copies."""
    PDF = 1
    ORIGINAL = 2


class FileSource(Enum):
    """Where a chosen file comes from."""

    PICKER = auto()
    CAMERA = auto()
    """Cameras reuse names, so its name does not say which file it replaces."""
    LAST_VERSION = auto()
    """It has been submitted before, so it is sent again byte for byte unless the student changes it."""


class SelectedFile(Record):
    """One chosen file, without its content.

    Attributes:
        problem: Why it cannot be submitted, or "".
        reduced: Its reduced copy, if it is an image that the browser can decode.
        is_photo: It has a location, is a large JPEG or HEIC, or is from the camera and has Exif data.
        turns: Quarter turns clockwise.
        unlocated: The SHA-256 of its copy without a location, if it has one and cannot be decoded.
        keeps_name: A page number before its name would stop it from meeting a requirement.
    """

    id: str
    original: CheckedFile
    problem: str = ""
    reduced: FileEntry | None = None
    is_photo: bool = False
    turns: Count = 0
    unlocated: Annotated[bytes, Since(4)] = b""
    is_from_camera: Annotated[bool, Since(4)] = False
    keeps_name: Annotated[bool, Since(4)] = False

    @property
    def name(self) -> str:
        return self.original.file.name

    @property
    def entry(self) -> FileEntry:
        """Its name and content, for comparing it with the last version's files."""
        return FileEntry(self.name, self.original.file.size, self.original.file.sha256)


class DraftBase(Record):
    """The submitted version from which a draft started.

    Attributes:
        time: Its `LastVersion.time`, or None if its files have yet to be fetched.
        answer: The SHA-256 of its typed answer.
    """

    SINCE = 4

    time: Count | None = None
    answer: bytes = b""
    note: str = ""


class OutgoingFile(NamedTuple):
    """A file that Submit would send. The size of a PDF or of a rotated image is an estimate."""

    checked: CheckedFile
    format: PhotoFormat
    sources: Sequence[SelectedFile]


class StoredSelection(Record):
    """An assignment's chosen files.

    Attributes:
        pdf_name: The name that the assignment wants if it accepts only PDF, or "".
        upload: Set on Submit. The selection stays until that upload has left, so that it can be edited again.
        carried: The last version's files, including those that the student has removed or replaced.
    """

    assignment: Count
    title: str
    pdf_name: str
    format: PhotoFormat
    files: Annotated[tuple[SelectedFile, ...], Meta(max_length=MAX_SUBMISSION_FILES)] = ()
    upload: str = ""
    carried: Annotated[tuple[FileEntry, ...], Meta(max_length=MAX_SUBMISSION_FILES), Since(4)] = ()

    @property
    def is_unchanged(self) -> bool:
        """Whether it would send exactly the last version's files."""
        sent = {(file.checked.file.name, file.checked.file.sha256) for file in self.outgoing()}
        return bool(sent) and sent == {(file.name, file.sha256) for file in self.carried}

    def replaces_earlier(self, file: SelectedFile) -> bool:
        """Return whether a file takes the place of a different one in the last version."""
        if file.original.is_carried_over:
            return False
        name = fold_name(file.name)
        return file.entry not in self.carried and any(fold_name(each.name) == name for each in self.carried)

    def can_restore(self, required: Sequence[RequiredFile]) -> bool:
        """Return whether files of the last version could be added."""
        present = {file.entry for file in self.files}
        fixed = {fold_name(file.name) for file in self.files if _is_name_required(file.name, required)}
        missing = [file for file in self.carried if file not in present and fold_name(file.name) not in fixed]
        return bool(missing) or not self.carried

    @property
    def images(self) -> list[SelectedFile]:
        """The images that the browser can decode, and so combine into a PDF, in the student's order."""
        return [file for file in self.files if file.reduced]

    @property
    def other_files(self) -> list[SelectedFile]:
        """The files that are never reduced or combined, by name."""
        return sorted((file for file in self.files if not file.reduced), key=lambda file: file.name)

    @property
    def extended_pdf(self) -> SelectedFile | None:
        """The PDF of the last version to which the images are appended, if they are sent as one PDF."""
        if self.format is not PhotoFormat.PDF or not self.images:
            return None
        kept = [file for file in self.files if file.original.is_carried_over and not file.problem]
        pdfs = [file for file in kept if file_type(file.name) is FileType.PDF]
        return pdfs[0] if len(pdfs) == 1 and (self.pdf_name or pdfs[0].name == DEFAULT_PDF_NAME) else None

    def outgoing(self) -> list[OutgoingFile]:
        """Describe the files to send. Submissions are sorted by name, so images are numbered if necessary."""
        extended = self.extended_pdf
        other_files = [file for file in self.other_files if file is not extended]
        if extended is not None:
            images = [_as_pdf([extended, *self.images], extended.name)]
        elif self.format is PhotoFormat.PDF and self.images:
            images = [_as_pdf(self.images, self.pdf_name or DEFAULT_PDF_NAME)]
        else:
            images = [_as_file(image, self.format) for image in self.images if not image.keeps_name]
            other_files += [image for image in self.images if image.keeps_name]
        names = [image.checked.file.name for image in images]
        if names != sorted(names):
            names = [self._unnumbered(image) for image in images]
            digits = max(2, len(str(len(names))))
            names = [f"{number:0{digits}}_{name}" for number, name in enumerate(names, 1)]
        others = [_as_file(file, self.format) for file in other_files]
        names = portable_paths([*(file.checked.file.name for file in others), *names])
        return [
            file._replace(checked=_renamed(file.checked, name))
            for file, name in zip([*others, *images], names, strict=True)
        ]

    def _unnumbered(self, image: OutgoingFile) -> str:
        """Return an image's name without the number that it got in the last version."""
        name = image.checked.file.name
        match = _PAGE_NUMBER.fullmatch(name)
        if match and image.sources[0].original.is_carried_over and int(match[1]) <= len(self.carried):
            return match[2]
        return name


class SelectionStore:
    """The student's selections, one for each assignment. Works offline. Methods raise `ClientError`."""

    def __init__(
        self,
        storage: DeviceStorage,
        folder: Path,
        owner: Callable[[], Awaitable[str]],
        uploads: UploadQueue,
        photos: PhotoEditor,
        on_change: Callable[[], None],
    ) -> None:
        self._storage = storage
        self._folder = folder
        self._owner = owner
        self._uploads = uploads
        self._photos = photos
        self._on_change = on_change
        self._lock = asyncio.Lock()
        self.carry_lock = asyncio.Lock()
        """Held while the last version's files are fetched, so that Submit can wait for them."""

    async def load_all(self) -> dict[int, StoredSelection]:
        """Return the unsubmitted selections by assignment, and delete any whose upload has been sent."""
        try:
            prefix = f"{await self._owner()}selection/"
        except SignInError:  # this browser has never been paired
            return {}
        selections = {}
        for key in await self._storage.names(prefix):
            assignment = int(key.removeprefix(prefix))
            if (selection := await self._load(assignment)) and not selection.upload:
                selections[assignment] = selection
            elif selection:
                await self._delete_if_sent(assignment)
        return selections

    async def load_changed(self) -> dict[int, StoredSelection]:
        """Like `load_all`, without the selections that only copy a submitted version."""
        return {key: each for key, each in (await self.load_all()).items() if not each.is_unchanged}

    async def load_base(self, assignment: int) -> DraftBase | None:
        """Return the version from which a draft started, or None if it is no resubmission."""
        raw = await self._storage.read(await self._base_key(assignment)) or b""
        try:
            return decode(DraftBase, raw, limit=len(raw))
        except WireError:
            return None

    async def save_base(self, assignment: int, base: DraftBase) -> None:
        with contextlib.suppress(FileWriteError):  # On a full device, she can still edit her text.
            await self._storage.write({await self._base_key(assignment): encode(base)})

    async def forget_base(self, assignment: int) -> None:
        await self._storage.write({await self._base_key(assignment): None})

    async def add(
        self,
        assignment: int,
        title: str,
        pdf_name: str,
        file: ChosenFile,
        source: FileSource = FileSource.PICKER,
        required: Sequence[RequiredFile] = (),
    ) -> str:
        """Add a file to an assignment's selection. Return a notice if it replaces another, or "".

        It replaces only a file of the last version, or one whose name is `required`. Otherwise it gets a
        numbered name, because scanners and cameras reuse names.
        """
        async with self._lock:
            selection = await self._open(assignment, title, pdf_name)
            taken = {fold_name(each.name): each for each in selection.files}
            name = _choose_name(file, source, taken, required)
            if name is None:
                return ""
            added, contents = await self._prepare(ChosenFile(name, file.data), source, required)
            replaced = taken.get(fold_name(name))
            if replaced is None:
                await self._save_checked(replace(selection, files=(*selection.files, added)), contents)
                return ""
            files = tuple(added if each is replaced else each for each in selection.files)
            await self._save_checked(replace(selection, files=files), contents)
            return _("The new {name} replaces the earlier file of that name.").format(name=name)

    async def carry_over(
        self,
        assignment: int,
        title: str,
        pdf_name: str,
        files: Sequence[ChosenFile],
        required: Sequence[RequiredFile],
        *,
        restores: bool = False,
    ) -> None:
        """Put the last version's files before the chosen ones, in place of those of any earlier version.

        A chosen file of the same name replaces one of them as it would in `add`.

        Args:
            restores: Also add the files that the student has removed or replaced.
        """
        async with self._lock:
            selection = await self._open(assignment, title, pdf_name)
            carried = tuple(_describe(file.name, file.data) for file in files)
            outdated = set(selection.carried) - set(carried)
            chosen = {
                fold_name(each.name): each
                for each in selection.files
                if not (each.original.is_carried_over and each.entry in outdated)
            }
            taken = {*chosen, *(fold_name(file.name) for file in files)}
            earlier = []
            contents: dict[str, bytes] = {}
            for file, entry in zip(files, carried, strict=True):
                if entry in selection.carried and not restores:
                    continue
                if other := chosen.get(fold_name(file.name)):
                    is_fixed = other.entry.sha256 == entry.sha256 or _is_name_required(file.name, required)
                    if is_fixed or not (restores or other.is_from_camera):
                        continue
                    name = next(each for each in _numbered(other.name) if fold_name(each) not in taken)
                    taken.add(fold_name(name))
                    chosen[fold_name(file.name)] = _with_name(other, name)
                added, stored = await self._prepare(file, FileSource.LAST_VERSION, required)
                earlier.append(added)
                contents |= stored
            selection = replace(selection, files=(*earlier, *chosen.values()), carried=carried)
            was_one_pdf = any(file.name == DEFAULT_PDF_NAME for file in earlier)
            had_images = any(file.reduced for file in earlier)
            if had_images and not chosen:  # They were separate files, even if a PDF is required.
                selection = replace(selection, format=PhotoFormat.REDUCED)
            elif was_one_pdf and not had_images and selection.format is PhotoFormat.REDUCED:
                selection = replace(selection, format=PhotoFormat.PDF)
            await self._save_checked(selection, contents)

    async def remove(self, assignment: int, file_id: str) -> None:
        async with self._lock:
            selection = await self._require(assignment)
            await self._save(replace(selection, files=tuple(f for f in selection.files if f.id != file_id)))

    async def rotate(self, assignment: int, file_id: str) -> None:
        """Turn an image clockwise by a quarter."""
        async with self._lock:
            selection = await self._require(assignment)
            files = (replace(f, turns=(f.turns + 1) % 4) if f.id == file_id else f for f in selection.files)
            await self._save(replace(selection, files=tuple(files)))

    async def move(self, assignment: int, file_id: str, position: int) -> None:
        """Move an image to a 0-based position among the images."""
        async with self._lock:
            selection = await self._require(assignment)
            images = [image for image in selection.images if image.id != file_id]
            images[position:position] = [image for image in selection.images if image.id == file_id]
            await self._save(replace(selection, files=(*images, *selection.other_files)))

    async def set_format(self, assignment: int, photo_format: PhotoFormat) -> None:
        async with self._lock:
            await self._save(replace(await self._require(assignment), format=photo_format))

    async def discard(self, assignment: int) -> None:
        """Delete the chosen files, unless they are being sent, and forget from where the draft started."""
        async with self._lock:
            await self.forget_base(assignment)
            selection = await self._load(assignment)
            if selection and not selection.upload:
                await self._save(replace(selection, files=()))

    async def submit(
        self, assignment: int, note: str, answer: bytes | None = None, replaces_ms: int | None = None
    ) -> str:
        """Queue the selection with any typed `answer`. Return a notice if that takes a file's name, or "".

        See `StoredUpload` for `replaces_ms`.
        """
        async with self._lock:
            selection = await self._require(assignment)
            if selection.upload:  # by another tab
                return ""
            files = [await self._build(assignment, file) for file in selection.outgoing()]
            notice = ""
            if answer:
                notice = describe_renaming([file.name for file in files])
                names = attachment_names([file.name for file in files])
                files = [ChosenFile(name, file.data) for file, name in zip(files, names, strict=True)]
                files.append(ChosenFile(ANSWER_FILE_NAME, answer))
            files.sort(key=lambda file: file.name)
            is_attached = not answer and any(file.name == ANSWER_FILE_NAME for file in files)
            upload = await self._uploads.add(
                assignment,
                selection.title,
                files,
                note,
                is_answer_attached=is_attached,
                replaces_ms=replaces_ms,
            )
            await self._save(replace(selection, upload=upload))
            return notice

    async def reopen(self, assignment: int, upload: str) -> bool:
        """Make the selection that was submitted as `upload` editable, and return whether there is one."""
        async with self._lock:
            selection = await self._load(assignment)
            if selection is None or selection.upload != upload:
                return False
            await self._save(replace(selection, upload=""))
            return True

    async def original(self, assignment: int, file_id: str) -> bytes:
        return await self._read(assignment, file_id, "original")

    async def thumbnail(self, assignment: int, file_id: str) -> bytes | None:
        """Return an image's thumbnail, not rotated, or None if it has just been removed."""
        return await self._storage.read(f"{await self._contents_prefix(assignment)}{file_id}/thumbnail")

    async def _prepare(
        self, file: ChosenFile, source: FileSource, required: Sequence[RequiredFile]
    ) -> tuple[SelectedFile, dict[str, bytes]]:
        """Check and reduce a file. Returns its record, and the contents to store with it."""
        selected = await asyncio.to_thread(_check, file, self._folder)
        is_kept = source is FileSource.LAST_VERSION
        selected = replace(selected, original=replace(selected.original, is_carried_over=is_kept))
        selected = replace(selected, is_from_camera=source is FileSource.CAMERA)
        selected = replace(selected, keeps_name=_breaks_requirement(file.name, f"01_{file.name}", required))
        contents = {f"{selected.id}/original": file.data}
        has_image_name = file_type(file.name) is FileType.IMAGE
        # A photo can be "a.jfif", "a.dng" or just "a".
        if not (has_image_name or image_format(file.data) or file_type(file.name) is FileType.MEDIA):
            return selected, contents
        media_type = reduced_type(file.name)
        image = await self._photos.reduce(file.data, media_type, 0) if has_image_name else None
        unlocated = None if is_kept else remove_location(file.data)
        if image is None and unlocated and not selected.problem:
            contents[f"{selected.id}/reduced"] = unlocated
            return replace(selected, unlocated=hashlib.sha256(unlocated).digest()), contents
        if image is None:
            return selected, contents
        contents[f"{selected.id}/reduced"] = image.data
        contents[f"{selected.id}/thumbnail"] = image.thumbnail
        has_metadata = source is FileSource.CAMERA and _EXIF_HEADER in file.data
        is_photo = bool(unlocated) or (
            media_type == JPEG and not is_kept and (image.is_smaller or has_metadata)
        )
        reduced = _describe(reduced_name(file.name), image.data)
        return replace(selected, reduced=reduced, is_photo=is_photo), contents

    async def _build(self, assignment: int, file: OutgoingFile) -> ChosenFile:
        name = file.checked.file.name
        if file.format is PhotoFormat.ORIGINAL:
            return ChosenFile(name, await self.original(assignment, file.sources[0].id))
        if file.format is PhotoFormat.REDUCED:
            return ChosenFile(name, await self._rotated(assignment, file.sources[0]))
        pages = [await self._pages(assignment, each) for each in file.sources]
        if (pdf := await self._photos.combine(pages)) is None:
            raise InvalidFileError(
                _("The PDF could not be made."),
                hint=_("Reload the page while you are online, or send the photos as separate files."),
            )
        return ChosenFile(name, pdf)

    async def _pages(self, assignment: int, file: SelectedFile) -> tuple[bytes, str]:
        if file.reduced is None:
            return await self.original(assignment, file.id), PDF
        return await self._rotated(assignment, file), reduced_type(file.name)

    async def _rotated(self, assignment: int, file: SelectedFile) -> bytes:
        """Return an image's reduced copy. It is rotated from the original, so it is compressed only once."""
        if not file.turns:
            return await self._read(assignment, file.id, "reduced")
        original = await self.original(assignment, file.id)
        if (image := await self._photos.reduce(original, reduced_type(file.name), file.turns)) is None:
            raise InvalidFileError(
                _("This photo could not be rotated."),
                location=file.name,
                hint=_("Close other tabs and try again."),
            )
        return image.data

    async def _delete_if_sent(self, assignment: int) -> None:
        async with self._lock:
            selection = await self._load(assignment)
            unsent = {upload.id for upload in await self._uploads.list()}
            if selection and selection.upload and selection.upload not in unsent:
                await self._save(replace(selection, files=()))

    async def _base_key(self, assignment: int) -> str:
        return f"{await self._owner()}base/{assignment}"

    async def _contents_prefix(self, assignment: int) -> str:
        return f"{await self._owner()}selected/{assignment}/"

    async def _read(self, assignment: int, file_id: str, kind: str) -> bytes:
        data = await self._storage.read(f"{await self._contents_prefix(assignment)}{file_id}/{kind}")
        if data is None:
            raise missing_work_error()
        return data

    async def _load(self, assignment: int) -> StoredSelection | None:
        """Return a selection. One that cannot be decoded has no files, which the form reports."""
        raw = await self._storage.read(f"{await self._owner()}selection/{assignment}")
        try:
            return None if raw is None else decode(StoredSelection, raw, limit=len(raw))
        except WireError:
            return StoredSelection(assignment, "", "", PhotoFormat.REDUCED)

    async def _open(self, assignment: int, title: str, pdf_name: str) -> StoredSelection:
        """Return the selection to which files are added. It is new if the last has been submitted."""
        old = await self._load(assignment)
        if old and not old.upload:
            return replace(old, title=title, pdf_name=pdf_name)
        return StoredSelection(
            assignment, title, pdf_name, PhotoFormat.PDF if pdf_name else PhotoFormat.REDUCED
        )

    async def _save_checked(self, selection: StoredSelection, contents: dict[str, bytes]) -> None:
        """Like `_save`, but raise `InvalidInputError` if there are too many files or bytes."""
        if selection.files:
            check_count(len(selection.files), MAX_SUBMISSION_FILES)
            check_size(sum(each.checked.file.size for each in selection.outgoing()), MAX_SUBMISSION_BYTES)
        await self._save(selection, contents)

    async def _require(self, assignment: int) -> StoredSelection:
        if (selection := await self._load(assignment)) is None:
            raise missing_work_error()
        return selection

    async def _save(self, selection: StoredSelection, contents: dict[str, bytes] | None = None) -> None:
        """Write a selection and new contents atomically, and delete the contents that it no longer lists."""
        prefix = await self._contents_prefix(selection.assignment)
        listed = tuple(f"{prefix}{file.id}/" for file in selection.files)
        changes: dict[str, bytes | None] = {
            key: None for key in await self._storage.names(prefix) if not key.startswith(listed)
        }
        changes |= {prefix + key: data for key, data in (contents or {}).items()}
        key = f"{await self._owner()}selection/{selection.assignment}"
        changes[key] = encode(selection) if selection.files else None
        await self._storage.write(changes)
        self._on_change()


def _choose_name(
    file: ChosenFile, source: FileSource, taken: Mapping[str, SelectedFile], required: Sequence[RequiredFile]
) -> str | None:
    """Return the name under which to add a file, or None if it is among the files `taken`, by folded name."""
    (wanted,) = portable_paths([file.name.replace("/", "_")])
    digest = hashlib.sha256(file.data).digest()
    names = chain([wanted], _numbered(wanted))
    name = next(names)
    while other := taken.get(fold_name(name)):
        if other.entry.sha256 == digest:
            return None
        is_revision = other.original.is_carried_over and source is not FileSource.CAMERA
        if name == wanted and (is_revision or _is_name_required(name, required)):
            break
        name = next(names)
    return name


def _numbered(name: str) -> Iterator[str]:
    path = PurePosixPath(name)
    return (f"{path.stem}_{number:02}{path.suffix}" for number in count(2))


def _is_name_required(name: str, required: Iterable[RequiredFile]) -> bool:
    """Return whether a file would stop meeting a requirement if it were numbered."""
    return _breaks_requirement(name, next(_numbered(name)), required)


def _breaks_requirement(name: str, new_name: str, required: Iterable[RequiredFile]) -> bool:
    return any(
        matches_requirements([each], name) and not matches_requirements([each], new_name) for each in required
    )


def _with_name(file: SelectedFile, name: str) -> SelectedFile:
    reduced = file.reduced and replace(file.reduced, name=reduced_name(name))
    return replace(file, original=_renamed(file.original, name), reduced=reduced)


def _check(file: ChosenFile, folder: Path) -> SelectedFile:
    """Run the app's checks of a single file. Blocking."""
    unchecked = SelectedFile(random_bytes(8).hex(), CheckedFile(b"", _describe(file.name, file.data)))
    if not file.data:  # allowed beside other files
        return unchecked
    with tempfile.TemporaryDirectory(dir=folder) as temporary:
        path = Path(temporary, "file")
        path.write_bytes(file.data)
        (result,) = inspect_candidates([CandidateFile(file.name, path)])
    if isinstance(result, InvalidFileError):
        return replace(unchecked, problem=str(result))
    return replace(unchecked, original=replace(result, raw_path=b""))


def _describe(name: str, data: bytes) -> FileEntry:
    return FileEntry(name, len(data), hashlib.sha256(data).digest())


def _renamed(checked: CheckedFile, name: str) -> CheckedFile:
    return replace(checked, raw_path=name.encode(), file=replace(checked.file, name=name))


def _as_file(file: SelectedFile, photo_format: PhotoFormat) -> OutgoingFile:
    if file.unlocated and photo_format is not PhotoFormat.ORIGINAL:
        blanked = replace(file.original, file=replace(file.original.file, sha256=file.unlocated))
        return OutgoingFile(blanked, PhotoFormat.REDUCED, [file])
    if file.reduced is None or photo_format is PhotoFormat.ORIGINAL or not (file.is_photo or file.turns):
        return OutgoingFile(file.original, PhotoFormat.ORIGINAL, [file])
    entry = replace(file.reduced, sha256=_fingerprint([file])) if file.turns else file.reduced
    return OutgoingFile(CheckedFile(b"", entry), PhotoFormat.REDUCED, [file])


def _as_pdf(images: Sequence[SelectedFile], name: str) -> OutgoingFile:
    size = sum((image.reduced or image.original.file).size for image in images)
    counts = [1 if image.reduced else image.original.pages for image in images]
    pages = sum(counts) if all(counts) else 0  # A browser does not count the pages of a PDF.
    checked = CheckedFile(b"", FileEntry(name, size, _fingerprint(images)), pages=pages)
    return OutgoingFile(checked, PhotoFormat.PDF, images)


def _fingerprint(images: Sequence[SelectedFile]) -> bytes:
    """Return a placeholder for the hash of a PDF or rotated image that has not been built yet."""
    return hashlib.sha256(b"".join(map(encode, images))).digest()
