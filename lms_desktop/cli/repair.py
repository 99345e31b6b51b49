"""`lms-desktop admin repair`, and the rehearsal of a repair with which a backup is tested."""

import argparse
import getpass
import sqlite3
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from datetime import datetime
from pathlib import Path

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.keys.key_chain import open_key_chain
from lms_desktop.client.machines import repair_summary as texts
from lms_desktop.client.machines.repair import Repair, RepairKeys, find_drives
from lms_desktop.client.machines.repair_summary import RepairSummary
from lms_desktop.client.people.recovery_kit import parse_recovery_key
from lms_desktop.i18n import _
from lms_desktop.node.machine.identity import start_boot
from lms_desktop.node.recovery.installation import STAGING_FOLDER
from lms_desktop.node.recovery.repair import RepairService, RepairSite
from lms_desktop.node.storage.database import connect_reader
from lms_desktop.node.storage.log_storage import LEDGER_FILE
from lms_desktop.protocol.repair import Closure, History
from lms_desktop.school.courses.courses import list_key_generations
from lms_desktop.school.courses.key_holders import list_course_keys
from lms_desktop.school.deadlines import load_zone
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.people.recovery_kit import get_course_kit
from lms_desktop.school.year_archives import list_year_archives
from lms_desktop.trust.keyring import kit_id
from lms_desktop.trust.primitives import EncryptionKey


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the subcommand's own arguments."""
    parser.add_argument(
        "sources",
        metavar=_("FOLDER"),
        type=Path,
        nargs="*",
        help=_("backup folders (default: all removable drives)"),
    )
    for option, description in (
        ("--lost", _("a computer that is lost for good, and is removed from the school")),
        ("--distrust", _("a stolen computer, which is removed and whose signatures are ignored")),
    ):
        parser.add_argument(option, metavar=_("NAME"), action="append", default=[], help=description)
    parser.add_argument(
        "--back-to",
        metavar=_("TIME"),
        type=datetime.fromisoformat,
        help=_("undo everything after this school time, such as 2027-03-01T14:00 (needs the recovery kit)"),
    )
    parser.add_argument(
        "--reopen",
        metavar=_("NUMBER"),
        type=int,
        nargs="+",
        action="extend",
        default=[],
        help=_("reopen the access with these numbers in the summary, because a thief ended it"),
    )
    parser.add_argument("--offline", action="store_true", help=_("do not ask other computers"))


def prompt_keys() -> RepairKeys:
    """Ask for the recovery key and an administrator's credentials, either of which may be left empty."""
    print(_("Enter the key from the recovery kit, or an administrator's username and passphrase."))
    recovery_key = getpass.getpass(_("Key from the recovery kit: "))
    username = input(_("Administrator username: ")).strip()
    return RepairKeys(recovery_key, username, getpass.getpass(_("Passphrase: ")) if username else "")


async def repair_school(link: NodeClient, keys: RepairKeys, options: argparse.Namespace) -> str:
    """Search, print the summary, and repair once it is confirmed. Return the closing message."""
    sources = [path.absolute() for path in options.sources] or await find_drives()
    repair = Repair.on_node(link, keys, sources, _show_progress)
    try:
        await repair.search((await link.hello()).cluster_id, use_network=not options.offline)
        excluded: set[int] = set()
        goes_back = options.back_to is not None
        histories = await repair.list_histories(goes_back=goes_back)
        signers = {history.signer_name for history in histories}
        while stolen := {each.signer for each in histories if each.signer_name in options.distrust}:
            excluded |= stolen
            histories = await repair.list_histories(excluded, goes_back=goes_back)
        history = _choose(histories)
        until_ms = None
        if when := options.back_to:
            until_ms = max(
                0, int(when.replace(tzinfo=when.tzinfo or load_zone(history.zone)).timestamp() * 1000)
            )
        summary = await repair.prepare(history, until_ms)
        names = {*options.lost, *options.distrust}
        if unknown := names - signers - {each.name for each in summary.plan.others}:
            raise InvalidInputError(
                _("Computer not found in this school."), location=", ".join(sorted(unknown))
            )
        reopened = _select_closures(summary, options.reopen)
        _confirm(summary, names, reopened)
        lost = [each.number for each in summary.plan.others if each.name in names]
        sign_in = await repair.approve(summary, lost, reopened)
        if sign_in is not None:
            print("\n" + _("Your passphrase: {passphrase}").format(passphrase=sign_in.passphrase))
            text = _("Write the passphrase down, close this terminal, and sign in as {username}.")
            print(text.format(username=sign_in.username), flush=True)
        await repair.finish(link)
    finally:
        await repair.cancel()
    if not keys.username and sign_in is None:
        print(_("If no administrator can sign in, first run “lms-desktop admin appoint”."))
    return _("{school} has been repaired.").format(school=summary.plan.school)


