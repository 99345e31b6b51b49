"""Distributes topic keys and shares posts with the class. Instructors' apps do this in the background.

A topic, or a scheduled draft of one, gets a key for its audience and the course's groups. A student who joins
gets all its keys. When one leaves, or the key is outdated for another reason, it gets a new one. Posts that
were written without a current key are shared then.

Concurrent runs by several instructors are harmless: the newest key is used, and all of them are distributed.
"""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.courses.drafts import list_drafts
from lms_desktop.client.courses.key_rotation import is_key_safe
from lms_desktop.client.courses.overrides import Overrides, load_overrides
from lms_desktop.client.discussions.keys import TopicKey, TopicKeyring
from lms_desktop.client.errors import CannotDecryptError, CommandRejectedError
from lms_desktop.client.keys.encryption import Recipient, encrypt_item, encryption_context
from lms_desktop.client.records import group_recipients
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.i18n import _
from lms_desktop.school.courses import drafts as school_drafts
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.discussions.keys import (
    MAX_HOLDERS_PER_COMMAND,
    HolderKey,
    TopicKeyContent,
    TopicKeyCreate,
    TopicKeyRow,
    TopicKeyShare,
    list_course_topic_keys,
    list_eligible_students,
    list_topic_keys,
)
from lms_desktop.school.discussions.listing import TopicPostRow, list_topics_to_share, list_unshared_versions
from lms_desktop.school.discussions.posts import (
    MAX_POSTS_PER_COMMAND,
    TopicPostContent,
    TopicPostShare,
    VersionKey,
)
from lms_desktop.school.discussions.topics import TopicRow, list_topics
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.trust.item_encryption import EncryptionContext, generate_item_key, wrap_item_key
from lms_desktop.trust.topic_keys import sign_topic_key

_KINDS = (TopicKeyCreate.KIND, TopicKeyShare.KIND, TopicPostShare.KIND)
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class _TopicAudience:
    """Who should hold the keys of a topic or its draft.

    Attributes:
        recipients: The public keys to wrap topic keys for, by student or group ID.
        excluded: The enrolled students to whom it is not assigned.
    """

    course: int
    stable_id: int
    recipients: Mapping[int, Recipient]
    excluded: frozenset[int]


@dataclass(frozen=True, slots=True)
class _CourseReaders:
    """The students and groups of a course who can be given keys, by ID."""

    course: int
    students: Mapping[int, Recipient]
    groups: Mapping[int, Recipient]
    overrides: Overrides

    def audience(self, number: int, stable_id: int, content: Assignment) -> _TopicAudience:
        """Return the audience of the topic or draft with the current ID `number`."""
        excluded = frozenset(
            student
            for student in self.students
            if content.selected_only and not self._selects(number, student)
        )
        students = {student: key for student, key in self.students.items() if student not in excluded}
        return _TopicAudience(self.course, stable_id, {**students, **self.groups}, excluded)

    def _selects(self, number: int, student: int) -> bool:
        override = self.overrides.effective.get((number, student))
        return override is not None and not override.content.exempt


async def _load_readers(session: Session, course: int) -> _CourseReaders:
    rows = await session.query(list_eligible_students, course)
    students = {row.student: Recipient(row.key, row.encryption) for row in rows}
    return _CourseReaders(
        course, students, await group_recipients(session, course), await load_overrides(session)
    )


@reads_committed
async def share_course_topics(session: Session, course: int) -> None:
    """Bring the keys and shared posts of an active course's topics up to date, as one of its instructors.

    Nothing is sent while an earlier run's commands are in the outbox, or while the course's keys are exposed.

    Raises:
        CannotDecryptError: The user is waiting for the course key.
    """
    person = session.person.number
    drafts = await _list_scheduled_topics(session, course)
    if not (drafts or await session.query(list_topics, course, person)):
        return
    if any(item.kind in _KINDS and not item.state.is_settled for item in await session.outbox()):
        return
    # The ledger changes between queries. In this order, no post gets a key that was outdated before it was
    # written, and no key goes to someone who had left before it was created.
    unshared = {
        row.assignment: await session.query(list_unshared_versions, row.assignment, person)
        for row in await session.query(list_topics_to_share, course, person)
    }
    keys = await _load_keys_by_topic(session, course)
    topics = await session.query(list_topics, course, person)
    readers = await _load_readers(session, course)
    if not await is_key_safe(session, course):
        return
    for number, stable_id, content in drafts:
        with suppress(CommandRejectedError):  # It was deleted meanwhile.
            audience = readers.audience(number, stable_id, content)
            await _extend_keys(session, audience, keys[stable_id])
            await _current_or_new_key(session, audience, keys[stable_id])
    now = await session.now_ms()
    for topic in topics:
        with suppress(CommandRejectedError):
            audience = readers.audience(topic.assignment, topic.stable_id, topic.content)
            rows = unshared.get(topic.assignment, [])
            await _update_topic(session, topic, audience, keys[topic.stable_id], rows, now)


async def _load_keys_by_topic(session: Session, course: int) -> defaultdict[int, list[TopicKeyRow]]:
    """Return a course's topic keys by stable ID."""
    keys = defaultdict(list)
    for row in await session.query(list_course_topic_keys, course, session.person.number):
        keys[row.assignment].append(row)
    return keys


