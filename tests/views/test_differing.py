"""A machine whose records differ: IT sees which, and rebuilds it; nobody works on a false one."""

import asyncio
import contextlib
from dataclasses import replace

import pytest
from msgspec import structs

from lms_desktop.client.courses import announcements
from lms_desktop.client.errors import ClientError, NodeRefused
from lms_desktop.client.machines import machines
from lms_desktop.node.machine.alarms import raised
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school.announcements import Announcement
from tests.views.actor import Actor
from tests.views.gate import faults


@pytest.fixture
def ines(seat) -> Actor:
    return seat("C").sign_in("ines")


@pytest.mark.usefixtures("cluster")
def test_a_machine_that_differs_is_named_with_what_to_do(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.still()
    shown = ines.run(machines.machines_page(page.session))
    assert not any(row.differs for row in shown.machines)
    assert not page._rebuild.isVisible()
    other = next(row for row in shown.machines if not row.here)
    false = structs.replace(other, differs=7)
    rows = tuple(false if row is other else row for row in shown.machines)
    page.show_machines(replace(shown, machines=rows))
    assert f"The records of {other.name} differ" in page._differing.text()
    assert "Differ" in [page.table.rows.index(row, 4).data() for row in range(len(rows))]
    assert not page._rebuild.isVisible(), "it is done at that machine"
    assert faults(ines.window) == []


def test_machines_that_new_functions_wait_for_are_named(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.still()
    shown = ines.run(machines.machines_page(page.session))
    assert not page._outdated.isVisible()
    page.show_machines(replace(shown, outdated=("PC-03", "PC-04")))
    assert "is updated on: PC-03, PC-04." in page._outdated.text()
    assert faults(ines.window) == []
    ines.press("machines.raise", settle=False)
    dialog = ines.dialog("machines.raise_ask")
    assert "PC-03, PC-04" in ines.texts(dialog)
    assert faults(dialog) == []
    ines.press("machines.raise_ask.cancel", settle=False)
    ines.closed("machines.raise_ask")


@pytest.mark.usefixtures("cluster")
def test_the_records_of_this_computer_are_rebuilt_once_that_is_confirmed(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.still()
    shown = ines.run(machines.machines_page(page.session))
    unsound = structs.replace(shown.status, alarms=(raised(Alarm.DIFFERS, index=7),))
    page.show_machines(replace(shown, status=unsound))
    assert faults(ines.window) == []
    before = ines.run(page.session.status())
    nonce = ines.run(page.session.link.hello()).nonce
    ines.keys("Alt+B")
    dialog = ines.dialog("machines.rebuild_ask")
    assert faults(dialog) == []
    assert "is kept beside its data" in ines.texts(dialog)
    ines.press("machines.rebuild_ask.ok", settle=False)
    ines.closed("machines.rebuild_ask")

    async def whole() -> None:
        while True:
            with contextlib.suppress(ClientError):  # it begins again
                if (await page.session.link.hello()).nonce != nonce:
                    status = await page.session.status()
                    if status.role in ("voter", "leader") and status.applied >= before.applied:
                        return
            await asyncio.sleep(0.05)

    ines.run(whole(), timeout_s=60.0)


def test_nobody_writes_on_a_computer_that_shows_another_school(ines: Actor) -> None:
    shell = ines.window.shell
    checkpoints = shell.session.checkpoints
    ines.run(checkpoints.look())
    checkpoints._seen = replace(checkpoints.seen, head=bytes(32))
    shell.refresh_status()
    ines.waits(lambda: "records differ from what you have seen" in shell.cut_off.text())
    assert shell.cut_off.isVisible()
    with pytest.raises(NodeRefused, match="records differ"):
        ines.run(announcements.publish(shell.session, course=0, content=Announcement("No", "Nothing.")))
