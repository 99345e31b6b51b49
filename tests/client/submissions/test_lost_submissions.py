"""Caching receipts and claiming lost submissions: one failure never blocks the rest."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from lms_desktop.client.errors import (
    ClientError,
    CommandRejectedError,
    NodeRequestError,
    NodeUnreachableError,
)
from lms_desktop.client.files.local_autosaves import LocalAutosaveStore
from lms_desktop.client.keys.encryption import Decryptor, SubmissionContent
from lms_desktop.client.submissions import claims, lost_submissions
from lms_desktop.client.submissions.lost_submissions import LostSubmissionMonitor, SavedReceipt
from lms_desktop.protocol.local import GetAbandonedSubmission, ListEarlierReceipts
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import EncryptionKey, SigningKey
from lms_desktop.trust.receipts import FileEntry, FileReceipt, Receipt
from lms_desktop.wire import encode
from tests.node.log_builder import Author, LogBuilder
from tests.support.async_tests import async_test

ALICE = 3
KEYS = PersonKeys(SigningKey(bytes([9]) * 32), EncryptionKey(bytes([8]) * 32))
NONCE, FILES = bytes([1]) * 32, (FileEntry("essay.pdf", 5, bytes([2]) * 32),)
ReceiptResult = bytes | ClientError


class FakeSession:
    """A student's session with scripted epochs, receipts (by log index) and responses to claims."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.person = SimpleNamespace(number=ALICE, role=Role.STUDENT)
        self.keys = KEYS
        self.local_autosaves = LocalAutosaveStore(folder, bytes(32))
        self.link = SimpleNamespace(connected=True, call=self.call)
        self.decryptor = Decryptor(cast(Any, self.link), bytes(32), ALICE, KEYS, 1)
        self.node_receipts: list[bytes] = []  # receipts that only the node has
        self.epoch_starts = [1]
        self.receipts: dict[int, ReceiptResult] = {}
        self.claimed: list[int] = []
        self.on_claim: Callable[[bytes], None] = lambda raw: None
        monkeypatch.setattr(lost_submissions, "fetch_raw_receipt", self.fetch_raw_receipt)
        monkeypatch.setattr(claims, "send_claim", self.send_claim)

    async def query(self, query: Any, *_arguments: object, **_options: object) -> list[Any]:
        return {
            "list_epochs": [SimpleNamespace(position=position) for position in self.epoch_starts],
            "list_student_submissions": [
                SimpleNamespace(position=index, submission=index, timestamp=index) for index in self.receipts
            ],
            "get_assignment": [SimpleNamespace(content=SimpleNamespace(title="Essay"), course=1)],
            "list_student_claims": [],
            "list_own_rejections": [],
        }[query.__name__]

    async def uncommitted_ids(self) -> set[int]:
        return set()

    async def call(self, request: ListEarlierReceipts | GetAbandonedSubmission) -> tuple[bytes, ...] | None:
        if isinstance(request, GetAbandonedSubmission):
            return None
        assert request.author == ALICE
        return tuple(self.node_receipts[request.start : request.start + 1])

    async def fetch_raw_receipt(
        self, _session: object, row: Any, **_kwargs: object
    ) -> tuple[bool, bytes, None]:
        answer = self.receipts[row.position]
        if isinstance(answer, ClientError):
            raise answer
        return True, answer, None

    async def send_claim(self, _session: object, raw: bytes) -> None:
        self.claimed.append(claims.build_claim(raw).index)
        self.on_claim(raw)

    def new_monitor(self) -> LostSubmissionMonitor:
        return LostSubmissionMonitor(cast(Any, self))

    async def cached_count(self) -> int:
        return len(list(await self.local_autosaves.names("receipt/")))


