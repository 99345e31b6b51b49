"""Exports the multilingual reranker as its publisher does: ONNX with dynamic 8-bit quantization for AVX2.

Needs the `gpu` extra and `pip install onnx`.
"""

from pathlib import Path

import torch
from onnxruntime.quantization import QuantType, quantize_dynamic

from lms_desktop.tutor.retrieval import bert


def export_quantized(installed: Path, target: Path) -> None:
    """Write the model in the folder `installed` to the ONNX file `target`."""
    model = bert.load_with_torch("CrossEncoder", installed, device="cpu").model
    model.set_attn_implementation("eager")
    full = target.with_suffix(".float32")
    names = ["input_ids", "attention_mask"]
    torch.onnx.export(
        model.eval(),
        (torch.full((1, 8), 5), torch.ones((1, 8), dtype=torch.long)),
        str(full),
        input_names=names,
        output_names=["logits"],
        dynamic_axes={name: {0: "batch", 1: "length"} for name in names},
        opset_version=17,
        dynamo=False,
    )
    quantize_dynamic(full, target, per_channel=True, weight_type=QuantType.QUInt8)
    full.unlink()
