"""What happens to posts and reports when a topic changes after they were written."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import AssignmentClose, TopicMode
from lms_desktop.school.courses.overrides import ExtensionPermit
from lms_desktop.school.discussions.listing import PostFilter, list_topic_reviews, list_unshared_versions
from lms_desktop.school.discussions.moderation import (
    TopicMute,
    TopicPostHide,
    TopicPostReport,
    TopicReportDismiss,
    TopicReveal,
)
from lms_desktop.school.discussions.posts import TopicPostApprove, TopicPostShare
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions.submission_status import get_current_records
from tests.school.discussions.debate import Debate
from tests.school.world import DAY, PERMIT_SECRET, START, Classroom, make_override


@pytest.fixture
def room() -> Classroom:
    return Classroom()


def assert_needs_approval(debate: Debate, version: int) -> None:
    """Check that only an approval shows a version to Bo, and give it."""
    room = debate.classroom
    world = debate.world
    assert list_unshared_versions(world.db, debate.topic, room.instructor) == []
    world.accept(room.instructor, TopicPostShare(debate.topic, debate.version_keys(version)))
    assert version not in debate.versions(room.bo)
    assert debate.versions(room.instructor, PostFilter.TO_REVIEW) == [version]
    assert [row.waiting for row in list_topic_reviews(world.db, room.instructor)] == [1]
    world.accept(room.instructor, TopicPostApprove(debate.topic, debate.version_keys(version)))
    assert version in debate.versions(room.bo)


@pytest.mark.parametrize("mode", [TopicMode.APPROVE_FIRST, TopicMode.HIDDEN_UNTIL_REVEALED])
def test_opening_a_topic_shows_only_later_posts(room: Classroom, mode: TopicMode) -> None:
    debate = Debate(room, topic_mode=mode)
    held = debate.post(room.ann)
    debate.change(topic_mode=TopicMode.OPEN)
    later = debate.post(room.ann)
    assert debate.versions(room.bo) == [later]
    assert_needs_approval(debate, held)


def test_a_reveal_lasts_until_the_mode_changes(room: Classroom) -> None:
    debate = Debate(room, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    room.world.accept(room.instructor, TopicReveal(debate.topic))
    debate.change(title="Debate 1")
    revealed = debate.post(room.ann)
    debate.change(topic_mode=TopicMode.APPROVE_FIRST)
    unapproved = debate.post(room.ann)
    debate.change(topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    second_round = debate.post(room.ann)
    assert debate.versions(room.bo) == [revealed]

    room.world.accept(room.instructor, TopicReveal(debate.topic))
    unshared = list_unshared_versions(room.world.db, debate.topic, room.instructor)
    assert [row.version for row in unshared] == [unapproved, second_round]


def test_a_reveal_that_arrives_after_a_change_of_mode_is_rejected(room: Classroom) -> None:
    debate = Debate(room, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    debate.change(topic_mode=TopicMode.APPROVE_FIRST)
    assert room.world.reject(room.instructor, TopicReveal(debate.topic)) is Outcome.NOTHING_TO_REVEAL


def test_a_lock_stops_a_student_with_an_extension(room: Classroom) -> None:
    debate = Debate(room)
    until = START + 4 * DAY
    override = room.world.accept(room.instructor, make_override(debate.topic, room.ann, until))
    room.world.accept(room.instructor, AssignmentClose(debate.topic, True))
    post = replace(debate.make_post(), permit=ExtensionPermit(override, until, PERMIT_SECRET))
    assert room.world.reject(room.ann, post) is Outcome.TOPIC_LOCKED


@pytest.mark.parametrize("ending", ["lock", "closing date"])
def test_what_was_written_before_the_end_is_kept_for_approval(room: Classroom, ending: str) -> None:
    debate = Debate(room, closes=START + DAY, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    world = room.world
    world.accept(room.instructor, TopicReveal(debate.topic))
    if ending == "lock":
        world.accept(room.instructor, AssignmentClose(debate.topic, True))
    else:
        world.now = START + 2 * DAY
    waiting = replace(debate.make_post(), was_open=True)
    post = world.accept(room.ann, waiting)
    assert get_current_records(world.db, debate.topic, room.ann).submission == post
    assert debate.rows(room.instructor)[0].is_late
    world.accept(room.instructor, TopicReveal(debate.topic))  # by a colleague who was offline
    assert_needs_approval(debate, post)
    assert_needs_approval(debate, world.accept(room.ann, replace(debate.make_edit(post), was_open=True)))

    world.accept(room.instructor, TopicMute(debate.topic, room.ann, True))
    assert world.reject(room.ann, waiting) is Outcome.MUTED


def test_editing_a_post_does_not_escape_its_reports(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    post = debate.post(room.ann)
    dismissal = TopicReportDismiss(debate.topic, post)  # It waits on a computer that is offline.
    rude = world.accept(room.ann, debate.make_edit(post))
    world.accept(room.bo, TopicPostReport(debate.topic, rude))
    world.accept(room.instructor, dismissal)
    assert debate.versions(room.instructor, PostFilter.TO_REVIEW) == [rude]
    assert not debate.rows(room.instructor)[0].is_edited_since_report

    polite = world.accept(room.ann, debate.make_edit(post))
    flags = [debate.rows(reader)[0].is_edited_since_report for reader in (room.instructor, room.ann)]
    assert flags == [True, False]
    world.accept(room.instructor, TopicReportDismiss(debate.topic, polite))
    assert debate.versions(room.instructor, PostFilter.TO_REVIEW) == []


def test_a_student_cannot_flood_the_staff_with_reports(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    first, *others, last = (
        TopicPostReport(debate.topic, debate.post(room.ann)) for _ in range(limits.MAX_TOPIC_REPORTS + 1)
    )
    for report in (first, *others):
        world.accept(room.bo, report)
    audit = world.tables()["school_audit"]
    world.accept(room.bo, first)
    assert world.tables()["school_audit"] == audit

    world.accept(room.instructor, TopicReportDismiss(debate.topic, first.version))
    assert world.reject(room.bo, last) is Outcome.TOO_MANY_REPORTS
    world.accept(room.instructor, TopicPostHide(debate.topic, (first.version,), True))
    world.accept(room.bo, last)
