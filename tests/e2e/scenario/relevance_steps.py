"""Step 9: the tutor declines off-topic questions, and the student escalates to the instructor."""

from lms_desktop.client.courses.sources import Source, to_citation
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.keys.encryption import QuestionContent
from lms_desktop.client.messages import threads
from lms_desktop.client.tutor import conversations, tutor
from lms_desktop.demo.cluster import poll_until
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.school.messages.threads import get_thread
from lms_desktop.trust.tutor_messages import AnswerStatus
from tests.e2e.scenario.state import ScenarioError, ScenarioState, expect
from tests.e2e.scenario.submission_steps import MIA, YUSUF, ZOFIA
from tests.e2e.scenario.tutor_steps import QUESTION, ask, wait_for_tutor

OFF_TOPIC = "Who is going to win the football on Saturday?"
BORDERLINE = "What is a neural network?"  # near the subject, but not in the course
TO_INSTRUCTOR = "I see that it never ends, but not which of the two lines I should change."
FROM_ZOFIA = "May we write the trace by hand and photograph it?"


async def decline(scenario: ScenarioState) -> None:
    """Without a GPU host, C declines one question and asks to confirm another. Mia then asks staff."""
    machine = scenario.machines["C"]
    mia = await scenario.sign_in(MIA, machine)
    await wait_for_tutor(mia, scenario, "here", machine.name)
    name = tutor.new_conversation_id()
    off = await ask(scenario, mia, OFF_TOPIC, step="9 off topic", conversation=name)
    expect(off.status is AnswerStatus.DECLINED, f"“{OFF_TOPIC}” is {off.status.name.lower()}, not declined.")
    expect(bool(off.reason) and not off.text, "A declined question has no reason, or has an answer.")
    expect(off.answered_by == machine.name, f"Machine {off.answered_by} declined, not the student's own.")
    border = await ask(scenario, mia, BORDERLINE, step="9 borderline", conversation=name)
    expect(border.status is AnswerStatus.BORDERLINE, f"“{BORDERLINE}” is {border.status.name.lower()}.")
    for exchange in (off, border):
        expect(bool(exchange.sources), "The nearest page is not shown with a question that is not answered.")
    confirmed = await ask(scenario, mia, BORDERLINE, step="9 confirmed", conversation=name, confirmed=True)
    expect(confirmed.status is AnswerStatus.ANSWERED, "A confirmed question is not answered.")
    on_topic = await ask(scenario, mia, QUESTION, step="9 before the instructor", conversation=name)

    sent = await threads.ask_instructor(
        mia,
        course=scenario.course,
        assignment=scenario.assignment,
        text=TO_INSTRUCTOR,
        conversation=name,
        pages=on_topic.sources[:2],
    )
    scenario.question = sent.record_id
    await _check_private_to_staff(scenario, sent.record_id, on_topic.sources[:2])
    saved = await conversations.export_conversation(
        mia, conversation=name, destination=scenario.folder / "conversation.pdf"
    )
    expect(saved.stat().st_size > 0, "The conversation cannot be saved.")
    zofia = await scenario.sign_in(ZOFIA, scenario.machines["A"])
    await threads.ask_instructor(
        zofia, course=scenario.course, assignment=scenario.assignment, text=FROM_ZOFIA
    )


async def _check_private_to_staff(scenario: ScenarioState, question: int, pages: tuple[Source, ...]) -> None:
    instructor = await scenario.sign_in(INSTRUCTOR.username, scenario.machines["B"])

    async def arrived() -> bool:
        return bool(await instructor.query(get_thread, question))

    await poll_until(arrived, "The question did not reach the instructor's machine.")
    thread = await threads.load_thread(instructor, question=question)
    (post,) = thread.posts
    expect(post.text == TO_INSTRUCTOR, "The instructor reads another question.")
    cited = [to_citation(page).quote for page in pages]
    expect([page.quote for page in post.pages] == cited, "The cited pages are lost.")
    history = [exchange.question for exchange in thread.conversation]
    expect(
        history == [OFF_TOPIC, BORDERLINE, BORDERLINE, QUESTION],
        f"The conversation is incomplete: {history}.",
    )
    other = await scenario.sign_in(YUSUF, scenario.machines["B"])
    try:
        await threads.load_thread(other, question=question)
    except InvalidInputError:
        pass
    else:
        raise ScenarioError("Another student's app shows the question.")
    (row,) = await other.query(get_thread, question)
    try:
        await other.decryptor.decrypt_as_staff(row, QuestionContent)
    except CannotDecryptError:
        return
    raise ScenarioError("Another student can decrypt the question.")
