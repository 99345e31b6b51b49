"""What a row of the search palette shows."""

from lms_desktop.client.overview import search
from lms_desktop.client.session import Role
from lms_desktop.views.shell.search_palette import to_palette_item

CHARACTERS_PER_ROW = 75


def test_a_long_question_leaves_room_for_the_word_that_was_found_in_its_reply() -> None:
    question = "My function always returns -1 after the first item. What am I missing?"
    text = f"{question} Look at how far the last line is indented."
    entry = search.SearchEntry(search.SearchKind.QUESTION, 1, 2, "Algorithms", question, text, False)
    entries = search.index_entries([entry])

    def show(query: str) -> str:
        (match,) = search.find_matches(entries, query)
        item = to_palette_item(match, Role.STUDENT)
        return f"{item.title} · {item.subtitle}"[:CHARACTERS_PER_ROW]

    assert "indented" in show("indented")
    assert question in show("missing")
