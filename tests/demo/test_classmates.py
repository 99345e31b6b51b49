"""How the demo's sample students answer the user's questions."""

import pytest

from lms_desktop.assessment.prompts import Response
from lms_desktop.client.lessons import questions
from lms_desktop.client.lessons.questions import PollQuestion
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.lessons.verdicts import is_correct
from lms_desktop.demo.content import race
from lms_desktop.demo.content.people import CLASS
from lms_desktop.demo.launcher.classmates import choose_answer
from lms_desktop.school.lessons import LessonPoll


def answers_to(question: PollQuestion) -> list[str | None]:
    poll = Poll(1, 1, LessonPoll(question.prompt, 0))
    usernames = [*(student.username for student in CLASS), "a student whom the user added"]
    return [choose_answer(username, poll, question.key) for username in usernames]


@pytest.mark.parametrize(
    "question", [*map(questions.bank_question, race.QUESTIONS), questions.number_question("Half of 8?", "4")]
)
def test_most_of_the_class_is_right_but_not_all(question: PollQuestion) -> None:
    verdicts = [is_correct(question.key, Response(0, (text or "",))) for text in answers_to(question)]
    assert len(verdicts) / 2 < verdicts.count(True) < len(verdicts)


def test_without_a_key_they_guess_an_option_and_leave_words_to_the_user() -> None:
    assert set(answers_to(questions.choice_question())) == {"0", "1", "2", "3"}
    assert set(answers_to(questions.text_question())) == {None}
