"""Terms in real windows: an administrator defines them, and a teacher and a student use them."""

import dataclasses
from pathlib import Path

from msgspec.structs import replace
from PySide6.QtGui import QGuiApplication

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule, store_scheme
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import sign_in
from tests.support.grades.terms import define_terms
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.gradebook_page import enter, mia


def open_gradebook(actor: Actor) -> int:
    courses = actor.run(list_courses(actor.window.session))
    course = next(row.course for row in courses if row.content.code.endswith("-1"))
    actor.window.shell.navigate(Route("gradebook", course))
    actor.settle()
    return course


def shown(actor: Actor) -> dict[str, int]:
    """Return the grid's visible columns by heading."""
    table = actor.page.table
    return {
        column.title.replace("\n", " / "): number
        for number, column in enumerate(table.rows.columns)
        if not table.isColumnHidden(number)
    }


def select(actor: Actor, heading: str) -> str:
    """Select Mia's cell in a column, and return its text."""
    table = actor.page.table
    table.setFocus()
    table.setCurrentIndex(table.rows.index(table.rows.rows.index(mia(actor)), shown(actor)[heading]))
    return str(table.currentIndex().data())


def choose(actor: Actor, name: str, text: str) -> None:
    box = actor.find(name)
    assert box.findText(text) >= 0
    box.setCurrentText(text)


def test_administrator_defines_repeats_deletes_and_restores_terms(open_app) -> None:
    ines = open_app("A").sign_in("ines")
    ines.window.shell.navigate(Route("school_settings"))

    def save() -> dict[int, str]:
        ines.press("terms.ok")
        ines.wait_until_closed("terms")
        return {term.id: term.name for term in ines.run(load_terms(ines.window.session))}

    ines.press("settings.terms")
    for _term in range(2):
        ines.press("terms.add")
    start = ines.find("terms.1.first")
    start.setDate(start.date().addDays(-1))
    ines.press("terms.ok")
    ines.wait_for_text("A term must end before the next one starts.")
    start.setDate(start.date().addDays(1))
    this_year = start.date()
    ines.press("terms.next_year")
    assert this_year.daysTo(ines.find("terms.1.first").date()) in (52 * 7, 53 * 7)
    assert find_label_problems(ines.dialog("terms")) == []
    terms = save()
    assert list(terms.values()) == ["Term 1", "Term 2", "Term 1", "Term 2"]
    first, second, *_next_year = terms

    ines.press("settings.terms")
    ines.type("terms.0.name", "Autumn")
    ines.press("terms.1.remove")
    ines.dialog("terms").close()
    ines.wait_until_closed("terms")
    ines.press("settings.terms")
    ines.wait_for_text("Your unsaved changes were restored.")
    assert terms.keys() - save().keys() == {second}

    ines.press("settings.terms")
    ines.choose_menu_item("terms.restore", "terms.restore.1")
    assert save() == terms | {first: "Autumn"}


def test_teacher_chooses_terms_and_weights_and_the_student_sees_the_same_totals(
    open_app, tmp_path: Path
) -> None:
    omar = open_app("A").sign_in("omar")
    course = open_gradebook(omar)
    assert "term" not in omar.visible_text().lower()
    assert not omar.page._period.isVisible()
    autumn, spring, summer = omar.run(define_terms(omar.run(sign_in(omar.school, "ines"))))
    omar.wait_for_text("not in any term")
    omar.wait_until(lambda: mia(omar).terms)
    assert [select(omar, f"Total / {name}") for name in ("Whole year", "Autumn", "Spring")] == [
        "88% (B)",
        "90% (A)",
        "–",
    ]

    undecided = omar.page.table.rows.book.items_without_term
    omar.press("gradebook.choose_terms")
    for item in undecided:
        choose(omar, f"scheme.term.{item.id}", "Spring" if item.title == "Participation" else "No term")
    omar.find("scheme.by_term").click()
    for term, weight in ((autumn, "40"), (spring, "60"), (summer, "0")):
        omar.type(f"scheme.term_weight.{term.id}", weight)
    assert find_label_problems(omar.dialog("scheme")) == []
    omar.press("scheme.ok")
    omar.press("grade_changes.ok")
    omar.wait_until(lambda: mia(omar).percent == 8400)  # 0.4 × 90 + 0.6 × 80
    assert "not in any term" not in omar.visible_text()

    choose(omar, "gradebook.term", "Spring")
    omar.choose_menu_item("gradebook.more", "gradebook.more.add")
    omar.type("column_dialog.title", "Oral")
    omar.press("column_dialog.ok")
    omar.wait_until_closed("column_dialog")
    columns = ["Participation / Out of 10", "Oral / Out of 10"]
    omar.wait_until(lambda: list(shown(omar)) == ["Total / Spring", *columns] and mia(omar).terms)
    select(omar, columns[1])
    QGuiApplication.clipboard().setText("6")
    omar.press_keys("Ctrl+V")
    omar.press("paste_grades.ok")
    omar.wait_until_closed("paste_grades")
    omar.wait_until(lambda: select(omar, columns[1]) == "6")
    omar.press("gradebook.release")
    omar.press("release_column.ok")
    omar.wait_until(lambda: mia(omar).percent == 7440)  # 0.4 × 90 + 0.6 × 64
    select(omar, "Total / Spring")
    omar.press_keys("Return")
    omar.wait_for_text("Grades for Mia Larsen")
    omar.window.shell.go_back()
    omar.settle()
    assert list(shown(omar)) == ["Total / Spring", *columns]
    omar.page.save_reports(tmp_path)
    omar.press("grade_reports.ok")
    omar.wait_until_closed("grade_reports")
    assert list(tmp_path.glob("*/mia - * - Spring (This year).pdf"))

    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("grades"))
    student.wait_for_text("Autumn: 90% (A) · Spring: 64% (D)")
    student.window.shell.navigate(Route("course_grades", course))
    student.wait_for_text("(90% × 40 + 64% × 60) / 100 = 74.4% (C)")
    choose(student, "course_grades.term", "Spring")
    student.wait_for_text("Total: Spring (This year)")
    assert [row.item.title for row in student.page.table.rows.rows] == ["Participation", "Oral"]


