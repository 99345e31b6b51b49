"""Back up and restore in real windows: the administrator's screen, and the choice on a new computer."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.demo.school import DemoSchool
from lms_desktop.demo.seats import make_seats
from tests.e2e.kit import recovery_key
from tests.views.actor import Actor
from tests.views.gate import faults
from tests.views.runner import Runner

pytestmark = pytest.mark.slow


@pytest.fixture
def lone(run: Runner, tmp_path: Path) -> Iterator[DemoSchool]:
    """A school of one machine, and a second seat, which has none."""
    school = DemoSchool(tmp_path / "lab", ("A",))
    try:
        run(school.found(), timeout_s=60)
        school.seats = (*school.seats, *make_seats(tmp_path / "new", ("N",)))
        school.seats[1].start()
        run(school.seats[1].ready(), timeout_s=60)
        yield school
    finally:
        school.close()


def test_a_school_is_backed_up_and_brought_back_by_hand(
    lone: DemoSchool, run: Runner, tmp_path: Path
) -> None:
    share = tmp_path / "share"
    share.mkdir()
    ines = Actor(lone, run, "A").sign_in("ines")
    ines.press("nav.backup", settle=False)
    page = ines.page
    ines.waits(lambda: "robbed" in page._warning.text())
    assert not page._now.isEnabled()
    ines.waits(lambda: page._none.isVisible() and not page.table.isVisible())

    ines.press("backup.save", settle=False)
    ines.reads("Saved: this computer makes no backups.")

    ines.type("backup.folder", str(tmp_path / "missing"))
    ines.press("backup.save", settle=False)
    ines.press("backup.now", settle=False)
    ines.waits(lambda: "cannot be used" in page._failure.text())

    ines.type("backup.folder", str(share))
    ines.press("backup.save", settle=False)
    ines.waits(lambda: not page._failure.text())
    ines.press("backup.now", settle=False)
    ines.waits(lambda: "1 person" in page._covers.text() and len(page.table.rows.rows) == 1)
    assert page.table.isVisible()
    assert not page._none.isVisible()
    page.table.select(page.table.rows.rows[0].name)
    ines.press("backup.check", settle=False)
    ines.waits(lambda: "as it was written" in page._checked.text())
    assert page._warning.isHidden()

    new = Actor(lone, run, "N")
    new.press("welcome.bring_back", settle=False)
    view = new.find("back.go")
    assert not view.isEnabled()
    new.press("back.choose", settle=False)
    new.choose_file(share)
    new.waits(view.isEnabled)
    assert faults(new.window) == []
    new.type("back.key", recovery_key(lone.folder / "recovery-kit.pdf"))
    new.type("back.login", "ines")
    new.type("back.passphrase", "not the right words")
    new.press("back.go", settle=False)
    new.reads("The passphrase is not right")
    new.type("back.passphrase", next(each.passphrase for each in lone.people))
    new.press("back.go", settle=False)
    new.waits(new.window.sign_in_view.isVisible)
    new.sign_in("ines")
    assert new.window.session is not None
    assert new.find("nav.backup")
    for actor in (ines, new):
        actor.leave()
