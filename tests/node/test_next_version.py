"""Rolling upgrades: mixed versions work together, and an outdated node halts at rules it lacks."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.doctor.checks import run_checks
from lms_desktop.protocol.local import GetCommandResult, ListMachines, Submit
from lms_desktop.school.courses.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.machines.lifecycle import RulesUpgrade, SchoolEdit, get_school
from lms_desktop.school.outcomes import Outcome
from tests.node.next_version import NEXT, VERSION, NewSchoolEdit, Note
from tests.node.processes import NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until


def update(process: NodeProcess) -> None:
    """Install the next version on a machine."""
    process.stop()
    process.start(command=(sys.executable, "-m", "tests.node.next_version"))


def name_on(machine: NodeProcess) -> str:
    return machine.rows(get_school)[0].name


@pytest.fixture
def three_nodes(tmp_path: Path) -> Iterator[ProcessCluster]:
    with process_cluster(tmp_path, "ABC") as cluster:
        yield cluster


def test_mixed_version_cluster_continues_after_rules_upgrade(three_nodes: ProcessCluster) -> None:
    a, b, c = three_nodes.machines
    update(c)
    assert (
        three_nodes.write(a, AnnouncementPublish(None, Announcement("Mixed", "Both versions take this.")))
        == 0
    )
    assert three_nodes.write(c, SchoolEdit("Hill College", "Europe/Oslo")) == 0
    assert three_nodes.write(c, Note("Too early")) == Outcome.UNKNOWN_KIND
    three_nodes.wait_for_convergence()
    assert {name_on(machine) for machine in (a, b, c)} == {"Hill College"}

    before = a.state[0]
    raised = three_nodes.sign(RulesUpgrade(NEXT))
    c.call(Submit(raised.raw, None, ""))
    until(lambda: c.call(GetCommandResult(raised.author, raised.client_session, raised.seq)))
    until(lambda: all("Install the latest version" in machine.alarm for machine in (a, b)))
    (finding,) = (item for item in run_checks(a.data) if "requires a newer version" in item.what)
    assert (finding.area, finding.state) == ("outdated", Health.FAULT)
    assert "Install the latest version" in finding.fix
    assert not list(a.data.glob("evidence-*")), "an outdated node is not corrupt"
    assert max(a.state[0], b.state[0]) < c.state[0]
    assert a.state[0] >= before
    assert three_nodes.write(c, Note("Now it is known")) == 0
    assert three_nodes.write(c, SchoolEdit("Lake College", "Europe/Oslo")) == 0

    def left_behind() -> bool:
        others = [item for item in c.call(ListMachines()).machines if item.version != VERSION]
        return len(others) == 2 and all(item.applied < c.state[0] for item in others)

    until(left_behind)
    update(b)
    update(a)
    three_nodes.wait_for_convergence(c.state[0])
    assert {name_on(machine) for machine in (a, b, c)} == {"LAKE COLLEGE"}
    until(lambda: not any(machine.alarm for machine in (a, b, c)))


def test_rules_upgrade_automatically_once_all_nodes_are_updated(three_nodes: ProcessCluster) -> None:
    a, b, c = three_nodes.machines
    update(c)
    update(b)
    edit = NewSchoolEdit("Hill College", "Europe/Oslo", motto="by the lake")
    assert three_nodes.write(c, Note("Too early")) == Outcome.UNKNOWN_KIND
    assert three_nodes.write(c, edit) == Outcome.INVALID
    three_nodes.wait_for_convergence()
    update(a)
    until(lambda: three_nodes.write(a, Note("Now it is known")) == 0)
    assert three_nodes.write(b, edit) == 0
    three_nodes.wait_for_convergence()
    assert {name_on(machine) for machine in (a, b, c)} == {"HILL COLLEGE BY THE LAKE"}


def test_downgraded_node_stops_applying(three_nodes: ProcessCluster) -> None:
    a, *others = three_nodes.machines
    for machine in three_nodes.machines:
        update(machine)
    until(lambda: three_nodes.write(a, Note("Known to all")) == 0)
    three_nodes.wait_for_convergence()
    others[0].stop()
    others[0].start()
    until(lambda: "Install the latest version" in others[0].alarm)
    assert three_nodes.write(a, SchoolEdit("Sea College", "Europe/Oslo")) == 0
    assert others[0].state[0] < a.state[0]
    update(others[0])
    three_nodes.wait_for_convergence(a.state[0])
    until(lambda: not others[0].alarm)
