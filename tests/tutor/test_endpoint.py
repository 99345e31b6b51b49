"""A model that transformers' own server has answers for the class, and may be gone at any moment."""

import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.demo.seats import free_ports, give_back
from lms_desktop.protocol.tutor import AskUpdate, Failed, Finished, Token
from lms_desktop.tutor import models
from lms_desktop.tutor.command import main
from lms_desktop.tutor.encoder import load_encoder
from lms_desktop.tutor.endpoint import Endpoint, find_service, open_endpoint
from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.models import ModelError
from lms_desktop.tutor.retrieval import extractive_answer
from tests.patience import WAIT_S
from tests.tutor.model_folders import write_llama_reciter
from tests.tutor.test_generation import SOURCE, question

CHAT = "{% for message in messages %}{{ message['content'] }}{% endfor %}"
TEXT = "Reefs grow in warm and clear water. They bleach when it is too warm for long. "


@pytest.fixture
def server(tmp_path: Path) -> Iterator[tuple[subprocess.Popen[bytes], str, str]]:
    """transformers' server with a model that recites, its address, and the model's name there."""
    folder = write_llama_reciter(tmp_path / "reciter", TEXT * 40, CHAT)
    (port,) = free_ports(1)
    command = [sys.executable, "-m", "transformers.cli.transformers", "serve", str(folder)]
    with subprocess.Popen(
        [*command, "--host", "127.0.0.1", "--port", str(port), "--device", "cpu"]
    ) as process:
        try:
            yield process, f"http://127.0.0.1:{port}", str(folder)
        finally:
            process.kill()
            give_back(port)


def serves(address: str, model: str) -> None:
    """Wait until it does."""
    give_up = time.monotonic() + WAIT_S
    while True:
        try:
            find_service(address, model, outside=False)
            return
        except ModelError:
            assert time.monotonic() < give_up
            time.sleep(0.2)


def steps(endpoint: Endpoint) -> Iterator[AskUpdate]:
    while not endpoint.idle:
        yield from endpoint.step()


@pytest.mark.llm
def test_it_answers_is_stopped_and_breaks_off(
    server: tuple[subprocess.Popen[bytes], str, str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    process, address, model = server
    serves(address, model)
    assert main(["use", address, "--model", model], data=tmp_path) == 0
    assert main(["models"], data=tmp_path) == 0
    assert f"* {model}, served at {address}" in capsys.readouterr().out
    chosen = models.active(tmp_path / "tutor")
    assert chosen is not None
    endpoint, evidence = open_endpoint(chosen), Evidence([SOURCE], load_encoder(prefer_addon=False), {})
    later = time.monotonic() + WAIT_S

    endpoint.submit(question(1, "Why does it bleach?"), evidence, later)
    told = [each.update for each in steps(endpoint)]
    assert told[:2] == [
        Token("Reefs grow in warm and clear water. [1]"),
        Token(" They bleach when it is too warm for long. [1]"),
    ]
    assert isinstance(told[-1], Finished)

    endpoint.submit(question(2, "Why does it bleach?"), evidence, later)
    endpoint.cancel(bytes([2]))
    (failed,) = [each.update for each in steps(endpoint)]
    assert isinstance(failed, Failed)
    assert failed.code == "cancelled"

    process.send_signal(signal.SIGSTOP)  # it hangs, and dies in the middle of an answer
    endpoint.submit(question(3, "Why does it bleach?"), evidence, later)
    assert endpoint.step() == []
    process.kill()
    assert [each.update for each in steps(endpoint)] == [
        Finished("extractive", extractive_answer([SOURCE]), ())
    ]


@pytest.mark.parametrize(
    ("address", "words"),
    [
        ("ftp://127.0.0.1", "begins with http"),
        ("http://192.0.2.1.example", "does not serve models"),
        ("http://127.0.0.1:9", "does not serve models"),
        ("http://8.8.8.8", "outside of the school"),
    ],
)
def test_an_address_that_cannot_be_used_says_why(address: str, words: str) -> None:
    with pytest.raises(ModelError, match=words):
        find_service(address, "", outside=False)
