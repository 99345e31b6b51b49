"""Opens topic keys, and encrypts and decrypts posts with them.

A topic is a class discussion, and a topic key is a symmetric key that its class shares. Each version of a
post is encrypted with its own item key. The post's class key is that item key, wrapped with a topic key.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from lms_desktop.client.errors import CannotDecryptError, ContentErasedError
from lms_desktop.client.keys.encryption import encrypt_item, encryption_context
from lms_desktop.client.session import CommandRef, Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.discussions.keys import TopicKeyContent, TopicKeyRow
from lms_desktop.school.discussions.listing import TopicPostRow
from lms_desktop.school.discussions.posts import TopicPostContent
from lms_desktop.school.discussions.topics import TopicRow
from lms_desktop.school.encrypted_items import EncryptedItem, WrappedKey, key_candidates
from lms_desktop.trust.item_encryption import EncryptionContext, generate_item_key
from lms_desktop.trust.topic_keys import is_topic_key_signed_by, unwrap_for_class, wrap_for_class
from lms_desktop.wire import InvalidDataError


class MissingTopicKeyError(CannotDecryptError):
    """No instructor's app has given the user the key with which a post was shared."""

    def __init__(self) -> None:
        super().__init__(_("You can read this post once an instructor has signed in."))


class DamagedPostError(CannotDecryptError):
    """A post cannot be decrypted or decoded, because it is corrupt or was written by a modified app."""

    def __init__(self) -> None:
        super().__init__(_("This post is damaged and cannot be read."))


@dataclass(frozen=True, slots=True)
class TopicKey:
    """A decrypted topic key and its ID."""

    key: int
    secret: bytes = field(repr=False)

    def wrap(self, item_key: bytes, context: EncryptionContext) -> WrappedKey:
        """Wrap a post's item key with this topic key, so that the class can read the post."""
        return WrappedKey(self.key, wrap_for_class(item_key, self.secret, context))


class TopicKeyring:
    """The keys of one topic that the user has. Each is decrypted on first use.

    Args:
        rows: All of the topic's keys, oldest first.
    """

    def __init__(self, session: Session, rows: Sequence[TopicKeyRow]) -> None:
        self._session = session
        self._rows = {row.key: row for row in rows}
        self._newest = rows[-1] if rows else None
        self._opened: dict[int, TopicKey | None] = {}

    async def open(self, key: int) -> TopicKey | None:
        """Return the key with this ID, or None if the user does not have it."""
        if key in self._rows and key not in self._opened:
            self._opened[key] = await self._decrypt(self._rows[key])
        return self._opened.get(key)

    async def _decrypt(self, row: TopicKeyRow) -> TopicKey | None:
        decryptor = self._session.decryptor
        with suppress(CannotDecryptError):
            if row.student_wrapped_key is not None:
                return TopicKey(row.key, decryptor.item_key_as_student(row, TopicKeyContent.TYPE))
            if self._session.person.role is not Role.STUDENT:
                return TopicKey(row.key, await decryptor.item_key_as_staff(row, TopicKeyContent.TYPE))
        return None

    async def current(self) -> TopicKey | None:
        """Return the key for new posts, or None if it is outdated or the user does not have it."""
        if self._newest is None or self._newest.is_outdated:
            return None
        return await self.open(self._newest.key)

    async def current_if_authentic(self) -> TopicKey | None:
        """Return the key for new posts like `current`, but on a paired device only if staff signed it.

        The device gets keys from the gateway, which could otherwise substitute a key that it knows.
        """
        signers = await self._session.decryptor.pinned_signers()
        row = self._newest
        if row is None or signers is None:
            return await self.current()
        signed = self._session.cluster_id, row.commitment, row.signature
        is_authentic = any(is_topic_key_signed_by(signer, *signed) for signer in signers)
        return await self.current() if is_authentic else None

    async def decrypt_post(self, row: TopicPostRow) -> str:
        """Return the text of a version, as its author, as a moderator or with a topic key.

        Raises:
            CannotDecryptError: It is erased or damaged, or the user has none of these keys.
        """
        if row.is_erased:
            raise ContentErasedError
        decryptor = self._session.decryptor
        item_key = await self._item_key(row)
        try:
            return decryptor.decrypt_content(item_key, row, TopicPostContent).text
        except CannotDecryptError as error:
            await decryptor.require_current_app()
            raise DamagedPostError from error

    async def _item_key(self, row: TopicPostRow) -> bytes:
        decryptor = self._session.decryptor
        failure: CannotDecryptError = MissingTopicKeyError()
        try:
            if row.can_moderate:
                return await decryptor.item_key_as_staff(row, TopicPostContent.TYPE)
            if row.student_wrapped_key is not None:
                return decryptor.item_key_as_student(row, TopicPostContent.TYPE)
        except CannotDecryptError as error:  # It has yet to be rewrapped after a reset or a change of group.
            failure = error
        context = encryption_context(row, TopicPostContent.TYPE)
        for wrapped in key_candidates(row.topic_key, row.class_key, row.earlier_class_keys):
            if key := await self.open(wrapped.key):
                with suppress(InvalidDataError):
                    return unwrap_for_class(wrapped.ciphertext, key.secret, row.commitment, context)
                failure = DamagedPostError()
        raise failure


async def prepare_version(
    session: Session, topic: TopicRow, keys: Sequence[TopicKeyRow], text: str
) -> Callable[[CommandRef], tuple[EncryptedItem, WrappedKey | None]]:
    """Return a function that encrypts the text of a post, given the ID of the command that will carry it.

    The function returns the encrypted text, and its key wrapped for the class. The wrapped key is None if the
    post must wait for staff to approve or reveal it, or if the user has no current topic key.
    """
    is_held = topic.holds_posts and not topic.is_staff
    staff, topic_key = await asyncio.gather(
        session.decryptor.staff_recipient(topic.course, session.person.number),
        TopicKeyring(session, () if is_held else keys).current_if_authentic(),
    )
    own = session.decryptor.own_recipient()

    def encrypt(command_id: CommandRef) -> tuple[EncryptedItem, WrappedKey | None]:
        context = command_id.context(TopicPostContent.TYPE, topic.course, topic.assignment)
        item_key = generate_item_key()
        content = encrypt_item(TopicPostContent(text), context, staff=staff, student=own, item_key=item_key)
        return content, None if topic_key is None else topic_key.wrap(item_key, context)

    return encrypt
