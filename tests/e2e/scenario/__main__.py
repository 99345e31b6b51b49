"""Run the end-to-end scenario, print each step's duration and write FOLDER/report.json.

    python -m tests.e2e.scenario [FOLDER] [--program /opt/lms-desktop/lms-desktop] [--steps 1,2,3]

`--program` runs nodes, file checks and subcommands from an installed or frozen build instead of the source
tree. Users act through each node's local connection.

Step 7, the power failure, runs last so that it also covers messages and tutor conversations.
"""

import argparse
import asyncio
import json
import sys
import tempfile
import time
import traceback
from collections.abc import Awaitable, Callable
from dataclasses import asdict
from pathlib import Path

from lms_desktop.client.errors import ClientError
from tests.e2e.scenario.grading_steps import grade
from tests.e2e.scenario.message_steps import reply, switch_off
from tests.e2e.scenario.power_failure_steps import kill_all
from tests.e2e.scenario.relevance_steps import decline
from tests.e2e.scenario.setup_steps import add_people, create_school, fill_course
from tests.e2e.scenario.state import ScenarioError, ScenarioState
from tests.e2e.scenario.submission_steps import kill_leader, kill_student, submit_and_verify
from tests.e2e.scenario.tutor_steps import generate, quote_pages, quote_scan

STEP_TIMEOUT_S = 300.0

Step = Callable[[ScenarioState], Awaitable[str | None]]
"""A step may return a note to print on its line."""

STEPS: tuple[tuple[str, Step], ...] = (
    ("1  create the school on A, join B and C, reject a forged token", create_school),
    ("2  people, invitations, first sign-in", add_people),
    ("3  course, material, assignment", fill_course),
    ("4  submission, receipt, verification", submit_and_verify),
    ("5  leader killed in mid-upload", kill_leader),
    ("5  student's app and node killed in mid-upload", kill_student),
    ("6  grading, release, regrade", grade),
    ("8  a GPU host tagged, the tutor quotes pages and understands a follow-up", quote_pages),
    ("8  a scanned worksheet published, and quoted with its page", quote_scan),
    ("8  add a language model, stream and cancel an answer, untag the host", generate),
    ("9  off-topic and borderline questions, escalation to the instructor", decline),
    ("10 private and course-wide replies, unread badges", reply),
    ("10 the tutor switched off, for an assignment, a time, a course", switch_off),
    ("7  all machines killed, started in another order", kill_all),
)


def main() -> int:
    """Run the scenario. The exit status is 1 if a step fails."""
    parser = argparse.ArgumentParser(prog="tests.e2e.scenario")
    parser.add_argument("folder", type=Path, nargs="?", help="where the machines' data is kept")
    parser.add_argument("--program", type=Path, help="the lms-desktop executable to test")
    parser.add_argument("--steps", default="", help="comma-separated step numbers to run")
    options = parser.parse_args()
    if options.program is not None:  # Start all subprocesses from that executable.
        vars(sys).update(frozen=True, executable=str(options.program.resolve()))
    with tempfile.TemporaryDirectory(prefix="lms-scenario-") as temporary:
        folder = (options.folder or Path(temporary)).resolve()
        scenario = ScenarioState(folder)
        try:
            return asyncio.run(_run_steps(scenario, frozenset(filter(None, options.steps.split(",")))))
        finally:
            scenario.close()
            (folder / "report.json").write_text(json.dumps(asdict(scenario.report), indent=2) + "\n", "utf-8")


async def _run_steps(scenario: ScenarioState, only: frozenset[str]) -> int:
    """Run the steps whose numbers are in `only`, or all steps if it is empty."""
    started = time.monotonic()
    steps = [(title, step) for title, step in STEPS if not only or title.split()[0] in only]
    for title, step in steps:
        step_started = time.monotonic()
        try:
            async with asyncio.timeout(STEP_TIMEOUT_S):
                note = await step(scenario)
        except (ScenarioError, ClientError, TimeoutError) as error:
            traceback.print_exc()
            reason = str(error) or f"It took longer than {STEP_TIMEOUT_S:.0f} s."
            print(f"FAILED  {title}: {reason}", flush=True)
            return 1
        suffix = f" ({note})" if note else ""
        print(f"ok  {time.monotonic() - step_started:5.1f} s  {title}{suffix}", flush=True)
    print(f"{'Selected steps' if only else 'All steps'} passed in {time.monotonic() - started:.1f} s.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
