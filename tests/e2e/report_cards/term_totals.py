"""Reads a term's total as different people see it."""

from lms_desktop.client.gradebook.explanation import format_term_totals
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.session import Session
from tests.e2e.lab import Classroom


async def autumn_totals(room: Classroom, *readers: Session) -> set[str]:
    """Return Mia's total as these people see it, by default she and her teacher."""
    mia = room.students[0]
    totals = set()
    for reader in readers or (room.instructor, mia):
        book = await load_gradebook(reader, course=room.course, student=mia.person.number, former=True)
        totals.add(dict(format_term_totals(book, book.lines[0]))["Autumn"])
    return totals
