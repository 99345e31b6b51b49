"""A school with real keys and content, which is built on a real node and then copied in memory.

The content is the upgrade tests' story, which must use every record type. Sessions on a copy run the app's
own code, but apply their commands directly, so that thousands of them are affordable.
"""

import asyncio
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lms_desktop.client.connection.link import Link
from lms_desktop.client.connection.timeouts import ClientTimeouts
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.session import CommandRef, Person, Session, WriteResult
from lms_desktop.client.signin import signin
from lms_desktop.demo.school import DemoSchool
from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.local import GetStatus, ItemState, ListOutbox, NodeStatus, OutboxItem
from lms_desktop.school import rules
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import InvitationAccept, PersonInvite, Role, get_person_keys
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope, ErasedPayload, decode_payload
from lms_desktop.trust.genesis import Genesis
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.statements import acceptance_statement
from lms_desktop.wire import decode
from tests.e2e.lab import create_classroom
from tests.e2e.recovery_kit import read_recovery_key
from tests.school.world import World, apply
from tests.support.templates import Template, Templates
from tests.upgrade.golden.story import Story

VICTIMS = {"administrator": "ines", "instructor": "omar", "assistant": "tariq", "student": "mia"}


class _StoryWithFirstKit(Story):
    """Leaves the kit and the computers as they were set up."""

    async def _use_recovery_kit(self, key: str) -> None:
        pass

    async def _manage_computers(self) -> None:
        pass


async def _play_story(school: DemoSchool) -> None:
    story = _StoryWithFirstKit(await create_classroom(school, students=3), school.folder / "documents")
    await story.first_term()
    await story.second_term()


@dataclass
class Original:
    """The school before the theft. `commands` are those that it accepted, and `keys` are by username."""

    db: sqlite3.Connection
    genesis: Genesis
    status: NodeStatus
    commands: list[Command]
    keys: dict[str, tuple[int, PersonKeys]]
    recovery_key: str


@contextmanager
def load_original(templates: Templates) -> Iterator[Original]:
    async def load_keys(school: DemoSchool) -> tuple[dict[str, tuple[int, PersonKeys]], NodeStatus]:
        passphrases = {person.username: person.passphrase for person in school.people}
        keys = {}
        for name in (*VICTIMS.values(), "yusuf"):
            session = await signin.sign_in(
                node.link, username=name, passphrase=passphrases[name], user_data=node.user_data
            )
            keys[name] = session.person.number, session.keys
        return keys, await node.status()

    with templates.copy(Template("story", _play_story)) as (school, _result):
        (node,) = school.nodes
        keys, status = asyncio.run(load_keys(school))
        node.stop()
    with closing(LogStorage.open(node.data)) as storage:
        payloads = {
            entry.index: entry.payload for entry in storage.entries(1, storage.last_index + 1, 1 << 30)
        }
        commands = []
        sql = "SELECT idx FROM ledger_outcomes WHERE length(envelope) AND NOT code ORDER BY idx"
        for (index,) in storage.db.execute(sql).fetchall():
            if ErasedPayload.parse(payloads[index]) is None:
                envelope = Envelope.parse(decode_payload(payloads[index])[0])
                commands.append(decode(rules.COMMAND_SPECS[envelope.kind].command, envelope.body))
        recovery_key = read_recovery_key(school.folder / "recovery-kit.pdf")
    with closing(sqlite3.connect(node.data / LEDGER_FILE)) as db:
        yield Original(db, Genesis.parse(payloads[1]), status, commands, keys, recovery_key)


class SchoolCopy(Link):
    """A private copy of the original's tables, which is also its sessions' link."""

    def __init__(self, original: Original, folder: Path) -> None:
        super().__init__(ClientTimeouts())
        self.original = original
        self.folder = folder
        self.world = World(
            original.genesis, now=original.status.timestamp_ms, index=original.status.applied + 100
        )
        self.world.db = self.db = sqlite3.connect(":memory:")
        original.db.backup(self.db)

    def close(self) -> None:
        self.db.close()

    @property
    def connected(self) -> bool:
        return True

    async def call(self, request: Any, *, timeout_s: float | None = None) -> Any:
        responses: dict[type, object] = {GetStatus: self.original.status, ListOutbox: ()}
        return responses[type(request)]

    async def query(self, query: Any, /, *args: Any, **kwargs: Any) -> Any:
        return query(self.db, *args, **kwargs)

    def column(self, sql: str, *values: object) -> list[Any]:
        return [row[0] for row in self.db.execute(sql, values)]

    async def sign_in(self, person_id: int, keys: PersonKeys) -> Session:
        (row,) = get_person_keys(self.db, person_id)
        person = Person(person_id, row.username, row.name, row.role, row.key)
        return _DirectSession(self, await signin.load_school(self), person, keys, self.folder)

    async def reset(self, administrator: int, person_id: int) -> Session:
        """Revoke a person's keys, and sign them in with new ones."""
        self.world.accept(administrator, PersonInvite(person_id, SigningKey.generate().public))
        (invitation,) = self.column("SELECT max(invitation) FROM school_invitations")
        keys = PersonKeys.generate()
        fields = person_id, keys.signing.public, keys.encryption.public, b"wrapped"
        proof = acceptance_statement(self.original.genesis.cluster_id, *fields).sign(keys.signing)
        self.world.accept(invitation, InvitationAccept(*fields, proof))
        return await self.sign_in(person_id, keys)

    async def add_staff(self, username: str, role: Role) -> Session:
        person_id, _invitation = self.world.invite(username.title(), username, role)
        return await self.reset(self.original.keys["ines"][0], person_id)


class _DirectSession(Session):
    async def send(
        self,
        command: Command | Callable[[CommandRef], Command],
        *,
        label: str,
        wait_s: float | None = None,
        command_id: CommandRef | None = None,
        is_automatic: bool = False,
    ) -> WriteResult:
        assert isinstance(self.link, SchoolCopy)
        world = self.link.world
        command_id = command_id or self.new_command_id()
        built = command if isinstance(command, Command) else command(command_id)
        key = command_id.author, command_id.client_session, command_id.seq
        world.index += 1
        context = rules.CommandContext(world.index, world.now, *key, self.cluster_id)
        outcome = Outcome(apply(world.db, built.KIND, built.body(), context).code)
        if outcome is not Outcome.ACCEPTED:
            raise CommandRejectedError(outcome, outcome.message)
        item = OutboxItem(
            *key,
            built.KIND,
            label,
            ItemState.ACCEPTED,
            world.now,
            0,
            world.index,
            world.now,
            (),
            (),
            None,
            (),
        )
        return WriteResult(item, command_id.reference)
