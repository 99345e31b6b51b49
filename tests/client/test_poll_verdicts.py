"""The rule that judges a poll's answers, and the chart that must agree with it."""

import pytest

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.lessons.questions import number_question, text_question, with_code
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.lessons.totals import count_answers
from lms_desktop.client.lessons.verdicts import PollVerdict, TimedAnswer, is_correct, judge
from lms_desktop.school.lessons import LessonPoll

TWELVE = Numeric((NumericAnswer("12"),))
PARIS = ShortAnswer((WeightedAnswer("Paris", FULL_CREDIT), WeightedAnswer("Lyon", FULL_CREDIT // 2)))


def typed(text):
    return Response(0, (text,))


@pytest.mark.parametrize(
    ("key", "right", "wrong", "unmarked"),
    [
        (TWELVE, ["12", "24/2"], ["13"], ["12 million", "12k", "12 cm", "12%", "12π", "12 or 13", "twelve"]),
        (Numeric((NumericAnswer("*"),)), ["7"], [], ["abc"]),
        (Numeric(TWELVE.answers, (NumericUnit("m"),)), ["12 m", "12"], ["13 m"], ["12 kg"]),
        (Numeric(TWELVE.answers, form="simplified"), ["12"], [], ["24/2", "24/2 cm"]),
        (Numeric((NumericAnswer("1.5"),), significant_figures=3), ["1.50"], ["1.5"], []),
        (PARIS, ["Paris", "paris", "Paris."], ["Lyon", "Lyon.", "Rome"], []),
        (ShortAnswer((WeightedAnswer("CO", FULL_CREDIT),), case_sensitive=True), ["CO"], ["Co", "co"], []),
    ],
)
def test_an_answer_is_marked_without_guessing_and_the_chart_agrees(key, right, wrong, unmarked):
    verdicts = {text: is_correct(key, typed(text)) for text in (*right, *wrong, *unmarked)}
    assert verdicts == dict.fromkeys(right, True) | dict.fromkeys(wrong, False) | dict.fromkeys(unmarked)
    question = number_question() if isinstance(key, Numeric) else text_question()
    poll = Poll(1, 1, LessonPoll(question.prompt, 0))
    bars = count_answers(poll, key, list(map(typed, verdicts))).bars()
    assert sum(bar.count for bar in bars if bar.is_correct) == len(right)
    assert sum(bar.count for bar in bars if not bar.is_correct) == len(wrong) + len(unmarked)


def test_a_number_is_charted_without_the_words_after_it():
    poll = Poll(1, 1, LessonPoll(number_question().prompt, 0))
    texts = ("12 cm", "12cm", "12 million", "12", "12.0", "3 boring teachers")
    bars = count_answers(poll, TWELVE, list(map(typed, texts))).bars(())
    charted = [(bar.text, bar.count, bar.is_correct) for bar in bars]
    assert charted == [("12 …", 3, False), ("12", 2, True), ("3 …", 1, False)]


@pytest.mark.parametrize(
    ("also_in_time", "arrived_at", "counts"),
    [((), 0, False), ((1_500,), 9_000, True), (None, 900, True), (None, 1_100, False)],
)
def test_an_answer_with_a_later_time_counts_only_if_reveal_already_had_it(also_in_time, arrived_at, counts):
    poll = LessonPoll(text_question().prompt, 0, ended_at=1_000, also_in_time=also_in_time)
    answers = [TimedAnswer(1_500, arrived_at, typed("Paris")), TimedAnswer(800, 9_000, typed("Rome"))]
    expected = (
        PollVerdict(typed("Paris"), True)
        if counts
        else PollVerdict(typed("Rome"), False, has_late_answer=True)
    )
    assert judge(poll, PARIS, answers) == expected


def test_a_typed_questions_code_is_shown_as_it_was_typed():
    question = with_code(text_question("What is *printed*?"), "for i in a:\n\tprint('```', i < 3)\n")
    html = item_html(question.prompt.text)
    assert "<pre><code>for i in a:\n    print('```', i &lt; 3)\n</code></pre>" in html
    assert "<em>" not in html
