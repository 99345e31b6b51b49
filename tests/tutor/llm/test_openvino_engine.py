"""Int8 quantization and CPU inference, compared with transformers."""

import json
import random
import subprocess
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from lms_desktop.protocol.tutor import AnswerFinished, QuestionQueued, TextDelta
from lms_desktop.tutor.llm import loader, model_store
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.llm.model_store import ModelError
from lms_desktop.tutor.llm.openvino_engine import BLOCK_TOKENS, OpenVinoEngine
from lms_desktop.tutor.llm.quantize import WEIGHTS_FILE, quantize_model, quantize_rows, rotate
from lms_desktop.tutor.llm.scheduler import OutOfMemoryError, RowInput
from lms_desktop.tutor.retrieval.encoder import load_encoder
from tests.tutor.llm.test_generation import (
    SOURCE,
    hub_tokenizer,
    run_drafts,
    run_generator,
    run_scheduler,
    seeded_model,
)
from tests.tutor.model_folders import write_model, write_scripted_llama


def save_tiny_model(architecture: str, folder: Path) -> Any:
    """Save a randomly initialised model in Hugging Face format and return it."""
    import torch
    import transformers

    model_class = getattr(transformers, architecture)
    config = model_class.config_class(
        vocab_size=300,
        hidden_size=64,
        intermediate_size=96,
        num_hidden_layers=2,
        num_attention_heads=4,
        num_key_value_heads=2,
        max_position_embeddings=512,
        initializer_range=0.1,
        attention_bias=architecture == "LlamaForCausalLM",
        tie_word_embeddings=architecture == "LlamaForCausalLM",
        **({"head_dim": 32} if architecture == "Qwen3ForCausalLM" else {}),
    )
    model = seeded_model(lambda: model_class(config))
    with torch.no_grad():  # otherwise all norm weights are 1 and all biases 0
        for weights in model.parameters():
            if weights.ndim == 1:
                weights += 0.3 * torch.randn(weights.shape, generator=torch.Generator().manual_seed(1))
    model.save_pretrained(folder)
    hub_tokenizer().save_pretrained(folder)
    return model


def quantized_engine(folder: Path, tokens: int) -> OpenVinoEngine:
    """Quantize the model in `folder` and load it with a KV cache of `tokens` tokens."""
    (folder / "quantized").mkdir()
    quantize_model(folder, folder / "quantized")
    engine = OpenVinoEngine(folder / "quantized", json.loads((folder / "config.json").read_text("utf-8")))
    engine.reserve(tokens)
    return engine


def regrets(model: Any, prompt: list[int], answer: list[int]) -> list[float]:
    """Return how far each token's reference logit is below the maximum, in standard deviations."""
    import torch

    with torch.no_grad():
        scores = model(torch.tensor([prompt + answer])).logits[0, len(prompt) - 1 : -1]
    return list(((scores.max(1).values - scores[range(len(answer)), answer]) / scores.std(1)).tolist())


@pytest.mark.llm
@pytest.mark.parametrize("architecture", sorted(model_store.CPU_ARCHITECTURES))
def test_every_architecture_matches_transformers_except_near_ties(architecture: str, tmp_path: Path) -> None:
    model, rng = save_tiny_model(architecture, tmp_path), random.Random(2)
    requests = [([rng.randrange(3, 300) for _ in range(length)], 20) for length in (3, 40, 150, 33)]
    answers = run_scheduler(quantized_engine(tmp_path, 600), requests, slots=3, step_tokens=50)
    all_regrets = [
        regret
        for request, answer in zip(requests, answers, strict=True)
        for regret in regrets(model, request[0], answer)
    ]
    assert len(all_regrets) == 80
    assert all_regrets.count(0) >= 68
    assert max(all_regrets) < 0.5, "a random token scores about 3"


@pytest.mark.llm
def test_correct_draft_prefix_is_accepted(tmp_path: Path) -> None:
    save_tiny_model("LlamaForCausalLM", tmp_path)
    # the rejected token ends a block
    engine, prompt = quantized_engine(tmp_path, 4 * BLOCK_TOKENS), list(range(5, 5 + BLOCK_TOKENS - 3))
    (answer,) = run_scheduler(engine, [(prompt, 8)], slots=1, step_tokens=50)
    assert run_drafts(engine, prompt, answer) == [answer[:3], answer[3:]]


@pytest.mark.llm
def test_released_rows_free_their_blocks(tmp_path: Path) -> None:
    save_tiny_model("LlamaForCausalLM", tmp_path)
    engine = quantized_engine(tmp_path, 3 * BLOCK_TOKENS)
    rows = [engine.allocate_row(BLOCK_TOKENS), engine.allocate_row(2 * BLOCK_TOKENS)]
    with pytest.raises(OutOfMemoryError):
        engine.allocate_row(1)
    del rows[1]
    (token,) = engine.forward([RowInput(engine.allocate_row(BLOCK_TOKENS + 1), [5, 6, 7])])
    assert [token] == engine.forward([RowInput(rows[0], [5, 6, 7])])


