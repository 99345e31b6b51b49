"""Rotating log files, one per process, that contain no personal data.

    <machine data folder>/logs/node.log
    <user data folder>/logs/app.log

Log records may mention machines, addresses and IDs, but never people's names, titles, file names or
questions. Exception messages can quote user input, so only the type and traceback are logged. The home folder
is replaced by `~`. This makes the files safe to leave world-readable and to send to support.
"""

import logging
import logging.handlers
import os
import sys
import traceback
from io import TextIOWrapper
from pathlib import Path
from types import TracebackType

LOG_FOLDER = "logs"
NODE_LOG = "node.log"
APP_LOG = "app.log"
MAX_BYTES = 2 << 20
BACKUP_COUNT = 2
"""Number of rotated files to keep."""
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
