"""Inspects and wipes what a node process has stored."""

import shutil

from lms_desktop.node.storage import log_storage
from lms_desktop.school.people.people import list_people
from tests.node.processes import NodeProcess


def people(machine: NodeProcess) -> set[str]:
    """Return the usernames in a machine's ledger."""
    return {row.username for row in machine.rows(list_people)}


def number_of(machine: NodeProcess) -> int:
    return machine.number or 0


def wipe_ledger(machine: NodeProcess) -> None:
    for path in machine.data.glob(f"{log_storage.LEDGER_FILE}*"):
        path.unlink()


def wipe_all(machine: NodeProcess) -> None:
    shutil.rmtree(machine.data)
    machine.data.mkdir()
