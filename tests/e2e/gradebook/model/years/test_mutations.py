"""The simulation must notice each of these faults, when it is planted in a copy of the source."""

import re
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.mutations import read_module, run_with_fault

_TESTS = "tests/e2e/gradebook/model/years/test_years.py"
SIMULATION = f"{_TESTS}::test_three_years_match_the_oracle"
LAPTOP_SIMULATION = f"{_TESTS}::test_every_edit_that_a_stale_laptop_loses_is_reported[0]"


class Fault(NamedTuple):
    """An edit to a module, a seed whose story meets it early, and a pattern for the first difference."""

    module: str
    old: str
    new: str
    seed: int
    difference: str


FAULTS = {
    "closed total is recalculated": Fault(
        "client/gradebook/issued_totals.py",
        "grade.is_override or row.slot in closed_at",
        "grade.is_override",
        seed=6,
        difference="totals of",
    ),
    "closed term accepts a late report": Fault(
        "school/records.py",
        "raise RuleViolationError(Outcome.TERM_CLOSED)",
        "pass",
        seed=5,
        difference="a closed term accepted",
    ),
    "namesake inherits an account": Fault(
        "client/people/roster/matching.py",
        "return account.active and (",
        "return True or (",
        seed=15,
        difference="invited",
    ),
    "corrected dates skip the courses": Fault(
        "school/cohorts/membership_dates.py",
        "_follow_class(db, course_id, command, before)",
        "pass",
        seed=4,
        difference="totals of",
    ),
    "deactivated student stays enrolled": Fault(
        "school/cohorts/deactivation.py",
        "end_enrolments(db, course_id, [student], timestamp)",
        "pass",
        seed=22,
        difference="students of",
    ),
    "office key protects private data": Fault(
        "school/encrypted_items.py",
        "(c.is_provisioned AND",
        "(0 AND",
        seed=23,
        difference="the school did not refuse",
    ),
    "keeper gets no existing keys": Fault(
        "client/class_setup/class_teachers.py",
        "added=added[each]",
        "added=()",
        seed=27,
        difference="key holders of",
    ),
    "leavers stay active": Fault(
        "client/rollover/starting.py",
        "if account.person in confirmed_leavers:",
        "if False:",
        seed=1,
        difference="leavers",
    ),
    "copy ignores the new terms": Fault(
        "client/courses/copy.py",
        "CalendarShift.between(old, years[year_id], terms)",
        "CalendarShift(364, terms)",
        seed=4,
        difference="due dates in",
    ),
    "erased leaver gets a new card": Fault(
        "school/report_cards/tutor_groups.py",
        "if is_erased_leaver(db, student):",
        "if False:",
        seed=8,
        difference="card of",
    ),
}


def test_every_fault_matches_its_source() -> None:
    assert [name for name, fault in FAULTS.items() if fault.old not in read_module(fault.module)] == []


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS.values(), ids=list(FAULTS))
def test_the_simulation_notices_a_fault(tmp_path: Path, fault: Fault) -> None:
    output = run_with_fault(tmp_path, fault.module, fault.old, fault.new, SIMULATION, f"--seed={fault.seed}")
    assert re.search(f"AssertionError: {fault.difference}", output)


@pytest.mark.slow
def test_the_simulation_notices_an_edit_that_is_replaced_silently(tmp_path: Path) -> None:
    output = run_with_fault(
        tmp_path, "client/records.py", "if content.names_base():", "if False:", LAPTOP_SIMULATION
    )
    assert "AssertionError: replaced edits in" in output
