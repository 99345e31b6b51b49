"""Makes the fsyncs of another process slow, or fail. Requires Linux and a C compiler."""

import contextlib
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

STALLED_MS = 3_600_000
LOG_FILES = "*/ledger.db*"


def can_slow_disks() -> bool:
    return sys.platform == "linux" and shutil.which("cc") is not None


class SlowDisk:
    """The disk of the processes that are started with `command_prefix`. Its own files go in `folder`."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._control = folder / "slow-disk"
        library = folder / "slow-disk.so"
        source = Path(__file__).with_suffix(".c")
        definition = f'-DCONTROL_FILE="{self._control}"'
        subprocess.run(["cc", "-shared", "-fPIC", definition, "-o", library, source], check=True)
        self.command_prefix = "env", f"LD_PRELOAD={library}"

    @contextlib.contextmanager
    def fault(self, *, delay_ms: int = 0, errno: int = 0, paths: str = "*") -> Iterator[None]:
        """Delay or fail each fsync whose path matches the glob `paths`. Leaving the block ends all delays."""
        self._control.write_text(f"{delay_ms} {errno} {paths}")
        try:
            yield
        finally:
            self._control.unlink()
