"""Exports quiz attempts and results. An archive never has the answer key, which classmates may still face."""

from functools import partial

from lms_desktop.assessment.items import option_text
from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.assessment.text import item_html
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.personal_data.archive import ArchiveEntry
from lms_desktop.client.personal_data.context import PersonalItem, StudentCourseExport
from lms_desktop.client.quizzes.autosaves import AttemptAccess, AttemptAnswers, distinct_saves, read_autosaves
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions, load_student_questions
from lms_desktop.client.quizzes.review import read_review
from lms_desktop.client.quizzes.submitting import read_response_file
from lms_desktop.i18n import _
from lms_desktop.school.quizzes.quiz_records import QuizReview
from lms_desktop.school.quizzes.quizzes import AttemptSecret, list_attempts
from lms_desktop.school.submissions.submissions import SubmissionRow


async def export_attempt(
    export: StudentCourseExport, item: PersonalItem[AttemptSecret], entry: ArchiveEntry
) -> None:
    """Add an attempt's number and, while it is not submitted, its autosaved answers."""
    session = export.session
    quiz = await load_quiz(session, item.row.assignment)
    attempts = await session.query(list_attempts, quiz.assignment, export.student)
    for attempt in (row for row in attempts if row.attempt == item.row.item):
        entry.add(_("Attempt"), str(attempt.number))
        if attempt.added_minutes:
            entry.add(_("Minutes added"), str(attempt.added_minutes))
        if attempt.submission is None:
            access = {attempt.attempt: AttemptAccess(export.student, item.content.key)}
            saves = await read_autosaves(session, quiz, access)
            for save in distinct_saves(saves.get(attempt.attempt, ())):
                await export_answers(export, quiz.assignment, save.answers, entry, None)


async def export_answers(
    export: StudentCourseExport,
    assignment: int,
    answers: AttemptAnswers,
    entry: ArchiveEntry,
    submission: SubmissionRow | None,
) -> None:
    """Add an attempt's answers and uploaded files to an archive entry.

    If the questions cannot be loaded, that is listed as an omission and the answers appear in raw form.
    """
    prompts: dict[int, ItemPrompt] = {}
    with export.reading(entry.title, _("Questions")):
        prompts = await _load_prompts(export, assignment, answers.number)
    if answers.window_exits:
        entry.add(_("Times that the exam window was left"), str(answers.window_exits))
    responses = {item: Response(item) for item in prompts}
    responses.update((response.item, response) for response in answers.responses)
    for response in responses.values():
        prompt = prompts.get(response.item)
        _add_response(entry, prompt, response)
        for image in prompt.images if prompt else ():
            await export.add_file(entry, _numbered(entry, image.name), image.data)
        for file in response.files:
            read = partial(read_response_file, export.session, file, submission)
            await export.add_file(entry, _numbered(entry, file.name), read)


async def export_review(
    export: StudentCourseExport, item: PersonalItem[QuizReview], entry: ArchiveEntry
) -> None:
    """Add the points and comments for each question."""
    assignment = item.row.assignment
    review = await read_review(export.session, item.content)
    if not review.results:
        return
    if review.script is None:
        prompts = await _load_prompts(export, assignment, review.number)
    elif export.script_pages(assignment).keys() >= set(review.script.pages):
        prompts = {prompt.item: prompt for prompt, _origin in review.script.questions}
    else:  # They may be a classmate's answers.
        raise CannotDecryptError(_("The script has changed since it was scored."))
    quiz = await load_quiz(export.session, assignment)
    shows_feedback = item.row.student_key is not None and quiz.shows_answers(export.student)
    for response, result in review.results:
        _add_response(entry, prompts.get(response.item), response)
        entry.add(
            _("Points"), format_points(result.review.points), _("Withdrawn") if result.is_withdrawn else ""
        )
        entry.add(_("Feedback"), result.comment)
        if shows_feedback:
            entry.add(_("Feedback"), result.review.feedback, to_html=item_html)


async def _load_prompts(export: StudentCourseExport, assignment: int, number: int) -> dict[int, ItemPrompt]:
    """Return the questions of the student's attempt `number`, by item index.

    As in the app, a student can see a graded quiz's questions again only once their results are released.
    Until then, this raises `CannotDecryptError`.
    """
    session = export.session
    quiz = await load_quiz(session, assignment)
    if not export.is_own:
        questions = await load_staff_questions(session, quiz)
    elif quiz.settings.practice or await _has_results(export, assignment):
        questions = await load_student_questions(session, quiz)
    else:
        raise CannotDecryptError(_("This has not been released to you."))
    return {prompt.item: prompt for prompt in questions.draw(export.student, number)}


async def _has_results(export: StudentCourseExport, assignment: int) -> bool:
    reviews = export.current(QuizReview, assignment)
    return bool(reviews and (await read_review(export.session, reviews[0].content)).results)


def _add_response(entry: ArchiveEntry, prompt: ItemPrompt | None, response: Response) -> None:
    if prompt is None:
        entry.add(_("Answer"), *response.values)
        return
    entry.add(_("Question"), prompt.text, to_html=item_html)
    entry.add("", prompt.attribution)
    for index, field in enumerate(prompt.fields):
        if field.options:
            answer = [option_text(field, option) for option in response.chosen(len(field.options), index)]
            entry.add(_("Answer"), field.label, *answer, to_html=item_html)
        else:
            entry.add(_("Answer"), field.label, response.value(index))
    entry.add(_("Files"), *(file.name for file in response.files))


def _numbered(entry: ArchiveEntry, name: str) -> str:
    return f"{len(entry.files) + 1}/{portable_name(name)}"
