"""The first term's grades and comments, and the report cards that the class teacher has finished so far."""

from typing import Final

from lms_desktop.client.report_cards import class_cards, issuing, signing
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.demo.content.people import seat_number
from lms_desktop.demo.content.terms import SECOND_TERM_DAY
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time
from lms_desktop.school.gradebook.terms import SchoolTerm

# (minimum percentage, comments to choose from), from the highest course total to the lowest.
_ALGORITHMS_COMMENTS: Final = (
    (
        85,
        (
            "{name} writes precise steps and explains why they work. Harder problems would be welcome now.",
            "An excellent start. {name} tests the unusual cases without being asked, and helps others to.",
            "{name} counts steps with confidence, and gives clear reasons. Keep asking good questions.",
        ),
    ),
    (
        70,
        (
            "{name} understands both searches well. The next step is to test a program on an empty list.",
            "A good term. {name} finds the right method, and should now say why it always stops.",
            "{name} works carefully and explains ideas well to a partner. Checking each count would help.",
        ),
    ),
    (
        55,
        (
            "{name} follows an algorithm reliably. Tracing loops on paper will make writing them easier.",
            "{name} has the main ideas, but often leaves out a step. Trying a small example first will help.",
        ),
    ),
    (
        0,
        (
            "{name} has found this term hard. Starting each task in class, with help, is the next step.",
            "{name} has good ideas in class, but the written work does not show them yet. We will practise.",
        ),
    ),
)
_BIOLOGY_COMMENTS: Final = {
    "mia": "Mia's notes from the shore walk were careful and well drawn. She asks thoughtful questions.",
    "nora": "Nora is a keen observer. She should record her measurements as she makes them.",
    "zofia": "Zofia identified more species than we had on our list, and labelled each one clearly.",
    "amara": "Amara links what she sees on the shore to what she has read. An excellent start.",
    "kofi": "Kofi works well in a team. His sketches need a scale.",
    "linh": "Linh keeps accurate notes, and could share her ideas with the class more often.",
}
"""Term comments by username. Two students are left out, so that the demo has missing grades."""
_TUTOR_COMMENTS: Final = {
    "mia": "Mia has settled in very well, and is generous with her time when a classmate is stuck.",
    "ingrid": "Ingrid is friendly and well liked. A fixed time for homework would help her next term.",
    "lucas": "Lucas brings curiosity to everything, and has started a chess club at lunchtime.",
    "mateo": "Mateo represents the class on the student council with good sense.",
}
"""The class teacher's comments, by username. Only these students' report cards are released."""


def schedule(
    timeline: Timeline, term: SchoolTerm, *, algorithms: Classroom, biology: Classroom, form: Classroom
) -> None:
    """Schedule the reports on `term` for the first days of the next one."""
    timeline.at(school_time(SECOND_TERM_DAY, "15:30"), _issue_algorithms, algorithms, term)
    timeline.at(school_time(SECOND_TERM_DAY + 1, "15:45"), _issue_biology, biology, term)
    timeline.at(school_time(SECOND_TERM_DAY + 3, "16:20"), _release_cards, form, term)


async def _issue_algorithms(classroom: Classroom, term: SchoolTerm) -> None:
    sheet = await issuing.load_term_sheet(classroom.instructor, course=classroom.course, term=term)
    for line in sheet.lines:
        sheet.drafts.edit(line.student, ReportText(comment=_comment_on_total(line)))
    (await issuing.issue_reports(classroom.instructor, sheet, sheet.lines)).raise_if_rejected()


def _comment_on_total(line: issuing.TermLine) -> str:
    assert line.figures is not None
    percent = (line.figures.term.percent or 0) // 100
    choices = next(choices for least, choices in _ALGORITHMS_COMMENTS if percent >= least)
    template = choices[seat_number(line.tutee.username) % len(choices)]
    return template.format(name=line.tutee.name.split()[0])


async def _issue_biology(classroom: Classroom, term: SchoolTerm) -> None:
    sheet = await issuing.load_term_sheet(classroom.instructor, course=classroom.course, term=term)
    lines = [line for line in sheet.lines if line.tutee.username in _BIOLOGY_COMMENTS]
    for line in lines:
        sheet.drafts.edit(line.student, ReportText(comment=_BIOLOGY_COMMENTS[line.tutee.username]))
    (await issuing.issue_reports(classroom.instructor, sheet, lines)).raise_if_rejected()


async def _release_cards(form: Classroom, term: SchoolTerm) -> None:
    tutor = form.instructor
    sheet = await class_cards.load_card_sheet(tutor, course=form.course, term=term)
    lines = [line for line in sheet.lines if line.tutee.username in _TUTOR_COMMENTS]
    for line in lines:
        sheet.comments.edit(line.student, ReportText(comment=_TUTOR_COMMENTS[line.tutee.username]))
    await sheet.comments.save()
    await signing.release_cards(tutor, await signing.sign_cards(tutor, sheet, lines))
