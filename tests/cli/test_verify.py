"""`lms-desktop verify` accepts a valid receipt on every machine and identifies each kind of forgery."""

import asyncio
import hashlib
import random
import shutil
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
from msgspec.structs import replace

from lms_desktop.cli import verify as verify_command
from lms_desktop.cli.verify import (
    EXIT_INVALID,
    EXIT_UNVERIFIABLE,
    EXIT_VALID,
    UnverifiableError,
    _corrected_timestamp,
    main,
    read_receipt,
)
from lms_desktop.client.errors import ClientError, NodeRequestError, NodeUnreachableError
from lms_desktop.client.files.printouts import ReceiptText, render_receipt
from lms_desktop.protocol.local import CatchUp, ItemState
from lms_desktop.school.machines.lifecycle import ClockCorrectionRow
from lms_desktop.trust.receipts import FileEntry, FileReceipt, file_commitment
from lms_desktop.wire import encode
from tests.node.in_process import in_process_cluster
from tests.node.outbox import helpers as work
from tests.support.async_tests import async_test
from tests.support.polling import eventually

FILE, OTHER = b"%PDF-1.7 the work that was handed in", b"print('hello')"
FILES = (
    FileEntry("essay.pdf", len(FILE), hashlib.sha256(FILE).digest()),
    FileEntry("code/main.py", len(OTHER), hashlib.sha256(OTHER).digest()),
)


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, FileReceipt]:
    """The data folders of three stopped nodes, and a receipt for a durable submission."""
    folder = tmp_path_factory.mktemp("school")
    parts: list[bytes] = []

    async def scenario() -> None:
        async with in_process_cluster(folder) as nodes:
            node = await nodes.follower()
            envelope, name = work.make_submission(
                nodes.school,
                node,
                nodes.school.alice,
                random.Random(1).randbytes(1000),
                commitment=file_commitment(work.NONCE, FILES),
            )
            item = await node.work._dispatcher.submit(envelope.raw, name, "essay")
            await eventually(lambda: item.state is ItemState.DURABLE, timeout_s=20)
            stored = await node.work._receipts.receipt(item.key)
            assert stored is not None
            parts.append(stored[0])
            applied = node.ledger.applied
            await eventually(lambda: all(peer.ledger.applied >= applied for peer in nodes.running.values()))

    asyncio.run(scenario())
    return folder, FileReceipt(parts[0], work.NONCE, FILES)


@pytest.fixture
def school(original: tuple[Path, FileReceipt], tmp_path: Path) -> tuple[Path, FileReceipt]:
    """A private copy of `original`."""
    folder, receipt = original
    return shutil.copytree(folder, tmp_path / "school"), receipt


def verify(folder: Path, data: bytes, *more: str, machine: int = 4, name: str = "receipt.lms") -> int:
    path = folder / name
    path.write_bytes(data)
    return main([str(path), "--data", str(folder / str(machine)), *more])


