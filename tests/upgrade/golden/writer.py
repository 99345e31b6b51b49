"""Plays the story on real nodes, and packs the result so that it opens on any computer."""

import asyncio
import json
import shutil
import subprocess
import tempfile
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import msgspec

from lms_desktop.client.submissions import submit, working_copies
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.identity import KEY_FILE
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.node.storage import compaction
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, decode_configuration
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.system.subprocesses import subprocess_command
from lms_desktop.trust.envelope import Envelope, entry_head
from tests.e2e.lab import create_classroom
from tests.e2e.recovery_kit import read_recovery_key
from tests.node.storage.helpers import run_steps
from tests.upgrade.golden.release import (
    ARCHIVE_FILE,
    EXPECTED_FILE,
    UNSENT_TEXT,
    GoldenSchool,
    find_uncovered,
    observe,
)
from tests.upgrade.golden.story import Story

_NOT_PACKED = shutil.ignore_patterns(
    "ballast", "link.json", "logs", "node.out", "snapshots", "tutor", "*-shm"
)


async def write_golden_school(target: Path) -> None:
    """Create the folder `target`, unless the story misses a command, record type or question type."""
    with tempfile.TemporaryDirectory() as temporary, closing(DemoSchool(Path(temporary), ("A",))) as school:
        (node,), packed = school.nodes, school.folder / "packed"
        story = Story(await create_classroom(school, students=3), packed / "documents")
        await story.first_term()
        node.stop()
        _fill_segment(node.data)
        await node.restart()
        await wait_for_voters(school.nodes)
        await story.second_term()
        golden = GoldenSchool(
            0,
            {person.username: person.passphrase for person in school.people},
            read_recovery_key(school.folder / "recovery-kit.pdf"),
            story.phone.secret,
            story.ids,
        )
        golden.seen = await observe(node, golden)
        (packed / "backup").mkdir()
        command = subprocess_command("admin", "backup", "--data", str(node.data), str(packed / "backup"))
        await asyncio.to_thread(subprocess.run, command, check=True, capture_output=True)
        golden.written_ms = await story.admin.now_ms()
        await _stop_with_unsent_submission(story)
        with closing(LogStorage.open(node.data)) as storage:
            uncovered = find_uncovered(storage, golden)
        assert not uncovered, f"add these to the story: {uncovered}"
        _pack(node, packed, golden, target)


def _fill_segment(data: Path) -> None:
    """Pad a stopped node's log with no-ops, which take the least space, and compact it."""
    with closing(LogStorage.open(data)) as storage, closing(Ledger(storage.db, storage)) as ledger:
        last = storage.entry(storage.last_index)
        assert last is not None
        head, entries = last.head, []
        for index in range(last.index + 1, storage.segments.size + 2):
            fields = index, last.term, int(EntryType.NOOP), last.timestamp, b""
            head = entry_head(head, *fields)
            entries.append(Entry(*fields, head))
        storage.write(msgspec.structs.replace(storage.hard_state(), commit=entries[-1].index), None, entries)
        ledger.apply(storage.entries(ledger.applied + 1, storage.last_index + 1, 1 << 30))

        def configuration_of(entry: Entry) -> Configuration:
            is_change = entry.type == EntryType.CONFIG
            return decode_configuration(entry.payload)[0] if is_change else ledger.configuration_of(entry)

        run_steps(compaction.compact(storage, configuration_of))


async def _stop_with_unsent_submission(story: Story) -> None:
    """A single voter would commit it at once, so stop the node and write to its outbox directly."""

    async def enqueue(envelope: Envelope, manifest: bytes | None, label: str) -> OutboxItem:
        item = Item(envelope, manifest, label, await story.mia.now_ms())
        story.node.stop()
        outbox = Outbox.open(story.node.data)
        await outbox.save(item, lambda: True)
        await outbox.close()
        return item.as_record()

    assignment, path = story.ids["unsent"], story.file("unsent.txt", UNSENT_TEXT)
    prepared = await submit.prepare_submission(story.mia, assignment=assignment, paths=[path])
    with patch.object(story.mia, "enqueue", enqueue):
        await submit.submit_files(story.mia, assignment=assignment, prepared=prepared)


def _pack(node: DemoNode, packed: Path, golden: GoldenSchool, target: Path) -> None:
    working_copies.sweep(node.user_data, lambda: None)
    key = node.data / KEY_FILE  # A key that names its hardware is retired on any other.
    key.write_bytes(json.dumps(json.loads(key.read_bytes()) | {"hardware": []}).encode())
    shutil.copytree(node.folder, packed / node.name, ignore=_NOT_PACKED)
    target.mkdir(parents=True)
    shutil.make_archive(str((target / ARCHIVE_FILE).with_suffix("")), "zip", packed)
    (target / EXPECTED_FILE).write_bytes(msgspec.json.format(msgspec.json.encode(golden), indent=1) + b"\n")
