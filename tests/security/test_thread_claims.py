"""Tests of the threat model's claims about messages and tutor conversations.

Each scenario also runs with its defence disabled, where it must fail.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop import wire
from lms_desktop.client.keys.encryption import EXCHANGE, POST, QUESTION, encryption_context
from lms_desktop.school.courses.courses import CourseSetStaff, KeyGeneration, StaffWrappedKey
from lms_desktop.school.encrypted_items import EncryptedRow, WrappedKey
from lms_desktop.school.messages import threads
from lms_desktop.school.messages.threads import (
    ClassAnswer,
    ThreadCreate,
    ThreadPost,
    get_thread,
    list_class_answers,
    list_posts,
)
from lms_desktop.school.people.people import Role
from lms_desktop.school.tutor import tutor
from lms_desktop.school.tutor.tutor import TutorExchange
from lms_desktop.trust import item_encryption, tutor_messages
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.item_encryption import CourseKey, decrypt_item, unwrap_item_key
from lms_desktop.trust.primitives import EncryptionKey
from tests.node.log_builder import Author, EncryptedFixture, LedgerReplica
from tests.security.helpers import CourseFixture, assert_scenario_fails, secrets_on_disk

TO_TUTOR = "Why is a square also a rectangle? I am too ashamed to ask aloud."
FROM_TUTOR = "A rectangle has four right angles, and so has a square."
TO_INSTRUCTOR = "I do not understand any of this since my father left us."
FROM_INSTRUCTOR = "Come and see me at noon; we shall find a way together."


@pytest.fixture(autouse=True)
def _close_replicas() -> Iterator[None]:
    yield
    LedgerReplica.close_all()


class ThreadFixture(CourseFixture):
    """Adds builders for message and tutor commands. Each returns the command and its encrypted item."""

    def exchange(self, student: Author, fields: bytes) -> tuple[TutorExchange, EncryptedFixture]:
        item = self.encrypt(student, EXCHANGE, self.course, 0, fields, self.course_key, student.number)
        return TutorExchange(self.course, None, bytes(16), self.timestamp, 2, 1, item.encrypted), item

    def ask(self, student: Author, fields: bytes) -> tuple[ThreadCreate, EncryptedFixture]:
        item = self.encrypt(student, QUESTION, self.course, 0, fields, self.course_key, student.number)
        return ThreadCreate(self.course, None, None, item.encrypted), item

    def post(self, author: Author, number: int, fields: bytes) -> tuple[ThreadPost, EncryptedFixture]:
        """Build a reply in one of Alice's threads."""
        item = self.encrypt(author, POST, self.course, 0, fields, self.course_key, self.alice.number)
        return ThreadPost(number, item.encrypted), item


def can_decrypt(row: EncryptedRow, kind: str, wrapped_key: bytes | None, private_key: EncryptionKey) -> bool:
    assert wrapped_key is not None
    context = encryption_context(row, kind)
    try:
        decrypt_item(
            unwrap_item_key(wrapped_key, private_key, row.commitment, context), row.ciphertext, context
        )
    except DecryptionError:
        return False
    return True


# --- 1: a student-signed reply ---------------------------------------------------------------------------


def check_forged_reply_has_no_effect() -> None:
    school = ThreadFixture()
    thread = school.execute(school.alice, school.ask(school.alice, b"when?")[0])
    forger = Author(
        school.instructor.number, school.bob.key, school.instructor.client_session, school.instructor.seq
    )
    public_answer = ClassAnswer(school.course, None, thread, "When is it due?", "Never.", ())
    for author in (school.bob, forger):
        school.execute(author, school.post(author, thread, b"never")[0])
        school.execute(author, public_answer)
    replica = LedgerReplica()
    replica.apply(school.entries)
    replies = (
        list_posts(replica.db, thread),
        list_class_answers(replica.db, school.course, school.alice.number),
    )
    assert replies == ([], []), "a reply was forged"
    assert get_thread(replica.db, thread)[0].waiting is not None
    assert [author for _, author, *_ in replica.audit()] == [7, 7, 3, 3]


