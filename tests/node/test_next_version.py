"""A class of this version and the next: it works, and who lacks the next rules stops before them."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.doctor.command import examine
from lms_desktop.protocol.local import GetDecision, ListMachines, Submit
from lms_desktop.school.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.school import RulesRaise, SchoolEdit, SchoolRow
from tests.node.next_version import NEXT, VERSION, NewSchoolEdit, Note
from tests.node.processes import Lab, Process, lab, until

pytestmark = pytest.mark.slow


def update(process: Process) -> None:
    """Install the next version on a machine."""
    process.stop()
    process.start(module="tests.node.next_version")


def name_on(machine: Process) -> str:
    return machine.rows(SchoolRow, "school")[0].name


@pytest.fixture
def three(tmp_path: Path) -> Iterator[Lab]:
    with lab(tmp_path, "ABC") as opened:
        yield opened


def test_a_mixed_class_works_and_goes_on_after_the_rules_are_raised(three: Lab) -> None:
    a, b, c = three.machines
    update(c)
    assert three.write(a, AnnouncementPublish(None, Announcement("Mixed", "Both versions take this."))) == 0
    assert three.write(c, SchoolEdit("Hill College", "Europe/Oslo")) == 0
    assert three.write(c, Note("Too early")) == Outcome.UNKNOWN_KIND
    three.agree()
    assert {name_on(machine) for machine in (a, b, c)} == {"Hill College"}

    before = a.state[0]
    raised = three.sign(RulesRaise(NEXT))
    c.call(Submit(raised.raw, None, ""))
    until(lambda: c.call(GetDecision(raised.author, raised.lane, raised.seq)))
    until(lambda: all("Update this machine" in machine.alarm for machine in (a, b)))
    (told,) = (each for each in examine(a.data) if "rules that this version" in each.what)
    assert (told.area, told.state) == ("outdated", Health.FAULT)
    assert "Update this machine" in told.fix
    assert not list(a.data.glob("evidence-*")), "nothing on it is broken"
    assert max(a.state[0], b.state[0]) < c.state[0]
    assert a.state[0] >= before
    assert three.write(c, Note("Now it is known")) == 0
    assert three.write(c, SchoolEdit("Lake College", "Europe/Oslo")) == 0

    def left_behind() -> bool:
        others = [each for each in c.call(ListMachines()).machines if each.version != VERSION]
        return len(others) == 2 and all(each.applied < c.state[0] for each in others)

    until(left_behind)
    update(b)
    update(a)
    three.agree(c.state[0])
    assert {name_on(machine) for machine in (a, b, c)} == {"LAKE COLLEGE"}
    until(lambda: not any(machine.alarm for machine in (a, b, c)))


def test_the_rules_rise_by_themselves_once_every_machine_is_updated(three: Lab) -> None:
    a, b, c = three.machines
    update(c)
    update(b)
    edit = NewSchoolEdit("Hill College", "Europe/Oslo", False, "", "by the lake")
    assert three.write(c, Note("Too early")) == Outcome.UNKNOWN_KIND
    assert three.write(c, edit) == Outcome.UNKNOWN_FIELD
    three.agree()
    update(a)
    until(lambda: three.write(a, Note("Now it is known")) == 0)
    assert three.write(b, edit) == 0
    three.agree()
    assert {name_on(machine) for machine in (a, b, c)} == {"HILL COLLEGE BY THE LAKE"}


def test_a_machine_put_back_to_the_version_before_stops(three: Lab) -> None:
    """It neither applies by rules that it lacks nor answers as if nothing were."""
    a, *others = three.machines
    for machine in three.machines:
        update(machine)
    until(lambda: three.write(a, Note("Known to all")) == 0)
    three.agree()
    others[0].stop()
    others[0].start()
    until(lambda: "Update this machine" in others[0].alarm)
    assert three.write(a, SchoolEdit("Sea College", "Europe/Oslo")) == 0
    assert others[0].state[0] < a.state[0]
    update(others[0])
    three.agree(a.state[0])
    until(lambda: not others[0].alarm)
