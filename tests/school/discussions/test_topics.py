"""The rules and queries of class discussions."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge, list_erasable_entries
from lms_desktop.school.courses.assignments import AssignmentArchive, AssignmentClose, TopicMode
from lms_desktop.school.courses.courses import CourseEnrol, CourseSetStaff, CourseUnenrol
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.courses.overrides import ExtensionPermit
from lms_desktop.school.discussions.keys import list_topic_keys
from lms_desktop.school.discussions.listing import (
    POSTS_PER_PAGE,
    PostFilter,
    list_post_versions,
    list_posts_by_author,
    list_topic_reviews,
    list_unread_topic_replies,
    list_unshared_versions,
)
from lms_desktop.school.discussions.moderation import (
    TopicMute,
    TopicPostHide,
    TopicPostReport,
    TopicReportDismiss,
    TopicReveal,
)
from lms_desktop.school.discussions.posts import TopicPostApprove, TopicPostShare, TopicRepliesSeen
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetActive, Role
from tests.school.discussions.debate import Debate
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import (
    ADMIN,
    DAY,
    PERMIT_SECRET,
    START,
    Classroom,
    fake_encrypted_item,
    make_generation,
    make_override,
)


@pytest.fixture
def room() -> Classroom:
    return Classroom()


def test_replies_follow_their_post_and_have_no_replies_of_their_own(room: Classroom) -> None:
    debate = Debate(room)
    first = debate.post(room.ann)
    second = debate.post(room.bo)
    reply = debate.post(room.bo, first)
    assert debate.versions(room.ann) == [first, reply, second]
    assert room.world.reject(room.ann, debate.make_post(reply)) is Outcome.UNKNOWN_POST
    assert room.world.reject(room.ann, Debate(room).make_post(first)) is Outcome.UNKNOWN_POST
    assert (
        room.world.reject(room.ann, replace(debate.make_post(), assignment=room.assignment))
        is Outcome.NOT_A_TOPIC
    )


def test_an_edit_needs_its_own_approval(room: Classroom) -> None:
    debate = Debate(room, topic_mode=TopicMode.APPROVE_FIRST)
    world = room.world
    post = debate.post(room.ann)
    world.accept(room.instructor, TopicPostShare(debate.topic, debate.version_keys(post)))
    assert debate.versions(room.bo) == [], "neither the author's class key nor sharing replaces an approval"

    edit = world.accept(room.ann, debate.make_edit(post))
    world.accept(room.instructor, TopicPostApprove(debate.topic, debate.version_keys(post)))
    assert debate.versions(room.bo) == [post]
    assert debate.versions(room.instructor, PostFilter.TO_REVIEW) == [edit]
    assert [row.waiting for row in list_topic_reviews(world.db, room.instructor)] == [1]

    world.accept(room.instructor, TopicPostApprove(debate.topic, debate.version_keys(edit)))
    assert debate.versions(room.bo) == [edit]
    assert list_topic_reviews(world.db, room.instructor) == []
    for reader, history in ((room.ann, [post, edit]), (room.instructor, [post, edit]), (room.bo, [])):
        assert [row.version for row in list_post_versions(world.db, debate.topic, reader, post)] == history


def test_revealing_releases_all_but_hidden_posts_and_stops_holding(room: Classroom) -> None:
    debate = Debate(room, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    world = room.world
    prompt, kind, rude = (debate.post(author) for author in (room.instructor, room.ann, room.ann))
    world.accept(room.instructor, TopicPostHide(debate.topic, (rude,), True))
    assert debate.versions(room.bo) == [prompt]
    assert list_unshared_versions(world.db, debate.topic, room.instructor) == []
    world.accept(room.instructor, TopicReveal(debate.topic))
    assert [row.version for row in list_unshared_versions(world.db, debate.topic, room.instructor)] == [kind]
    later = debate.post(room.ann)
    assert later in debate.versions(room.bo)


def test_a_hidden_post_leaves_an_anonymous_placeholder_only_for_its_replies(room: Classroom) -> None:
    debate = Debate(room)
    post = debate.post(room.ann)
    alone = debate.post(room.ann)
    reply = debate.post(room.bo, post)
    room.world.accept(room.instructor, TopicPostHide(debate.topic, (post, alone), True))
    placeholder, answer = debate.rows(room.bo)
    assert placeholder.is_placeholder
    assert (placeholder.author, placeholder.name, placeholder.ciphertext, placeholder.class_key) == (
        0,
        "",
        b"",
        None,
    )
    assert (answer.post, answer.parent_name) == (reply, "")
    assert [row.is_hidden for row in debate.rows(room.ann)] == [True, False, True]
    assert room.world.reject(room.ann, debate.make_edit(post)) is Outcome.POST_HIDDEN
    room.world.accept(room.instructor, TopicPostHide(debate.topic, (alone,), False))
    assert alone in debate.versions(room.bo)


def test_only_moderators_see_reports_and_each_version_is_reported_once(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    post = debate.post(room.ann)

    def reporters(reader: int) -> tuple[str, ...]:
        return debate.rows(reader)[0].reporters

    world.accept(room.bo, TopicPostReport(debate.topic, post))
    assert [reporters(each) for each in (room.instructor, room.ann, room.bo)] == [("Bo Chan",), (), ()]
    assert [debate.rows(each)[0].is_reported for each in (room.ann, room.bo)] == [False, True]
    assert debate.versions(room.ann, PostFilter.TO_REVIEW) == []
    world.accept(room.instructor, TopicReportDismiss(debate.topic, post))
    world.accept(room.bo, TopicPostReport(debate.topic, post))
    assert list_topic_reviews(world.db, room.instructor) == []

    world.accept(room.bo, TopicPostReport(debate.topic, world.accept(room.ann, debate.make_edit(post))))
    assert [row.reported for row in list_topic_reviews(world.db, room.instructor)] == [1]
    world.accept(room.instructor, TopicPostHide(debate.topic, (post,), True))
    assert [row.reporters for row in debate.rows(room.instructor, PostFilter.HIDDEN)] == [()]
    assert debate.rows(room.instructor) == []


def test_a_flood_is_bounded_and_removed_in_one_step(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    long = replace(fake_encrypted_item(student=1), ciphertext=bytes(limits.MAX_TOPIC_POST_BYTES + 1))
    assert world.reject(room.ann, replace(debate.make_post(), content=long)) is Outcome.INVALID
    posts = [debate.post(room.ann) for _ in range(limits.MAX_STUDENT_TOPIC_VERSIONS)]
    for command in (debate.make_post(), debate.make_edit(posts[0])):
        assert world.reject(room.ann, command) is Outcome.TOO_MANY_TOPIC_POSTS
    own = debate.post(room.bo)
    assert len(debate.rows(room.bo)) == POSTS_PER_PAGE
    last = debate.rows(room.bo, containing=own)[-1]
    assert (last.post, last.page, last.pages) == (own, 2, 3)

    world.accept(room.instructor, TopicMute(debate.topic, room.ann, True, True))
    assert [row.post for row in debate.rows(room.bo, page=2)] == [own]


def test_a_page_that_starts_among_replies_repeats_their_post(room: Classroom) -> None:
    debate = Debate(room)
    prompt = debate.post(room.instructor)
    replies = [debate.post(room.ann, prompt) for _ in range(POSTS_PER_PAGE)]
    assert [row.post for row in debate.rows(room.bo, page=1)] == [prompt, replies[-1]]


def test_muting_locking_and_dates_stop_students_but_not_staff(room: Classroom) -> None:
    debate = Debate(room, opens=START + DAY // 2, closes=START + 2 * DAY)
    world = room.world
    post = debate.make_post()
    assert world.reject(room.ann, post) is Outcome.TOPIC_NOT_OPEN
    world.now = START + DAY
    edit = debate.make_edit(world.accept(room.ann, post))
    for stop, resume, outcome in (
        (TopicMute(debate.topic, room.ann, True), TopicMute(debate.topic, room.ann, False), Outcome.MUTED),
        (AssignmentClose(debate.topic, True), AssignmentClose(debate.topic, False), Outcome.TOPIC_LOCKED),
    ):
        world.accept(room.instructor, stop)
        assert {world.reject(room.ann, post), world.reject(room.ann, edit)} == {outcome}
        world.accept(room.instructor, post)
        world.accept(room.instructor, resume)
        world.accept(room.ann, edit)

    world.now = START + 3 * DAY
    until = START + 4 * DAY
    override = world.accept(room.instructor, make_override(debate.topic, room.ann, until))
    extended = replace(post, permit=ExtensionPermit(override, until, PERMIT_SECRET))
    assert world.reject(room.ann, post) is Outcome.TOPIC_LOCKED
    assert world.reject(room.bo, extended) is Outcome.INVALID_PERMIT
    world.accept(room.ann, extended)
    world.accept(room.instructor, AssignmentArchive(debate.topic, True))
    assert world.reject(room.instructor, post) is Outcome.ASSIGNMENT_ARCHIVED


def test_a_class_key_is_dropped_unless_its_author_holds_that_key_of_the_topic(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    world.accept(room.instructor, CourseEnrol(room.course, (room.outsider,)))
    foreign = WrappedKey(Debate(room).key, b"class")
    posts = [
        debate.post(room.outsider),
        world.accept(room.ann, replace(debate.make_post(), class_key=foreign)),
    ]
    assert debate.versions(room.bo) == []
    assert [row.post for row in list_unshared_versions(world.db, debate.topic, room.instructor)] == posts


@pytest.mark.parametrize("event", ["leaves", "deactivated", "staff change"])
def test_a_key_is_outdated_when_a_holder_should_lose_it(room: Classroom, event: str) -> None:
    debate = Debate(room)
    assert not list_topic_keys(room.world.db, debate.topic, room.ann)[0].is_outdated
    commands = {
        "leaves": CourseUnenrol(room.course, (room.bo,)),
        "deactivated": PersonSetActive(room.bo, False),
        "staff change": CourseSetStaff(room.course, make_generation(room.other_instructor, number=2)),
    }
    room.world.accept(ADMIN, commands[event])
    assert list_topic_keys(room.world.db, debate.topic, room.ann)[0].is_outdated


def test_someone_who_left_sees_only_their_own_posts(room: Classroom) -> None:
    debate = Debate(room)
    debate.post(room.ann)
    own = debate.post(room.bo)
    room.world.accept(room.instructor, CourseUnenrol(room.course, (room.bo,)))
    assert debate.versions(room.bo) == [own]


def test_an_assistant_moderates_only_their_group(room: Classroom) -> None:
    debate = Debate(room, topic_mode=TopicMode.APPROVE_FIRST)
    world = room.world
    assistant = world.add_person("tom", Role.INSTRUCTOR)
    world.add_group(room.instructor, room.course, [assistant], room.ann)
    own_group = debate.post(room.ann)
    debate.post(room.bo)
    assert debate.versions(assistant) == [own_group]
    assert [row.waiting for row in list_topic_reviews(world.db, assistant)] == [1]
    assert list_posts_by_author(world.db, debate.topic, assistant, room.bo) == []


def test_a_student_is_told_of_a_reply_once_they_may_read_it(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    post = debate.post(room.ann)
    debate.post(room.ann, post)
    debate.change(topic_mode=TopicMode.APPROVE_FIRST)
    reply = debate.post(room.bo, post)
    assert list_unread_topic_replies(world.db, room.ann) == []
    world.accept(room.instructor, TopicPostApprove(debate.topic, debate.version_keys(reply)))
    assert [(row.post, row.name) for row in list_unread_topic_replies(world.db, room.ann)] == [
        (reply, "Bo Chan")
    ]
    world.accept(room.ann, TopicRepliesSeen(debate.topic, (reply,)))
    assert list_unread_topic_replies(world.db, room.ann) == []


def test_a_topic_with_posts_cannot_be_unpublished(room: Classroom) -> None:
    debate = Debate(room)
    debate.post(room.ann)
    unpublish = DraftSave(room.course, debate.topic, fake_encrypted_item())
    assert room.world.reject(room.instructor, unpublish) is Outcome.HAS_STUDENT_ACTIVITY


def test_erased_posts_replay_from_their_tombstones_and_fence_off_waiting_ones(room: Classroom) -> None:
    debate = Debate(room)
    world = room.world
    post = debate.post(room.ann)
    edit = world.accept(room.ann, debate.make_edit(post))
    world.accept(room.instructor, TopicPostApprove(debate.topic, debate.version_keys(edit)))
    entries = tuple(row.position for row in list_erasable_entries(world.db, room.ann) if row.own)
    assert len(entries) == 2
    world.accept(ADMIN, Purge(entries, "Asked", room.ann))

    replica = replay_with_tombstones(world, entries)
    for table in ("school_items", "school_item_recipients", "school_topic_posts"):
        assert replica.tables()[table] == world.tables()[table]
    assert world.reject(room.ann, debate.make_post()) is Outcome.WRITTEN_BEFORE_ERASURE


def test_only_staff_reply_to_a_hidden_post(room: Classroom) -> None:
    debate = Debate(room)
    post = debate.post(room.ann)
    room.world.accept(room.instructor, TopicPostHide(debate.topic, (post,), True))
    for student in (room.ann, room.bo):
        assert room.world.reject(student, debate.make_post(post)) is Outcome.PARENT_HIDDEN
    debate.post(room.instructor, post)
    room.world.accept(room.instructor, TopicPostHide(debate.topic, (post,), False))
    debate.post(room.bo, post)


@pytest.mark.parametrize("mode", [TopicMode.APPROVE_FIRST, TopicMode.HIDDEN_UNTIL_REVEALED])
def test_students_reply_to_a_held_post_once_a_version_is_approved(room: Classroom, mode: TopicMode) -> None:
    debate = Debate(room, topic_mode=mode)
    post = debate.post(room.ann)
    assert room.world.reject(room.bo, debate.make_post(post)) is Outcome.PARENT_HELD
    room.world.accept(room.instructor, TopicPostApprove(debate.topic, debate.version_keys(post)))
    room.world.accept(room.ann, debate.make_edit(post))
    debate.post(room.bo, post)
