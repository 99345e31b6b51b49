"""`lms-desktop admin`: backups off the room, by hand.

    lms-desktop admin backup FOLDER [--keep N] [--data DIR]     back this machine's school up
    lms-desktop admin list FOLDER                               what lies in the folder
    lms-desktop admin check FOLDER [--list NAME] [--open]       read a backup back and compare every part
    lms-desktop admin restore FOLDER [--list NAME] [--data DIR] bring the school back on this machine
    lms-desktop admin join FILE [--data DIR]                    let an earlier machine of it join again
    lms-desktop admin restart-school [--data DIR]               go on from this machine alone
    lms-desktop admin rebuild [--data DIR]                      fetch this machine's records anew

Exit status: 0 done, 1 it failed (the last line says why), 2 wrong arguments. `--lines` is for programs: one
JSON object a line, as `node/backup/job.py` reads them.
"""

import argparse
import asyncio
import contextlib
import getpass
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
import psutil

from lms_desktop import config
from lms_desktop.backup import folder as folders
from lms_desktop.backup.errors import BackupError, FolderGone
from lms_desktop.backup.folder import Progress
from lms_desktop.backup.format import BackupCounts
from lms_desktop.backup.writer import write_backup
from lms_desktop.client.errors import BadInput, ClientError
from lms_desktop.client.link import Link, is_listening
from lms_desktop.client.machines.restarting import Outlook, outlook, restart_school
from lms_desktop.client.machines.restore import Restored, covers_of, restore
from lms_desktop.client.machines.setup import MachineStage, join_school
from lms_desktop.client.session import Session
from lms_desktop.client.signin import sign_in
from lms_desktop.node.backup import last, plan
from lms_desktop.node.backup.source import LedgerSource
from lms_desktop.node.recovery.aside import let_join_again
from lms_desktop.processes import (
    NO_WINDOW,
    child_command,
    child_environment,
    end_with_parent,
    take_account_of,
)
from lms_desktop.protocol.local import BackupFound, BackupMade, Covers, Rebuild
from lms_desktop.protocol.peers import BackupDone
from lms_desktop.translation import _, use_environment, whole
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.keyring import RecoveryKey

TELL_S: Final = 0.2
JOIN_S: Final = 120.0
LOW_PRIORITY: Final = 10
JOURNAL: Final = "backup.journal"
READABLE: Final = 0o022
"""The umask of backups: on another computer another account reads them, and all of it is sealed."""


def main(arguments: Sequence[str]) -> int:
    """Run one of the verbs above; returns the exit status."""
    if "--lines" not in arguments:
        use_environment()
    options = _options(arguments)
    _be_modest(options.lines)
    tell = _tell_lines if options.lines else _tell_person
    try:
        if not options.lines:  # a child of the node has its account
            _be_the_node(options)
        result = options.run(options, tell)
    except (BackupError, ClientError, TrustError, TimeoutError) as error:
        if options.lines:
            _line({"error": [getattr(error, "code", "backup_failed"), str(error)]})
        else:
            print(f"\nlms-desktop admin: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print(_("\nIt was stopped. The next backup goes on where this one was."), file=sys.stderr)
        return 1
    if options.lines:
        _line({"result": result})
    return 0


def _options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="lms-desktop admin", description=_("Back the school up off the room, and bring it back.")
    )
    verbs = parser.add_subparsers(required=True, metavar="VERB")

    def verb(
        name: str, run: Callable[[argparse.Namespace, Progress], Any], words: str, *, folder: bool = True
    ) -> argparse.ArgumentParser:
        made = verbs.add_parser(name, help=words, description=words)
        if folder:
            made.add_argument("folder", type=Path, help=_("the folder or share of the backups"))
        made.add_argument(
            "--data",
            type=Path,
            default=config.machine_data(),
            help=_("this machine's data folder, if it is not the usual one"),
        )
        made.add_argument("--lines", action="store_true", help=argparse.SUPPRESS)
        made.set_defaults(run=run)
        return made

    backup = verb("backup", _backup, _("Back this machine's school up into a folder, and read it back."))
    backup.add_argument(
        "--keep",
        type=int,
        help=_("how many backups stay (default: as the app's Backups page has it; in another folder, all)"),
    )
    verb("list", _list, _("List the backups in a folder, and what each covers."))
    check = verb("check", _check, _("Read a backup back and compare every part with what was written."))
    restore = verb("restore", _restore, _("Bring a school back on this machine, which has none."))
    for each in (check, restore):
        each.add_argument("--list", help=_("the backup's file name (default: the newest)"))
    check.add_argument(
        "--open", action="store_true", help=_("ask for the recovery key and open every part too")
    )
    verb("join", _join, _("Let this machine join again a school that was restored elsewhere."))
    again = verb(
        "restart-school",
        _restart_school,
        _("Let the school go on from this machine, where too few keepers will ever come back."),
        folder=False,
    )
    again.add_argument(
        "--retire", metavar=_("NAME"), nargs="*", default=[], help=_("machines that do not come along")
    )
    verb(
        "rebuild",
        _rebuild,
        _("Fetch this machine's records anew from the others; what it held is kept beside."),
        folder=False,
    )
    options = parser.parse_args(arguments)
    keep = getattr(options, "keep", None)
    if keep is not None and keep < 1:
        parser.error(_("at least one backup stays: --keep 1"))
    return options