def test_replaced_term_choices_are_shown_and_restored(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    session = omar.window.session
    ines = omar.run(sign_in(omar.school, "ines"))
    _autumn, spring, _summer = omar.run(define_terms(ines))
    course = open_gradebook(omar)
    book = omar.page.table.rows.book
    item = next(item for item in book.items if item.title == "Participation")
    omar.run(set_staff(session, course=course, people=(session.person.number, ines.person.number)))
    omar.run(save_item_rule(ines, course, replace(item.rule, term=spring.id)))
    omar.run(store_scheme(session, course, replace(book.scheme, missing_as_zero=True), book.scheme_record))
    omar.wait_for_text("was replaced by an edit of an older copy: Grading scheme")

    omar.press("course.replaced_versions")
    assert "Term of Participation" in omar.visible_text(omar.find("replaced_versions"))
    omar.press("replaced_versions.ok")
    omar.press("grade_changes.ok")
    omar.wait_until(lambda: "was replaced" not in omar.visible_text())
    scheme = omar.run(load_scheme(session, course))
    assert (scheme.rule_for(item.id).term, scheme.missing_as_zero) == (spring.id, True)


def test_status_line_is_readable_on_a_laptop_with_terms(open_app) -> None:
    ines = open_app("B").sign_in("ines")
    ines.run(define_terms(ines.window.session))
    omar = open_app("A").sign_in("omar")
    omar.window.resize(1366, 768)
    open_gradebook(omar)
    omar.page._show_status("Some of your changes are waiting to sync.")
    omar.settle()
    assert omar.find("gradebook.term_grades").isVisible()
    assert omar.page._status.text() == omar.page._status.full_text


def test_release_names_the_assignment_and_shows_the_totals_of_its_term(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    omar.run(define_terms(omar.run(sign_in(omar.school, "ines"))))
    open_gradebook(omar)
    heading = next(heading for heading in shown(omar) if select(omar, heading) == "18")
    enter(omar, "10")
    omar.press("gradebook.release")
    dialog = omar.dialog("release")
    omar.wait_for_text("Totals are for Autumn")
    assert heading.split(" / ")[0] in omar.visible_text(dialog)
    assert "skipped" not in omar.visible_text(dialog)
    (line,) = (line for line in dialog.table.rows.rows if line.row.student == mia(omar).student)
    cells = {column.title: column.text(line) for column in dialog.table.rows.columns}
    assert (cells["Total before"], cells["Total after"]) == ("90% (A)", "50% (F)")


def test_gradebook_opens_on_the_current_term_with_one_total(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    omar.run(define_terms(omar.run(sign_in(omar.school, "ines"))))
    course = open_gradebook(omar)

    def other_than_grades() -> list[str]:
        return [heading for heading in shown(omar) if "Out of" not in heading]

    assert other_than_grades() == ["Total / Autumn"]
    choose(omar, "gradebook.term", "Whole year")
    totals = [f"Total / {name}" for name in ("Whole year", "Autumn", "Spring", "Summer")]
    assert other_than_grades() == totals
    select(omar, list(shown(omar))[-1])
    QGuiApplication.clipboard().setText("4\t3")
    omar.press_keys("Ctrl+V")
    omar.wait_for_text("do not fit in the gradebook")

    omar.choose_menu_item("gradebook.more", "gradebook.more.extras")
    omar.window.shell.navigate(Route("course_grades", course, item=mia(omar).student))
    omar.window.shell.go_back()
    omar.settle()
    assert other_than_grades() == [*totals, "Final override / % or grade", "Read", "Username"]
    table = omar.page.table
    book = table.rows.book
    long_name = "maria.fernanda.oliveira"
    table.show_book(dataclasses.replace(book, lines=[mia(omar)._replace(username=long_name)]))
    assert table.columnWidth(table.rows.columnCount() - 1) > table.fontMetrics().horizontalAdvance(long_name)
