"""The doctor's advice about archived data folders."""

from pathlib import Path

from lms_desktop.doctor.local_checks import _check_quarantine
from lms_desktop.node.recovery.archive import create_archive_folder


def test_doctor_warns_that_lost_submissions_need_the_archive(tmp_path: Path) -> None:
    create_archive_folder(tmp_path)
    (finding,) = _check_quarantine(tmp_path)
    assert "lost submissions" in finding.fix
