"""Which machines make backups."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.backup.readiness import BackupReadiness
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState


@pytest.mark.parametrize(
    ("state", "has_quorum", "is_excluded"),
    [
        (MachineState.MEMBER, False, False),
        (MachineState.LEFT_BEHIND, True, False),
        (MachineState.LEFT_BEHIND, False, True),
        (MachineState.REMOVED, True, True),
    ],
)
def test_a_machine_that_was_left_behind_backs_up_only_with_a_quorum(
    tmp_path: Path, state: MachineState, has_quorum: bool, is_excluded: bool
) -> None:
    host: Any = SimpleNamespace(ledger=SimpleNamespace(outdated=False))
    status: Any = SimpleNamespace(quorum=has_quorum)
    values: Any = None
    readiness = BackupReadiness(tmp_path, host, Lifecycle(state), values, lambda: status)
    assert readiness.is_excluded == is_excluded
