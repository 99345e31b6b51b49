"""Adding a typed test to the question bank."""

from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.typed_tests import AddedParts, add_parts
from lms_desktop.import_export.questions.typed.items import read_typed_test
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test


@async_test
async def test_a_question_that_a_test_asks_twice_is_kept_twice(classroom: Classroom) -> None:
    bank = ItemBank(classroom.instructor, classroom.course)
    text = "1. Does ice float?\n2. Why?\n3. Does iron float?\n4. Why?"
    parts = [(part, part.settings) for part in read_typed_test(text)]
    first = await add_parts(bank, parts[:3], category="")
    added = await add_parts(bank, parts, category="")
    assert len(set(added.ids)) == 4
    assert (first.new_count, added.new_count) == (3, 1)
    assert await add_parts(bank, parts, category="") == AddedParts(added.ids, new_count=0, result=None)