def _be_the_node(options: argparse.Namespace) -> None:
    """Where root runs this, take the account of this machine's node.

    Raises FolderGone where that one cannot use the folder or file that was given.
    """
    place: Path | None = getattr(options, "folder", None)
    is_there = place is not None and os.access(place, os.F_OK)
    account = take_account_of(options.data)
    needed = os.R_OK | os.W_OK if options.run is _backup else os.R_OK
    if account and place is not None and is_there and not os.access(place, needed):
        raise FolderGone(
            _("The account that runs this machine's node, {account}, has no access").format(account=account),
            where=str(place.absolute()),
            next_step=_("Give it access, or choose another place."),
        )


# --- the verbs -------------------------------------------------------------------------------------------


def _backup(options: argparse.Namespace, progress: Progress) -> BackupMade:

    os.umask(READABLE)
    data, folder = options.data, options.folder.absolute()
    keep = options.keep or plan.load(data).keep_in(folder)
    source = LedgerSource(data, time.time_ns() // 1_000_000)
    try:
        made = write_backup(folder, source, data / JOURNAL, progress, keep=keep)
        last.save(data, BackupDone(made.header.created, made.header.machine))
    finally:
        source.close()
    if not options.lines:
        print(
            _("\n{path}\nVerified. It covers {in_numbers}.").format(
                path=made.path, in_numbers=in_numbers(made.header.counts, made.header.index)
            )
        )
        print(_("New in it: {new_bytes} bytes.").format(new_bytes=whole(made.new_bytes)))
    return BackupMade(made.header.created, made.path.name, covers_of(made.header), made.new_bytes)


def _list(options: argparse.Namespace, _progress: Progress) -> list[BackupFound]:
    found = []
    for each in folders.find(options.folder.absolute()):
        header, about = each.header, each.problem
        if header is None:
            found.append(BackupFound(each.path.name, about, "", 0, 0, 0, Covers(*[0] * 9)))
        else:
            school = (header.school, header.machine, header.created, header.epoch)
            found.append(BackupFound(each.path.name, "", *school, covers_of(header)))
            about = f"{header.school}: {in_numbers(header.counts, header.index)}"
        if not options.lines:
            print(f"{each.path.name}\n  {about}")
    return found


def _check(options: argparse.Namespace, progress: Progress) -> str:
    path = _chosen(options)
    key = _ask_recovery_key().sealing if options.open else None
    header = folders.check(path, progress, key).header
    words = _("Every part of {name} is as it was written.").format(name=path.name)
    if not options.lines:
        print(
            _("\n{words}\nIt covers {in_numbers}.").format(
                words=words, in_numbers=in_numbers(header.counts, header.index)
            )
        )
    return words


def _restore(options: argparse.Namespace, progress: Progress) -> str:
    path = _chosen(options)
    header = folders.read_list(path).header
    print(f"{path}\n{header.school}: {in_numbers(header.counts, header.index)}.")
    recovery_key = getpass.getpass(_("The recovery key, as on the paper: "))
    login, passphrase = _ask_administrator()

    async def bring_back(link: Link) -> Restored:
        return await restore(
            link,
            backup=path,
            recovery_key=recovery_key,
            login=login,
            passphrase=passphrase,
            progress=progress,
        )

    with _node(options.data) as link:
        restored = asyncio.run(bring_back(link))
    words = _(
        "{school} is back on this machine, in epoch {epoch}. Start LMS Desktop here "
        "and sign in; the other machines join again with a new provisioning file."
    ).format(school=restored.school, epoch=restored.epoch)
    print(f"\n{words}")
    return words


def _restart_school(options: argparse.Namespace, _progress: Progress) -> str:
    login, passphrase = _ask_administrator()

    async def look(link: Link) -> tuple[Session, Outlook]:
        session = await sign_in(link, login=login, passphrase=passphrase, user_data=config.user_data())
        return session, await outlook(session)

    async def restart(session: Session, found: Outlook, typed: str) -> None:
        names = {name: number for number, name in found.machines}
        unknown = [name for name in options.retire if name not in names]
        if unknown:
            raise BadInput(_("There is no such machine in the school."), where=", ".join(unknown))
        retire = tuple(names[name] for name in options.retire)
        await restart_school(session, outlook=found, typed_name=typed, retire=retire)
        async with asyncio.timeout(JOIN_S):  # the node begins again, in the new epoch
            while True:
                if (await session.status()).quorum:
                    return
                await asyncio.sleep(TELL_S)

    with _node(options.data) as link:
        session, found = asyncio.run(look(link))
        print("\n".join((found.warning, *found.sentences())))
        school = session.school
        typed = input(_("Type the school's name, {school}, to restart it from here: ").format(school=school))
        asyncio.run(restart(session, found, typed))
    words = _("{school} goes on from this machine. The others follow by themselves once they are on.").format(
        school=school
    )
    print(f"\n{words}")
    return words


def _rebuild(options: argparse.Namespace, _progress: Progress) -> str:
    login, passphrase = _ask_administrator()

    async def rebuild(link: Link) -> None:
        session = await sign_in(link, login=login, passphrase=passphrase, user_data=config.user_data())
        await session.order(Rebuild())

    with _node(options.data) as link:
        asyncio.run(rebuild(link))
    words = _("This machine fetches the school's records anew. What it held is kept beside its data.")
    print(words)
    return words


@contextlib.contextmanager
def _node(data: Path) -> Iterator[Link]:
    """A link to this machine's node, started for the time where none runs."""
    link = Link(data)
    link.start()
    process: subprocess.Popen[bytes] | None = None
    try:
        if not is_listening(data):
            process = subprocess.Popen(
                child_command("node", "--data", str(data), "--embedded"),
                stdin=subprocess.PIPE,
                env=child_environment(),
                creationflags=NO_WINDOW,
            )
        yield link
    finally:
        link.close()
        if process is not None:
            assert process.stdin is not None
            process.stdin.close()
            process.wait()


def _join(options: argparse.Namespace, _progress: Progress) -> str:

    data, file = options.data, options.folder.absolute()

    async def join(link: Link) -> MachineStage:
        before = (await link.hello()).machine
        if before is not None and file.is_file():
            try:
                let_join_again(data, file.read_bytes())
            except OSError as error:
                raise BackupError(
                    _("Only who may write this machine's data folder decides that it joins again"),
                    where=str(data),
                    next_step=_("Run “lms-desktop admin join FILE” as an administrator of this computer."),
                ) from error
        found = await join_school(link, provisioning=file)
        async with asyncio.timeout(JOIN_S):  # the node begins anew as another machine
            while True:
                if (await link.hello()).machine not in (None, before):
                    return found
                await asyncio.sleep(TELL_S)

    with _node(data) as link:
        found = asyncio.run(join(link))
    words = _("This machine is in {school} again. What it held before is kept beside its data.").format(
        school=found.school
    )
    print(words)
    return words


def _chosen(options: argparse.Namespace) -> Path:
    folder = options.folder.absolute()
    if options.list is None:
        return folders.newest(folder)
    for each in folders.find(folder):
        if each.path.name == options.list:
            return each.path
    raise BackupError(_("There is no such backup in this folder"), where=options.list)


def _ask_administrator() -> tuple[str, str]:
    """Login and passphrase."""
    login = input(_("An administrator's login: ")).strip()
    return login, getpass.getpass(_("Their passphrase: "))


def _ask_recovery_key() -> RecoveryKey:
    return RecoveryKey.parse(getpass.getpass(_("The recovery key, as on the paper: ")))


# --- telling ---------------------------------------------------------------------------------------------


def in_numbers(counts: BackupCounts, index: int) -> str:
    """What a backup covers, for people."""
    text = _(
        "{index} entries, {people} people, {courses} courses, "
        "{assignments} assignments, {submissions} submissions, "
        "{files} files of {bytes} bytes"
    ).format(
        index=whole(index),
        people=whole(counts.people),
        courses=whole(counts.courses),
        assignments=whole(counts.assignments),
        submissions=whole(counts.submissions),
        files=whole(counts.files),
        bytes=whole(counts.bytes),
    )
    return (
        _("{text}; {missing} files were not on this machine").format(text=text, missing=whole(counts.missing))
        if counts.missing
        else text
    )


class _Seldom:
    """Lets progress through a few times a second."""

    def __init__(self, show: Callable[[int, int], None]) -> None:
        self._show = show
        self._shown = 0.0

    def __call__(self, done: int, total: int) -> None:
        now = time.monotonic()
        if now - self._shown >= TELL_S or done == total:
            self._shown = now
            self._show(done, total)


def _show(done: int, total: int) -> None:
    percent = 100 if not total else 100 * done // total
    print(
        _("\r{percent:3d} %  {done} of {total} bytes").format(
            percent=percent, done=whole(done), total=whole(total)
        ),
        end="",
        file=sys.stderr,
        flush=True,
    )


def _line(message: dict[str, Any]) -> None:
    sys.stdout.buffer.write(msgspec.json.encode(message) + b"\n")
    sys.stdout.flush()


_tell_person = _Seldom(_show)
_tell_lines = _Seldom(lambda done, total: _line({"done": done, "total": total}))


def _be_modest(child: bool) -> None:
    """Low priority, so that the machine's node and its people do not notice; a child ends with its node."""
    process = psutil.Process()
    process.nice(getattr(psutil, "BELOW_NORMAL_PRIORITY_CLASS", LOW_PRIORITY))
    if child:
        end_with_parent(1)
