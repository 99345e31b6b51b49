"""Every computer replays every command, so a rule's cost must not grow with the school's age."""

import re
import sqlite3

import pytest

from lms_desktop.school.grading.grades import GradeFile
from lms_desktop.school.schema import Command
from lms_desktop.school.submissions.submissions import Submission
from tests.school.sample_commands import ALLOWED, Scenario, scenario

__all__ = ["scenario"]

LARGE_TABLES = {
    f"school_{name}"
    for name in """
        assignments attempts audit exchanges grade_files grades item_recipients items linked_blobs overrides
        person_keys posts reads records revisions submission_status submissions threads topic_posts""".split()  # noqa: SIM905
}


def statements_of(scenario: Scenario, command: Command) -> list[str]:
    world = scenario.classroom.world
    statements: list[str] = []
    world.db.set_trace_callback(statements.append)
    world.apply(scenario.authors[ALLOWED[type(command)][0]], command)
    world.db.set_trace_callback(None)
    return [sql for sql in statements if "IN ()" not in sql]


def scanned_tables(db: sqlite3.Connection, sql: str) -> set[str]:
    aliases = {alias: table for table, alias in re.findall(r"(school_\w+) (\w+)", sql)}
    steps = [row[3].split() for row in db.execute(f"EXPLAIN QUERY PLAN {sql}")]
    return {aliases.get(step[1], step[1]) for step in steps if step[0] == "SCAN" or "AUTOMATIC" in step}


@pytest.mark.parametrize("kind", ALLOWED, ids=lambda kind: kind.__name__)
def test_rule_scans_no_large_table(scenario: Scenario, kind: type[Command]) -> None:
    statements = statements_of(scenario, scenario.commands[kind])
    db = scenario.classroom.world.db
    assert [sql for sql in statements if scanned_tables(db, sql) & LARGE_TABLES] == []


@pytest.mark.parametrize("kind", [Submission, GradeFile])
def test_files_are_not_added_up_far_below_the_quota(scenario: Scenario, kind: type[Command]) -> None:
    statements = statements_of(scenario, scenario.commands[kind])
    assert [sql for sql in statements if "sum(size)" in sql] == []
