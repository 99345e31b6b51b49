"""Posting, editing, withdrawing and reading announcements."""

import pytest

from lms_desktop.school import limits
from lms_desktop.school.courses.announcements import (
    Announcement,
    AnnouncementEdit,
    AnnouncementPublish,
    AnnouncementRow,
    AnnouncementSeen,
    AnnouncementWithdraw,
    list_announcement_readers,
    list_announcements,
    list_announcements_for_person,
)
from lms_desktop.school.courses.courses import CourseArchive, CourseEnrol, CourseSetStaff, CourseUnenrol
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import PersonSetActive
from tests.school.world import ADMIN, Classroom, make_generation


def publish(classroom: Classroom, title: str = "No class", *, school_wide: bool = False) -> int:
    """Post to the course as its instructor, or to the school as the administrator."""
    command = AnnouncementPublish(
        None if school_wide else classroom.course, Announcement(title, "On Friday.")
    )
    return classroom.world.accept(ADMIN if school_wide else classroom.instructor, command)


def row_for(classroom: Classroom, number: int, person: int) -> AnnouncementRow:
    rows = list_announcements_for_person(classroom.world.db, person)
    (row,) = [row for row in rows if row.announcement == number]
    return row


def titles(classroom: Classroom, person: int) -> list[str]:
    """Return the titles of a person's announcements."""
    return [row.content.title for row in list_announcements_for_person(classroom.world.db, person)]


def test_course_announcement_reaches_only_course_members(classroom: Classroom) -> None:
    applied = classroom.world.apply(
        classroom.instructor, AnnouncementPublish(classroom.course, Announcement("No class", "On Friday."))
    )
    assert applied.result.changes == Changes.ANNOUNCEMENTS | Changes.AUDIT
    for person in (classroom.ann, classroom.bo, classroom.instructor):
        assert titles(classroom, person) == ["No class"]
    assert titles(classroom, classroom.outsider) == titles(classroom, classroom.other_instructor) == []
    row = row_for(classroom, applied.context.record_id, classroom.ann)
    assert (row.course_title, row.author_name, row.new, row.can_edit) == (
        "History",
        "Tess Teacher",
        True,
        False,
    )
    own = row_for(classroom, applied.context.record_id, classroom.instructor)
    assert (own.new, own.can_edit) == (False, True)
    assert classroom.world.audit(1)[0].message == (
        "Tess Teacher posted the announcement “No class” to the course “History”."
    )


def test_school_announcement_reaches_everyone(classroom: Classroom) -> None:
    number = publish(classroom, "Closed", school_wide=True)
    publish(classroom)
    assert titles(classroom, classroom.outsider) == ["Closed"]
    assert titles(classroom, classroom.ann) == ["No class", "Closed"]
    assert [row.content.title for row in list_announcements(classroom.world.db, classroom.ann, 0)] == [
        "Closed"
    ]
    assert [
        row.content.title for row in list_announcements(classroom.world.db, classroom.ann, classroom.course)
    ] == ["No class"]
    assert row_for(classroom, number, classroom.outsider).course_title == ""
    assert (
        classroom.world.audit(2)[1].message
        == "Ada Admin posted the announcement “Closed” to the whole school."
    )
    outcome = classroom.world.reject(
        classroom.instructor, AnnouncementPublish(None, Announcement("Mine", ""))
    )
    assert outcome is Outcome.NOT_ADMINISTRATOR
    outcome = classroom.world.reject(
        ADMIN, AnnouncementPublish(classroom.course, Announcement("Not mine", ""))
    )
    assert outcome is Outcome.NOT_STAFF


def test_each_reader_is_counted_once(classroom: Classroom) -> None:
    world = classroom.world
    number = publish(classroom)
    world.accept(classroom.ann, AnnouncementSeen(number))
    first = world.now
    world.accept(classroom.ann, AnnouncementSeen(number))
    row = row_for(classroom, number, classroom.ann)
    assert (row.seen, row.new, row.readers, row.audience) == (first, False, 1, 2)
    readers = list_announcement_readers(world.db, number)
    assert [(reader.name, reader.username, reader.read) for reader in readers] == [
        ("Ann Lee", "ann", first),
        ("Bo Chan", "bo", None),
    ]
    world.accept(classroom.instructor, AnnouncementSeen(number))
    assert row_for(classroom, number, classroom.instructor).readers == 1, "staff are not counted as readers"
    assert world.reject(classroom.outsider, AnnouncementSeen(number)) is Outcome.NOT_IN_COURSE
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.ann,)))
    row = row_for(classroom, number, classroom.instructor)
    assert (row.readers, row.audience) == (0, 1)


