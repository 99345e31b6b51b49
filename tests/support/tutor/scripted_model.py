"""A model server that writes what the test tells it to, and records its prompts."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.remote import EndpointConfig, activate_endpoint
from tests.support.tutor.model_server import DONE, stub_server


@dataclass
class ScriptedModel:
    """Responds to every prompt with `answer`, or with an HTTP error if that is None."""

    address: str = ""
    answer: str | None = ""
    prompts: list[str] = field(default_factory=list)

    def respond(self, body: bytes) -> tuple[int, bytes]:
        self.prompts.append("\n".join(message["content"] for message in json.loads(body)["messages"]))
        if self.answer is None:
            return 500, b""
        event = json.dumps({"choices": [{"delta": {"content": self.answer}}]})
        return 200, f"data: {event}\n\n".encode() + DONE

    def activate(self, tutor_dir: Path, *, holds_conversations: bool) -> Path:
        """Select this model for a tutor's data folder, and return the model's path."""
        activate_endpoint(EndpointConfig(self.address, "scripted"), tutor_dir)
        if holds_conversations:
            model_store.set_conversations(tutor_dir, enabled=True)
        return tutor_dir / "models" / model_store.ENDPOINT_FILE


@contextmanager
def scripted_model() -> Iterator[ScriptedModel]:
    """Serve a `ScriptedModel` on loopback."""
    model = ScriptedModel()
    with stub_server(model.respond) as model.address:
        yield model
