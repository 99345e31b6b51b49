"""Tests a backup by restoring it into a temporary folder.

The restore needs the node's code and minutes of CPU time, so it runs in `lms-desktop admin check --open`.
That subprocess reads the recovery key from its standard input, and exits when that is closed.
"""

import asyncio
import subprocess
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.people.recovery_kit import parse_recovery_key
from lms_desktop.errors import Text
from lms_desktop.i18n import N_, _, current_language
from lms_desktop.system import filesystem
from lms_desktop.system.subprocesses import start_subprocess, subprocess_command

TRIAL_FOLDER: Final = "backup-test"
PROBLEMS_ADVICE: Final = N_(
    "The test found problems. Make a new backup on a storage computer, and test it. If a file is still "
    "missing, more backups cannot bring it back: repair the school with your other drives, or ask its author "
    "for a copy."
)
_folder_lock = threading.Lock()


class TrialReport(msgspec.Struct, frozen=True):
    """What a test restored, and what it did not, as localised lines."""

    summary: str
    problems: tuple[str, ...]


class _TrialOutput(msgspec.Struct):
    step: str = ""
    result: TrialReport | None = None
    error: tuple[str, Text] | None = None


async def try_backup(
    folder: Path, name: str | None, recovery_key: str, user_data: Path, on_progress: Callable[[str], None]
) -> TrialReport:
    """Restore a backup without the network, report on it, and delete the copy. Cancelling stops it.

    Args:
        name: The file name of the backup's index, or None for the latest in `folder`.
        user_data: The folder in which the temporary copy is made.

    Raises:
        InvalidInputError: The recovery key is malformed.
        InvalidFileError: The backup does not restore, or there is no room to try.
    """
    key = parse_recovery_key(recovery_key).text
    scratch = user_data / TRIAL_FOLDER
    arguments = [str(folder), "--open", "--lines", "--language", current_language()]
    arguments += ["--temp", str(scratch), "--data", str(scratch)]
    if name is not None:
        arguments += ["--list", name]
    command = subprocess_command("admin", "check", *arguments)
    loop = asyncio.get_running_loop()
    process = start_subprocess(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        last = await asyncio.to_thread(
            _run, process, key, scratch, lambda step: loop.call_soon_threadsafe(on_progress, step)
        )
    finally:
        process.kill()
    if last.error is not None:
        raise InvalidFileError(str(last.error[1]))
    if last.result is None:
        raise InvalidFileError(_("The test stopped unexpectedly."), hint=_("Try again."))
    return last.result


def delete_abandoned_trial(user_data: Path) -> None:
    """Delete the copy of the school that a power cut left of a test. No erasure would reach it. Blocking."""
    if _folder_lock.acquire(blocking=False):  # A running test deletes its own copy.
        try:
            filesystem.remove_folder(user_data / TRIAL_FOLDER, ignore_errors=True)
        finally:
            _folder_lock.release()


def _run(
    process: subprocess.Popen[bytes], key: str, scratch: Path, on_step: Callable[[str], object]
) -> _TrialOutput:
    """Send the key, return the last line of output, and delete the copy even if the process was killed."""
    assert process.stdin is not None
    assert process.stdout is not None
    last = _TrialOutput()
    with _folder_lock:
        filesystem.remove_folder(scratch, ignore_errors=True)  # A power cut may have left a copy.
        with suppress(OSError, msgspec.DecodeError), process:
            scratch.mkdir(mode=0o700, parents=True, exist_ok=True)
            process.stdin.write(f"{key}\n".encode())
            process.stdin.flush()
            for line in process.stdout:
                last = msgspec.json.decode(line, type=_TrialOutput)
                if last.step:
                    on_step(last.step)
        filesystem.remove_folder(scratch, ignore_errors=True)
    return last
