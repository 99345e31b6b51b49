"""Students who have never signed in, and so have no keys."""

from dataclasses import dataclass

from lms_desktop.client.courses.course import enrol
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.people.people import NewPerson, add_person, list_accounts
from lms_desktop.client.session import Session
from lms_desktop.school.people.people import AccountRow


@dataclass(frozen=True)
class InvitedStudent:
    """An account with its unused invitation."""

    account: AccountRow
    invitation: PrintableInvitation

    @property
    def id(self) -> int:
        return self.account.person


async def enrol_newcomer(admin: Session, course: int) -> InvitedStudent:
    """Create Zuri Zulu's account, and enrol her. Her name sorts last."""
    invitation = await add_person(admin, person=NewPerson("zuri", "Zuri Zulu"))
    (account,) = (row for row in await list_accounts(admin) if row.username == "zuri")
    await enrol(admin, course=course, students=(account.person,))
    return InvitedStudent(account, invitation)
