"""A model server that writes what the test tells it to, and records its prompts."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.prompts import HAS_ANSWER, YES
from lms_desktop.tutor.llm.remote import EndpointConfig, activate_endpoint
from tests.support.tutor.model_server import DONE, stub_server


@dataclass
class ScriptedModel:
    """Responds to every prompt with `answer`, or with an HTTP error if that is None.

    Asked whether a passage has the answer, it says that it does. That prompt is not recorded.
    """

    address: str = ""
    answer: str | None = ""
    prompts: list[str] = field(default_factory=list)

    def respond(self, body: bytes) -> tuple[int, bytes]:
        prompt = "\n".join(message["content"] for message in json.loads(body)["messages"])
        is_check = prompt.endswith(HAS_ANSWER) and self.answer is not None
        if not is_check:
            self.prompts.append(prompt)
        if self.answer is None:
            return 500, b""
        event = json.dumps({"choices": [{"delta": {"content": YES if is_check else self.answer}}]})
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
