"""Submit work again if a restore or disaster recovery lost the course key for which it was encrypted.

Nodes resend lost submissions unchanged, and reject them if the key's rotation was lost too. The student's key
still opens such *stranded* work, so their app sends a copy. The copy keeps the time and file commitment, by
which claims recognise it.
"""

import dataclasses
from contextlib import suppress
from itertools import dropwhile, islice

from msgspec.structs import replace

from lms_desktop.client.audit.rejections import list_own_rejections
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.files.blobs import copy_blob
from lms_desktop.client.keys.encryption import SUBMISSION, SubmissionContent, encrypt_item
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.protocol.local import GetCommand
from lms_desktop.school.audit.rejections import RejectionRow
from lms_desktop.school.courses.courses import list_key_generations
from lms_desktop.school.encrypted_items import EncryptedItem
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import list_signing_keys_of
from lms_desktop.school.submissions.receipt_verification import get_claim
from lms_desktop.school.submissions.submissions import Submission, list_student_submissions
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope, envelope_hash
from lms_desktop.trust.hashes import hash_stranded_submission
from lms_desktop.trust.item_encryption import (
    ENCRYPTED_CHUNK_BYTES,
    EncryptionContext,
    FileKey,
    decrypt_item,
    generate_item_key,
    unwrap_item_key,
)
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.wire import InvalidDataError, decode

_STRANDING_OUTCOMES = (Outcome.WRONG_GENERATION, Outcome.BAD_SIGNATURE)


async def list_stranded(session: Session, keys: PersonKeys) -> list[Envelope]:
    """Return the student's stranded submissions that `keys` open and that have no copy yet, oldest first."""
    rejections = await list_own_rejections(session)
    versions = await session.query(list_student_submissions, session.person.number, ())
    sent = {row.submission for row in versions} | {row.rejection for row in rejections}
    sent.update(await session.uncommitted_ids())
    stranded = []
    for row in reversed(rejections):
        if row.kind != Submission.KIND or row.code not in _STRANDING_OUTCOMES or row.is_resolved:
            continue
        with suppress(InvalidDataError):  # The entry has been erased.
            raw = await session.link.call(GetCommand(row.position))
            envelope = Envelope.parse(raw or b"")
            own_keys = (*session.keys.decryption_keys, *keys.decryption_keys)
            is_copied = any(_copy_id(key, envelope).reference in sent for key in own_keys)
            if not is_copied and await _may_copy(session, keys, row, envelope):
                stranded.append(envelope)
    return stranded


async def _may_copy(session: Session, keys: PersonKeys, rejection: RejectionRow, envelope: Envelope) -> bool:
    """Return whether a rejected submission is the student's own, and names a course key that is lost.

    If it arrived after its signing key was replaced, a thief may have written it. It then needs a claim,
    whose receipt proves that the school had accepted it before.
    """
    signers = await _list_signers(session, keys)
    if not any(envelope.verify(session.cluster_id, signer) for signer in signers):
        return False
    if rejection.code == Outcome.WRONG_GENERATION:
        return True
    item = decode(Submission, envelope.body).details
    generations = await session.query(list_key_generations, item.group or rejection.course)
    if any(row.generation == item.staff.key for row in generations):
        return False
    return bool(await session.query(get_claim, envelope_hash(envelope.raw)))


async def _list_signers(session: Session, keys: PersonKeys) -> list[bytes]:
    """Return the public signing key of `keys`, and those that it replaced through passphrase changes."""
    rows = await session.query(list_signing_keys_of, (session.person.number,))
    newest_first = dropwhile(lambda row: row.signing != keys.signing.public, reversed(rows))
    return [row.signing for row in islice(newest_first, len(keys.decryption_keys))]


def unwrap_original_key(keys: PersonKeys, item: EncryptedItem, context: EncryptionContext) -> bytes:
    """Return a submission's item key. Raises `InvalidDataError` if it is not wrapped for one of `keys`."""
    assert item.student is not None  # The rules check this before the key generation.
    for key in keys.earlier:
        with suppress(InvalidDataError):
            return unwrap_item_key(item.student.ciphertext, key, item.commitment, context)
    return unwrap_item_key(item.student.ciphertext, keys.encryption, item.commitment, context)


def _copy_id(key: EncryptionKey, envelope: Envelope) -> CommandRef:
    """Return the same ID on every computer, so that at most one copy is accepted."""
    digest = hash_stranded_submission(key, envelope.raw)
    return CommandRef(envelope.author, digest[:CLIENT_SESSION_BYTES], 0)


async def send_copy(session: Session, keys: PersonKeys, stranded: Envelope) -> None:
    """Submit the same files, encrypted for the course's current key.

    Raises:
        ClientError: The files are on a computer that is off, or the copy was rejected.
        InvalidDataError: `keys` do not open the original.
    """
    command = decode(Submission, stranded.body)
    assignment = await get_assignment(session, command.assignment)
    original_id = CommandRef(stranded.author, stranded.client_session, stranded.seq)
    old_context = original_id.context(SUBMISSION, assignment.course, command.assignment)
    item = command.details
    old_key = unwrap_original_key(keys, item, old_context)
    details = decode(SubmissionContent, decrypt_item(old_key, item.ciphertext, old_context))

    copy_id = _copy_id(session.keys.encryption, stranded)
    context = copy_id.context(SUBMISSION, assignment.course, command.assignment)
    key = generate_item_key()

    def reencrypt(index: int, chunk: bytes, /, *, last: bool) -> bytes:
        plaintext = FileKey(old_key, old_context).decrypt_chunk(index, chunk, last=last)
        return FileKey(key, context).encrypt_chunk(index, plaintext, last=last)

    staff = await session.decryptor.staff_recipient(assignment.course, session.person.number)
    staff = dataclasses.replace(staff, erasure_stamp=item.erasure_stamp)
    node = await session.link.hello()
    copy = replace(
        command,
        machine=node.machine or command.machine,
        remote=node.remote,
        manifest=await copy_blob(session.link, command.manifest, reencrypt, ENCRYPTED_CHUNK_BYTES),
        details=encrypt_item(
            details, context, staff=staff, student=session.decryptor.own_recipient(), item_key=key
        ),
    )
    label = assignment.content.title
    queued = await session.enqueue(session.sign(session.keys, copy_id, copy), copy.manifest, label)
    await session.wait_for_outcome(queued, label)
