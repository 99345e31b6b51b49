"""Steps 1 to 3: create the school, its accounts and a course."""

import asyncio
import json
import secrets
from pathlib import Path

from pypdf import PdfReader

from lms_desktop.client.courses import course
from lms_desktop.client.errors import NodeRequestError, SignInError
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.people.roster import importer
from lms_desktop.client.session import Role
from lms_desktop.client.signin import signin
from lms_desktop.config import Provisioning
from lms_desktop.demo.cluster import poll_until
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import (
    ADMINISTRATOR,
    INSTRUCTOR,
    SCHOOL,
    STUDENTS,
    ZONE,
    due_in_days,
    wait_for_voters,
)
from lms_desktop.resources import resource
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.trust.keyring import STAFF_PASSPHRASE_WORDS, STUDENT_PASSPHRASE_WORDS
from tests.e2e.lab import sha256_of
from tests.e2e.scenario.state import ScenarioError, ScenarioState, expect
from tests.support.courses.course_items import add_material

POINTS = 2000
JOIN_TIMEOUT_S = 2.0
MATERIAL = ("courses", "searching.pdf")
TASK = ("courses", "halving.pdf")

ROSTER = """\
name;username;role
Mia Larsen;mia;student
Yusuf Demir;yusuf;student
;nobody;student
Zofia Nowak;zofia;student
Mia Again;mia;student
Bad Username;has blanks;student
"""
ROSTER_BAD_LINES = (4, 6, 7)


async def create_school(scenario: ScenarioState) -> None:
    """Bootstrap the cluster, join two machines and reject one with a forged token."""
    first, others, intruder = (
        scenario.machines["A"],
        (scenario.machines["B"], scenario.machines["C"]),
        scenario.machines["D"],
    )
    for machine in scenario.machines.values():
        machine.start()
    await asyncio.gather(*(machine.wait_until_ready() for machine in scenario.machines.values()))
    kit = scenario.folder / "recovery-kit.pdf"
    bootstrapped = await setup.create_school(
        first.link,
        school=SCHOOL,
        zone=ZONE,
        administrator_name=ADMINISTRATOR.name,
        administrator_username=ADMINISTRATOR.username,
        kit=kit,
        user_data=first.user_data,
    )
    admin = bootstrapped.session
    scenario.register(admin, bootstrapped.passphrase)
    expect(SCHOOL in _pdf_text(kit), "The recovery kit does not name the school.")
    page = await machines.load_overview(admin)
    expect([row.role for row in page.machines] == ["leader"], "A is not the sole voter at the start.")

    file = await machines.create_provisioning_file(admin, destination=scenario.folder / "provisioning.json")
    fields = set(json.loads(file.read_bytes()))
    expected = {"format", "version", "cluster_id", "seeds", "token", "guest", "expires"}
    expect(fields == expected, "The provisioning file has unexpected fields.")
    await asyncio.gather(*(setup.join_school(machine.link, provisioning=file) for machine in others))
    await wait_for_voters((first, *others))

    valid_file = Provisioning.from_json(file.read_bytes())
    forged = scenario.folder / "forged.json"
    forged.write_bytes(
        Provisioning(valid_file.cluster_id, valid_file.seeds, secrets.token_bytes(32)).to_json()
    )
    try:
        await setup.join_school(intruder.link, provisioning=forged, timeout_s=JOIN_TIMEOUT_S)
    except NodeRequestError:
        pass
    else:
        raise ScenarioError("A machine joined without a valid token.")

    async def shown() -> bool:
        return bool((await machines.load_overview(admin)).attempts)

    await poll_until(shown, "The Computers page does not show the rejected machine.")
    listed = len((await machines.load_overview(admin)).machines)
    expect(listed == 3, f"The machines page lists {listed} machines of the school, not 3.")
    intruder.stop()


