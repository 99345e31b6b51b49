"""Publish or schedule a quiz, and load its questions or its answer key."""

import asyncio
import secrets
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.assessment.items import BODY_TYPES
from lms_desktop.assessment.prompts import ItemPrompt
from lms_desktop.assessment.quiz import MAX_QUIZ_BYTES, QuizContent, QuizKey, QuizSettings
from lms_desktop.client.courses.drafts import Content, Draft, encrypt_draft, new_payload
from lms_desktop.client.errors import (
    CannotDecryptError,
    InvalidInputError,
    UpdateRequiredError,
    as_update_required,
)
from lms_desktop.client.files.blobs import (
    StoredFiles,
    get_manifest,
    hash_mismatch_error,
    plaintext_manifest_hash,
    upload_files,
)
from lms_desktop.client.records import (
    delete_records,
    load_record,
    load_records,
    prepare_save,
    read_blob,
    save_record,
    upload_blob,
)
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment, AssignmentPublish, GradingType
from lms_desktop.school.courses.drafts import DraftSave, draft_reference
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.paper.print_runs import PrintRun
from lms_desktop.school.quizzes.quiz_records import ExamKey, PracticeKey, QuizAnswerKey
from lms_desktop.school.quizzes.quizzes import QuizRow, QuizSettingsEdit, get_quiz
from lms_desktop.school.records import RecordAddress, RecordBlob, RecordContent, RecordRow, list_records
from lms_desktop.school.schema import ERASED_HASH, AttachedBlob
from lms_desktop.trust.item_encryption import generate_item_key
from lms_desktop.trust.quizzes import (
    attempt_seed,
    decrypt_questions,
    encrypt_questions,
    questions_fingerprint,
)
from lms_desktop.wire import InvalidDataError, decode, encode


@dataclass(frozen=True, slots=True, repr=False)
class QuestionSet:
    """A quiz's decrypted questions. `answer_key` is set for staff, and for students in a practice quiz."""

    content: QuizContent
    content_key: bytes
    answer_key: QuizKey | None

    def draw(self, student: int, number: int) -> tuple[ItemPrompt, ...]:
        """Return the questions of a student's attempt."""
        return self.content.draw(self.seed(student, number))

    def seed(self, student: int, number: int) -> bytes:
        """Return the seed of a student's attempt, which they cannot choose."""
        return attempt_seed(self.content_key, student, number)

    @property
    def fingerprint(self) -> bytes:
        """A keyed hash that identifies this set of questions without revealing them.

        Print runs store it, to show which questions their copies have.
        """
        return questions_fingerprint(self.content_key)


@dataclass(frozen=True, slots=True, repr=False)
class _EncryptedQuiz:
    """A quiz that is ready to publish or schedule. `questions` is the ciphertext that `definition` names."""

    content: Assignment
    definition: QuizDefinition
    questions: bytes
    answer_key: QuizAnswerKey


async def publish_quiz(
    session: Session,
    course: int,
    content: Assignment,
    key: QuizKey,
    plan_id: int | None = None,
    draft: Draft[Content] | None = None,
) -> int:
    """Publish a quiz and return its assignment ID. Its points are `key`'s, scaled, or 0 for practice.

    Every computer downloads the encrypted questions. An exam stays locked until `start_sitting`, and a quiz
    on paper stays locked for ever; any other quiz can be read at once. Without a quorum, the quiz is
    published when the cluster can commit again.

    Args:
        draft: The draft that it replaces, if it has been scheduled or unpublished.

    Raises:
        InvalidInputError: A field of `content` is invalid.
        CommandRejectedError: The user may not publish in this course, or `draft` no longer exists.
    """
    quiz = await _encrypt_quiz(session, content, key, draft)
    await upload_files(session.link, (), trailer=quiz.questions)
    origin = None if draft is None else draft_reference(draft.number, draft.payload)
    command = AssignmentPublish(course, quiz.content, origin, quiz.definition, plan_id)
    command_id = session.new_command_id()
    await _send_with_keys(session, command_id, command, quiz, draft)
    return command_id.reference


async def schedule_quiz(
    session: Session,
    course: int,
    content: Assignment,
    key: QuizKey,
    *,
    plan_id: int,
    draft: Draft[Content] | None,
    publish_at: int,
) -> int:
    """Like `publish_quiz`, but leave it to the storage nodes at `publish_at` (Unix ms).

    They get only what the publication discloses to every computer, so neither the answer key of a graded quiz
    nor the key of an exam's questions.

    Returns:
        The ID of the draft, which the assignment keeps.
    """
    quiz = await _encrypt_quiz(session, content, key, draft)
    payload = replace(new_payload(content), quiz=quiz.definition)
    manifest = await upload_files(session.link, (), key=payload.file_key(course), trailer=quiz.questions)
    command_id = session.new_command_id()
    ciphertext, schedule = await encrypt_draft(session, course, quiz.content, payload, publish_at, command_id)
    replaces = None if draft is None else draft.number
    files = AttachedBlob(manifest, len(quiz.questions))
    command = DraftSave(course, replaces, ciphertext, schedule, files, plan_id)
    await _send_with_keys(session, command_id, command, quiz, draft)
    return command_id.reference