def _show_progress(text: str) -> None:
    if sys.stderr.isatty():
        print(text, file=sys.stderr)


def _choose(histories: Sequence[History]) -> History:
    if len(histories) == 1:
        return histories[0]
    print(_(texts.CONFLICT_WARNING))
    choices = {str(number): history for number, history in enumerate(histories, 1)}
    for number, history in choices.items():
        print(f"  {number}. {texts.describe_history(history)}")
    answer = input(_("Version to continue: ")).strip()
    if answer not in choices:
        raise InvalidInputError(_("No version was chosen, so nothing was changed."))
    return choices[answer]


def _select_closures(summary: RepairSummary, numbers: Sequence[int]) -> list[Closure]:
    closures = dict(enumerate(summary.closures, 1))
    if unknown := sorted(set(numbers) - set(closures)):
        raise InvalidInputError(
            _("The summary lists no access with this number."), location=", ".join(map(str, unknown))
        )
    return [closures[number] for number in numbers]


def _print_closures(summary: RepairSummary, reopened: Sequence[Closure]) -> None:
    print(_(texts.CLOSURES_HEADING))
    for number, (closure, line) in enumerate(
        zip(summary.closures, summary.describe_closures(), strict=True), 1
    ):
        text = _("NOT APPLIED: {line}").format(line=line) if closure in reopened else line
        print(f"  {number}. {text}")
    for line in summary.describe_closure_effects():
        print(line)
    print(_("If a thief made one of these changes, run the command again with --reopen and its number."))


def _confirm(summary: RepairSummary, lost: set[str], reopened: Sequence[Closure]) -> None:
    print(*summary.describe(), sep="\n")
    if summary.closures:
        _print_closures(summary, reopened)
    if summary.missing_files:
        print(_(texts.MISSING_FILES_WARNING), *summary.missing_files, sep="\n  ")
    if kept := [each.name for each in summary.absent if each.name not in lost]:
        print(_(texts.ABSENT_WARNING), *kept, sep="\n  ")
        print(_("They stay in the school unless you name them with --lost."))
    school = summary.plan.school
    if input(_("To confirm, type the school's name ({school}): ").format(school=school)).strip() != school:
        raise InvalidInputError(_("The school name does not match."))


async def rehearse(
    folder: Path, backup: Path, recovery_key: str, on_progress: Callable[[str], None] = _show_progress
) -> RepairSummary:
    """Take every step of a repair but the last, from one backup, with no node and no network.

    The summary's warnings also name the courses whose keys the kit does not open.

    Args:
        folder: An empty folder with room for the whole school. The caller deletes it.
        backup: The backup's index.

    Raises:
        ClientError: The backup cannot be read or proves no history.
        NodeError: The folder's disk is full.
    """
    identity = start_boot(folder)
    service = RepairService(lambda _school: RepairSite(folder, identity, identity.describe()), lambda: None)
    repair = Repair(service.handle, RepairKeys(recovery_key), [backup], on_progress)
    try:
        await repair.search(None, use_network=False)
        (history,) = await repair.list_histories()
        summary = await repair.prepare(history)
        with closing(connect_reader(folder / STAGING_FOLDER / LEDGER_FILE)) as db:
            locked = list(_describe_locked_courses(db, parse_recovery_key(recovery_key).encryption))
            archived_years = tuple(row.name for row in list_year_archives(db))
        return replace(summary, warnings=(*summary.warnings, *locked), archived_years=archived_years)
    finally:
        await service.close()


def _describe_locked_courses(db: sqlite3.Connection, kit: EncryptionKey) -> Iterator[str]:
    """Unwrap every course's keys as a hand-over would, and yield a line for each course where that fails."""
    (school,) = get_school(db)
    for course in list_course_keys(db):
        generations = list_key_generations(db, course.course)
        (needed,) = get_course_kit(db, course.course)
        if needed.encryption != kit.public:
            text = _(
                "This kit does not open “{course}”. Keep the kit with the Kit ID {id} until an instructor of "
                "the course has confirmed the new kit, and you have made another backup."
            )
            yield text.format(course=course.title, id=kit_id(needed.encryption))
            continue
        wrapped = {
            row.generation: (row.wrapped_for_parent, kit)
            for row in generations
            if row.parent_generation == needed.generation
        }
        chain = open_key_chain(school.cluster_id, course.course, generations, wrapped)
        if chain.error is not None or course.generation not in chain.keys:
            text = _("The key of “{course}” is damaged. Keep your earlier backups, and hand over the course.")
            yield text.format(course=course.title)
