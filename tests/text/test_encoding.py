"""Every reader of a text file shows the same, correct text."""

import json

import pypdfium2
import pytest

from lms_desktop.cli.signed_in import _get_credentials
from lms_desktop.client.errors import SignInError
from lms_desktop.client.files.pdf_conversion import convert_to_pdf
from lms_desktop.client.grading.offline.gradescope import read_results
from lms_desktop.client.tables.reader import read_sheets
from lms_desktop.documents.preview.decoders import decode_content
from lms_desktop.import_export.courses.parsing import natural_order
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.text.encoding import decode_bytes
from tests.support.async_tests import async_test

SENTENCES = {
    "cp1252": "Vérifiez le signe de la réponse",
    "cp1256": "راجع الإشارة في الجواب",
    "cp1251": "Проверьте знак в ответе",
    "gb18030": "请检查答案的符号",
    "cp932": "答えの符号を確認してください",
    "cp949": "답의 부호를 확인하세요",
    "cp874": "ตรวจสอบเครื่องหมายของคำตอบ",
    "utf-16": "उत्तर का चिह्न जाँचें",
    "utf-8-sig": "उत्तर का चिह्न जाँचें",
}
PROGRAM = "for i in range(10):\n    print(i * i)\n"


@pytest.mark.parametrize(("encoding", "text"), SENTENCES.items())
def test_every_reader_finds_the_encoding(encoding, text, tmp_path):
    (question,) = read_questions(f"{text}? {{=1 ~2}}\n".encode(encoding))
    sheet, *_others = read_sheets("marks.csv", f"username,feedback\nmia,{text}\n".encode(encoding))
    results = json.dumps({"score": 1, "output": text}, ensure_ascii=False)
    (tmp_path / "results.json").write_text(results, encoding)

    assert text in repr(decode_content("essay.txt", text.encode(encoding)))
    assert text in repr(question)
    assert sheet.cells[1] == (2, ["mia", text])
    assert read_results(tmp_path).output == text


@pytest.mark.parametrize("encoding", ["cp1251", "cp1256", "gb18030"])
def test_one_comment_at_the_end_of_a_long_program_decides(encoding):
    source = f"{PROGRAM * 10_000}# {SENTENCES[encoding]}\n"
    assert decode_bytes(source.encode(encoding)).endswith(f"# {SENTENCES[encoding]}\n")


@pytest.mark.parametrize(
    "text",
    [
        "José",
        "Zoë",
        "Müller",
        "x = 3 × 4",
        "12 ÷ 4",
        "5 °C ± 2",
        "½ + ¼ = ¾",
        "§ 4",
        "Çà et là",
        "£5",
        "……… ÷ 2",
    ],
)
@pytest.mark.parametrize("lines", [1, 200])
def test_a_few_accents_or_symbols_stay_western(text, lines):
    source = f"# {text}\n" * lines + PROGRAM
    assert decode_bytes(source.encode("cp1252")) == source


@pytest.mark.parametrize(
    "declaration",
    ['<meta charset="windows-1250">', '<?xml version="1.0" encoding="windows-1250"?>', "# coding: cp1250\n"],
)
def test_a_declaration_comes_before_detection(declaration):
    assert decode_bytes(f"{declaration}Łódź".encode("cp1250")) == f"{declaration}Łódź"


def test_utf8_that_was_cut_within_a_character_is_still_utf8():
    assert decode_bytes(SENTENCES["cp1251"].encode()[:-1]) == "Проверьте знак в ответ\ufffd"


@async_test
async def test_a_pdf_has_the_text_of_the_preview(tmp_path):
    path = tmp_path / "essay.txt"
    path.write_text(SENTENCES["cp1251"], "cp1251")
    result = await convert_to_pdf([path], name="Work", folder=tmp_path / "private")
    with pypdfium2.PdfDocument(result.path) as document:
        assert "Проверьте" in document[0].get_textpage().get_text_range()


def test_the_encoding_of_credentials_is_never_guessed(tmp_path):
    path = tmp_path / "credentials"
    path.touch(0o600)
    path.write_text("mia\nun été à Nîmes\n", "cp1252")
    with pytest.raises(SignInError, match="must be UTF-8"):
        _get_credentials(str(path))


def test_names_sort_by_their_numbers_whatever_their_case_and_accents():
    names = ["9999999.txt", "10000000.txt", "Étape 2.txt", "etape 10.txt", "Week 2/b.txt", "week 10/a.txt"]
    assert sorted(set(names), key=natural_order) == names
