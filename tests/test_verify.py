"""`lms-desktop verify`: a true receipt is true on every machine of the school, and each lie is named."""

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

from lms_desktop import verify as program
from lms_desktop.client.errors import ClientError, NodeRefused, NodeUnreachable
from lms_desktop.client.files.documents import ReceiptText
from lms_desktop.client.files.documents import receipt as receipt_pdf
from lms_desktop.protocol.local import CatchUp, ItemState
from lms_desktop.school.school import ClockRow
from lms_desktop.trust.receipts import FileReceipt, WorkFile, file_commitment
from lms_desktop.trust.wire import encode
from lms_desktop.verify import FALSE, TRUE, UNUSABLE, Unusable, _accepted, main, read
from tests.node.classroom import classroom
from tests.node.stations import until
from tests.node.work import handing_in as work

FILE, OTHER = b"%PDF-1.7 the work that was handed in", b"print('hello')"
FILES = (
    WorkFile("essay.pdf", len(FILE), hashlib.sha256(FILE).digest()),
    WorkFile("code/main.py", len(OTHER), hashlib.sha256(OTHER).digest()),
)


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, FileReceipt]:
    """The data folders of three machines, switched off, and a safe receipt."""
    folder = tmp_path_factory.mktemp("school")
    parts: list[bytes] = []

    async def story() -> None:
        async with classroom(folder) as nodes:
            node = await nodes.follower()
            envelope, name = work.hand_in(
                nodes.school,
                node,
                nodes.school.alice,
                random.Random(1).randbytes(1000),
                commitment=file_commitment(work.NONCE, FILES),
            )
            item = await node.work._delivery.submit(envelope.raw, name, "essay")
            await until(lambda: item.state is ItemState.SAFE, 20)
            kept = await node.work._receipts.receipt(item.key)
            assert kept is not None
            parts.append(kept[0])
            applied = node.ledger.applied
            await until(lambda: all(each.ledger.applied >= applied for each in nodes.running.values()))

    asyncio.run(story())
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
def test_a_true_receipt_is_true_on_every_machine(
    school: tuple[Path, FileReceipt], machine: int, capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    assert verify(folder, encode(receipt), machine=machine) == TRUE
    said = capsys.readouterr().out
    assert f"Receipt {receipt.signed.code}" in said
    assert "This receipt is true: the work is safe." in said
    assert "Alice" in said
    assert "?      No majority of the school's voters was asked" in said
    assert "FALSE" not in said


def test_the_saved_pdf_is_as_good_as_the_receipt_itself(school: tuple[Path, FileReceipt]) -> None:
    folder, receipt = school
    text = ReceiptText("Receipt", receipt.signed.code, (("Student", "Alice"),), "Safe.")
    pdf = receipt_pdf(text, machine_readable=encode(receipt))
    assert verify(folder, pdf, name="receipt.pdf") == TRUE


def test_the_file_given_is_compared(
    school: tuple[Path, FileReceipt], capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    for data, name in ((FILE, "essay.pdf"), (OTHER, "code/main.py")):
        (folder / "work.pdf").write_bytes(data)
        assert verify(folder, encode(receipt), "--file", str(folder / "work.pdf")) == TRUE
        assert f"handed in as “{name}”" in capsys.readouterr().out
    (folder / "work.pdf").write_bytes(FILE + OTHER)
    assert verify(folder, encode(receipt), "--file", str(folder / "work.pdf")) == FALSE
    out = capsys.readouterr().out
    assert "another one" in out
    assert "The receipt is true, but not for this file." in out
    assert "This receipt is FALSE." not in out


OTHER_FILE = "not of these files"
OTHER_ENTRY = "has something else at entry"
ALTERED = "its time or its holders were altered"


def flipped(data: bytes) -> bytes:
    """The bytes with the last bit another."""
    return data[:-1] + bytes([data[-1] ^ 1])


Lie = Callable[[FileReceipt], FileReceipt]


def altered(**fields: Any) -> Lie:
    """The voter's part with other fields, under the old signature."""

    def lie(kept: FileReceipt) -> FileReceipt:
        receipt = kept.signed
        changes = {name: each(getattr(receipt, name)) for name, each in fields.items()}
        return replace(kept, receipt=receipt.signature + encode(replace(receipt, **changes)))

    return lie


LIES: dict[str, tuple[Lie, str]] = {
    "earlier": (altered(stamp=lambda stamp: stamp - 86_400_000), OTHER_ENTRY),
    "more holders": (altered(voters=lambda _: (2, 4, 6, 99)), ALTERED),
    "no voter": (altered(signer=lambda _: 9), "No voter of the school signed this"),
    "another file": (
        lambda r: replace(
            r, files=(replace(r.files[0], sha256=hashlib.sha256(b"another file").digest()), *r.files[1:])
        ),
        OTHER_FILE,
    ),
    "a file less": (lambda r: replace(r, files=r.files[1:]), OTHER_FILE),
    "another nonce": (lambda r: replace(r, nonce=bytes(32)), OTHER_FILE),
    "another head": (altered(head=lambda _: bytes(32)), OTHER_ENTRY),
    "another place": (altered(index=lambda index: index - 1), OTHER_ENTRY),
    "another author's bytes": (altered(envelope=flipped), "did not sign"),
    "a false ticket": (altered(tickets=lambda tickets: (flipped(tickets[0]),)), "keeper's ticket is false"),
    "another school": (altered(cluster_id=lambda _: bytes(32)), "It is of another school."),
}


@pytest.mark.parametrize("name", LIES)
def test_each_lie_is_named(
    school: tuple[Path, FileReceipt], name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    lie, said = LIES[name]
    assert verify(folder, encode(lie(receipt))) == FALSE
    out = capsys.readouterr().out
    assert said in out
    assert "This receipt is FALSE." in out


def test_what_cannot_be_told_is_neither_true_nor_false(
    school: tuple[Path, FileReceipt], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder, receipt = school
    assert verify(folder, encode(altered(index=lambda index: index + 1000)(receipt))) == UNUSABLE
    assert "does not reach entry" in capsys.readouterr().err
    assert verify(folder, b"no receipt at all") == UNUSABLE
    assert verify(folder, b"%PDF-1.7 broken") == UNUSABLE
    assert main([str(tmp_path / "absent.pdf"), "--data", str(folder / "4")]) == UNUSABLE
    (tmp_path / "receipt.lms").write_bytes(encode(receipt))
    assert main([str(tmp_path / "receipt.lms"), "--data", str(tmp_path)]) == UNUSABLE
    assert "belongs to no school" in capsys.readouterr().err
    (tmp_path / "ledger.db").write_bytes(b"no database" * 100)
    assert main([str(tmp_path / "receipt.lms"), "--data", str(tmp_path)]) == UNUSABLE
    assert "cannot be read" in capsys.readouterr().err


@pytest.mark.filterwarnings("ignore")
def test_a_damaged_pdf_is_never_a_traceback(school: tuple[Path, FileReceipt], tmp_path: Path) -> None:
    whole = receipt_pdf(
        ReceiptText("Receipt", "K7QF-2M9X", (("State", "safe"),), "True."), machine_readable=encode(school[1])
    )
    chance, path = random.Random(5), tmp_path / "receipt.pdf"
    told = 0
    for _ in range(300):
        data = bytearray(whole)
        for _ in range(chance.randint(1, 30)):
            place = chance.randrange(8, len(data))
            data[place : place + chance.randint(0, 3)] = chance.randbytes(chance.randint(0, 2))
        path.write_bytes(data)
        try:
            read(path)
        except Unusable:
            told += 1
    assert told


@pytest.mark.parametrize(
    "error", [NodeRefused("timeout", "No majority answers"), NodeUnreachable("No answer")]
)
def test_without_a_majority_in_time_it_is_the_word_of_this_machine(
    error: ClientError,
) -> None:
    """Its node may answer all else: what it has is not put aside because the class was not heard."""

    async def call(request: object, **_named: object) -> object:
        if isinstance(request, CatchUp):
            raise error
        return SimpleNamespace(quorum=True)

    assert asyncio.run(program._confirmed(cast(Any, SimpleNamespace(call=call)))) is False


def test_work_came_when_it_came_though_the_clock_was_ahead(school: tuple[Path, FileReceipt]) -> None:
    receipt = school[1].signed
    before, after = receipt.stamp - 1, receipt.stamp + 1
    assert _accepted(receipt, []) == receipt.stamp
    assert (
        _accepted(receipt, [ClockRow(receipt.index + 1, 0, before, 7_200_000)]) == receipt.stamp - 7_200_000
    )
    assert _accepted(receipt, [ClockRow(receipt.index + 1, 0, after, 7_200_000)]) == receipt.stamp
    assert _accepted(receipt, [ClockRow(receipt.index - 1, 0, before, 7_200_000)]) == receipt.stamp
