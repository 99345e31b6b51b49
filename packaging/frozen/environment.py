"""PyInstaller runtime hook: restore the environment for subprocesses and locate the tutor add-on.

The bootloader adds the bundle to LD_LIBRARY_PATH. External programs such as a PDF viewer or systemd-inhibit
must not load those libraries, so the original value is restored. Our own subprocesses set it again because of
PYINSTALLER_RESET_ENVIRONMENT.

See https://pyinstaller.org/en/stable/common-issues-and-pitfalls.html.
"""

import os
import sys

for name in ("LD_LIBRARY_PATH", "LIBPATH"):
    original = os.environ.pop(f"{name}_ORIG", None)
    if original is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = original
os.environ["PYINSTALLER_RESET_ENVIRONMENT"] = "1"
sys.path.append(f"{sys.prefix}/../addon")
