"""Topics on real nodes."""

from contextlib import suppress
from itertools import product
from typing import Any

from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.discussions.topics import load_discussion, write_post
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.recovery.lost_changes import walk_values
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.protocol.local import GetCommand
from lms_desktop.school.courses.assignments import Assignment, SubmissionType, TopicMode
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.discussions.posts import TopicPost, TopicPostContent, TopicPostEdit
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.rules import COMMAND_SPECS
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.item_encryption import decrypt_item
from lms_desktop.trust.primitives import KEY_BYTES, EncryptionKey
from lms_desktop.trust.topic_keys import unwrap_for_class
from lms_desktop.wire import InvalidDataError, decode
from tests.e2e.lab import Classroom


def topic_content(zone: str, **fields: Any) -> Assignment:
    """Return a topic without a due date. `fields` are further ones of `Assignment`."""
    text = "Should school start later in the morning? Give one reason, then answer a classmate."
    return Assignment(
        "Later school days",
        text,
        None,
        NO_DUE_DATE,
        zone,
        1_000,
        submission_type=SubmissionType.DISCUSSION,
        **fields,
    )


async def add_topic(room: Classroom, **fields: Any) -> int:
    """Publish a topic and return its ID. It has no key until an instructor's `Rewrapper` has run."""
    content = topic_content(room.instructor.zone, **fields)
    return (await add_assignment(room.instructor, course=room.course, content=content)).record_id


async def texts(session: Session, topic: int) -> list[str]:
    """Return the text of each post on the user's first page, or why there is none."""
    return [post.text or post.problem for post in (await load_discussion(session, assignment=topic)).posts]


async def crack_posts(room: Classroom, attacker: Session) -> set[str]:
    """Return every post that a modified app could decrypt with a person's private key and the whole log.

    It tries each key that it has on each wrapped key of every command, whatever the rules did with it.
    """
    commands = await _read_log(room)
    wrapped = [
        value.ciphertext
        for _id, command in commands
        for value in walk_values(command)
        if isinstance(value, WrappedKey)
    ]
    secrets = _open_boxes(attacker.keys.encryption, wrapped)
    posts = set()
    for command_id, command in commands:
        if isinstance(command, TopicPost | TopicPostEdit):
            context = command_id.context(TopicPostContent.TYPE, room.course, command.assignment)
            keys = set(secrets)
            for secret, class_key in product(secrets, wrapped):
                with suppress(InvalidDataError):
                    keys.add(unwrap_for_class(class_key, secret, command.content.commitment, context))
            for key in keys:
                with suppress(InvalidDataError):
                    posts.add(
                        decode(TopicPostContent, decrypt_item(key, command.content.ciphertext, context)).text
                    )
    return posts


async def _read_log(room: Classroom) -> list[tuple[CommandRef, Command]]:
    commands = []
    for index in range(2, (await room.admin.status()).applied + 1):
        if raw := await room.admin.link.call(GetCommand(index)):
            envelope = Envelope.parse(raw)
            command = decode(COMMAND_SPECS[envelope.kind].command, envelope.body)
            commands.append((CommandRef(envelope.author, envelope.client_session, envelope.seq), command))
    return commands


def _open_boxes(key: EncryptionKey, boxes: list[bytes]) -> set[bytes]:
    """Return the secrets that a key opens, directly or through the key pairs that they are the seeds of."""
    secrets = set()
    for box in boxes:
        with suppress(InvalidDataError):
            secrets.add(key.decrypt_box(box)[:KEY_BYTES])
    return secrets.union(*(_open_boxes(EncryptionKey(secret), boxes) for secret in secrets))


async def start_topic(room: Classroom, mode: TopicMode = TopicMode.OPEN) -> int:
    """Add a topic, give the students its keys, and return its ID."""
    topic = await add_topic(room, topic_mode=mode)
    await Rewrapper(room.instructor).run()
    return topic


async def post(author: Session, topic: int, text: str, parent: int | None = None) -> int:
    return (await write_post(author, assignment=topic, text=text, parent=parent)).record_id


async def reset_passphrase(room: Classroom, person: Session, inviter: Session) -> Session:
    """Reinvite a person, and return their session with the new passphrase."""
    account = next(row for row in await people.list_accounts(inviter) if row.person == person.person.number)
    return await room.school.first_sign_in(
        room.school.nodes[0], await people.reinvite(inviter, person=account)
    )
