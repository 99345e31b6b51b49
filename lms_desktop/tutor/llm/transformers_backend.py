"""Runs a Hugging Face model on a GPU or CPU with transformers' continuous batching.

See https://huggingface.co/docs/transformers/continuous_batching. PyTorch and transformers are optional and
imported lazily.
"""

import asyncio
import re
import threading
import uuid
from collections.abc import AsyncGenerator, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import psutil

from lms_desktop.errors import translatable
from lms_desktop.tutor.llm.answer_filter import REASONING_BLOCK
from lms_desktop.tutor.llm.backend import (
    MAX_CPU_SLOTS,
    Backend,
    BackendError,
    Chunk,
    EngineStoppedError,
    Prompt,
    PromptTooLongError,
    answer_budget,
)
from lms_desktop.tutor.llm.model_store import ModelInfo, fits_gpu
from lms_desktop.tutor.retrieval.bert import disable_hub_access

MAX_SLOTS: Final = {"cuda": 32, "cpu": MAX_CPU_SLOTS}
BATCH_TOKENS: Final = {"cuda": 1_024, "cpu": 256}
PAGE_TOKENS: Final = 64
KV_CACHE_FRACTION: Final = 0.4  # of the memory that is free after loading; attention needs some too
POLL_INTERVAL_S: Final = 0.5
EMPTY_REASONING: Final = "<think>\n\n</think>\n\n"
"""Prefilled so that a reasoning model answers immediately."""


class TransformersBackend(Backend):
    """Loads a safetensors model and checks that it generates. Errors from transformers propagate.

    Raises:
        BackendError: The model is incomplete or corrupt, or cannot generate.
    """

    def __init__(self, folder: Path, info: ModelInfo, context_length: int) -> None:
        disable_hub_access()
        from transformers import AutoTokenizer, ContinuousBatchingConfig, GenerationConfig
        from transformers.utils import logging

        logging.set_verbosity_error()
        logging.disable_progress_bar()
        self._tokenizer = AutoTokenizer.from_pretrained(
            folder, local_files_only=True, trust_remote_code=False
        )
        model = _load_weights(folder, info)
        if len(self._tokenizer) > model.get_input_embeddings().num_embeddings:
            raise BackendError(translatable("the tokenizer does not match the model"))
        self.name, self.slots = info.name, _count_slots(model, context_length)
        self.prefix_caches = int(bool(self._tokenizer.chat_template))  # a base model gets no instructions
        self._max_prompt_tokens = context_length - answer_budget(context_length)
        eos = model.generation_config.eos_token_id
        self._stop_tokens = {*(eos if isinstance(eos, list) else [eos]), self._tokenizer.eos_token_id} - {
            None
        }
        self._hidden_tokens = self._stop_tokens | {
            token_id
            for token_id, token in self._tokenizer.added_tokens_decoder.items()
            if token.special and not REASONING_BLOCK.match(token.content)
        }
        self._manager = model.init_continuous_batching(
            generation_config=GenerationConfig(
                do_sample=False,
                max_new_tokens=answer_budget(context_length),
                eos_token_id=sorted(self._stop_tokens) or -1,
            ),
            continuous_batching_config=ContinuousBatchingConfig(
                page_size=PAGE_TOKENS,
                num_blocks=self.slots * (context_length // PAGE_TOKENS + 1),
                max_batch_tokens=BATCH_TOKENS[model.device.type],
                max_requests_per_batch=self.slots,
                auto_switch_to_flash=False,  # it may download a kernel
            ),
        )
        self._listeners: dict[str, Callable[[Any], object]] = {}
        self._start()

    def _start(self) -> None:
        messages = [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "Why?"}]
        self._manager.add_request(encode_prompt(self._tokenizer, Prompt(messages, "Why?")), max_new_tokens=1)
        self._manager.start()
        output = next(iter(self._manager), None) or self._manager.get_result(timeout=0)
        if output is None or output.error is not None:
            self.close()
            raise BackendError(output.error if output else "")
        threading.Thread(target=self._route_outputs, name="transformers", daemon=True).start()

    async def stream(self, prompt: Prompt) -> AsyncGenerator[Chunk, None]:
        tokens = encode_prompt(self._tokenizer, prompt)
        if len(tokens) > self._max_prompt_tokens:
            raise PromptTooLongError
        request_id, outputs, emitted = uuid.uuid4().hex, asyncio.Queue[Any](), 0
        loop = asyncio.get_running_loop()
        self._listeners[request_id] = lambda result: loop.call_soon_threadsafe(outputs.put_nowait, result)
        is_finished = False
        try:
            self._manager.add_request(tokens, request_id, streaming=True)
            while not is_finished:
                output = await outputs.get()
                is_finished = output.is_finished()
                if output.error is not None:  # a failed forward pass ends transformers' loop
                    raise EngineStoppedError
                visible = [token for token in output.generated_tokens if token not in self._hidden_tokens]
                text = self._tokenizer.decode(visible, clean_up_tokenization_spaces=False)
                text = text.rstrip("\N{REPLACEMENT CHARACTER}")  # a character can span several tokens
                yield Chunk(text[emitted:], not self._stop_tokens.isdisjoint(output.generated_tokens[-1:]))
                emitted = max(emitted, len(text))
        finally:
            del self._listeners[request_id]
            if not is_finished:
                self._manager.cancel_request(request_id)

    @property
    def is_alive(self) -> bool:
        return bool(self._manager.is_running())

    def close(self) -> None:
        self._manager.stop(hard_stop=True)

    def _route_outputs(self) -> None:
        """Deliver outputs. The manager's own `register_result_handler` leaks cancelled requests."""
        while (output := self._manager.get_result(timeout=POLL_INTERVAL_S)) or self.is_alive:
            if output is not None and (listener := self._listeners.get(output.request_id)):
                with suppress(RuntimeError):  # its event loop has just closed
                    listener(output)


