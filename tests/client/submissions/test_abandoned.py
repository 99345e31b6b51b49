"""Saving the files of lost submissions when only some of the work can be recovered."""

from pathlib import Path
from unittest.mock import AsyncMock, MagicMock

import pytest

from lms_desktop.client import passphrases
from lms_desktop.client.errors import ClientError, NodeRequestError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.submissions import abandoned
from lms_desktop.client.submissions.lost_submissions import LostSubmissionMonitor
from lms_desktop.protocol.local import AbandonedSubmission
from tests.support.async_tests import async_test

UNAVAILABLE = NodeRequestError("unavailable", "The file is not available.")


@pytest.fixture(autouse=True)
def two_submissions(monkeypatch: pytest.MonkeyPatch) -> None:
    """The files of "Poem" are on another computer, and "Essay" opens."""
    submissions = [AbandonedSubmission(b"", 1, title, ()) for title in ("Poem", "Essay")]
    essay = StoredFiles(MagicMock(), b"", None, ())
    monkeypatch.setattr(abandoned, "list_abandoned", AsyncMock(return_value=submissions))
    monkeypatch.setattr(abandoned, "_open", AsyncMock(side_effect=[UNAVAILABLE, essay]))


@async_test
async def test_error_names_the_missing_submission_and_the_folder_with_the_others(tmp_path: Path) -> None:
    with pytest.raises(ClientError) as raised:
        await abandoned.save_abandoned(MagicMock(), MagicMock(), tmp_path)
    assert (tmp_path / "Essay").is_dir()
    assert raised.value.location == "Poem"
    assert str(tmp_path) in raised.value.hint


@async_test
async def test_files_are_saved_even_if_other_work_cannot_be_resent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    session = MagicMock()
    session.query = AsyncMock(return_value=[MagicMock()])
    session.local_autosaves.adopt = AsyncMock(return_value=0)
    monkeypatch.setattr(passphrases, "unwrap_keys", AsyncMock(return_value=MagicMock()))
    monkeypatch.setattr(LostSubmissionMonitor, "recover", AsyncMock(side_effect=UNAVAILABLE))
    with pytest.raises(ClientError):
        await passphrases.recover_autosaves(session, old_passphrase="old", folder=tmp_path)
    assert (tmp_path / "Essay").is_dir()
