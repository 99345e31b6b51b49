"""Topics on real nodes while their class, settings and staff change at awkward moments."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.client.audit.erasure import erase, find_personal_content
from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.audience import assign_to
from lms_desktop.client.discussions import moderation
from lms_desktop.client.discussions.keys import TopicKeyring
from lms_desktop.client.discussions.topics import load_discussion, report_post
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.keys.encryption import encrypt_item
from lms_desktop.client.recovery import restorer
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import TopicMode
from lms_desktop.school.discussions.keys import list_course_topic_keys, list_topic_keys
from lms_desktop.school.discussions.listing import PostFilter, list_topics_to_share
from lms_desktop.school.discussions.posts import TopicPost, TopicPostContent
from lms_desktop.school.encrypted_items import ItemPlaintext, WrappedKey
from lms_desktop.trust.item_encryption import generate_item_key
from tests.e2e.lab import Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.courses.discussions import (
    add_topic,
    crack_posts,
    post,
    reset_passphrase,
    start_topic,
    texts,
    topic_content,
)
from tests.support.polling import eventually
from tests.support.recovery.orphans import abandoned_history, wait_for_lost_changes

DAMAGED = "This post is damaged and cannot be read."


class MalformedPost(ItemPlaintext):
    text: int


async def change_topic(staff: Session, topic: int, **fields: Any) -> None:
    row = await course.get_assignment(staff, topic)
    content = replace(row.content, **fields)
    await course.edit_assignment(staff, assignment=topic, replaces=row.revision, content=content)


async def assert_sharing_is_idle(*instructors: Session) -> None:
    applied = (await instructors[0].status()).applied
    for instructor in instructors:
        await Rewrapper(instructor).run()
    assert (await instructors[0].status()).applied == applied


@pytest.mark.parametrize("interrupted", [list_topics_to_share, list_course_topic_keys])
@async_test
async def test_a_student_who_leaves_while_keys_are_shared_reads_no_later_post(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch, interrupted: Callable[..., Any]
) -> None:
    staff = classroom.instructor
    stayer, leaver = classroom.students
    topic = await start_topic(classroom)
    other_computer = await sign_in(classroom.school, staff.person.username)
    query = Session.query

    async def query_after_changes(session: Session, function: Any, *arguments: Any, **options: Any) -> Any:
        if function is interrupted:
            monkeypatch.undo()
            await course.unenrol(classroom.admin, course=classroom.course, student=leaver.person.number)
            await post(stayer, topic, "After")
            if function is list_course_topic_keys:
                await Rewrapper(other_computer).run()
        return await query(session, function, *arguments, **options)

    monkeypatch.setattr(Session, "query", query_after_changes)
    await Rewrapper(staff).run()
    assert await texts(stayer, topic) == ["After"]
    assert await crack_posts(classroom, leaver) == set()


@async_test
async def test_two_computers_settle_after_a_student_leaves_and_returns(classroom: Classroom) -> None:
    computers = (classroom.instructor, await sign_in(classroom.school, classroom.instructor.person.username))
    stayer, mover = classroom.students
    topic = await start_topic(classroom)

    async def share_on_both() -> None:
        for _round in range(2):
            await asyncio.gather(*(Rewrapper(computer).run() for computer in computers))
        await assert_sharing_is_idle(*computers)

    await course.unenrol(classroom.admin, course=classroom.course, student=mover.person.number)
    await post(stayer, topic, "Meanwhile")
    await share_on_both()
    assert await crack_posts(classroom, mover) == set()
    await course.enrol(classroom.admin, course=classroom.course, students=(mover.person.number,))
    await share_on_both()
    await post(mover, topic, "Back")
    assert await texts(mover, topic) == await texts(stayer, topic) == ["Meanwhile", "Back"]


@async_test
async def test_a_student_who_is_deselected_from_a_locked_topic_reads_no_later_post(
    classroom: Classroom,
) -> None:
    staff = classroom.instructor
    selected, deselected = classroom.students
    topic = await start_topic(classroom)
    await moderation.set_locked(staff, assignment=topic, locked=True)
    await assign_to(staff, assignment=topic, students=[selected.person.number])
    await change_topic(staff, topic, selected_only=True)
    await Rewrapper(staff).run()
    await post(staff, topic, "Summary")
    assert await texts(selected, topic) == ["Summary"]
    assert await crack_posts(classroom, deselected) == set()
    await assert_sharing_is_idle(staff)


@async_test
async def test_a_reveal_does_not_share_the_post_of_a_student_who_is_not_selected(
    classroom: Classroom,
) -> None:
    staff = classroom.instructor
    selected, intruder = classroom.students
    topic = await add_topic(classroom, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED, selected_only=True)
    await assign_to(staff, assignment=topic, students=[selected.person.number])
    await post(intruder, topic, "Intruder")
    await moderation.reveal_posts(staff, assignment=topic)
    assert await crack_posts(classroom, selected) == set()


@async_test
async def test_a_topic_is_published_again_and_stays_readable_in_an_archived_course(
    classroom: Classroom,
) -> None:
    staff = classroom.instructor
    author, classmate = classroom.students
    content = topic_content(staff.zone)
    await drafts.unpublish(
        staff, course=classroom.course, item_id=await start_topic(classroom), content=content
    )
    (draft,) = await drafts.list_drafts(staff, course=classroom.course)
    topic = (await drafts.publish(staff, course=classroom.course, content=content, draft=draft)).record_id
    await post(author, topic, "First")
    await course.archive_course(staff, course=classroom.course)
    classmate = await reset_passphrase(classroom, classmate, classroom.admin)
    await Rewrapper(staff).run()
    assert await texts(classmate, topic) == ["First"]
    await assert_sharing_is_idle(staff)


@async_test
async def test_the_class_goes_on_while_its_only_teacher_waits_for_the_course_key(
    classroom: Classroom,
) -> None:
    author, classmate = classroom.students
    topic = await start_topic(classroom, TopicMode.HIDDEN_UNTIL_REVEALED)
    await post(author, topic, "Held")
    staff = await reset_passphrase(classroom, classroom.instructor, classroom.admin)
    with pytest.raises(CannotDecryptError):
        await moderation.reveal_posts(staff, assignment=topic)
    assert len(await staff.query(list_topic_keys, topic, staff.person.number)) == 1
    await assert_sharing_is_idle(staff)
    await post(author, topic, "Later")
    assert await texts(classmate, topic) == ["Later"]


@pytest.mark.slow
@async_test
async def test_a_post_that_was_hidden_offline_is_not_revealed(lab: Classroom) -> None:
    staff = lab.instructor
    (student,) = lab.students
    topic = await start_topic(lab, TopicMode.HIDDEN_UNTIL_REVEALED)
    rude = await post(student, topic, "Rude")
    await post(student, topic, "Kind")

    async def list_shared() -> list[bool]:
        posts = (await load_discussion(staff, assignment=topic)).posts
        hidden = (await load_discussion(staff, assignment=topic, only=PostFilter.HIDDEN)).posts
        return [each.row.topic_key is not None for each in (*hidden, *posts)]

    async def has_both() -> bool:
        return await list_shared() == [False, False]

    await eventually(has_both)
    for node in lab.school.nodes[1:]:
        node.stop()
    assert (await moderation.set_hidden(staff, assignment=topic, posts=[rude], hidden=True)).is_pending
    assert (await moderation.reveal_posts(staff, assignment=topic)).is_pending
    await lab.school.nodes[1].restart()

    async def has_synced() -> bool:
        return not await staff.uncommitted_ids()

    await eventually(has_synced)
    await Rewrapper(staff).run()
    assert await list_shared() == [False, True]


@async_test
async def test_lost_posts_are_restored_for_approval_after_their_topic_was_locked(
    classroom: Classroom,
) -> None:
    author, classmate = classroom.students
    topic = await start_topic(classroom)
    async with abandoned_history(classroom):
        await post(author, topic, "Homework")
        await moderation.set_locked(classroom.instructor, assignment=topic, locked=True)
    for person in (classroom.instructor, author):
        assert await restorer.restore_changes(person, await wait_for_lost_changes(person, 1)) == {}
    staff = await sign_in(classroom.school, classroom.instructor.person.username)
    await Rewrapper(staff).run()
    assert await crack_posts(classroom, classmate) == set()
    (late,) = (await load_discussion(staff, assignment=topic)).posts
    await moderation.approve_posts(staff, assignment=topic, rows=[late.row])
    assert await texts(classmate, topic) == ["Homework"]


@async_test
async def test_malformed_posts_affect_nobody_else(classroom: Classroom) -> None:
    staff = classroom.instructor
    author, classmate = classroom.students
    topic = await start_topic(classroom)
    key = await TopicKeyring(
        author, await author.query(list_topic_keys, topic, author.person.number)
    ).current()
    recipient = await author.decryptor.staff_recipient(classroom.course)
    junk = WrappedKey(1, b"junk")

    async def forge(plaintext: ItemPlaintext, *, class_secret: bytes = b"", **fields: Any) -> None:
        def build(command_id: CommandRef) -> TopicPost:
            assert key is not None
            context = command_id.context(TopicPostContent.TYPE, classroom.course, topic)
            secret = generate_item_key()
            own = author.decryptor.own_recipient()
            item = encrypt_item(plaintext, context, staff=recipient, student=own, item_key=secret)
            return TopicPost(topic, None, replace(item, **fields), key.wrap(class_secret or secret, context))

        await author.send(build, label="Post")

    await forge(MalformedPost(7))
    await forge(TopicPostContent("\n" * (limits.MAX_TOPIC_POST_LENGTH + 1)))
    await forge(TopicPostContent("Garbled"), ciphertext=b"junk")
    await forge(TopicPostContent("Not for staff"), staff=junk)
    await forge(TopicPostContent("Not for the class"), class_secret=generate_item_key())
    await forge(TopicPostContent("For nobody"), class_secret=b"short", staff=junk)
    assert await texts(classmate, topic) == [*[DAMAGED] * 3, "Not for staff", DAMAGED, DAMAGED]
    assert await texts(staff, topic) == [*[DAMAGED] * 3, "Not for staff", "Not for the class", DAMAGED]

    # Erasing the key makes the staff's apps share every post again.
    published = (await find_personal_content(classroom.admin, person=staff.person.number)).published
    await erase(classroom.admin, entries=published[-1:], reason="Left")
    await post(author, topic, "Honest")
    await Rewrapper(staff).run()
    assert (await texts(classmate, topic))[-1] == "Honest"
    await assert_sharing_is_idle(staff)


@async_test
async def test_an_erased_students_report_stays_open_and_the_class_goes_on(classroom: Classroom) -> None:
    staff = classroom.instructor
    erased, classmate = classroom.students
    topic = await start_topic(classroom)
    await post(erased, topic, "Private", await post(classmate, topic, "Rude"))
    await report_post(erased, (await load_discussion(erased, assignment=topic)).posts[0].row)
    content = await find_personal_content(classroom.admin, person=erased.person.number)
    await erase(classroom.admin, entries=content.own, reason="Asked", person=erased.person.number)
    await Rewrapper(staff).run()
    await assert_sharing_is_idle(staff)
    assert (await load_discussion(staff, assignment=topic)).posts[0].row.reporters
    await post(erased, topic, "Again")
    for reader in (staff, classmate):
        assert await crack_posts(classroom, reader) == {"Rude", "Again"}
