"""Looks up and summarises the items of a course that was read from an export."""

from collections.abc import Callable

from lms_desktop.import_export.courses.model import CourseItem, CourseModel

Read = Callable[..., CourseModel]


def find(model: CourseModel, title: str) -> CourseItem:
    (item,) = (item for item in model.items if item.title == title)
    return item


def outline(model: CourseModel) -> str:
    """Drafts are in brackets, and skipped items have a minus sign."""
    return ", ".join(
        f"-{item.title}" if item.is_skipped else f"[{item.title}]" if item.draft_reason else item.title
        for item in model.items
    )
