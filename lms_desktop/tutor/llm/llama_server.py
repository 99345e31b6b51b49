"""The subprocess that runs llama.cpp's server.

xllamacpp holds the GIL while it loads a model, so in the worker it would stall heartbeats and safety checks.
This process prints the server's URL when it is ready, and exits when its stdin closes.
"""

import os
import re
from pathlib import Path
from typing import Final

from lms_desktop.tutor.llm.gguf_header import read_gguf_header

API_KEY_VARIABLE: Final = "LLAMA_API_KEY"
SLOT_FOLDER_VARIABLE: Final = "LLAMA_SLOT_FOLDER"
BATCH_TOKENS: Final = 256  # per step, so that a new prompt does not stall running answers for long
SLOT_SIMILARITY: Final = 0.9
"""The share of a prompt that a slot must already hold to be chosen without consulting the prompt cache.

At llama.cpp's default of 0.1, the common instructions make every slot similar enough. Its passage is then
overwritten without being saved, and the cache is never used.
"""
_TODAY: Final = re.compile(r"strftime_now\([^()]*\)")
_FIXED_DATE: Final = '"1 January 2026"'
"""Replaces today's date in a chat template. It precedes the instructions, so caches would expire daily."""


def main(model: str, context_length: int, slots: int, threads: int, cache_mib: int) -> int:
    """Serve a GGUF file on a free loopback port, with `context_length` tokens for each slot.

    Prompts that leave a slot are kept in up to `cache_mib` of memory, so that a class shares the work of
    reading a passage.
    """
    import xllamacpp

    params = xllamacpp.CommonParams()
    params.model.path = model
    params.hostnames = ["127.0.0.1"]
    params.api_keys = [os.environ[API_KEY_VARIABLE]]  # students may be signed in to this computer
    params.offline = True
    params.ui = params.endpoint_slots = False
    params.verbosity = 1  # errors only
    params.n_parallel = slots
    params.n_ctx = slots * context_length
    params.n_batch = params.n_ubatch = BATCH_TOKENS
    params.cpuparams.n_threads = params.cpuparams_batch.n_threads = threads
    params.cache_ram_mib = cache_mib
    if cache_mib:
        params.slot_prompt_similarity = SLOT_SIMILARITY
    if folder := os.environ.get(SLOT_FOLDER_VARIABLE):
        params.slot_save_path = folder
        template = read_gguf_header(Path(model)).metadata.get("tokenizer.chat_template")
        if isinstance(template, str) and _TODAY.search(template):
            params.chat_template = _TODAY.sub(_FIXED_DATE, template)
    params.fit_params = False  # it plans for GPUs, and parses the vocabulary twice more to do so
    params.warmup = False  # `generation.warm_up` does that with the real instructions
    # A mapped file stays resident beside the repacked weights, and Windows could not replace it.
    params.load_mode = xllamacpp.llama_load_mode.LLAMA_LOAD_MODE_NONE
    try:
        server = xllamacpp.Server(params)
    except RuntimeError:  # llama.cpp has printed the reason
        return 1
    os.write(1, f"\n{server.listening_address}\n".encode())
    while os.read(0, 4_096):
        pass
    os._exit(0)  # without waiting for running requests
