"""Freezes the formats, rules and derived results of a release: `python -m tests.upgrade.freeze`.

It only ever adds a folder to `frozen/`, and the tests compare the build with all of them, so running it
cannot make an incompatible change pass.
"""

import json
from collections.abc import Mapping
from pathlib import Path

from lms_desktop import __version__, wire
from tests.upgrade.formats import Fact, describe_formats, incompatibilities
from tests.upgrade.rule_traces import changed_rule, dump_trace, load_trace, record_trace
from tests.upgrade.vector_inputs import vector_inputs
from tests.upgrade.vectors import changed_results, dump_vectors, load_corrections, load_vectors

FROZEN = Path(__file__).with_name("frozen")
FORMATS_FILE, RULES_FILE = "formats.json", "rules.msgpack.xz"
VECTORS_FILE = "vectors.jsonl"


def frozen_releases() -> list[Path]:
    return sorted(path.parent for path in FROZEN.glob(f"*/{FORMATS_FILE}"))


def changed_formats(release: Path, facts: Mapping[str, Fact]) -> list[str]:
    frozen = json.loads((release / FORMATS_FILE).read_bytes())
    return incompatibilities(frozen["facts"], frozen["rules_version"], facts)


def changed_vectors(release: Path) -> list[str]:
    return changed_results(load_vectors(release / VECTORS_FILE), load_corrections())


def freeze(folder: Path) -> None:
    """Write this build's formats, rules and vectors to a new folder, unless it breaks an earlier release."""
    if folder.exists():
        raise SystemExit(f"{folder.name} is already frozen. Raise the version to make a new release.")
    facts = describe_formats()
    for release in frozen_releases():
        changes = changed_formats(release, facts) + changed_vectors(release)
        problems = "\n".join(changes) or changed_rule(load_trace(release / RULES_FILE))
        if problems:
            raise SystemExit(f"This build is incompatible with {release.name}:\n{problems}")
    trace = dump_trace(record_trace())
    frozen = {"rules_version": wire.RULES_VERSION, "facts": {name: fact.text for name, fact in facts.items()}}
    vectors = dump_vectors(vector_inputs())
    folder.mkdir(parents=True)
    (folder / VECTORS_FILE).write_bytes(vectors)
    (folder / RULES_FILE).write_bytes(trace)
    (folder / FORMATS_FILE).write_bytes(json.dumps(frozen, indent=0).encode() + b"\n")


if __name__ == "__main__":
    freeze(FROZEN / __version__)
