"""Three-way merge of grading schemes, setting by setting. Pure."""

from typing import Any, NamedTuple

from msgspec.structs import asdict

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme


class SchemeSetting(NamedTuple):
    """Names one setting to merge: a field of `GradingScheme` if `item` is 0, or else of that item's rule."""

    name: str
    item: int = 0


class MissingCategoryError(ValueError):
    """One side put an item in a category that the other side removed or renamed."""


def find_unapplied(base: GradingScheme, edited: GradingScheme, current: GradingScheme) -> list[SchemeSetting]:
    """Return the settings that `edited` changed from `base`, and that have another value in `current`."""
    items = _list_items(base, edited, current)
    old, new, kept = (_flatten(scheme, items) for scheme in (base, edited, current))
    return [setting for setting, value in new.items() if value not in (old[setting], kept[setting])]


def merge_schemes(base: GradingScheme, edited: GradingScheme, current: GradingScheme) -> GradingScheme:
    """Return `current` with the changes that `edited` made to `base`. Raises `MissingCategoryError`."""
    items = _list_items(current, edited)
    values = _flatten(current, items)
    new = _flatten(edited, _list_items(base, edited, current))
    values |= {setting: new[setting] for setting in find_unapplied(base, edited, current)}
    fields = {setting.name: value for setting, value in values.items() if not setting.item}
    names = [category.name for category in fields["categories"]]
    rules = tuple(
        GradeItemRule(
            item,
            _find_category(names, values[SchemeSetting("category", item)]),
            values[SchemeSetting("extra_credit", item)],
            values[SchemeSetting("term", item)],
        )
        for item in items
    )
    return GradingScheme(rules=rules, **fields)


def _list_items(*schemes: GradingScheme) -> list[int]:
    return list(dict.fromkeys(rule.item for scheme in schemes for rule in scheme.rules))


def _flatten(scheme: GradingScheme, items: list[int]) -> dict[SchemeSetting, Any]:
    """Return the value of each setting of the scheme, including the rules of `items`.

    Categories after the first are identified by name, because removing a category shifts the indexes.
    """
    values = {SchemeSetting(name): value for name, value in asdict(scheme).items() if name != "rules"}
    rules = {rule.item: rule for rule in scheme.rules}
    for item in items:
        rule = rules.get(item, GradeItemRule(item))
        values[SchemeSetting("category", item)] = rule.category and scheme.categories[rule.category].name
        values[SchemeSetting("extra_credit", item)] = rule.extra_credit
        values[SchemeSetting("term", item)] = rule.term
    return values


def _find_category(names: list[str], category: str | int | None) -> int | None:
    if not isinstance(category, str):
        return category
    if category not in names:
        raise MissingCategoryError(category)
    return names.index(category)
