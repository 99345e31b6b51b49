"""Generate PDFs for invitations, the recovery kit, receipts, reports and transcripts.

Input is escaped. Each function that makes a PDF raises like `page_blocks.typeset`.
"""

import asyncio
import io
from collections.abc import AsyncIterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files.page_blocks import cell, line, prose, row, typeset, verbatim
from lms_desktop.i18n import N_, _
from lms_desktop.locales import NO_LOCALE, Locale, printout_language
from lms_desktop.school.people.people import Role
from lms_desktop.system import filesystem
from lms_desktop.text.folding import is_word_character
from lms_desktop.trust.wordlist import words_as_digits

RECEIPT_ATTACHMENT = "receipt.lms"
LabelledLines = Sequence[tuple[str, str]]

_SMALL = "font-size: 8.5pt; color: #4a5563"
_ROLES = {
    Role.STUDENT: N_("student"),
    Role.INSTRUCTOR: N_("instructor"),
    Role.ADMINISTRATOR: N_("administrator"),
}


@dataclass(frozen=True, slots=True)
class PrintableInvitation:
    """An invitation for one person. The code is not stored, so a lost one must be reissued.

    If `is_kept` is set, the code stays the person's passphrase. `locale` is the school's.
    """

    name: str
    username: str
    role: Role
    code: str = field(repr=False)
    school: str
    classes: tuple[str, ...] = ()
    is_kept: bool = False
    locale: Locale = NO_LOCALE


@dataclass(frozen=True, slots=True)
class RecoveryKitText:
    """The contents of the recovery kit. `code` is the formatted recovery key with its checksum."""

    school: str
    school_id: str
    administrator: str
    username: str
    created: str
    code: str
    locale: Locale = NO_LOCALE
    kit_id: str = ""


@dataclass(frozen=True, slots=True)
class ReceiptText:
    """The human-readable part of a receipt. `lines` holds formatted (label, value) pairs."""

    heading: str
    short_code: str
    lines: tuple[tuple[str, str], ...]
    explanation: str


@dataclass(frozen=True, slots=True)
class TranscriptEntry:
    """One message in a transcript. `heading` gives author and time, `quotes` (text, source) pairs."""

    heading: str
    text: str
    quotes: tuple[tuple[str, str], ...] = ()
    note: str = ""


@dataclass(frozen=True, slots=True)
class Transcript:
    """A tutor conversation or message thread, formatted for export. `lines` holds (label, value) pairs."""

    heading: str
    lines: tuple[tuple[str, str], ...]
    entries: tuple[TranscriptEntry, ...]


async def render_invitations(invitations: Sequence[PrintableInvitation], *, per_page: int = 1) -> bytes:
    """Return a PDF with `per_page` (1 to 3) invitations on each page. Each class starts a new page."""
    with printout_language(invitations[0].locale if invitations else NO_LOCALE):
        pages = await asyncio.to_thread(_invitation_pages, invitations, per_page)
        return (await typeset(_("Invitations"), pages, is_secret=True)).pdf


async def find_unprintable(texts: Sequence[str]) -> list[str]:
    """Return the texts that have a character for which this computer has no font."""
    characters = " ".join(set("".join(texts)))
    if characters.isascii():
        return []
    missing = set((await typeset("", [[verbatim(characters)]])).missing_glyphs)
    return [text for text in texts if not missing.isdisjoint(text)]


def _invitation_pages(invitations: Sequence[PrintableInvitation], per_page: int) -> list[list[str]]:
    pages = []
    for _class, members in groupby(invitations, key=lambda invitation: invitation.classes[:1]):
        blocks = list(map(_invitation, members))
        pages += [blocks[start : start + per_page] for start in range(0, len(blocks), per_page)]
    return pages


