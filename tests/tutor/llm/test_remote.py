"""Remote generation against a real `transformers serve` process."""

import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.cli.tutor import main
from lms_desktop.demo.nodes import release_ports, reserve_ports
from lms_desktop.protocol.tutor import AnswerFailed, AnswerFinished, QuestionUpdate, TextDelta
from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.llm.model_store import ModelError
from lms_desktop.tutor.llm.remote import RemoteGenerator, open_endpoint, probe_endpoint
from lms_desktop.tutor.retrieval.encoder import load_encoder
from lms_desktop.tutor.retrieval.search import extractive_answer
from tests.support.timeouts import WAIT_S
from tests.tutor.llm.test_generation import SOURCE, make_request
from tests.tutor.model_folders import write_scripted_llama

CHAT = "{% for message in messages %}{{ message['content'] }}{% endfor %}"
TEXT = "Reefs grow in warm and clear water. They bleach when it is too warm for long. "


@pytest.fixture
def server(tmp_path: Path) -> Iterator[tuple[subprocess.Popen[bytes], str, str]]:
    """Serve a scripted model. Yields the process, its URL and the model's name."""
    folder = write_scripted_llama(tmp_path / "reciter", TEXT * 40, CHAT)
    (port,) = reserve_ports(1)
    command = [sys.executable, "-m", "transformers.cli.transformers", "serve", str(folder)]
    with subprocess.Popen(
        [*command, "--host", "127.0.0.1", "--port", str(port), "--device", "cpu"]
    ) as process:
        try:
            yield process, f"http://127.0.0.1:{port}", str(folder)
        finally:
            process.kill()
            release_ports(port)


def wait_for_server(address: str, model: str) -> None:
    deadline = time.monotonic() + WAIT_S
    while True:
        try:
            probe_endpoint(address, model, outside=False)
            return
        except ModelError:
            assert time.monotonic() < deadline
            time.sleep(0.2)


def run_until_idle(endpoint: RemoteGenerator) -> Iterator[QuestionUpdate]:
    while not endpoint.is_idle:
        yield from endpoint.step()


@pytest.mark.llm
def test_streams_cancels_and_falls_back_when_server_dies(
    server: tuple[subprocess.Popen[bytes], str, str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    process, address, model = server
    wait_for_server(address, model)
    assert main(["use", address, "--model", model], data=tmp_path) == 0
    assert main(["models"], data=tmp_path) == 0
    assert f"* {model}, served at {address}" in capsys.readouterr().out
    config_path = model_store.active_model_path(tmp_path / "tutor")
    assert config_path is not None
    endpoint, grounding = (
        open_endpoint(config_path),
        GroundingChecker([SOURCE], load_encoder(prefer_addon=False), {}),
    )
    deadline = time.monotonic() + WAIT_S

    endpoint.submit(make_request(1, "Why does it bleach?"), grounding, deadline)
    updates = [event.update for event in run_until_idle(endpoint)]
    assert updates[:2] == [
        TextDelta("Reefs grow in warm and clear water. [1]"),
        TextDelta(" They bleach when it is too warm for long. [1]"),
    ]
    assert isinstance(updates[-1], AnswerFinished)

    endpoint.submit(make_request(2, "Why does it bleach?"), grounding, deadline)
    endpoint.cancel(bytes([2]))
    (failed,) = [event.update for event in run_until_idle(endpoint)]
    assert isinstance(failed, AnswerFailed)
    assert failed.code == "cancelled"

    process.send_signal(signal.SIGSTOP)  # the server hangs, then dies mid-answer
    endpoint.submit(make_request(3, "Why does it bleach?"), grounding, deadline)
    assert endpoint.step() == []
    process.kill()
    assert [event.update for event in run_until_idle(endpoint)] == [
        AnswerFinished("extractive", extractive_answer([SOURCE]), ())
    ]


@pytest.mark.parametrize(
    ("address", "message"),
    [
        ("ftp://127.0.0.1", "must start with http"),
        ("http://192.0.2.1.example", "No model server found"),
        ("http://127.0.0.1:9", "No model server found"),
        ("http://8.8.8.8", "outside the school"),
    ],
)
def test_unusable_address_is_reported(address: str, message: str) -> None:
    with pytest.raises(ModelError, match=message):
        probe_endpoint(address, "", outside=False)
