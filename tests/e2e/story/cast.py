"""Who and what the story is played with: the seats, the people's sessions, and what is found on the way."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from lms_desktop.client import signin
from lms_desktop.client.session import Session
from lms_desktop.demo.cluster import find_leader
from lms_desktop.demo.school import SEATS
from lms_desktop.demo.seats import Seat, close_seats, make_seats


class StoryFailed(Exception):
    """A claim of the story did not hold; the message says which, in plain words."""


def expect(holds: bool, message: str) -> None:
    """Raise StoryFailed with the message unless the claim holds."""
    if not holds:
        raise StoryFailed(message)


@dataclass(frozen=True, slots=True)
class Account:
    """How a person of the story signs in."""

    login: str
    name: str
    passphrase: str = field(repr=False)
    number: int


@dataclass(slots=True)
class Report:
    """What the story did and found, for `report.json`: process ids, leaders' machine numbers, hashes in hex.

    `tutor` has one record an ask: step, question, verdict, score, threshold, engine, tokens (messages), and
    citations of document, page and whether the quote stands there word for word.
    """

    killed: list[int] = field(default_factory=list)
    leaders: list[dict[str, int | None]] = field(default_factory=list)
    inputs: dict[str, str] = field(default_factory=dict)
    heads: dict[str, str] = field(default_factory=dict)
    digests: dict[str, str] = field(default_factory=dict)
    receipts: list[dict[str, Any]] = field(default_factory=list)
    tutor: list[dict[str, Any]] = field(default_factory=list)


class Cast:
    """The state of one performance."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.report = Report()
        self.seats = {seat.name: seat for seat in make_seats(folder, (*SEATS, "D"))}
        self.accounts: dict[str, Account] = {}
        self.sessions: dict[str, Session] = {}
        self.handed_in: dict[str, Path] = {}
        self.receipts: list[Path] = []
        self.course = self.assignment = self.material = self.question = 0

    @property
    def school_seats(self) -> tuple[Seat, ...]:
        """The three machines of the school."""
        return tuple(self.seats[name] for name in SEATS)

    def enter(self, session: Session, passphrase: str) -> None:
        """Note a session made by founding or by a first sign-in."""
        person = session.person
        self.accounts[person.login] = Account(person.login, person.name, passphrase, person.number)
        self.sessions[person.login] = session

    async def sign_in(self, login: str, seat: Seat) -> Session:
        """Sign a person in at a seat with their passphrase, and out where they sat."""
        if login in self.sessions:
            self.sessions.pop(login).sign_out()
        session = await signin.sign_in(
            seat.link, login=login, passphrase=self.accounts[login].passphrase, user_data=seat.user_data
        )
        self.sessions[login] = session
        return session

    async def leader(self) -> Seat:
        """The seat that leads now, once all running machines agree."""
        return await find_leader(self.school_seats)

    def kill(self, seat: Seat) -> None:
        """Kill a seat's node with SIGKILL and note its process id."""
        pid = seat.kill()
        if pid is not None:
            self.report.killed.append(pid)

    def close(self) -> None:
        """Stop every machine."""
        for session in self.sessions.values():
            session.sign_out()
        close_seats(self.seats.values())
