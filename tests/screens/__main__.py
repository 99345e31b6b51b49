"""Entry point of `python -m tests.screens`."""

import sys

from tests.screens.capture import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
