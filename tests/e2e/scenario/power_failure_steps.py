"""Step 7: all machines lose power at once, and nothing is lost."""

import asyncio
import hashlib
from functools import partial

from lms_desktop.client.courses import course
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.messages import threads
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.cluster import poll_until, verify_on
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.protocol.local import NodeStatus
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.courses.materials import get_material
from tests.e2e.lab import has_blob, read_single_file, sha256_of
from tests.e2e.scenario.grading_steps import GRADES, REGRADED
from tests.e2e.scenario.message_steps import REPLY
from tests.e2e.scenario.relevance_steps import TO_INSTRUCTOR
from tests.e2e.scenario.setup_steps import MATERIAL, TASK
from tests.e2e.scenario.state import ScenarioState, expect
from tests.e2e.scenario.submission_steps import MIA, YUSUF, ZOFIA, verify

START_ORDER = ("C", "A", "B")


async def kill_all(scenario: ScenarioState) -> None:
    """Kill all nodes, restart them in a different order and check their state."""
    before = (await (await scenario.leader()).status()).leader
    for machine in scenario.members:
        scenario.kill(machine)
    for name in START_ORDER:
        scenario.machines[name].start()
    for name in START_ORDER:
        await scenario.machines[name].wait_until_ready()
    after = (await (await scenario.leader()).status()).leader
    scenario.report.leaders.append({"before": before, "after": after})
    await _check_records(scenario)
    await _check_messages(scenario)
    await _check_receipts(scenario)
    await _check_convergence(scenario)
    await _check_files(scenario)


async def _check_records(scenario: ScenarioState) -> None:
    instructor = await scenario.sign_in(INSTRUCTOR.username, scenario.machines["A"])
    grading_list = await load_grading_list(instructor, assignment=scenario.assignment)
    counts = {row.username: len(row.versions) for row in grading_list.rows}
    expect(counts == {MIA: 2, YUSUF: 1, ZOFIA: 0}, f"The submissions are not what they were: {counts}.")
    expected = {**GRADES, YUSUF: REGRADED}
    for row in grading_list.rows:
        shown = (
            None if row.released_grade is None else (row.released_grade.points, row.released_grade.feedback)
        )
        expect(shown == expected[row.username], f"The grade of {row.name} is not what it was.")
    mia = await scenario.sign_in(MIA, scenario.machines["B"])
    page = await load_assignment_details(mia, assignment=scenario.assignment)
    opened = await read_single_file(await submit.open_own_submission(mia, version=page.versions[0]))
    same = hashlib.sha256(opened).digest() == sha256_of(scenario.submitted_files[MIA])
    expect(same, "A stored submission differs from the submitted file.")


async def _check_messages(scenario: ScenarioState) -> None:
    """Check the question, its reply and the attached tutor conversation."""
    thread = await threads.load_thread(scenario.sessions[MIA], question=scenario.question)
    texts = [post.text for post in thread.posts]
    expect(texts == [TO_INSTRUCTOR, REPLY], "The question and its reply are not what they were.")
    problems = [exchange.error for exchange in thread.conversation if exchange.error]
    expect(len(thread.conversation) == 4 and not problems, f"The conversation is incomplete: {problems}.")


async def _check_receipts(scenario: ScenarioState) -> None:
    """Every receipt verifies on every machine; a tampered one on none."""
    for machine in scenario.members:
        await verify(scenario, scenario.receipts[0], machine)
        results = await asyncio.gather(*(verify_on(receipt, machine) for receipt in scenario.receipts[1:]))
        for status, output in results:
            expect(status == 0, f"A valid receipt no longer verifies on machine {machine.name}: {output}")


async def _check_convergence(scenario: ScenarioState) -> None:
    async def converged() -> dict[str, NodeStatus] | None:
        current = {machine.name: await machine.status() for machine in scenario.members}
        return current if len({status.applied for status in current.values()}) == 1 else None

    statuses = await poll_until(converged, "The machines did not reach the same applied index.")
    scenario.report.heads = {name: status.head.hex() for name, status in statuses.items()}
    scenario.report.digests = {name: status.digest.hex() for name, status in statuses.items()}
    expect(len(set(scenario.report.heads.values())) == 1, "The machines' ledgers differ.")
    expect(len(set(scenario.report.digests.values())) == 1, "The machines' state digests differ.")
    alarms = [status.alarm_text for status in statuses.values() if status.alarm_text]
    expect(not alarms, f"A machine raised an alarm: {alarms}")


async def _check_files(scenario: ScenarioState) -> None:
    """Check that every machine stores each public file and serves it intact."""
    instructor = scenario.sessions[INSTRUCTOR.username]
    material = (await instructor.query(get_material, scenario.material, 0))[0]
    task = (await instructor.query(get_assignment, scenario.assignment))[0].content.files
    assert task is not None
    assert material.content.files is not None
    for machine in scenario.members:
        session = await scenario.sign_in(INSTRUCTOR.username, machine)
        for manifest, original in ((material.content.files.manifest, MATERIAL), (task.manifest, TASK)):
            await poll_until(
                partial(_has_blob, machine, manifest), f"Machine {machine.name} does not hold {original[-1]}."
            )
        data = await read_single_file(await course.open_material(session, material=scenario.material))
        expect(data == resource(*MATERIAL).read_bytes(), f"Machine {machine.name} has another material.")
        data = await read_single_file(await course.open_assignment(session, assignment=scenario.assignment))
        expect(data == resource(*TASK).read_bytes(), f"Machine {machine.name} has another assignment.")


async def _has_blob(machine: DemoNode, manifest: bytes) -> bool:
    return has_blob(machine, manifest)