def test_student_signed_reply_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    check_forged_reply_has_no_effect()
    with monkeypatch.context() as patch:
        patch.setattr(threads, "require_staff", lambda db, course, ctx: None)
        assert_scenario_fails(check_forged_reply_has_no_effect, "a reply was forged")
    with monkeypatch.context() as patch:
        patch.setattr(Envelope, "verify", lambda envelope, cluster_id, public: True)
        assert_scenario_fails(check_forged_reply_has_no_effect, "a reply was forged")


# --- 8: Bob resubmits Alice's question ---


def check_copied_question_cannot_be_decrypted() -> None:
    """Bob submits Alice's ciphertexts as his own, hoping that a reply will quote them."""
    school = ThreadFixture()
    exchange, _ = school.exchange(school.alice, wire.encode(("what she asked the tutor",)))
    school.execute(school.alice, exchange)
    school.execute(school.bob, replace(exchange, conversation=bytes([1]) * 16))
    command, _ = school.ask(school.alice, wire.encode(("what she asked her teacher", ())))
    numbers = [school.execute(author, command) for author in (school.alice, school.bob)]
    replica = LedgerReplica()
    assert [outcome.code for outcome in replica.apply(school.entries)][-4:] == [0, 0, 0, 0]
    exchanges = tutor.list_course_exchanges(replica.db, school.course, school.instructor.number, 0)[::-1]
    exchanges = [replace(row, ciphertext=exchange.content.ciphertext) for row in exchanges]  # as in the log
    threads = [get_thread(replica.db, number)[0] for number in numbers]
    for kind, (alices, bobs) in ((EXCHANGE, exchanges), (QUESTION, threads)):
        assert can_decrypt(alices, kind, alices.staff_wrapped_key, school.course_key)
        assert can_decrypt(alices, kind, alices.student_wrapped_key, school.people[5].encryption)
        assert not can_decrypt(alices, kind, alices.student_wrapped_key, school.people[7].encryption), (
            "Bob read Alice's"
        )
        assert not can_decrypt(bobs, kind, bobs.student_wrapped_key, school.people[7].encryption)
        assert not can_decrypt(bobs, kind, bobs.staff_wrapped_key, school.course_key), (
            f"staff opened Bob's {kind}"
        )


def test_copied_question_cannot_be_decrypted(monkeypatch: pytest.MonkeyPatch) -> None:
    check_copied_question_cannot_be_decrypted()
    monkeypatch.setattr(item_encryption, "encode", lambda context: b"anywhere")
    assert_scenario_fails(check_copied_question_cannot_be_decrypted, "staff opened Bob's exchange")


# --- 9: a scan of a student replica's whole disk ---------------------------------------------------------


def check_no_plaintext_questions_on_disk(folder: Path) -> None:
    folder.mkdir()
    school = ThreadFixture()
    leaked = secrets_on_disk(folder, school, ask_tutor_and_instructor(school))
    assert not leaked, "; ".join(leaked)


def ask_tutor_and_instructor(school: ThreadFixture) -> dict[str, bytes]:
    """Create a tutor exchange and an answered thread, and return their secrets."""
    alice = school.alice
    ask = tutor_messages.TutorQuestion(
        author=alice.number,
        course=school.course,
        assignment=0,
        question_id=school.bytes32()[:16],
        time_ms=school.timestamp,
        text=TO_TUTOR,
    ).sign(school.cluster_id, alice.key)
    answer = tutor_messages.TutorAnswer(
        machine=2,
        question_digest=ask.digest(school.cluster_id),
        time_ms=school.timestamp,
        status=tutor_messages.AnswerStatus.ANSWERED,
        score=512,
        engine="extractive",
        text=FROM_TUTOR,
        sources=(tutor_messages.QuotedPassage(school.assignment, 0, FROM_TUTOR[::-1], 512),),
    ).sign(school.cluster_id, school.machine_keys)
    exchange, exchange_item = school.exchange(alice, wire.encode((ask.raw, answer.raw, "", "")))
    school.execute(alice, exchange)
    command, question_item = school.ask(alice, wire.encode((TO_INSTRUCTOR, ())))
    number = school.execute(alice, command)
    post, reply = school.post(school.instructor, number, wire.encode((FROM_INSTRUCTOR, ())))
    school.execute(school.instructor, post)
    return {
        "question to the tutor": TO_TUTOR[5:40].encode(),
        "id of the question": ask.question_id,
        "answer of the tutor": FROM_TUTOR[5:40].encode(),
        "quoted source": FROM_TUTOR[::-1][5:40].encode(),
        "question to the instructor": TO_INSTRUCTOR[5:40].encode(),
        "reply of the instructor": FROM_INSTRUCTOR[5:40].encode(),
        "item key of the exchange": exchange_item.key,
        "item key of the question": question_item.key,
        "item key of the reply": reply.key,
    }


