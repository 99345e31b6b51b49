"""Screenshots of term grades and report cards. They add terms and a course, so they are taken last."""

from PySide6.QtGui import QAction
from PySide6.QtWidgets import QLineEdit, QPushButton

from lms_desktop.client.cohorts.memberships import load_dated_members
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.report_cards.class_cards import load_card_sheet
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.report_cards.figures import term_to_report
from lms_desktop.client.report_cards.issuing import load_term_sheet
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.cohorts.cohorts import list_cohorts
from lms_desktop.school.report_cards.seals import format_code
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.views.cohorts.class_teachers import ClassTeachersDialog, RecordsKeeperDialog
from lms_desktop.views.cohorts.cohorts import CohortsDialog
from lms_desktop.views.cohorts.membership_dates import CorrectDatesDialog, MemberDatesDialog
from lms_desktop.views.report_cards.card_view import CheckCardDialog
from lms_desktop.views.report_cards.dialogs import WithdrawCardsDialog
from lms_desktop.views.report_cards.school_dialogs import CloseTermDialog, open_card_style
from lms_desktop.views.report_cards.subject_dialogs import CorrectGradeDialog
from lms_desktop.views.screen.page import Route
from tests.screens.years import year_screens
from tests.support.grades.report_cards import add_tutor_group, issue_all, release_all
from tests.support.grades.terms import define_terms
from tests.views.barrier import wait_until_shown
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in

COMMENT = (
    "Mia explains her reasoning clearly and helps others. She should test her programs before submitting."
)


async def report_card_screens(camera: Camera, school: DemoSchool) -> None:
    ines, omar, mia, yusuf = [await open_session(school, name) for name in ("ines", "omar", "mia", "yusuf")]
    course = next(row.course for row in await list_courses(omar) if "Algorithms" in row.content.title)
    term = term_to_report(await load_terms(ines) or await define_terms(ines), await ines.now_ms(), ines.zone)
    groups = await ines.query(list_tutor_groups)
    group = groups[0].course if groups else await add_tutor_group(ines, ines, [mia, yusuf])
    await issue_all(
        omar, course, term, {mia: ReportText("", COMMENT), yusuf: ReportText("B+", "Steady work.")}
    )
    card, _other = await release_all(ines, group, term, {mia: "A very good term."})

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    await camera.capture_page("term-grades", window, Route("term_grades", course, "Term grades", term.id))
    (issue,) = window.findChildren(QAction, "term_grades.more.issue")
    issue.trigger()
    await camera.capture_open_dialog("term-grades-issue", window, "issue_grades")
    page = current_page(window)
    sheet = await load_term_sheet(omar, course=course, term=term)
    await camera.capture_dialog(
        "correct-grade", window, CorrectGradeDialog(page, page.context, sheet, sheet.lines[0])
    )
    await camera.capture_page("gradebook-with-terms", window, Route("gradebook", course))
    await window.shutdown()
    window.close()

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "ines")
    await camera.capture_page("report-cards", window, Route("report_cards", group, "Form 8B"))
    (subjects,) = window.findChildren(QAction, "report_cards.more.subjects")
    subjects.trigger()
    await camera.capture_open_dialog("report-cards-subjects", window, "class_subjects")
    (checklist,) = window.findChildren(QPushButton, "report_cards.checklist")
    checklist.click()
    await camera.capture_open_dialog("report-cards-checklist", window, "term_checklist")
    (release,) = window.findChildren(QPushButton, "report_cards.release")
    release.click()
    await camera.capture_open_dialog("report-cards-release", window, "sign_cards")
    page = current_page(window)
    await open_card_style(page, page.context)
    await camera.capture_open_dialog("report-card-settings", window, "card_style")
    await camera.capture_dialog("close-term", window, CloseTermDialog(page, page.context, [term]))
    signed = await load_card_sheet(ines, course=group, term=term)
    await camera.capture_dialog(
        "withdraw-card", window, WithdrawCardsDialog(page, page.context, signed, signed.lines[:1])
    )
    check = CheckCardDialog(page, page.context)
    check.open()
    (number,) = check.findChildren(QLineEdit, "check_card.number")
    number.setText(format_code(card.code))
    check.submit()
    await wait_until_shown(lambda: not check.tasks.running)
    await camera.capture_open_dialog("report-card-check", window, "check_card")
    await camera.capture_dialog("classes-teachers", window, CohortsDialog(page, page.context))
    cohort = next(row for row in await ines.query(list_cohorts) if group in row.courses)
    await camera.capture_dialog("class-teachers", window, ClassTeachersDialog(page, page.context, cohort))
    await camera.capture_dialog("records-keeper", window, RecordsKeeperDialog(page, page.context))
    await camera.capture_dialog("member-dates", window, MemberDatesDialog(page, page.context, course))
    member, *_others = await load_dated_members(ines, course)
    await camera.capture_dialog(
        "correct-dates", window, CorrectDatesDialog(page, page.context, course, member)
    )
    await camera.capture_page("transcripts", window, Route("transcripts"))
    await year_screens(camera, window)
    await window.shutdown()
    window.close()

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "mia")
    await camera.capture_page("grades-with-report-card", window, Route("grades"))
    await camera.capture_page("own-class", window, Route("course", group, "Form 8B", "own_cards"))
    await camera.capture_page("report-card", window, Route("report_card", term.id, "Report card"))
    await window.shutdown()
    window.close()
