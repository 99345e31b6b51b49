"""A school year with terms, a tutor group and one released grade, ready for report cards."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from lms_desktop.client.people import people
from lms_desktop.client.report_cards import checking, class_cards, issuing
from lms_desktop.client.report_cards.checking import CardVerdict
from lms_desktop.client.report_cards.class_cards import CardSheet, CardState
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.report_cards.issuing import IssueState, TermSheet
from lms_desktop.client.session import Role, Session
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.report_cards.cards import ReportCard
from tests.e2e.lab import Classroom
from tests.support.grades.gradebook import paste, release
from tests.support.grades.report_cards import add_tutor_group, issue_all, release_all
from tests.support.grades.terms import define_terms


@dataclass
class Year:
    """Mia and Yusuf are in Tom's tutor group. Mia has 18 of 20 in Omar's course."""

    room: Classroom
    tom: Session
    group: int
    terms: list[SchoolTerm]

    @property
    def term(self) -> SchoolTerm:
        return self.terms[0]

    async def grades(self, session: Session | None = None) -> TermSheet:
        room = self.room
        return await issuing.load_term_sheet(session or room.instructor, course=room.course, term=self.term)

    async def states(self) -> list[IssueState]:
        sheet = await self.grades()
        return list(map(sheet.state, sheet.lines))

    async def issue(self, comment: str = "Works hard.") -> None:
        room = self.room
        await issue_all(room.instructor, room.course, self.term, {room.students[0]: ReportText("", comment)})

    async def cards(self, session: Session | None = None, group: int = 0) -> CardSheet:
        return await class_cards.load_card_sheet(
            session or self.tom, course=group or self.group, term=self.term
        )

    async def card_states(self) -> list[CardState]:
        sheet = await self.cards()
        return list(map(sheet.state, sheet.lines))

    async def release(self) -> list[ReportCard]:
        return await release_all(self.tom, self.group, self.term)

    async def verdict(self, file: bytes) -> CardVerdict:
        return (await checking.check_file(self.room.admin.query, file)).verdict

    async def add_instructor(self, name: str) -> Session:
        return await add_instructor(self.room, name)

    async def reset(self, session: Session) -> Session:
        room = self.room
        (account,) = (
            row for row in await people.list_accounts(room.admin) if row.person == session.person.number
        )
        return await room.school.first_sign_in(
            room.school.nodes[0], await people.reinvite(room.admin, person=account)
        )


async def add_instructor(room: Classroom, name: str) -> Session:
    invitation = await people.add_person(
        room.admin, person=people.NewPerson(name.lower(), name, Role.INSTRUCTOR)
    )
    return await room.school.first_sign_in(room.school.nodes[0], invitation)


async def start_year(room: Classroom) -> Year:
    tom = await add_instructor(room, "Tom")
    year = Year(
        room, tom, await add_tutor_group(room.admin, tom, room.students), await define_terms(room.admin)
    )
    await paste(room, "18")
    await release(room, room.assignment)
    return year


def play(room: Classroom, scenario: Callable[[Year], Awaitable[None]]) -> None:
    """Set up a `Year` in the classroom, and run a scenario on it."""

    async def run() -> None:
        await scenario(await start_year(room))

    asyncio.run(run())
