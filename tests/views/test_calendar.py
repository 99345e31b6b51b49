"""The calendar of due dates, and its export."""

from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import icalendar
import pytest

from lms_desktop.client.courses.extensions import grant_extension, set_exemption
from lms_desktop.client.overview.calendar import load_calendar, to_icalendar
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.deadlines import DAY, to_local
from lms_desktop.views.calendar import CalendarButton, CalendarPage
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.runner import Runner
from tests.views.school import open_session


def test_extension_moves_only_that_students_date_and_its_exported_event(
    school: DemoSchool, open_app: Callable[..., Actor], run: Runner, tmp_path: Path
) -> None:
    omar, yusuf = (run(open_session(school, name)) for name in ("omar", "yusuf"))
    mia = open_app("A").sign_in("mia")
    session = mia.window.session
    entries, classmates = run(load_calendar(session)), run(load_calendar(yusuf))
    assert len({entry.course.course for entry in entries}) > 1
    last = entries[-1]
    assignment, until = last.row.assignment, last.due + 70 * DAY
    before = icalendar.Calendar.from_ical(to_icalendar(entries, session.cluster_id, 0)).events
    mia.press("nav.calendar")
    mia.page.show_month(to_local(until, session.zone).date())
    assert not mia.page.findChildren(CalendarButton)

    run(
        grant_extension(
            omar, assignment=assignment, students=[session.person.number], due_ms=until, reason="Ill"
        )
    )
    name = f"calendar.entry.{assignment}.{until}"
    assert "Extended for you" in mia.find(name).accessibleName()
    assert find_label_problems(mia.page) == []
    assert run(load_calendar(yusuf)) == classmates
    taught = run(load_calendar(omar))
    dates = [(entry.due, entry.students) for entry in taught if entry.row.assignment == assignment]
    assert dates == [(last.due, ()), (until, (session.person.name,))]
    assert b"Mia" not in to_icalendar(taught, omar.cluster_id, 0)

    mia.press("calendar.export")
    mia.choose_file(tmp_path / "due.ics")
    mia.wait_for_text("Import it into your calendar app")
    after = icalendar.Calendar.from_ical((tmp_path / "due.ics").read_bytes()).events
    assert [event["uid"] for event in after] == [event["uid"] for event in before]
    assert len({event["uid"] for event in after}) == len(entries)
    assert after[-1].start == to_local(until, session.zone).replace(microsecond=0)
    assert after[-1]["sequence"] > before[-1]["sequence"]

    mia.press("calendar.next")
    mia.press("calendar.previous")
    mia.press(name)
    assert mia.page.assignment_id == assignment


def test_exempt_work_leaves_the_students_calendar(school: DemoSchool, run: Runner) -> None:
    omar, mia = (run(open_session(school, name)) for name in ("omar", "mia"))
    *others, last = run(load_calendar(mia))
    run(
        set_exemption(
            omar, assignment=last.row.assignment, students=[mia.person.number], exempt=True, reason=""
        )
    )
    assert run(load_calendar(mia)) == others


def test_weeks_start_as_in_the_school_and_include_the_coming_one(
    school: DemoSchool, open_app: Callable[..., Actor], run: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    omar, mia = run(open_session(school, "omar")), open_app("A").sign_in("mia")
    last = run(load_calendar(mia.window.session))[-1]
    due = to_local(last.due + 70 * DAY, omar.zone).replace(day=7, microsecond=0)
    assignment, until = last.row.assignment, int(due.timestamp()) * 1000
    students = [mia.window.session.person.number]
    run(grant_extension(omar, assignment=assignment, students=students, due_ms=until, reason="Ill"))
    monkeypatch.setattr(CalendarPage, "_today", lambda _page: due.date() - timedelta(7))
    mia.press("nav.calendar")
    mia.find(f"calendar.entry.{assignment}.{until}")
    assert "Fri\nSat\nSun" in mia.visible_text()
