"""Rotating log files, one per process, that contain no personal data.

    <machine data folder>/logs/node.log
    <user data folder>/logs/app.log

Log records may mention machines, addresses and IDs, but never people's names, titles, file names or
questions. Exception messages can quote user input, so only the type and traceback are logged. The home folder
is replaced by `~`. This makes the files safe to leave world-readable and to send to support.
"""

import contextlib
import logging
import logging.handlers
import os
import queue
import sys
import threading
import traceback
from collections.abc import Iterator
from io import TextIOWrapper
from pathlib import Path
from types import TracebackType

LOG_FOLDER = "logs"
NODE_LOG = "node.log"
APP_LOG = "app.log"
MAX_BYTES = 2 << 20
BACKUP_COUNT = 2
"""Number of rotated files to keep."""
STDERR_FORMAT = "%(levelname)s %(name)s: %(message)s"
"""It has no time, which the journal and the event log add."""
MAX_QUEUED_WARNINGS = 1000
STDERR_FLUSH_TIMEOUT_S = 1.0
_STDERR_FD = 2
_WARNING_PREFIXES = ("WARNING ", "ERROR ", "CRITICAL ")
_PACKAGE_LOGGER = "lms_desktop"


def configure_logging(folder: Path, name: str) -> Path:
    """Send this process's log to `folder/logs/name` and return that path.

    Raises:
        OSError: The file cannot be created.
    """
    path = folder / LOG_FOLDER / name
    path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    if os.name == "posix":
        path.parent.chmod(0o755)
    handler = _WorldReadableHandler(path, maxBytes=MAX_BYTES, backupCount=BACKUP_COUNT, encoding="utf-8")
    handler.setFormatter(RedactingFormatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler], force=True)
    return path


@contextlib.contextmanager
def copy_warnings_to_stderr() -> Iterator[None]:
    """Also write warnings and errors to standard error, one line each.

    systemd sends them to the journal, and the Windows service to the event log.
    """
    handler = _BackgroundStderrHandler(logging.WARNING)
    handler.setFormatter(RedactingFormatter(STDERR_FORMAT))
    logging.root.addHandler(handler)
    try:
        yield
    finally:
        logging.root.removeHandler(handler)
        handler.finish()


def is_warning_line(line: str) -> bool:
    """Return whether a line of a subprocess's standard error is a logged warning or error."""
    return line.startswith(_WARNING_PREFIXES)


class _BackgroundStderrHandler(logging.Handler):
    """Writes from its own thread, because a pipe that nobody reads would stop the node's event loop.

    Lines that do not fit in the queue are dropped. The log file still has them.
    """

    def __init__(self, level: int) -> None:
        super().__init__(level)
        self._is_journal = _is_stderr_the_journal()
        self._lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._writer = threading.Thread(target=self._write_lines, name="stderr-log", daemon=True)
        self._writer.start()

    def emit(self, record: logging.LogRecord) -> None:
        if self._lines.qsize() >= MAX_QUEUED_WARNINGS:
            return
        try:
            line = " | ".join(part.strip() for part in self.format(record).splitlines())
        except Exception:  # Like every handler, it must not raise into the code that logs.
            self.handleError(record)
            return
        if self._is_journal:  # The priorities of sd-daemon(3), for `journalctl -p warning`.
            line = ("<3>" if record.levelno >= logging.ERROR else "<4>") + line
        self._lines.put(line)

    def finish(self) -> None:
        """Write the queued lines, unless standard error is blocked."""
        self._lines.put(None)
        self._writer.join(STDERR_FLUSH_TIMEOUT_S)

    def _write_lines(self) -> None:
        for line in iter(self._lines.get, None):
            # Not `sys.stderr`: Python aborts if a daemon thread holds its lock at exit.
            with contextlib.suppress(OSError):
                os.write(_STDERR_FD, f"{line}\n".encode(errors="replace"))


def _is_stderr_the_journal() -> bool:
    """See $JOURNAL_STREAM in systemd.exec(5). Subprocesses inherit it even if their output is redirected."""
    try:
        stream = os.fstat(_STDERR_FD)
    except OSError:
        return False
    return os.environ.get("JOURNAL_STREAM") == f"{stream.st_dev}:{stream.st_ino}"


class _WorldReadableHandler(logging.handlers.RotatingFileHandler):
    """Makes log files readable by all users, regardless of the umask."""

    def _open(self) -> TextIOWrapper:
        stream = super()._open()
        if os.name == "posix":
            Path(self.baseFilename).chmod(0o644)
        return stream

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        if not isinstance(sys.exception(), OSError):  # A full disk has its own alarm.
            super().handleError(record)


class RedactingFormatter(logging.Formatter):
    """Omits exception messages, and all but the first line of third-party records."""

    def format(self, record: logging.LogRecord) -> str:
        if not record.name.startswith(_PACKAGE_LOGGER):
            first = record.getMessage().partition("\n")[0]
            record = logging.makeLogRecord({**record.__dict__, "msg": first, "args": None})
        record.exc_text = None  # discard text cached by another handler
        home = str(Path.home())
        text = super().format(record)
        return text.replace(home, "~") if len(home) > 1 else text

    def formatException(  # noqa: N802
        self,
        ei: tuple[type[BaseException], BaseException, TracebackType | None] | tuple[None, None, None],
    ) -> str:
        """Return exception types and stack frames, omitting messages, which may contain personal data."""
        error_type, error, trace = ei
        if error_type is None or error is None:
            return ""
        lines = [f"{error_type.__module__}.{error_type.__qualname__}"]
        for frame in traceback.extract_tb(trace):
            lines.append(f"  {Path(frame.filename).name}:{frame.lineno} {frame.name}")
        cause = error.__cause__ or (None if error.__suppress_context__ else error.__context__)
        if cause is not None:
            lines.append("caused by")
            lines.append(self.formatException((type(cause), cause, cause.__traceback__)))
        return "\n".join(lines)
