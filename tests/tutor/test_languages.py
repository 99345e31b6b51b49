"""Courses in Spanish, Arabic and Hindi: words, sentences, PDFs, OCR and what staff are told."""

import hashlib
import json
import unicodedata
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pypdfium2
import pytest

from lms_desktop.cli.tutor import main
from lms_desktop.client.tutor.languages import language_warning
from lms_desktop.documents.preview.pdf_text_layer import TextLayer
from lms_desktop.documents.text import scripts
from lms_desktop.documents.text.pdf import read_page_text
from lms_desktop.locales import get_locale
from lms_desktop.protocol.tutor import Document, DocumentFile
from lms_desktop.text.course_references import parse_reference
from lms_desktop.tutor.ingest.chunking import split_sentences
from lms_desktop.tutor.ingest.extraction import ExtractedText, TextCache
from lms_desktop.tutor.retrieval.bm25 import Bm25Index
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import IndexStore
from lms_desktop.tutor.study.review_questions import find_review_questions
from tests.tutor.languages import (
    ARABIC_LINE,
    ENGLISH_LINE,
    HINDI_LESSON,
    HINDI_LINE,
    arabic_pdf,
    legacy_font_pdf,
    one_line,
    painted_pdf,
)

SPANISH_LESSONS = (
    "# Las plantas\n\nLas plantas fabrican su alimento mediante la fotosíntesis. Usan la luz del sol, el "
    "agua y el dióxido de carbono para producir azúcar y oxígeno. La clorofila de las hojas capta la luz.",
    "# La raíz y el tallo\n\nLa raíz sujeta la planta al suelo y absorbe agua y sales minerales. El tallo "
    "lleva la savia hasta las hojas. Las hojas pierden vapor de agua por unos poros llamados estomas.",
)
KRUTI_DEV = (
    "ikS/kksa dks c<+us ds fy, ikuh pkfg,A tM+sa feV~Vh ls ikuh lks[krh gSaA ifÙk;k¡ /kwi ls viuk Hkkstu "
    "cukrh gSaA bl fØ;k dks çdk'k la'ys\"k.k dgrs gSaA blesa lw;Z dh ÅtkZ vkSj dkcZu MkbvkWDlkbM dk mi;ksx "
    "gksrk gSA lHkh tho Hkkstu ds fy, ikS/kksa ij fuHkZj gSaA"
)


@pytest.fixture
def index(tmp_path: Path, encoder: Encoder) -> Iterator[IndexStore]:
    with closing(IndexStore(tmp_path / "index.db", encoder, TextCache(tmp_path / "text"))) as store:
        yield store


def read(index: IndexStore, path: Path, script: str) -> tuple[list[str], str]:
    """Index a file, and return its passages and the note for staff."""
    file = DocumentFile(0, str(path), hashlib.sha256(path.read_bytes()).digest())
    *_, progress = index.build(1, [Document(1, "material", "", "", (file,), script=script)])
    passages = [passage.text for passage in index.load_course(1).passages]
    return passages, " ".join(str(note) for _, note in progress.notes)


def texts_of(path: Path) -> set[str]:
    """Return what the tutor and the viewer read."""
    page = pypdfium2.PdfDocument(path)[0]
    return {read_page_text(page.get_textpage()).strip(), TextLayer(page, []).text}


@pytest.mark.parametrize("text", [HINDI_LESSON, HINDI_LESSON.replace("। ", "।")])
def test_hindi_sentences_end_at_a_danda(text: str) -> None:
    assert [text[end - 1] for _, end in split_sentences(text)] == ["।"] * 3


def test_titles_keep_their_vowel_signs() -> None:
    assert parse_reference("पानी").words == {"पानी"}


@pytest.mark.parametrize(
    ("written", "typed"),
    [
        ("raíz", "raiz"),
        ("الْمَاءُ", "الماء"),
        ("المـاء", "الماء"),
        ("जड़ें", "जडें"),
        ("क्\u200dषमा", "क्षमा"),
        ("١٩٥٢", "1952"),
    ],
)
def test_search_ignores_optional_marks(written: str, typed: str) -> None:
    scores = Bm25Index([written, typed, "other"]).scores(typed)
    assert scores[0] == scores[1] > 0


def test_arabic_review_questions_are_found(index: IndexStore) -> None:
    questions = ["مم تتكون الخلايا الحية؟", "أين توجد المادة الوراثية؟"]
    list(index.build(1, [Document(1, "material", "", "\n\n".join((ARABIC_LINE, *questions)))]))
    assert [question.stem for question in find_review_questions(index.load_course(1), [0])] == questions


@pytest.mark.parametrize("ligature", ["لا", "\ufefb"])
def test_lam_alef_is_read_in_order(tmp_path: Path, ligature: str) -> None:
    glyphs = [*"الخ", ligature, *"يا"]
    assert texts_of(painted_pdf(tmp_path / "a.pdf", glyphs[::-1])) == {"الخلايا"}


