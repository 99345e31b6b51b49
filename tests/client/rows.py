"""Builders of grading rows for tests that need no ledger."""

from typing import Any

from msgspec.structs import replace

from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.school import deadlines
from lms_desktop.school.submissions.submissions import SubmissionRow

DUE_MS = 1_800_000_000_000


def version(number: int, count: int, *, timestamp: int = DUE_MS - 1) -> SubmissionRow:
    """Return version `count` of a submission made at `timestamp`."""
    values: dict[str, Any] = {
        "submission": number,
        "number": count,
        "timestamp": timestamp,
        "queued_at": timestamp,
        "size": 1000,
        "withdrawn": None,
        "earliest_attestation": None,
        "due": DUE_MS,
        "timing": deadlines.classify_timing(deadlines.effective_deadline(DUE_MS, None), timestamp, timestamp),
    }
    return SubmissionRow(**{name: values.get(name, 0) for name in SubmissionRow.__struct_fields__})


def student(
    number: int,
    username: str,
    name: str,
    *,
    versions: tuple[SubmissionRow, ...] = (),
    content: GradeContent | None = None,
    grade: int | None = None,
) -> GradingRow:
    """Return a student's row. The first of `versions` is the current submission."""
    values: dict[str, Any] = {
        "student": number,
        "username": username,
        "name": name,
        "points": 10_000,
        "due": DUE_MS,
        "excused": False,
        "versions": tuple(replace(row, is_current=row is versions[0]) for row in versions),
        "submission": versions[0].submission if versions else None,
        "grade": grade,
        "written": content,
        "problem": "",
        "signed_in_before": True,
    }
    fields: dict[str, Any] = {name: values.get(name) for name in GradingRow.__struct_fields__}
    return GradingRow(**fields)
