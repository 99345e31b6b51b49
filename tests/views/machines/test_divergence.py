"""How the UI reports diverged machines, rebuilds them and blocks writes."""

import asyncio
import contextlib
from dataclasses import replace

import pytest
from msgspec import structs

from lms_desktop.client.courses import announcements
from lms_desktop.client.errors import ClientError, NodeRequestError
from lms_desktop.client.machines import machines
from lms_desktop.node.machine.alarms import make_alarm
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school.courses.announcements import Announcement
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor


@pytest.fixture
def ines(open_app) -> Actor:
    return open_app("C").sign_in("ines")


@pytest.mark.usefixtures("cluster")
def test_diverged_machine_is_named_in_warning(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.freeze_page()
    overview = ines.run(machines.load_overview(page.session))
    assert not any(row.diverged_at for row in overview.machines)
    assert not page._rebuild.isVisible()
    other = next(row for row in overview.machines if not row.is_local)
    diverged = structs.replace(other, diverged_at=7)
    rows = tuple(diverged if row is other else row for row in overview.machines)
    page.show_machines(replace(overview, machines=rows))
    assert f"The records on {other.name} differ" in page._divergence.text()
    assert "Mismatch" in [page.table.rows.index(row, 4).data() for row in range(len(rows))]
    assert not page._rebuild.isVisible(), "a rebuild is offered only on the diverged machine"
    assert find_label_problems(ines.window) == []


@pytest.mark.usefixtures("cluster")
def test_local_ledger_is_rebuilt_after_confirmation(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.freeze_page()
    overview = ines.run(machines.load_overview(page.session))
    diverged = structs.replace(overview.status, alarms=(make_alarm(Alarm.STATE_DIVERGED, index=7),))
    page.show_machines(replace(overview, status=diverged))
    assert find_label_problems(ines.window) == []
    before = ines.run(page.session.status())
    nonce = ines.run(page.session.link.hello()).nonce
    ines.press_keys("Alt+B")
    dialog = ines.dialog("machines.rebuild_ask")
    assert find_label_problems(dialog) == []
    assert "are set aside" in ines.visible_text(dialog)
    ines.press("machines.rebuild_ask.ok", settle=False)
    ines.wait_until_closed("machines.rebuild_ask")

    async def wait_for_rebuild() -> None:
        while True:
            with contextlib.suppress(ClientError):  # The node is restarting.
                if (await page.session.link.hello()).nonce != nonce:
                    status = await page.session.status()
                    if status.role in ("voter", "leader") and status.applied >= before.applied:
                        return
            await asyncio.sleep(0.05)

    ines.run(wait_for_rebuild(), timeout_s=60.0)


def test_checkpoint_mismatch_blocks_writes(ines: Actor) -> None:
    shell = ines.window.shell
    checkpoints = shell.session.checkpoints
    ines.run(checkpoints.check())
    checkpoints._highest_seen = replace(checkpoints.highest_seen, head=bytes(32))
    shell.refresh_status()
    ines.wait_until(lambda: "does not match your previous session" in shell.status_banner.text())
    assert shell.status_banner.isVisible()
    with pytest.raises(NodeRequestError, match="does not match your previous session"):
        ines.run(announcements.publish(shell.session, course=0, content=Announcement("No", "Nothing.")))
