"""Generated PDFs have the expected text in any supported script and never treat names as markup."""

import asyncio
import re
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unicodedata import normalize

import numpy as np
import pypdfium2
import pytest
from pypdf import PdfReader

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files import printouts
from lms_desktop.i18n import current_language, format_decimal, set_language
from lms_desktop.locales import get_locale, printout_language
from lms_desktop.resources import resource
from lms_desktop.school.people.people import Role
from lms_desktop.trust.wordlist import words_as_digits
from tests.support.async_tests import async_test

CODE = "abacus abode acacia academy accord acorn acre"
INVITATION = printouts.PrintableInvitation("Zoë Αθηνά Привет", "zoe", Role.STUDENT, CODE, "Lycée Łódź")


def _pages(tmp_path: Path, data: bytes) -> list[str]:
    path = printouts.write_file(tmp_path / "page.pdf", data)
    return [re.sub(r"\s+", " ", page.extract_text()) for page in PdfReader(path).pages]


@pytest.mark.parametrize(("per_page", "pages"), [(1, 5), (2, 3), (3, 2)])
@async_test
async def test_invitations_are_laid_out_per_page(tmp_path: Path, per_page: int, pages: int) -> None:
    texts = _pages(tmp_path, await printouts.render_invitations([INVITATION] * 5, per_page=per_page))
    assert len(texts) == pages
    text = " ".join(texts)
    assert text.count(INVITATION.code) == 5
    assert text.count(words_as_digits(CODE)) == 5
    assert INVITATION.name in text
    assert INVITATION.school in text


@async_test
async def test_a_name_is_text_and_never_markup(tmp_path: Path) -> None:
    hostile = printouts.PrintableInvitation("<img src='x'/> & <para>", "x", Role.STUDENT, CODE, "<b>School")
    (page,) = _pages(tmp_path, await printouts.render_invitations([hostile]))
    assert "<img src='x'/> & <para>" in page


@async_test
async def test_recovery_kit_contains_the_key(tmp_path: Path) -> None:
    code = "AAAAA-BBBBB-CCCCC\nDDDDD-EEEEE"
    kit = printouts.RecoveryKitText("Lycée", "ab12cd", "Ada", "ada", "2026-01-02", code)
    (page,) = _pages(tmp_path, await printouts.render_recovery_kit(kit))
    assert all(line in page for line in code.splitlines())
    assert "Lycée" in page
    assert "Repair the school" in " ".join(page.split())


@async_test
async def test_a_receipt_carries_its_machine_readable_form(tmp_path: Path) -> None:
    text = printouts.ReceiptText("Receipt", "K7QF-2M9X", (("SHA-256", "ab" * 32),), "Safe.")
    path = printouts.write_file(
        tmp_path / "r.pdf", await printouts.render_receipt(text, machine_readable=b"\x01\x02raw")
    )
    reader = PdfReader(path)
    assert reader.attachments[printouts.RECEIPT_ATTACHMENT] == [b"\x01\x02raw"]
    assert "K7QF-2M9X" in reader.pages[0].extract_text()


@async_test
async def test_transcript_contains_speakers_text_and_citations(tmp_path: Path) -> None:
    text = printouts.Transcript(
        "Questions to the tutor",
        (("Student", "Zoë & <Co>"),),
        (
            printouts.TranscriptEntry("Zoë, 14:03", "Why halve?\nAnd why twice?"),
            printouts.TranscriptEntry(
                "Tutor", "", (("Each step halves <the> list.", "Cost, page 2"),), "Unsure."
            ),
        ),
    )
    (page,) = _pages(tmp_path, await printouts.render_transcript_pdf(text))
    plain = printouts.render_transcript_text(text).decode()
    for expected in ("Zoë & <Co>", "Why halve?", "And why twice?", "Each step halves <the> list.", "Unsure."):
        assert expected in page
        assert expected in plain
    assert plain.index("Why halve?\nAnd why twice?") < plain.index("Cost, page 2")


def test_file_is_written_atomically(tmp_path: Path) -> None:
    target = tmp_path / "folder" / "file.pdf"
    printouts.write_file(target, b"first")
    printouts.write_file(target, b"second")
    assert target.read_bytes() == b"second"
    assert [path.name for path in target.parent.iterdir()] == ["file.pdf"]
    with pytest.raises(FileWriteError, match="could not be saved"):
        printouts.write_file(target / "below a file.pdf", b"third")
    assert target.read_bytes() == b"second"


