"""`lms-desktop demo --web`: a gateway on localhost, and a student's pairing link."""

import asyncio
import contextlib
from collections.abc import Iterator
from subprocess import PIPE

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.home_access.pairing import Pairing, offer_pairing
from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.demo.console import report
from lms_desktop.demo.default_model import DefaultModel
from lms_desktop.demo.nodes import DemoError
from lms_desktop.demo.school import STUDENTS, DemoSchool
from lms_desktop.gateway.site import prepare_site
from lms_desktop.i18n import _
from lms_desktop.school.home_access.devices import get_grant
from lms_desktop.school.home_access.settings import AccessSettings
from lms_desktop.system.subprocesses import (
    start_subprocess,
    subprocess_command,
)

LINK_LIFETIME_S = 3600


@contextlib.contextmanager
def start_gateway(school: DemoSchool) -> Iterator[str]:
    """Run a gateway beside the first node and yield its URL. Raises `SiteError` or `DemoError`."""
    report(_("Preparing the web page. The first time, this downloads up to 25 MB."))
    options = (
        "--embedded",
        "--port",
        "0",
        "--data",
        str(school.nodes[0].data),
        "--site",
        str(prepare_site()),
    )
    log = school.folder / "gateway.out"
    with (
        log.open("wb") as output,
        start_subprocess(
            subprocess_command("gateway", *options), stdin=PIPE, stdout=PIPE, stderr=output
        ) as process,
    ):
        assert process.stdout is not None
        if not (listening := process.stdout.readline()):
            raise DemoError(log.read_text("utf-8", "replace").strip().rpartition("\n")[2])
        yield f"http://localhost:{int(listening.rpartition(b':')[2])}"


async def enable_home_access(school: DemoSchool, url: str) -> tuple[Session, Pairing]:
    """Turn on the gateway of a seeded school, and print a pairing link for its first student."""
    administrator = await _sign_in(school, Role.ADMINISTRATOR)
    machine = (await administrator.link.hello()).machine
    await save_access_settings(administrator, AccessSettings(True, url, machine))
    administrator.sign_out()
    student = await _sign_in(school, Role.STUDENT)
    return student, await _print_link(student)


async def serve_without_windows(school: DemoSchool, url: str, default_model: DefaultModel | None) -> None:
    """Seed the school and run until cancelled. Prints a new link when the last one is used or expires."""
    if default_model is not None:
        default_model.start()
    await school.seed(report)
    student, pairing = await enable_home_access(school, url)
    report(_("Press Ctrl+C to stop."))
    waits = [] if default_model is None else [default_model.wait()]
    await asyncio.gather(_renew_links(student, pairing), *waits)


async def _renew_links(student: Session, pairing: Pairing) -> None:
    with contextlib.suppress(InvalidInputError):  # the student has too many devices
        while True:
            for _second in range(LINK_LIFETIME_S):
                await asyncio.sleep(1)
                if await student.query(get_grant, pairing.device):
                    break
            pairing = await _print_link(student)
    await asyncio.Event().wait()


async def _print_link(student: Session) -> Pairing:
    pairing = await offer_pairing(student, label=_("Browser"), lifetime_s=LINK_LIFETIME_S)
    report(_("Open this one-time link to pair a browser as {name}:").format(name=student.person.name))
    report(pairing.url)
    return pairing


async def _sign_in(school: DemoSchool, role: Role) -> Session:
    people = [person for person in school.people if person.role is role]
    person = next((person for person in people if person.username == STUDENTS[0].username), people[0])
    node = school.nodes[0]
    return await sign_in(
        node.link, username=person.username, passphrase=person.passphrase, user_data=node.user_data
    )
