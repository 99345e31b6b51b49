"""Questions and answers never reach a disk or log, on the student's machine or the host."""

import logging
from pathlib import Path

import pytest

from lms_desktop.protocol.tutor import AnswerFailed, AnswerSigned
from tests.node.tutoring.cluster import tutor_cluster, wait_finished
from tests.support.async_tests import async_test
from tests.support.machines.disk_scan import find_secrets
from tests.support.polling import eventually

HOST, WORKSTATION = 4, 6
SECRET = "Where does the smallest value of my secret heap stand, the one of Zanzibar?"
HISTORY = (("Is my grandmother's recipe a heap?", "No, said the quince."),)


@async_test
async def test_questions_and_answers_are_on_no_disk_and_in_no_log(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    monkeypatch.setenv("TMPDIR", str(temporary))
    caplog.set_level(logging.DEBUG)
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        workstation, host = cluster.node(WORKSTATION), cluster.node(HOST)
        for history in ((), HISTORY):
            question = cluster.make_question(SECRET, history=history)
            await eventually(lambda: workstation.tutoring.candidates(0)[:1] == [HOST])
            await workstation.tutoring.relay.submit(question.raw)
            assert isinstance(
                (await wait_finished(workstation, question.question_id))[-1], AnswerSigned | AnswerFailed
            )
        await eventually(lambda: host.is_ready)
    secrets = {
        "question": b"Zanzibar",
        "conversation": b"grandmother's recipe",
        "answer": b"said the quince",
    }
    assert find_secrets(tmp_path, secrets) == set()
    assert "Zanzibar" not in caplog.text
    assert "quince" not in caplog.text
