"""Downloads the tutor's encoder while the demo's school starts."""

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator
from subprocess import PIPE, STDOUT, Popen

from lms_desktop.system.subprocesses import (
    start_subprocess,
    subprocess_command,
)
from lms_desktop.tutor.model_catalog import MINILM, MMARCO

POLL_S = 0.1
DOWNLOAD_BYTES = MINILM.size + MMARCO.size


class EncoderDownload:
    """Runs `lms-desktop tutor get minilm`, which resumes a partial download and skips a complete one.

    Attributes:
        status: The latest line of progress, the error after a failure, or "" after success.
    """

    def __init__(self) -> None:
        self.status = ""
        self.is_running = False

    @contextlib.contextmanager
    def in_background(self) -> Iterator[None]:
        """Start the download, and stop it at the end of the block."""
        command = subprocess_command("tutor", "get", MINILM.name)
        variables = {"PYTHONIOENCODING": "utf-8"}
        with start_subprocess(command, stdout=PIPE, stderr=STDOUT, variables=variables) as process:
            self.is_running = True
            reader = threading.Thread(target=self._read, args=(process,), name="encoder-download")
            reader.start()
            try:
                yield
            finally:
                process.kill()
                reader.join()

    async def wait(self, on_status: Callable[[str], None]) -> None:
        """Wait until the download has succeeded or failed, reporting each new status."""
        reported = ""
        while True:
            is_running = self.is_running
            status = self.status
            if status and status != reported:
                on_status(reported := status)
            if not is_running:
                return
            await asyncio.sleep(POLL_S)

    def _read(self, process: Popen[bytes]) -> None:
        for line in process.stdout or ():
            self.status = line.decode(errors="replace").strip()
        if process.wait() == 0:
            self.status = ""
        self.is_running = False