def test_school_audience_excludes_author_and_inactive_accounts(classroom: Classroom) -> None:
    world = classroom.world
    number = publish(classroom, school_wide=True)
    for reader in (classroom.outsider, classroom.bo, ADMIN):
        world.accept(reader, AnnouncementSeen(number))
    world.accept(ADMIN, PersonSetActive(classroom.bo, False))
    row = row_for(classroom, number, ADMIN)
    assert (row.readers, row.audience) == (1, 4)
    readers = list_announcement_readers(world.db, number)
    assert [reader.name for reader in readers] == ["Ann Lee", "Omar Other", "Tess Teacher", "Zoe Outside"]
    assert sum(reader.read is not None for reader in readers) == 1


def test_edit_keeps_the_author_and_stale_edit_conflicts(classroom: Classroom) -> None:
    world = classroom.world
    number = publish(classroom)
    world.accept(classroom.ann, AnnouncementSeen(number))
    world.accept(
        classroom.instructor,
        CourseSetStaff(
            classroom.course, make_generation(classroom.instructor, classroom.other_instructor, number=2)
        ),
    )
    world.accept(
        classroom.other_instructor, AnnouncementEdit(number, number, Announcement("No class today", "Ill."))
    )
    row = row_for(classroom, number, classroom.ann)
    assert (row.content.title, row.edited, row.author_name) == ("No class today", world.now, "Tess Teacher")
    assert (row.new, row.timestamp < world.now) == (True, True)
    world.accept(classroom.instructor, AnnouncementEdit(number, number, Announcement("Stale", "")))
    assert row_for(classroom, number, classroom.ann).content.title == "No class today"
    unknown = AnnouncementEdit(number, 12_345, Announcement("X", ""))
    assert world.reject(classroom.instructor, unknown) is Outcome.UNKNOWN_REVISION
    assert world.reject(ADMIN, AnnouncementEdit(number, number, Announcement("X", ""))) is Outcome.NOT_STAFF


def test_withdrawn_announcement_is_visible_only_to_editors(classroom: Classroom) -> None:
    world = classroom.world
    number = publish(classroom)
    world.accept(classroom.instructor, AnnouncementWithdraw(number, True))
    assert titles(classroom, classroom.ann) == []
    assert list_announcements(world.db, classroom.ann, classroom.course) == []
    (row,) = list_announcements(world.db, classroom.instructor, classroom.course)
    assert (row.withdrawn, row.new) == (True, False)
    world.accept(classroom.instructor, AnnouncementWithdraw(number, False))
    assert titles(classroom, classroom.ann) == ["No class"]
    assert [row.message for row in world.audit(2)] == [
        "Tess Teacher republished the announcement “No class” to the course “History”.",
        "Tess Teacher unpublished the announcement “No class” to the course “History”.",
    ]


def test_announcement_from_before_enrolment_is_not_new(classroom: Classroom) -> None:
    number = publish(classroom)
    classroom.world.accept(classroom.instructor, CourseEnrol(classroom.course, (classroom.outsider,)))
    assert titles(classroom, classroom.outsider) == ["No class"]
    assert not row_for(classroom, number, classroom.outsider).new
    later = publish(classroom, "Later")
    assert row_for(classroom, later, classroom.outsider).new


def test_archived_course_announcements_are_read_only_and_leave_inbox(classroom: Classroom) -> None:
    world = classroom.world
    number = publish(classroom)
    world.accept(ADMIN, CourseArchive(classroom.course, True))
    assert titles(classroom, classroom.ann) == []
    assert len(list_announcements(world.db, classroom.ann, classroom.course)) == 1
    edit = AnnouncementEdit(number, number, Announcement("X", ""))
    assert world.reject(classroom.instructor, edit) is Outcome.COURSE_ARCHIVED
    assert world.reject(classroom.instructor, AnnouncementSeen(12_345)) is Outcome.UNKNOWN_ANNOUNCEMENT


@pytest.mark.parametrize("for_person", [True, False])
def test_lists_are_limited_to_newest_announcements(classroom: Classroom, for_person: bool) -> None:
    for number in range(limits.MAX_ANNOUNCEMENTS_PER_QUERY + 3):
        publish(classroom, f"No. {number}")
    db = classroom.world.db
    rows = (
        list_announcements_for_person(db, classroom.ann)
        if for_person
        else list_announcements(db, classroom.ann, classroom.course)
    )
    assert len(rows) == limits.MAX_ANNOUNCEMENTS_PER_QUERY
    assert rows[0].content.title == f"No. {limits.MAX_ANNOUNCEMENTS_PER_QUERY + 2}"
