"""Command compatibility with the last release, whose schema is in `released.json`.

Released commands must stay readable, and additions must be gated on a newer rules version. Regenerate the
file with `--rewrite` only when releasing.
"""

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.school.rules import COMMAND_SPECS, supported_rules_version
from lms_desktop.school.schema import _fields
from lms_desktop.wire import Record

RELEASED = Path(__file__).with_name("released.json")


def current_schema() -> dict[int, list[Any]]:
    """Map each command kind to its name, rule versions and nested fields."""
    return {
        number: [kind.command.__name__, [since for since, _run in kind.rules], _field_tree(kind.command)]
        for number, kind in sorted(COMMAND_SPECS.items())
    }


def _field_tree(record: type[Record]) -> dict[str, Any]:
    return {field.name: _field_tree(field.record) if field.record else {} for field in _fields(record)}


def _added_fields(record: type[Record], released: Mapping[str, Any]) -> Iterator[tuple[str, int]]:
    """Yield (name, rules version) for unreleased fields, checking that they follow the released ones."""
    fields = _fields(record)
    assert [field.name for field in fields][: len(released)] == list(released), record.__name__
    lacking = len(fields) - len(released)
    assert lacking <= len(record.__struct_defaults__), f"a new field of {record.__name__} needs a default"
    for field in fields:
        if field.name not in released:
            yield f"{record.__name__}.{field.name}", field.since
        elif field.record is not None:
            yield from _added_fields(field.record, released[field.name])


def test_unreleased_changes_require_a_newer_rules_version(request: pytest.FixtureRequest) -> None:
    """Otherwise upgraded and old machines would diverge."""
    if request.config.getoption("--rewrite"):
        kinds = ",\n".join(f'"{number}": {json.dumps(kind)}' for number, kind in current_schema().items())
        RELEASED.write_text(f'{{"rules": {supported_rules_version()}, "kinds": {{\n{kinds}\n}}}}\n')
    released = json.loads(RELEASED.read_text())
    newer = []
    for number, kind in COMMAND_SPECS.items():
        name, rules, fields = released["kinds"].pop(str(number), (kind.command.__name__, [], {}))
        assert kind.command.__name__ == name
        assert [since for since, _run in kind.rules][: len(rules)] == rules, name
        newer += [(name, since) for since, _run in kind.rules[len(rules) :]]
        newer += _added_fields(kind.command, fields) if rules else ()
    assert released["kinds"] == {}, "released command kinds must never be removed"
    assert [change for change in newer if change[1] <= released["rules"]] == [], "give it a later `since`"