@pytest.mark.parametrize("machine", [2, 4, 6])
def test_valid_receipt_verifies_on_every_machine(
    school: tuple[Path, FileReceipt], machine: int, capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    assert verify(folder, encode(receipt), machine=machine) == EXIT_VALID
    output = capsys.readouterr().out
    assert f"Receipt {receipt.signed.code}" in output
    assert "This receipt is valid. The submission is safely stored." in output
    assert "Alice" in output
    assert "?      Checked against this computer's records only" in output
    assert "FAIL" not in output


def test_receipt_pdf_verifies(school: tuple[Path, FileReceipt]) -> None:
    folder, receipt = school
    text = ReceiptText("Receipt", receipt.signed.code, (("Student", "Alice"),), "Safe.")
    pdf = asyncio.run(render_receipt(text, machine_readable=encode(receipt)))
    assert verify(folder, pdf, name="receipt.pdf") == EXIT_VALID


def test_file_option_compares_the_hash(
    school: tuple[Path, FileReceipt], capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    for data, name in ((FILE, "essay.pdf"), (OTHER, "code/main.py")):
        (folder / "work.pdf").write_bytes(data)
        assert verify(folder, encode(receipt), "--file", str(folder / "work.pdf")) == EXIT_VALID
        assert f"submitted as “{name}”" in capsys.readouterr().out
    (folder / "work.pdf").write_bytes(FILE + OTHER)
    assert verify(folder, encode(receipt), "--file", str(folder / "work.pdf")) == EXIT_INVALID
    out = capsys.readouterr().out
    assert "does not match any submitted file" in out
    assert "This receipt is valid, but does not match the file." in out
    assert "This receipt is INVALID." not in out


OTHER_FILE = "The files do not match the submission"
OTHER_ENTRY = "does not match entry"
ALTERED = "The receipt was altered"


def flipped(data: bytes) -> bytes:
    """Flip the last bit."""
    return data[:-1] + bytes([data[-1] ^ 1])


Forgery = Callable[[FileReceipt], FileReceipt]


def altered(**fields: Any) -> Forgery:
    """Return a forgery that changes signed fields but keeps the old signature."""

    def tamper(stored: FileReceipt) -> FileReceipt:
        receipt = stored.signed
        changes = {name: change(getattr(receipt, name)) for name, change in fields.items()}
        return replace(stored, receipt=receipt.signature + encode(replace(receipt, **changes)))

    return tamper


FORGERIES: dict[str, tuple[Forgery, str]] = {
    "earlier": (altered(timestamp=lambda timestamp: timestamp - 86_400_000), OTHER_ENTRY),
    "more holders": (altered(voters=lambda _: (2, 4, 6, 99)), ALTERED),
    "no voter": (altered(signer=lambda _: 9), "The school's signature is invalid"),
    "another file": (
        lambda r: replace(
            r, files=(replace(r.files[0], sha256=hashlib.sha256(b"another file").digest()), *r.files[1:])
        ),
        OTHER_FILE,
    ),
    "a file less": (lambda r: replace(r, files=r.files[1:]), OTHER_FILE),
    "another nonce": (lambda r: replace(r, nonce=bytes(32)), OTHER_FILE),
    "another head": (altered(head=lambda _: bytes(32)), OTHER_ENTRY),
    "another index": (altered(index=lambda index: index - 1), OTHER_ENTRY),
    "another author's bytes": (altered(envelope=flipped), "The student's signature is invalid"),
    "a forged attestation": (
        altered(attestations=lambda attestations: (flipped(attestations[0]),)),
        "A storage confirmation is invalid",
    ),
    "another school": (altered(cluster_id=lambda _: bytes(32)), "The receipt was issued by another school."),
}


@pytest.mark.parametrize("name", FORGERIES)
def test_forgery_is_identified(
    school: tuple[Path, FileReceipt], name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    tamper, expected = FORGERIES[name]
    assert verify(folder, encode(tamper(receipt))) == EXIT_INVALID
    out = capsys.readouterr().out
    assert expected in out
    assert "This receipt is INVALID." in out


def test_unverifiable_input_has_its_own_exit_status(
    school: tuple[Path, FileReceipt], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    assert verify(folder, encode(altered(index=lambda index: index + 1000)(receipt))) == EXIT_UNVERIFIABLE
    assert "has not synced entry" in capsys.readouterr().err
    assert verify(folder, b"no receipt at all") == EXIT_UNVERIFIABLE
    assert verify(folder, b"%PDF-1.7 broken") == EXIT_UNVERIFIABLE
    assert main([str(tmp_path / "absent.pdf"), "--data", str(folder / "4")]) == EXIT_UNVERIFIABLE
    (tmp_path / "receipt.lms").write_bytes(encode(receipt))
    assert main([str(tmp_path / "receipt.lms"), "--data", str(tmp_path)]) == EXIT_UNVERIFIABLE
    assert "No school data found" in capsys.readouterr().err
    (tmp_path / "ledger.db").write_bytes(b"no database" * 100)
    assert main([str(tmp_path / "receipt.lms"), "--data", str(tmp_path)]) == EXIT_UNVERIFIABLE
    assert "Cannot read the database" in capsys.readouterr().err


@pytest.mark.filterwarnings("ignore")
@async_test
async def test_corrupt_pdf_never_causes_a_traceback(school: tuple[Path, FileReceipt], tmp_path: Path) -> None:
    pdf = await render_receipt(
        ReceiptText("Receipt", "K7QF-2M9X", (("Status", "safe"),), "True."),
        machine_readable=encode(school[1]),
    )
    rng, path = random.Random(5), tmp_path / "receipt.pdf"
    rejected = 0
    for _ in range(300):
        data = bytearray(pdf)
        for _ in range(rng.randint(1, 30)):
            offset = rng.randrange(8, len(data))
            data[offset : offset + rng.randint(0, 3)] = rng.randbytes(rng.randint(0, 2))
        path.write_bytes(data)
        try:
            read_receipt(path)
        except UnverifiableError:
            rejected += 1
    assert rejected


@pytest.mark.parametrize(
    "error", [NodeRequestError("timeout", "No majority answers"), NodeUnreachableError("No answer")]
)
@async_test
async def test_catch_up_failure_falls_back_to_the_local_ledger(
    error: ClientError,
) -> None:

    async def call(request: object, **_named: object) -> object:
        if isinstance(request, CatchUp):
            raise error
        return SimpleNamespace(quorum=True)

    assert await verify_command._catch_up(cast(Any, SimpleNamespace(call=call))) is False


def test_submission_time_is_adjusted_for_clock_corrections(school: tuple[Path, FileReceipt]) -> None:
    receipt = school[1].signed
    before, after = receipt.timestamp - 1, receipt.timestamp + 1
    assert _corrected_timestamp(receipt, []) == receipt.timestamp
    assert (
        _corrected_timestamp(receipt, [ClockCorrectionRow(receipt.index + 1, 0, before, 7_200_000)])
        == receipt.timestamp - 7_200_000
    )
    assert (
        _corrected_timestamp(receipt, [ClockCorrectionRow(receipt.index + 1, 0, after, 7_200_000)])
        == receipt.timestamp
    )
    assert (
        _corrected_timestamp(receipt, [ClockCorrectionRow(receipt.index - 1, 0, before, 7_200_000)])
        == receipt.timestamp
    )
