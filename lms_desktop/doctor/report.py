"""Present findings as text, as JSON or in a support bundle."""

import json
import platform
import sys
import zipfile
from collections.abc import Sequence
from dataclasses import asdict
from importlib import metadata
from pathlib import Path

from lms_desktop import __version__
from lms_desktop.client.machines.diagnostics import Finding, Health
from lms_desktop.config import user_data_dir
from lms_desktop.i18n import _
from lms_desktop.system.logs import LOG_FOLDER, MAX_BYTES

JSON_FORMAT_VERSION = 1
PACKAGES = ("PySide6", "pyzmq", "msgspec", "PyNaCl", "pypdf", "pypdfium2", "numpy", "sentencepiece", "torch")


def to_json(findings: Sequence[Finding]) -> str:
    """Serialise as `{"format": 1, "findings": [{"area", "state", "what", "fix"}, ...]}`."""
    document = {"format": JSON_FORMAT_VERSION, "findings": [asdict(finding) for finding in findings]}
    return json.dumps(document, indent=1, ensure_ascii=False)


def to_text(findings: Sequence[Finding]) -> str:
    """Format findings for the terminal, each followed by its fix."""
    labels = {
        Health.OK: _("ok"),
        Health.NOTE: _("note"),
        Health.FAULT: _("ERROR"),
        Health.UNKNOWN: _("unknown"),
    }
    width = max(map(len, labels.values()))
    lines = []
    for finding in findings:
        lines.append(f"{labels[finding.state]:<{width}}  {finding.what}")
        if finding.fix:
            lines.append(f"{'':<{width}}    -> {finding.fix}")
    faults = sum(finding.state is Health.FAULT for finding in findings)
    lines += ["", _("Errors: {n}.").format(n=faults) if faults else _("No problems found.")]
    return "\n".join(lines)


def export_diagnostics(findings: Sequence[Finding], data_dir: Path, destination: Path) -> None:
    """Write a support bundle: a ZIP file of logs, findings and versions, without personal data.

    Raises:
        OSError: The file cannot be written.
    """
    with zipfile.ZipFile(destination, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("report.txt", to_text(findings) + "\n")
        archive.writestr("report.json", to_json(findings) + "\n")
        archive.writestr("versions.txt", _versions() + "\n")
        for folder in (data_dir, user_data_dir()):
            for path in sorted((folder / LOG_FOLDER).glob("*.log*")):
                try:
                    text = path.read_bytes()[-2 * MAX_BYTES :]
                except OSError:
                    continue  # no permission, which the report already mentions
                archive.writestr(f"logs/{path.name}", text)


def _versions() -> str:
    lines = [
        f"LMS Desktop {__version__}" + (" (frozen)" if getattr(sys, "frozen", False) else ""),
        f"Python {platform.python_version()}, {platform.platform()}",
    ]
    for name in PACKAGES:
        try:
            lines.append(f"{name} {metadata.version(name)}")
        except metadata.PackageNotFoundError:
            lines.append(f"{name}: not installed")
    return "\n".join(lines)
