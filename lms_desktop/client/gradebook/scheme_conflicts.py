"""Finds and restores edits of a grading scheme that a colleague's concurrent edit replaced.

A scheme is one record, whose newest version wins. Each version names the one that it edited, so the versions
form a tree. An edit was lost if a colleague's version followed it and nothing was ever based on it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.scheme_merging import SchemeSetting, find_unapplied
from lms_desktop.client.courses.scheme import load_default_scheme, load_latest_scheme, rebase_scheme
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.gradebook.book import GradeItem
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.gradebook.gradebook import CourseScheme, SchemeConflictClosed, list_scheme_versions

MAX_LISTED: Final = 6
_LABELS: Final = {
    "categories": N_("Categories"),
    "weighted": N_("Categories"),
    "late": N_("Late and missing work"),
    "missing_as_zero": N_("Late and missing work"),
    "scale": N_("Grading scale"),
    "pass_mark": N_("Pass mark"),
    "weighted_by_term": N_("Weights of the terms"),
    "equal_terms": N_("Weights of the terms"),
    "term_weights": N_("Weights of the terms"),
    "category": N_("Category of {title}"),
    "extra_credit": N_("Extra credit for {title}"),
    "term": N_("Term of {title}"),
}


@dataclass(frozen=True, slots=True)
class SchemeConflict:
    """An edit of the grading scheme that a colleague overwrote without having seen it.

    Attributes:
        item: The version's ID.
        base: The last scheme that both authors had seen.
        lost: What `edited` changed, and the current scheme lacks.
    """

    course: int
    item: int
    author_name: str
    base: GradingScheme
    edited: GradingScheme
    lost: tuple[SchemeSetting, ...]

    def describe(self, items: Sequence[GradeItem]) -> str:
        """Say whose changes were replaced, and which. `items` are the gradebook's."""
        titles = {item.id: item.title for item in items}
        labels = dict.fromkeys(
            _(_LABELS[setting.name]).format(title=titles.get(setting.item, _("an unpublished item")))
            for setting in self.lost
        )
        text = _("Two people edited the grading scheme at once. Changes by {name} were replaced: {list}.")
        names = list(labels)
        listed = filter(None, (*names[: MAX_LISTED - 1], summarize_names(names[MAX_LISTED - 1 :])))
        return text.format(name=self.author_name, list=", ".join(listed))


async def find_scheme_conflict(session: Session, course: int) -> SchemeConflict | None:
    """Return a course's oldest open conflict, for its instructors. Raises like `load_records`."""
    versions = await session.query(list_scheme_versions, course)
    parents = {version.item: version.replaces for version in versions}
    rivals = [
        (version.item, following.item)
        for version, following in pairwise(versions)
        if following.conflicting and not version.is_closed and version.item not in parents.values()
    ]
    if not rivals:
        return None
    history = await load_records(session, CourseScheme, course=course, history=True)
    records = {record.row.item: record for record in history}
    default = await load_default_scheme(session, course)
    _latest, current = await load_latest_scheme(session, course)
    for item, rival in rivals:
        if item in records:  # It may have been erased.
            ancestor = _find_common_ancestor(parents, item, rival)
            base = records[ancestor].content.scheme if ancestor in records else default
            edited = records[item].content.scheme
            if lost := find_unapplied(base, edited, current):
                return SchemeConflict(course, item, records[item].row.author_name, base, edited, tuple(lost))
    return None


def _find_common_ancestor(parents: Mapping[int, int | None], one: int, other: int) -> int:
    """Return the newest kept version from which both descend, or 0. `parents` is in log order."""
    lineages = [{one}, {other}]
    for item in reversed(list(parents)):
        if all(item in lineage for lineage in lineages):
            return item
        for lineage in lineages:
            if item in lineage:
                lineage.add(parents[item] or 0)
    return 0


async def merge_lost_settings(session: Session, conflict: SchemeConflict) -> tuple[int | None, GradingScheme]:
    """Return the ID of the current grading scheme, and that scheme with the lost edit applied again.

    Nothing is saved.

    Raises:
        InvalidInputError: They need a category that no longer exists.
    """
    latest, current = await load_latest_scheme(session, conflict.course)
    return latest, rebase_scheme(conflict.base, conflict.edited, current)


async def close_scheme_conflict(session: Session, conflict: SchemeConflict) -> None:
    """Stop showing a conflict to the course's instructors."""
    await save_record(session, SchemeConflictClosed(), course=conflict.course, slot=conflict.item)
