"""Text fields accept any script and reject control and bidirectional override characters."""

from collections.abc import Callable

import pytest

from lms_desktop.school.courses.announcements import (
    Announcement,
    AnnouncementEdit,
    AnnouncementPublish,
    list_announcements_for_person,
)
from lms_desktop.school.machines import machines
from lms_desktop.school.machines.lifecycle import SchoolEdit, get_school
from lms_desktop.school.machines.machines import GuestTokenAdd
from lms_desktop.school.people.people import PersonRename
from lms_desktop.school.schema import Command, CommandError
from lms_desktop.wire import decode
from tests.school.first_week import FirstWeek
from tests.school.world import ADMIN, Classroom, World, seed

LINES: dict[str, Callable[[str], Command]] = {
    "a person's name": lambda text: PersonRename(1, text, "ada"),
    "the school's name": lambda text: SchoolEdit(text, "Europe/Oslo"),
    "a room's name": lambda text: GuestTokenAdd(text, bytes(32), bytes(32), 1),
    "an announcement's title": lambda text: AnnouncementPublish(None, Announcement(text, "")),
    "an edited title": lambda text: AnnouncementEdit(1, 1, Announcement(text, "")),
}
TEXTS: dict[str, Callable[[str], Command]] = {
    "an announcement": lambda text: AnnouncementPublish(None, Announcement("Title", text)),
    "an edited announcement": lambda text: AnnouncementEdit(1, 1, Announcement("Title", text)),
}
SCRIPTS = (
    "Łukasz Żółć",
    "Ngũgĩ wa Thiong’o",
    "王小明",
    "محمد بن سلمان",
    "שרה כהן",
    "अनीता शर्मा",
    "สมชาย ใจดี",
    "Αθηνά Παπαδοπούλου",
    "Nguyễn Thị Minh Khai",
    "𐎀𐎁𐎂",
    "کتاب\u200cخانه",
    "👩\u200d🏫 Room",
)
MARKUP = "<b>Bold</b><img src='http://x'> {subject} %s &amp; =1+1"
FORBIDDEN = ("\0", "\n", "\x1b[31m", "\u202e", "\u2066", "\u2028", "\ufeff", "\ud800", "\x85")


@pytest.mark.parametrize("field", LINES)
@pytest.mark.parametrize("text", [*SCRIPTS, MARKUP], ids=range(len(SCRIPTS) + 1))
def test_names_in_any_script_are_preserved(field: str, text: str) -> None:
    command = LINES[field](text)
    assert decode(type(command), command.body()) == command
    assert text.encode() in command.body()


@pytest.mark.parametrize("field", LINES)
def test_overlong_name_is_rejected(field: str) -> None:
    LINES[field]("x" * 200).body()
    with pytest.raises(CommandError, match="longer than 200 characters"):
        LINES[field]("王" * 300).body()


@pytest.mark.parametrize("field", LINES)
@pytest.mark.parametrize("character", FORBIDDEN, ids=ascii)
def test_name_with_control_character_is_rejected(field: str, character: str) -> None:
    with pytest.raises(CommandError, match="invalid character"):
        LINES[field](f"An{character}n").body()


@pytest.mark.parametrize("field", LINES)
@pytest.mark.parametrize("blank", ["", " ", " Ann", "Ann "])
def test_blank_or_padded_name_is_rejected(field: str, blank: str) -> None:
    with pytest.raises(CommandError, match=r"required|space"):
        LINES[field](blank).body()


@pytest.mark.parametrize("field", TEXTS)
def test_multiline_text_allows_only_newline_and_tab_controls(field: str) -> None:
    text = "First.\n\tSecond: " + " ".join(SCRIPTS) + MARKUP
    assert text.encode() in TEXTS[field](text).body()
    for character in set(FORBIDDEN) - {"\n"}:
        with pytest.raises(CommandError, match="invalid character"):
            TEXTS[field](f"a{character}b").body()
    TEXTS[field]("x" * 8_000).body()
    for long in ("x" * 8_001, "王" * 8_000 + "𐎀" * 2_000):
        with pytest.raises(CommandError, match="longer than 8000 characters"):
            TEXTS[field](long).body()


@pytest.mark.parametrize("zone", ["", "Europe/Os lo", "../../etc/passwd", "Europe/Oslo\n", "E" * 300, "Ø/Ø"])
def test_zone_must_be_a_name_not_a_path(zone: str) -> None:
    with pytest.raises(CommandError, match="must be a time zone"):
        SchoolEdit("School", zone).body()


def test_markup_is_returned_verbatim(classroom: Classroom) -> None:
    world: World = classroom.world
    world.accept(ADMIN, PersonRename(classroom.instructor, MARKUP, "tess"))
    world.accept(ADMIN, SchoolEdit(MARKUP, "Europe/Oslo"))
    world.accept(ADMIN, GuestTokenAdd(MARKUP, seed("r"), seed("c"), world.now + 10**9))
    world.accept(classroom.instructor, AnnouncementPublish(classroom.course, Announcement(MARKUP, MARKUP)))
    assert get_school(world.db)[0].name == machines.list_tokens(world.db)[0].label == MARKUP
    (row,) = list_announcements_for_person(world.db, classroom.ann)
    assert row.content.title == row.content.text == row.author_name == MARKUP
    announced, opened, edited, renamed = (entry.message for entry in world.audit(4))
    assert announced == f"{MARKUP} posted the announcement “{MARKUP}” to the course “History”."
    assert opened == f"Ada Admin allowed guest computers in the room “{MARKUP}”."
    assert edited == f"Ada Admin set the school's name and time zone to “{MARKUP}” (Europe/Oslo)."
    assert renamed == f"Ada Admin changed the name or username of “Tess Teacher” (now “{MARKUP}”)."


def test_accepted_and_rejected_commands_have_audit_messages() -> None:
    """Repeat each command from an unknown author to get its rejection message."""
    school = FirstWeek()
    for applied in list(school.world.log):
        school.world.apply(999, applied.command)
    rows = school.world.audit(1_000)
    assert len({row.kind for row in rows}) > 25
    for row in rows:
        assert row.message.endswith(".")
        assert "{" not in row.message
        assert ("Rejected:" in row.message) == (row.code != 0)