@pytest.mark.parametrize(("advance", "expected"), [(14.4, "पानी"), (21.6, "पा नी")])
def test_labelled_clusters_are_separated_only_by_real_gaps(
    tmp_path: Path, advance: float, expected: str
) -> None:
    first, second = (
        f"/Span <</ActualText <feff{text.encode('utf-16-be').hex()}>>> BDC" for text in ("पा", "नी")
    )
    operators = f"{first} (A) Tj 7.2 0 Td (B) Tj EMC {advance - 11.4} 0 Td {second} (CD) Tj EMC"
    assert texts_of(painted_pdf(tmp_path / "a.pdf", [*"पानी"], operators)) == {expected}


def test_setting_the_language_rereads_a_legacy_font_and_keeps_english(
    index: IndexStore, tmp_path: Path
) -> None:
    path = legacy_font_pdf(tmp_path / "a.pdf")
    assert HINDI_LINE not in read(index, path, "")[0]
    assert read(index, path, "Deva") == ([HINDI_LINE, ENGLISH_LINE], "")


def test_a_missing_model_is_reported_until_it_is_reinstalled(index: IndexStore, tmp_path: Path) -> None:
    path = legacy_font_pdf(tmp_path / "a.pdf")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scripts, "resource", lambda _name: tmp_path)
        passages, note = read(index, path, "Deva")
    assert ENGLISH_LINE in passages
    assert "model is missing" in note
    assert read(index, path, "Deva") == ([HINDI_LINE, ENGLISH_LINE], "")


def test_a_scan_is_read_in_arabic_and_reported_in_an_unsupported_script(
    index: IndexStore, tmp_path: Path
) -> None:
    shaped = "ﺗﺘﻜﻮﻥ ﺍﻟﺨﻠﻴﺔ ﻣﻦ ﻏﺸﺎﺀ ﻭﻧﻮﺍﺓ."
    one_line(shaped[::-1], "DejaVuSans.ttf").write(tmp_path / "a.pdf")
    scan = tmp_path / "scan.png"
    pypdfium2.PdfDocument(tmp_path / "a.pdf")[0].render(scale=2).to_pil().save(scan)
    assert read(index, scan, "Arab") == ([unicodedata.normalize("NFKC", shaped)], "")
    assert "cannot read scans in this course's language" in read(index, scan, "Ethi")[1]


def test_a_legacy_font_is_reported_if_it_could_not_be_read() -> None:
    assert "old font" in str(ExtractedText({1: KRUTI_DEV}, 1, "").problem_message)
    assert not ExtractedText({1: " ".join(SPANISH_LESSONS)}, 1, "").problem_message


def test_only_misspelt_unicode_hindi_is_replaced_by_ocr() -> None:
    in_painted_order = HINDI_LESSON.replace("लि", "िल").replace("मि", "िम")
    assert not scripts.needs_verification(HINDI_LESSON, "Deva")
    assert scripts.needs_verification(in_painted_order, "Deva")
    assert scripts.verified_text(in_painted_order, HINDI_LESSON, "Deva") == HINDI_LESSON


def test_english_beside_a_hindi_picture_stays_exact() -> None:
    recognised = f"{ENGLISH_LINE.replace('61', '6l')}\n{HINDI_LINE}"
    assert scripts.verified_text(ENGLISH_LINE, recognised, "Deva") == f"{ENGLISH_LINE}\n\n{HINDI_LINE}"


def test_staff_are_warned_about_languages_that_are_not_covered() -> None:
    assert not language_warning(get_locale("hi"))
    assert "not been tested" in language_warning(get_locale("sw"))
    assert "safety check" not in language_warning(get_locale("sw"))
    assert "safety check" in language_warning(get_locale("am"))


def test_tutor_try_answers_in_three_languages(tmp_path: Path) -> None:
    folder = tmp_path / "course"
    folder.mkdir()
    for number, text in enumerate(SPANISH_LESSONS):
        (folder / f"{number}.md").write_text(text, "utf-8")
    arabic_pdf(folder / "slide.pdf")
    legacy_font_pdf(folder / "lotus.pdf")
    present = {
        "que absorbe la raiz": "sales minerales",
        "¿Qué son los estomas?": "poros",
        "مم تتكون الخلايا الحية؟": "الخلايا",
        "कमल का पौधा कहाँ उगता है?": "तालाब",
    }
    absent = ("¿Cómo germinan las semillas de las plantas?", "¿Cómo se polinizan las flores de las plantas?")
    questions = tmp_path / "questions.csv"
    questions.write_text("\n".join(("question", *present, *absent)), "utf-8")
    output = tmp_path / "out.json"
    arguments = ("try", folder, questions, "--language", "hi", "--json", output)
    assert main([*map(str, arguments)], data=tmp_path / "data") == 0
    answers = {row["question"]: row for row in json.loads(output.read_bytes())["questions"]}
    assert {question for question, row in answers.items() if row["verdict"] == "answer"} >= {*present}
    assert {answers[question]["reason"] for question in absent} == {"weak_match"}
    for question, expected in present.items():
        assert expected in answers[question]["quotes"][0]["quote"]
