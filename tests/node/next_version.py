"""A simulated next release, with a new rules version, command, field and table and a changed rule.

Run its node with `python -m tests.node.next_version NODE-ARGUMENTS`.
"""

import sys
from typing import Annotated
from unittest.mock import patch

from lms_desktop import wire
from lms_desktop.cli.node import parse_options
from lms_desktop.node import cluster_member, node, service
from lms_desktop.node.replication import gossip
from lms_desktop.school.machines.lifecycle import SchoolEdit
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.rules import (
    COMMAND_SPECS,
    CommandContext,
    RuleResult,
    register_tables,
    rule,
    supported_rules_version,
)
from lms_desktop.school.schema import Command, Database, Text, single_line
from lms_desktop.wire import Since

VERSION = "99.0"
NEXT = supported_rules_version() + 1


class Note(Command):
    """A command that only the next version knows."""

    text: Text


Note.KIND = 170


class NewSchoolEdit(SchoolEdit):
    """An existing command with a field added in the next version."""

    motto: Annotated[str, single_line(100, allow_empty=True), Since(NEXT)] = ""


def _note(db: Database, command: Note, ctx: CommandContext) -> RuleResult:
    db.execute("INSERT INTO school_notes VALUES (?, ?)", (ctx.index, command.text))
    return RuleResult((ctx.index,), Changes.SCHOOL)


def _school_edit(db: Database, command: NewSchoolEdit, ctx: CommandContext) -> RuleResult:
    """Apply the changed rule, which appends the motto to the name and upper-cases it."""
    require_administrator(db, ctx)
    name = f"{command.name} {command.motto}".strip().upper()
    db.execute("UPDATE school_settings SET name = ?, zone = ?", (name, command.zone))
    return RuleResult((name, command.zone), Changes.SCHOOL, subject=name)


def install() -> None:
    """Patch this process to behave as the next version."""
    wire.RULES_VERSION = NEXT
    for module in (gossip, node, cluster_member):
        patch.object(module, "__version__", VERSION).start()
    register_tables(
        "CREATE TABLE IF NOT EXISTS school_notes (position INTEGER PRIMARY KEY, text TEXT NOT NULL)"
    )
    rule(Note, Note.KIND, "{who} tried to write a note.", "{who} wrote a note.", since=NEXT)(_note)
    COMMAND_SPECS[SchoolEdit.KIND].command = NewSchoolEdit
    rule(NewSchoolEdit, since=NEXT)(_school_edit)


if __name__ == "__main__":
    install()
    sys.exit(service.run(parse_options(sys.argv[1:])))
