"""The student's tutor page: asking questions, answer states, citations and escalation."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint, Qt
from PySide6.QtGui import QGuiApplication, QImage, QKeySequence
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QPushButton, QScrollBar

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.sources import Source, build_source, list_documents
from lms_desktop.client.messages import threads as questions_api
from lms_desktop.client.tutor import tutor as api
from lms_desktop.client.tutor.chat import ExchangeState, state_from_exchange
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.tutor.tutor import DocumentKind, TutorMode, TutorPolicyRow
from lms_desktop.views.screen.page import Route
from lms_desktop.views.tutor.exchange_card import ExchangeActions, ExchangeCard
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from tests.tutor import scans
from tests.views import sample_conversations
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.runner import Runner
from tests.views.sample_courses import load_course
from tests.views.school import SHORT_SIZE, open_session
from tests.views.tutor.chat import INDEXING_TIMEOUT_S, READY, mia

__all__ = ["mia"]


def show_exchange(actor: Actor, state: ExchangeState) -> ExchangeCard:
    """Append an exchange in the given state to the conversation and return its card."""
    page = actor.freeze_page()
    page.show_tutor_state(READY)
    page.show_setting(TutorPolicyRow(TutorMode.ON, "", None, 60))
    page._chat.states.append(state)
    page._on_change(len(page._chat.states) - 1)
    card = page._cards[len(page._chat.states) - 1]
    actor.wait_until(card.isVisible)
    return card


def test_a_follow_up_can_be_typed_after_clicking_ask(mia: Actor) -> None:
    page = mia.freeze_page()
    page.show_tutor_state(READY)
    mia.type("ask.question", "What is a loop?")
    ask = mia.find("ask.send")
    ask.setFocus()
    ask.click()
    mia.settle()
    assert mia.window.focusWidget() is page.composer


@pytest.mark.usefixtures("tutor_host")
def test_tutor_answers_course_questions_and_declines_others(mia: Actor) -> None:
    page = mia.page
    mia.run.until(
        lambda: page._state is not None and page._state.state == "ready", timeout_s=INDEXING_TIMEOUT_S
    )
    assert "Tutor on A" not in mia.visible_text(), "nothing is wrong"
    page.composer.setFocus()
    QTest.keyClicks(page.composer, "How many comparisons does binary search need for a million elements?")
    QTest.keyClick(page.composer, Qt.Key.Key_Return)
    assert page.composer.toPlainText() == ""
    mia.find("ask.exchange.1.source.1")
    mia.wait_until(lambda: not page._chat.is_running)
    mia.settle()
    assert find_label_problems(mia.window) == []
    assert not page._chat.states[0].generated_text
    sources = page._chat.states[0].sources
    assert sources[0].title.startswith("Counting")
    mia.press("ask.exchange.1.source.1")
    mia.wait_until(lambda: page.cited.reader.view.highlights)
    mia.press_keys("Esc")

    page.composer.setPlainText("Who won the football match on Sunday?")
    page.ask()
    mia.wait_for_text("Not found in this course")
    mia.wait_until(lambda: not page._chat.is_running)
    mia.find("ask.exchange.2.instructor")

    conversation = page._chat.conversation
    mia.press("ask.new")
    mia.press("ask.history", settle=False)
    dialog = mia.dialog("conversations")
    assert find_label_problems(dialog) == []
    assert dialog.table.selected_row().first_exchange.conversation == conversation
    mia.press("conversations.ok", settle=False)
    mia.wait_until(lambda: len(mia.page._chat.states) == 2)
    mia.wait_for_text("Who won the football match on Sunday?")

    page.composer.setPlainText('File "search.py", line 7\n  items[high]\nIndexError: list index out of range')
    page.ask()
    mia.wait_for_text("Your program stopped at line 7 of search.py")
    mia.wait_until(lambda: not page._chat.is_running)
    assert not page._chat.states[-1].failure


def test_section_summaries_and_labels_can_be_cited(mia: Actor, school, run) -> None:
    staff, course = run(open_session(school, "omar")), mia.page.course_id
    for heading in (Section("Tides", "The Moon pulls."), Section("Neaps", "Small.", True), Section("Empty")):
        run(drafts.publish(staff, course=course, content=heading))
    documents = run(list_documents(staff, course=course))[-2:]
    assert [(row.section, row.title) for row in documents] == [("Tides", "Tides"), ("Tides", "Neaps")]
    source = build_source({row.document: row for row in documents}, documents[0].document, 0, "Moon")
    mia.page.cited.show_source(source)
    mia.wait_until(lambda: "The Moon pulls." in mia.page.cited.text.plain_text())


EXPECTED_TEXT = {
    "queued": ("3 questions ahead of yours, about 21 s",),
    "answering": ("Generated by AI",),
    "restarted": ("your answer begins again",),
    "answered": ("Generated by AI on LAB-B",),
    "doubted": ("Generated by AI on LAB-B",),
    "extractive": ("Closest passage in the course",),
    "no_answer": ("I found no answer in the course.", "Closest passage in the course"),
    "borderline": ("Closest match", "Possibly related to this course"),
    "declined": ("Closest match", "This does not seem to be about"),
    "records": ("From the school's records", "It is due on Friday 12 December", "As of "),
    "weak_match": ("Possibly related to this course",),
    "traceback": ("line 7 of search.py", "There is no item at this index"),
    "cancelled": ("You stopped this answer.",),
    "busy": ("The tutor is busy",),
    "crashed": ("The tutor stopped unexpectedly on this question.",),
}
EXPECTED_BUTTONS = {
    "queued": {"cancel"},
    "answering": {"source.1", "more", "cancel"},
    "answered": {"source.1", "more"},
    "doubted": {"source.1", "more"},
    "extractive": {"source.1", "more", "instructor"},
    "no_answer": {"source.1", "more", "instructor"},
    "deferred": {"source.1", "more", "explain"},
    "borderline": {"nearest", "yes", "instructor"},
    "declined": {"nearest", "instructor"},
    "records": {"records.open"},
    "more_time": {"records.open", "instructor"},
    "weak_match": {"source.1", "more", "instructor"},
    "traceback": {"instructor"},
    "care": {"help.tell"},
    "busy": {"again", "instructor"},
    "crashed": {"source.1", "more", "again", "instructor"},
    "unreachable": {"again", "instructor"},
}


def test_every_answer_state_is_accessible_and_has_expected_controls(mia: Actor) -> None:
    for name, state in sample_conversations.states().items():
        mia.page.new_conversation()
        card = show_exchange(mia, state)
        text = mia.visible_text(card)
        assert find_label_problems(mia.window) == [], name
        for part in (state.question, *EXPECTED_TEXT.get(name, ())):
            assert part in text, name
        offered = {button.objectName().removeprefix("ask.exchange.1.") for button in _buttons(card)}
        offered.discard("whole")
        assert offered == EXPECTED_BUTTONS.get(name, offered), name


def test_further_sources_open_on_request_and_subtitles_are_cited_by_time(mia: Actor) -> None:
    state = sample_conversations.states()["extractive"]
    first, second = state.sources
    spoken = replace(second, title="Lecture 2", name="talk.en.vtt", start_ms=754_000)
    card = show_exchange(mia, replace(state, sources=(first, spoken)))
    assert "Lecture 2" not in mia.visible_text(card)
    mia.press("ask.exchange.1.more", settle=False)
    mia.wait_for_text("Lecture 2, 12:34")


def test_a_passage_is_shown_whole(mia: Actor) -> None:
    quote = "Water is odd. Ice is less dense. So it floats.\n\n" + "Lakes freeze from the top. " * 30
    source = Source(9, 3, quote, title="Notes", emphasis=(14, 32))
    show_exchange(mia, replace(sample_conversations.states()["extractive"], sources=(source,)))
    assert mia.find("ask.exchange.1.source.1.quote").text() == quote


@pytest.mark.parametrize("question", ["Why?", "A long question.\n" * 60], ids=["short", "long"])
def test_a_new_answer_is_in_view_without_scrolling(mia: Actor, question: str) -> None:
    mia.window.resize(*SHORT_SIZE)
    state = replace(sample_conversations.states()["extractive"], question=question)
    for _exchange in range(3):
        show_exchange(mia, state)
    passage = mia.find("ask.exchange.3.source.1.quote")
    mia.wait_until(lambda: passage.visibleRegion().boundingRect() == passage.rect())


@pytest.mark.parametrize(
    ("ending", "typed_later", "is_sent"),
    [("answered", "", True), ("cancelled", "", True), ("busy", "", False), ("answered", " And", False)],
)
def test_enter_during_an_answer_sends_the_question_afterwards(
    mia: Actor, ending: str, typed_later: str, is_sent: bool
) -> None:
    states = sample_conversations.states()
    show_exchange(mia, states["answering"])
    page = mia.page
    sent: list[str] = []
    page._start = lambda text, attached_work: sent.append(text)
    mia.type("ask.question", "Why?")
    QTest.keyClick(page.composer, Qt.Key.Key_Return)
    assert "will be sent after this answer" in mia.visible_text()
    assert (sent, page.composer.trimmed_text) == ([], "Why?")
    QTest.keyClicks(page.composer, typed_later)

    page._chat.states[0] = states[ending]
    page._on_change(0)
    mia.settle()

    assert sent == (["Why?"] if is_sent else [])
    assert page.composer.trimmed_text == ("" if is_sent else f"Why?{typed_later}")
    assert "will be sent" not in mia.visible_text()


def _buttons(card: ExchangeCard):
    return [button for button in card.findChildren(QPushButton) if button.isVisible()]


def test_enter_sends_valid_question_and_shift_enter_adds_line(mia: Actor) -> None:
    composer = mia.freeze_page().composer
    mia.page.show_tutor_state(READY)
    sent: list[str] = []
    mia.page._start = lambda text, attached_work, confirmed=False: sent.append(text)
    composer.setFocus()
    QTest.keyClicks(composer, "first")
    QTest.keyClick(composer, Qt.Key.Key_Return, Qt.KeyboardModifier.ShiftModifier)
    QTest.keyClicks(composer, "second")
    QTest.keyClick(composer, Qt.Key.Key_Return)
    assert sent == ["first\nsecond"]
    composer.setPlainText("x" * (api.MAX_QUESTION_LENGTH + 1))
    QTest.keyClick(composer, Qt.Key.Key_Return)
    assert len(sent) == 1
    mia.wait_for_text("2,001 of 2,000")
    composer.clear()
    QTest.keyClick(composer, Qt.Key.Key_Return)
    assert len(sent) == 1


def test_unsent_question_survives_navigation(mia: Actor) -> None:
    route = mia.window.shell._route
    mia.page.composer.setPlainText("Half a question")
    mia.window.shell.navigate(Route("grades"))
    mia.settle()
    mia.window.shell.navigate(route)
    mia.wait_until(lambda: mia.page.is_loaded and mia.page.composer.toPlainText() == "Half a question")


def test_a_question_answered_after_leaving_the_page_is_not_restored(mia: Actor) -> None:
    route = mia.window.shell._route
    page = mia.page
    chat = page._chat
    mia.run.until(
        lambda: page._state is not None and page._state.state == "ready", timeout_s=INDEXING_TIMEOUT_S
    )
    mia.settle()
    page.composer.setPlainText("What is a loop?")
    page.ask()
    mia.window.shell.navigate(Route("grades"))
    mia.wait_until(lambda: chat.states and chat.states[0].exchange is not None)
    mia.settle()
    mia.window.shell.navigate(route)
    mia.wait_until(lambda: mia.page.is_loaded and mia.page._autosave._is_loaded)
    assert mia.page.composer.toPlainText() == ""


def test_answer_from_records_is_refreshed_and_links_to_assignment(mia: Actor) -> None:
    details, user_id = load_course(mia), mia.window.session.person.number
    fields = {
        "author": user_id,
        "course": details.row.course,
        "assignment": details.assignments[0].assignment,
    }
    exchange = sample_conversations.exchange(
        "when due", **sample_conversations.ANSWERED_FROM_RECORDS, **fields
    )
    card = show_exchange(mia, ExchangeState("when due").with_update(api.TutorAnswered(exchange, None)))
    assert "It is due on" not in mia.visible_text(card)
    mia.run(mia.page._chat.refresh_record_answers())
    assert "It is due on" in mia.visible_text(card)
    mia.press(f"{card.objectName()}.records.open")
    assert mia.page.objectName() == "page.assignment"


def test_shortcut_opens_the_message_to_the_instructor(mia: Actor) -> None:
    mia.press_keys("Ctrl+M")
    assert mia.dialog("ask_instructor").isVisible()


def test_citation_opens_page_with_passage_highlighted(mia: Actor) -> None:
    material = next(item for item in load_course(mia).materials if item.content.title.startswith("Counting"))
    state = ExchangeState("How many?").with_update(
        api.TutorAnswered(
            sample_conversations.exchange(sources=(sample_conversations.source(document=material.material),)),
            None,
        )
    )
    card = show_exchange(mia, state)
    source = mia.find(f"{card.objectName()}.source.1")
    source.setFocus()
    QTest.keyClick(source, Qt.Key.Key_Return)
    cited = mia.page.cited
    mia.wait_until(lambda: cited.reader.page == 3 and cited.reader.view.highlights)
    mia.settle()
    assert find_label_problems(mia.window) == []
    mia.press_keys("Esc")
    mia.wait_until(lambda: not cited.isVisible())
    assert mia.window.focusWidget() is source


def test_citation_keeps_its_place_in_a_long_chat(mia: Actor) -> None:
    material = next(item for item in load_course(mia).materials if item.content.title.startswith("Counting"))
    exchange = sample_conversations.exchange(
        sources=(sample_conversations.source(document=material.material),)
    )
    state = ExchangeState("How many are there? " * 20).with_update(api.TutorAnswered(exchange, None))
    for _exchange in range(12):
        show_exchange(mia, state)
    mia.settle()
    scroll = mia.page._scroll
    source = mia.find("ask.exchange.8.source.1")
    scroll.verticalScrollBar().triggerAction(QScrollBar.SliderAction.SliderToMinimum)
    scroll.ensureWidgetVisible(source)

    def source_top() -> int:
        return source.mapTo(scroll, QPoint()).y()

    top = source_top()
    QTest.mouseClick(source, Qt.MouseButton.LeftButton)
    cited = mia.page.cited
    mia.wait_until(lambda: cited.reader.view.highlights)
    mia.settle()
    assert source_top() == top
    cited.close_panel()
    mia.settle()
    assert source_top() == top


def test_citation_highlights_passage_in_assignment_text(mia: Actor) -> None:
    assignment = load_course(mia).assignments[0]
    quote = assignment.content.text.split(". ")[0]
    source = replace(
        sample_conversations.source(document=assignment.assignment, page=0, quote=quote),
        kind=DocumentKind.ASSIGNMENT,
    )
    mia.page.open_source(source)
    mia.wait_until(lambda: mia.page.cited.text.extraSelections())
    (mark,) = mia.page.cited.text.extraSelections()
    assert mark.cursor.selectedText() == quote


def test_privacy_notice_is_shown_with_composer(mia: Actor) -> None:
    readers = "Your instructors and teaching assistants can read this conversation."
    assert mia.page.privacy_note.isVisible()
    assert readers in mia.page.privacy_note.text()
    assert readers in mia.page.composer.accessibleDescription()


def test_emergency_help_is_available_when_tutor_is_off(mia: Actor) -> None:
    mia.freeze_page().show_setting(TutorPolicyRow(TutorMode.OFF, "Test today.", None, 60))
    mia.press("ask.get_help", settle=False)
    mia.wait_for_text("112")
    mia.wait_for_text("Nobody is notified unless you choose to tell an instructor.")
    mia.press("ask.get_help", settle=False)
    assert "112" not in mia.visible_text()


def test_disabled_tutor_shows_reason_and_blocks_questions(mia: Actor) -> None:
    mia.freeze_page().show_tutor_state(READY)
    mia.page.composer.setPlainText("A question")
    assert mia.page._ask_button.isEnabled()
    mia.page.show_setting(TutorPolicyRow(TutorMode.OFF, "Test today.", None, 60))
    mia.wait_for_text("The tutor is turned off. Note from your instructor: Test today.")
    assert not mia.page._ask_button.isEnabled()
    mia.choose_menu_item("ask.actions", "ask.instructor")
    assert mia.dialog("ask_instructor").isVisible()


def test_declined_question_is_escalated_with_citations(mia: Actor, open_app) -> None:
    material = next(item for item in load_course(mia).materials if item.content.title.startswith("Counting"))
    fields = {
        **sample_conversations.DECLINED,
        "sources": (sample_conversations.source(document=material.material),),
    }
    question = "May I hand in a drawing on paper?"
    mia.page.composer.setPlainText("And what is a")
    card = show_exchange(
        mia,
        ExchangeState(question).with_update(
            api.TutorAnswered(sample_conversations.exchange(question, **fields), None)
        ),
    )
    mia.press(f"{card.objectName()}.instructor", settle=False)
    dialog = mia.dialog("ask_instructor")
    assert dialog.text.toPlainText() == question
    assert dialog.include_pages.isChecked()
    assert "Only you and course staff" in mia.visible_text(dialog)
    assert dialog.visibility_note.text() == "Your instructors can read that conversation either way."
    assert find_label_problems(dialog) == []
    dialog.link_conversation.setChecked(False)  # this conversation was never in the ledger
    mia.press("ask_instructor.ok", settle=False)
    mia.wait_until_closed("ask_instructor")
    assert mia.page.composer.trimmed_text == "And what is a", "the unsent question must be kept"
    (posted,) = [
        item for item in mia.run(questions_api.list_own_threads(mia.window.session)) if item.text == question
    ]
    thread = mia.run(questions_api.load_thread(mia.window.session, question=posted.question))
    assert [page.page for page in thread.posts[0].pages] == [3]


def test_confirming_borderline_question_resends_it(mia: Actor) -> None:
    started: list[tuple[str, bool]] = []
    mia.page._start = lambda text, attached_work, confirmed=False: started.append((text, confirmed))
    state = sample_conversations.states()["borderline"]
    show_exchange(mia, state)
    mia.press("ask.exchange.1.yes", settle=False)
    assert started == [(state.question, True)]


def test_only_match_has_its_best_sentence_in_bold_and_cannot_be_confirmed(mia: Actor) -> None:
    source = Source(9, 3, "Ice floats. It is less dense.", emphasis=(12, 29))
    state = replace(sample_conversations.states()["borderline"], nearest=source, reason_code="only_match")
    show_exchange(mia, state)
    document = mia.find("ask.exchange.1.nearest.quote").document()
    assert document.find("dense").charFormat().font().bold()
    assert not document.find("floats").charFormat().font().bold()
    assert mia.page.findChild(QPushButton, "ask.exchange.1.yes") is None


def test_attached_work_is_sent_with_question(mia: Actor, tmp_path: Path) -> None:
    page, sent = mia.freeze_page(), []
    page.show_tutor_state(READY)
    page.show_setting(TutorPolicyRow(TutorMode.ON, "", None, 60))
    page._start = lambda text, attached_work, confirmed=False: sent.append((text, attached_work))
    mia.choose_menu_item("ask.actions", "ask.attach")
    draft = tmp_path / "draft.py"
    draft.write_text("print(total)\n")
    page.attachment.load_file(draft)
    mia.wait_until(lambda: page.attachment.attached_text == "print(total)")
    page.composer.setPlainText("is this right?")
    page.attachment.text.setPlainText("x" * 4_001)
    assert not page._ask_button.isEnabled()
    page.attachment.text.setPlainText("print(total)")
    page.ask()
    assert sent == [("is this right?", "print(total)")]
    assert not page.attachment.attached_text
    assert page.attachment.isHidden()


def test_pasted_screenshot_shows_recognised_text_before_sending(mia: Actor, tmp_path: Path) -> None:
    page = mia.freeze_page()
    scans.render_page("IndexError: list index out of range").crop((0, 0, 1600, 400)).save(
        tmp_path / "screen.png"
    )
    QGuiApplication.clipboard().setImage(QImage(str(tmp_path / "screen.png")))
    page.composer.setPlainText("what is wrong?")
    QTest.keySequence(page.composer, QKeySequence(QKeySequence.StandardKey.Paste))
    mia.wait_until(lambda: page.attachment.attached_text == "IndexError: list index out of range")
    assert page.attachment.isVisible()
    assert page.composer.trimmed_text == "what is wrong?"


@pytest.fixture
def answer(themed_app, qtbot) -> RichTextLabel:
    answer = RichTextLabel("answer", "Answer")
    qtbot.addWidget(answer)
    answer.resize(400, 40)
    answer.show()
    return answer


def test_streaming_keeps_html_literal_and_the_selection_intact(answer: RichTextLabel) -> None:
    answer.set_text("<b>not bold</b> ")
    assert answer.find("not bold")
    answer.set_text("<b>not bold</b> <img src=x> and **on**")
    assert answer.textCursor().selectedText() == "not bold"
    assert answer.toPlainText() == "<b>not bold</b> <img src=x> and on"
    before = answer.heightForWidth(400)
    answer.set_text(answer.text() + " and on" * 60)
    assert answer.heightForWidth(400) > before


def test_streaming_is_throttled_but_final_answer_renders_immediately(themed_app, qtbot, run: Runner) -> None:
    card = ExchangeCard("card", ExchangeActions(lambda _: None), "UTC")
    qtbot.addWidget(card)
    card.resize(600, 400)
    card.show()
    rendered: list[str] = []
    set_text: Callable[..., None] = card.answer.set_text
    card.answer.set_text = lambda text: (rendered.append(text), set_text(text))
    state = ExchangeState("?")
    for number in range(500):
        state = state.with_update(api.TextDelta(f"word{number} "))
        card.show_state_throttled(state)
    assert not rendered
    run.until(lambda: rendered)
    assert rendered == [state.text]
    card.show_state_throttled(state.with_update(api.TutorAnswered(sample_conversations.exchange(), None)))
    assert rendered[-1] == sample_conversations.GENERATED_ANSWER


@pytest.mark.parametrize("is_supported", [True, False])
def test_generated_text_is_shown_whole_if_any_is_supported(qtbot, is_supported: bool) -> None:
    text = "The range is always small. It is halved."
    spans = ((0, 26),) if is_supported else ((0, 26), (27, len(text)))
    card = ExchangeCard("card", ExchangeActions(lambda _source: None), "UTC")
    qtbot.addWidget(card)
    card.show_state(state_from_exchange(sample_conversations.exchange(text=text, unsupported=spans)))
    card.show()
    assert card._generated.isVisible() == is_supported
    assert card.answer.text() == (text if is_supported else "")
    assert not card.answer.extraSelections()
