"""The output format and exit statuses of the commands for routine work, such as `roster` and `export`.

Users' scripts depend on both, so keys and statuses may be added but never changed. With `--json`, standard
output is one object with the keys `ok`, `result` and `error`, even after a failure.
"""

import argparse
import errno
import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from lms_desktop.client import errors
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Outcome
from lms_desktop.wire import InvalidDataError


class ExitStatus(IntEnum):
    """Why a command failed. The name, in lower case, is the error's `code` in JSON."""

    FAILED = 1
    USAGE = 2
    BAD_INPUT = 3
    SIGN_IN = 4
    NOT_ALLOWED = 5
    NO_SERVICE = 6
    NO_QUORUM = 7
    DISK_FULL = 8
    INCOMPLETE = 9
    NOT_JOINED = 10
    INTERRUPTED = 130


_JOINERS: Final = "\u200c\u200d"  # part of words in Arabic and Indic scripts
_STATUS_BY_CODE: Final = {
    "no_quorum": ExitStatus.NO_QUORUM,
    "needed": ExitStatus.NO_QUORUM,
    "not_ready": ExitStatus.NO_SERVICE,
    "disk_full": ExitStatus.DISK_FULL,
    "backup_full": ExitStatus.DISK_FULL,
    Outcome.LAST_STORAGE_NODE: ExitStatus.BAD_INPUT,
    Outcome.PROVISIONAL_ADMINISTRATOR: ExitStatus.NOT_ALLOWED,
}
_STATUS_BY_TYPE: Final = {  # subclasses first
    errors.SchoolOfflineError: ExitStatus.NO_QUORUM,
    errors.InvalidInputError: ExitStatus.BAD_INPUT,
    errors.InvalidFileError: ExitStatus.BAD_INPUT,
    errors.SignInError: ExitStatus.SIGN_IN,
    errors.CannotDecryptError: ExitStatus.NOT_ALLOWED,
    errors.NodeUnreachableError: ExitStatus.NO_SERVICE,
}


class ExitError(UserFacingError):
    """A failure that names its own exit status."""

    def __init__(self, status: ExitStatus, message: str, *, location: str = "", hint: str = "") -> None:
        super().__init__(message, location=location, hint=hint)
        self.status = status


@dataclass(frozen=True, slots=True)
class CommandReport:
    """What a command did, as JSON values and as lines for people. After partial work it also has an error."""

    result: Mapping[str, object] | None = None
    lines: Sequence[str] = ()
    error: Exception | None = None


def exit_status(error: Exception) -> ExitStatus:
    """Classify an error by its type, code and cause, never by its translated message."""
    if isinstance(error, ExitError):
        return error.status
    for cause in (error, error.__cause__):
        if isinstance(cause, OSError) and cause.errno in (errno.ENOSPC, errno.EDQUOT):
            return ExitStatus.DISK_FULL
    for kind, status in _STATUS_BY_TYPE.items():
        if isinstance(error, kind):
            return status
    return _STATUS_BY_CODE.get(getattr(error, "code", ""), ExitStatus.FAILED)


def add_report_options(parser: argparse.ArgumentParser, *, has_dry_run: bool) -> None:
    """Add the options that `run_and_report` reads."""
    parser.add_argument("--json", action="store_true", help=_("print the result or the error as JSON"))
    parser.set_defaults(dry_run=False)
    if has_dry_run:
        parser.add_argument(
            "--dry-run", action="store_true", help=_("show what would happen, and change nothing")
        )


def parse_arguments(parser: argparse.ArgumentParser, arguments: Sequence[str]) -> argparse.Namespace:
    """Like `parse_args`, but with `--json` a usage error is also printed as JSON."""
    try:
        return parser.parse_args(arguments)
    except SystemExit as stop:
        if stop.code and "--json" in arguments:
            message = _("The command line is not valid. Run the command with --help to see its options.")
            print(_as_json(CommandReport(error=ExitError(ExitStatus.USAGE, message))))
        raise


def run_and_report(work: Callable[[], CommandReport], options: argparse.Namespace) -> int:
    """Do the work, print its report or error, and return the exit status."""
    try:
        report = work()
    except (UserFacingError, InvalidDataError, OSError) as error:
        report = CommandReport(error=error)
    except KeyboardInterrupt:
        message = _("Interrupted. Run the same command again to finish.")
        report = CommandReport(error=ExitError(ExitStatus.INTERRUPTED, message))
    failure = report.error
    try:
        _print_report(report, options)
    except OSError as error:  # The output goes to a full disk or a closed pipe.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python flushes it again at exit.
        failure = failure or error
    if failure is None:
        return 0
    print(printable(f"lms-desktop: {failure}"), file=sys.stderr)
    return exit_status(failure)


def printable(line: str) -> str:
    """Replace control characters, with which text from a file could take over the terminal."""
    return "".join(char if char.isprintable() or char in _JOINERS else " " for char in line)


def _print_report(report: CommandReport, options: argparse.Namespace) -> None:
    if options.json:
        print(_as_json(report))
    else:
        for line in report.lines:
            print(printable(line))
        if options.dry_run:
            print(_("This was a dry run. Nothing was changed."))
    sys.stdout.flush()


def _as_json(report: CommandReport) -> str:
    error = None
    if report.error is not None:
        error = {"code": exit_status(report.error).name.lower(), "message": str(report.error)}
    return json.dumps({"ok": error is None, "result": report.result, "error": error})
