"""Step 10: the instructor replies to questions and temporarily disables the tutor."""

from collections.abc import Sequence

from lms_desktop.client.courses import sources
from lms_desktop.client.errors import InvalidInputError, TutorDisabledError
from lms_desktop.client.formatting import format_deadline
from lms_desktop.client.messages import threads
from lms_desktop.client.overview import dashboard
from lms_desktop.client.session import Session
from lms_desktop.client.tutor import tutor, tutor_settings
from lms_desktop.demo.cluster import poll_until
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.school.messages.threads import ReplyRow, ThreadState
from lms_desktop.school.tutor.tutor import TutorMode
from lms_desktop.trust.tutor_messages import AnswerStatus
from tests.e2e.scenario.relevance_steps import FROM_ZOFIA, TO_INSTRUCTOR
from tests.e2e.scenario.state import ScenarioError, ScenarioState, expect
from tests.e2e.scenario.submission_steps import MIA, YUSUF, ZOFIA
from tests.e2e.scenario.tutor_steps import QUESTION, ask

REPLY = "The one that sets low: the middle itself has been compared already."
CLASS_TITLE = "May the trace be written by hand?"
CLASS_ANSWER = "Yes. Scan or photograph it, and submit one PDF."
REASON = "Try this one without help first."
HOUR_MS = 60 * 60 * 1000


async def reply(scenario: ScenarioState) -> None:
    """Reply privately with a citation and answer the whole course, then check unread badges."""
    instructor = await scenario.sign_in(INSTRUCTOR.username, scenario.machines["A"])

    async def both() -> dashboard.InstructorOverview | None:
        home = await dashboard.load_instructor_overview(instructor)
        return home if home.unanswered_count == 2 else None

    home = await poll_until(both, "The instructor's dashboard does not show both questions.")
    waiting = [(card.text, card.state) for card in home.unanswered]
    expected = [(text, ThreadState.UNANSWERED) for text in (TO_INSTRUCTOR, FROM_ZOFIA)]
    expect(waiting == expected, f"The questions are not sorted by age: {waiting}.")

    first, second = home.unanswered
    documents = await sources.list_documents(instructor, course=scenario.course)
    page = sources.Source(documents[0].document, 1, "")
    await threads.post_reply(instructor, question=first.question, text=REPLY, pages=(page,))
    await threads.publish_class_answer(
        instructor,
        course=scenario.course,
        assignment=scenario.assignment,
        question=second.question,
        title=CLASS_TITLE,
        text=CLASS_ANSWER,
    )
    expect((await threads.load_counts(instructor)).unanswered == 0, "Answered questions still wait.")

    mia = await scenario.sign_in(MIA, scenario.machines["C"])
    unread = await _unread(mia, 2)
    (private_reply,) = [item for item in unread if not item.to_class]
    thread = await threads.load_thread(mia, question=scenario.question)
    expect([post.text for post in thread.posts] == [TO_INSTRUCTOR, REPLY], "The student reads another reply.")
    (cited,) = thread.posts[-1].pages
    expect((cited.title, cited.page) == (documents[0].title, 1), "The reply's page reference is lost.")
    for item in unread:
        await threads.mark_read(mia, item=item.item)
    await _unread(mia, 0)
    saved = await threads.render_thread_pdf(mia, question=scenario.question)
    expect(saved.startswith(b"%PDF"), "The question cannot be saved.")
    for username in (YUSUF, ZOFIA):
        other = await scenario.sign_in(username, scenario.machines["C"])
        (answer,) = await _unread(other, 1)
        expect(
            (answer.to_class, answer.title) == (True, CLASS_TITLE),
            "A private reply is visible to another student.",
        )
        try:
            await threads.load_thread(other, question=private_reply.question or 0)
        except InvalidInputError:
            continue
        raise ScenarioError("Another student's app shows the reply.")


async def switch_off(scenario: ScenarioState) -> None:
    """Disable the tutor for an assignment, then for the course, and check the explanations."""
    instructor = await scenario.sign_in(INSTRUCTOR.username, scenario.machines["A"])
    mia = await scenario.sign_in(MIA, scenario.machines["C"])
    ends = await instructor.now_ms() + HOUR_MS
    await _set(scenario, instructor, scenario.assignment, TutorMode.OFF, ends_ms=ends)
    error = await _expect_tutor_off(scenario, mia, scenario.assignment)
    until_when = format_deadline(ends, mia.zone)
    expect(error.until_ms == ends and until_when in error.message, f"The end time is missing: {error}")
    stream = tutor.ask(mia, course=scenario.course, conversation=tutor.new_conversation_id(), text=QUESTION)
    *_, end = [update async for update in stream]
    expect(isinstance(end, tutor.TutorAnswered), "Disabling one assignment disabled the whole course.")
    await _set(scenario, instructor, scenario.assignment, TutorMode.ON)
    await _set(scenario, instructor, None, TutorMode.OFF)
    error = await _expect_tutor_off(scenario, mia, None)
    expect(error.until_ms is None, "An end time is shown although none was set.")
    await _set(scenario, instructor, None, TutorMode.ON)

    async def on() -> bool:
        effective = await tutor_settings.get_effective_setting(
            mia, course=scenario.course, assignment=scenario.assignment
        )
        return effective.mode is TutorMode.ON

    await poll_until(on, "The tutor is not switched on again.")
    exchange = await ask(scenario, mia, QUESTION, step="10 on again")
    expect(exchange.status is AnswerStatus.ANSWERED, "Switched on again, the tutor does not answer.")


async def _unread(student: Session, count: int) -> Sequence[ReplyRow]:
    async def probe() -> tuple[Sequence[ReplyRow]] | None:
        replies = (await dashboard.load_student_overview(student)).replies
        counted = (await threads.load_counts(student)).unread
        return (replies,) if len(replies) == counted == count else None

    name = student.person.name
    return (await poll_until(probe, f"{name} does not have {count} unread answers."))[0]


async def _set(
    scenario: ScenarioState,
    instructor: Session,
    assignment: int | None,
    mode: TutorMode,
    *,
    ends_ms: int | None = None,
) -> None:
    settings = await tutor_settings.list_settings(instructor, course=scenario.course)
    setting = next(item for item in settings if item.assignment == (assignment or 0))
    reason = REASON if mode is TutorMode.OFF else ""
    await tutor_settings.update_setting(
        instructor, setting=setting, mode=mode, ends_ms=ends_ms, reason=reason
    )


async def _expect_tutor_off(
    scenario: ScenarioState, student: Session, assignment: int | None
) -> TutorDisabledError:
    """Wait for the setting to replicate, ask a question and return the resulting error."""

    async def off() -> bool:
        effective = await tutor_settings.get_effective_setting(
            student, course=scenario.course, assignment=assignment
        )
        return effective.mode is TutorMode.OFF

    await poll_until(off, "The tutor is not switched off on the student's machine.")
    name = tutor.new_conversation_id()
    stream = tutor.ask(
        student, course=scenario.course, assignment=assignment, conversation=name, text=QUESTION
    )
    try:
        async for update in stream:
            raise ScenarioError(f"The tutor answers although it is switched off: {update}")
    except TutorDisabledError as error:
        expect(error.reason == REASON, f"The student sees the wrong reason: “{error.reason}”.")
        return error
    raise ScenarioError("The tutor says nothing although it is switched off.")