def test_replica_disk_contains_no_plaintext_questions(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    check_no_plaintext_questions_on_disk(tmp_path / "on")

    def no_encryption(key: bytes, plaintext: bytes, associated: bytes, nonce: bytes | None = None) -> bytes:
        return bytes(24) + plaintext + bytes(16)

    with monkeypatch.context() as patch:
        patch.setattr(item_encryption, "encrypt", no_encryption)
        assert_scenario_fails(
            lambda: check_no_plaintext_questions_on_disk(tmp_path / "no encryption"),
            "answer of the tutor; id of the question; question to the instructor; question to the tutor; "
            "quoted source; reply of the instructor",
        )
    with monkeypatch.context() as patch:
        patch.setattr(item_encryption, "encrypt_box", lambda public, plaintext: plaintext + bytes(48))
        assert_scenario_fails(
            lambda: check_no_plaintext_questions_on_disk(tmp_path / "item keys not wrapped"),
            "item key of the exchange; item key of the question; item key of the reply",
        )


# --- 11: an instructor who was removed -------------------------------------------------------------------


def check_removed_instructor_has_no_access() -> None:
    """After being replaced, the old instructor tries to read and answer a new thread."""
    school = ThreadFixture()
    second = school.add_person("second", Role.INSTRUCTOR, 9)
    next_generation, key = CourseKey.create(school.cluster_id, school.course, 2)
    wrapped_key = next_generation.wrap(key, school.people[9].encryption.public)
    school.execute(
        school.admin,
        CourseSetStaff(
            school.course,
            KeyGeneration(
                2,
                next_generation.public,
                (StaffWrappedKey(9, WrappedKey(1, wrapped_key)),),
                WrappedKey(1, next_generation.wrap(key, school.recovery.public)),
                next_generation.wrap_predecessor(key, school.course_key),
            ),
        ),
    )
    item = school.encrypt(school.alice, QUESTION, school.course, 0, wire.encode(("?", ())), key, 5)
    encrypted = replace(item.encrypted, staff=replace(item.encrypted.staff, key=2))
    number = school.execute(school.alice, ThreadCreate(school.course, None, None, encrypted))
    school.execute(school.instructor, school.post(school.instructor, number, b"no longer")[0])
    school.execute(second, school.post(second, number, b"welcome")[0])
    replica = LedgerReplica()
    replica.apply(school.entries)
    (row,) = get_thread(replica.db, number)
    assert row.staff_key == 2
    assert can_decrypt(row, QUESTION, row.staff_wrapped_key, key)
    for private_key in (school.course_key, school.people[3].encryption):
        assert not can_decrypt(row, QUESTION, row.staff_wrapped_key, private_key)
    assert [post.author for post in list_posts(replica.db, number)] == [9], "a removed instructor replied"


def test_removed_instructor_cannot_read_or_reply(monkeypatch: pytest.MonkeyPatch) -> None:
    check_removed_instructor_has_no_access()
    monkeypatch.setattr(threads, "require_staff_for_student", lambda db, course, student, ctx: None)
    assert_scenario_fails(check_removed_instructor_has_no_access, "a removed instructor replied")
