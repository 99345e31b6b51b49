"""Adds staff, and resets and changes passphrases, in a classroom of real nodes."""

from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.passphrases.passphrases import prepare_change, publish_change
from lms_desktop.client.people import people
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.demo.school import DemoSchool


async def add_instructor(school: DemoSchool, admin: Session, username: str) -> Session:
    invitation = await people.add_person(
        admin, person=people.NewPerson(username, username.title(), Role.INSTRUCTOR)
    )
    return await school.first_sign_in(school.nodes[0], invitation)


async def reset(inviter: Session, username: str) -> PrintableInvitation:
    (account,) = [row for row in await people.list_accounts(inviter) if row.username == username]
    return await people.reinvite(inviter, person=account)


async def sign_in_again(session: Session, passphrase: str) -> Session:
    """Sign the same person in on the same computer."""
    return await sign_in(
        session.link, username=session.person.username, passphrase=passphrase, user_data=session.user_data
    )


async def change_passphrase(session: Session, current: str) -> str:
    """Change the passphrase, which ends the session, and return the new one."""
    change = await prepare_change(session, current=current)
    await publish_change(session, change)
    return change.passphrase
