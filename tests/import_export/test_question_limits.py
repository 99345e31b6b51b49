"""A question file past a limit is refused before it is parsed, with a message that names the limit."""

import io
import tracemalloc
import zipfile

import pytest

from lms_desktop.assessment.quiz import MAX_BANK_ITEMS
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.quizzes.bank import question_files
from lms_desktop.client.quizzes.bank.import_export import read_question_file
from lms_desktop.client.tables.reader import read_sheets
from lms_desktop.documents import archives
from lms_desktop.import_export.questions import reader
from lms_desktop.import_export.questions.conversion import QuestionFileError
from lms_desktop.import_export.questions.typed import items
from lms_desktop.system.limited_process import ResourceLimits
from lms_desktop.text.csv_table import CsvFormatError
from tests.support.async_tests import async_test

NUMBERS = range(1, MAX_BANK_ITEMS + 2)
TOO_MANY = {
    "typed": "".join(f"{n}. What is {n} + 0?\nA. {n}\nB. 0\nAnswer: A\n\n" for n in NUMBERS),
    "Aiken": "".join(f"What is {n} + 0?\nA. {n}\nB. 0\nANSWER: A\n\n" for n in NUMBERS),
    "GIFT": "".join(f"What is {n} + 0? {{={n} ~0}}\n\n" for n in NUMBERS),
    "Moodle": "<quiz>" + '<question type="essay"/>' * len(NUMBERS) + "</quiz>",
    "QTI": "<questestinterop>" + '<item ident="a"/>' * len(NUMBERS) + "</questestinterop>",
}


@pytest.mark.parametrize("kind", TOO_MANY)
def test_too_many_questions_are_refused_before_any_is_parsed(kind, monkeypatch):
    monkeypatch.setattr(items, "read_lines", None)
    monkeypatch.setattr(reader, "parse_questions", None)
    monkeypatch.setattr(reader, "read_gift", None)
    with pytest.raises(QuestionFileError, match="more than 10,000 questions"):
        next(reader.read_questions(TOO_MANY[kind].encode()))


@async_test
async def test_a_file_that_is_too_large_is_refused_unread(tmp_path):
    path = tmp_path / "questions.xml"
    with path.open("wb") as file:
        file.truncate(reader.MAX_IMPORT_BYTES + 1)
    tracemalloc.start()
    try:
        with pytest.raises(InvalidFileError, match="larger than 300 MB"):
            await read_question_file(path, [])
        assert tracemalloc.get_traced_memory()[1] < 10_000_000
    finally:
        tracemalloc.stop()


@async_test
async def test_the_subprocess_returns_questions_and_errors_and_is_limited(tmp_path, monkeypatch):
    path = tmp_path / "unit.gift"
    path.write_text("".join(f"What is {n} + 0? {{={n} ~0}}\n\n" for n in range(1, 61)))
    assert [row.item.category for row in await read_question_file(path, [])] == ["unit"] * 60

    path.write_text("<?xml version='1.0'?><notes/>")
    with pytest.raises(InvalidInputError, match="No questions were found"):
        await read_question_file(path, [])

    path.write_text(TOO_MANY["typed"][:400_000])
    monkeypatch.setattr(question_files, "READ_LIMITS", ResourceLimits(seconds=0.01, memory=3 << 30))
    with pytest.raises(InvalidFileError, match="too much time or memory"):
        await read_question_file(path, [])


def test_a_zip_with_too_many_members_is_refused(monkeypatch):
    monkeypatch.setattr(archives, "MAX_ZIP_MEMBERS", 2)
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name in "abc":
            archive.writestr(name, "")
    with pytest.raises(QuestionFileError, match="more than 2 files"):
        next(reader.read_questions(data.getvalue()))
    with pytest.raises(CsvFormatError, match="more than 2 files"):
        read_sheets("list.xlsx", data.getvalue())
