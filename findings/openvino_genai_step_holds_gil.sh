#!/usr/bin/env bash
# OpenVINO GenAI holds the GIL during each continuous-batching step.
#
# In openvino-genai 2026.4.1, `ContinuousBatchingPipeline.step()` blocks every other Python thread until the batch is
# computed, which takes seconds for a long prompt on a CPU. A server's request and heartbeat threads stall at each
# step. Run the pipeline in its own process, or use OpenVINO's `InferRequest.infer()`, which releases the GIL. The
# script builds a model with random weights.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check \
    openvino-genai==2026.4.1.0 openvino==2026.4.1 openvino-tokenizers==2026.4.1.0 gguf==0.19.0

cat >"$folder/step.py" <<'PYTHON'
import sys
import threading
import time

sys.modules["openvino_telemetry"] = None
import numpy as np
import openvino_genai as genai
from gguf import GGUFWriter

WIDTH, LAYERS, HEADS, FOLDER = 512, 8, 8, sys.argv[1]
letters = [chr(code) for code in (*range(33, 127), *range(161, 173), *range(174, 256), *range(256, 324))]
words = ["<|end|>", *letters, "th", "the"]
chance = np.random.default_rng(1)


def weights(*shape: int) -> np.ndarray:
    return (chance.normal(size=shape) / 30).astype(np.float16)


model = GGUFWriter(f"{FOLDER}/model.gguf", "llama")
model.add_block_count(LAYERS)
model.add_context_length(8192)
model.add_embedding_length(WIDTH)
model.add_feed_forward_length(4 * WIDTH)
model.add_head_count(HEADS)
model.add_head_count_kv(HEADS)
model.add_layer_norm_rms_eps(1e-5)
model.add_rope_freq_base(10_000.0)
model.add_rope_dimension_count(WIDTH // HEADS)
model.add_file_type(1)
model.add_tokenizer_model("gpt2")
model.add_tokenizer_pre("smollm")
model.add_token_list(words)
model.add_token_types([3, *[1] * (len(words) - 1)])  # a control token, and words
model.add_token_merges(["t h", "th e"])
model.add_bos_token_id(0)
model.add_eos_token_id(0)
model.add_tensor("token_embd.weight", weights(len(words), WIDTH))
model.add_tensor("output_norm.weight", np.ones(WIDTH, np.float32))
for layer in range(LAYERS):
    for name in ("attn_q", "attn_k", "attn_v", "attn_output"):
        model.add_tensor(f"blk.{layer}.{name}.weight", weights(WIDTH, WIDTH))
    for name in ("ffn_gate", "ffn_up"):
        model.add_tensor(f"blk.{layer}.{name}.weight", weights(4 * WIDTH, WIDTH))
    model.add_tensor(f"blk.{layer}.ffn_down.weight", weights(WIDTH, 4 * WIDTH))
    for name in ("attn_norm", "ffn_norm"):
        model.add_tensor(f"blk.{layer}.{name}.weight", np.ones(WIDTH, np.float32))
model.write_header_to_file()
model.write_kv_data_to_file()
model.write_tensors_to_file()
model.close()

settings = genai.SchedulerConfig()
settings.num_kv_blocks, settings.max_num_batched_tokens = 500, 8000
pipeline = genai.ContinuousBatchingPipeline(f"{FOLDER}/model.gguf", settings, "CPU")
limits = genai.GenerationConfig()
limits.max_new_tokens = 2
prompt = pipeline.get_tokenizer().encode("the" * 6000, add_special_tokens=False).input_ids
answer = pipeline.add_request(0, prompt, limits)  # dropped, it would end the request

turns = 0


def count() -> None:
    global turns
    while True:
        turns += 1
        time.sleep(0.001)


threading.Thread(target=count, daemon=True).start()
time.sleep(0.2)
before, began = turns, time.perf_counter()
steps = 0
while pipeline.has_non_finished_requests():
    pipeline.step()
    steps += 1
took, during = time.perf_counter() - began, turns - before
print("the steps took more than 0.2 s:", took > 0.2)
print("the other thread had a turn or two at each step, not hundreds:", during <= 2 * steps)
PYTHON

seen=$("$folder/venv/bin/python" "$folder/step.py" "$folder")
echo "$seen"
[ "$seen" = "the steps took more than 0.2 s: True
the other thread had a turn or two at each step, not hundreds: True" ]