async def _encrypt_quiz(
    session: Session, content: Assignment, key: QuizKey, draft: Draft[Content] | None
) -> _EncryptedQuiz:
    if content.kind.hides_questions and (key.settings.practice or key.settings.exam_mode):
        raise InvalidInputError(_("A quiz on paper cannot be a practice quiz or use exam mode."))
    await session.require_supported((content, key))
    content_key = generate_item_key()
    if content.kind.can_print and draft is not None:
        key, content_key = await _keep_printed_questions(session, draft, key) or (key, content_key)
    prompts = key.content()
    settings = key.settings
    questions = await asyncio.to_thread(
        lambda: encrypt_questions(content_key, encode(key if settings.practice else prompts))
    )
    definition = QuizDefinition(
        settings,
        await asyncio.to_thread(plaintext_manifest_hash, (), questions),
        len(questions),
        None if settings.exam_mode or content.kind.hides_questions else content_key,
        key_slot=0 if draft is None else 1 + secrets.randbelow(limits.MAX_NUMBER),
    )
    content = replace(
        content,
        files=None,
        points=0 if settings.practice else content.scale.apply(key.points),
        grading=GradingType.UNGRADED if settings.practice else GradingType.POINTS,
    )
    blob = await upload_blob(session, data=await asyncio.to_thread(encode, key))
    return _EncryptedQuiz(content, definition, questions, QuizAnswerKey(blob, content_key))


async def _keep_printed_questions(
    session: Session, draft: Draft[Content], key: QuizKey
) -> tuple[QuizKey, bytes] | None:
    """Return the (answer key, content key) to reuse when a quiz on paper is published again, or None.

    Reusing them lets copies that are already printed be scored. The quiz must have been on paper, so that no
    student has the content key, and must ask the same questions. No copy may tell students to skip a
    withdrawn question, because unpublishing reinstates it.
    """
    old = draft.payload.quiz
    if old is None or old.key is not None or old.settings.exam_mode:
        return None
    printed = await load_draft_questions(session, draft)
    if printed is None:
        return None
    assert printed.answer_key is not None
    runs = await load_records(session, PrintRun, course=draft.row.course, assignment=draft.row.stable_id)
    if any(run.content.has_withdrawn and run.content.questions == printed.fingerprint for run in runs):
        return None
    arranged = await asyncio.to_thread(key.arranged_like, printed.answer_key)
    return None if arranged is None else (arranged, printed.content_key)


async def _send_with_keys(
    session: Session,
    first: CommandRef,
    command: AssignmentPublish | DraftSave,
    quiz: _EncryptedQuiz,
    replaced: Draft[Content] | None,
) -> None:
    """Send a quiz and its keys in one client session, so that the keys cannot overtake it."""
    records: list[tuple[RecordContent, bytes | None]] = [(quiz.answer_key, quiz.answer_key.blob.manifest)]
    if quiz.definition.settings.exam_mode:
        records.insert(0, (ExamKey(quiz.answer_key.content_key), None))
    if isinstance(command, DraftSave):
        label = _("Draft")  # no title: the outbox is not encrypted
        questions = command.files.manifest if command.files else None
    else:
        label = _("Publish “{title}”").format(title=quiz.content.title)
        questions = None
    stable_id = first.reference if replaced is None else replaced.row.stable_id
    address = RecordAddress(command.course, stable_id, 0, quiz.definition.key_slot)
    envelopes = [(session.sign(session.keys, first, command), questions)]
    for seq, (record, blob) in enumerate(records, 1):
        build = await prepare_save(session, record, address, None, release=False)
        command_id = CommandRef(first.author, first.client_session, seq)
        envelopes.append((session.sign(session.keys, command_id, build(command_id)), blob))
    for item in await session.enqueue_together(envelopes, label):
        if not (await session.wait_for_outcome(item, label)).state.is_settled:
            return
    if replaced is not None:
        await delete_records(session, await list_key_records(session, replaced))


async def list_key_records(session: Session, draft: Draft[Content]) -> list[RecordRow]:
    """Return the records with the answer key and encryption keys of a quiz's draft, to delete with it."""
    assert draft.payload.quiz is not None
    address = RecordAddress(draft.row.course, draft.row.stable_id, 0, draft.payload.quiz.key_slot)
    return [
        row
        for kind in (QuizAnswerKey, ExamKey, PracticeKey)
        for row in await session.query(list_records, kind.TYPE, session.person.number, *address)
    ]


async def load_quiz(session: Session, assignment: int) -> QuizRow:
    """Return a published quiz. Raises `InvalidInputError` if this computer does not have it."""
    rows = await session.query(get_quiz, assignment)
    if not rows:
        raise InvalidInputError(
            _("This quiz is not available on this computer."), hint=_("Try again when syncing has finished.")
        )
    return rows[0]