async def add_people(scenario: ScenarioState) -> None:
    """Add an instructor, import students from a CSV with invalid rows, and sign each of them in."""
    admin = scenario.sessions[ADMINISTRATOR.username]
    invitations = [await people.add_person(admin, person=INSTRUCTOR)]
    roster = scenario.folder / "students.csv"
    roster.write_text(ROSTER, "utf-8-sig")
    preview = await importer.preview_students(admin, path=roster)
    expect(
        tuple(new.person for new in preview.new) == STUDENTS, "The preview does not list the three students."
    )
    bad = tuple(error.line for error in preview.skipped)
    expect(bad == ROSTER_BAD_LINES, f"The preview names lines {bad} as bad, not {ROSTER_BAD_LINES}.")
    imported = (await importer.import_roster(admin, preview)).invited
    expect(not imported.rejected, "A student on the roster was rejected.")
    invitations += imported.invitations
    printed = await people.save_invitations(
        admin, invitations=tuple(invitations), destination=scenario.folder / "invitations.pdf"
    )
    text = _pdf_text(printed)
    expect(all(invitation.code in text for invitation in invitations), "A printed invitation lacks its code.")
    for machine, invitation in zip("BCAC", invitations, strict=True):
        await _first_sign_in(scenario, scenario.machines[machine], invitation)
    try:
        machine_c = scenario.machines["C"]
        await signin.open_invitation(machine_c.link, code=invitations[1].code, user_data=machine_c.user_data)
    except SignInError:
        pass
    else:
        raise ScenarioError("An invitation was accepted twice.")


async def _first_sign_in(scenario: ScenarioState, machine: DemoNode, invitation: PrintableInvitation) -> None:
    async def try_open() -> signin.FirstSignIn | None:
        try:
            return await signin.open_invitation(
                machine.link, code=invitation.code, user_data=machine.user_data
            )
        except SignInError:
            return None  # it has not reached this machine yet

    first = await poll_until(
        try_open, f"The invitation of {invitation.name} does not work on machine {machine.name}."
    )
    word_count = STUDENT_PASSPHRASE_WORDS if invitation.role is Role.STUDENT else STAFF_PASSPHRASE_WORDS
    expect(
        len(first.passphrase.split()) == word_count, "A generated passphrase has the wrong number of words."
    )
    scenario.register(await first.publish(), first.passphrase)


async def fill_course(scenario: ScenarioState) -> None:
    """The instructor signs in on B: course, enrolment, a material, an assignment with its PDF."""
    machine = scenario.machines["B"]
    instructor = await scenario.sign_in(INSTRUCTOR.username, machine)
    students = tuple(scenario.accounts[student.username].number for student in STUDENTS)

    async def known() -> bool:
        listed = {row.person for row in await people.list_accounts(instructor) if row.has_signed_in}
        return set(students) <= listed

    await poll_until(known, "The students do not appear on machine B.")
    created = await course.create_course(
        instructor, Course("Introduction to Algorithms", "ALG-1", "Saying what a program does.")
    )
    scenario.course = created.record_id
    await course.enrol(instructor, course=scenario.course, students=students)
    material = await add_material(
        instructor, course=scenario.course, content=Material("Counting the Cost"), paths=[resource(*MATERIAL)]
    )
    scenario.material = material.record_id
    assignment = await course.add_assignment(
        instructor,
        course=scenario.course,
        paths=[resource(*TASK)],
        content=Assignment(
            "Search by Halves",
            "Trace binary search on a list of your own.",
            None,
            due_in_days(3, "17:00"),
            instructor.zone,
            POINTS,
            max_bytes=limits.MAX_SUBMISSION_BYTES,
        ),
    )
    scenario.assignment = assignment.record_id
    for name in (MATERIAL, TASK):
        scenario.report.inputs[name[-1]] = sha256_of(resource(*name)).hex()
    page = await course.load_course_details(instructor, course=scenario.course)
    expect(page.row.is_staff and len(page.members) == 4, "The course page does not show its four members.")
    expect(len(page.materials) == len(page.assignments) == 1, "The course page lacks what was uploaded.")


def _pdf_text(path: Path) -> str:
    """Return a PDF's text with whitespace collapsed."""
    return " ".join(" ".join(page.extract_text() for page in PdfReader(path).pages).split())
