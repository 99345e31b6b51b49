"""Finds the questions of a Moodle quiz's slots, including those that a random slot can draw.

A published practice quiz reveals the answers of its whole pool, so a pool must not be wider than Moodle's.
Categories are therefore compared by ID, since their names repeat, and a filter that cannot be applied is
reported. As in Moodle's `random_question_loader`, a question must pass all filters.
"""

import json
from enum import IntEnum
from typing import Any, Final, NamedTuple

from lms_desktop.i18n import _
from lms_desktop.import_export.courses.parsing import hundredths
from lms_desktop.import_export.questions.moodle_backup import BackupQuestions, DrawCandidate
from lms_desktop.import_export.questions.reader import QuizGroup
from lms_desktop.import_export.questions.xml_tree import Element, child_text

# "hidden" and "jointype" only affect what Moodle's question bank page lists.
_KNOWN_FILTERS: Final = frozenset({"category", "qtagids", "qtype", "hidden", "jointype"})


class _Join(IntEnum):
    """The `JOINTYPE` constants of Moodle's `datafilter`."""

    NONE = 0
    ANY = 1
    ALL = 2


class _Filter(NamedTuple):
    values: frozenset[str] = frozenset()
    join: _Join = _Join.ALL

    def accepts(self, values: frozenset[str]) -> bool:
        if self.join is _Join.ALL or not self.values:
            return self.values <= values
        has_any = bool(self.values & values)
        return has_any if self.join is _Join.ANY else not has_any


class _Draw(NamedTuple):
    category_id: str
    includes_subcategories: bool
    tag_names: _Filter = _Filter()
    tag_ids: _Filter = _Filter()
    types: _Filter = _Filter()
    unsupported_filters: frozenset[str] = frozenset()

    def accepts(self, question: DrawCandidate) -> bool:
        category_ids = question.category_ids if self.includes_subcategories else question.category_ids[:1]
        return (
            self.category_id in category_ids
            and self.tag_names.accepts(question.tag_names)
            and self.tag_ids.accepts(question.tag_ids)
            and self.types.accepts(frozenset({question.question_type}))
        )


class QuestionIndex:
    """Finds the questions of a quiz's slots."""

    def __init__(self, bank: BackupQuestions | None = None) -> None:
        self._bank = bank or BackupQuestions([], {}, {}, {})
        self._indexes = {
            key: index for index, question in enumerate(self._bank.questions) for key in question.ids
        }

    def group(self, slot: Element, problems: set[str]) -> QuizGroup:
        """Return the question or the random draw in a quiz slot. A missing question gives an empty draw.

        Args:
            problems: Receives the reasons why a draw could not be reproduced.
        """
        points = hundredths(slot, "maxmark") or hundredths(slot, "grade")
        key = child_text(slot, "questionid") or child_text(slot, "question")
        missing = QuizGroup((), 1, points)
        if condition := child_text(slot, "question_set_reference/filtercondition"):
            try:
                draw = _read_draw(json.loads(condition))
            except ValueError, LookupError, TypeError, AttributeError:
                problems.add(_("A random draw could not be read. Add it again in the editor."))
                return missing
        elif key in self._bank.random:
            category_id, default = self._bank.random[key]
            setting = child_text(slot, "includingsubcategories")
            tags = _Filter(frozenset(slot.xpath("tags/*/tagname/text()")))
            draw = _Draw(category_id, setting == "1" if setting else default, tags)
        else:
            index = self._indexes.get(key or f"entry:{child_text(slot, '*/questionbankentryid')}")
            return missing if index is None else QuizGroup((index,), None, points)
        pool = tuple(index for index, question in self._bank.candidates.items() if draw.accepts(question))
        if draw.unsupported_filters:
            note = _("A random draw has filters that are not supported ({names}). Check its questions.")
            problems.add(note.format(names=", ".join(sorted(draw.unsupported_filters))))
        elif not pool:
            problems.add(_("A random draw finds no questions. Check that the backup has its question bank."))
        return QuizGroup(pool, 1, points, self._bank.categories.get(draw.category_id, ""))


def _read_draw(condition: dict[str, Any]) -> _Draw:
    if "filter" not in condition:  # before Moodle 4.3
        return _Draw(
            str(condition["questioncategoryid"]),
            bool(int(condition.get("includingsubcategories") or 0)),
            _Filter(frozenset(tag.partition(",")[2] for tag in condition.get("tags", ()))),
        )
    filters = condition["filter"]
    unsupported = frozenset(filters) - _KNOWN_FILTERS
    category = filters["category"]
    if len(category["values"]) > 1 or _read_filter(category, _Join.ANY).join is _Join.NONE:
        unsupported |= {"category"}
    return _Draw(
        str(category["values"][0]),
        (category.get("filteroptions") or {}).get("includesubcategories") in (True, "1"),
        tag_ids=_read_filter(filters.get("qtagids") or {}, _Join.ALL),
        types=_read_filter(filters.get("qtype") or {}, _Join.ANY),
        unsupported_filters=unsupported,
    )


def _read_filter(fields: dict[str, Any], default_join: _Join) -> _Filter:
    values = frozenset(str(value) for value in fields.get("values", ()) if value)
    return _Filter(values, _Join(int(fields.get("jointype", default_join))))
