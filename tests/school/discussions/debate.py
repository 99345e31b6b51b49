"""A topic in a `Classroom`, with placeholder ciphertexts."""

from typing import Any

from msgspec.structs import replace

from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentEdit,
    AssignmentPublish,
    SubmissionType,
    get_assignment,
)
from lms_desktop.school.discussions.keys import HolderKey, TopicKeyCreate, TopicKeyShare
from lms_desktop.school.discussions.listing import PostFilter, TopicPostRow, list_topic_posts
from lms_desktop.school.discussions.posts import TopicPost, TopicPostEdit, VersionKey
from lms_desktop.school.encrypted_items import WrappedKey
from tests.school.world import DAY, START, ZONE, Classroom, fake_encrypted_item


class Debate:
    """A published topic with these `fields` of `Assignment`, and a key that Ann and Bo hold."""

    def __init__(self, classroom: Classroom, **fields: Any) -> None:
        self.classroom = classroom
        self.world = classroom.world
        content = Assignment(
            "Debate", "", None, START + DAY, ZONE, 1_000, submission_type=SubmissionType.DISCUSSION, **fields
        )
        self.topic = self.world.accept(classroom.instructor, AssignmentPublish(classroom.course, content))
        self.key = self.world.accept(classroom.instructor, self.make_key())
        self.share_key(classroom.ann, classroom.bo)

    def make_key(self) -> TopicKeyCreate:
        return TopicKeyCreate(self.classroom.course, self.topic, fake_encrypted_item(), bytes(64))

    def share_key(self, *holders: int) -> None:
        keys = tuple(HolderKey(holder, WrappedKey(1, b"holder")) for holder in holders)
        self.world.accept(self.classroom.instructor, TopicKeyShare(self.key, keys))

    def change(self, **fields: Any) -> None:
        """Edit the topic."""
        (row,) = get_assignment(self.world.db, self.topic)
        edit = AssignmentEdit(self.topic, row.revision, replace(row.content, **fields))
        self.world.accept(self.classroom.instructor, edit)

    def make_post(self, parent: int | None = None) -> TopicPost:
        return TopicPost(self.topic, parent, fake_encrypted_item(student=1), WrappedKey(self.key, b"class"))

    def make_edit(self, post: int) -> TopicPostEdit:
        return TopicPostEdit(self.topic, post, fake_encrypted_item(student=1), WrappedKey(self.key, b"class"))

    def post(self, author: int, parent: int | None = None) -> int:
        return self.world.accept(author, self.make_post(parent))

    def version_keys(self, *versions: int) -> tuple[VersionKey, ...]:
        return tuple(VersionKey(version, WrappedKey(self.key, b"class")) for version in versions)

    def rows(self, reader: int, only: PostFilter = PostFilter.ALL, **arguments: int) -> list[TopicPostRow]:
        return list_topic_posts(self.world.db, self.topic, reader, only, **arguments)

    def versions(self, reader: int, only: PostFilter = PostFilter.ALL) -> list[int]:
        """Return the IDs of the versions on the reader's first page."""
        return [row.version for row in self.rows(reader, only)]