async def load_student_questions(session: Session, quiz: QuizRow) -> QuestionSet:
    """Decrypt a quiz's questions for the signed-in student.

    Raises:
        CannotDecryptError: It is an exam whose key has not been released to them.
        NodeRequestError: No computer that has the questions is reachable.
    """
    content_key = quiz.key or await _released_key(session, quiz)
    if corrected := await find_practice_key(session, quiz):
        encoded = await read_blob(session, corrected)
        return await asyncio.to_thread(_questions_with_answers, encoded, content_key, quiz.settings)
    size = (await get_manifest(session.link, quiz.manifest)).total_size
    chunks = [chunk async for chunk in StoredFiles(session.link, quiz.manifest, None, ()).read_range(0, size)]

    def read() -> QuestionSet:
        plaintext = decrypt_questions(content_key, b"".join(chunks))
        if quiz.settings.practice:
            return _questions_with_answers(plaintext, content_key, quiz.settings)
        with as_update_required():
            content = decode(QuizContent, plaintext, limit=MAX_QUIZ_BYTES)
        if any(prompt.kind not in BODY_TYPES for prompt in content.prompts):
            raise UpdateRequiredError
        return QuestionSet(replace(content, settings=quiz.settings), content_key, None)

    try:
        return await asyncio.to_thread(read)
    except InvalidDataError as error:
        raise hash_mismatch_error() from error


async def could_students_read(session: Session, quiz: QuizRow) -> bool:
    """Return whether any student has been given the key of a quiz's questions (instructors)."""
    if quiz.key is not None:
        return True
    record = await load_record(
        session, ExamKey, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )
    return record is not None and record.row.is_released


async def find_practice_key(session: Session, quiz: QuizRow) -> RecordBlob | None:
    """Return the latest correction of a practice quiz's key. Raises like `load_record`.

    The result is None for an erased quiz, because the correction would reveal its erased questions.
    """
    if not quiz.settings.practice or quiz.manifest == ERASED_HASH:
        return None
    record = await load_record(
        session, PracticeKey, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )
    return None if record is None else record.content.blob


async def load_staff_questions(session: Session, quiz: QuizRow) -> QuestionSet:
    """Decrypt a quiz with its current answer key.

    Raises:
        CannotDecryptError: The user is not on the course staff.
        NodeRequestError: No computer that has the answer key is reachable.
    """
    record = await load_record(
        session, QuizAnswerKey, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )
    if record is None:
        raise CannotDecryptError(
            _("The answer key is not available."), hint=_("Try again when syncing has finished.")
        )
    encoded = await read_blob(session, record.content.blob)
    return await asyncio.to_thread(
        _questions_with_answers, encoded, record.content.content_key, quiz.settings
    )


async def load_draft_questions(session: Session, draft: Draft[Content]) -> QuestionSet | None:
    """Decrypt a quiz as it was last scheduled or published, or return None if its answer key is missing."""
    quiz = draft.payload.quiz
    assert quiz is not None
    record = await load_record(
        session, QuizAnswerKey, course=draft.row.course, assignment=draft.row.stable_id, slot=quiz.key_slot
    )
    if record is None:
        return None
    encoded = await read_blob(session, record.content.blob)
    return await asyncio.to_thread(
        _questions_with_answers, encoded, record.content.content_key, quiz.settings
    )


async def replace_answer_key(
    session: Session, quiz: QuizRow, question_set: QuestionSet, key: QuizKey
) -> WriteResult:
    """Store the result of `QuizKey.corrected`. The questions that students see do not change.

    The key of a practice quiz also goes to students, who are marked on their own computers.
    """
    await session.require_supported(key)
    blob = await upload_blob(session, data=await asyncio.to_thread(encode, key))
    if quiz.settings.practice:  # first, so that staff never see a correction that students lack
        await save_record(
            session, PracticeKey(blob), course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
        )
    record = QuizAnswerKey(blob, question_set.content_key)
    return await save_record(
        session, record, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )


async def edit_quiz_settings(session: Session, quiz: QuizRow, settings: QuizSettings) -> WriteResult:
    """Change a published quiz's settings. Raises `CommandRejectedError` for any of `FIXED_SETTINGS`."""
    label = _("Settings of “{title}”").format(title=quiz.title)
    return await session.send(QuizSettingsEdit(quiz.assignment, settings), label=label)


async def _released_key(session: Session, quiz: QuizRow) -> bytes:
    record = await load_record(
        session, ExamKey, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )
    if record is None:
        raise CannotDecryptError(
            _("This exam is not open for you."), hint=_("Ask your instructor to start it.")
        )
    return record.content.key


def _questions_with_answers(encoded: bytes, content_key: bytes, settings: QuizSettings) -> QuestionSet:
    with as_update_required():
        key = replace(decode(QuizKey, encoded, limit=MAX_QUIZ_BYTES), settings=settings)
    return QuestionSet(key.content(), content_key, key)
