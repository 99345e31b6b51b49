"""State shared by the scenario's steps: machines, sessions and the report."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.demo.cluster import find_leader
from lms_desktop.demo.nodes import DemoNode, close_nodes, create_demo_nodes
from lms_desktop.demo.school import NODE_NAMES


class ScenarioError(Exception):
    """A check in the scenario failed."""


def expect(condition: bool, message: str) -> None:
    """Raise ScenarioError with `message` unless `condition` is true."""
    if not condition:
        raise ScenarioError(message)


@dataclass(frozen=True, slots=True)
class Account:
    """A user's credentials."""

    username: str
    name: str
    passphrase: str = field(repr=False)
    number: int


@dataclass(slots=True)
class Report:
    """The contents of `report.json`: process IDs, leaders' machine IDs and hexadecimal hashes.

    `tutor` has one record per question, with its step, relevance result, score, threshold, engine, number of
    streamed sentences and citations.
    """

    killed: list[int] = field(default_factory=list)
    leaders: list[dict[str, int | None]] = field(default_factory=list)
    inputs: dict[str, str] = field(default_factory=dict)
    heads: dict[str, str] = field(default_factory=dict)
    digests: dict[str, str] = field(default_factory=dict)
    receipts: list[dict[str, Any]] = field(default_factory=list)
    tutor: list[dict[str, Any]] = field(default_factory=list)


class ScenarioState:
    """The state of one scenario run."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.report = Report()
        self.machines = {machine.name: machine for machine in create_demo_nodes(folder, (*NODE_NAMES, "D"))}
        self.accounts: dict[str, Account] = {}
        self.sessions: dict[str, Session] = {}
        self.submitted_files: dict[str, Path] = {}
        self.receipts: list[Path] = []
        self.course = self.assignment = self.material = self.question = 0

    @property
    def members(self) -> tuple[DemoNode, ...]:
        """The three machines of the school."""
        return tuple(self.machines[name] for name in NODE_NAMES)

    def register(self, session: Session, passphrase: str) -> None:
        """Record a new account and its session."""
        person = session.person
        self.accounts[person.username] = Account(person.username, person.name, passphrase, person.number)
        self.sessions[person.username] = session

    async def sign_in(self, username: str, machine: DemoNode) -> Session:
        """Sign a user in on a machine, ending their previous session."""
        if username in self.sessions:
            self.sessions.pop(username).sign_out()
        session = await signin.sign_in(
            machine.link,
            username=username,
            passphrase=self.accounts[username].passphrase,
            user_data=machine.user_data,
        )
        self.sessions[username] = session
        return session

    async def leader(self) -> DemoNode:
        """Return the leader once all running machines agree on it."""
        return await find_leader(self.members)

    def kill(self, machine: DemoNode) -> None:
        """Kill a machine's node with SIGKILL and record its process ID."""
        pid = machine.kill()
        if pid is not None:
            self.report.killed.append(pid)

    def close(self) -> None:
        """Stop every machine."""
        for session in self.sessions.values():
            session.sign_out()
        close_nodes(self.machines.values())
