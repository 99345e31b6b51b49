"""Signed logs to purge and replay, and a fetcher for the content that a replica lacks."""

from collections.abc import Callable, Mapping
from types import SimpleNamespace
from typing import Any, ClassVar

from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS
from lms_desktop.node.replication.gossip import PeerReport
from lms_desktop.node.replication.missing_content import ContentFetcher
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import Entry, EntryType
from lms_desktop.school import rules
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope, encode_payload, entry_head
from lms_desktop.trust.primitives import SigningKey
from tests.node.log_builder import LedgerReplica
from tests.school.world import KEYS, World, seed, signing_key_for


class SignedLog:
    """Turns a simulated school's commands into a real signed log, applied by one replica."""

    _latest: ClassVar[tuple[object, bytes, dict[int, Entry]]] = (None, b"", {})
    """The history, database and entries of the latest log. The next test often needs the same one."""

    def __init__(self, world: World) -> None:
        self.cluster_id = world.genesis.cluster_id
        self.epoch_starts = dict(
            world.db.execute("SELECT position, timestamp FROM school_epochs WHERE epoch > 1")
        )
        self.replica = LedgerReplica()
        commands = [
            (each.context.author, each.context.client_session, each.context.timestamp, each.command)
            for each in world.log
        ]
        history = (world.genesis.raw, world.now, world.index, self.epoch_starts, commands)
        latest_history, database, entries = SignedLog._latest
        if history == latest_history:
            self.replica.restore(database, entries)
            self.timestamp = entries[max(entries)].timestamp
        else:
            self._sign_and_apply(world)
            SignedLog._latest = (history, self.replica.db.serialize(), dict(self.replica.log))

    def _sign_and_apply(self, world: World) -> None:
        self.timestamp = world.now - 60_000 * world.index
        self.add(EntryType.GENESIS, world.genesis.raw)
        for recorded in world.log:
            author, client_session = recorded.context.author, recorded.context.client_session
            self.timestamp = recorded.context.timestamp - 1
            self.submit(author, recorded.command, client_session=client_session)

    def add(self, kind: EntryType, payload: bytes) -> Entry:
        index, self.timestamp = self.replica.ledger.applied + 1, self.timestamp + 1
        head = entry_head(self.replica.ledger.head, index, 1, kind, self.timestamp, payload)
        entry = Entry(index, 1, int(kind), self.timestamp, payload, head)
        insert_epoch(self.replica, self.epoch_starts, index)
        self.replica.apply([entry])
        assert self.replica.ledger.applied == index
        return entry

    def submit(
        self, author: int, command: Command, *, client_session: bytes | None = None
    ) -> tuple[Envelope, int]:
        """Sign and apply a command in a new client session. Return (envelope, outcome code)."""
        principal = rules.get_principal(self.replica.db, author)
        key = (
            KEYS.get(principal.public, signing_key_for("nobody"))
            if principal and principal.public
            else signing_key_for("no")
        )
        session_id = client_session or seed(f"session {self.replica.ledger.applied}")[:16]
        envelope = sign_command(self.cluster_id, key, author, session_id, command)
        return envelope, self.put(encode_payload(envelope.raw))

    def put(self, payload: bytes) -> int:
        """Apply a command payload and return its outcome code."""
        outcome = self.replica.ledger.outcome_at(self.add(EntryType.COMMAND, payload).index)
        assert outcome is not None
        return outcome[0]

    def replay(self, entries: list[Entry] | None = None) -> LedgerReplica:
        """Apply the current log, or `entries`, to a new replica."""
        other = LedgerReplica()
        other.log = {entry.index: entry for entry in entries or self.replica.log.values()}
        for entry in list(other.log.values()):
            insert_epoch(other, self.epoch_starts, entry.index)
            other.apply([entry])
        return other


def insert_epoch(replica: LedgerReplica | LogStorage, epoch_starts: dict[int, int], index: int) -> None:
    if index in epoch_starts:
        replica.db.execute(
            "INSERT INTO school_epochs VALUES (2, ?, ?, 1, 2, 1)", (index, epoch_starts[index])
        )


def sign_command(
    school: bytes, key: SigningKey, author: int, client_session: bytes, command: Command
) -> Envelope:
    return Envelope(author, client_session, 0, command.KIND, command.body()).sign(school, key)


def are_identical(replica: LedgerReplica, other: LedgerReplica) -> bool:
    heads = (replica.ledger.applied, replica.ledger.head, replica.ledger.digest)
    return (
        heads == (other.ledger.applied, other.ledger.head, other.ledger.digest)
        and replica.dump() == other.dump()
    )


class FakeHost:
    """The part of the consensus host that `ContentFetcher` uses."""

    raft = SimpleNamespace(commit_index=0)
    leader = None
    voters = (1, 3, 4, 5)
    timeouts = DEFAULT_TIMEOUTS

    def __init__(self, replica: LedgerReplica, transport: object, machine: int = 1) -> None:
        self.ledger, self.storage = replica.ledger, replica
        self.transport = transport
        self.machine = machine
        self.alarms = AlarmRegistry()

    def run_guarded(self, work: Callable[[], object]) -> None:
        work()


def make_monitor(host: FakeHost, reports: Mapping[int, PeerReport]) -> ContentFetcher:
    """Create a `ContentFetcher` that sees these peer reports."""
    fake_host: Any = host
    gossip: Any = SimpleNamespace(reports=reports)
    return ContentFetcher(fake_host, gossip)