@pytest.mark.llm
def test_rows_with_common_prefix_share_blocks(tmp_path: Path) -> None:
    save_tiny_model("LlamaForCausalLM", tmp_path)
    engine = quantized_engine(tmp_path, 15 * BLOCK_TOKENS)
    text = [number % 250 for number in range(4 * BLOCK_TOKENS)]
    rows = [engine.allocate_row(5 * BLOCK_TOKENS) for _ in range(3)]
    prompts = [text, text, [*text[: 2 * BLOCK_TOKENS], 7, *text[2 * BLOCK_TOKENS + 1 :]]]
    engine.forward([RowInput(rows[1], text[:5])])  # a partial prefill chunk
    prompts[1] = text[5:]
    outputs = [
        engine.forward([RowInput(row, engine.skip_cached_prefix(row, tokens))])
        for row, tokens in zip(rows, prompts, strict=True)
    ]
    assert outputs[0] == outputs[1]
    assert rows[0].blocks[:3] == rows[1].blocks[:3]
    assert rows[0].blocks[3] != rows[1].blocks[3], "the last token always needs a forward pass"
    assert rows[0].blocks[:2] == rows[2].blocks[:2]
    assert not {*rows[0].blocks[2:]} & {*rows[2].blocks[2:]}
    blocks = {block for row in rows for block in row.blocks}
    del rows, outputs
    assert len({*engine.allocate_row(15 * BLOCK_TOKENS).blocks}) == 15 >= len(blocks), (
        "all blocks should be free"
    )


@pytest.mark.llm
def test_model_added_for_cpu_is_quantized_and_answers(tmp_path: Path) -> None:
    text = "Reefs grow in warm and clear water [4]. They bleach when it is too warm for long. Many of them li"
    source = write_scripted_llama(tmp_path / "reciter", text)
    info = model_store.add_model(source, tmp_path / "tutor", for_cpu=True)
    assert info.is_quantized
    assert info.file_bytes < model_store.validate_model(source).file_bytes / 3
    path = model_store.active_model_path(tmp_path / "tutor")
    assert path is not None
    grounding = GroundingChecker([SOURCE], load_encoder(prefer_addon=False), {})
    events = run_generator(loader.load_model(path), "Why does it bleach?", grounding=grounding)
    sentences = "Reefs grow in warm and clear water. [1]", " They bleach when it is too warm for long. [1]"
    assert [event.update for event in events] == [
        QuestionQueued(0, 0),
        *map(TextDelta, sentences),
        AnswerFinished("generative", "".join(sentences), ()),
    ]


@pytest.mark.llm
def test_tied_embeddings_are_counted_once(tmp_path: Path) -> None:
    model = save_tiny_model("LlamaForCausalLM", tmp_path / "model")
    info = model_store.add_model(tmp_path / "model", tmp_path / "tutor", for_cpu=True)
    assert info.parameters == pytest.approx(model.num_parameters(), rel=0.01)


@pytest.mark.llm
def test_model_with_rope_scaling_is_not_quantized(tmp_path: Path) -> None:
    save_tiny_model("LlamaForCausalLM", tmp_path / "model")
    path = tmp_path / "model" / "config.json"
    config = json.loads(path.read_text("utf-8"))
    path.write_text(json.dumps({**config, "rope_scaling": {"rope_type": "yarn", "factor": 4}}), "utf-8")
    assert not model_store.add_model(tmp_path / "model", tmp_path / "tutor", for_cpu=True).is_quantized


@pytest.mark.llm
def test_telemetry_is_disabled(tmp_path: Path) -> None:
    save_tiny_model("LlamaForCausalLM", tmp_path)
    quantized_engine(tmp_path, BLOCK_TOKENS)
    script = (
        "import json, sys, threading; from pathlib import Path;"
        "from lms_desktop.tutor.llm.openvino_engine import OpenVinoEngine; folder = Path(sys.argv[1]);"
        "OpenVinoEngine(folder, json.loads((folder / 'config.json').read_text()));"
        "print([thread.name for thread in threading.enumerate()], sys.modules['openvino_telemetry'])"
    )
    process = subprocess.run(
        [sys.executable, "-c", script, tmp_path / "quantized"], capture_output=True, text=True
    )
    assert process.stdout == "['MainThread'] None\n", process.stderr


def test_rotation_is_orthogonal_and_spreads_outliers() -> None:
    rows = np.random.default_rng(1).normal(size=(1_500, 72)).astype(np.float32)
    rows[0, 5] = 1_000
    rotated = rotate(rows)
    assert np.allclose(rotated @ rotated[1], rows @ rows[1], atol=0.01)
    assert np.abs(rotated[0]).max() < 200


def test_quantization_error_is_bounded_and_products_fit_int16() -> None:
    weights = np.random.default_rng(1).normal(size=(6, 100)).astype(np.float32)
    weights[0] = 0
    quantized, scale = quantize_rows(weights)
    assert np.all(np.abs(quantized * scale[:, None] - weights) <= scale[:, None] * 0.501)
    assert 2**14 < 2 * 255 * int(np.abs(quantized).max()) < 2**15


@pytest.mark.parametrize(
    ("weight", "width", "layers"),
    [(np.nan, 64, 0), (1, 64, 1), (1, 1, 0)],
    ids=["nan", "no layer", "narrow"],
)
def test_invalid_weights_are_rejected(weight: float, width: int, layers: int, tmp_path: Path) -> None:
    from safetensors.numpy import save_file

    source = write_model(
        tmp_path / "broken", architectures=["LlamaForCausalLM"], hidden_size=64, num_hidden_layers=layers
    )
    weights = np.full((16, width), weight, np.float32)
    save_file(
        {"model.embed_tokens.weight": weights, "model.norm.weight": np.ones(64, np.float32)},
        source / WEIGHTS_FILE,
    )
    with pytest.raises(ModelError, match="weights are missing or invalid"):
        model_store.add_model(source, tmp_path / "tutor", for_cpu=True)
    assert model_store.list_models(tmp_path / "tutor") == ()
