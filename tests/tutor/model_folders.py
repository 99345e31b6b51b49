"""Builds tiny model directories for tests, either directly (without PyTorch) or with transformers."""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

CONFIG: dict[str, Any] = {
    "architectures": ["GPT2LMHeadModel"],
    "model_type": "gpt2",
    "n_positions": 1024,
    "n_embd": 8,
    "n_layer": 1,
    "n_head": 2,
    "vocab_size": 16,
}


def write_safetensors(path: Path, tensors: Mapping[str, Sequence[int]]) -> None:
    """Write float32 zeros of these shapes in the safetensors format."""
    header: dict[str, Any] = {"__metadata__": {"format": "pt"}}
    end = 0
    for name, shape in tensors.items():
        size = 4
        for length in shape:
            size *= length
        header[name] = {"dtype": "F32", "shape": list(shape), "data_offsets": [end, end + size]}
        end += size
    write_raw_safetensors(path, header, bytes(end))


def write_raw_safetensors(path: Path, header: Mapping[str, Any], body: bytes) -> None:
    raw = json.dumps(header).encode()
    path.write_bytes(len(raw).to_bytes(8, "little") + raw + body)


def write_model(folder: Path, **config: Any) -> Path:
    """Write a model directory that passes validation, with a few all-zero weights."""
    folder.mkdir(parents=True)
    (folder / "config.json").write_text(json.dumps({**CONFIG, **config}), encoding="utf-8")
    (folder / "tokenizer.json").write_text("{}", encoding="utf-8")
    (folder / "tokenizer_config.json").write_text('{"model_max_length": 1024}', encoding="utf-8")
    write_safetensors(folder / "model.safetensors", {"wte.weight": (16, 8), "wpe.weight": (1024, 8)})
    return folder


def write_sharded(folder: Path) -> Path:
    """Write a model with two safetensors shards and an index."""
    write_model(folder)
    (folder / "model.safetensors").unlink()
    shards = {
        "model-00001-of-00002.safetensors": "wte.weight",
        "model-00002-of-00002.safetensors": "wpe.weight",
    }
    for name, tensor in shards.items():
        write_safetensors(folder / name, {tensor: (16, 8)})
    index = {
        "metadata": {"total_size": 2 * 16 * 8 * 4},
        "weight_map": {tensor: name for name, tensor in shards.items()},
    }
    (folder / "model.safetensors.index.json").write_text(json.dumps(index), encoding="utf-8")
    return folder


def write_scripted_gpt2(folder: Path, text: str, chat_template: str | None = None) -> Path:
    """Write a GPT-2 that answers every prompt with `text`, three characters per token.

    Each piece of the text is a separate token, and the output layer maps every token to the next one.
    """
    from transformers import GPT2Config, GPT2LMHeadModel

    pieces = _write_tokenizer(folder, text, chat_template)
    size = pieces + pieces % 2
    model = GPT2LMHeadModel(
        GPT2Config(
            vocab_size=size,
            n_embd=size,
            n_layer=1,
            n_head=2,
            bos_token_id=None,
            eos_token_id=pieces - 1,
            tie_word_embeddings=False,
        )
    )
    return _save(model, model.transformer.ln_f, folder)


def write_scripted_llama(folder: Path, text: str, chat_template: str | None = None) -> Path:
    """Like `write_scripted_gpt2`, but with the Llama architecture."""
    from transformers import LlamaConfig, LlamaForCausalLM

    pieces = _write_tokenizer(folder, text, chat_template)
    size = -(-pieces // 64) * 64
    model = LlamaForCausalLM(
        LlamaConfig(
            vocab_size=size,
            hidden_size=size,
            intermediate_size=64,
            num_hidden_layers=1,
            num_attention_heads=2,
            max_position_embeddings=1024,
            bos_token_id=None,
            eos_token_id=pieces - 1,
            tie_word_embeddings=False,
        )
    )
    return _save(model, model.model.norm, folder)


def _save(model: Any, norm: Any, folder: Path) -> Path:
    """Set the weights so that token i predicts token i + 1, and save the model. `norm` is its final norm."""
    import torch

    with torch.no_grad():
        for weights in model.parameters():
            weights.zero_()
        norm.weight.fill_(1)
        steps = torch.eye(model.config.vocab_size)
        model.get_input_embeddings().weight.copy_(steps)
        model.get_output_embeddings().weight.copy_(steps.roll(1, dims=0))
    model.save_pretrained(folder)
    return folder


def _write_tokenizer(folder: Path, text: str, chat_template: str | None) -> int:
    """Write a tokenizer whose tokens are the consecutive pieces of `text`. Return its vocabulary size."""
    from tokenizers import Regex, Tokenizer, decoders, normalizers
    from tokenizers.models import Unigram
    from transformers import PreTrainedTokenizerFast

    pieces = ["<unknown>", *re.findall(r"(?s).{1,3}", text), "<end>"]
    tokenizer = Tokenizer(Unigram([(piece, 0.0) for piece in pieces], 0, byte_fallback=False))
    tokenizer.normalizer = normalizers.Replace(
        Regex(r"[\s\S]+"), "\N{BLACK SQUARE}"
    )  # every prompt becomes the unknown token
    tokenizer.decoder = decoders.Fuse()
    PreTrainedTokenizerFast(
        tokenizer_object=tokenizer, unk_token="<unknown>", eos_token="<end>", chat_template=chat_template
    ).save_pretrained(folder)
    return len(pieces)
