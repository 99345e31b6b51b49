"""Imports every domain module so that all commands, tables and queries are registered."""

from lms_desktop.school import (  # noqa: F401
    announcements,
    assignments,
    audit,
    courses,
    discussions,
    drafts,
    encrypted_items,
    grades,
    lifecycle,
    machines,
    materials,
    overrides,
    people,
    receipts,
    revisions,
    rewrap,
    sections,
    submission_status,
    submissions,
    tutor,
)
