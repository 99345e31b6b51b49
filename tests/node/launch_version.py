"""Run a node that supports a different range of local protocol versions.

Usage: `python -m tests.node.launch_version LOW HIGH VERSION NODE-ARGUMENTS`.
"""

import sys

from lms_desktop.cli.node import parse_options
from lms_desktop.node import node, service
from lms_desktop.node.transport import local_server


def main() -> int:
    low, high, version, *arguments = sys.argv[1:]
    protocols = (int(low), int(high))
    vars(local_server).update(PROTOCOLS=protocols)
    vars(node).update(PROTOCOLS=protocols, __version__=version)
    return service.run(parse_options(arguments))


if __name__ == "__main__":
    sys.exit(main())
