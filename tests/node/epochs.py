"""Builds the command that starts a new epoch after a disaster, and a receiver for news of that epoch."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.lifecycle import Lifecycle
from lms_desktop.node.recovery.notices import EpochNotifier
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.peers import NotifyNewEpoch
from lms_desktop.school.machines.lifecycle import SchoolRecovery
from lms_desktop.school.machines.machines import MachineRegistration
from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.primitives import CurveKeys, SigningKey
from lms_desktop.trust.statements import (
    continuation_statement,
    recovery_statement,
)
from tests.node.log_builder import LedgerReplica, LogBuilder

MACHINE = SigningKey(bytes([5]) * 32)
INCARNATION = bytes([6]) * 16


def recovery_command(
    school: LogBuilder, *, author: int = 1, epoch: int = 2, machine: int = 3
) -> SchoolRecovery:
    curve = CurveKeys(bytes([4]) * 32).public
    facts = MachineRegistration(MACHINE.public, curve, "New", "10.0.0.9", 1, 2, INCARNATION, bytes(32))
    proof = recovery_statement(school.genesis.cluster_id, author, epoch, facts).sign(MACHINE)
    return SchoolRecovery(epoch, machine, facts, proof)


def make_notifier(
    school: ClusterInfo,
    replica: LedgerReplica,
    alarms: AlarmRegistry,
    lifecycle: Lifecycle,
    folder: Path,
) -> EpochNotifier:
    """Create an `EpochNotifier` that only receives."""
    transport = SimpleNamespace(on_request=lambda request_type, handler: None)
    host: Any = SimpleNamespace(ledger=replica.ledger, alarms=alarms, transport=transport)
    me: Any = SimpleNamespace(folder=folder, cluster=school, identity=SimpleNamespace(signing=MACHINE))
    sender: Any = None
    rollback: Any = SimpleNamespace(survivor=None)
    return EpochNotifier(me, host, sender, lifecycle, rollback)


def announce(
    notifier: EpochNotifier, school: LogBuilder, envelope: Envelope, key: SigningKey = MACHINE
) -> None:
    """Announce an epoch that continues the log of `school`, as the machine with `key`."""
    sender: Any = None
    index = notifier._handle_notice(sender, NotifyNewEpoch(envelope.raw, 0))
    head = next((entry.head for entry in school.entries if entry.index == index), b"")
    proof = continuation_statement(school.cluster_id, envelope_hash(envelope.raw)[:16], head).sign(key)
    notifier._handle_notice(sender, NotifyNewEpoch(envelope.raw, 1_700_000_000_000, proof))
