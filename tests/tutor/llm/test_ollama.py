"""`tutor use` against a server that behaves as Ollama's source says (openai.go and routes.go)."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from lms_desktop.cli.tutor import main
from lms_desktop.tutor.llm import loader, model_store
from lms_desktop.tutor.llm.backend import Backend, BackendError
from lms_desktop.tutor.llm.remote import EndpointConfig, activate_endpoint
from tests.tutor.llm.support import ANSWER, generate, make_prompt

CLOUD_MODELS = ("gpt-oss:120b-cloud", "renamed")
ALWAYS_THINKS = "gpt-oss:20b"


class Ollama(HTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"http://127.0.0.1:{self.server_port}"
        self.models = []
        self.completions = 0


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(json.dumps({"data": [{"id": name} for name in self.server.models] or None}))

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/api/show":
            self.respond(
                json.dumps({"remote_host": "cloud.invalid"} if body["model"] in CLOUD_MODELS else {})
            )
            return
        self.server.completions += 1
        deltas = [{"content": ANSWER}]
        if body.get("reasoning_effort") != "none":
            deltas = [{"reasoning": "Hmm"}]  # until the token limit
        elif body["model"] == ALWAYS_THINKS:
            deltas.insert(0, {"reasoning": "Hmm"})
        events = [json.dumps({"choices": [{"delta": delta}]}) for delta in deltas]
        self.respond("".join(f"data: {event}\n\n" for event in [*events, "[DONE]"]))

    def respond(self, text):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_arguments):
        """Keep requests out of the output."""


@pytest.fixture
def ollama() -> Iterator[Ollama]:
    with Ollama() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def load(data: Path) -> Backend:
    return loader.load_model(model_store.active_model_path(data / "tutor"))


def test_thinking_is_turned_off(ollama, tmp_path):
    assert main(["use", ollama.address, "--model", "qwen3:8b"], data=tmp_path) == 0
    assert generate(load(tmp_path), make_prompt("Why?")) == [ANSWER]
    assert not load(tmp_path).note


def test_the_administrator_is_told_if_the_model_still_thinks(ollama, tmp_path, capsys):
    assert main(["use", ollama.address, "--model", ALWAYS_THINKS], data=tmp_path) == 0
    assert "reasons before it answers" in capsys.readouterr().err
    assert "reasons before it answers" in str(load(tmp_path).note)


@pytest.mark.parametrize("model", CLOUD_MODELS)
def test_a_cloud_model_needs_outside(ollama, tmp_path, capsys, model):
    ollama.models = [model, "qwen3:8b"]
    assert main(["use", ollama.address], data=tmp_path) == 1
    assert "is a cloud model" in capsys.readouterr().err
    assert not ollama.completions

    assert main(["use", ollama.address, "--outside"], data=tmp_path) == 0
    assert generate(load(tmp_path), make_prompt("Why?")) == [ANSWER]


@pytest.mark.parametrize("model", CLOUD_MODELS)
def test_a_cloud_model_that_was_selected_earlier_gets_no_question(ollama, tmp_path, model):
    activate_endpoint(EndpointConfig(ollama.address, model), tmp_path / "tutor")
    with pytest.raises(BackendError, match="is a cloud model"):
        generate(load(tmp_path), make_prompt("Why?"))
    assert not ollama.completions


def test_a_server_without_models_is_explained(ollama, tmp_path, capsys):
    assert main(["use", ollama.address], data=tmp_path) == 1
    assert "does not list any models" in capsys.readouterr().err
