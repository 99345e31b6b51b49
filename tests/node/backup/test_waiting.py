"""Which of a backup's waiting changes a repair offers to their authors."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node.backup.waiting import WaitingSnapshot, offer_waiting_changes
from lms_desktop.node.outbox import outbox_db
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.trust.primitives import SigningKey
from tests.node.log_builder import LedgerReplica, LogBuilder


@pytest.fixture
def replica() -> Iterator[LedgerReplica]:
    yield LedgerReplica()
    LedgerReplica.close_all()


@pytest.mark.parametrize(
    ("event", "expected"),
    [
        ("nothing", {"submission", "account"}),
        ("synced", {"account"}),
        ("erased", {"account"}),
        ("deactivated", {"submission"}),
        ("key replaced", {"submission"}),
        ("other history", {"submission"}),
    ],
)
def test_later_events_decide_what_is_offered(
    tmp_path: Path, replica: LedgerReplica, event: str, expected: set[str]
) -> None:
    school = LogBuilder()
    mia = school.add_person("mia", Role.STUDENT, 3)
    course, key = school.create_course(school.admin, [mia])
    assignment = school.publish_assignment(school.admin, course)
    other_key = SigningKey.generate().public
    changes = {
        "submission": school.sign(mia, school.submission(mia, course, assignment, key, b"details", 2)),
        "account": school.sign(school.admin, PersonAdd("Bo", "bob", Role.STUDENT, other_key), seq=99),
    }
    with closing(outbox_db.connect(tmp_path / outbox_db.FILE_NAME)) as db:
        for envelope in changes.values():
            item = outbox_db.Item(envelope, None, "secret label", school.timestamp)
            db.execute(outbox_db.INSERT_ITEM, item.to_row())
    last = school.entries[-1]
    head = bytes(32) if event == "other history" else last.head
    (content,) = WaitingSnapshot(tmp_path, last.index, head).parts()
    assert b"secret label" not in content

    if event == "synced":
        school.commit(changes["submission"])
    if event == "erased":
        school.execute(school.admin, Purge((), "On request", person=mia.number))
    replica.apply(school.entries)
    if event == "deactivated":
        replica.db.execute("UPDATE school_principals SET active = 0 WHERE number = ?", (school.admin.number,))
    if event == "key replaced":
        sql = "UPDATE school_principals SET public = ? WHERE number = ?"
        replica.db.execute(sql, (other_key, school.admin.number))
    replica.ledger.reload()

    result = offer_waiting_changes(tmp_path, replica.ledger, content)
    assert offer_waiting_changes(tmp_path, replica.ledger, content) == result
    with closing(outbox_db.connect(tmp_path / outbox_db.FROM_BACKUPS_FOLDER / outbox_db.FILE_NAME)) as db:
        stored = [raw for (raw,) in db.execute("SELECT envelope FROM outbox_items")]
    assert sorted(stored) == sorted(changes[name].raw for name in expected)
    assert bool(result.blobs) == ("submission" in expected)
    assert result.withheld == (0 if event in ("nothing", "synced") else 1)
