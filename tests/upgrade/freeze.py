"""Freezes the formats, rules and derived results of a release: `python -m tests.upgrade.freeze`.

It only ever adds a folder to `frozen/`, and the tests compare the build with all of them, so running it
cannot make an incompatible change pass.
"""

import argparse
import json
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from lms_desktop import __version__, wire
from tests.upgrade.formats import Fact, describe_formats, incompatibilities
from tests.upgrade.rule_traces import SCHOOL_TESTS, changed_rule, dump_trace, load_trace, record_trace
from tests.upgrade.vector_inputs import vector_inputs
from tests.upgrade.vectors import changed_results, dump_vectors, load_corrections, load_vectors

FROZEN = Path(__file__).with_name("frozen")
FORMATS_FILE, RULES_FILE = "formats.json", "rules.msgpack.xz"
VECTORS_FILE = "vectors.jsonl"


def frozen_releases(parent: Path = FROZEN) -> list[Path]:
    return sorted(path.parent for path in parent.glob(f"*/{FORMATS_FILE}"))


def changed_formats(release: Path, facts: Mapping[str, Fact]) -> list[str]:
    frozen = json.loads((release / FORMATS_FILE).read_bytes())
    return incompatibilities(frozen["facts"], frozen["rules_version"], facts)


def find_changes(release: Path) -> str:
    """Describe how this build is incompatible with a frozen release, or return ""."""
    changes = changed_formats(release, describe_formats())
    changes += changed_results(load_vectors(release / VECTORS_FILE), load_corrections())
    return "\n".join(changes) or changed_rule(load_trace(release / RULES_FILE))


def freeze(folder: Path, tests: Path = SCHOOL_TESTS) -> None:
    """Write this build's formats, rules and vectors to a new folder, unless it breaks a release beside it.

    The rules are frozen as a trace of the commands that `tests` apply.
    """
    if folder.exists():
        raise SystemExit(f"{folder.name} is already frozen. Raise the version to make a new release.")
    for release in frozen_releases(folder.parent):
        problems = find_changes(release)
        if problems:
            raise SystemExit(f"This build is incompatible with {release.name}:\n{problems}")
    facts = describe_formats()
    trace = dump_trace(record_trace(tests))
    frozen = {"rules_version": wire.RULES_VERSION, "facts": {name: fact.text for name, fact in facts.items()}}
    vectors = dump_vectors(vector_inputs())
    folder.mkdir(parents=True)
    (folder / VECTORS_FILE).write_bytes(vectors)
    (folder / RULES_FILE).write_bytes(trace)
    (folder / FORMATS_FILE).write_bytes(json.dumps(frozen, indent=0).encode() + b"\n")


def freeze_in_subprocess(folder: Path, tests: Path = SCHOOL_TESTS) -> Path:
    """Run `freeze` from a test, which cannot start pytest in its own process. Return the folder."""
    command = (sys.executable, "-m", __name__, str(folder), str(tests))
    subprocess.run(command, cwd=Path(__file__).parents[2], check=True)
    return folder


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m tests.upgrade.freeze")
    parser.add_argument("folder", type=Path, nargs="?", default=FROZEN / __version__)
    parser.add_argument("tests", type=Path, nargs="?", default=SCHOOL_TESTS)
    options = parser.parse_args()
    freeze(options.folder, options.tests)
