"""The name order of the shared test schools."""

from lms_desktop.client.people.people import edit_school
from lms_desktop.client.session import Session


async def sort_by_first_name(admin: Session) -> None:
    """List the demo students in the order of `STUDENTS`, so that tests can index both alike."""
    await edit_school(
        admin,
        name=admin.school,
        zone=admin.zone,
        student_pins=admin.student_pins,
        safety_message=admin.safety_message,
        sort_by_surname=False,
    )
