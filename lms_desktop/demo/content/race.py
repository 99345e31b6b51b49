"""The tour's lesson: a page with a turtle race, and a round of questions about it."""

from typing import Final

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import MAX_ATTEMPTS, FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.courses import drafts
from lms_desktop.client.lessons.questions import choice_key
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.demo.content.timeline import Classroom
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.quizzes.bank import QuizDraft

PROGRAM: Final = """from turtle import Turtle

secret = 12  # Try any number from 1 to 15.


def guess(runner, number, lane):
    runner.goto(number * 38 - 300, lane)
    runner.dot(8)
    runner.write(number, font=("Arial", 14))


red, blue = Turtle("turtle"), Turtle("turtle")
for runner, colour, lane in (red, "red", 50), (blue, "blue", -50):
    runner.color(colour)
    runner.speed(2)
    runner.teleport(-300, lane)

low, high = 1, 15
for number in range(1, secret + 1):
    guess(red, number, 50)
    if low <= high:
        middle = (low + high) // 2
        guess(blue, middle, -50)
        if middle <= secret:
            low = middle + 1
        if middle >= secret:
            high = middle - 1
"""
PAGE: Final = Material(
    "The turtle race",
    text="Two turtles look for a secret number from 1 to 15.\n\n"
    "- **Red** tries 1, 2, 3 and so on.\n- **Blue** always tries the middle of what is left.\n\n"
    f"Who needs fewer guesses?\n\n```python\n{PROGRAM}```",
)
QUIZ_TITLE: Final = "Turtle race: three questions"
QUESTIONS: Final = tuple(
    QuizItem(text, choice_key(options, correct), category="Turtle race")
    for text, options, correct in (
        ("The secret is from 1 to 15. At most how many guesses does Blue need?", ("3", "4", "8", "15"), 1),
        ("For which secret does Red need fewer guesses than Blue?", ("1", "8", "12", "15"), 0),
        ("The track grows to 1,000 numbers. At most how many guesses now?", ("4", "10", "267", "500"), 1),
    )
)


async def prepare_lesson(classroom: Classroom, bank: ItemBank) -> None:
    """Publish the page. The quiz stays a draft, so that the class has not seen its answers."""
    await drafts.publish(classroom.instructor, course=classroom.course, content=PAGE)
    questions, _result = await bank.add(QUESTIONS)
    plan = QuizPlan(tuple(map(FixedQuestion, questions)), QuizSettings(practice=True, attempts=MAX_ATTEMPTS))
    await save_quiz_draft(bank, random_id(), QuizDraft(QUIZ_TITLE, plan=plan))
