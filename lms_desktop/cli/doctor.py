"""`lms-desktop doctor [COMPUTER] [--data DIR] [--json] [--export FILE]`: run health checks.

Checks this machine, or its connection to COMPUTER, using the local node if one is running. Exits with 0 if
there are no errors (or the export was written), 1 if there are, and 2 on a usage error.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.config import machine_data_dir
from lms_desktop.doctor.checks import run_checks
from lms_desktop.doctor.report import export_diagnostics, to_json, to_text
from lms_desktop.i18n import _


def main(arguments: Sequence[str]) -> int:
    """Run the checks, print or export the findings and return the exit status."""
    parser = argparse.ArgumentParser(
        prog="lms-desktop doctor",
        description=_("Check this computer for problems and suggest fixes."),
    )
    parser.add_argument(
        "machine",
        nargs="?",
        default="",
        metavar=_("COMPUTER"),
        help=_("check the connection to this computer"),
    )
    parser.add_argument("--data", type=Path, default=None, help=_("data folder"))
    parser.add_argument("--json", action="store_true", help=_("print the results as JSON"))
    parser.add_argument(
        "--export", type=Path, metavar=_("FILE"), help=_("save logs, results and versions to a ZIP file")
    )
    options = parser.parse_args(arguments)
    data_dir = (options.data or machine_data_dir()).absolute()
    findings = run_checks(data_dir, options.machine)
    if options.export is not None:
        try:
            export_diagnostics(findings, data_dir, options.export)
        except OSError as error:
            reason = error.strerror or str(error)
            print(_("The file could not be saved: {reason}.").format(reason=reason), file=sys.stderr)
            return 1
        print(_("Saved to {path}").format(path=options.export))
        return 0
    print(to_json(findings) if options.json else to_text(findings))
    return int(any(finding.state is Health.FAULT for finding in findings))