@pytest.fixture
def session(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeSession:
    return FakeSession(tmp_path, monkeypatch)


@pytest.fixture(scope="module")
def receipts() -> dict[int, bytes]:
    """Receipts for entries 5 to 8 of the first epoch."""
    school, alice = LogBuilder(), Author(ALICE, KEYS.signing, bytes(16))
    school.people[ALICE] = KEYS
    details = encode(SubmissionContent(FILES, "", NONCE))
    course_key = school.new_keys().encryption
    by_index = {}
    for index in range(5, 9):
        command = school.submission(
            replace(alice, client_session=bytes([index]) * 16), 1, 2, course_key, details, 2
        )
        envelope = school.sign(replace(alice, client_session=bytes([index]) * 16), command)
        fields = (school.cluster_id, 1, index, bytes(32), index, envelope.raw, (), (2,), 2)
        part = Receipt(*fields).sign(b"", school.machine_keys).raw
        by_index[index] = encode(FileReceipt(part, NONCE, FILES))
    return by_index


@async_test
async def test_unavailable_receipt_blocks_neither_older_receipts_nor_claims(
    session: FakeSession, receipts: dict[int, bytes]
) -> None:
    monitor = session.new_monitor()
    session.receipts = {7: receipts[7]}
    assert await monitor.run() == ()
    no_receipt, slow = NodeRequestError("no_receipt", "Not yet"), NodeUnreachableError("No answer")
    session.receipts = {8: no_receipt, 6: slow, 5: receipts[5]}
    session.epoch_starts = [1, 7]  # entry 7 is lost
    (message,) = await monitor.run()
    assert "reported automatically" in message
    assert session.claimed == [7]
    assert await session.cached_count() == 2, "the older receipt is cached"
    session.receipts |= {8: receipts[8], 6: receipts[6]}
    assert await monitor.run() == ()
    assert await session.cached_count() == 4, "unavailable receipts are retried"


@async_test
async def test_fetching_stops_when_the_node_is_disconnected(
    session: FakeSession, receipts: dict[int, bytes]
) -> None:
    session.link.connected = False
    session.receipts = {6: NodeUnreachableError("No answer"), 5: receipts[5]}
    assert await session.new_monitor().run() == ()
    assert await session.cached_count() == 0


@async_test
async def test_failed_claim_does_not_block_others(session: FakeSession, receipts: dict[int, bytes]) -> None:
    monitor = session.new_monitor()
    session.receipts = {8: receipts[8], 7: receipts[7]}
    await monitor.run()
    session.receipts, session.epoch_starts = {5: receipts[5]}, [1, 7]

    def full(raw: bytes) -> None:
        if raw == receipts[8]:
            raise NodeRequestError("outbox_full", "No room")

    session.on_claim = full
    assert len(await monitor.run()) == 1
    assert session.claimed == [8, 7]
    assert await session.cached_count() == 3


@pytest.mark.parametrize(("code", "expected"), [(Outcome.NOT_LOST, [7, 7]), (Outcome.INVALID_RECEIPT, [7])])
@async_test
async def test_rejected_claim_is_retried_next_epoch_unless_permanent(
    session: FakeSession, receipts: dict[int, bytes], code: Outcome, expected: list[int]
) -> None:
    monitor = session.new_monitor()
    session.receipts = {7: receipts[7]}
    await monitor.run()
    session.receipts, session.epoch_starts = {}, [1, 7]

    def reject(_raw: bytes) -> None:
        raise CommandRejectedError(code, code.message)

    session.on_claim = reject
    assert "could not be reported" in (await monitor.run())[0]
    assert await session.new_monitor().run() == (), "one attempt per epoch, even across app restarts"
    assert session.claimed == [7]
    session.epoch_starts, session.on_claim = [1, 7, 9], lambda raw: None
    await session.new_monitor().run()
    assert session.claimed == expected


@async_test
async def test_lost_claim_is_filed_again(session: FakeSession, receipts: dict[int, bytes]) -> None:
    monitor = session.new_monitor()
    session.receipts = {7: receipts[7]}
    await monitor.run()
    for session.epoch_starts in ([1, 7], [1, 7], [1, 7, 7]):
        await monitor.run()
    assert session.claimed == [7, 7]


@pytest.mark.parametrize("keys", ["the same", "new ones"])
@async_test
async def test_receipts_held_only_by_the_node_are_claimed_after_recovery(
    session: FakeSession, receipts: dict[int, bytes], keys: str
) -> None:
    """The node has only the voter's part, in which the file proof is encrypted for the student."""
    session.node_receipts = [FileReceipt.parse(receipts[index]).receipt for index in (8, 5, 7)]
    if keys == "new ones":
        session.decryptor = Decryptor(cast(Any, session.link), bytes(32), ALICE, KEYS, 2)
    monitor = session.new_monitor()
    assert await monitor.run() == ()
    assert await session.cached_count() == 0, "nothing is lost in the first epoch"
    session.epoch_starts = [1, 7]
    assert len(await monitor.run()) == 2
    assert session.claimed == [8, 7]
    drafts = [
        await session.local_autosaves.load(name, SavedReceipt)
        for name in await session.local_autosaves.names("")
    ]
    cached = [FileReceipt.parse(draft.raw) for draft in drafts if draft is not None]
    proof = (NONCE, FILES) if keys == "the same" else (bytes(32), ())
    assert [(receipt.nonce, receipt.files) for receipt in cached] == [proof] * 3


@async_test
async def test_old_receipts_are_not_prefetched(
    session: FakeSession, receipts: dict[int, bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lost_submissions, "PREFETCHED_RECEIPTS", 2)
    session.receipts = {index: receipts[index] for index in (8, 7, 6, 5)}
    await session.new_monitor().run()
    assert set(await session.local_autosaves.names("receipt/")) == {"receipt/1/7", "receipt/1/8"}


@async_test
async def test_only_the_newest_receipts_are_cached(
    session: FakeSession, receipts: dict[int, bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lost_submissions, "MAX_SAVED_RECEIPTS", 2)
    monitor = session.new_monitor()
    session.receipts = {6: receipts[6], 5: receipts[5]}
    await monitor.run()
    session.receipts = {8: receipts[8], 7: receipts[7], **session.receipts}
    await monitor.run()
    expected = {"receipt/1/7", "receipt/1/8"}
    assert set(await session.local_autosaves.names("receipt/")) == expected
    session.receipts[6] = b"not asked for again"
    await session.new_monitor().run()
    assert set(await session.local_autosaves.names("receipt/")) == expected
