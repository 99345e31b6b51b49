"""Run a node with a fake MAC address derived from its one-letter name.

Usage: `python -m tests.node.launch_fake_hardware NODE-ARGUMENTS`.
"""

import sys

from lms_desktop.cli.node import parse_options
from lms_desktop.node import service
from lms_desktop.node.machine import identity

if __name__ == "__main__":
    name = sys.argv[sys.argv.index("--name") + 1]
    identity.hardware_mac_hashes = lambda: (name.encode() * 32,)
    sys.exit(service.run(parse_options(sys.argv[1:])))
