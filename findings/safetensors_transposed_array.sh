#!/usr/bin/env bash
# safetensors writes a transposed numpy array scrambled, in silence; its earlier releases wrote the same array right.
#
# safetensors 0.8.0 and 0.5.3 from PyPI. 0.8.0 writes an array's memory as it lies, under the array's shape, so whatever is
# stored by columns comes back with its numbers in other places. Such arrays come unasked: `.T`, or the factors of torch's
# SVD, and `astype` keeps the order. Shape, type and norm are right, so weights load and a model merely gets worse.
# `astype(..., order="C")` or `np.ascontiguousarray` before saving mends it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"

seen=$(for version in 0.5.3 0.8.0; do
    "$folder/venv/bin/pip" install -q --disable-pip-version-check --no-deps "safetensors==$version" numpy==2.4.6
    "$folder/venv/bin/python" - <<'PYTHON'
import numpy as np
import safetensors
from safetensors.numpy import load, save

given = np.arange(6).reshape(2, 3).T
print(safetensors.__version__, given.tolist(), "came back as", load(save({"weights": given}))["weights"].tolist())
PYTHON
done)
echo "$seen"
[ "$seen" = "0.5.3 [[0, 3], [1, 4], [2, 5]] came back as [[0, 3], [1, 4], [2, 5]]
0.8.0 [[0, 3], [1, 4], [2, 5]] came back as [[0, 1], [2, 3], [4, 5]]" ]
