"""Converts SmolLM2 and SmolLM3 from safetensors to GGUF, so that tests need no GGUF repository.

Usage: python -m tests.tutor.tools.convert_gguf FOLDER OUTPUT.gguf [Q8_0|Q4_0]
"""

import json
import sys
from pathlib import Path
from typing import Any

import gguf
from safetensors import safe_open

_FAMILIES = {"llama": (gguf.MODEL_ARCH.LLAMA, "smollm"), "smollm3": (gguf.MODEL_ARCH.SMOLLM3, "smaug-bpe")}
"""llama.cpp's architecture and pre-tokenizer, by `model_type`."""


def convert(folder: Path, output: Path, quantization: str = "Q8_0") -> Path:
    """Convert a Hugging Face model directory and return `output`. Needs PyTorch to read bfloat16."""
    config = json.loads((folder / "config.json").read_text("utf-8"))
    architecture, pre_tokenizer = _FAMILIES[config["model_type"]]
    writer = gguf.GGUFWriter(output, config["model_type"])
    writer.add_file_type(gguf.LlamaFileType[f"MOSTLY_{quantization}"])
    add_hyperparameters(writer, config)
    _add_tokenizer(writer, folder, pre_tokenizer)
    names = gguf.get_tensor_name_map(architecture, config["num_hidden_layers"])
    rotary_heads = {"q_proj": config["num_attention_heads"], "k_proj": config["num_key_value_heads"]}
    for shard in sorted(folder.glob("*.safetensors")):
        with safe_open(shard, "pt") as tensors:
            for name in sorted(tensors.keys()):
                weights = tensors.get_tensor(name).float().numpy()
                if heads := rotary_heads.get(name.split(".")[-2]):  # llama.cpp interleaves the rotary halves
                    weights = (
                        weights.reshape(heads, 2, -1, weights.shape[1]).swapaxes(1, 2).reshape(weights.shape)
                    )
                type_name = "F32" if weights.ndim == 1 else "Q8_0" if "embed" in name else quantization
                dtype = gguf.GGMLQuantizationType[type_name]
                writer.add_tensor(
                    names.get_name(name, (".weight",)), gguf.quantize(weights, dtype), raw_dtype=dtype
                )
    save(writer)
    return output


def add_hyperparameters(writer: Any, config: dict[str, Any]) -> None:
    """Copy the values of a Llama-style config.json."""
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_head_count_kv(config["num_key_value_heads"])
    writer.add_rope_freq_base(config["rope_theta"])
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    writer.add_bos_token_id(config["bos_token_id"])
    writer.add_eos_token_id(config["eos_token_id"])


def save(writer: Any) -> None:
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


def _add_tokenizer(writer: Any, folder: Path, pre_tokenizer: str) -> None:
    tokenizer = json.loads((folder / "tokenizer.json").read_text("utf-8"))
    tokens = {index: (text, gguf.TokenType.NORMAL) for text, index in tokenizer["model"]["vocab"].items()}
    for token in tokenizer["added_tokens"]:
        token_type = gguf.TokenType.CONTROL if token["special"] else gguf.TokenType.USER_DEFINED
        tokens[token["id"]] = token["content"], token_type
    writer.add_tokenizer_model("gpt2")
    writer.add_tokenizer_pre(pre_tokenizer)
    writer.add_token_list([tokens[index][0] for index in range(len(tokens))])
    writer.add_token_types([tokens[index][1] for index in range(len(tokens))])
    vocabulary = gguf.SpecialVocab(folder, load_merges=True)
    writer.add_token_merges(vocabulary.merges)
    writer.add_chat_template(vocabulary.chat_template)
    writer.add_add_bos_token(False)


if __name__ == "__main__":
    convert(Path(sys.argv[1]), Path(sys.argv[2]), *sys.argv[3:])
