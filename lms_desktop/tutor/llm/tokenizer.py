"""Loads a language model's tokenizer and chat template."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from lms_desktop.tutor.llm.answer_filter import REASONING_BLOCK

TEMPLATE_FILE: Final = "chat_template.jinja"
_SPECIAL_TOKEN_NAMES: Final = ("bos_token", "eos_token", "pad_token", "unk_token")


class ChatTemplateError(ValueError):
    """The chat template is invalid or rejects the conversation."""


class Tokenizer:
    """A Hugging Face tokenizer and chat template. Requires the tutor add-on.

    Templates are rendered as in transformers
    (https://huggingface.co/docs/transformers/chat_templating_writing).

    Attributes:
        template: The Jinja chat template, or "" for a base model.
        special_tokens: Strings such as `<|endoftext|>` that must be removed from user input, longest first.
    """

    def __init__(self, folder: Path) -> None:
        """Load from a model directory. Raises `OSError` or `ValueError` for missing or corrupt files."""
        import tokenizers

        spec = json.loads((folder / "tokenizer.json").read_text("utf-8"))
        try:
            self._tokenizer = tokenizers.Tokenizer.from_str(
                json.dumps({**spec, "truncation": None, "padding": None})
            )
        except Exception as error:  # the library raises nothing narrower
            raise ValueError(f"tokenizer.json: {error}") from error
        added = {entry["id"]: entry for entry in spec.get("added_tokens", ())}
        self.special_tokens = tuple(
            sorted((entry["content"] for entry in added.values()), key=len, reverse=True)
        )
        hidden = (
            token_id
            for token_id, entry in added.items()
            if entry["special"] and not REASONING_BLOCK.match(entry["content"])
        )
        self._hidden = frozenset(hidden)
        settings = _read_settings(folder)
        self._named_tokens = {name: _token_text(settings.get(name)) for name in _SPECIAL_TOKEN_NAMES}
        self.template = _read_template(folder, settings)
        self._compiled_template = _compile_template(self.template) if self.template else None

    def __len__(self) -> int:
        return int(self._tokenizer.get_vocab_size())

    @property
    def eos_token_id(self) -> int | None:
        """The end-of-sequence token, or None if the model does not define one."""
        token_id: int | None = self._tokenizer.token_to_id(self._named_tokens["eos_token"])
        return token_id

    def encode(self, text: str, *, add_special_tokens: bool = True) -> list[int]:
        """Return the token IDs of a text."""
        return list(self._tokenizer.encode(text, add_special_tokens=add_special_tokens).ids)

    def decode(self, tokens: Sequence[int]) -> str:
        """Convert token IDs to text, dropping all special tokens except reasoning delimiters."""
        visible = [token for token in tokens if token not in self._hidden]
        return str(self._tokenizer.decode(visible, skip_special_tokens=False))

    def apply_chat_template(self, messages: Sequence[Mapping[str, str]]) -> str:
        """Render the messages and a generation prompt, or raise `ChatTemplateError`."""
        from jinja2 import TemplateError

        assert self._compiled_template is not None, "the model has no chat template"
        variables = {
            "messages": messages,
            "add_generation_prompt": True,
            "enable_thinking": False,
            **self._named_tokens,
        }
        try:
            return str(self._compiled_template.render(variables))
        except TemplateError as error:
            raise ChatTemplateError(str(error)) from error


def _read_settings(folder: Path) -> dict[str, Any]:
    """Merge the tokenizer's settings, which older models split across two files."""
    settings: dict[str, Any] = {}
    for name in ("special_tokens_map.json", "tokenizer_config.json"):
        path = folder / name
        if path.exists():
            settings |= json.loads(path.read_text("utf-8"))
    return settings


def _token_text(token: object) -> str:
    if isinstance(token, dict):
        token = token.get("content")
    return token if isinstance(token, str) else ""


def _read_template(folder: Path, settings: Mapping[str, Any]) -> str:
    if (folder / TEMPLATE_FILE).exists():
        return (folder / TEMPLATE_FILE).read_text("utf-8")
    template = settings.get("chat_template")
    if isinstance(template, list):  # named templates
        template = next((entry["template"] for entry in template if entry["name"] == "default"), None)
    return template if isinstance(template, str) else ""


def _compile_template(template: str) -> Any:
    from jinja2 import TemplateError
    from jinja2.ext import loopcontrols
    from jinja2.sandbox import ImmutableSandboxedEnvironment

    def raise_exception(message: str) -> None:
        raise TemplateError(message)

    environment = ImmutableSandboxedEnvironment(
        trim_blocks=True, lstrip_blocks=True, extensions=[loopcontrols]
    )
    environment.globals["raise_exception"] = raise_exception
    try:
        return environment.from_string(template)
    except TemplateError as error:
        raise ChatTemplateError(str(error)) from error
