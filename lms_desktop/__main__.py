"""Entry point for `python -m lms_desktop`, equivalent to `lms-desktop`."""

import sys

from lms_desktop.cli.main import main

if __name__ == "__main__":
    sys.exit(main())