def _invitation(invitation: PrintableInvitation) -> str:
    welcome = _("You are invited to LMS Desktop ({role}). Your username is:")
    instructions = _(
        "On the sign-in page, select “First time here?” and enter this invitation code. "
        "The first four letters of each word are enough:"
    )
    advice = _(
        "The code works only once. You will then receive your own passphrase. Keep it "
        "safe, as nobody else has a copy. If you lose this invitation, ask for a new one "
        "and the old code will stop working."
    )
    if invitation.is_kept:
        instructions = _(
            "Sign in with your username and this passphrase. The first four letters of each word are enough:"
        )
        advice = _(
            "Keep this paper, and show it to nobody. Anyone who has it can read your work and sign in as "
            "you. If you lose it, tell your instructor."
        )
    spaced = "margin-top: 7px; margin-bottom: 4px"
    above_cut_line = "padding: 7px 0 14px 0; border-bottom: 1px dashed #8a94a3"
    parts = (
        _small(" · ".join((invitation.school, *invitation.classes[:1]))),
        _title(invitation.name),
        line(welcome.format(role=_(_ROLES[invitation.role])), spaced),
        _code(invitation.username),
        line(instructions, spaced),
        _code(invitation.code),
        line(_("Or type these digits instead, from left to right:"), spaced),
        _code(words_as_digits(invitation.code)),
        row(cell(_small(advice), style=above_cut_line)),
    )
    return "".join(parts)


async def render_recovery_kit(text: RecoveryKitText) -> bytes:
    """Return the recovery kit as a one-page PDF, in the school's language."""
    with printout_language(text.locale):
        return (await typeset(_("Recovery kit"), [_recovery_kit_blocks(text)], is_secret=True)).pdf


def _recovery_kit_blocks(text: RecoveryKitText) -> list[str]:
    return [
        _small("LMS Desktop"),
        _title(_("Recovery kit for {school}").format(school=text.school)),
        line(
            _(
                "Print two copies of this page, store them securely in separate places and delete the "
                "file. This kit restores backups, gives courses to other instructors and appoints a "
                "new administrator. Anyone who has it can read all student work and take over the school, so "
                "treat it as a master key."
            )
        ),
        _heading(_("Key")),
        _code(text.code),
        _heading(_("School details")),
        *_table(
            (
                (_("School"), text.school),
                (_("School ID"), text.school_id),
                (_("Kit ID"), text.kit_id),
                (_("Created"), text.created),
            )
        ),
        _heading(_("Administrator")),
        *_table(((_("Name"), text.administrator), (_("Username"), text.username))),
        line(_("The administrator's passphrase was shown once during setup and is not included here.")),
        line(
            _(
                "If no administrator can sign in, choose “First time here?” on the sign-in screen, and then "
                "“Use the recovery kit”."
            )
        ),
        line(
            _(
                "If no computer has the school's data any more, install LMS Desktop on another one and "
                "choose “Repair the school”. This page does not replace a backup."
            )
        ),
    ]


def extract_receipt(data: bytes) -> bytes | None:
    """Return the signed receipt attached to a PDF, or None. Non-PDF data is returned unchanged. Blocking."""
    from pypdf import PdfReader

    if not data.startswith(b"%PDF"):
        return data
    try:
        attachments = PdfReader(io.BytesIO(data)).attachments.get(RECEIPT_ATTACHMENT)
    except Exception:  # pypdf raises arbitrary exceptions on corrupt input
        return None
    return attachments[0] if attachments else None


async def render_receipt(text: ReceiptText, *, machine_readable: bytes) -> bytes:
    """Return a receipt PDF with the signed receipt attached as `receipt.lms`."""
    blocks = [
        _small("LMS Desktop"),
        _title(text.heading),
        _code(text.short_code),
        *_table(text.lines),
        line(text.explanation),
        line(
            _(
                "This file contains a digitally signed receipt. To verify it, run “lms-desktop verify "
                "FILE” on any school computer. No network is needed."
            )
        ),
    ]
    pages = await typeset(text.heading, [blocks])
    return await asyncio.to_thread(_attach_receipt, pages.pdf, machine_readable)


def _attach_receipt(pdf: bytes, machine_readable: bytes) -> bytes:
    from pypdf import PdfReader, PdfWriter

    writer = PdfWriter(clone_from=PdfReader(io.BytesIO(pdf)))
    writer.add_attachment(RECEIPT_ATTACHMENT, machine_readable)
    output = io.BytesIO()
    writer.write(output)
    return output.getvalue()


