"""On a processor, in whole numbers, a model answers as transformers lets it."""

import json
import random
import subprocess
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from lms_desktop.protocol.tutor import Accepted, Finished, Token
from lms_desktop.tutor import loading, models
from lms_desktop.tutor.encoder import load_encoder
from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.models import ModelError
from lms_desktop.tutor.openvino_engine import BLOCK, PagedBatch
from lms_desktop.tutor.quantize import WEIGHTS, in_whole_numbers, quantize, rotate
from lms_desktop.tutor.scheduler import OutOfMemory, RowInput
from tests.tutor.model_folders import write_llama_reciter, write_model
from tests.tutor.test_generation import SOURCE, asked, guessed, hub_tokenizer, made, scheduled


def saved(architecture: str, folder: Path) -> Any:
    """A tiny model of this kind, as the hub has them, in `folder`."""
    import torch
    import transformers

    kind = getattr(transformers, architecture)
    config = kind.config_class(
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
    model = made(lambda: kind(config))
    with torch.no_grad():  # or all norms would be 1, and all biases 0
        for weights in model.parameters():
            if weights.ndim == 1:
                weights += 0.3 * torch.randn(weights.shape, generator=torch.Generator().manual_seed(1))
    model.save_pretrained(folder)
    hub_tokenizer().save_pretrained(folder)
    return model


def opened(folder: Path, tokens: int) -> PagedBatch:
    """The model of that folder, quantised, with a cache for so many tokens."""
    (folder / "smaller").mkdir()
    quantize(folder, folder / "smaller")
    batch = PagedBatch(folder / "smaller", json.loads((folder / "config.json").read_text("utf-8")))
    batch.reserve(tokens)
    return batch


def regrets(model: Any, prompt: list[int], answer: list[int]) -> list[float]:
    """By how many standard deviations of all scores each token's lies below the best, for transformers."""
    import torch

    with torch.no_grad():
        scores = model(torch.tensor([prompt + answer])).logits[0, len(prompt) - 1 : -1]
    return list(((scores.max(1).values - scores[range(len(answer)), answer]) / scores.std(1)).tolist())


@pytest.mark.llm
@pytest.mark.parametrize("architecture", sorted(models.ON_PROCESSORS))
def test_every_kind_of_model_chooses_as_transformers_does_but_for_near_ties(
    architecture: str, tmp_path: Path
) -> None:
    model, chance = saved(architecture, tmp_path), random.Random(2)
    asks = [([chance.randrange(3, 300) for _ in range(length)], 20) for length in (3, 40, 150, 33)]
    answers = scheduled(opened(tmp_path, 600), asks, slots=3, step_tokens=50)
    found = [
        each for ask, answer in zip(asks, answers, strict=True) for each in regrets(model, ask[0], answer)
    ]
    assert len(found) == 80
    assert found.count(0) >= 68
    assert max(found) < 0.5, "a token by chance has about 3"


@pytest.mark.llm
def test_a_guess_is_kept_as_far_as_it_is_right(tmp_path: Path) -> None:
    saved("LlamaForCausalLM", tmp_path)
    batch, prompt = opened(tmp_path, 4 * BLOCK), list(range(5, 5 + BLOCK - 3))  # the wrong one ends a block
    (answer,) = scheduled(batch, [(prompt, 8)], slots=1, step_tokens=50)
    assert guessed(batch, prompt, answer) == [answer[:3], answer[3:]]


@pytest.mark.llm
def test_rows_that_ended_make_room_for_others(tmp_path: Path) -> None:
    saved("LlamaForCausalLM", tmp_path)
    batch = opened(tmp_path, 3 * BLOCK)
    rows = [batch.row(BLOCK), batch.row(2 * BLOCK)]
    with pytest.raises(OutOfMemory):
        batch.row(1)
    del rows[1]
    (token,) = batch.forward([RowInput(batch.row(BLOCK + 1), [5, 6, 7])])
    assert [token] == batch.forward([RowInput(rows[0], [5, 6, 7])])


@pytest.mark.llm
def test_rows_that_begin_alike_share_what_was_read(tmp_path: Path) -> None:
    saved("LlamaForCausalLM", tmp_path)
    batch = opened(tmp_path, 15 * BLOCK)
    text = [number % 250 for number in range(4 * BLOCK)]
    rows = [batch.row(5 * BLOCK) for _ in range(3)]
    asked = [text, text, [*text[: 2 * BLOCK], 7, *text[2 * BLOCK + 1 :]]]
    batch.forward([RowInput(rows[1], text[:5])])  # a step's budget ended there
    asked[1] = text[5:]
    found = [
        batch.forward([RowInput(row, batch.skip_known(row, tokens))])
        for row, tokens in zip(rows, asked, strict=True)
    ]
    assert found[0] == found[1]
    assert rows[0].blocks[:3] == rows[1].blocks[:3]
    assert rows[0].blocks[3] != rows[1].blocks[3], "the last token is always read"
    assert rows[0].blocks[:2] == rows[2].blocks[:2]
    assert not {*rows[0].blocks[2:]} & {*rows[2].blocks[2:]}
    blocks = {block for row in rows for block in row.blocks}
    del rows, found
    assert len({*batch.row(15 * BLOCK).blocks}) == 15 >= len(blocks), "all are free again"


@pytest.mark.llm
def test_a_model_that_is_added_for_processors_is_made_smaller_and_answers(tmp_path: Path) -> None:
    text = "Reefs grow in warm and clear water [4]. They bleach when it is too warm for long. Many of them li"
    source = write_llama_reciter(tmp_path / "reciter", text)
    facts = models.add_model(source, tmp_path / "tutor", for_processor=True)
    assert facts.quantized
    assert facts.file_bytes < models.check(source).file_bytes / 3
    place = models.active(tmp_path / "tutor")
    assert place is not None
    evidence = Evidence([SOURCE], load_encoder(prefer_addon=False), {})
    events = asked(loading.load(place), "Why does it bleach?", evidence=evidence)
    told = "Reefs grow in warm and clear water. [1]", " They bleach when it is too warm for long. [1]"
    assert [event.update for event in events] == [
        Accepted(0, 0),
        *map(Token, told),
        Finished("generative", "".join(told), ()),
    ]


@pytest.mark.llm
def test_a_vocabulary_that_is_kept_in_two_forms_counts_once(tmp_path: Path) -> None:
    model = saved("LlamaForCausalLM", tmp_path / "model")
    facts = models.add_model(tmp_path / "model", tmp_path / "tutor", for_processor=True)
    assert facts.parameters == pytest.approx(model.num_parameters(), rel=0.01)


@pytest.mark.llm
def test_what_needs_another_form_stays_as_it_is(tmp_path: Path) -> None:
    saved("LlamaForCausalLM", tmp_path / "model")
    place = tmp_path / "model" / "config.json"
    config = json.loads(place.read_text("utf-8"))
    place.write_text(json.dumps({**config, "rope_scaling": {"rope_type": "yarn", "factor": 4}}), "utf-8")
    assert not models.add_model(tmp_path / "model", tmp_path / "tutor", for_processor=True).quantized


@pytest.mark.llm
def test_openvino_cannot_tell_its_maker_of_a_school(tmp_path: Path) -> None:
    saved("LlamaForCausalLM", tmp_path)
    opened(tmp_path, BLOCK)
    script = (
        "import json, sys, threading; from pathlib import Path;"
        "from lms_desktop.tutor.openvino_engine import PagedBatch; folder = Path(sys.argv[1]);"
        "PagedBatch(folder, json.loads((folder / 'config.json').read_text()));"
        "print([each.name for each in threading.enumerate()], sys.modules['openvino_telemetry'])"
    )
    done = subprocess.run(
        [sys.executable, "-c", script, tmp_path / "smaller"], capture_output=True, text=True
    )
    assert done.stdout == "['MainThread'] None\n", done.stderr


def test_a_rotation_keeps_lengths_and_angles_and_spreads_what_is_huge() -> None:
    rows = np.random.default_rng(1).normal(size=(1_500, 72)).astype(np.float32)
    rows[0, 5] = 1_000
    turned = rotate(rows)
    assert np.allclose(turned @ turned[1], rows @ rows[1], atol=0.01)
    assert np.abs(turned[0]).max() < 200


def test_weights_are_off_by_half_a_step_at_most_and_two_products_fit_in_16_bits() -> None:
    weights = np.random.default_rng(1).normal(size=(6, 100)).astype(np.float32)
    weights[0] = 0
    whole, scale = in_whole_numbers(weights)
    assert np.all(np.abs(whole * scale[:, None] - weights) <= scale[:, None] * 0.501)
    assert 2**14 < 2 * 255 * int(np.abs(whole).max()) < 2**15


@pytest.mark.parametrize(
    ("weight", "width", "layers"),
    [(np.nan, 64, 0), (1, 64, 1), (1, 1, 0)],
    ids=["no numbers", "no layer", "narrow"],
)
def test_damaged_weights_are_refused(weight: float, width: int, layers: int, tmp_path: Path) -> None:
    from safetensors.numpy import save_file

    source = write_model(
        tmp_path / "broken", architectures=["LlamaForCausalLM"], hidden_size=64, num_hidden_layers=layers
    )
    weights = np.full((16, width), weight, np.float32)
    save_file(
        {"model.embed_tokens.weight": weights, "model.norm.weight": np.ones(64, np.float32)}, source / WEIGHTS
    )
    with pytest.raises(ModelError, match="weights are missing, or are no numbers"):
        models.add_model(source, tmp_path / "tutor", for_processor=True)
    assert models.installed(tmp_path / "tutor") == ()
