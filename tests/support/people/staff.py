"""Adds instructors, teaching assistants and their groups to a classroom through the client API."""

from lms_desktop.client.courses import course, staff
from lms_desktop.client.courses.course import load_course_details
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, Session
from tests.e2e.lab import Classroom
from tests.support.polling import eventually

TOM = NewPerson("tom", "Tom Assist", Role.INSTRUCTOR)


async def add_co_teacher(room: Classroom) -> None:
    """Make the administrator a second instructor of the course."""
    staff = [room.instructor.person.number, room.admin.person.number]
    await set_staff(room.instructor, course=room.course, people=staff)


async def add_assistant(classroom: Classroom) -> Session:
    """Create and sign in Tom, who has no course yet."""
    return await classroom.school.first_sign_in(
        classroom.school.nodes[0], await people.add_person(classroom.admin, person=TOM)
    )


async def save_group(
    classroom: Classroom, author: Session, students: list[Session], assistants: list[Session]
) -> None:
    """Create or update the course's only group, then rewrap keys as its author."""
    await staff.save_group(
        author,
        course=classroom.course,
        group=next(iter((await load_course_details(author, course=classroom.course)).groups), None),
        title="Monday",
        students=[student.person.number for student in students],
        assistants=[assistant.person.number for assistant in assistants],
    )
    await Rewrapper(author).run()


async def add_colleague(classroom: Classroom) -> Session:
    """Add a second instructor to the course, signed in on the last machine."""
    invitation = await people.add_person(
        classroom.admin, person=NewPerson("nora", "Nora Lind", Role.INSTRUCTOR)
    )
    colleague = await classroom.school.first_sign_in(classroom.school.nodes[-1], invitation)
    both = (classroom.instructor.person.number, colleague.person.number)

    async def known() -> bool:
        candidates = await staff.list_staff_candidates(classroom.instructor, course=classroom.course)
        return any(item.username == "nora" and item.has_signed_in for item in candidates)

    await eventually(known)
    await staff.set_staff(classroom.instructor, course=classroom.course, people=both)

    async def teaches() -> bool:
        return classroom.course in [
            card.course for card in await course.list_courses(colleague) if card.is_staff
        ]

    await eventually(teaches)
    return colleague