async def _list_scheduled_topics(session: Session, course: int) -> list[tuple[int, int, Assignment]]:
    """Return (ID, stable ID, content) of the drafts that will become topics without an instructor's app."""
    if not any(row.scheduled_at for row in await session.query(school_drafts.list_drafts, course)):
        return []
    return [
        (draft.number, draft.row.stable_id, draft.content)
        for draft in await list_drafts(session, course=course)
        if draft.row.scheduled_at and isinstance(draft.content, Assignment) and draft.content.kind.has_posts
    ]


async def _update_topic(
    session: Session,
    topic: TopicRow,
    audience: _TopicAudience,
    keys: Sequence[TopicKeyRow],
    unshared: Sequence[TopicPostRow],
    now: int,
) -> None:
    """Distribute a topic's keys to its audience, and share the `unshared` posts with the class.

    If the topic has ended, an outdated key is replaced only when there is a post to share.
    """
    await _extend_keys(session, audience, keys)
    unshared = [row for row in unshared if row.author not in audience.excluded]
    has_ended = topic.is_archived or topic.has_ended(now)
    is_key_in_use = bool(keys) and not keys[-1].is_outdated
    if unshared or is_key_in_use or not has_ended:
        key = await _current_or_new_key(session, audience, keys)
        await _send_shares(session, topic.assignment, await wrap_versions(session, unshared, key))


async def _extend_keys(session: Session, audience: _TopicAudience, keys: Sequence[TopicKeyRow]) -> None:
    keyring = TopicKeyring(session, keys)
    for row in keys:
        holders = set(row.holders) - set(row.doubtful_holders)
        missing = {holder: key for holder, key in audience.recipients.items() if holder not in holders}
        if missing and (key := await keyring.open(row.key)):
            await _add_holders(session, key, encryption_context(row, TopicKeyContent.TYPE), missing)


async def _current_or_new_key(
    session: Session, audience: _TopicAudience, keys: Sequence[TopicKeyRow]
) -> TopicKey:
    current = await TopicKeyring(session, keys).current()
    if current is not None and audience.excluded.isdisjoint(keys[-1].holders):
        return current
    staff = await session.decryptor.staff_recipient(audience.course)
    await session.decryptor.course_key(audience.course, staff.key)  # Without it, the audience is unknown.
    secret = generate_item_key()

    def context_of(command_id: CommandRef) -> EncryptionContext:
        return command_id.context(TopicKeyContent.TYPE, audience.course, audience.stable_id)

    def build(command_id: CommandRef) -> TopicKeyCreate:
        item = encrypt_item(
            TopicKeyContent(), context_of(command_id), staff=staff, student=None, item_key=secret
        )
        signature = sign_topic_key(session.keys.signing, session.cluster_id, item.commitment)
        return TopicKeyCreate(audience.course, audience.stable_id, item, signature)

    sent = await session.send(build, label=_("Give the class access to a discussion"))
    key = TopicKey(sent.record_id, secret)
    await _add_holders(session, key, context_of(CommandRef(*sent.item.key)), audience.recipients)
    return key


async def _add_holders(
    session: Session, key: TopicKey, context: EncryptionContext, recipients: Mapping[int, Recipient]
) -> None:
    def wrap_all() -> list[HolderKey]:
        return [
            HolderKey(holder, WrappedKey(recipient.key, wrap_item_key(key.secret, recipient.public, context)))
            for holder, recipient in recipients.items()
        ]

    holders = await asyncio.to_thread(wrap_all)
    for start in range(0, len(holders), MAX_HOLDERS_PER_COMMAND):
        command = TopicKeyShare(key.key, tuple(holders[start : start + MAX_HOLDERS_PER_COMMAND]))
        await session.send(command, label=_("Give the class access to a discussion"))


async def require_topic_key(session: Session, topic: TopicRow) -> TopicKey:
    """Return the key with which a staff member shares posts now. An instructor creates it if necessary.

    Raises:
        CannotDecryptError: The user is a teaching assistant, and there is no current key.
    """
    keys = await session.query(list_topic_keys, topic.assignment, session.person.number)
    if topic.is_instructor:
        readers = await _load_readers(session, topic.course)
        audience = readers.audience(topic.assignment, topic.stable_id, topic.content)
        return await _current_or_new_key(session, audience, keys)
    key = await TopicKeyring(session, keys).current()
    if key is None:
        raise CannotDecryptError(
            _("Posts cannot be approved until an instructor has signed in."),
            hint=_("Try again then."),
        )
    return key


async def wrap_versions(session: Session, rows: Sequence[TopicPostRow], key: TopicKey) -> list[VersionKey]:
    """Wrap the item key of each post version with a topic key, so that the class can read it.

    Versions that the staff key cannot decrypt are skipped.
    """
    wrapped = []
    for row in rows:
        try:
            item_key = await session.decryptor.item_key_as_staff(row, TopicPostContent.TYPE)
        except CannotDecryptError:
            log.info("skipped sharing a post that cannot be decrypted")
            continue
        context = encryption_context(row, TopicPostContent.TYPE)
        wrapped.append(VersionKey(row.version, key.wrap(item_key, context)))
        await asyncio.sleep(0)
    return wrapped


async def _send_shares(session: Session, assignment: int, keys: Sequence[VersionKey]) -> None:
    """Share versions that are not held, in as many commands as they need."""
    for start in range(0, len(keys), MAX_POSTS_PER_COMMAND):
        command = TopicPostShare(assignment, tuple(keys[start : start + MAX_POSTS_PER_COMMAND]))
        await session.send(command, label=_("Give the class access to a discussion"))