@pytest.mark.parametrize(
    ("name", "safe"),
    [
        ("../../etc/passwd", "_.._etc_passwd"),
        ("C:\\work\\a.pdf", "C__work_a.pdf"),
        ("essay.pdf", "essay.pdf"),
        ("Students' copies", "Students' copies"),
        ("प्रिया.pdf", "प्रिया.pdf"),
        ("...", "file.pdf"),
        ("доклад 1.pdf", "доклад 1.pdf"),
        ("a\x00b\n.pdf", "a_b_.pdf"),
    ],
)
def test_user_supplied_names_cannot_become_paths(name: str, safe: str) -> None:
    assert printouts.safe_file_name(name, fallback="file.pdf") == safe


RECEIPT = printouts.ReceiptText("Receipt", "K7QF-2M9X", (("School", "Hill School"),), "Safe.")


@async_test
async def test_the_receipt_is_found_in_the_saved_pdf() -> None:
    saved = await printouts.render_receipt(RECEIPT, machine_readable=b"\x9d receipt")
    assert printouts.extract_receipt(saved) == b"\x9d receipt"
    assert printouts.extract_receipt(b"\x9d receipt") == b"\x9d receipt"


@pytest.mark.parametrize(
    "data", [b"%PDF-1.7 no", resource("courses", "cards.pdf").read_bytes()], ids=["damaged", "another"]
)
def test_other_pdfs_contain_no_receipt(data: bytes) -> None:
    assert printouts.extract_receipt(data) is None


async def _invitation_for(name: str) -> bytes:
    return await printouts.render_invitations([replace(INVITATION, name=name)])


async def _ink_of_name(name: str) -> np.ndarray:
    """Return the dark pixels of an invitation's second line."""
    with closing(pypdfium2.PdfDocument(await _invitation_for(name))) as document:
        return np.asarray(document[0].render(scale=4).to_pil().convert("L"))[4 * 70 : 4 * 90] < 160


def _left_edges(pdf: bytes, *characters: str) -> list[float]:
    """Return where each character first appears, in points from the left."""
    with closing(pypdfium2.PdfDocument(pdf)) as document:
        page = document[0].get_textpage()
        shown = [normalize("NFKC", page.get_text_range(index, 1)) for index in range(page.count_chars())]
        return [page.get_charbox(shown.index(character))[0] for character in characters]


@async_test
async def test_two_hindi_names_print_differently() -> None:
    assert (await _ink_of_name("कमल") != await _ink_of_name("नयन")).any()


@async_test
async def test_arabic_letters_are_joined() -> None:
    columns = np.flatnonzero((await _ink_of_name("محمد")).any(axis=0))
    assert np.diff(columns).max() == 1


@async_test
async def test_a_name_in_two_directions_keeps_its_order() -> None:
    first, middle, last = _left_edges(await _invitation_for("عمر (Q) حسن"), "ع", "Q", "ح")
    assert first > middle > last


@async_test
async def test_an_arabic_page_starts_on_the_right_and_keeps_numbers_in_order() -> None:
    set_language("ar")
    try:
        pdf = await printouts.render_grade_report([("Q", "3 / 5")], [], [], "")
    finally:
        set_language("en")
    label, points, maximum = _left_edges(pdf, "Q", "3", "5")
    assert points < maximum < label


@async_test
async def test_a_name_without_a_font_is_reported_and_still_gets_its_code(tmp_path: Path) -> None:
    name = "Li \U0010fffd"
    assert await printouts.find_unprintable(["عائشہ", name, "प्रिया"]) == [name]
    (page,) = _pages(tmp_path, await _invitation_for(name))
    assert CODE in page
    assert "no font on this computer" in page


@async_test
async def test_invitations_and_the_kit_are_in_the_schools_language(tmp_path: Path) -> None:
    french = get_locale("fr_SN")
    invitation = printouts.render_invitations([replace(INVITATION, locale=french)])
    assert "Votre" in _pages(tmp_path, await invitation)[0]
    kit = printouts.RecoveryKitText("Lycée", "ab12cd", "Ada", "ada", "2026-01-02", "AAAAA", french)
    assert "récupération" in _pages(tmp_path, await printouts.render_recovery_kit(kit))[0]


@pytest.mark.parametrize(
    ("course", "school", "expected"),
    [("es_MX", "fr_FR", ("es", "7.5")), ("de_DE", "fr_FR", ("fr", "7,5")), ("sw_KE", "", ("en", "7.5"))],
)
def test_the_first_translated_language_applies(course: str, school: str, expected: tuple[str, str]) -> None:
    with printout_language(get_locale(course), get_locale(school)):
        assert (current_language(), format_decimal(7.5)) == expected


@async_test
async def test_other_tasks_keep_the_interface_language_during_a_printout() -> None:
    async def printing() -> str:
        with printout_language(get_locale("ar_EG")):
            return await asyncio.to_thread(current_language)

    async def browsing() -> str:
        return current_language()

    assert list(await asyncio.gather(printing(), browsing())) == ["ar", "en"]
