"""Sends a device's practice results to the school, once.

A batch's name decides both its command's ID and its record's slot. The ledger applies an ID once, so neither
a retry nor a second tab adds anything. A key reset needs a new ID, whose record then replaces the old one.
"""

import contextlib
import hashlib
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import ClientError, CommandRejectedError, InvalidInputError
from lms_desktop.client.home_access.gateway_client import is_outage
from lms_desktop.client.records import save_record
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.client.tutor.practice_results import pack_results
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetCommandResult
from lms_desktop.school.limits import MAX_NUMBER
from lms_desktop.school.quizzes.practice_results import PracticeResult
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES
from lms_desktop.web.app import App
from lms_desktop.web.practice.loader import DeviceLoader
from lms_desktop.web.practice.unsent import BATCHES, TRIES, UnsentBatch, UnsentTry, load_unsent
from lms_desktop.web.practice_folder import UNSENT, PracticeFolder
from lms_desktop.wire import encode


async def send_unsent(app: App, folder: PracticeFolder, *, with_tries: bool) -> None:
    """Send what the school lacks, and delete what it has committed. What fails stays for the next call.

    Args:
        with_tries: False during a round, so that nodes do not see when each question was answered.
    """
    async with folder.sending:
        before = await folder.names(UNSENT), folder.problem
        folder.problem = ""
        folder.refused.clear()
        with _noting_problem(folder):
            session = await app.session_of(folder.owner)
            tries = await load_unsent(folder, TRIES, UnsentTry) if with_tries else {}
            for course in {first_try.course for first_try in tries.values()}:
                quiz_ids = (result.quiz for each in tries.values() for result in each.results)
                keys = await DeviceLoader(app, folder, session, course).update(quiz_ids)
                await _make_batches(folder, course, keys)
            for name, batch in (await load_unsent(folder, BATCHES, UnsentBatch)).items():
                with _noting_problem(folder):  # One course's problem must not hold up another's results.
                    if await _send_batch(session, folder, name, batch):
                        await folder.write({name: None})
        if before != (await folder.names(UNSENT), folder.problem):
            app.emit("uploads")


@contextlib.contextmanager
def _noting_problem(folder: PracticeFolder) -> Iterator[None]:
    try:
        yield
    except ClientError as error:
        if not is_outage(error):
            folder.problem = f"{error.message} {error.hint}".strip()


async def _make_batches(folder: PracticeFolder, course: int, keys: Mapping[int, QuizKey]) -> None:
    async with folder.lock:
        unsent = await load_unsent(folder, TRIES, UnsentTry)
        tries = {name: first_try for name, first_try in unsent.items() if first_try.course == course}
        results = [_marked(result, each, keys) for each in tries.values() for result in each.results]
        changes: dict[str, bytes | None] = dict.fromkeys(tries)
        for content in pack_results(results):
            batch = encode(UnsentBatch(course, content))
            # The tries' names are random, so the hash reveals nothing, and two tabs arrive at the same one.
            changes[BATCHES + hashlib.sha256(encode((sorted(tries), batch))).hexdigest()] = batch
        await folder.write(changes)


def _marked(result: PracticeResult, first_try: UnsentTry, keys: Mapping[int, QuizKey]) -> PracticeResult:
    """Mark a try with the current key, because an offline device may have used one that was wrong."""
    if result.is_self_marked or result.quiz not in keys:
        return result
    credit = keys[result.quiz].items[result.item].review(first_try.response, 0).credit
    return result if credit is None else replace(result, is_correct=credit == FULL_CREDIT)


async def _send_batch(session: Session, folder: PracticeFolder, name: str, batch: UnsentBatch) -> bool:
    """Queue a batch unless the school has it. Return whether the device is done with it.

    A rejection is final, and appears among her notices.
    """
    student = session.person.number
    client_session = hashlib.sha256(name.encode() + session.keys.signing.public).digest()
    command_id = CommandRef(student, client_session[:CLIENT_SESSION_BYTES], 0)
    # The outbox is asked first, so that a command that commits meanwhile is found in the ledger.
    is_waiting = command_id.reference in await session.uncommitted_ids()
    if await session.link.call(GetCommandResult(student, command_id.client_session, 0)) is not None:
        return True
    if is_waiting:
        return False
    courses = await list_courses(session, archived=True)
    if not any(course.course == batch.course and course.is_student for course in courses):
        folder.refused.add(name)  # It waits, because her removal may have been a mistake.
        raise InvalidInputError(_("Some are for a course that you are no longer in."))
    slot = int(name.removeprefix(BATCHES), 16) % MAX_NUMBER
    try:
        sent = await save_record(
            session, batch.content, course=batch.course, student=student, slot=slot, command_id=command_id
        )
    except CommandRejectedError:
        return True
    return not sent.is_pending
