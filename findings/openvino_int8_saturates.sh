#!/usr/bin/env bash
# On a CPU with AVX2 but no VNNI, OpenVINO's int8 multiplication saturates silently: 1 x 127 gives 1.004.
#
# OpenVINO 2026.4.1. The inputs are quantized symmetrically and the weights are valid int8. The CPU plugin shifts the
# inputs to unsigned bytes and sums pairs of products in 16 bits, which saturate. Typical values are only slightly
# wrong, so a model appears to work. Weights up to 63 are exact. The script restricts the plugin to AVX2 so that it
# also reproduces on newer x86 CPUs.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-deps openvino==2026.4.1 numpy==2.4.6

seen=$(ONEDNN_MAX_CPU_ISA=AVX2 "$folder/venv/bin/python" - <<'PYTHON'
import numpy as np
from openvino import Core, Model
from openvino import opset13 as op

for weight in (63, 127):
    given = op.parameter([1, 64, 1, 2], np.float32)
    bounds = [op.constant(each, np.float32) for each in (-128 / 127, 1, -128 / 127, 1)]
    whole = op.convert(op.constant(np.full((16, 64, 1, 1), weight, np.int8)), np.float32)
    matrix = op.multiply(whole, op.constant(np.full((16, 1, 1, 1), 1 / 64, np.float32)))
    product = op.convolution(op.fake_quantize(given, *bounds, 256), matrix, [1, 1], [0, 0], [0, 0], [1, 1])
    model = Core().compile_model(Model([product], [given]), "CPU", {"INFERENCE_PRECISION_HINT": "f32"})
    print(f"mean of 1 x {weight}: {model(np.ones((1, 64, 1, 2), np.float32))[0].flat[0]:.3f}")
PYTHON
)
echo "$seen"
[ "$seen" = "mean of 1 x 63: 63.000
mean of 1 x 127: 1.004" ]
