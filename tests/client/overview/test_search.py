"""Search ignores case and accents, ranks the best match first and limits its results."""

from typing import Any, cast

from lms_desktop.client.overview.search import (
    MAX_RESULTS,
    SearchEntry,
    SearchKind,
    build_index,
    find_matches,
    index_entries,
)
from lms_desktop.school.people.people import Role
from lms_desktop.text.folding import fold_text
from tests.client.fake_session import FakeSession
from tests.school.world import Classroom
from tests.support.async_tests import async_test


def entry(title: str, text: str = "", kind: SearchKind = SearchKind.ASSIGNMENT) -> SearchEntry:
    return SearchEntry(kind, hash((title, text)) & 0xFFFF, 1, "Algorithms", title, text, False)


def titles(query: str, *entries: SearchEntry) -> list[str]:
    return [match.entry.title for match in find_matches(index_entries(entries), query)]


def test_case_accents_and_ligatures_make_no_difference() -> None:
    assert fold_text("ÜBUNG ﬁn Straße") == fold_text("ubung fin STRASSE")
    assert titles("ubung", entry("Große Übung")) == ["Große Übung"]
    assert titles("ΑΛΓ", entry("Αλγόριθμοι")) == ["Αλγόριθμοι"]
    assert titles("בדיקה", entry("בדיקה 1")) == ["בדיקה 1"]


def test_all_terms_must_match_and_titles_rank_first() -> None:
    first, second = entry("Sorting lists"), entry("Reading", "How sorting works")
    third = entry("Bubble sorting")
    assert titles("sorting", second, third, first) == ["Sorting lists", "Bubble sorting", "Reading"]
    assert titles("sorting works", second, third, first) == ["Reading"]
    assert titles("sorting nothing", second, third, first) == []
    assert titles("algorithms reading", second, third) == ["Reading"], "the course counts too"


def test_excerpt_surrounds_the_match() -> None:
    (match,) = find_matches(
        index_entries([entry("Reading", "a " * 100 + "the <b>needle</b>\nis here " + "b " * 100)]), "needle"
    )
    assert "the needle is here" in match.excerpt
    assert match.excerpt.startswith("… ")
    assert match.excerpt.endswith(" …")
    assert find_matches(index_entries([entry("Needle")]), "needle")[0].excerpt == ""


def test_results_and_query_length_are_limited() -> None:
    many = index_entries([entry(f"Work {number}") for number in range(3 * MAX_RESULTS)])
    assert len(find_matches(many, "work")) == MAX_RESULTS
    assert find_matches(many, "") == ()
    assert find_matches(many, "\x00\u202e ") == ()
    assert find_matches(many, "w " * 10_000) != ()


@async_test
async def test_instructor_finds_all_students_and_assistant_only_their_group() -> None:
    class_ = Classroom()
    world, course = class_.world, class_.course
    assistant = world.add_person("tom", Role.INSTRUCTOR, "Tom Assist")
    world.add_group(class_.instructor, course, [assistant], class_.ann)
    world.add_group(class_.instructor, course, [], class_.bo)

    async def people(person: int, role: Role = Role.INSTRUCTOR) -> list[tuple[str, bool]]:
        index = await build_index(cast(Any, FakeSession(world, person, role)))
        return [
            (item.entry.title, item.entry.is_staff) for item in index if item.entry.kind is SearchKind.STUDENT
        ]

    assert await people(class_.instructor) == [("Ann Lee", True), ("Bo Chan", True)]
    assert await people(assistant) == [("Ann Lee", True)]


def test_a_student_comes_before_her_messages() -> None:
    message = entry("Emil Berg: sorting", kind=SearchKind.QUESTION)
    assert titles("emil", message, entry("Emil Berg", kind=SearchKind.STUDENT))[0] == "Emil Berg"