def encode_prompt(tokenizer: Any, prompt: Prompt) -> list[int]:
    """Return the token IDs of a prompt, in the model's chat template if it has one."""
    from jinja2 import TemplateError

    def sanitize(text: str) -> str:
        for token in tokenizer.added_tokens_decoder.values():
            text = text.replace(token.content, " ") if token.special else text
        return text

    if not tokenizer.chat_template:
        return list(tokenizer.encode(sanitize(prompt.text)))
    render = partial(
        tokenizer.apply_chat_template, tokenize=False, add_generation_prompt=True, enable_thinking=False
    )
    system, first, *rest = (
        {**message, "content": sanitize(message["content"])} for message in prompt.messages
    )
    text = ""
    with suppress(TemplateError):
        text = render([system, first, *rest])
    if system["content"].strip() not in text:  # some templates reject a system message, and others drop it
        text = render([{**first, "content": f"{system['content']}\n\n{first['content']}"}, *rest])
    if "think>" in tokenizer.get_chat_template() and not text.rstrip().endswith("</think>"):
        text = re.sub(r"(?:<think>\s*)?\Z", EMPTY_REASONING, text, count=1)
    return list(tokenizer.encode(text, add_special_tokens=False))


def _load_weights(folder: Path, info: ModelInfo) -> Any:
    """Load the model in 16 bits on the GPU if it fits there, and otherwise in float32 on the CPU."""
    import torch
    from transformers import AutoModelForCausalLM

    device, dtype = "cpu", torch.float32
    if torch.cuda.is_available() and fits_gpu(info, torch.cuda.mem_get_info()[0]):
        has_bfloat16 = torch.cuda.is_bf16_supported(including_emulation=False)
        device, dtype = "cuda", torch.bfloat16 if has_bfloat16 else torch.float16
    model, report = AutoModelForCausalLM.from_pretrained(
        folder,
        dtype=dtype,
        local_files_only=True,
        use_safetensors=True,
        trust_remote_code=False,
        output_loading_info=True,
    )
    if missing := sorted(map(str, [*report["missing_keys"], *report["mismatched_keys"]])):
        raise BackendError(translatable("it is missing weights ({tensor})", tensor=missing[0]))
    if not all(bool(torch.isfinite(tensor).all()) for tensor in model.parameters()):
        raise BackendError(translatable("some weights are not finite numbers"))
    return model.to(device)


def _count_slots(model: Any, context_length: int) -> int:
    """Return how many full-length sequences fit in the KV cache, and at least one."""
    import torch

    config = model.config.get_text_config()
    heads = getattr(config, "num_key_value_heads", None) or config.num_attention_heads
    head_dim = getattr(config, "head_dim", None) or config.hidden_size // config.num_attention_heads
    sequence_bytes = 2 * config.num_hidden_layers * heads * head_dim * model.dtype.itemsize * context_length
    free = torch.cuda.mem_get_info()[0] if model.device.type == "cuda" else psutil.virtual_memory().available
    return max(1, min(MAX_SLOTS[model.device.type], int(free * KV_CACHE_FRACTION / sequence_bytes)))
