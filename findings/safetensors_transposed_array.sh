#!/usr/bin/env bash
# safetensors silently scrambles a transposed numpy array that earlier releases saved correctly.
#
# safetensors 0.8.0 and 0.5.3. Version 0.8.0 writes the raw buffer under the array's shape, so a column-major array
# comes back permuted. `.T` and torch's SVD produce such arrays, and `astype` keeps the order. Shape, dtype and norm
# are correct, so the weights load and the model only gets worse. Call `np.ascontiguousarray` before saving.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"

seen=$(for version in 0.5.3 0.8.0; do
    "$folder/venv/bin/pip" install -q --disable-pip-version-check --no-deps "safetensors==$version" numpy==2.6.0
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