async def render_grade_report(
    summary: LabelledLines, grades: LabelledLines, steps: LabelledLines, rules: str
) -> bytes:
    """Return a student's grade report as an unsigned PDF."""
    blocks = [_small("LMS Desktop"), _title(_("Grade report")), *_table(summary)]
    for heading, lines in ((_("Grades"), grades), (_("Calculation"), steps)):
        if lines:
            blocks += [_heading(heading), *_table(lines, label_percent=40)]
    notice = _(
        "This file is digitally signed. To verify it, run “lms-desktop verify FILE” on any school "
        "computer. To check a printed copy, compare it with the verified file."
    )
    blocks += [line(rules), _small(notice)]
    return (await typeset(_("Grade report"), [blocks])).pdf


async def render_transcript_pdf(text: Transcript) -> bytes:
    """Return a transcript as a PDF."""
    blocks = [_small("LMS Desktop"), _title(text.heading), *_table(text.lines)]
    for entry in text.entries:
        blocks.append(_heading(entry.heading))
        blocks += map(prose, entry.text.split("\n\n"))
        for quote, source in entry.quotes:
            blocks += [prose(f"“{quote}”", "margin-left: 18px; margin-right: 18px"), _small(f"– {source}")]
        if entry.note:
            blocks.append(_small(entry.note))
    return (await typeset(text.heading, [blocks])).pdf


def render_transcript_text(text: Transcript) -> bytes:
    """Return a transcript as UTF-8 text with LF line endings."""
    parts = [text.heading, "\n".join(f"{label}: {value}" for label, value in text.lines)]
    for entry in text.entries:
        quotes = [f"  “{quote}”\n  – {source}" for quote, source in entry.quotes]
        parts.append("\n".join(filter(None, (f"{entry.heading}:", entry.text, *quotes, entry.note))))
    return ("\n\n".join(parts) + "\n").encode("utf-8", "replace")


def write_file(destination: Path, data: bytes) -> Path:
    """Write a file atomically, creating parent folders, and return its path.

    Raises:
        FileWriteError: The file cannot be written.
    """
    try:
        destination.parent.mkdir(parents=True, exist_ok=True)
        filesystem.write_atomically(destination, data)
    except OSError as error:
        raise _write_error(destination, error) from error
    return destination


async def write_stream(destination: Path, blocks: AsyncIterable[bytes]) -> Path:
    """Like `write_file`, with one block in memory at a time. Cancelling leaves any existing file as it is."""
    try:
        await asyncio.to_thread(destination.parent.mkdir, parents=True, exist_ok=True)
        with ExitStack() as stack:
            file = await asyncio.to_thread(stack.enter_context, filesystem.open_atomically(destination))
            async for block in blocks:
                await asyncio.to_thread(file.write, block)
            await asyncio.to_thread(stack.pop_all().close)
    except OSError as error:
        raise _write_error(destination, error) from error
    return destination


def _write_error(destination: Path, error: OSError) -> FileWriteError:
    return FileWriteError(
        _("The file could not be saved: {strerror}.").format(strerror=error.strerror or error),
        location=str(destination),
        hint=_("Choose another folder or free up disk space."),
    )


def safe_file_name(name: str, *, fallback: str) -> str:
    """Turn user input into a file name of at most 120 safe characters, or `fallback` if none remain."""
    cleaned = "".join(char if is_word_character(char) or char in " .-_()'’" else "_" for char in name).strip(
        " ."
    )
    return cleaned[:120] or fallback


def _small(text: str) -> str:
    return line(text, _SMALL)


def _title(text: str) -> str:
    return line(text, "margin-top: 4px; font-size: 16pt; font-weight: bold")


def _heading(text: str) -> str:
    return row(cell(line(text, "font-size: 12pt; font-weight: bold"), style="padding-top: 8px"))


def _code(text: str) -> str:
    html = verbatim(text, "font-size: 12pt; font-weight: bold")
    return row(cell(html, style="background-color: #eef2f7; padding: 4px"))


def _table(lines: LabelledLines, label_percent: int = 24) -> list[str]:
    """Return a block for each row, so that a long table continues on the next page."""
    style = "border-bottom: 1px solid #d5dce5; padding: 0 3px 4px 3px"
    return [
        row(cell(_small(label), label_percent, style), cell(line(value), 100 - label_percent, style))
        for label, value in lines
    ]
